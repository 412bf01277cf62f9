#!/usr/bin/env python3
"""Searches for steps after which a database runs twice, or answers without its rows."""
import os
import random
import sys

import search_path  # noqa: F401
import containers
from docker_api import NEW_CLIENTS
from lab import SKIPPED
from ledger_world import World
from search import option_parser, search

STORAGE = ("anonymous", "bind", "named")
# Each step has a weight. The generator picks one of the words between bars.
FIRST_STEP = "deploy|up h1|h2"
STEPS = {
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
    "prune data|data|h1|h2": 2,
    "drain data|data|h1|h3": 2,
    "activate": 1,
    "reboot data|data|h2|h3": 2,
    "interrupt deploy|deploy|up|stack-rm h1|h2 0|0.1|0.5": 2,
    "doctor h1|h2": 1,
}


def generate(seed, steps):
    rng = random.Random(seed)
    setup = f"{STORAGE[seed % len(STORAGE)]} always|unless-stopped"
    lines = [setup, FIRST_STEP, *rng.choices(list(STEPS), list(STEPS.values()), k=steps - 1)]
    return [" ".join(rng.choice(word.split("|")) for word in line.split()) for line in lines]


if __name__ == "__main__":
    options = option_parser(__doc__).parse_args()
    if os.geteuid() != 0 or not NEW_CLIENTS or containers.missing():
        print("SKIPPED: the search needs root, containerd and with-new-clients", file=sys.stderr)
        sys.exit(SKIPPED)
    sys.exit(not search(options, World, generate))
