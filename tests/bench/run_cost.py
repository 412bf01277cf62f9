"""Everyday work through each system's own command line, and the daemons' memory afterwards."""

import itertools
import pathlib
import re
import time

import boxes
from dockerd import ADDRESS
from exec_cost import both_engines, in_turns
from measure import Series, run, say, verdict_row, wait_until

TARGET = 0.5
REPLICAS = 20
SERVICE_ROUNDS = 5


def row(what, times):
    say(f"{what}: done")
    return verdict_row(what, times["shoal"], ("Docker", times["docker"]), TARGET, at_least=False)


def run_row(engines, network, rounds):
    commands = {name: (*engine.client, "run", "--rm", "--network", network, "box", "true")
                for name, engine in engines.items()}
    return row(f"`run --rm --network {network}`", in_turns(commands, rounds))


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


def service_row(engines):
    times = {name: Series("ms") for name in engines}
    for _, name in itertools.product(range(SERVICE_ROUNDS), engines):
        times[name].add(start_replicas(engines[name]))
    return row(f"{REPLICAS} replicas run", times)


def megabytes(pids, field):
    texts = (pathlib.Path(f"/proc/{pid}/status").read_text() for pid in pids)
    return sum(int(re.search(rf"{field}:\s+(\d+) kB", text)[1]) for text in texts) / 1000


def memory_rows(engines):
    """Neither side counts its containerd. shoal-dataplane runs only while a network is in use."""
    for engine in engines.values():
        engine.start("target", "--network", "overlay")
    daemons = {"shoal": [engines["shoal"].daemon, boxes.environment(1)["DATA_PLANE"]],
               "docker": [engines["docker"].daemon]}
    rows = []
    for what, field in (("resident memory", "VmRSS"), ("its anonymous part", "RssAnon")):
        sizes = {name: Series("MB") for name in daemons}
        for name, pids in daemons.items():
            sizes[name].add(megabytes(pids, field))
        rows.append(row(what, sizes))
    return rows


def measure(options):
    """Returns the table of results."""
    with both_engines() as (engines, _):
        run(*engines["docker"].client, "swarm", "init", "--advertise-addr", ADDRESS)
        for engine in engines.values():
            run(*engine.client, "network", "create", "-d", "overlay", "--attachable", "overlay")
        rows = [run_row(engines, network, options.rounds) for network in ("bridge", "overlay")]
        rows += [service_row(engines), *memory_rows(engines)]
    return "\n".join(["| what | Shoal | peer | ratio | bar | |", "|---|---|---|---|---|---|",
                      *rows]) + "\n"
