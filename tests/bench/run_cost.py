"""Everyday work through each system's own command line, and the daemons' memory afterwards."""

import itertools
import pathlib
import re
import time

import boxes  # noqa: F401 (It adds the fixtures of tests/cluster to the search path.)
from dockerd import ADDRESS
from engines import all_engines, detail_row, result_rows, table
from exec_cost import in_turns
from measure import Series, run, say, wait_until

TARGET = 0.5
BRIDGE_TARGET = 0.55
REPLICAS_TARGET = 0.4
MEMORY_TARGET = 0.55
REPLICAS = 20
SERVICE_ROUNDS = 5


def rows_of(what, times, target):
    say(f"{what}: done")
    return [*result_rows(what, times, target),
            detail_row("Shoal with crun", times["crun"], times["docker"])]


def run_rows(engines, network, rounds, target):
    commands = {name: (*engine.client, "run", "--rm", "--network", network, "box", "true")
                for name, engine in engines.items()}
    return rows_of(f"`run --rm --network {network}`", in_turns(commands, rounds), target)


def start_replicas(engine):
    """Returns the milliseconds until all replicas run, and removes them."""
    def containers(*flags):
        return len(run(*engine.client, "ps", "-q", *flags).split())

    begun = time.monotonic()
    # With dnsrr, dockerd needs no IPVS.
    run(*engine.client, "service", "create", "-d", "--no-resolve-image", "--name", "many",
        "--network", "overlay", "--endpoint-mode", "dnsrr", "--stop-grace-period", "1ms",
        "--replicas", REPLICAS, "box", "sleep", "1000000")
    wait_until(lambda: containers() == REPLICAS, 120, "all replicas")
    took = (time.monotonic() - begun) * 1e3
    run(*engine.client, "service", "rm", "many")
    wait_until(lambda: containers("-a") == 0, 120, "the removal")
    return took


def service_rows(engines):
    times = {name: Series("ms") for name in engines}
    for _, name in itertools.product(range(SERVICE_ROUNDS), engines):
        times[name].add(start_replicas(engines[name]))
    return rows_of(f"{REPLICAS} replicas run", times, REPLICAS_TARGET)


def megabytes(pids, field):
    texts = (pathlib.Path(f"/proc/{pid}/status").read_text() for pid in pids)
    return sum(int(re.search(rf"{field}:\s+(\d+) kB", text)[1]) for text in texts) / 1000


def memory_rows(engines):
    """Neither side counts its containerd."""
    for engine in engines.values():
        engine.start("target", "--network", "overlay")
    daemons = {name: engine.processes() for name, engine in engines.items()}
    rows = []
    for what, field in (("resident memory", "VmRSS"), ("its anonymous part", "RssAnon")):
        sizes = {name: Series("MB") for name in daemons}
        for name, pids in daemons.items():
            sizes[name].add(megabytes(pids, field))
        rows += result_rows(what, sizes, MEMORY_TARGET)
    return rows


def measure(options):
    """Returns the table of results."""
    with all_engines(crun=True) as engines:
        run(*engines["docker"].client, "swarm", "init", "--advertise-addr", ADDRESS)
        for engine in engines.values():
            run(*engine.client, "network", "create", "-d", "overlay", "--attachable", "overlay")
        return table([*run_rows(engines, "bridge", options.rounds, BRIDGE_TARGET),
                      *run_rows(engines, "overlay", options.rounds, TARGET),
                      *service_rows(engines), *memory_rows(engines)])
