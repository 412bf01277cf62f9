"""The cost of `shoal.allow.in`, and the time until a change is enforced on 25 hosts."""

import contextlib
import ctypes
import json
import select
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import boxes
import lab_hosts
from boxes import host
from measure import (CLIENT_CPU, SERVER_CPU, Place, Series, program, servers, tcp_gbps, verdict_row,
                     wait_until)

PORT = 7000
LOAD_MS = 500
SPREAD_HOSTS = 25
CLONE_NEWNET = 0x40000000
ECHO_REQUEST = bytes.fromhex("0800f7ff00000000")
IDLE = ("--stop-signal", "KILL", "box", "sleep", "3600")


def rules(count):
    """The further ports are not adjacent, so they cannot be merged into a range."""
    ports = [5201, PORT, *range(10000, 10000 + 2 * (count - 2), 2)]
    return ("--label", "shoal.allow.in=" + ",".join(f"c:{port}" for port in ports))


# Each server's network and flags. `plain` is on a network without any policy.
SERVERS = {"plain": ("open", ()), "unguarded": ("few", ()), "ten": ("few", rules(10)),
           "many": ("many", rules(10000))}
TITLES = {"unguarded": "no policy, beside one", "ten": "10 rules", "many": "10,000 rules"}


def start(name, *flags):
    host(1, "shoal", "service", "create", "-d", "--name", name, *flags, *IDLE)


def task(number, service):
    """Returns the network namespace of the service's task on a host, and its first address."""
    def find():
        return [name for name in boxes.processes(number) if name.startswith(f"{service}.")]

    wait_until(find, 120, f"a task of {service} on h{number}")
    shown = json.loads(host(number, "shoal", "inspect", find()[0]))[0]
    address = next(iter(shown["NetworkSettings"]["Networks"].values()))["IPAddress"]
    return f"/proc/{shown['State']['Pid']}/ns/net", address


def place(number, service):
    netns, address = task(number, service)
    return Place(["nsenter", f"--net={netns}"], address)


def cost(options):
    load = program("connect_load")
    networks = sorted({network for network, _ in SERVERS.values()})
    for network in networks:
        host(1, "shoal", "network", "create", "-d", "overlay", network)
    start("c", "--constraint", "node.hostname==h1", *(f"--network={each}" for each in networks))
    for name, (network, flags) in SERVERS.items():
        start(name, "--constraint", "node.hostname==h2", "--network", network, *flags)
    client, places = place(1, "c"), {name: place(2, name) for name in SERVERS}
    throughput = {name: Series("Gb/s") for name in SERVERS}
    rate = {name: Series("/s") for name in SERVERS}
    with contextlib.ExitStack() as stack:
        for server in places.values():
            stack.enter_context(servers(server))
            stack.callback(stack.enter_context(server.popen(*SERVER_CPU, load, "serve", PORT)).kill)
        for number in range(options.rounds + 1):
            names, turn = list(SERVERS), number % len(SERVERS)
            for name in names[turn:] + names[:turn]:
                gbps = tcp_gbps(client, places[name], options.seconds)
                made = client.run(*CLIENT_CPU, load, places[name].address, PORT, LOAD_MS)
                if number > 0:  # The first round warms the caches.
                    throughput[name].add(gbps)
                    rate[name].add(float(made))
    return [verdict_row(f"{what}, {title}", series[name], ("no policy", series["plain"]), bar)
            for what, series, bar in (("TCP throughput", throughput, 0.97),
                                      ("New connections", rate, 0.95))
            for name, title in TITLES.items()]


def icmp_socket(netns):
    def enter_and_open():
        with open(netns, "rb") as namespace:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), f"cannot enter {netns}")
        return socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP)

    with ThreadPoolExecutor(1) as pool:
        return pool.submit(enter_and_open).result()


def answering(pinger, addresses):
    """Returns the addresses that answer a ping within 20 ms."""
    for address in addresses:
        pinger.sendto(ECHO_REQUEST, (address, 0))
    found, end = set(), time.monotonic() + 0.02
    while select.select([pinger], [], [], max(0, end - time.monotonic()))[0]:
        found.add(pinger.recvfrom(128)[1][0])
    return found


def spread(options):
    """Measures from the start of the command until the last of the hosts' tasks stops answering."""
    host(1, "shoal", "network", "create", "-d", "overlay", "all")
    start("c", "--constraint", "node.hostname==h1", "--network", "all")
    start("db", "--mode", "global", "--network", "all", "--label", "shoal.allow.in=c")
    addresses = {task(number, "db")[1] for number in range(1, SPREAD_HOSTS + 1)}
    update = [*lab_hosts.entry(1), lab_hosts.shoal_binary(), "service", "update", "-d", "db"]
    times = Series("ms")
    with icmp_socket(task(1, "c")[0]) as pinger:
        for _ in range(options.rounds):
            wait_until(lambda: answering(pinger, addresses) == addresses, 60, "all tasks to answer")
            last = begun = time.monotonic()
            with subprocess.Popen([*update, "--label-add", "shoal.allow.in=none"],
                                  stdout=subprocess.DEVNULL):
                while time.monotonic() < last + 1:
                    if answering(pinger, addresses):
                        last = time.monotonic()
                    if last > begun + 30:
                        raise RuntimeError("the policy is not enforced")
            times.add((last - begun) * 1e3)
            subprocess.run([*update, "--label-add", "shoal.allow.in=c"], check=True,
                           stdout=subprocess.DEVNULL)
    return f"A change is enforced on {SPREAD_HOSTS} hosts after {times.text()}; the target is 500."


def measure(options):
    with boxes.lab(2):
        rows = cost(options)
    with boxes.lab(SPREAD_HOSTS):
        sentence = spread(options)
    return "\n".join(["| what | Shoal | against | ratio (median, min to max) | target | |",
                      "|---|---|---|---|---|---|", *rows, "", sentence]) + "\n"
