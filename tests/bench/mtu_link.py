"""An encrypted overlay against a clear one, wireguard-go and Nebula, on a link that cuts packets to
the MTU. Nothing is pinned, because each tunnel's threads compete with iperf3 for the CPUs."""

import argparse
import contextlib
import functools
import json
import os
from unittest import mock

import lab_hosts
import paired
import peer_programs
import vpn_peers
from measure import Place, wait_until
from tunnel import tunnel_lab

CLEAR = "clear overlay"
TARGETS = {1: 0.75, 32: 0.7}  # by the number of streams, against CLEAR


def serve(stack: contextlib.ExitStack, client: Place, server: Place) -> None:
    vpn_peers.wait_for_path(client, server)
    vpn_peers.start(stack, server, "iperf3", "-s", "-B", server.address)
    wait_until(lambda: f"{server.address}:5201" in server.run("ss", "-Hltn"), 10, "iperf3")


def transfer(pair: list[Place], streams: int, seconds: int) -> tuple[float, float]:
    client, server = pair
    report = client.run("iperf3", "-J", "-c", server.address, "-C", "cubic", "-P", streams,
                        "-t", seconds)
    received = json.loads(report)["end"]["sum_received"]
    return received["bits_per_second"] / 1e9, received["bytes"] / 1e9


def measure(options: argparse.Namespace) -> str:
    lines, footer = list(paired.HEADER), []
    with mock.patch.dict(os.environ, SHOAL_LAB_LINK="mtu"), contextlib.ExitStack() as stack:
        tunnel, clear = stack.enter_context(tunnel_lab())
        systems = {CLEAR: clear, "tunnel": tunnel}
        if before := stack.enter_context(paired.baseline(tunnel_lab)):
            systems["baseline"] = before[0]
        if not options.targets:
            hosts = [lab_hosts.host_place(number) for number in (1, 2)]
            systems["wireguard-go"] = vpn_peers.wireguard(stack, hosts)
            systems["Nebula"] = vpn_peers.nebula(stack, hosts)
            footer = ["", peer_programs.versions("wireguard-go", "nebula")]
        for client, server in systems.values():
            serve(stack, client, server)
        for streams, target in TARGETS.items():
            samples = paired.take_turns(options.traffic_seconds, {
                name: functools.partial(transfer, pair, streams, options.seconds)
                for name, pair in systems.items()}, "Gb/s", "ns/byte")
            what, ours = f"TCP, streams: {streams}", samples.pop("tunnel")
            for name, theirs in samples.items():
                lines += paired.rows(what, ours, name, theirs, target if name == CLEAR else None)
            if before:
                lines += paired.rows(f"{what}, baseline", samples["baseline"], CLEAR,
                                     samples[CLEAR])
    return "\n".join([*lines, *footer, ""])
