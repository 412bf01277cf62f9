"""Published ports of one host: traffic through them, the time to publish one, and what one more
costs beside a thousand. Docker runs on hosts of the same lab, so that every path is the same."""

import contextlib
import json

import docker_peer
import local
from measure import CLIENT_CPU, SERVER_CPU, Place, Series, favour, go_first, ratio, resident_mb
from measure import run, tcp_gbps, wait_until

OURS, CLIENT, DOCKER, PROXY, CROWDED = 1, 2, 3, 4, 5  # the hosts
HOSTS = 5
IPERF = 5201  # published as it is
# A port for each way: behind the translation two of them look alike, and the endpoint would hold a
# new connection of one for a late packet of the other's, for as long as it remembers that.
CONNECT = {"from another host": 7000, "from the host itself": 7001, "through 127.0.0.1": 7002,
           "with no network between": 7003}
LOAD_MS = 500
ENDPOINTS = 500  # of the crowded host, with two ports each
WHOLE_RUNS = 5  # of whole containers: for comparison only


class Host(local.Host):
    options = ("-p", "8080:80")
    options_of_many = "-p $((18000 + 2 * i)):80 -p $((18001 + 2 * i)):81"


class Docker:
    """A container with a published port, on and off a bridge: the port comes and goes with it."""

    def __init__(self, peer):
        self.peer = peer
        self.base = docker_peer.client(DOCKER)
        docker_peer.docker(DOCKER, "network", "create", "-d", "bridge", "front")
        peer.container(DOCKER, "one", "front", ("-p", "8080:80"))
        self.attach, self.detach, self.whole = Series("ms"), Series("ms"), Series("ms")
        for _ in range(WHOLE_RUNS):
            local.timed(self.whole, *self.base, "run", "-d", "--name", "two", "-p", "8081:80",
                        docker_peer.IMAGE, "sleep", "3600")
            docker_peer.docker(DOCKER, "rm", "-f", "two")
        self.off()
        if docker_peer.docker(DOCKER, "port", "one").strip():
            raise RuntimeError("Docker publishes a port of a container that is off its network")

    def off(self):
        local.timed(self.detach, *self.base, "network", "disconnect", "front", "one")

    def turn(self):
        local.timed(self.attach, *self.base, "network", "connect", "front", "one")
        if "8080" not in docker_peer.docker(DOCKER, "port", "one"):
            raise RuntimeError("Docker publishes no port of a container that is on its network")
        self.off()


@contextlib.contextmanager
def serving(place, program):
    started = [place.popen(*SERVER_CPU, "iperf3", "-s")]
    started += [place.popen(*SERVER_CPU, program, "serve", port) for port in CONNECT.values()]
    try:
        for port in (IPERF, *CONNECT.values()):
            wait_until(lambda p=port: f":{p} " in place.run("ss", "-Hltn"), 10, f"port {port}")
        yield
    finally:
        for process in started:
            process.terminate()
            process.wait(timeout=10)


def endpoints(hosts, peer):
    """Where the servers are: by host."""
    ports = [word for port in (IPERF, *CONNECT.values()) for word in ("-p", f"{port}:{port}")]
    enter = hosts[OURS].prefix
    run(*enter, "ip", "netns", "add", "web")
    run(*enter, "ip", "-n", "web", "link", "set", "lo", "up")
    run(*enter, "shoal", "attach", "front", "--netns", "/run/netns/web", "--name", "web", *ports)
    places = {OURS: Place([*enter, "nsenter", "--net=/run/netns/web"], "")}
    for number in (DOCKER, PROXY) if peer else ():
        # A network of the user's, as ours: with names.
        docker_peer.docker(number, "network", "create", "-d", "bridge", "served")
        pid = peer.container(number, "web", "served", ports)
        places[number] = Place(["nsenter", f"--net=/proc/{pid}/ns/net"], "")
    return places


def paths(hosts, peer, web):
    """(what, at which host) to client and address; the last is what no way could surpass."""
    made = {}
    for number in (OURS, DOCKER) if peer else (OURS,):
        address = hosts[number].address
        made["from another host", number] = hosts[CLIENT], Place([], address)
        made["from the host itself", number] = hosts[number], Place([], address)
    for number in (OURS, PROXY) if peer else (OURS,):
        made["through 127.0.0.1", number] = hosts[number], Place([], "127.0.0.1")
    made["with no network between", OURS] = web, Place([], "127.0.0.1")
    return made


def traffic(options, hosts, peer, program):
    """Throughput and connections a second of each path, every path once per round."""
    throughput, rate = {}, {}
    with contextlib.ExitStack() as stack:
        servers = endpoints(hosts, peer)
        for place in servers.values():
            stack.enter_context(serving(place, program))
        if peer:
            for proxy in run("pgrep", "-P", peer.pids(PROXY)[0], "docker-proxy").split():
                go_first(proxy)
        ways = list(paths(hosts, peer, servers[OURS]).items())
        for what, _ in ways:
            throughput[what], rate[what] = Series("Gb/s"), Series("/s")
        for number in range(options.rounds + 1):
            turn = number % len(ways)
            for what, (client, server) in ways[turn:] + ways[:turn]:
                gbps = tcp_gbps(client, server, options.seconds)
                port = CONNECT[what[0]]
                made = client.run(*CLIENT_CPU, program, server.address, port, LOAD_MS)
                if number > 0:  # the first warms: caches, neighbours, windows
                    throughput[what].add(gbps)
                    rate[what].add(float(made))
    return throughput, rate


def times(options, hosts, peer):
    crowded, empty = Host(hosts[CROWDED].prefix), Host(hosts[OURS].prefix)
    crowded.fill(ENDPOINTS)
    docker = Docker(peer) if peer else None
    systems = [crowded, empty] + ([docker] if docker else [])
    for number in range(options.attaches + 1):
        turn = number % len(systems)
        for system in systems[turn:] + systems[:turn]:
            system.turn()
        if number == 0:  # it warms
            for system in systems:
                system.attach.samples.clear()
                system.detach.samples.clear()
    return crowded, empty, docker


def filter_size(host):
    """Rules and elements of our tables."""
    tables = json.loads(host.run("nft", "-j", "list", "ruleset"))["nftables"]
    rules = sum("rule" in item for item in tables)
    elements = sum(len(item[kind].get("elem", []))
                   for item in tables for kind in ("map", "set") if kind in item)
    return f"{rules} rules, {elements} elements"


def row(what, ours, name, theirs, value, bar, at_least=True):
    middle, low, high = value
    met = middle >= bar if at_least else middle <= bar
    return (f"| {what} | {ours.text()} | {name} {theirs.text()} "
            f"| {middle:.2f} ({low:.2f} to {high:.2f}) | {'>=' if at_least else '<='} {bar} "
            f"| {'met' if met else 'MISSED'} |")


def traffic_rows(throughput, rate):
    for title, series in (("TCP throughput", throughput), ("TCP connections", rate)):
        for what, number, name, bar in (
                ("from another host", DOCKER, "Docker without proxy", 1.0),
                ("from the host itself", DOCKER, "Docker without proxy", 1.0),
                ("through 127.0.0.1", PROXY, "Docker's proxy", 3)):
            ours, theirs = series[what, OURS], series.get((what, number))
            if theirs:
                yield row(f"{title} {what}", ours, name, theirs, ratio(ours, theirs), bar)
            else:
                yield f"| {title} {what} | {ours.text()} | | | | |"
        most = series["with no network between", OURS]
        yield f"| ({title} with no network between) | {most.text()} | | | | |"


def measure(options, hosts, pids, program):
    """`hosts`: places of lab hosts in no cluster, by number; `pids` of their daemons."""
    with contextlib.ExitStack() as stack:
        peer = None
        if not options.skip_docker:
            inside = {DOCKER: (hosts[DOCKER].netns, "--userland-proxy=false"),
                      PROXY: (hosts[PROXY].netns,)}
            peer = stack.enter_context(docker_peer.inside(inside))
        favour(*pids.values(), *(peer.pids(DOCKER) if peer else ()))
        crowded, empty, docker = times(options, hosts, peer)
        lines = ["| what | Shoal | against | ratio (median, min to max) | bar | |",
                 "|---|---|---|---|---|---|",
                 *traffic_rows(*traffic(options, hosts, peer, program))]
    for what in ("attach", "detach"):
        many, none = getattr(crowded, what), getattr(empty, what)
        title = {"attach": "publish (attach)", "detach": "detach what is published"}[what]
        if docker:
            theirs = getattr(docker, what)
            name = {"attach": "`network connect`", "detach": "`network disconnect`"}[what]
            lines.append(row(title, none, f"Docker's {name}", theirs, ratio(theirs, none), 5))
        lines.append(row(f"{title}, beside {2 * ENDPOINTS} ports of {ENDPOINTS} endpoints", many,
                         "beside none", none, ratio(many, none), 1.5, at_least=False))
    if docker:
        lines.append(f"| (a container started with a port) | | {docker.whole.text()} | | | |")
    for number, what in ((OURS, "one"), (CROWDED, f"{ENDPOINTS}")):
        size = f"{resident_mb(pids[number]):.1f} MB, {filter_size(hosts[number])}"
        lines.append(f"| (memory of `shoald`, packet filter, {what} published) | {size} | | | | |")
    return "\n".join(lines) + "\n"
