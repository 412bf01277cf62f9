"""The time of a container that writes a million lines to the default log driver, against Docker."""

import shlex

from engines import all_engines, result_rows, table
from exec_cost import in_turns
from measure import run

TARGET = 0.3
LINES = 1_000_000


def write_lines(engine):
    """Returns a command that starts a container and waits until it has exited."""
    client = shlex.join(map(str, engine.client))
    return "sh", "-c", f"{client} start writer && {client} wait writer"


def measure(options):
    """Returns the table of results."""
    with all_engines() as engines:
        try:
            for engine in engines.values():
                run(*engine.client, "create", "--name", "writer", "--network", "none", "box",
                    "seq", LINES)
            times = in_turns({name: write_lines(engine) for name, engine in engines.items()},
                             options.rounds)
            for name, engine in engines.items():
                last = run(*engine.client, "logs", "--tail", 1, "writer").strip()
                if last != str(LINES):
                    raise RuntimeError(f"the log of {name} ends with {last!r}")
        finally:
            for engine in engines.values():
                engine.remove("writer")
    what = f"start a container that logs {LINES:,} lines, and wait for it"
    return table(result_rows(what, times, TARGET))
