"""An encrypted overlay between two hosts of the lab, beside a clear one, a VXLAN built by hand, and
wireguard-go. Also while the underlay loses one packet in a hundred, and with datagrams of 1,400
bytes."""

import contextlib
import json
import re
from collections.abc import Iterator

import handmade
import lab_hosts
import paired
import peer_programs
import vpn_peers
from handmade import host_namespace as host
from measure import (CLIENT_CPU, Place, Series, go_first, program, ratio, run, say, servers,
                     tcp_gbps, tcp_latency_us, verdict_row)

RANGE_HEADER = ("| what | Shoal | against | ratio (median, min to max) | bar | |",
                "|---|---|---|---|---|---|")
PLAIN = ("hand-built VXLAN", "clear overlay")
UDP_PRECISION, UDP_LEAST = 0.15, 1e6  # where the search for a rate ends: a part of it; bit/s


def udp_gbps(client, server, seconds):
    """The highest rate of datagrams of 1,400 bytes at which none is lost, searched by halves as in
    RFC 2544."""
    def send(rate):
        end = json.loads(client.run(*CLIENT_CPU, "iperf3", "-J", "-u", "-b", int(rate), "-l", 1400,
                                    "-w", buffer, "-c", server.address, "-t", seconds,
                                    timeout=seconds + 30))["end"]["sum"]
        return end["bits_per_second"], end["lost_packets"]

    # As large as may be, or it is the server that loses them.
    buffer = min(map(int, run("sysctl", "-n", "net.core.rmem_max", "net.core.wmem_max").split()))
    high, lost = send(0)  # as fast as they are made
    low = 0 if lost else high
    while high - low > max(UDP_PRECISION * high, UDP_LEAST):
        middle = (low + high) / 2
        sent, lost = send(middle)
        if lost or sent < middle * (1 - UDP_PRECISION / 4):
            high = middle
        else:
            low = sent
    return low / 1e9


def rate_khz(client, server, seconds):
    return 1e3 / tcp_latency_us(client, server, seconds)


@contextlib.contextmanager
def loss():
    """One packet in a hundred, each by itself as on a wire, and not the 64 KB of a super-frame."""
    fabric = host(1).removesuffix("h1") + "fabric"
    offloads = ("tx-udp-segmentation", "tx-udp_tnl-segmentation", "tx-udp_tnl-csum-segmentation")
    for number in (1, 2):
        for offload in offloads:
            run("ip", "netns", "exec", host(number), "ethtool", "-K", "eth0", offload, "off")
    table = ("table bridge loss { chain forward { type filter hook forward priority 0; "
             "numgen random mod 100 == 0 drop; }; }")
    run("ip", "netns", "exec", fabric, "nft", table)
    try:
        yield
    finally:
        run("ip", "netns", "exec", fabric, "nft", "delete", "table", "bridge", "loss")
        for number in (1, 2):
            for offload in offloads:
                run("ip", "netns", "exec", host(number), "ethtool", "-K", "eth0", offload, "on")


def rounds(options, systems, measure, unit="Gb/s"):
    series = {name: Series(unit) for name in systems}
    for number in range(options.rounds):
        turn = number % len(systems)
        for name in [*systems][turn:] + [*systems][:turn]:
            series[name].add(measure(*systems[name], options.seconds))
        say(", ".join(f"{name} {series[name].samples[-1]:.2f}" for name in systems))
    return series


def report(what, series, bar):
    theirs = series.get("wireguard-go")
    if theirs:
        yield (f"| {what} | {series['tunnel'].text()} | wireguard-go {theirs.text()} "
               f"| {ratio(series['tunnel'], theirs)[0]:.1f} | | |")
    for name in PLAIN:
        middle, low, high = ratio(series["tunnel"], series[name])
        yield (f"| {what} | {series['tunnel'].text()} | {name} {series[name].text()} "
               f"| {middle:.3f} ({low:.3f} to {high:.3f}) | >= {bar} "
               f"| {'met' if middle >= bar else 'MISSED'} |")


def peers():
    """A thousand nodes that start at once, and then rest. The others run on the same core: what
    they need for their half of each handshake is in the time, not in what the node is said to
    use."""
    text = run(*CLIENT_CPU, program("tunnel_peers"), 1000, 30)
    say(text.strip())
    seconds, used, idle = (float(word) for word in re.search(
        r"seconds (\S+) cpu (\S+)\nidle \d+ percent (\S+)", text).groups())
    yield ("| keys with 1,000 peers that all start at once, on one core with them "
           f"| {seconds:.2f} s, of which the node computes {used:.2f} s | | | <= 5 s "
           f"| {'met' if seconds <= 5 else 'MISSED'} |")
    yield (f"| idle with 1,000 peers, of one core | {idle:.2f} % | | | < 1 % "
           f"| {'met' if idle < 1 else 'MISSED'} |")


@contextlib.contextmanager
def tunnel_lab() -> Iterator[list[list[Place]]]:
    """Yields the endpoints of an encrypted overlay, and those of a clear one."""
    with lab_hosts.lab(2):
        lab_hosts.host(1, "shoal", "network", "create", "--attachable", "-o", "encrypted", "sealed")
        pairs = [lab_hosts.endpoint_pair(network) for network in ("sealed", "shop")]
        for number in (1, 2):  # as plain VXLAN does, which is computed within client and server
            go_first(lab_hosts.read_env(number)["PID"])
        yield pairs


def stream_rows(options, systems: dict[str, list[Place]]) -> list[str]:
    samples = paired.throughput(options.traffic_seconds, {
        name: (client, server.address, 5201) for name, (client, server) in systems.items()})
    what, (vxlan, clear) = "TCP, one stream", PLAIN
    lines = paired.rows(what, samples["tunnel"], clear, samples[clear], 0.6)
    if vxlan in samples:
        lines += paired.rows(what, samples["tunnel"], vxlan, samples[vxlan], 0.42)
    if "baseline" in samples:
        lines += paired.rows(f"{what}, baseline", samples["baseline"], "its clear overlay",
                             samples["clear baseline"])
        lines += paired.rows(what, samples["tunnel"], "baseline", samples["baseline"])
    return lines


def other_rows(options, systems: dict[str, list[Place]]) -> Iterator[str]:
    series = rounds(options, {name: systems[name] for name in ("tunnel", "wireguard-go")}, tcp_gbps)
    yield verdict_row("TCP, one stream", series["tunnel"],
                      ("wireguard-go", series["wireguard-go"]), 2)
    yield from report("UDP, 1,400 B, none lost", rounds(
        options, {name: systems[name] for name in ("tunnel", *PLAIN)}, udp_gbps), 0.3)
    # A rate, so that more is better here too.
    yield from report("TCP, request and response", rounds(options, systems, rate_khz, "kHz"), 0.67)
    with loss():
        yield from report("TCP, 1 % of packets lost", rounds(options, systems, tcp_gbps), 0.4)


def measure(options):
    with contextlib.ExitStack() as stack:
        systems = dict(zip(("tunnel", PLAIN[1]), stack.enter_context(tunnel_lab())))
        before = dict(zip(("baseline", "clear baseline"),
                          stack.enter_context(paired.baseline(tunnel_lab)) or ()))
        if not options.targets:
            systems[PLAIN[0]] = stack.enter_context(handmade.overlay())
        for _, server in (systems | before).values():
            stack.enter_context(servers(server))
        lines = [*paired.HEADER, *stream_rows(options, systems | before)]
        if options.targets:
            return "\n".join(lines) + "\n"
        hosts = [lab_hosts.host_place(number) for number in (1, 2)]
        systems["wireguard-go"] = vpn_peers.wireguard(stack, hosts)
        stack.enter_context(servers(systems["wireguard-go"][1]))
        lines += ["", *RANGE_HEADER, *other_rows(options, systems)]
    return "\n".join([*lines, *peers(), "", peer_programs.versions("wireguard-go"), ""])
