"""The time for 32 MiB between two nodes that are 40 ms apart, against one plain TCP connection."""

import contextlib
import pathlib
import tempfile

import boxes  # noqa: F401 (It puts the fixtures of tests/cluster on the search path.)
from distant_link import DistantLink
from lab import Lab
from measure import Series, say, verdict_row

MAX_ROUNDS = 5
TARGET = 3.0


def measure(options):
    with contextlib.ExitStack() as stack:
        files = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        lab = Lab()
        stack.callback(lab.down)
        lab.up(2, own_containerd=True)
        link = DistantLink(lab, ["h1", "h2"], files, stack)
        transfers = {"`port-forward`": link.port_forward, "`service move`": link.move,
                     "`service exec`, output": link.exec_output,
                     "`service exec`, input": link.exec_input,
                     "`logs --node`": link.container_logs, "`service logs`": link.service_logs}
        plain, times = Series("s"), {name: Series("s") for name in transfers}
        for number in range(min(options.rounds, MAX_ROUNDS)):
            say(f"streams: round {number + 1}")
            plain.add(link.plain_tcp())
            for name, transfer in transfers.items():
                times[name].add(transfer())
    return "\n".join([
        "| | Shoal | Other | Ratio | Target | |", "|---|---|---|---|---|---|",
        *(verdict_row(name, series, ("plain TCP", plain), TARGET, False)
          for name, series in times.items()), ""])
