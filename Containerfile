# labkit on Linux, for grading on macOS and Windows. docs/grade-anywhere.md explains how to use it.
#
#   docker build -f Containerfile -t labkit .
#   docker run --rm -it --network none --cap-drop ALL -v "${PWD}:/course" labkit grade submissions
FROM docker.io/library/python:3.12-slim

COPY pyproject.toml hatch_build.py README.md LICENSE /source/
COPY labkit /source/labkit
# Feedback pages include this guide.
COPY docs/when-a-check-fails.md /source/docs/
RUN pip install --no-cache-dir /source && rm -r /source

# Grading needs no privileges, so code that broke out of the sandbox would find none.
RUN useradd --create-home --uid 1000 grader
USER grader

# The course is mounted here, so that neither its answers nor its key become part of the image.
WORKDIR /course
ENTRYPOINT ["labkit"]
CMD ["--help"]
