"""Ports that services publish, beside a plain DNAT rule: a client outside the cluster asks a host,
and the task is there or on another host. What is made by hand has an overlay of the same kind: a
bridge and a VXLAN device between two hosts, where the host that is asked is its tasks' way out."""

import contextlib
from collections.abc import Iterator

import boxes
import paired
from measure import SERVER_CPU, Place, program, run, wait_until

NAME = "shoalb-in"
HOSTS = ("one", "two")
IPERF, LOAD = 5201, 7000
# Where a task is: the ports at which the host that is asked leads to it.
TASKS = {"near": (15201, 17000), "far": (25201, 27000)}


def inside(name):
    return ("ip", "-n", f"{NAME}-{name}")


def join_fabric(fabric, name, address):
    run("ip", "netns", "add", f"{NAME}-{name}")
    run("ip", "-n", fabric, "link", "add", f"bench-{name}", "type", "veth",
        "peer", "name", "eth0", "netns", f"{NAME}-{name}")
    run("ip", "-n", fabric, "link", "set", f"bench-{name}", "master", "fabric", "up")
    run(*inside(name), "link", "set", "lo", "up")
    run(*inside(name), "link", "set", "eth0", "up")
    run(*inside(name), "address", "add", f"{address}/24", "dev", "eth0")


def make_overlay(addresses):
    for number, name in enumerate(HOSTS):
        run(*inside(name), "link", "add", "br0", "mtu", 1450, "type", "bridge")
        run(*inside(name), "link", "add", "vx0", "mtu", 1450, "type", "vxlan", "id", 78,
            "local", addresses[number], "remote", addresses[1 - number], "dstport", 4791)
        task = f"task{number}"
        run("ip", "netns", "add", f"{NAME}-{task}")
        run(*inside(name), "link", "add", task, "mtu", 1450, "type", "veth",
            "peer", "name", "eth0", "mtu", 1450, "netns", f"{NAME}-{task}")
        for port in ("vx0", task):
            run(*inside(name), "link", "set", port, "master", "br0", "up")
        run(*inside(name), "link", "set", "br0", "up")
        run(*inside(task), "link", "set", "lo", "up")
        run(*inside(task), "link", "set", "eth0", "up")
        run(*inside(task), "address", "add", f"10.78.0.1{number}/24", "dev", "eth0")
        run(*inside(task), "route", "add", "default", "via", "10.78.0.1")


def lead(address):
    """The host `one` forwards, and has a rule for each port."""
    run(*inside("one"), "address", "add", "10.78.0.1/24", "dev", "br0")
    rules = "".join(
        f"    ip daddr {address} tcp dport {published} dnat to 10.78.0.1{number}:{target}\n"
        for number, ports in enumerate(TASKS.values())
        for published, target in zip(ports, (IPERF, LOAD))
    )
    enter = ("nsenter", f"--net=/run/netns/{NAME}-one")
    run(*enter, "sysctl", "-qw", "net.ipv4.ip_forward=1")
    run(*enter, "nft", "table ip plain {\n  chain arriving {\n"
        f"    type nat hook prerouting priority -100;\n{rules}  }}\n}}\n")


@contextlib.contextmanager
def by_hand(fabric, subnet):
    """Two hosts on the lab's fabric. Yields the host to ask, and the tasks' namespaces."""
    names = (*HOSTS, "task0", "task1")
    addresses = [f"{subnet}.{last}" for last in (201, 202)]
    try:
        for name, address in zip(HOSTS, addresses):
            join_fabric(fabric, name, address)
        make_overlay(addresses)
        lead(addresses[0])
        yield addresses[0], [f"/run/netns/{NAME}-task{number}" for number in (0, 1)]
    finally:
        for name in names:
            run("ip", "netns", "del", f"{NAME}-{name}", check=False)


def publish():
    """A service on each host. Gives the namespaces of their tasks."""
    for number, (name, ports) in enumerate(TASKS.items(), 1):
        published = [word for port, target in zip(ports, (IPERF, LOAD))
                     for word in ("-p", f"{port}:{target}")]
        boxes.host(1, "shoal", "service", "create", "-q", "--name", name, *published,
                   "--constraint", f"node.hostname==h{number}", "box", "sleep", "1000000")
    return [f"/proc/{next(iter(boxes.processes(number).values()))}/ns/net" for number in (1, 2)]


@contextlib.contextmanager
def serving(spaces, load):
    started = []
    try:
        for space in spaces:
            place = Place(["nsenter", f"--net={space}"], "")
            started.append(place.popen(*SERVER_CPU, "iperf3", "-s"))
            started.append(place.popen(*SERVER_CPU, load, "serve", LOAD))
        yield
    finally:
        for process in started:
            process.terminate()
            process.wait(timeout=10)


def fabric_and_subnet() -> tuple[str, str]:
    h1 = boxes.environment(1)
    return (h1["NETNS"].rsplit("/", 1)[1].removesuffix("h1") + "fabric",
            h1["ADDRESS"].rsplit(".", 1)[0])


@contextlib.contextmanager
def mesh_lab(client: str, load: str) -> Iterator[tuple[Place, str]]:
    """Yields a client outside a new cluster, and the address of the host that it asks."""
    with contextlib.ExitStack() as stack:
        stack.enter_context(boxes.lab(2))
        fabric, subnet = fabric_and_subnet()
        stack.callback(run, "ip", "netns", "del", f"{NAME}-{client}", check=False)
        join_fabric(fabric, client, f"{subnet}.200")
        stack.enter_context(serving(publish(), load))
        yield (Place(["nsenter", f"--net=/run/netns/{NAME}-{client}"], ""),
               boxes.environment(1)["ADDRESS"])


def mesh_rows(what: str, samples: dict[str, paired.Samples], bar: float) -> list[str]:
    lines = paired.rows(what, samples["mesh"], "one DNAT rule", samples["plain"], bar)
    if "baseline" in samples:
        lines += paired.rows(f"{what}, baseline", samples["baseline"], "one DNAT rule",
                             samples["plain"])
        lines += paired.rows(what, samples["mesh"], "baseline", samples["baseline"])
    return lines


def measure(options):
    """The table of results."""
    load, lines = program("connect_load"), list(paired.HEADER)
    with contextlib.ExitStack() as stack:
        systems = {"mesh": stack.enter_context(mesh_lab("client", load))}
        plain, spaces = stack.enter_context(by_hand(*fabric_and_subnet()))
        stack.enter_context(serving(spaces, load))
        systems["plain"] = (systems["mesh"][0], plain)
        if before := stack.enter_context(paired.baseline(lambda: mesh_lab("client2", load))):
            systems["baseline"] = before
        seconds = options.traffic_seconds / len(TASKS)
        for where, place in (("near", "on the host that is asked"), ("far", "on another host")):
            streams, connects = ({name: (*system, port) for name, system in systems.items()}
                                 for port in TASKS[where])
            for name, (client, address, port) in connects.items():
                wait_until(lambda c=client, a=address, p=port: float(c.run(load, a, p, 10)) > 0,
                           20, f"an answer through {name}")
            lines += mesh_rows(f"new TCP connections to a task {place}",
                               paired.connections(seconds, load, connects), 0.85)
            if not options.targets:
                lines += mesh_rows(f"TCP throughput to a task {place}",
                                   paired.throughput(seconds, streams), 0.95)
    return "\n".join(lines) + "\n"
