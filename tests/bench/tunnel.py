"""An encrypted overlay between two hosts of the lab, beside a clear one, a VXLAN built by hand, and
wireguard-go where it is installed. Also while the underlay loses one packet in a hundred, and with
datagrams of 1,400 bytes."""

import contextlib
import json
import os
import re
import shutil
import subprocess

import handmade
from measure import (CLIENT_CPU, Place, Series, ratio, run, say, servers, tcp_gbps,
                     tcp_latency_us, verdict_row)

FABRIC = "shoal-fabric"
UNDERLAY = {1: "192.168.90.11", 2: "192.168.90.12"}
PLAIN = ("hand-built VXLAN", "clear overlay")
UDP_PRECISION, UDP_LEAST = 0.15, 1e6  # where the search for a rate ends: a part of it; bit/s


def ip(*words):
    run("ip", *" ".join(words).split())


def host(number):
    return f"shoal-h{number}"


def wireguard(stack):
    """Its interfaces are the endpoints': it carries packets and knows no overlays."""
    keys = [run("wg", "genkey").strip() for _ in (1, 2)]
    public = [subprocess.run(["wg", "pubkey"], input=key, capture_output=True, text=True,
                             check=True).stdout.strip() for key in keys]
    for number in (1, 2):
        enter = ["nsenter", f"--net=/run/netns/{host(number)}"]
        name = f"shoalbwg{number}"
        node = subprocess.Popen([*enter, "wireguard-go", "-f", name], stdout=subprocess.DEVNULL,
                                stderr=subprocess.DEVNULL)
        stack.callback(node.wait, timeout=10)
        stack.callback(node.terminate)
        for _ in range(100):
            if os.path.exists(f"/var/run/wireguard/{name}.sock"):
                break
            run("sleep", "0.05")
        # Not put first: beside a client that sends all it can, nothing else would get through.
        subprocess.run([*enter, "wg", "set", name, "private-key", "/dev/stdin",
                        "listen-port", "51820", "peer", public[2 - number], "allowed-ips",
                        "10.79.0.0/24", "endpoint", f"{UNDERLAY[3 - number]}:51820"],
                       input=keys[number - 1], text=True, check=True)
        ip("-n", host(number), f"addr add 10.79.0.{number}/24 dev {name}")
        ip("-n", host(number), f"link set {name} mtu 1420 up")
    return [Place(["nsenter", f"--net=/run/netns/{host(i)}"], f"10.79.0.{i}") for i in (1, 2)]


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
    offloads = ("tx-udp-segmentation", "tx-udp_tnl-segmentation", "tx-udp_tnl-csum-segmentation")
    for number in (1, 2):
        for offload in offloads:
            run("ip", "netns", "exec", host(number), "ethtool", "-K", "eth0", offload, "off")
    table = ("table bridge loss { chain forward { type filter hook forward priority 0; "
             "numgen random mod 100 == 0 drop; }; }")
    run("ip", "netns", "exec", FABRIC, "nft", table)
    try:
        yield
    finally:
        run("ip", "netns", "exec", FABRIC, "nft", "delete", "table", "bridge", "loss")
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


def report(what, series, bar, wireguard_bar=None):
    theirs = series.get("wireguard-go")
    if theirs and wireguard_bar:
        yield verdict_row(what, series["tunnel"], ("wireguard-go", theirs), wireguard_bar)
    elif theirs:
        yield (f"| {what} | {series['tunnel'].text()} | wireguard-go {theirs.text()} "
               f"| {ratio(series['tunnel'], theirs)[0]:.1f} | | |")
    for name in PLAIN:
        middle, low, high = ratio(series["tunnel"], series[name])
        yield (f"| {what} | {series['tunnel'].text()} | {name} {series[name].text()} "
               f"| {middle:.3f} ({low:.3f} to {high:.3f}) | >= {bar} "
               f"| {'met' if middle >= bar else 'MISSED'} |")


def peers(program):
    """A thousand nodes that start at once, and then rest. The others run on the same core: what
    they need for their half of each handshake is in the time, not in what the node is said to
    use."""
    text = run(*CLIENT_CPU, program, 1000, 30)
    say(text.strip())
    seconds, used, idle = (float(word) for word in re.search(
        r"seconds (\S+) cpu (\S+)\nidle \d+ percent (\S+)", text).groups())
    yield ("| keys with 1,000 peers that all start at once, on one core with them "
           f"| {seconds:.2f} s, of which the node computes {used:.2f} s | | | <= 5 s "
           f"| {'met' if seconds <= 5 else 'MISSED'} |")
    yield (f"| idle with 1,000 peers, of one core | {idle:.2f} % | | | < 1 % "
           f"| {'met' if idle < 1 else 'MISSED'} |")


def measure(options, encrypted, clear):
    """Lines of a table. `encrypted` and `clear`: an endpoint on each host, of such an overlay."""
    with contextlib.ExitStack() as stack:
        by_hand = stack.enter_context(handmade.overlay(UNDERLAY))
        systems = {"tunnel": encrypted, **dict(zip(PLAIN, (by_hand, clear)))}
        if shutil.which("wireguard-go") and shutil.which("wg"):
            systems["wireguard-go"] = wireguard(stack)
        for _, server in systems.values():
            stack.enter_context(servers(server))
        for client, server in systems.values():
            tcp_gbps(client, server, 1)  # warm: caches, neighbours, windows
        lines = ["| what | tunnel | against | ratio (median, min to max) | bar | |",
                 "|---|---|---|---|---|---|"]
        lines += report("TCP, one stream", rounds(options, systems, tcp_gbps), 0.42, 12)
        lines += report("UDP, 1,400 B, none lost", rounds(
            options, {name: systems[name] for name in ("tunnel", *PLAIN)}, udp_gbps), 0.3)
        # A rate, so that more is better here too.
        lines += report("TCP, request and response",
                        rounds(options, systems, rate_khz, "kHz"), 0.67)
        with loss():
            lines += report("TCP, 1 % of packets lost", rounds(options, systems, tcp_gbps), 0.4)
    return lines
