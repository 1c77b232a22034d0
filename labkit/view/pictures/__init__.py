"""Pictures of a run that need no script: stills, openings and thumbnails, as SVG."""

from labkit.view.pictures.picture import Picture

__all__ = ["Picture"]
