#!/usr/bin/env python3
"""Runs the same steps on dockerd and on Shoal, and compares who reaches whom after each."""
import argparse
import contextlib
import json
import random
import resource
import subprocess
import sys
import time
from collections import Counter

from container_hosts import Hosts, RebootedShoalHost
from container_steps import HOSTS, generate
from docker_recording import DAD_SECONDS, DISTURBANCES, QUIET_SECONDS, on_docker
from fault_run import sleep
from lab import SOURCE, Lab
from observer import Observer
from reference import find_programs
from search import INTERRUPTED, Violation, option_parser, search
from verdicts import NOBODY, Difference, Facts, Scene, differences, renamed

SETTLE_SECONDS = 6  # A difference counts if it lasts this long,
RECOVERY_SECONDS = 20  # or this long after a daemon has started.
MAX_REPORTED = 12  # differences of one step
TOTALS: Counter[str] = Counter()


class DockerOnly:
    """Collects the steps first, because the whole sequence is the key of Docker's recording."""
    HOSTS = HOSTS

    def __init__(self, lab: Lab, transcript: list[str], setup: str) -> None:
        self.lab, self.transcript = lab, transcript
        self.encrypted = {"plain": False, "encrypted": True}[setup]
        self.steps: list[str] = []

    def take(self, *step: str) -> None:
        self.steps.append(" ".join(step))

    def finish(self) -> None:
        on_docker(self.lab, self.steps)


class Comparison(DockerOnly):
    def finish(self) -> None:
        recording = on_docker(self.lab, self.steps)
        self.lab.down()
        self.reported: dict[str, Difference] = {}
        self.running: list[str] = []
        self.stopped_by_test: set[str] = set()  # No step has stopped them.
        self.last = Scene("", {}, {})
        self.renames: list[str] = []
        with contextlib.ExitStack() as cleanup:
            self.hosts = Hosts(self.lab, RebootedShoalHost, cleanup, self.encrypted)
            self.observer = Observer(self.hosts)
            capture = cleanup.enter_context(subprocess.Popen(
                self.lab.in_fabric(SOURCE / "tests/cluster/programs/capture.py", 4789),
                stdout=subprocess.PIPE, text=True))
            cleanup.callback(capture.kill)
            assert capture.stdout and capture.stdout.readline() == "ready\n"
            for step, docker in zip(self.steps, recording):
                sleep(0)
                self.transcript.append(step)
                self._take_like(step, docker)
                self._compare(step, docker["facts"], self.renames)
                if step.startswith("restart-daemon"):
                    self._reset_changes(step.split()[1])
            capture.terminate()
            self._check_cleartext(json.loads(capture.communicate(timeout=60)[0]))
        if self.reported:
            first = next(iter(self.reported.values()))
            raise Violation(first.key.split()[0], f"{len(self.reported)} unlisted differences")

    def _take_like(self, step: str, docker: dict) -> None:
        """Takes the step, and leaves the same containers running as on Docker."""
        if step.startswith("rename"):
            self.renames += step.split()[1:]
        if step.startswith("reboot"):
            self._undo_own_stops(docker["by_itself"])
        if docker["error"] and step.startswith("rename") and step.split()[1] in self.running:
            self._rename_and_undo(step)
        elif docker["error"] and not step.startswith("refused"):
            self.transcript.append(f"(skipped, because Docker failed: {docker['error']})")
            TOTALS["steps skipped because they fail on Docker"] += 1
        elif bool(error := self.hosts.take(step)) != bool(docker["error"]):
            raise Violation("step", f"Docker: {docker['error'] or 'ok'}; Shoal: {error or 'ok'}")
        elif step.startswith("restart-daemon"):
            # Shoal's containers keep their state, whereas dockerd applies the restart policies.
            self._expect_running(self.running)
        else:
            self._expect_running(docker["by_itself"])
        self.stopped_by_test = {*self.stopped_by_test, *self.hosts.running()} - {*docker["running"]}
        if error := self.hosts.set_running(docker["running"]):
            raise Violation("start", error)
        self.running = docker["running"]

    def _reset_changes(self, host: str) -> None:
        """dockerd has restarted its containers, which has ended their own changes."""
        names = [name for name in self.last.changed() if self.hosts.containers[name].host == host]
        if not names:
            return
        for name in sorted(names):
            if error := self.hosts.take(f"restart {name}"):
                raise Violation("start", error)
        # This opens the connections that the containers already have on Docker.
        sleep(DAD_SECONDS)
        self.observer.end_step(self.observer.observe(quiet=QUIET_SECONDS))

    def _undo_own_stops(self, due: list[str]) -> None:
        """Starts the containers that Docker's next boot starts, if the test has stopped them.

        Where Docker has failed to start a container, the test stops it on Shoal. That stop also
        cancels `unless-stopped`, whereas Docker's failure does not.
        """
        for name in sorted(self.stopped_by_test.intersection(due)):
            if self.hosts.containers[name].options.get("restart") == "unless-stopped":
                self.transcript.append(f"(start {name}, which only the test has stopped)")
                if error := self.hosts.take(f"start {name}"):
                    raise Violation("start", error)

    def _rename_and_undo(self, step: str) -> None:
        """dockerd 28 cannot rename a container on an overlay, so Shoal is compared with itself."""
        _, key, new = step.split()
        old = self.hosts.containers[key].name
        expected = renamed(self.last.shoal, old, new)
        if not (error := self.hosts.take(step)):
            self._compare(step, expected, [])
            error = self.hosts.take(f"rename {key} {old}")
        if error:
            raise Violation("step", error)
        TOTALS["renames that fail on Docker, compared with Shoal's earlier facts"] += 1

    def _expect_running(self, names: list[str]) -> None:
        deadline = time.monotonic() + RECOVERY_SECONDS
        while set(names) - set(self.hosts.running()) and time.monotonic() < deadline:
            sleep(1)
            self.hosts.refresh()
        # Docker does not always manage to apply a restart policy.
        extra = {name for name in self.hosts.running() if name not in names
                 and self.hosts.containers[name].options.get("restart") != "always"
                 and name not in self.running}
        if wrong := extra | set(names) - set(self.hosts.running()):
            raise Violation("state", "; ".join(
                f"{name}: {self.hosts.containers[name].document['State']}" for name in wrong))

    def _compare(self, step: str, expected: Facts, renames: list[str]) -> None:
        def unlisted() -> list[Difference]:
            return [each for each in differences(scene)
                    if str(each) not in self.reported and not each.listed_as()]
        scene = Scene(step, expected, self.observer.observe(), *self.hosts.describe(), renames,
                      sorted(self.last.prefer_overlays()))
        deadline = time.monotonic() + (
            RECOVERY_SECONDS if step.startswith(DISTURBANCES) else SETTLE_SECONDS)
        while (found := unlisted()) and time.monotonic() < deadline:
            sleep(0.5)
            missing = expected.keys() - scene.shoal.keys()  # An address may have come late.
            scene.shoal |= self.observer.observe({each.key for each in found} | missing)
            # A path that was not ready has also hidden any leak, so all failed probes run again.
            if not unlisted():
                scene.shoal |= self.observer.observe(
                    {key for key, value in scene.shoal.items() if value == NOBODY})
        self.observer.end_step(scene.shoal)
        self.last = scene
        self.reported |= {str(each): each for each in found}
        self.transcript += [f"{' ' * (number >= MAX_REPORTED)}UNLISTED {each}"
                            for number, each in enumerate(found)]
        self.transcript.append(" " + json.dumps(vars(scene)))
        TOTALS["facts compared"] += len(scene.shoal)
        TOTALS.update(f"listed as {name}" for each in differences(scene)
                      if (name := each.listed_as()))

    def _check_cleartext(self, seen: dict) -> None:
        assert not seen["lost"], f"the capture has lost frames: {seen}"
        if self.encrypted and seen["lines"]:
            raise Violation("cleartext", f"an encrypted overlay's payload was readable: {seen}")
        if self.observer.secret_crossed:
            assert self.encrypted or seen["lines"], "the capture misses a plain overlay's payload"
            TOTALS["encrypted sequences without cleartext"] += self.encrypted


def search_new_seeds(options: argparse.Namespace, world: type[DockerOnly]) -> bool:
    deadline, passed = time.monotonic() + 60 * options.minutes, True
    while time.monotonic() < deadline and not INTERRUPTED.is_set():
        options.seeds = random.sample(range(1000, 10 ** 9), options.jobs)
        passed &= search(options, world, generate)
    return passed


def main() -> bool:
    parser = option_parser(__doc__)
    parser.set_defaults(seeds="1-30", steps=20)
    parser.add_argument("--minutes", type=float, help="start new random seeds for this long")
    parser.add_argument("--docker-only", action="store_true", help="only record Docker")
    options = parser.parse_args()
    find_programs("28", "sid", "forky")
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    world = DockerOnly if options.docker_only else Comparison
    passed = search_new_seeds(options, world) if options.minutes else \
        search(options, world, generate)
    for what, count in sorted(TOTALS.items()):
        print(f"{count:8} {what}")
    return passed


if __name__ == "__main__":
    sys.exit(not main())
