#!/usr/bin/env python3
"""Searches for surroundings and steps in which Shoal takes something from its host, or opens it."""
import os
import random
import sys
from contextlib import contextmanager
from unittest import mock

import search_path  # noqa: F401
import containers
from lab import SKIPPED
from search import option_parser, search
from surroundings_plan import RULES, generate_setup
from surroundings_world import World

# Each step has a weight. The generator picks one of the words between bars.
STEPS = {
    "init": 1,
    "join": 3,
    "leave h1|h2|h2": 1,
    "network h1|h2 bridge|bridge6|overlay|existing": 2,
    "run h1|h2 default|default|bridge|bridge6|overlay|overlay|encrypted|existing": 7,
    "service default|overlay|overlay|encrypted": 3,
    "clean h1|h2": 1,
    "restart h1|h2": 2,
    "uplink h1|h2": 2,
    "vpn h1|h2": 4,
    f"rule h1|h2 {'|'.join(RULES)}": 5,
    "admit h1|h2": 2,
    "nat h1|h2": 2,
    "expose h1|h2 overlay|encrypted": 3,
}


def generate(seed, steps):
    rng = random.Random(seed)
    setup = generate_setup(rng)
    lines = rng.choices(list(STEPS), list(STEPS.values()), k=steps)
    if rng.random() < 0.6:  # Most clusters are complete before their first container.
        lines[0] = "join"
    return [setup, *(" ".join(rng.choice(word.split("|")) for word in line.split())
                     for line in lines)]


@contextmanager
def shared_containerd():
    containerd = containers.Containerd()
    try:
        with mock.patch.dict(os.environ, SHOAL_LAB_CONTAINERD=str(containerd.socket)):
            yield
    finally:
        containerd.stop()


if __name__ == "__main__":
    options = option_parser(__doc__).parse_args()
    if os.geteuid() != 0 or containers.missing():
        print("SKIPPED: the search needs root and containerd", file=sys.stderr)
        sys.exit(SKIPPED)
    with shared_containerd():
        sys.exit(not search(options, World, generate))
