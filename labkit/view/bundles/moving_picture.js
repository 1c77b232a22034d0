/* Generated from labkit/view/frontend by "make frontend". Do not edit. */
var c=document.currentScript?.parentElement,t=c?.querySelector("img"),o=c?.querySelector("button");if(t){let n=t.src,e=()=>{t.src=n.replace(";",";at=".concat(Date.now(),";"))};o?.addEventListener("click",e),setTimeout(e,300)}
