"""The eBPF fast path, against the normal path and against no overlay."""

import contextlib
import json
import os
import tempfile
from unittest import mock

from lab_hosts import endpoint, entry, host, lab, read_env
from measure import (LAB, Place, Series, run, say, servers, tcp_gbps, tcp_latency_us, verdict_row,
                     wait_until)

# Each pair has its own hosts, so that no program of the fast path slows the others down.
FAST, NORMAL = (1, 2), (3, 4)
FIGURES = {
    "TCP throughput, one stream": ("Gb/s", tcp_gbps),
    # qperf reports half of a round trip.
    "TCP request/response rate": ("kHz", lambda *arguments: 500 / tcp_latency_us(*arguments)),
}
TARGETS = {"normal path": 1.1, "no overlay": 0.9}


def packets(prefix, link):
    counters = json.loads(run(*prefix, "ip", "-j", "-s", "link", "show", link))[0]["stats64"]
    return counters["rx"]["packets"] + counters["tx"]["packets"]


def fast_share(client):
    """Returns the share of the client's packets that did not pass the VXLAN device."""
    network = json.loads(host(1, "shoal", "network", "inspect", "shop"))[0]["Id"]
    overlay = [*entry(FAST[0]), "nsenter", f"--net=/run/shoal/netns/shoal-{network[:12]}"]
    return 1 - packets(overlay, "vxlan0") / packets(client.prefix, "eth0")


def enable(stack):
    config = stack.enter_context(tempfile.NamedTemporaryFile("w", suffix=".toml"))
    config.write("overlay-fast-path = true\n")
    config.flush()
    with mock.patch.dict(os.environ, SHOAL_LAB_CONFIG=config.name):
        run(LAB, "restart", *(f"h{number}" for number in FAST))
    wait_until(lambda: host(1, "shoal", "node", "ls").count("Ready") == 4, 60, "the nodes")


def measure(options):
    with contextlib.ExitStack() as stack:
        stack.enter_context(lab(4))
        enable(stack)
        pairs = {
            "fast path": [endpoint(number, f"e{number}") for number in FAST],
            "normal path": [endpoint(number, f"e{number}") for number in NORMAL],
            "no overlay": [Place(entry(number), read_env(number)["ADDRESS"]) for number in NORMAL],
        }
        for client, server in pairs.values():
            stack.enter_context(servers(server))
            wait_until(lambda c=client, s=server: tcp_gbps(c, s, 1), 60, "a connection")
        series = {(what, name): Series(FIGURES[what][0]) for what in FIGURES for name in pairs}
        for number in range(options.rounds):
            names, turn = list(pairs), number % len(pairs)
            for what, (_, figure) in FIGURES.items():
                for name in names[turn:] + names[:turn]:
                    series[what, name].add(figure(*pairs[name], options.seconds))
            say(f"round {number + 1}: " + " ".join(f"{s.samples[-1]:.1f}" for s in series.values()))
        share = fast_share(pairs["fast path"][0])
    rows = [verdict_row(what, series[what, "fast path"], (name, series[what, name]), target)
            for what in FIGURES for name, target in TARGETS.items()]
    return "\n".join(["| what | fast path | against | ratio (median, min to max) | target | |",
                      "|---|---|---|---|---|---|", *rows, "",
                      f"{share:.2%} of the packets took the fast path."]) + "\n"
