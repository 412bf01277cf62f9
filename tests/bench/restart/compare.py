#!/usr/bin/env python3
"""Compares two builds of restart_bench: the time from a manager's start until it serves reads.

The old program creates the state. The programs then take turns, each on a fresh copy of it, so the
new one also shows that it loads what the old one stored. To build the old program, check out its
commit in another directory, and build the target restart_bench there.
"""

import argparse
import contextlib
import os
import pathlib
import re
import shutil
import signal
import statistics
import subprocess
import tempfile

FIGURES = re.compile(r"(\d+) objects.*reads: ([\d.]+) s.* (\d+) entries.*memory: (\d+) MiB, "
                     r"processor time: ([\d.]+) s", re.S)


def run_until(last_line, program, *flags):
    """Returns the output up to `last_line`, and kills the program, which would go on."""
    output = ""
    with subprocess.Popen(["stdbuf", "-oL", program, *flags], stdout=subprocess.PIPE, text=True,
                          start_new_session=True) as process:
        try:
            for line in process.stdout:
                output += line
                if line.startswith(last_line):
                    return output
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.stdout.read()  # This ends when the program's child has exited too.
    raise SystemExit(f"{program} failed after this output: {output!r}")


def restart(program, state, copy):
    """Returns what was loaded, and the seconds, the peak MiB and the CPU seconds that it took."""
    shutil.copytree(state, copy)
    output = run_until("peak memory", program, f"--dir={copy}")
    shutil.rmtree(copy)
    objects, seconds, entries, mib, cpu = FIGURES.search(output).groups()
    return (int(objects), int(entries)), (float(seconds), float(mib), float(cpu))


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("old", type=os.path.abspath)
    parser.add_argument("new", type=os.path.abspath)
    parser.add_argument("--objects", type=int, default=1_000_000, help="in a new state")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--state", type=pathlib.Path, help="keep the state there, and reuse it")
    options = parser.parse_args()
    loaded, figures = set(), {"old": [], "new": []}
    with tempfile.TemporaryDirectory(prefix="shoal-restart-") as scratch:
        state = options.state or pathlib.Path(scratch, "state")
        if not (state / "raft").exists():
            run_until("built", options.old, f"--dir={state}", f"--objects={options.objects}")
        for _ in range(options.rounds):
            for name, rows in figures.items():
                counts, row = restart(getattr(options, name), state, pathlib.Path(scratch, "copy"))
                loaded.add(counts)
                rows.append(row)
                print("{}: {:.2f} s, peak {:.0f} MiB, {:.1f} s of CPU".format(name, *row),
                      flush=True)
    if len(loaded) != 1:
        raise SystemExit(f"the runs loaded different numbers of objects and entries: {loaded}")
    old, new = (statistics.median(row[0] for row in rows) for rows in figures.values())
    print("{:,} objects and {:,} log entries:".format(*loaded.pop()),
          f"{new:.2f} s against {old:.2f} s, a ratio of {new / old:.2f}")


if __name__ == "__main__":
    main()
