"""The time until a worker runs an image that it lacks: from a manager, and from docker-registry.

Both sides send the same compressed layers from h1 to h2, and each host has its own containerd. The
time runs from `service create` until the task's container runs.
"""

import contextlib
import json
import os
import pathlib
import random
import re
import tempfile
import time

import boxes  # noqa: F401 (It puts the fixtures of tests/cluster on the search path.)
from containers import root_file_system
from lab import Lab
from measure import Series, say, verdict_row, wait_until
from registry import Registry, docker_archive, tar_of

MEGABYTE = 1_000_000
LAYERS_MB = (300, 100, 99)
MAX_ROUNDS = 5
TIMEOUT_SECONDS = 300


def layer(name, megabytes):
    """Returns a layer that gzip shrinks to about half, as it does programs."""
    return tar_of([(name, random.Random(name).randbytes(megabytes * MEGABYTE // 2).hex().encode())])


class Bench:
    def __init__(self, stack):
        self.files = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        config = self.files / "shoald.json"
        config.write_text(json.dumps({"insecure-registries": ["192.168.0.0/16"]}))
        self.lab = Lab()
        self.lab.environment["SHOAL_LAB_CONFIG"] = str(config)
        stack.callback(self.lab.down)
        self.lab.up(2, own_containerd=True)
        self.registry = Registry(self.lab, "h1", stack.callback, self.lab.env("h1")["ADDRESS"],
                                 tls=True)
        root_file_system(self.files / "root.tar")
        self.layers = [(self.files / "root.tar").read_bytes(),
                       *(layer(f"part{size}", size) for size in LAYERS_MB)]

    def shoal(self, host, *words):
        return self.lab.on(host, "shoal", *words, timeout=TIMEOUT_SECONDS).stdout

    def publish(self, release):
        """Puts an image on the registry and on the manager. Returns its name and its ID."""
        archive = docker_archive(self.files / "image.tar", "app:1",
                                 [*self.layers, layer(release, 1)])
        name = self.registry.push(f"docker-archive:{archive}", f"app:{release}")
        self.shoal("h1", "pull", name)
        return name, self.shoal("h1", "image", "inspect", "-f", "{{.Id}}", name).strip()

    def start(self, image):
        """Returns the seconds until h2 runs the image, and removes the service again."""
        os.sync()
        begun = time.monotonic()
        self.shoal("h1", "service", "create", "-q", "--name", "app", "--update-monitor", "1ms",
                   "--stop-signal", "KILL", "--constraint", "node.hostname==h2", image,
                   "sleep", "999")
        seconds = time.monotonic() - begun
        self.shoal("h1", "service", "rm", "app")
        return seconds

    def clear_worker(self):
        wait_until(lambda: not self.shoal("h2", "ps", "-aq"), 60, "the task's container to go")
        self.shoal("h2", "image", "prune", "-af")
        blobs = pathlib.Path(self.lab.env("h2")["CONTAINERD"]).parent.glob
        wait_until(lambda: not list(blobs("root/*content/blobs/*/*")), 60, "an empty worker")

    def bytes_of_a_changed_layer(self, image_id):
        self.shoal("h1", "service", "create", "-q", "--name", "old", "--constraint",
                   "node.hostname==h2", image_id, "sleep", "999")
        self.start(self.publish("changed")[1])
        return int(re.findall(r"received an image .* bytes=(\d+)", self.lab.log("h2", 1000))[-1])


def measure(options):
    ours, theirs = Series("s"), Series("s")
    with contextlib.ExitStack() as stack:
        bench = Bench(stack)
        name, image_id = bench.publish("first")
        sides = [(ours, image_id), (theirs, name)]
        for number in range(min(options.rounds, MAX_ROUNDS)):
            say(f"images: round {number + 1}")
            for series, image in sides:
                series.add(bench.start(image))
                bench.clear_worker()
            sides.reverse()
        changed = bench.bytes_of_a_changed_layer(image_id)
    return "\n".join([
        "| | From a manager | From a registry | Ratio | Target | |", "|---|---|---|---|---|---|",
        verdict_row("First start of a 500 MB image", ours, ("docker-registry", theirs), 1.0, False),
        "", f"After a change of its 1 MB layer, the worker received {changed:,} bytes.", ""])
