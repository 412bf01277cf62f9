"""The judge of the surroundings search. It knows no pool, interface or code of Shoal's."""
import json
import time
from dataclasses import replace

from lab import wait_until
from search import Violation
from surroundings_firewall import twin_of
from surroundings_lab import ROUTER
from surroundings_peer import INTERNET
from surroundings_plan import HOSTS
from surroundings_probes import Connection, Lookup, failures, probes_of_host, probes_of_partner

PATIENCE_SECONDS = 4  # After this time, the operator asks Shoal about a failure.
LOSS_SECONDS = 15  # A host may need this time for a router advertisement on a busy machine.
FOLLOW_SECONDS = 15  # A published port follows a change of the firewall within this time.
REPAIR_SECONDS = 45  # The time starts again after each remedy.
# The first of these that is lost names the violation.
GRAVITY = ("manager", "name server", "node", "gateway", "default route", "routed subnet", "VPN",
           "guest", "IPv6", "names")


class Judge:
    def __init__(self, machines, operator):
        self.machines, self.operator = machines, operator
        self.passed = set()  # the hosts' probes of the last check
        self.promised = []  # those of them whose addresses Shoal can know
        self.admitted = {}  # whether the firewall lets a published port's client reach its twin
        self.refused = []  # the probes of the last check that must fail

    def host_probes(self):
        return [probe for plan in self.machines.plans.values()
                for probe in probes_of_host(self.machines, plan, self.operator.members)]

    def record(self):
        """Proves that the surroundings work before Shoal runs, with and without the VPNs."""
        for _ in range(2):
            for plan in self.machines.plans.values():
                if plan.vpn:
                    self.machines.toggle_vpn(plan)
            wait_until(lambda: not failures(self.machines, self.host_probes()),
                       "the surroundings work without Shoal")
        self.passed = set(self.host_probes())

    def workload_probes(self, host_probes):
        """A container resolves what its host resolves, and the host's clients reach its ports."""
        probes = []
        for workload in self.operator.workloads:
            for host in self.operator.hosts_of(workload):
                name, pid = self.operator.process_of(workload, host)
                probes += [Lookup("neighbor", host, other.name, "", other.name, 80, name, pid)
                           for other in self.operator.workloads if other is not workload
                           and workload.network and other.network is workload.network]
                if partner := self.machines.partners.get(host):
                    probes += probes_of_partner(partner, workload, name, pid)
                for probe in host_probes:
                    if isinstance(probe, Lookup):
                        if probe.host == host:
                            probes.append(replace(probe, subject="names in a container",
                                                  container=name, pid=pid))
                    elif probe.server == host and workload.serves(probe.destination):
                        source = probe.source or self.machines.plans[probe.place].address
                        probes.append(replace(probe, subject="published port", host=host,
                                              source=source, server=workload.name,
                                              port=workload.port))
        return probes + [Lookup("exposed overlay", host, f"{each.name}.{network.name}.shoal", "",
                                each.name, 80)
                         for host, network in self.operator.exposed.items()
                         for each in self.operator.workloads if each.network is network]

    def expect_closed_overlays(self):
        """The machines that route through a host, and its other containers, gain no way in."""
        operator, probes = self.operator, []
        for host, network in operator.exposed.items():
            places = {f"{host}-guest", f"{host}-partner"} & set(self.machines.namespaces)
            others = [operator.process_of(each, host) for each in operator.workloads
                      if each.network is not network and host in operator.hosts_of(each)]
            for target in [each for each in operator.workloads if each.network is network][:1]:
                address = operator.address_of(target)
                probes += [Connection("", host, place, "", address, target.name, 80)
                           for place in places]
                probes += [Lookup("", host, address, "", target.name, 80, *each) for each in others]
        failed = failures(self.machines, probes)
        if opened := [each for each in probes if each not in failed]:
            raise Violation("open overlay", describe(dict.fromkeys(opened, "it answers")))

    def check(self):
        """The hosts come first, because their losses explain those of the workloads."""
        probes = self.host_probes()
        self.promised = [probe for probe in probes if probe.is_known and probe in self.passed]
        self.expect_promised()
        self.expect_or_repair(lambda: [each for each in probes if each not in self.promised])
        self.passed = set(probes)
        try:
            self.expect_members()
            self.expect_or_repair(lambda: self.sort_by_twins(self.workload_probes(probes)))
            self.expect_refused(self.refused)
            self.expect_closed_overlays()
        except Violation:
            self.expect_promised()
            raise

    def sort_by_twins(self, probes):
        """Returns the probes that must pass. The firewall refuses the others for a plain server."""
        twins = {each: twin(each) for each in probes if each not in self.admitted
                 and each.subject == "published port" and each.host in self.machines.firewalls}
        failed = failures(self.machines, list(twins.values()))
        self.admitted.update({each: plain not in failed for each, plain in twins.items()})
        self.refused = [each for each in probes if not self.admitted.get(each, True)]
        return [each for each in probes if each not in self.refused]

    def expect_refused(self, probes):
        """A twin that answers now was only slow before."""
        deadline = time.monotonic() + FOLLOW_SECONDS
        while probes:
            failed = failures(self.machines, [*probes, *map(twin, probes)])
            self.admitted.update({each: twin(each) not in failed for each in probes})
            probes = [each for each in probes if each not in failed and not self.admitted[each]]
            if probes and time.monotonic() > deadline:
                raise Violation("open port", describe(dict.fromkeys(
                    probes, "it answers, but the firewall refuses a plain server's clients")))

    def expect_opened(self, host, workload):
        self.admitted.clear()
        probe = twin(Connection("", host, ROUTER, INTERNET, self.machines.plans[host].address,
                                workload.name, workload.port))
        try:
            wait_until(lambda: not failures(self.machines, [probe]), "the twin is open")
        except AssertionError as error:
            raise Violation("failing remedy", f"{probe} is still refused") from error

    def expect_promised(self):
        """No remedy excuses the loss of an address that Shoal could know."""
        probes, deadline = self.promised, time.monotonic() + LOSS_SECONDS
        while failed := failures(self.machines, probes):
            if time.monotonic() > deadline:
                subjects = sorted({probe.subject for probe in failed}, key=GRAVITY.index)
                raise Violation(f"lost {subjects[0]}", describe(failed))
            probes = list(failed)
            time.sleep(0.5)

    def expect_or_repair(self, list_probes):
        """Shoal may not have known of the conflict, so its advice gets a chance."""
        since, followed = time.monotonic(), []
        probes = list_probes()
        while failed := failures(self.machines, probes):
            probes, first, waited = list(failed), next(iter(failed)), time.monotonic() - since
            if waited < PATIENCE_SECONDS:
                time.sleep(0.5)
                continue
            self.expect_promised()  # A task may have started since the last look at its host.
            if self.operator.repair(self.questions(first), followed, first.is_known):
                since, probes = time.monotonic(), list_probes()
            elif waited > REPAIR_SECONDS:
                raise Violation(f"{'unrepaired' if followed else 'unexplained'} {first.subject}",
                                describe(failed))
            else:
                time.sleep(waited / 4)

    def questions(self, probe):
        """Returns the hosts and the commands with which an operator asks about the failure."""
        if isinstance(probe, Lookup):
            why = probe.container and f"{probe.container} {probe.target()}"
        elif probe.is_inbound:
            why = f"{probe.source} {endpoint(probe.destination, probe.port)}"
        else:
            plan = self.machines.plans[probe.host]
            why = f"{probe.destination} {endpoint(plan.address, probe.port)}"
        asked = [(probe.host, f"why {why}")] if why else []
        if why and probe.host != "h1" and probe.host in self.operator.members:
            asked.append(("h1", f"why {why}"))
        if probe.subject == "node":  # Either of the two hosts may hide the other.
            other = self.machines.plans[probe.server]
            own = self.machines.plans[probe.host]
            asked.append((other.name, f"why {own.address} {endpoint(other.address, probe.port)}"))
        return asked + [(host, "doctor") for host in sorted(HOSTS, key=probe.host.__ne__)]

    def expect_members(self):
        def ready():
            nodes = json.loads(self.machines.lab.shoal("h1", "node", "ls", "--json").stdout)
            return {node["Hostname"] for node in nodes if node["Status"].lower() == "ready"}
        try:
            if self.operator.members:
                wait_until(lambda: ready() == self.operator.members, "all nodes are ready")
        except AssertionError as error:
            raise Violation("node not ready", str(error)) from error


def twin(probe):
    return replace(probe, subject="plain server", server=probe.host, port=twin_of(probe.port))


def endpoint(address, port):
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def describe(failed):
    return "".join(f"\n  {probe}: {seen}" for probe, seen in failed.items())
