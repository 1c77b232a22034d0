"""IPython runs this file when the kernel starts, because `PYTHONSTARTUP` names it."""

from IPython import get_ipython

get_ipython().extension_manager.load_extension("labkit.site.browser.kernel")  # type: ignore[no-untyped-call]
