"""Records a sequence on dockerd. The recordings are cached outside the repository."""
import contextlib
import functools
import time

from container_hosts import Hosts
from fault_hosts import SwarmHost
from fault_run import sleep
from fault_search import Sequence
from lab import Lab
from observer import Observer
from recordings import Recordings
from reference import swarm_cache
from verdicts import NOBODY, Facts

# Raise this number after a change to the steps' meaning or to the facts.
RECORDING_VERSION = 2
DISTURBANCES = ("restart-daemon", "reboot")
DAD_SECONDS = 2  # IPv6 works on a new bridge only after duplicate address detection.
GOSSIP_SECONDS = 40  # Swarm's nodes exchange their whole tables every 30 seconds.
QUIET_SECONDS = 0.8


@functools.cache
def cache() -> Recordings:
    return Recordings(swarm_cache(f"containers {RECORDING_VERSION}".encode()))


def overlay_gaps(observer: Observer, facts: Facts) -> set[str]:
    """Returns the facts in which a member of an overlay does not yet know another member."""
    gaps = set()
    for key in facts:
        match key.split():
            case ["reverse", source, target, network, "4"] if source != target and \
                    observer.hosts.networks[network].driver == "overlay":
                gaps |= {key, f"address {source} {target} {network} 4 tcp/80"}
    return {key for key in gaps if facts[key] == NOBODY}


def settled_facts(observer: Observer, old_gaps: set[str]) -> Facts:
    deadline = time.monotonic() + GOSSIP_SECONDS
    sleep(DAD_SECONDS)
    facts = observer.observe(quiet=QUIET_SECONDS)
    gaps = overlay_gaps(observer, facts) - old_gaps
    while gaps and NOBODY in observer.observe(gaps).values() and time.monotonic() < deadline:
        sleep(2)
    while True:
        earlier, facts = facts, observer.observe(quiet=QUIET_SECONDS)
        if facts == earlier or time.monotonic() > deadline:
            return facts


def record(lab: Lab, steps: list[str]) -> list[dict]:
    results, gaps = [], set[str]()
    with contextlib.ExitStack() as cleanup:
        hosts = Hosts(lab, SwarmHost, cleanup)
        observer = Observer(hosts)
        for step in steps:
            before = hosts.running()
            result: dict = {"error": hosts.take(step), "by_itself": hosts.running()}
            if step.startswith(DISTURBANCES):
                # The first start can fail while the worker reconnects to the manager.
                result["start_error"] = hosts.set_running(before) and hosts.set_running(before)
            facts = settled_facts(observer, gaps)
            gaps = overlay_gaps(observer, facts)
            observer.end_step(facts)
            results.append(result | {"running": hosts.running(), "facts": facts, "endpoints": {
                name: list(addresses) for name, addresses in observer.addresses.items()}})
    return results


def on_docker(lab: Lab, steps: list[str]) -> list[dict]:
    """Returns the result of each step."""
    sequence = Sequence(steps, "containers")
    if not cache().has(sequence):
        cache().add(sequence, record(lab, steps))
    return cache().load(sequence)[-1]
