"""Compares the facts of one step, and lists the differences that are accepted.

docs/internals/container-comparison.md has the same list. A rule pins Shoal's result, so that it
does not also accept a later fault.
"""
import math
import re
from collections.abc import Callable
from dataclasses import dataclass, field

NOBODY = "-"
Facts = dict[str, str]


@dataclass
class Scene:
    """The state after a step. observer.py explains the keys of the facts."""
    step: str
    docker: Facts
    shoal: Facts
    # The driver and the flags of each network.
    networks: dict[str, list[str]] = field(default_factory=dict)
    # For each running container, its names on each of its networks.
    members: dict[str, dict[str, list[str]]] = field(default_factory=dict)
    # For each container, its host and the options of its `run` step.
    options: dict[str, dict[str, str]] = field(default_factory=dict)
    renames: list[str] = field(default_factory=list)  # all names of the renamed containers
    preferred_overlays: list[str] = field(default_factory=list)  # prefer_overlays() before the step

    def prefer_overlays(self) -> set[str]:
        """Returns the containers with an overlay whose priority is above that of their bridges."""
        def priorities(name: str, driver: str) -> list[int]:
            return [sum(int(word.split("=")[1]) for word in words if word.startswith("priority="))
                    for network, words in self.members[name].items()
                    if {driver, "internal"} & set(self.networks[network]) == {driver}]
        return {name for name in self.members
                if max(priorities(name, "overlay"), default=-math.inf) >
                max(priorities(name, "bridge"), default=math.inf)}

    def changed(self) -> set[str]:
        """Returns the containers that have changed their own interfaces or routes."""
        return {name for name, options in self.options.items() if "changed" in options}

    def diverged(self) -> set[str]:
        """Returns the containers with a change that only one of the two daemons has undone."""
        names = {key.split()[1] for key in self.docker | self.shoal if key.startswith("own")
                 and self.docker.get(key, NOBODY) != self.shoal.get(key, NOBODY)}
        # dockerd restarts its containers with itself.
        return names | {name for name in self.changed()
                        if self.step == f"restart-daemon {self.options[name]['host']}"}

    def joins(self, network: str, source: str, target: str, family: str) -> bool:
        """Returns whether both containers have addresses of that family on one network."""
        return all(network in self.members.get(each, {}) for each in (source, target)) and \
            (family == "4" or "ipv6" in self.networks[network]) and \
            ("overlay" in self.networks[network] or
             self.options[source]["host"] == self.options[target]["host"])

    def listens(self, target: str, family: str) -> bool:
        return family == "4" or "only4" not in self.options[target]

    def among_members(self, key: str, driver: str) -> set[str]:
        """Returns the values that the source's networks of one driver should give a fact."""
        networks = [name for name, flags in self.networks.items()
                    if driver in flags and name != "bridge"]
        match key.split():
            case ["address", source, target, network, family, _] if network in networks and \
                    self.joins(network, source, target, family) and self.listens(target, family):
                return {target}
            case ["reverse", source, target, network, family] if network in networks and \
                    self.joins(network, source, target, family):
                return {self.members[target][network][1]}
            case ["name", source, name, family]:
                return {",".join(sorted({
                    target if self.listens(target, family) else NOBODY
                    for target, names in self.members.items()
                    if self.joins(network, source, target, family)
                    and {name, f"alias={name}"} & set(names[network])}))
                    for network in networks} - {""}
        return set()


@dataclass
class Difference:
    key: str
    docker: str
    shoal: str
    scene: Scene

    def __str__(self) -> str:
        return f"{self.key}: Docker {self.docker}, Shoal {self.shoal}"

    def involves(self, names: set[str]) -> bool:
        return bool(names & set(re.findall(r"\w+", f"{self.key} {self.docker} {self.shoal}")))

    def listed_as(self) -> str:
        return next((name for name, rule in LISTED.items() if rule(self)), "")


def renamed(facts: Facts, old: str, new: str) -> Facts:
    """Returns the facts that are expected after a rename."""
    expected = {}
    for key, value in facts.items():
        if value != NOBODY:
            key = re.sub(rf"^(name \S+) {old}\b", rf"\1 {new}", key)
            expected[key] = re.sub(rf"^{old}\.", f"{new}.", value)
    return expected


def differences(scene: Scene) -> list[Difference]:
    found = []
    for key in sorted(scene.docker.keys() | scene.shoal.keys()):
        # If only one side had this connection, an earlier step has shown that difference.
        if key.startswith("open") and not (key in scene.docker and key in scene.shoal):
            continue
        docker, shoal = scene.docker.get(key, NOBODY), scene.shoal.get(key, NOBODY)
        # A fault of Docker's overlays must not hide the same fault in Shoal.
        both_fail = shoal == NOBODY and key.startswith(("address", "reverse")) and \
            scene.among_members(key, "overlay") and not scene.changed() & set(key.split())
        # Docker does not always keep a lease, a container's own change or a shared namespace.
        # Shoal always must.
        lost = key.startswith(("kept", "own", "shares")) and scene.shoal.get(key) == NOBODY
        if docker != shoal or both_fail or lost:
            found.append(Difference(key, docker, shoal, scene))
    return found


def overlay_members(each: Difference) -> bool:
    return each.shoal in each.scene.among_members(each.key, "overlay") and \
        set(each.docker.split(",")) - {NOBODY} <= set(each.shoal.split(","))


def rename_updates_dns(each: Difference) -> bool:
    scene, words = each.scene, each.key.split()
    right = scene.among_members(each.key, "overlay") | scene.among_members(each.key, "bridge")
    return words[0] in ("name", "reverse") and each.shoal in (right or {NOBODY}) and (
        words[2].split(".")[0] in scene.renames or
        any(scene.docker.get(f"name {words[1]} id-of-{name} 4") == NOBODY
            for name in each.shoal.split(",") if name in scene.renames))


def overlay_priority(each: Difference) -> bool:
    """Connections through the old gateway end when the default route moves."""
    scene, words = each.scene, each.key.split()
    if words[0] == "address":
        return words[3] == "gwbridge" and words[1] == scene.options[words[2]]["host"] and \
            each.docker == NOBODY and words[2] in scene.prefer_overlays()
    moved = scene.prefer_overlays() ^ set(scene.preferred_overlays)
    return words[:2] in (["open", "egress"], ["open", "port"]) and "udp" not in each.key and \
        each.shoal == NOBODY and bool(moved & {words[2], each.docker})


def ipv6_from_next_network(each: Difference) -> bool:
    return each.key.startswith("name") and each.key.endswith(" 6") and each.docker == NOBODY and \
        each.shoal in each.scene.among_members(each.key, "bridge")


def localhost_falls_back(each: Difference) -> bool:
    return each.key.startswith("port") and " loopback 6 " in each.key and \
        each.docker == NOBODY and "only4" in each.scene.options.get(each.shoal, {}) and \
        publishes_ipv6(each.scene, each.shoal, each.key.split()[-1])


def publishes_ipv6(scene: Scene, name: str, port: str) -> bool:
    protocol, number = port.replace(name, "0").split("/")
    return scene.options[name].get(protocol) in (f"any:{number}", f"any6:{number}")


def connection_survives(each: Difference) -> bool:
    """A new connection must reach the same server, or the old one would break the isolation."""
    return each.key.startswith("open") and each.docker == NOBODY and \
        each.scene.shoal.get(each.key.removeprefix("open "), "").split()[:1] == [each.shoal]


def lease_survives(each: Difference) -> bool:
    return each.key.startswith("kept") and each.shoal == each.key.split()[1]


def sharer_follows(each: Difference) -> bool:
    return each.key.startswith("shares") and each.shoal == each.key.split()[2]


def overlay_ipv6_egress(each: Difference) -> bool:
    words, scene = each.key.split(), each.scene
    return words[0] in ("egress", "port") and "6" in words and each.docker == NOBODY and \
        uses_gwbridge(scene, words[1]) and each.shoal == (
            words[2] if words[0] == "egress" else
            scene.docker.get(" ".join(["port", words[2], *words[2:]])))


def uses_gwbridge(scene: Scene, name: str) -> bool:
    return bool({f"address outside {name} gwbridge 4 tcp/80", f"own {name} gwbridge no-address"}
                & scene.shoal.keys())


def client_address(each: Difference) -> bool:
    return each.docker == f"{each.shoal} by proxy"


def host_gateway(each: Difference) -> bool:
    match each.key.split():
        case ["name", source, "host.docker.internal", _] if each.docker == NOBODY:
            return each.shoal == each.scene.options[source]["host"] and any(
                "bridge" in each.scene.networks[name] for name in each.scene.members[source])
    return False


def no_ipv6_proxy(each: Difference) -> bool:
    scene, target = each.scene, each.docker.split()[0]
    match each.key.removeprefix("open ").split():
        case ["port", _, host, "eth0", "6", port] if each.shoal == NOBODY:
            if scene.docker[f"port outside {host} eth0 6 {port}"] != f"{target} by proxy":
                return False
            if uses_gwbridge(scene, target) and "only4" not in scene.options[target]:
                return False
            return scene.options[target][port[:3]].startswith("any:")
    return False


def change_survives(each: Difference) -> bool:
    return each.key.startswith("own") and each.shoal == each.key.split()[1]


def overlay_mac(each: Difference) -> bool:
    match each.key.split():
        case ["own", _, network, "mac"]:
            return each.shoal == NOBODY and "overlay" in each.scene.networks.get(network, [])
    return False


def only_own_subnets(each: Difference) -> bool:
    """Without a default route, it matters which address of the host a container sees."""
    scene = each.scene

    def is_confined(name: str) -> bool:
        return scene.shoal.get(f"own {name} all no-default") == name

    match each.key.removeprefix("open ").split():
        case ["name", source, "host.docker.internal", _]:
            return is_confined(source) and each.shoal in (NOBODY, scene.options[source]["host"])
        case ["port", source, host, "eth0", _, _] if source == host:
            return each.docker == NOBODY and is_confined(each.shoal)
        case ["port", _, _, "eth0", _, _]:
            return each.shoal == NOBODY and is_confined(each.docker.split()[0])
    return False


def effect_of_change(each: Difference) -> bool:
    """`change-survives` and `overlay-mac` judge the change itself."""
    return not each.key.startswith(("own", "kept")) and each.involves(each.scene.diverged())


LISTED: dict[str, Callable[[Difference], bool]] = {
    rule.__name__.replace("_", "-"): rule
    for rule in (overlay_members, overlay_ipv6_egress, overlay_priority, rename_updates_dns,
                 ipv6_from_next_network, localhost_falls_back, connection_survives, lease_survives,
                 client_address, host_gateway, no_ipv6_proxy, change_survives, overlay_mac,
                 only_own_subnets, effect_of_change, sharer_follows)}
