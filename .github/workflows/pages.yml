# Publishes the course on GitHub Pages: see docs/site.md. Under Settings > Pages, choose the source "GitHub Actions".
name: Pages

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: pages

env:
  PYODIDE: 314.0.8 # as in labkit/site/pyodide.py

jobs:
  build:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - uses: actions/cache@v5
        with:
          path: ~/.cache/labkit
          key: site-${{ github.sha }}
          restore-keys: site-
      - name: Download Pyodide's full distribution, for matplotlib
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release download "$PYODIDE" --repo pyodide/pyodide --pattern "pyodide-$PYODIDE.tar.bz2" --dir "$RUNNER_TEMP"
          tar -xf "$RUNNER_TEMP/pyodide-$PYODIDE.tar.bz2" -C "$RUNNER_TEMP"
      - run: pip install --constraint constraints.txt '.[site]'
      # The stock course's answers are public. For a graded course, remove --self-study, and consider --week.
      - run: labkit site build/site --self-study --pdf --pyodide "$RUNNER_TEMP/pyodide"
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build/site
          include-hidden-files: true # such as .solutions

  deploy:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - id: deployment
        uses: actions/deploy-pages@v5
