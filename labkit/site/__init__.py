"""`labkit site`: a course as a static site, with a book to read and JupyterLite to work in.

See docs/site.md.

`build.build` is the entry point. `browser` runs in the learner's browser; all other modules run
during the build.
"""
