"""The operator of the surroundings search, who runs the commands and follows Shoal's advice."""
import itertools
import json
import re
from contextlib import contextmanager
from dataclasses import dataclass
from ipaddress import ip_network

from lab import wait_until
from search import Violation
from surroundings_firewall import twin_of
from surroundings_lab import CONFIG, IMAGE

MAX_REMEDIES = 8  # for one step
START_SECONDS = 60
OVERLAYS = ("overlay", "encrypted")
# The operator skips the commands that only show something.
PROGRAMS = r"ip route (?!get)|ip6?tables (?!-L)|nft (?!-a list)|ufw |sysctl -w|shoal restart "
CLOSED = "port-closed-by-firewall"
COMMAND = rf"`((?:{PROGRAMS})[^`]+)`"


@dataclass
class Network:
    name: str
    kind: str
    host: str  # An overlay belongs to h1.
    flags: str
    is_informed: bool = True  # No VPN, node or route has appeared since its creation.


@dataclass
class Workload:
    name: str
    host: str  # This is empty for a service, which runs on every node.
    network: Network | None
    port: int

    def serves(self, address):
        """As the manual says, only a bridge with --ipv6 opens the port for IPv6."""
        return ":" not in address or bool(self.network and self.network.kind == "bridge6")


def host_for(finding, asked):
    """Unless a remedy names its host or concerns only one, it is for the host that was asked."""
    if named := re.match(r"On (h\d)\b", finding["Remedy"]):
        return named[1]
    return finding["Nodes"][0] if len(finding["Nodes"] or ()) == 1 else asked


class Operator:
    def __init__(self, machines):
        self.machines, self.transcript = machines, machines.transcript
        self.members, self.networks, self.workloads = set(), [], []
        self.exposed = {}  # the overlay that each host has joined, if any
        self.numbers = itertools.count(1)

    def must(self, host, command, questions=(), is_done=lambda: False):
        """Runs an ordinary command. If it fails, the advice must make it succeed."""
        followed = []
        while (done := self.machines.type(host, command)).returncode and not is_done():
            if not self.repair([*questions, (host, "doctor")], followed, is_known=False):
                verb = next(word for word in command.split()[1:] if word[0] != "-")
                raise Violation(f"refused {verb}", f"{command}\n{done.stderr}")

    def surprise(self):
        """Shoal learns of addresses that it could not avoid for the existing networks."""
        for network in self.networks:
            network.is_informed = False

    def create(self, network):
        self.must(network.host, f"shoal network create {network.flags} {network.name}")
        self.networks.append(network)

    def remove(self, network):
        """The network is in use until the tasks of its removed services have ended."""
        for host in [host for host, each in self.exposed.items() if each is network]:
            self.unexpose(host)
        wait_until(lambda: not self.machines.type(
            network.host, f"shoal network rm {network.name}").returncode, "the network is removed")
        self.networks.remove(network)

    def subnets_of(self, network):
        (shown,) = self.machines.lab.json(network.host, "network", "inspect", network.name)
        return [ip_network(each["Subnet"]) for each in shown["IPAM"]["Config"]]

    def expose(self, host, network):
        """Shoal may refuse a subnet that the host uses, if it names that subnet."""
        done = self.machines.type(host, f"shoal network expose {network.name}")
        if not done.returncode:
            self.exposed[host] = network
        elif not any(str(subnet) in done.stderr for subnet in self.subnets_of(network)):
            raise Violation("refused expose", done.stderr)

    def unexpose(self, host):
        if network := self.exposed.pop(host, None):
            self.must(host, f"shoal network unexpose {network.name}")

    def address_of(self, workload):
        """Returns the address of one of the workload's containers on its network."""
        host = self.hosts_of(workload)[0]
        (shown,) = self.machines.lab.json(host, "inspect", self.process_of(workload, host)[0])
        return shown["NetworkSettings"]["Networks"][workload.network.name]["IPAddress"]

    def start(self, workload):
        flags = f"--name {workload.name} -p {workload.port}:80" + (
            f" --network {workload.network.name}" if workload.network else "")
        program = f"{IMAGE} sh -c 'echo {workload.name} >/www/index.html; exec httpd -f -h /www'"
        if workload.host:
            self.must(workload.host, f"shoal run -d --stop-timeout 0 {flags} {program}")
        else:
            self.must("h1", "shoal service create --detach --mode global --no-resolve-image "
                            f"--stop-grace-period 0s {flags} {program}")
        self.workloads.append(workload)

    def stop(self, workload):
        self.must(workload.host or "h1",
                  f"shoal {'rm -f' if workload.host else 'service rm'} {workload.name}")
        self.workloads.remove(workload)

    def hosts_of(self, workload):
        return [workload.host] if workload.host else sorted(self.members)

    def running(self, host):
        return self.machines.lab.shoal(host, "ps", "--format", "{{.Names}}").stdout.split()

    def process_of(self, workload, host):
        """Returns the name and the PID of the workload's container on that host."""
        def find():
            names = [each for each in self.running(host) if each.split(".")[0] == workload.name]
            pid = names and self.machines.lab.json(host, "inspect", names[0])[0]["State"]["Pid"]
            return pid and (names[0], pid)
        try:
            return wait_until(find, f"{workload.name} runs on {host}", START_SECONDS, pause=0.5)
        except AssertionError as error:
            self.machines.type("h1", "shoal doctor")
            raise Violation("workload not running", str(error)) from error

    def findings(self, host, question):
        done = self.machines.lab.on(host, "sh", "-c", f"shoal {question} --json", check=False)
        report = json.loads(done.stdout or "{}")
        findings = report.get("Findings") or [each for each in [report.get("Cause")] if each]
        self.transcript.append(f"    {host}$ shoal {question}  {done.stderr.strip()}")
        self.transcript.extend(f"      {each['Severity']} {each['Nodes']}: {each['Summary']} "
                               f"{each['Remedy']}" for each in findings)
        return [each for each in findings if each["Severity"] != "note"]

    def repair(self, questions, followed, is_known):
        """Follows one remedy that is not in `followed` yet, and returns whether there was one."""
        for asked, question in questions if len(followed) < MAX_REMEDIES else ():
            for finding in self.findings(asked, question):
                host = host_for(finding, asked)
                action = self.read(host, finding, is_known)
                if action and (host, finding["Summary"], finding["Remedy"]) not in followed:
                    followed.append((host, finding["Summary"], finding["Remedy"]))
                    self.transcript.append(f"# {asked}$ shoal {question}: {finding['Summary']}")
                    action()
                    return True
        return False

    def read(self, host, finding, is_known):
        """Returns the first thing in the remedy that the operator can do, or None."""
        if finding["Code"] == CLOSED:  # The judge asks only about ports whose twins are open.
            return None
        if finding["Remedy"].startswith("If the host is meant to be a router"):
            return None
        named = re.search(r'network "?([\w-]+)', finding["Summary"])
        actions = {
            COMMAND: lambda match: self.paste(host, match[1]),
            r"[Aa]llow (\d+)/(tcp|udp) from (\S+)": lambda match: self.allow(*match.groups()),
            r"set bip ": lambda _: self.set_bip(host),
            r"set gwbridge-subnets ": lambda _: self.set_gateway_subnets(host),
            r"drain the node": lambda _: self.drain(host),
            r"recreate the network with another `--subnet`":
                lambda _: self.move(named[1], is_known),
        }
        matches = [(match, action) for pattern, action in actions.items()
                   if (match := re.search(pattern, finding["Remedy"]))]
        if not matches:
            return None
        match, action = min(matches, key=lambda pair: pair[0].start())
        return lambda: action(match)

    def paste(self, host, command):
        if (done := self.machines.type(host, command)).returncode:
            raise Violation("failing remedy", f"{command}\n{done.stderr}")
        if command.startswith("ip route "):
            self.machines.added_routes[host].append(command)
            self.surprise()

    def allow(self, port, protocol, source):
        plans = self.machines.plans
        source = plans[source].address if source in plans else source
        for plan in plans.values():
            if plan.firewall and plan.address != source:
                self.paste(plan.name, {
                    "iptables": f"iptables -I INPUT -s {source} -p {protocol} --dport {port} "
                                "-j ACCEPT",
                    "ufw": f"ufw allow from {source} to any port {port} proto {protocol}",
                    "nftables": f"nft insert rule inet filter input ip saddr {source} {protocol} "
                                f"dport {port} accept"}[plan.firewall])

    def open_port(self, host, workload):
        """Runs doctor's command for a closed port and for its twin. Returns whether it has one."""
        done = self.machines.lab.shoal(host, "doctor", "--json", check=False)
        for finding in json.loads(done.stdout)["Findings"] or ():
            if finding["Code"] != CLOSED or host not in finding["Nodes"]:
                continue
            command = re.search("`(.*?)`", finding["Remedy"])[1]
            if f" {workload.port}" in command:
                self.paste(host, command)
                self.paste(host, command.replace(f" {workload.port}", f" {twin_of(workload.port)}"))
                return True
        return False

    def unused_subnet(self):
        return f"198.19.{next(self.numbers)}"

    def configure(self, host, key, value):
        self.machines.type(host, f"sed -i /^{key}/d {CONFIG}; "
                                 f"echo '{key} = {json.dumps(value)}' >>{CONFIG}", check=True)

    def containers_on(self, host, kinds):
        return [each.name for each in self.workloads
                if each.host == host and (each.network.kind if each.network else None) in kinds]

    def set_bip(self, host):
        self.configure(host, "bip", f"{self.unused_subnet()}.1/24")
        with self.stopped(host, self.containers_on(host, [None])):
            self.machines.restart_daemon(host)

    def set_gateway_subnets(self, host):
        self.configure(host, "gwbridge-subnets", [f"{self.unused_subnet()}.0/24"])
        self.machines.restart_daemon(host)
        self.drain(host)

    def drain(self, host):
        """The remedy waits for the last container, so the operator also stops the others."""
        with self.stopped(host, self.containers_on(host, OVERLAYS)):
            self.must("h1", f"shoal node drain {host}")
            wait_until(lambda: not any("." in name for name in self.running(host)),
                       "no task is left")
            self.must("h1", f"shoal node activate {host}")

    @contextmanager
    def stopped(self, host, containers):
        for name in containers:
            self.must(host, f"shoal stop {name}")
        yield
        for name in containers:
            self.must(host, f"shoal start {name}")

    def move(self, name, is_known):
        network = next((each for each in self.networks if each.name == name), None)
        if not network:
            raise Violation("failing remedy", f"the operator has not created the network {name}")
        if network.is_informed and is_known:
            raise Violation("foreseeable conflict", f"{name} was created after its surroundings")
        workloads = [each for each in self.workloads if each.network is network]
        for workload in workloads:
            self.stop(workload)
        self.remove(network)
        network.flags = (f"{network.flags.partition(' --subnet')[0]} "
                         f"--subnet {self.unused_subnet()}.0/24")
        self.create(network)
        for workload in workloads:
            self.start(workload)
