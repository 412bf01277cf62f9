"""Two lab hosts of dockerd or of Shoal, which take the steps through the Docker API.

The lab's fabric is the place "outside". It is the hosts' router and DNS server, but it forwards
nothing.
"""
import contextlib
import functools
import math
import os
import re
import signal
import sys
import time
from dataclasses import dataclass, field
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "swarm"))
from clusters import Lab, containers, run, wait_until  # noqa: E402
from container_steps import HOSTS  # noqa: E402
from fault_hosts import CONTAINERD_SOCKET, START_SECONDS, Host, ShoalHost  # noqa: E402
from own_changes import (COMMANDS, OWN_ADDRESS, OWN_MAC, WITHOUT_LINK, Inside,  # noqa: E402
                         OwnChange, addresses_of, change_of_link, loss_of_default)
from probes import PORT, Prober  # noqa: E402

HOST_NAME = "host.docker.internal"
POLICY_SECONDS = 45  # A restart policy has started its container after this long.
LEASE_FIELDS = {"4": "IPAddress", "6": "GlobalIPv6Address", "mac": "MacAddress"}


class StepFailed(Exception):
    """The daemon has answered with an error."""


class RebootedShoalHost(ShoalHost):
    """`--restart always` depends on the time of the boot, so shoald gets a time namespace."""
    booted = 0

    def power_off(self) -> None:
        self.booted = math.ceil(time.clock_gettime(time.CLOCK_BOOTTIME)) + 1
        super().power_off()

    def start_daemon(self) -> None:
        wait_until(lambda: time.clock_gettime(time.CLOCK_BOOTTIME) > self.booted, "the host boots")
        run("unshare", "--time", "--fork", f"--boottime=-{self.booted}", self.lab.PROGRAM, "start",
            self.name, env=self.lab.environment, timeout=START_SECONDS)


def options_of(words: tuple[str, ...]) -> dict[str, str]:
    return dict(word.partition("=")[::2] for word in words)


@dataclass
class Network:
    host: str
    driver: str
    flags: tuple[str, ...] = ()
    prefixes: list[str] = field(default_factory=list)


@dataclass
class Container:
    host: str
    id: str
    name: str
    options: dict[str, str]
    endpoints: dict[str, tuple[str, ...]]  # the options for each network
    pid: int = 0  # 0 unless the container runs
    document: dict = field(default_factory=dict)
    # leases() after the last step. It is empty if the test has started the container since.
    earlier_leases: dict[tuple[str, str], str] = field(default_factory=dict)
    # What the present process has changed, by network and kind of change.
    changes: dict[tuple[str, str], OwnChange] = field(default_factory=dict)

    def leases(self) -> dict[tuple[str, str], str]:
        """Returns the addresses ("4", "6") and the MAC ("mac") for each network."""
        links = Path(f"/proc/{self.pid}/root/sys/class/net").glob("*/address")
        macs = {file.read_text().strip() for file in links}
        return {(network, kind): endpoint[key]
                for network, endpoint in self.document["NetworkSettings"]["Networks"].items()
                for kind, key in LEASE_FIELDS.items()
                if endpoint.get(key) and (kind != "mac" or endpoint[key] in macs)}

    def addresses(self) -> dict[tuple[str, int], str]:
        """Returns the address for each network and family. `inspect` omits the gateway bridge."""
        found = {(network, family): endpoint[key]
                 for network, endpoint in self.document["NetworkSettings"]["Networks"].items()
                 for family, key in ((4, "IPAddress"), (6, "GlobalIPv6Address"))
                 if endpoint.get(key)}
        routes = Path(f"/proc/{self.pid}/net/fib_trie").read_text()
        for address in re.findall(r"(\S+)\n\s+/32 host LOCAL", routes):
            if address not in (OWN_ADDRESS, *found.values()) and not address.startswith("127."):
                found["gwbridge", 4] = address
        return found

    def file(self, name: str) -> list[list[str]]:
        text = Path(f"/proc/{self.pid}/root/etc/{name}").read_text()
        return [words for line in text.splitlines() if (words := line.partition("#")[0].split())]


@dataclass
class Sharer:
    """A container in the namespaces of `owner`. The owner's probes stand for it."""
    container: Container
    owner: str


class Hosts:
    """A container is known by its first name, also after a rename."""

    def __init__(self, lab: Lab, host_type: type[Host], cleanup: contextlib.ExitStack,
                 encrypted: bool = False) -> None:
        lab.environment["SHOAL_LAB_CONTAINERD"] = CONTAINERD_SOCKET
        lab.up(len(HOSTS), join=False)
        self.lab, self.encrypted = lab, encrypted
        self.hosts = {name: host_type(lab, name) for name in HOSTS}
        self.networks = {"bridge": Network("", "bridge")}
        self.containers: dict[str, Container] = {}
        self.sharers: dict[str, Sharer] = {}
        self.names: set[str] = set()  # all that a container has ever had
        self.ports: set[tuple[str, str, int]] = set()  # all that were ever requested
        self.addresses, self.netns = {}, {}
        for name, host in self.hosts.items():
            cleanup.callback(host.power_off)
            host.api.version = "1.48"
            env = lab.env(name)
            self.addresses[name] = {4: env["ADDRESS"], 6: env["ADDRESS6"]}
            self.netns[name] = env["NETNS"]
        self.prober = Prober()
        cleanup.callback(self.prober.close)
        self._create_outside()
        self._form_cluster()

    def take(self, step: str) -> str:
        """Returns the daemon's error, or "" if the step has succeeded."""
        verb, *words = step.removeprefix("refused ").split()
        try:
            getattr(self, "_" + verb.replace("-", "_"))(*words)
        except StepFailed as error:
            return str(error)
        finally:
            self.refresh()
        return ""

    def running(self) -> list[str]:
        return [name for name, container in self.containers.items() if container.pid]

    def set_running(self, names: list[str]) -> str:
        """Starts these containers and stops the others. Returns the errors."""
        steps = [f"stop {name}" for name in self.running() if name not in names]
        steps += [f"start {name}" for name in names if name not in self.running()]
        return "".join(map(self.take, steps))

    def describe(self) -> tuple[dict, dict, dict]:
        """Returns the networks, the members and the options of a Scene, as the steps set them."""
        members = {
            key: {network: [each.name, f"{each.name}.{network}", f"id-of-{key}", *words]
                  for network, words in each.endpoints.items()}
            for key, each in self.containers.items() if each.pid}
        return ({name: [each.driver, *each.flags] for name, each in self.networks.items()}, members,
                {key: each.options | {"host": each.host} for key, each in self.containers.items()})

    def refresh(self) -> None:
        """Inspects the containers, and starts the servers of those that have a new process."""
        for name, container in self.containers.items():
            old = container.pid
            wait_until(functools.partial(self._inspect, container),
                       f"the state of {name} names no process that has ended", pause=0.5)
            if container.pid != old:
                self.prober.leave(name)
                container.changes = {}
                container.options.pop("changed", None)
            if container.pid and name not in self.prober.places:
                self.prober.serve(name, f"/proc/{container.pid}/ns/net",
                                  "only4" in container.options)

    def shares(self, sharer: Sharer, kind: str) -> bool:
        """Returns whether it runs in its owner's namespace, and with the owner's hosts file."""
        both = sharer.container, self.containers[sharer.owner]
        with contextlib.suppress(OSError):
            return self._inspect(both[0]) and \
                len({os.readlink(f"/proc/{each.pid}/ns/{kind}") for each in both}) == 1 and \
                (kind != "net" or both[0].file("hosts") == both[1].file("hosts"))
        return False

    def _inspect(self, container: Container) -> bool:
        """Returns false while the daemon cleans up. The old pid may be another program's by now."""
        container.document = self.hosts[container.host].api(
            "GET", f"/containers/{container.id}/json")
        state = container.document["State"]
        container.pid = state["Pid"] * (state["Status"] == "running")
        with contextlib.suppress(OSError):
            process = Path(f"/proc/{container.pid}")
            return container.id in (process / "cgroup").read_text() and \
                (process / "ns/net").exists()
        return not container.pid

    def _ip(self, place: str, family: int, *commands: str) -> None:
        run("nsenter", f"--net={self.netns[place]}", "ip", f"-{family}", "-batch", "-",
            stdin=None, input="\n".join(commands))

    def _create_outside(self) -> None:
        self.netns["outside"] = self.netns["h1"].removesuffix("h1") + "fabric"
        self.addresses["outside"] = {family: address.removesuffix("11") + "1"
                                     for family, address in self.addresses["h1"].items()}
        for family, address in self.addresses["outside"].items():
            commands = [f"address add dev fabric {address}/{'24' if family == 4 else '64 nodad'}"]
            # A probe with a host's number as its mark uses that host as its router.
            for mark, host in enumerate(HOSTS, 1):
                commands += [f"rule add fwmark {mark} table {mark}",
                             f"route add default via {self.addresses[host][family]} table {mark}"]
            self._ip("outside", family, *commands)
        self.prober.serve("outside", self.netns["outside"])
        self.prober.serve_dns("outside", self.addresses["outside"][4])

    def _boot(self, name: str) -> None:
        host = self.hosts[name]
        self.lab("reset", name)
        host.powered = True
        (host.directory / "resolv.conf").write_text(f"nameserver {self.addresses['outside'][4]}\n")
        for family, address in self.addresses["outside"].items():
            self._ip(name, family, f"route add default via {address}")
        self.prober.serve(name, self.netns[name])
        host.start()

    def _form_cluster(self) -> None:
        hosts = list(self.hosts.values())
        archive = hosts[0].directory / "box.tar"
        containers.root_file_system(archive)
        containers.saved_image(archive, archive, "box:1")
        for name in HOSTS:
            self._boot(name)
        for host in hosts:
            wait_until(host.answers, f"{host.DAEMON} on {host.name} answers", START_SECONDS)
            self._call(host.name, "POST", "/images/load", archive.read_bytes())
        hosts[0].form_cluster(hosts, 1)
        self._wait_for_nodes()

    def _wait_for_nodes(self) -> None:
        def ready() -> bool:
            nodes = self.hosts["h1"].api.request("GET", "/nodes")
            return nodes.status == 200 and \
                [node["Status"]["State"] for node in nodes.json()] == ["ready"] * len(HOSTS)
        wait_until(ready, "all nodes are ready", START_SECONDS, pause=0.5)

    def _call(self, host: str, method: str, route: str, body: object = None, **query: str) -> None:
        response = self.hosts[host].api.request(method, route, body, **query)
        if response.status >= 400:
            raise StepFailed(response.json()["message"])

    def _container(self, name: str) -> Container:
        if name not in self.containers:
            raise StepFailed(f"no step has created {name}")
        return self.containers[name]

    def _network(self, name: str) -> Network:
        if name not in self.networks:
            raise StepFailed(f"no step has created {name}")
        return self.networks[name]

    def _act(self, name: str, action: str, **query: str) -> None:
        container = self._container(name)
        self._call(container.host, "POST", f"/containers/{container.id}/{action}", **query)

    def _create(self, name: str, host: str, driver: str, *flags: str) -> None:
        number = int(name[1:]) % 256
        prefixes = [f"10.77.{number}."] * ("subnet" in flags)
        # Swarm 28 never allocates an overlay that names an IPv6 subnet.
        if "ipv6" in flags and prefixes and driver == "bridge":
            prefixes.append(f"fd77:{number}::")
        options = {"com.docker.network.bridge.enable_icc": "false"} if "noicc" in flags else {}
        if self.encrypted and driver == "overlay":
            options["encrypted"] = ""
        self._call(host, "POST", "/networks/create", {
            "Name": name, "Driver": driver, "Attachable": driver == "overlay", "Options": options,
            "Internal": "internal" in flags, "EnableIPv6": "ipv6" in flags,
            "IPAM": {"Driver": "default", "Config": [
                {"Subnet": prefix + ("/64" if ":" in prefix else "0/24")} for prefix in prefixes]}})
        self.networks[name] = Network(host, driver, flags, prefixes)

    def _destroy(self, name: str) -> None:
        self._call(self._network(name).host, "DELETE", f"/networks/{name}")

    def _endpoint(self, network: str, options: dict[str, str]) -> dict:
        endpoint: dict = {"GwPriority": int(options.get("priority", 0))}
        if "alias" in options:
            endpoint["Aliases"] = [options["alias"]]
            self.names.add(options["alias"])
        if "ip" in options:
            endpoint["IPAMConfig"] = {
                "IPv6Address" if ":" in prefix else "IPv4Address": prefix + options["ip"]
                for prefix in self._network(network).prefixes}
        return endpoint

    def _run(self, name: str, host: str, network: str, *words: str) -> None:
        options, bindings = options_of(words), {}
        addresses = {"any": "", "any4": "0.0.0.0", "any6": "::", "loopback4": "127.0.0.1",
                     "loopback6": "::1", "host4": self.addresses[host][4],
                     "host6": self.addresses[host][6]}
        for protocol in options.keys() & {"tcp", "udp"}:
            where, port = options[protocol].split(":")
            bindings[f"{PORT}/{protocol}"] = [
                {"HostIp": addresses[where], "HostPort": port.lstrip("0")}]
            if int(port):
                self.ports.add((host, protocol, int(port)))
        self.names.add(name)
        self._call(host, "POST", "/containers/create", name=name, body={
            "Image": "box:1", "Cmd": ["sleep", "86400"], "StopSignal": "SIGKILL",
            "ExposedPorts": dict.fromkeys(bindings, {}),
            "NetworkingConfig": {"EndpointsConfig": {network: self._endpoint(network, options)}},
            "HostConfig": {"NetworkMode": network, "PortBindings": bindings,
                           "ExtraHosts": [f"{HOST_NAME}:host-gateway"],
                           "IpcMode": "shareable",
                           "CapAdd": ["NET_ADMIN"] * ("netadmin" in options),
                           "RestartPolicy": {"Name": options.get("restart", "no")}}})
        created = self.hosts[host].api("GET", f"/containers/{name}/json")
        self.containers[name] = Container(host, created["Id"], name, options, {network: words})
        try:
            self._start(name)
        except StepFailed:
            self._remove(name)
            raise

    def _share(self, name: str, owner: str, *words: str) -> None:
        options, host = options_of(words), self._container(owner).host
        mode = f"container:{self.containers[owner].id}"
        self._call(host, "POST", "/containers/create", name=name, body={
            "Image": "box:1", "Cmd": ["sleep", "86400"], "StopSignal": "SIGKILL",
            "HostConfig": {"NetworkMode": mode if "net" in options else "none",
                           "IpcMode": mode if "ipc" in options else "private",
                           "RestartPolicy": {"Name": options.get("restart", "no")}}})
        self._call(host, "POST", f"/containers/{name}/start")
        created = self.hosts[host].api("GET", f"/containers/{name}/json")
        self.sharers[name] = Sharer(Container(host, created["Id"], name, options, {}), owner)

    def _connect(self, name: str, network: str, *words: str) -> None:
        container = self._container(name)
        self._call(container.host, "POST", f"/networks/{network}/connect", {
            "Container": container.id,
            "EndpointConfig": self._endpoint(network, options_of(words))})
        container.endpoints[network] = words

    def _disconnect(self, name: str, network: str) -> None:
        container = self._container(name)
        self._call(container.host, "POST", f"/networks/{network}/disconnect",
                   {"Container": container.id})
        container.endpoints.pop(network, None)
        container.changes = {key: change for key, change in container.changes.items()
                             if key[0] != network and container.endpoints}

    def _exec(self, container: Container, command: str) -> None:
        api = self.hosts[container.host].api
        route = "/exec/" + api("POST", f"/containers/{container.id}/exec",
                               {"Cmd": ["sh", "-c", command]})["Id"]
        self._call(container.host, "POST", f"{route}/start", {"Detach": True})

        def ended() -> dict:
            state = api("GET", f"{route}/json")
            return {} if state["Running"] or state["ExitCode"] is None else state
        if wait_until(ended, f"`{command}` has ended", pause=0.2)["ExitCode"]:
            raise StepFailed(f"`{command}` has failed")

    def _change(self, name: str, what: str, network: str = "all") -> None:
        container = self._container(name)
        if not container.pid:
            raise StepFailed(f"{name} does not run")
        before, changes = Inside.of(container.pid), container.changes
        if what in WITHOUT_LINK:
            self._exec(container, COMMANDS[what])
            families = before.default_families()
        else:
            address = container.addresses().get((network, 4), "")
            if not (link := before.holder(address)) or any(key[0] == network for key in changes):
                raise StepFailed(f"{name} has no unchanged interface on {network}")
            mac = OWN_MAC.format(int(name[1:]) % 256)
            self._exec(container, COMMANDS[what].format(
                link=link["ifname"], mac=mac, address=f"{address}/{addresses_of(link)[address]}"))
            if what == "route":  # It has replaced the route on another interface.
                for key in [key for key in changes if key[1] == what]:
                    del changes[key]
            if what != "flap":
                changes[network, what] = change_of_link(what, link["ifindex"], address, mac)
            # The kernel removes these routes with the address, or when the link goes down.
            families = before.default_families(link["ifname"]) & \
                {"down": {4, 6}, "flap": {4, 6}, "no-address": {4}}.get(what, set())
        if families:
            changes["all", "no-default"] = loss_of_default(families)
        container.options["changed"] = ""
        if what == "mac":
            container.earlier_leases.pop((network, "mac"), None)
            # Otherwise the result would depend on when each neighbor entry expires.
            for netns in (self.netns[container.host], *(
                    f"/proc/{self.containers[each].pid}/ns/net" for each in self.running())):
                run("nsenter", f"--net={netns}", "ip", "neigh", "flush", "all")

    def _rename(self, name: str, new: str) -> None:
        container = self._container(name)
        self._call(container.host, "POST", f"/containers/{container.id}/rename", name=new)
        container.name = new
        self.names.add(new)

    def _start(self, name: str) -> None:
        self._container(name).earlier_leases = {}
        self._act(name, "start")

    def _stop(self, name: str) -> None:
        self.prober.leave(name)
        self._act(name, "stop")

    def _restart(self, name: str) -> None:
        self.prober.leave(name)
        self._act(name, "restart")

    def _crash(self, name: str) -> None:
        def has_reacted() -> bool:
            self.refresh()
            return container.pid not in (0, old) if "restart" in container.options else \
                not container.pid
        container = self._container(name)
        if not (old := container.pid):
            raise StepFailed(f"{name} does not run")
        self.prober.leave(name)
        os.kill(old, signal.SIGKILL)
        with contextlib.suppress(AssertionError):  # The comparison reports the wrong state.
            wait_until(has_reacted, f"the daemon has seen {name} exit", POLICY_SECONDS, pause=0.5)

    def _remove(self, name: str) -> None:
        container = self._container(name)
        self.prober.leave(name)
        self._call(container.host, "DELETE", f"/containers/{container.id}", force="true")
        del self.containers[name]

    def _restart_daemon(self, name: str) -> None:
        host = self.hosts[name]
        host.disturb("stop", "daemon")
        wait_until(lambda: not host.pids(host.DAEMON), f"{host.DAEMON} has ended", START_SECONDS,
                   pause=0.5)
        host.start()
        self._wait_for_policies(name)

    def _reboot(self, name: str) -> None:
        self.hosts[name].power_off()
        self.sharers = {key: each for key, each in self.sharers.items()
                        if each.container.host != name or "restart" in each.container.options}
        for place in [name, *(key for key, each in self.containers.items() if each.host == name)]:
            self.prober.leave(place)
        self._boot(name)
        self._wait_for_policies(name)

    def _wait_for_policies(self, host: str) -> None:
        def started() -> bool:
            self.refresh()
            return due <= set(self.running())
        due = {name for name in self.running() if "restart" in self.containers[name].options}
        wait_until(self.hosts[host].answers, f"the daemon on {host} answers", START_SECONDS)
        self._wait_for_nodes()
        with contextlib.suppress(AssertionError):  # The comparison reports the missing ones.
            wait_until(started, "the restart policies have been applied", POLICY_SECONDS, pause=1)
