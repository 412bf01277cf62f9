"""Measures what a process holds, and decides whether a series of such samples has levelled off."""
import collections
import os
import statistics
from pathlib import Path

# The late part of a run may exceed the part before it by this much. Memory is in MB.
TOLERANCES = {"anonymous": 2, "resident": 3, "threads": 2, "descriptors": 2}
PARTS = 6


def sample(pid):
    lines = Path(f"/proc/{pid}/status").read_text(encoding="utf-8").splitlines()
    status = {name: value.split() for name, _, value in (line.partition(":") for line in lines)}
    return {"anonymous": int(status["RssAnon"][0]) * 1024 / 1e6,
            "resident": int(status["VmRSS"][0]) * 1024 / 1e6,
            "threads": int(status["Threads"][0]),
            "descriptors": len(os.listdir(f"/proc/{pid}/fd"))}


def thread_names(pid):
    names = collections.Counter()
    for path in Path(f"/proc/{pid}/task").glob("*/comm"):
        try:
            names[path.read_text(encoding="utf-8").strip()] += 1
        except (FileNotFoundError, ProcessLookupError):
            continue  # The thread has ended.
    return dict(names.most_common())


def parts(series):
    """Splits a series into PARTS consecutive parts of nearly equal length."""
    if len(series) < PARTS:
        raise ValueError(f"{len(series)} samples are too few; a verdict needs {PARTS}")
    return [series[len(series) * i // PARTS:len(series) * (i + 1) // PARTS] for i in range(PARTS)]


def medians(series):
    return [statistics.median(part) for part in parts(series)]


def late_growth(series):
    """Returns how far the last part lies above the highest level of the run's first two thirds.

    Medians ignore the peaks of single operations. Comparing with the highest earlier level allows
    for a buffer that fills and is emptied, and for caches that fill early in the run.
    """
    levels = medians(series)
    return levels[-1] - max(levels[:PARTS * 2 // 3])


def still_growing(series):
    """Takes series by (process, quantity), and returns the late growth of those that fail."""
    growths = {key: late_growth(values) for key, values in series.items()}
    return {key: growth for key, growth in growths.items() if growth > TOLERANCES[key[1]]}


def table(series):
    rows = [f"{'median of each part':34}{'first':>7}"
            + "".join(f"{f'{i + 1}/{PARTS}':>7}" for i in range(PARTS)) + f"{'peak':>7}"]
    for (process, quantity), values in series.items():
        rows.append(f"{process:22}{quantity:12}" + "".join(
            f"{value:7.1f}" for value in (values[0], *medians(values), max(values))))
    return "\n".join(rows)
