"""Overlay traffic, attach time and memory, against plain VXLAN and Docker."""

import contextlib
import json
import subprocess
import sys
import time
from collections.abc import Iterator

import docker_peer
import handmade
import paired
from lab_hosts import (endpoint, endpoint_pair, entry, host, host_place, lab, read_env,
                       shoal_binary)
from measure import (HERE, Place, Series, resident_mb, run, servers, tcp_latency_us, verdict_row,
                     wait_until)
from tunnel import RANGE_HEADER, rounds


class Poller:
    """resolve_poller.py in a place."""

    def __init__(self, place):
        self.process = subprocess.Popen(
            [*place.prefix, sys.executable, str(HERE / "resolve_poller.py")],
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            bufsize=1,
        )
        assert self.process.stdout.readline().strip() == "ready"

    def ask(self, name):
        self.process.stdin.write(name + "\n")

    def answer(self):
        text = self.process.stdout.readline().strip()
        if text in ("", "timeout"):
            raise RuntimeError("the name did not resolve within 20 s")
        return float(text)

    def close(self):
        self.process.stdin.close()
        self.process.wait(timeout=30)


@contextlib.contextmanager
def overlay_lab() -> Iterator[list[Place]]:
    with lab(2):
        wait_until(lambda: "alive" in host(2, "shoal", "status", "--json"), 30, "the lab")
        yield endpoint_pair("shop")


def data_path(options, swarm, ours):
    """Returns the rows for throughput and latency between endpoints on two hosts."""
    with contextlib.ExitStack() as stack:
        systems = {"shoal": ours, "vxlan": stack.enter_context(handmade.overlay())}
        if before := stack.enter_context(paired.baseline(overlay_lab)):
            systems["baseline"] = before
        if swarm:
            pids = [swarm.container(i, f"dp{i}", "peernet") for i in (1, 2)]
            systems["docker"] = [swarm.place(i, f"dp{i}", pid) for i, pid in zip((1, 2), pids)]
        host(1, "shoal", "network", "expose", "shop")
        stack.callback(host, 1, "shoal", "network", "unexpose", "shop")
        if not options.targets:
            systems["host"] = [host_place(number) for number in (1, 2)]
        for _, server in systems.values():
            stack.enter_context(servers(server))
        paths = {name: (client, server.address, 5201) for name, (client, server) in systems.items()}
        paths["exposed"] = (host_place(1), ours[1].address, 5201)
        throughput = paired.throughput(options.traffic_seconds, paths)
        latency = {} if options.targets else rounds(
            options, systems, lambda client, server, _: tcp_latency_us(client, server, 1), "us")
    what, vxlan = "TCP throughput, one stream", "hand-built VXLAN"
    lines = paired.rows(what, throughput["shoal"], vxlan, throughput["vxlan"], 0.97)
    lines += paired.rows(f"{what}, from a node with `network expose`", throughput["exposed"],
                         "from a container", throughput["shoal"], 0.9)
    if before:
        lines += paired.rows(f"{what}, baseline", throughput["baseline"], vxlan,
                             throughput["vxlan"])
        lines += paired.rows(what, throughput["shoal"], "baseline", throughput["baseline"])
    if swarm:
        lines += paired.rows(what, throughput["shoal"], "Docker overlay", throughput["docker"],
                             1.05)
    if options.targets:
        return lines
    rate, peer_rate = Series("kHz"), Series("kHz")
    rate.samples = [1e3 / s for s in latency["shoal"].samples]
    peer_rate.samples = [1e3 / s for s in latency["vxlan"].samples]
    lines += ["", *RANGE_HEADER,
              verdict_row("TCP request/response rate", rate, (vxlan, peer_rate), 0.97)]
    if swarm:
        lines.append(verdict_row("TCP one-way latency", latency["shoal"],
                                 ("Docker overlay", latency["docker"]), 1.0, at_least=False))
    return [*lines, "| (host to host, no overlay) | "
            f"| {throughput['host'].rate.text()}, {latency['host'].text()} | | | |"]


def control_path(options, swarm):
    """Attach at the command line, and from its start to its name resolving on the other host."""
    ours, ours_resolved = Series("ms"), Series("ms")
    theirs, theirs_resolved = Series("ms"), Series("ms")
    watcher = Poller(endpoint(2, "watch"))
    peer_watcher = None
    if swarm:
        peer_watcher = Poller(swarm.place(2, "watch", swarm.container(2, "watch", "peernet")))
    enter = [*entry(1), shoal_binary()]
    for number in range(options.attaches):
        name = f"at{number}"
        host(1, "ip", "netns", "add", name)
        watcher.ask(name)
        began = time.monotonic()
        run(*enter, "attach", "shop", "--netns", f"/run/netns/{name}", "--name", name)
        ours.add((time.monotonic() - began) * 1e3)
        ours_resolved.add((watcher.answer() - began) * 1e3)
        if swarm and number < options.docker_attaches:
            swarm.container(1, name)
            peer_watcher.ask(name)
            began = time.monotonic()
            docker_peer.docker(1, "network", "connect", "peernet", name)
            theirs.add((time.monotonic() - began) * 1e3)
            theirs_resolved.add((peer_watcher.answer() - began) * 1e3)
    watcher.close()
    if peer_watcher:
        peer_watcher.close()
    return ours, ours_resolved, theirs, theirs_resolved


def memory(options, swarm):
    """Resident memory of the leader's daemon with 3 networks and 100 endpoints of its own."""
    for name in ("shop2", "shop3"):
        host(1, "shoal", "network", "create", "-d", "overlay", "--attachable", name)
    have = int(json.loads(host(1, "shoal", "status", "--json"))["Endpoints"])
    for number in range(100 - have):
        endpoint(1, f"mem{number}", ("shop", "shop2", "shop3")[number % 3])
    del options
    return (
        sum(resident_mb(read_env(1)[name]) for name in ("PID", "DATA_PLANE")),
        [resident_mb(pid) for pid in swarm.pids(1)] if swarm else None,
    )


def verdict(value, bar, at_least):
    return "met" if (value >= bar if at_least else value <= bar) else "MISSED"


def control_rows(control, resident):
    lines = []
    ours, resolved, theirs, theirs_resolved = control
    for what, series, peer, bars in (
        ("attach at the command line", ours, theirs, ((50, 20),)),
        ("attach to name on the other host", resolved, theirs_resolved, ((50, 150), (99, 500))),
    ):
        for percent, bar in bars:
            value = series.percentile(percent) if percent != 50 else series.median()
            peer_text = f"Docker `network connect` {peer.text()}" if peer.samples else "-"
            quotient = f"{series.median() / peer.median():.4f}" if peer.samples else "-"
            lines.append(
                f"| {what}, p{percent} | {value:.3g} ms of {series.text()} "
                f"| {peer_text} | {quotient} "
                f"| <= {bar} ms | {verdict(value, bar, False)} |"
            )
    shoald, docker = resident
    peer_text = (
        f"dockerd {docker[0]:.0f} MB + containerd {sum(docker[1:]):.0f} MB" if docker else "-"
    )
    quotient = f"{shoald / sum(docker):.3f}" if docker else "-"
    lines.append(
        "| resident memory of `shoald` and `shoal-dataplane`, leader, 3 networks, "
        "100 endpoints "
        f"| {shoald:.1f} MB | {peer_text} "
        f"| {quotient} | <= 40 MB | {verdict(shoald, 40, False)} |"
    )
    return lines


def measure(options):
    with contextlib.ExitStack() as stack:
        alone = options.skip_docker or options.targets
        swarm = None if alone else stack.enter_context(docker_peer.swarm())
        lines = data_path(options, swarm, stack.enter_context(overlay_lab()))
        if not options.targets:
            lines += control_rows(control_path(options, swarm), memory(options, swarm))
    return "\n".join([*paired.HEADER, *lines]) + "\n"
