"""Compares the real connectivity between all pairs of workloads with policy_model.

AllPairs is mixed into a test whose two hosts have the image busybox, in the lab or in deploy/vm.
SHOAL_SEED replaces the seed.
"""
import contextlib
import itertools
import json
import os
import random
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import policy_model as model
from lab import SOURCE, Refused, run, wait_until
from policy_model import PORTS, PROTOCOLS, PUBLISHED, Owner

PEER = SOURCE / "tests/cluster/programs/policy_peer.py"
STACK = "com.docker.stack.namespace"
CAPABLE = ("--cap-add", "NET_ADMIN", "--cap-add", "NET_RAW", "--stop-signal", "KILL")
IDLE = ("busybox", "sleep", "3600")
TRANSPORTS = list(itertools.product(PORTS, PROTOCOLS))


class Peer:
    """Calls policy_peer.py."""

    def __init__(self, test, command):
        self.process = test.enterContext(subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            env=test.lab.environment))

    def __call__(self, *request):
        print(json.dumps(request), file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())


@dataclass
class Endpoint:
    owner: Owner
    host: str
    container: str
    netns: str
    mac: str
    addresses: list  # IPv4 and IPv6

    def __str__(self):
        return f"{self.owner.name}@{self.host}"


@dataclass(frozen=True)
class Probe:
    client: str
    server: str
    peer: Peer
    netns: str
    source: str
    address: str
    port: int
    protocol: str

    def __str__(self):
        return f"{self.client}[{self.source}]>{self.server}[{self.address}]:{self.port}/" \
               f"{self.protocol}"


def label_flags(labels, flag="--label"):
    return [word for key, value in labels.items() for word in (flag, f"{key}={value}")]


class AllPairs:
    PROBE_SECONDS = 5  # An allowed probe is answered within this time.

    def compare_with_model(self, seed, rounds, *network_flags):
        seed = int(os.environ.get("SHOAL_SEED", seed))
        self.random, self.numbers = random.Random(seed), itertools.count()
        self.start_outside()
        self.start_workloads(*network_flags)
        held, verdicts = {}, []
        for number in range(rounds):
            self.change_policies()
            wanted = self.wanted()
            verdicts += wanted.values()
            policies = {owner.name: owner.policy.labels() for owner in self.owners}
            try:
                self.wait_for_policies(wanted)
                self.check_held(held, wanted)
                self.check_changed_addresses()
                held, wrong = self.connect(wanted, "hold")
                self.assertEqual(wrong, [])
            except AssertionError as error:
                error.add_note(f"seed {seed}, round {number}: {json.dumps(policies, indent=1)}")
                raise
        self.assertGreater(min(verdicts.count(True), verdicts.count(False)), len(verdicts) / 10)
        self.assertEqual([each.container for each in self.endpoints],
                         [each.container for each in self.listed()], "a task was replaced")

    def start_outside(self):
        """The machine outside the cluster is the namespace that joins the hosts."""
        self.host_addresses = {host: self.lab.env(host)["ADDRESS"] for host in self.hosts}
        subnet = self.host_addresses["h1"].rsplit(".", 1)[0]
        self.outside = [f"{subnet}.241", f"{subnet}.250"]
        command = self.lab.in_fabric(PEER)
        self.fabric = command[1].removeprefix("--net=")
        for address in self.outside:
            run(*command[:2], "ip", "address", "add", f"{address}/24", "dev", "fabric")
            self.addCleanup(run, *command[:2], "ip", "address", "flush", "to", address)
        self.peers = {host: Peer(self, self.lab.command(host, "python3", "-SB", PEER))
                      for host in self.hosts} | {"outside": Peer(self, command)}
        self.peers["outside"]("serve", self.fabric, PORTS)

    def start_workloads(self, *network_flags):
        self.owners = [Owner("a_api", stack="a"), Owner("a_db", stack="a", publishes=True),
                       Owner("b_api", stack="b"), Owner("solo"),
                       Owner("api", is_service=False), Owner("tool", is_service=False)]
        placement = {"a_api": None, "a_db": "h2", "b_api": "h1", "solo": "h2", "api": "h2",
                     "tool": "h1"}
        self.network_id = self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable",
                                         "--ipv6", *network_flags, "pairs").stdout.strip()
        self.addCleanup(self.wait, lambda: not any(
            self.lab.shoal(host, "ps", "-aq").stdout for host in self.hosts), "the tasks are gone")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "pairs")
        for owner in self.owners:
            start = self.start_service if owner.is_service else self.start_container
            start(owner, placement[owner.name])
        self.endpoints = self.wait(
            lambda: len(found := self.listed()) == len(self.owners) + 1 and found, "all run")
        for each in self.endpoints:
            self.peers[each.host]("serve", each.netns, PORTS)

    def start_service(self, owner, host):
        flags = ["--constraint", f"node.hostname=={host}"] if host else ["--mode", "global"]
        flags += label_flags({STACK: owner.stack} if owner.stack else {})
        for (port, protocol), target in PUBLISHED.items() if owner.publishes else ():
            flags += ["-p", f"{port}:{target}/{protocol}"]
        self.lab.shoal("h1", "service", "create", "-d", "--name", owner.name, "--network", "pairs",
                       *CAPABLE, *flags, *IDLE)
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", owner.name)

    def start_container(self, owner, host):
        """`api` poses as a task of a_api, with an alias and a label. `tool` has a policy."""
        if owner.name == "api":
            flags = ["--network-alias", "a_api", *label_flags({STACK: "a"})]
        else:
            owner.policy = model.draw_policy(self.random, owner, self.owners, self.outside)
            flags = label_flags(owner.policy.labels())
        self.lab.shoal(host, "run", "-d", "--name", owner.name, "--network", "pairs", *CAPABLE,
                       *flags, *IDLE)
        self.addCleanup(self.lab.shoal, host, "rm", "-f", owner.name)

    def listed(self):
        owners, found = {owner.name: owner for owner in self.owners}, []
        for host in self.hosts:
            running = self.lab.shoal(host, "ps", "-q").stdout.split()
            for shown in self.lab.json(host, "inspect", *running) if running else ():
                network, = (each for each in shown["NetworkSettings"]["Networks"].values()
                            if each["NetworkID"] == self.network_id)
                found.append(Endpoint(
                    owners[shown["Name"].lstrip("/").split(".")[0]], host, shown["Id"],
                    f"/proc/{shown['State']['Pid']}/ns/net", network["MacAddress"],
                    [network["IPAddress"], network["GlobalIPv6Address"]]))
        return sorted(found, key=str)

    def wait(self, condition, what):
        return wait_until(condition, what, self.lab.COMMAND_SECONDS)

    def change_policies(self):
        for owner in (each for each in self.owners if each.is_service):
            before = owner.policy.labels()
            owner.policy = model.draw_policy(self.random, owner, self.owners, self.outside)
            labels = owner.policy.labels()
            removed = [word for key in before.keys() - labels for word in ("--label-rm", key)]
            if labels != before:
                self.lab.shoal("h1", "service", "update", "-d", *removed,
                               *label_flags(labels, "--label-add"), owner.name)

    def probes_from(self, client, sources=("", "")):
        """Maps the probes that an endpoint can send to whether they are allowed."""
        start = (self.peers[client.host], client.netns)
        wanted = {}
        for port, protocol in TRANSPORTS:
            for server in (each for each in self.endpoints if each is not client):
                allowed = model.allows_in(client.owner, server.owner, self.owners, port, protocol)
                for source, address in zip(sources, server.addresses):
                    wanted[Probe(str(client), str(server), *start, source, address, port,
                                 protocol)] = allowed
            for address in self.outside:
                wanted[Probe(str(client), "outside", *start, sources[0], address, port,
                             protocol)] = model.allows_address(client.owner, "out", address, port,
                                                               protocol)
        return wanted

    def wanted(self):
        wanted = {}
        for client in self.endpoints:
            wanted |= self.probes_from(client)
        publisher, = (owner for owner in self.owners if owner.publishes)
        for source, (host, address), (port, protocol) in itertools.product(
                self.outside, self.host_addresses.items(), PUBLISHED):
            probe = Probe("outside", host, self.peers["outside"], self.fabric, source, address,
                          port, protocol)
            wanted[probe] = model.allows_address(publisher, "published", source, port, protocol)
        return wanted

    def heard(self):
        return {token for peer in self.peers.values() for token in peer("heard")}

    def send(self, method, wanted, argument):
        """Returns the tokens of the answered probes, and what differs from `wanted`."""
        number = next(self.numbers)
        tokens = {probe: f"{number}:{probe}" for probe in wanted}

        def ask(peer):
            own = {probe: token for probe, token in tokens.items() if probe.peer is peer}
            return peer(method, dict(itertools.starmap(argument, own.items())),
                        [token for probe, token in own.items() if wanted[probe]],
                        self.PROBE_SECONDS)

        with ThreadPoolExecutor() as pool:
            answered = set(itertools.chain(*pool.map(ask, self.peers.values())))
        heard = self.heard()
        wrong = [f"{'denied' if wanted[probe] else 'passed'}: {probe}"
                 for probe, token in tokens.items()
                 if (token not in answered if wanted[probe] else token in heard)]
        return {probe: token for probe, token in tokens.items() if token in answered}, wrong

    def connect(self, wanted, method="try_out"):
        return self.send(method, wanted, lambda probe, token: (
            token, (probe.netns, probe.source, probe.address, probe.port, probe.protocol)))

    def wait_for_policies(self, wanted):
        def agree():
            if wrong := self.connect(wanted)[1]:
                raise Refused(f"{len(wrong)} probes differ:\n" + "\n".join(wrong[:40]))
            return True

        self.wait(agree, "new connections agree with the model")

    def check_held(self, held, wanted):
        """The change has ended the connections that it forbids, and no others."""
        wrong = self.send("repeat", {probe: wanted[probe] for probe in held},
                          lambda probe, token: (held[probe], token))[1]
        self.assertEqual(wrong, [], "on connections from before the change")

    def check_changed_addresses(self):
        """A workload gains nothing with the addresses of another."""
        client, victim = self.random.sample(self.endpoints, 2)

        def inside(script):
            return self.lab.shoal(client.host, "exec", client.container, "sh", "-ec", script).stdout

        interface = inside(f"ip -o link | grep {client.mac}").split()[1].split("@")[0]
        self.check_frames(client, victim, interface)
        denied = {probe: False
                  for probe, allowed in self.probes_from(client, victim.addresses).items()
                  if not allowed and probe.server != str(victim)}
        taken = (f"{victim.addresses[0]}/32", f"{victim.addresses[1]}/128")
        # busybox cannot turn off duplicate address detection.
        self.lab.on(client.host, "nsenter", f"--net={client.netns}", "ip", "address", "add",
                    taken[1], "dev", interface, "nodad")
        inside(f"ip address add {taken[0]} dev {interface}")
        try:
            for mac in (client.mac, victim.mac):
                inside(f"ip link set {interface} address {mac}")
                self.assertEqual(self.connect(denied)[1], [], f"as {victim}, with the MAC {mac}")
        finally:
            inside(f"ip link set {interface} address {client.mac}; " +
                   "; ".join(f"ip address del {each} dev {interface} || :" for each in taken))

    def check_frames(self, client, victim, interface):
        """Sends datagrams on a packet socket. Only those with its own addresses may arrive."""
        number, frames, allowed = next(self.numbers), {}, set()
        for server, port, by_mac, by_address in itertools.product(
                self.endpoints, PORTS, (client, victim), (client, victim)):
            if server is not client and server is not victim:
                token = f"{number}:{client}[{by_mac},{by_address}]>{server}:{port}"
                frames[token] = (by_mac.mac, by_address.addresses[0], server.mac,
                                 server.addresses[0], (20000 + number, port))
                if by_mac is by_address is client and model.allows_in(
                        client.owner, server.owner, self.owners, port, "udp"):
                    allowed.add(token)
        self.peers[client.host]("send_frames", client.netns, interface, frames)
        heard = set()
        with contextlib.suppress(AssertionError):  # The comparison below says what is missing.
            wait_until(lambda: heard.update(self.heard()) or allowed <= heard, "the frames arrive",
                       self.PROBE_SECONDS)
        self.assertEqual((heard | self.heard()) & frames.keys(), allowed)
