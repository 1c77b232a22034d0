/* Generated from labkit/view/frontend by "make frontend". Do not edit. */
var e=document.currentScript?.parentElement?.querySelector("img");e&&setTimeout(()=>{e.src=e.src.replace(";",";at=".concat(Date.now(),";"))},300);
