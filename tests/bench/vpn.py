"""TCP into an overlay from a machine outside the cluster: `shoal vpn` against `ssh -L`.

`ssh -L` gets the best case: its server runs on the node itself, without a container or an overlay.
"""

import argparse
import contextlib
import json

import boxes  # noqa: F401 (It puts the fixtures of tests/cluster on the search path.)
from lab import wait_until
from measure import Series, say, verdict_row
from ssh_server import SshTest

TARGET = 0.7
OVERLAY_ADDRESS = "10.21.0.9"
PLACES = {"vpn": (OVERLAY_ADDRESS, 5201), "ssh": ("127.0.0.1", 5202)}
DIRECTIONS = {"To the node": (), "From the node": ("--reverse",)}


def start(stack: contextlib.ExitStack, host: str, *command: str) -> None:
    stack.callback(stack.enter_context(SshTest.lab.start(host, *command)).terminate)


def gbps(name: str, *flags: object) -> float:
    address, port = PLACES[name]
    # iperf3 refuses a client until it has finished with the previous one.
    command = ("iperf3", "-c", address, "-p", port, "-J", *flags)
    received = wait_until(
        lambda: json.loads(SshTest.lab.on("h2", *command).stdout)["end"].get("sum_received"),
        f"iperf3 answers through {name}")
    return received["bits_per_second"] / 1e9


def measure(options: argparse.Namespace) -> str:
    with contextlib.ExitStack() as stack:
        stack.callback(SshTest.doClassCleanups)
        SshTest.setUpClass()
        lab = SshTest.lab
        lab.shoal("h2", "leave")
        lab("kill", "h2")
        lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--subnet",
                  "10.21.0.0/24", "net")
        lab.on("h1", "ip", "netns", "add", "server")
        lab.shoal("h1", "attach", "net", "--netns", "/run/netns/server", "--ip", OVERLAY_ADDRESS)
        serve = ("iperf3", "-s", "--logfile", "/dev/null")
        start(stack, "h1", "nsenter", "--net=/run/netns/server", *serve)
        start(stack, "h1", *serve)
        start(stack, "h2", *SshTest.command(["exec shoal -H ssh://USER@HOST vpn net"]))
        start(stack, "h2", *SshTest.command(["exec ssh -N -L 5202:127.0.0.1:5201 USER@HOST"]))
        wait_until(lambda: "shoal_x" in lab.on("h2", "ip", "route").stdout
                   and ":5202" in lab.on("h2", "ss", "-ltn").stdout, "both tunnels are up")
        series = {(way, name): Series("Gb/s") for way in DIRECTIONS for name in PLACES}
        for number in range(options.rounds):
            say(f"vpn: round {number + 1}")
            for (way, name), samples in series.items():
                samples.add(gbps(name, "-t", options.seconds, *DIRECTIONS[way]))
    return "\n".join([
        "| | Shoal | Other | Ratio | Target | |", "|---|---|---|---|---|---|",
        *(verdict_row(way, series[way, "vpn"], ("`ssh -L`", series[way, "ssh"]), TARGET)
          for way in DIRECTIONS), ""])
