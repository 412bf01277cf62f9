"""`restart` of a container on an attachable overlay, and the Raft entries that it writes."""

import json
import time

import boxes  # noqa: F401 (It adds the fixtures of tests/cluster to the search path.)
from dockerd import ADDRESS
from engines import Engine, all_engines, result_rows, table
from exec_cost import in_turns
from measure import run, wait_until

TARGET = 0.25
QUIET_SECONDS = 2  # A release or a report can follow the command that has caused it.
# With SIGKILL as the stop signal, neither system waits for the process.
FLAGS = ("--network", "overlay", "--stop-signal", "KILL")


def settled_index(engine: Engine) -> int:
    """Returns the commit index once it has stopped rising."""
    seen = []

    def is_quiet() -> bool:
        time.sleep(QUIET_SECONDS if seen else 0)
        seen.append(json.loads(run(*engine.client, "status", "--json"))["Raft"]["CommitIndex"])
        return seen[-2:-1] == seen[-1:]
    wait_until(is_quiet, 60, "a quiet Raft log")
    return seen[-1]


def restart_rows(engines: dict[str, Engine], what: str, rounds: int) -> list[str]:
    shoals = {name: engine for name, engine in engines.items() if name != "docker"}
    before = {name: settled_index(engine) for name, engine in shoals.items()}
    times = in_turns({name: (*engine.client, "restart", "target")
                      for name, engine in engines.items()}, rounds)
    rows = result_rows(what, times, TARGET)
    for name, engine in shoals.items():
        entries = settled_index(engine) - before[name]
        label = f"Raft entries of {rounds + 1} restarts"  # One more round has warmed up.
        rows.append(f"| {label} | {entries} | | | 0 | {'MISSED' if entries else 'met'} |"
                    if name == "shoal" else f"| ({label}, {name}) | {entries} | | | | |")
    return rows


def measure(options) -> str:
    """Returns the table of results. A host may remove an overlay with its last container."""
    with all_engines() as engines:
        run(*engines["docker"].client, "swarm", "init", "--advertise-addr", ADDRESS)
        for engine in engines.values():
            run(*engine.client, "network", "create", "-d", "overlay", "--attachable", "overlay")
            engine.start("target", *FLAGS)
        rows = restart_rows(engines, "`restart`, alone on its overlay", options.rounds)
        for engine in engines.values():
            engine.start("checked", *FLAGS)
        rows += restart_rows(engines, "`restart`, with a second container", options.rounds)
        return table(rows)
