"""The steps of the surroundings search. Each do_NAME method is one thing that happens to a host."""
from surroundings_firewall import twin_of
from surroundings_lab import GUEST_GATEWAY, Machines
from surroundings_judge import Judge
from surroundings_operator import OVERLAYS, Network, Operator, Workload
from surroundings_plan import HOSTS, beside, read_plans, subnet_of

NETWORK_FLAGS = {"bridge": "-d bridge", "bridge6": "-d bridge --ipv6",
                 "overlay": "-d overlay --attachable --opt encrypted=false",
                 "encrypted": "-d overlay --attachable --opt encrypted"}


class World:
    HOSTS = HOSTS

    def __init__(self, lab, transcript, *setup):
        self.plans = read_plans(setup)
        self.machines = Machines(lab, transcript, self.plans)
        self.operator = Operator(self.machines)
        self.judge = Judge(self.machines, self.operator)
        self.judge.record()
        self.machines.start_daemons()
        self.judge.check()

    def take(self, name, *arguments):
        if getattr(self, "do_" + name)(*arguments) is not False:
            self.judge.check()

    def finish(self):
        """The check of the last step may have come before that step's effect."""
        self.judge.check()

    def do_init(self):
        if self.operator.members:
            return False
        self.operator.must("h1", f"shoal init --advertise-addr {self.plans['h1'].address}")
        self.operator.members.add("h1")

    def do_join(self):
        if "h2" in self.operator.members:
            return False
        self.take("init")
        manager = self.plans["h1"].address
        token = self.machines.lab.shoal("h1", "join-token", "-q", "worker").stdout.strip()
        self.operator.surprise()
        # A join goes on in the daemon after the command has timed out.
        self.operator.must("h2", f"shoal --timeout=8 join --token {token} {manager}",
                           [("h2", f"doctor {manager}"), ("h1", "doctor")],
                           lambda: self.machines.lab.json("h2", "status", "--json")["Membership"]
                           == "active")
        self.operator.members.add("h2")

    def do_leave(self, host):
        """The manager leaves last. The containers on overlays go first."""
        operator = self.operator
        if host not in operator.members:
            return False
        if host == "h1":
            self.take("leave", "h2")
        for workload in list(operator.workloads):
            if workload.host == host and workload.network and workload.network.kind in OVERLAYS:
                operator.stop(workload)
        operator.unexpose(host)
        operator.must(host, "shoal leave" + " --force" * (host == "h1"))
        operator.members.remove(host)
        if host == "h1":
            operator.networks = [each for each in operator.networks if each.kind not in OVERLAYS]
            operator.workloads = [each for each in operator.workloads if each.host]
        else:
            operator.must("h1", f"shoal node rm --force {host}")

    def existing_bridge_flags(self, plan):
        if plan.guest:
            link, address = "vm0", beside(plan.guest, GUEST_GATEWAY)
        elif plan.uplink == "bridge" and subnet_of(plan.address) == subnet_of(plan.gateway):
            link, address = "br0", plan.address
        else:
            return NETWORK_FLAGS["bridge"]
        return (f"-d bridge -o com.docker.network.bridge.name={link} --subnet {subnet_of(address)} "
                f"--gateway {address} --ip-range {beside(address, 128 + 16 * plan.number)}/28")

    def latest(self, host, kind):
        host = "h1" if kind in OVERLAYS else host
        return next((each for each in reversed(self.operator.networks)
                     if (each.host, each.kind) == (host, kind)), None)

    def do_network(self, host, kind):
        if kind == "existing" and self.latest(host, kind):
            return False
        if kind in OVERLAYS:
            self.take("init")
        flags = NETWORK_FLAGS.get(kind) or self.existing_bridge_flags(self.plans[host])
        self.operator.create(Network(f"net{next(self.operator.numbers)}", kind,
                                     "h1" if kind in OVERLAYS else host, flags))

    def start(self, host, kind):
        if kind != "default" and not self.latest(host, kind):
            self.take("network", host, kind)
        number = next(self.operator.numbers)
        port = 8000 + number
        for name, firewall in self.machines.firewalls.items():
            if host in ("", name):
                self.machines.serve(name, str(twin_of(port)))
                firewall.set_rules(port)
        self.operator.start(Workload(f"web{number}", host, self.latest(host, kind), port))

    def behind_firewall(self, host):
        """Returns the latest workload of the host, if that has a firewall."""
        return next((each for each in reversed(self.operator.workloads)
                     if host in self.machines.firewalls and host in self.operator.hosts_of(each)),
                    None)

    def do_rule(self, host, kind):
        if not (workload := self.behind_firewall(host)):
            return False
        self.machines.firewalls[host].set_rules(workload.port, kind)
        self.judge.admitted.clear()

    def do_admit(self, host):
        workload = self.behind_firewall(host)
        if not workload or not self.operator.open_port(host, workload):
            return False
        self.judge.expect_opened(host, workload)

    def do_run(self, host, kind):
        if kind in OVERLAYS and host == "h2":
            self.take("join")
        self.start(host, kind)

    def do_service(self, kind):
        self.take("init")
        self.start("", kind)

    def do_clean(self, host):
        """Removes the host's containers and bridges. The manager also removes the services."""
        operator = self.operator
        for workload in [each for each in operator.workloads if (each.host or "h1") == host]:
            operator.stop(workload)
        for network in [each for each in operator.networks if each.host == host]:
            if not any(workload.network is network for workload in operator.workloads):
                operator.remove(network)

    def do_nat(self, host):
        if host not in self.machines.partners:
            return False
        self.machines.partners[host].toggle_rules()

    def do_expose(self, host, kind):
        """The host joins an overlay, or leaves the one that it has joined."""
        if host in self.operator.exposed:
            return self.operator.unexpose(host)
        self.take("init" if host == "h1" else "join")
        if not self.latest(host, kind):
            self.take("run", "h1", kind)
        network, plan = self.latest(host, kind), self.plans[host]
        # The host's configuration may not mention these, so only the operator can avoid them.
        unknown = [plan.client, plan.vpn, *(other.address for other in self.plans.values())]
        if any(subnet.overlaps(subnet_of(each)) for each in unknown if each
               for subnet in self.operator.subnets_of(network) if subnet.version == 4):
            return False
        self.operator.expose(host, network)

    def do_restart(self, host):
        self.machines.restart_daemon(host)

    def do_uplink(self, host):
        self.machines.recreate_uplink(self.plans[host])

    def do_vpn(self, host):
        if not self.plans[host].vpn:
            return False
        self.machines.toggle_vpn(self.plans[host])
        state = "up" if host in self.machines.vpns_up else "down"
        self.machines.transcript.append(f"# the VPN of {host} goes {state}")
        self.operator.surprise()
