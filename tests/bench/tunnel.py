"""The encrypted tunnel beside plain VXLAN, and wireguard-go where it is installed: between the same
two hosts, endpoints behind a bridge as in an overlay. Also while the underlay loses one packet in a
hundred, and with datagrams of 1,400 bytes. No lab: nothing of the daemon is in these paths."""

import contextlib
import json
import os
import re
import shutil
import subprocess

from measure import (CLIENT_CPU, Place, Series, go_first, ratio, run, say, servers, tcp_gbps,
                     tcp_latency_us, verdict_row)

PORT, VNI = 7947, 77
FABRIC = "shoalb-fabric"
# The largest super-frame whose records fit into one datagram: more would go in two. The kernel
# keeps 321 bytes of it for headers.
GSO = 45 * 1378 + 321
UDP_PRECISION, UDP_LEAST = 0.15, 1e6  # where the search for a rate ends: a part of it; bit/s


def ip(*words, check=True):
    run("ip", *" ".join(words).split(), check=check)


def host(number):
    return f"shoalb-h{number}"


def remove(kinds):
    for number in (1, 2):
        for name in (host(number), *(f"shoalb-{kind}{number}{part}"
                                     for kind in kinds for part in ("ov", "ep"))):
            ip("netns del", name, check=False)
    ip("netns del", FABRIC, check=False)


def build_hosts():
    ip("netns add", FABRIC)
    ip("-n", FABRIC, "link add fab type bridge mcast_snooping 0")
    ip("-n", FABRIC, "link set fab mtu 9000 up")
    for number in (1, 2):
        ip("netns add", host(number))
        ip("-n", FABRIC, f"link add p{number} type veth peer name eth0 netns", host(number))
        ip("-n", FABRIC, f"link set p{number} master fab mtu 1500 up")
        ip("-n", host(number), f"addr add 192.168.90.{number}/24 dev eth0")
        ip("-n", host(number), "link set eth0 up")


def build_endpoint(kind, number, subnet, mtu):
    """A namespace behind the bridge of its overlay's; what joins the hosts comes later."""
    overlay, endpoint = f"shoalb-{kind}{number}ov", f"shoalb-{kind}{number}ep"
    ip("netns add", overlay)
    ip("netns add", endpoint)
    ip("-n", overlay, "link add br0 type bridge mcast_snooping 0")
    ip("-n", overlay, "link add ep type veth peer name eth0 netns", endpoint)
    ip("-n", overlay, f"link set ep master br0 mtu {mtu} up")
    ip("-n", overlay, f"link set br0 mtu {mtu} up")
    ip("-n", endpoint, f"link set eth0 address 02:00:00:00:77:0{number} mtu {mtu} up")
    ip("-n", endpoint, f"addr add {subnet}.{number}/24 dev eth0")
    ip("-n", endpoint, "link set lo up")
    return overlay, Place(["nsenter", f"--net=/run/netns/{endpoint}"], f"{subnet}.{number}")


def vxlan():
    places = []
    for number in (1, 2):
        overlay, place = build_endpoint("vx", number, "10.77.0", 1450)
        ip("-n", host(number), f"link add vx0 type vxlan id {VNI} local 192.168.90.{number}",
           f"remote 192.168.90.{3 - number} dstport 4789 nolearning")
        ip("-n", host(number), "link set vx0 netns", overlay)
        ip("-n", overlay, "link set vx0 master br0 mtu 1450 up")
        places.append(place)
    return places


def tunnel(stack, program, lanes):
    places = []
    for number in (1, 2):
        overlay, place = build_endpoint("tu", number, "10.78.0", 1430)
        node = subprocess.Popen(
            [program, str(number), f"/run/netns/{host(number)}", f"192.168.90.{number}:{PORT}",
             f"192.168.90.{3 - number}:{PORT}", f"/run/netns/{overlay}", "tap0", str(lanes)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        stack.callback(lambda node=node: say(node.communicate(timeout=10)[0].strip()))
        if node.stdout.readline().strip() != "ready":
            raise RuntimeError("the tunnel did not start")
        go_first(node.pid)  # as plain VXLAN does, which is computed within client and server
        ip("-n", overlay, "link set tap0 master br0")
        ip("-n", f"shoalb-tu{number}ep", f"link set eth0 gso_max_size {GSO}")
        places.append(place)
    return places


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
                        "10.79.0.0/24", "endpoint", f"192.168.90.{3 - number}:51820"],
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
    middle, low, high = ratio(series["tunnel"], series["vxlan"])
    yield (f"| {what} | {series['tunnel'].text()} | plain VXLAN {series['vxlan'].text()} "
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


def measure(options, program):
    kinds = ("vx", "tu")
    remove(kinds)
    with contextlib.ExitStack() as stack:
        stack.callback(remove, kinds)
        build_hosts()
        systems = {"vxlan": vxlan(), "tunnel": tunnel(stack, program, os.cpu_count())}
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
            options, {name: systems[name] for name in ("vxlan", "tunnel")}, udp_gbps), 0.3)
        # A rate, so that more is better here too.
        lines += report("TCP, request and response",
                        rounds(options, systems, rate_khz, "kHz"), 0.67)
        with loss():
            lines += report("TCP, 1 % of packets lost", rounds(options, systems, tcp_gbps), 0.4)
    lines += peers(os.path.join(os.path.dirname(program), "tunnel_peers"))
    return "\n".join(lines) + "\n"
