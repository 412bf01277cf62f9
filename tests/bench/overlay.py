"""Overlay traffic, attach time and memory, against plain VXLAN and Docker."""

import contextlib
import json
import subprocess
import sys
import time

import docker_peer
import handmade
from lab_hosts import endpoint, entry, host, lab, read_env, shoal_binary
from measure import (HERE, Place, Series, ratio, resident_mb, run, say, servers, tcp_gbps,
                     tcp_latency_us, wait_until)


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


def data_path(options, swarm):
    """Throughput and latency between endpoints on two hosts, every system once per round."""
    systems = {
        "host": [
            Place(["nsenter", f"--net=/run/netns/shoal-h{i}"], f"192.168.90.{10 + i}")
            for i in (1, 2)
        ],
        "shoal": [endpoint(1, "dp1"), endpoint(2, "dp2")],
    }
    if swarm:
        pids = [swarm.container(i, f"dp{i}", "peernet") for i in (1, 2)]
        systems["docker"] = [swarm.place(i, f"dp{i}", pid) for i, pid in zip((1, 2), pids)]
    with handmade.overlay(
        {1: "192.168.90.11", 2: "192.168.90.12"}
    ) as places, contextlib.ExitStack() as stack:
        systems["vxlan"] = places
        throughput = {name: Series("Gb/s") for name in systems}
        latency = {name: Series("us") for name in systems}
        for _, server in systems.values():
            stack.enter_context(servers(server))
        for client, server in systems.values():
            tcp_gbps(client, server, 1)  # warm: caches, neighbours, windows
        for number in range(options.rounds):
            # A different order each round: what ran just before must not always be the same.
            names = list(systems)[number % len(systems):] + list(systems)[: number % len(systems)]
            for name in names:
                throughput[name].add(tcp_gbps(*systems[name], options.seconds))
            for name in names:
                latency[name].add(tcp_latency_us(*systems[name], 1))
            say(
                f"round {number + 1}: "
                + ", ".join(
                    f"{n} {throughput[n].samples[-1]:.1f} Gb/s {latency[n].samples[-1]:.1f} us"
                    for n in systems
                )
            )
    return throughput, latency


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


def report(throughput, latency, control, resident):
    lines = [
        "| what | Shoal | against | ratio (median, min to max) | bar | |",
        "|---|---|---|---|---|---|",
    ]

    def row(what, ours, peer_name, peer, bar, at_least):
        middle, low, high = ratio(ours, peer)
        sign = ">=" if at_least else "<="
        lines.append(
            f"| {what} | {ours.text()} | {peer_name} {peer.text()} "
            f"| {middle:.3f} ({low:.3f} to {high:.3f}) "
            f"| {sign} {bar} | {verdict(middle, bar, at_least)} |"
        )

    row(
        "TCP throughput, one stream",
        throughput["shoal"],
        "hand-built VXLAN",
        throughput["vxlan"],
        0.97,
        True,
    )
    if "docker" in throughput:
        row(
            "TCP throughput, one stream",
            throughput["shoal"],
            "Docker overlay",
            throughput["docker"],
            1.05,
            True,
        )
    rate, peer_rate = Series("kHz"), Series("kHz")
    rate.samples = [1e3 / s for s in latency["shoal"].samples]
    peer_rate.samples = [1e3 / s for s in latency["vxlan"].samples]
    row("TCP request/response rate", rate, "hand-built VXLAN", peer_rate, 0.97, True)
    if "docker" in latency:
        row(
            "TCP one-way latency", latency["shoal"], "Docker overlay", latency["docker"], 1.0, False
        )
    lines.append(
        "| (host to host, no overlay) | "
        f"| {throughput['host'].text()}, {latency['host'].text()} | | | |"
    )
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
    return "\n".join(lines) + "\n"


def measure(options):
    with contextlib.ExitStack() as stack:
        swarm = None if options.skip_docker else stack.enter_context(docker_peer.swarm())
        stack.enter_context(lab(2))
        wait_until(lambda: "alive" in host(2, "shoal", "status", "--json"), 30, "the lab")
        throughput, latency = data_path(options, swarm)
        control = control_path(options, swarm)
        return report(throughput, latency, control, memory(options, swarm))
