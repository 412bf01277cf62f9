"""The tunnel between two namespaces, directly and through a relay in a third, beside Nebula in both
modes. All three share this machine's CPUs."""

import contextlib
import os
import subprocess

import peer_programs
import vpn_peers
from measure import Place, program, run, servers, tcp_gbps, verdict_row
from tunnel import rounds

HOSTS, RELAY = (1, 2), 3
# The hosts cannot reach each other on the ports of the relayed systems. For "stream", the sender
# has no UDP at all.
PORTS = {"direct": 7001, "relayed": 7002, "Nebula direct": 7003, "Nebula relayed": 7004,
         "stream": 7005}


def space(name):
    return f"shoalb-relay-{name}"


def address(host):
    return f"192.168.91.{host}"


def add_space(stack, name):
    run("ip", "netns", "add", space(name))
    stack.callback(run, "ip", "netns", "del", space(name))
    return Place(["ip", "netns", "exec", space(name)], None)


def network(stack):
    fabric = add_space(stack, "fabric")
    fabric.run("ip", "link", "add", "fab", "up", "type", "bridge")
    for host in (*HOSTS, RELAY):
        place = add_space(stack, host)
        fabric.run("ip", "link", "add", f"p{host}", "up", "master", "fab", "type", "veth",
                   "peer", "name", "eth0", "netns", space(host))
        place.run("ip", "addr", "add", f"{address(host)}/24", "dev", "eth0")
        place.run("ip", "link", "set", "eth0", "up")
        place.run("nft", "table ip cut { chain in { type filter hook input priority 0; "
                  f"ip saddr {address(1)} udp dport {PORTS['stream']} drop; "
                  f"ip daddr {address(1)} udp dport {PORTS['stream']} drop; "
                  f"ip daddr != {address(RELAY)} ip saddr != {address(RELAY)} "
                  f"udp dport {{ {PORTS['relayed']}, {PORTS['Nebula relayed']} }} drop; }}; }}")


def start(stack, *command, **options):
    process = subprocess.Popen([str(part) for part in command], **options)
    stack.callback(process.wait, timeout=10)
    stack.callback(process.terminate)
    return process


def shoal(stack, name):
    port, places = PORTS[name], []
    relay = [f"{address(RELAY)}:{port}"] if name != "direct" else []
    for host in (RELAY, *HOSTS) if relay else HOSTS:
        inside = add_space(stack, f"{name}{host}")
        node = start(stack, "ip", "netns", "exec", space(host),
                     program("tunnel_node"), host, f"/run/netns/{space(host)}",
                     f"{address(host)}:{port}", f"{address(3 - host)}:{port}",
                     f"/run/netns/{space(f'{name}{host}')}", "tap0", os.cpu_count(), *relay,
                     stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        if node.stdout.readline() != b"ready\n":
            raise RuntimeError("tunnel_node did not start")
        if host != RELAY:
            inside.run("ip", "link", "set", "tap0", "address", f"02:00:00:00:77:0{host}")
            inside.run("ip", "addr", "add", f"10.80.0.{host}/24", "dev", "tap0")
            places.append(Place(inside.prefix, f"10.80.0.{host}"))
    return places


def measure(options):
    with contextlib.ExitStack() as stack:
        network(stack)
        systems = {name: shoal(stack, name) for name in ("direct", "relayed", "stream")}
        serving = [server for _, server in systems.values()]
        hosts = [Place(["ip", "netns", "exec", space(host)], address(host))
                 for host in (*HOSTS, RELAY)]
        for name, relayed in (("Nebula direct", False), ("Nebula relayed", True)):
            systems[name] = vpn_peers.nebula(stack, hosts, PORTS[name], relayed)
        serving.append(systems["Nebula direct"][1])  # Both are in one namespace.
        for server in serving:
            stack.enter_context(servers(server))
        for client, server in systems.values():
            vpn_peers.wait_for_path(client, server)
            tcp_gbps(client, server, 1)
        series = rounds(options, systems, tcp_gbps)
    rows = [("relayed", "direct", 0.5), ("stream", "relayed", 0.5),
            ("direct", "Nebula direct", 1), ("relayed", "Nebula relayed", 1)]
    return "\n".join([
        "| what | tunnel | against | ratio (median, min to max) | target | |",
        "|---|---|---|---|---|---|",
        *(verdict_row(f"TCP, {ours}", series[ours], (theirs, series[theirs]), target)
          for ours, theirs, target in rows), "", peer_programs.versions("nebula"), ""])
