"""The opening picture: the database pauses, and the shop recovers as soon as it resumes.

The client and the server show none of their state, because they are the learner's to design.
"""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Chart, Series, Tag
from labkit.view.totals import with_rates

SEED = 35  # With this seed, the users place about equally many orders in each second.
RATE = 11.0  # orders a second
CHART_MAXIMUM = 15  # orders a second
SECONDS_BEFORE = 2
SECONDS_PAUSED = 3
SECONDS_AFTER = 3
SECONDS = SECONDS_BEFORE + SECONDS_PAUSED + SECONDS_AFTER
COLOURS = {"Order": "amber", "Done": "green", "Busy": "red"}


def replay(names):
    nodes = {
        "crowd": with_rates(names["Crowd"], ("placed", "succeeded"), SECONDS),
        "client": names["Client"],
        "server": names["Server"],
        "db": names["Database"],
    }
    cluster = Cluster(nodes=nodes, seed=SEED)
    cluster.run(0)
    # A direct call, because an operator who sent this message would get a card in the picture.
    cluster.nodes["crowd"].today(names["Today"](RATE), "operator")
    cluster.run(SECONDS_BEFORE)
    cluster.pause("db")
    cluster.run(SECONDS_PAUSED)
    cluster.resume("db")
    cluster.run(SECONDS_AFTER)

    return Replay(
        cluster,
        title="Your finished shop: an outage ends as soon as its cause does",
        columns=("crowd", "client", "server db"),
        pictograms={"crowd": "users", "db": "database"},
        start=SECONDS_BEFORE - 1,
        watch=lambda node, state: ("", None),
        draw=draw,
        messages=lambda flight: Tag(colour=COLOURS[flight.name]),
        says={
            "pause": "The database pauses for three seconds, and no order can succeed.",
            "resume": "The database resumes. No retry storm follows, and orders succeed again.",
        },
    )


def draw(node, state):
    if node != "crowd":
        return []
    series = [
        Series("placed", [placed for placed, _ in state["each_second"]], colour="amber"),
        Series("succeeded", [succeeded for _, succeeded in state["each_second"]], colour="green"),
    ]
    return [Chart(series, maximum=CHART_MAXIMUM, capacity=SECONDS, title="orders a second")]
