/* Generated from labkit/view/frontend by "make frontend". Do not edit. */
var n=document.currentScript?.parentElement,e=n?.querySelector("img"),t=n?.querySelector("button");if(e&&t){let o=e.src,c=()=>{e.src=o.replace(";",";at=".concat(Date.now(),";"))};t.addEventListener("click",c),t.hidden=!1,setTimeout(c,300)}
