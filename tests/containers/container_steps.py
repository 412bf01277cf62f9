"""Generates the sequences. docs/internals/container-comparison.md describes each step."""
import random
from dataclasses import dataclass, field

HOSTS = ("h1", "h2")
ALIASES = ("db", "web")
MAX_CONTAINERS, MAX_NETWORKS = 6, 5
ENCRYPTED_EVERY = 5
BINDINGS = ("any", "any", "any", "any", "any4", "any6", "loopback4", "host4")
CHANGES = ("no-default", "vpn", "route", "address", "no-address", "mac", "down", "flap")
# In these sequences, and in every other one from seed 1000 on, containers have NET_ADMIN.
NET_ADMIN_SEEDS, NET_ADMIN_STEPS = range(101, 126), 11
# In these sequences, and in every fourth one from seed 1000 on, containers share namespaces.
SHARING_SEEDS, SHARING_STEPS = range(201, 226), 13
# These seeds stand for written sequences, whose steps the generator rarely combines.
WRITTEN = {
    26: """create z1 h1 overlay; create a2 h1 overlay; create m3 h1 bridge;
        run c1 h1 z1 tcp=any:8001 udp=any:8002; run c2 h2 z1 alias=db; run c3 h2 a2 alias=db;
        connect c1 a2; disconnect c1 z1; restart-daemon h1; connect c1 z1; disconnect c1 a2;
        connect c1 m3; disconnect c1 m3; remove c1; run c4 h1 m3 tcp=any:8001 udp=any:8002""",
    27: """create z1 h1 bridge; create a2 h1 bridge; create m3 h1 bridge ipv6;
        create a4 h1 bridge internal; run c1 h1 z1 tcp=host6:8001 udp=loopback6:8002;
        run c2 h1 z1 alias=db; run c3 h1 a2 alias=db; run c4 h1 m3 alias=db; run c5 h1 a4 alias=db;
        connect c1 a4; connect c1 a2; connect c1 m3; restart-daemon h1; restart c1;
        disconnect c1 z1; disconnect c1 m3; disconnect c1 a2; connect c1 z1""",
    28: """create z1 h2 bridge noicc ipv6; create a2 h2 bridge subnet;
        run c1 h2 z1 tcp=any:8001 udp=any:8002; run c2 h2 z1 restart=always; run c3 h2 a2 ip=2;
        refused run c4 h2 a2 tcp=any:8001; stop c3; run c5 h2 a2 ip=2; refused start c3; stop c2;
        restart-daemon h2; reboot h2; refused connect c1 a2 ip=2""",
    29: """create z1 h1 overlay; run c1 h1 z1 tcp=any6:8001 udp=host6:8002 only4; run c2 h2 z1;
        restart c1; restart-daemon h1; stop c1""",
    30: """create z1 h1 overlay ipv6; create a2 h2 bridge ipv6; run c1 h1 z1 restart=always;
        run c2 h2 a2 restart=unless-stopped tcp=any:8001; run c3 h2 z1 restart=unless-stopped;
        connect c3 a2; run c4 h2 bridge restart=always; restart c2; restart c3; crash c1; crash c2;
        crash c3; crash c4; reboot h2; reboot h1; remove c2; crash c3""",
}


@dataclass
class Network:
    hosts: tuple[str, ...]
    has_subnet: bool = False
    was_used: bool = False


@dataclass
class Container:
    host: str
    networks: list[str] = field(default_factory=list)
    ports: list[str] = field(default_factory=list)
    running: bool = True


class Generator:
    """Each public method returns a step that suits the earlier ones, or "" if it has none."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.networks = {"bridge": Network(HOSTS)}
        self.containers: dict[str, Container] = {}
        self.free_names: list[str] = []
        self.free_ports: list[str] = []
        self.number = 0

    def _next(self) -> int:
        self.number += 1
        return self.number

    def _some(self, **chances: float) -> list[str]:
        return [word for word, chance in chances.items() if self.random.random() < chance]

    def _pick(self, names: list[str]) -> str:
        return self.random.choice(names) if names else ""

    def _endpoint(self, container: Container) -> str:
        names = [name for name, network in self.networks.items()
                 if container.host in network.hosts and name not in container.networks]
        name = self._pick(names + 2 * [name for name in names if name != "bridge"])
        if not name:
            return ""
        container.networks.append(name)
        network, words = self.networks[name], [name]
        if name != "bridge" and self._some(alias=0.4):
            words.append(f"alias={self.random.choice(ALIASES)}")
        if network.has_subnet and self._some(ip=0.5):
            # The first address is the one that dynamic allocation would take.
            words.append(f"ip={100 + self._next() % 150 if network.was_used else 2}")
        if self._some(priority=0.1):
            words.append(f"priority={self.random.choice((-1, 1))}")
        network.was_used = True
        return " ".join(words)

    def create(self, driver: str = "") -> str:
        if len(self.networks) > MAX_NETWORKS:
            return ""
        driver = driver or self.random.choice(("bridge", "bridge", "overlay"))
        # Docker orders networks by name, so that order must differ from the order of creation.
        name = f"{self.random.choice('amz')}{self._next()}"
        host = self.random.choice(HOSTS) if driver == "bridge" else "h1"
        flags = self._some(internal=0.25, ipv6=0.4, subnet=0.6, noicc=0.1 * (driver == "bridge"))
        self.networks[name] = Network((host,) if driver == "bridge" else HOSTS, "subnet" in flags)
        return " ".join(["create", name, host, driver, *flags])

    def destroy(self) -> str:
        used = {name for each in self.containers.values() for name in each.networks}
        busy = {name for each in self.containers.values() if each.running for name in each.networks}
        if name := self._pick(sorted(self.networks.keys() - used - {"bridge"})):
            del self.networks[name]
            return f"destroy {name}"
        name = self._pick(sorted(busy - {"bridge"}))
        return name and f"refused destroy {name}"

    def run(self, host: str = "", network: str = "") -> str:
        if len(self.containers) >= MAX_CONTAINERS:
            return ""
        name, container = f"c{self._next()}", Container(host or self.random.choice(HOSTS))
        self.containers[name] = container
        if network:
            container.networks = [other for other in self.networks if other != network]
        words = ["run", name, container.host, self._endpoint(container), *self._some(only4=0.25)]
        del container.networks[:-1]
        for protocol in self._some(tcp=0.7, udp=0.35):
            port = self.free_ports.pop() if self.free_ports else str(8000 + self._next())
            container.ports.append(port)
            words.append(f"{protocol}={self.random.choice(BINDINGS)}:"
                         f"{0 if self._some(dynamic=0.15) else port}")
        if self._some(restart=0.5):
            words.append(f"restart={self.random.choice(('always', 'unless-stopped'))}")
        return " ".join(words)

    def connect(self) -> str:
        name = self._pick(list(self.containers))
        endpoint = name and self._endpoint(self.containers[name])
        return endpoint and f"connect {name} {endpoint}"

    def disconnect(self) -> str:
        name = self._pick([name for name, each in self.containers.items()
                           for _ in range(len(each.networks) ** 3)])
        if not name:
            return ""
        networks = self.containers[name].networks
        return f"disconnect {name} {networks.pop(self.random.randrange(len(networks)))}"

    def rename(self) -> str:
        name = self._pick(list(self.containers))
        new = self.free_names.pop() if self.free_names else f"renamed{self._next()}"
        return name and f"rename {name} {new}"

    def _change(self, verb: str, before: bool, after: bool) -> str:
        name = self._pick([name for name, each in self.containers.items()
                           if each.running == before])
        if name:
            self.containers[name].running = after
        return name and f"{verb} {name}"

    def stop(self) -> str:
        return self._change("stop", True, False)

    def start(self) -> str:
        return self._change("start", False, True)

    def restart(self) -> str:
        return self._change("restart", True, True)

    def remove(self) -> str:
        name = self._pick(list(self.containers))
        if name:
            self.free_names.append(name)
            self.free_ports += self.containers.pop(name).ports
        return name and f"remove {name}"

    def disturb(self) -> str:
        return f"{self.random.choice(('restart-daemon', 'reboot'))} {self.random.choice(HOSTS)}"


class NetAdminGenerator(Generator):
    """It leaves out aliases and priorities, whose accepted differences assume intact containers."""

    def _some(self, **chances: float) -> list[str]:
        return [word for word in super()._some(**chances) if word not in ("alias", "priority")]

    def run(self, host: str = "", network: str = "") -> str:
        step = super().run(host, network)
        return step and f"{step} netadmin"

    def change(self) -> str:
        name = self._pick([name for name, each in self.containers.items()
                           if each.running and each.networks])
        if not name:
            return ""
        what, networks = self.random.choice(CHANGES), self.containers[name].networks
        if what in ("no-default", "vpn"):
            return f"change {name} {what}"
        only_overlays = all(network != "bridge" and self.networks[network].hosts == HOSTS
                            for network in networks)
        return f"change {name} {what} {self._pick(networks + ['gwbridge'] * only_overlays)}"

    def restart_daemon(self) -> str:
        return f"restart-daemon {self.random.choice(HOSTS)}"


class SharingGenerator(Generator):
    def share(self) -> str:
        owner = self._pick([name for name, each in self.containers.items() if each.running])
        kinds = self.random.choice(("net", "net", "ipc", "net ipc"))
        policy = " restart=always" * len(self._some(restart=0.6))
        return owner and f"share s{self._next()} {owner} {kinds}{policy}"

    def crash(self, lines: list[str]) -> str:
        name = self._pick([words[1] for words in map(str.split, lines)
                           if words[0] == "run" and words[-1].startswith("restart=")
                           and words[1] in self.containers and self.containers[words[1]].running])
        return name and f"crash {name}"


def generate_sharing(seed: int) -> list[str]:
    each = SharingGenerator(seed)
    lines = [each.create("overlay"), each.create("bridge")]
    overlay, bridge = (line.split() for line in lines)
    lines += [each.run("h1", overlay[1]), each.run(bridge[2], bridge[1])]
    lines += [each.share(), each.share()]
    weights = {each.share: 2, each.restart: 5, lambda: each.crash(lines): 4, each.stop: 2,
               each.start: 6, each.connect: 2, each.disconnect: 1, each.rename: 1, each.disturb: 4}
    while len(lines) < SHARING_STEPS:
        if line := each.random.choices(list(weights), list(weights.values()))[0]():
            lines.append(line)
    return lines


def generate_changes(seed: int) -> list[str]:
    each = NetAdminGenerator(seed)
    lines = [each.create("overlay"), each.create("bridge")]
    overlay, bridge = (line.split() for line in lines)
    lines += [each.run(host, overlay[1]) for host in HOSTS]
    lines += [each.run(bridge[2], bridge[1]), each.change()]
    weights = {each.change: 10, each.connect: 6, each.disconnect: 2, each.restart: 1,
               each.restart_daemon: 2}
    while len(lines) < NET_ADMIN_STEPS:
        if line := each.random.choices(list(weights), list(weights.values()))[0]():
            lines.append(line)
    return lines


def generate(seed: int, steps: int) -> list[str]:
    """Returns the setup and the steps. The first steps put both hosts on one overlay."""
    if seed in WRITTEN:
        return ["plain", *(step.strip() for step in WRITTEN[seed].split(";"))]
    if seed in NET_ADMIN_SEEDS or (seed >= 1000 and seed % 2):
        return ["plain" if seed % ENCRYPTED_EVERY else "encrypted", *generate_changes(seed)]
    if seed in SHARING_SEEDS or (seed >= 1000 and seed % 4 == 2):
        return ["plain" if seed % ENCRYPTED_EVERY else "encrypted", *generate_sharing(seed)]
    each = Generator(seed)
    lines = [each.create("overlay"), each.create("bridge")]
    lines += [each.run(host, lines[0].split()[1]) for host in HOSTS]
    weights = {each.create: 3, each.destroy: 1, each.run: 6, each.connect: 8, each.disconnect: 4,
               each.rename: 2, each.stop: 2, each.start: 4, each.restart: 2, each.remove: 1,
               each.disturb: 3}
    while len(lines) < steps:
        if line := each.random.choices(list(weights), list(weights.values()))[0]():
            lines.append(line)
    return ["plain" if seed % ENCRYPTED_EVERY else "encrypted", *lines[:steps]]
