# Builds the wheel and the book's PDF for a version's tag, and attaches them to a release: see "Publishing" in CONTRIBUTING.md.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest # has Chrome and npm, which the PDF needs
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - name: Build the wheel, and check that it has the tag's version
        run: |
          pip wheel --no-deps --wheel-dir dist .
          if [ ! -f "dist/labkit_course-${GITHUB_REF_NAME#v}-py3-none-any.whl" ]; then
            echo "::error::The tag $GITHUB_REF_NAME does not name the version in pyproject.toml."
            exit 1
          fi
      - name: Print the book
        run: |
          pip install --constraint constraints.txt '.[site]'
          labkit site build/site --self-study --pdf
          cp build/site/course.pdf "dist/labkit-course-${GITHUB_REF_NAME#v}.pdf"
      - uses: actions/upload-artifact@v6
        with:
          name: dist
          path: dist

  # This is a job of its own, so that no installed package runs with the permission to write.
  release:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: dist
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          CHANGELOG: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.ref_name }}/CHANGELOG.md
        run: gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --title "labkit ${GITHUB_REF_NAME#v}" --notes "See [the changelog]($CHANGELOG)."
