#!/usr/bin/env python3
"""Searches for steps after which a database runs twice, lacks rows, or is migrated wrongly."""
import os
import random
import sys

import search_path  # noqa: F401
import containers
from docker_api import NEW_CLIENTS
from lab import SKIPPED
from ledger_failure_steps import FailureWorld
from ledger_hosts import HOSTS
from ledger_service_steps import ServiceWorld, StackWorld
from search import option_parser, search

STORAGE = ("anonymous", "bind", "named")
# Each step has a weight. The generator picks one of the words between bars.
DATA_STEPS = {
    "drain data|data|h1|h3": 2,
    "activate": 1,
    "reboot data|data|h2|h3": 3,
    "kill-server": 1,
    "prune data|data|h1|h2": 2,
    "lose power|power|drain|remove wait|release|release|copy|label": 8,
    "restore 1|2 0|0|1": 4,
    "use-copy 0|1|2": 2,
}
# These steps and those above need no Compose project.
SERVICE_STEPS = DATA_STEPS | {
    "deploy|release|rollback h1": 4,
    "place h1|h2|worker|away|none h1": 2,
    "stop|stack-rm h1": 3,
    "move 1|2 h1": 3,
    "abandon-move 1|2 h1 0.1|2|3.3|3.6|4 kill": 3,
    "disturb-move 1|2 h1 1|3.3|3.6 old|new": 1,
}
PROJECT_STEPS = DATA_STEPS | {
    "deploy h1|h2": 4,
    "release h1|h2": 2,
    "place h1|h2|worker|manager|away|none h1|h2": 3,
    "up h1|h2": 2,
    "run-app|run-server h1|h2": 3,
    "exec|run-reader h1|h2": 3,
    "stop|stop|down h1|h2": 3,
    "start|restart h1|h2": 3,
    "stack-rm h1|h2": 3,
    "rename-service|rename-directory": 3,
    "rollback h1|h2": 2,
    "remount yes|no h1|h2": 2,
    "interrupt deploy|deploy|up|stack-rm h1|h2 0|0.1|0.5": 2,
    "doctor h1|h2": 1,
    "rollback-project h1|h2 never|never|0.2|2": 3,
    "move 1|2 h1|h2": 2,
    # The server needs 3 seconds to stop, and the copy follows.
    "abandon-move 1|2 h1|h2 0.1|2|3.3|3.6|4 kill|kill|interrupt": 3,
    "disturb-move 1|2 h1|h2 1|3.3|3.6 old|new": 2,
}
# A project with an application takes these steps in addition.
APPLICATION_STEPS = PROJECT_STEPS | {
    "broken-release h1|h2": 7,
    "rollback-web h1|h2": 5,
    "rollback-project h2|h1 never|never|0.2|2": 4,
    "start|restart h2|h1": 10,
}
# The ways to make the database, each with its world, its first step and its other steps.
MAKERS = {
    "application": (FailureWorld, "deploy|up h1|h2", APPLICATION_STEPS),
    "database": (FailureWorld, "deploy|up h1|h2", PROJECT_STEPS),
    "service": (ServiceWorld, "deploy h1", SERVICE_STEPS),
    "stack": (StackWorld, "deploy h1", SERVICE_STEPS),
}


class AnyWorld:
    """Starts the world that the setup names."""
    HOSTS = HOSTS

    def __new__(cls, lab, transcript, storage, restart, maker="database"):
        return MAKERS[maker][0](lab, transcript, storage, restart, maker)


def generate(seed, steps):
    rng = random.Random(seed)
    maker = list(MAKERS)[seed % len(MAKERS)]
    _, first_step, weights = MAKERS[maker]
    setup = f"{STORAGE[seed % len(STORAGE)]} always|unless-stopped {maker}"
    lines = [setup, first_step, *rng.choices(list(weights), list(weights.values()), k=steps - 1)]
    return [" ".join(rng.choice(word.split("|")) for word in line.split()) for line in lines]


if __name__ == "__main__":
    options = option_parser(__doc__).parse_args()
    if os.geteuid() != 0 or not NEW_CLIENTS or containers.missing():
        print("SKIPPED: the search needs root, containerd and with-new-clients", file=sys.stderr)
        sys.exit(SKIPPED)
    sys.exit(not search(options, AnyWorld, generate))
