#!/usr/bin/env python3
"""Runs generated projects with Compose on dockerd and with `shoal deploy`, and compares them.

It fails on each difference that Shoal has not reported. Docker's recordings are kept in
~/.cache/shoal, so only a new project needs dockerd. Run it with tests/cluster/with-new-clients.
"""
import argparse
import json
import os
import random
import signal
import sys
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from pathlib import Path

from engines import HERE, NEW_CLIENTS, Docker, Engine, Shoal, run
from generator import PORT_BLOCKS, Project, exits, generate
from player import Player
from recordings import Recordings
from reference import find_programs, swarm_cache
from search import INTERRUPTED, seed_list
from verdict import differences, unreported

# The projects of one lab begin this far apart, so that their commands do not all run together.
STAGGER_SECONDS = 2


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--seeds", type=seed_list, default="1-25", help="such as 3,7-9 (1-25)")
    choice.add_argument("--minutes", type=float,
                        help="begin batches of new random seeds for this long")
    parser.add_argument("--jobs", type=int, default=13, help="projects that run side by side (13)")
    parser.add_argument("--docker-only", action="store_true", help="only record Docker's side")
    parser.add_argument("--logs", type=Path, metavar="DIR",
                        help="keep each project's files, and the output and facts of both sides")
    options = parser.parse_args()
    if len({seed % PORT_BLOCKS for seed in options.seeds}) < max(len(options.seeds), 1):
        parser.error(f"expected seeds that differ modulo {PORT_BLOCKS}, which decides their ports")
    if not NEW_CLIENTS:
        parser.error("Compose is missing: run this command with tests/cluster/with-new-clients")
    return options


class Search:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        version = run(Path(NEW_CLIENTS) / "docker-compose", "version").stdout.encode()
        workload = b"".join((HERE / name).read_bytes() for name in ("app.sh", "probes.py"))
        self.recordings = Recordings(swarm_cache(version + workload) / "compose")

    def batch(self, seeds: list[int]) -> int:
        """Returns how many projects have passed."""
        projects = list(map(generate, seeds))
        self._run(Docker, [each for each in projects if not self.recordings.has(each)],
                  self._record)
        recorded = list(filter(self.recordings.has, projects))
        if self.options.docker_only:
            return len(recorded)
        return self._run(Shoal, recorded, self._compare)

    def _run(self, kind: type[Engine], projects: list[Project],
             work: Callable[[Engine, Project], bool]) -> int:
        def passes(index: int, project: Project) -> bool:
            delay = index * STAGGER_SECONDS if index < self.options.jobs else 0
            try:
                return not INTERRUPTED.wait(delay) and work(engine, project)
            except Exception:  # The other projects go on.
                print(f"{project.name} could not run on {kind.NAME}:\n{traceback.format_exc()}")
                return False

        if not projects or INTERRUPTED.is_set():
            return 0
        begun = time.monotonic()
        with kind() as engine, ThreadPoolExecutor(self.options.jobs) as pool:
            passed = sum(pool.map(passes, range(len(projects)), projects))
        print(f"ran {len(projects)} projects on {kind.NAME} in {time.monotonic() - begun:.0f} s")
        return passed

    def _record(self, engine: Engine, project: Project) -> bool:
        recording = Player(engine, project).play(lambda _: True)
        for step, seen in zip(project.steps, recording):
            assert seen["facts"]["command"] == "succeeds", f"{step} failed:\n{seen['output']}"
        for key, service in project.steps[0].model["services"].items():
            assert exits(service) or f"{key}: process" in recording[0]["facts"], f"{key} has failed"
        self.recordings.add(project, recording)
        return True

    def _compare(self, engine: Engine, project: Project) -> bool:
        docker = self.recordings.load(project)[-1]

        def is_final(shoal: list[dict]) -> bool:
            """Waiting does not help with a difference that an earlier step has shown too."""
            first_steps: dict = {}
            for each in unreported(project, docker, shoal):
                first_steps.setdefault((each.service, each.fact), len(each.steps))
            return len(shoal) not in first_steps.values()

        shoal = Player(engine, project).play(is_final)
        if self.options.logs:
            self.options.logs.mkdir(parents=True, exist_ok=True)
            (self.options.logs / f"{project.name}.json").write_text(
                json.dumps({**asdict(project), "docker": docker, "shoal": shoal}, indent=1))
        found = unreported(project, docker, shoal)
        reported = len(list(differences(project, docker, shoal))) - len(found)
        lines: dict = {}
        for each in found:
            output = shoal[len(each.steps) - 1]["output"] if each.fact == "command" else ""
            lines.setdefault((each.service, each.fact), f"\n  {each}\n{output}".rstrip())
        print(f"{project.name}: {len(found)} unreported and {reported} reported differences" +
              "".join(lines.values()))
        return not found


def main() -> int:
    options = parse_arguments()
    find_programs("28", "sid", "forky")
    os.umask(0o022)
    sys.stdout.reconfigure(line_buffering=True)
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: INTERRUPTED.set())
    search = Search(options)
    end = time.monotonic() + 60 * (options.minutes or 0)
    passed = total = 0
    while not total or (time.monotonic() < end and not INTERRUPTED.is_set()):
        first = random.randrange(PORT_BLOCKS, 1_000_000)
        seeds = list(range(first, first + options.jobs)) if options.minutes else options.seeds
        passed += search.batch(seeds)
        total += len(seeds)
    print(f"{passed} of {total} projects",
          "are recorded" if options.docker_only else "show no unreported difference")
    return int(passed < total)


if __name__ == "__main__":
    sys.exit(main())
