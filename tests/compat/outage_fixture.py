"""The fixture of a cluster whose three workers lost power together. side_fixtures.py records it."""
import json
import time

import releases  # noqa: F401 (puts tests/cluster on the module path)
from fixture import CERT_EXPIRY, FixtureLab
from lab import Refused, wait_until
from part import ECHO_PORT, HTTPD, WITH_BUSYBOX, wait_for
from scenario import NO_PARTS, Scenario, address

MANAGER_NAME = "manager.test"
SLOTS = "--replicas 2 -l shoal.stable=true --mount source=slot-{{.Task.Slot}},target=/www"


class OutageFixture(FixtureLab):
    """The leader holds the workers, and their daemons had no time to tidy up their files.

    The manager advertises a DNS name. h3 and h4 share a NAT router, and have joined by that name.
    h2 has found the manager's second address. facts.json has what no query shows.
    """
    FOLDER, LAB_NAME = "outage", "compatoutage"
    hosts = ["h1", "h2", "h3", "h4"]
    workers = hosts[1:]

    def prepare(self, version):
        self.lab("site", "h3", "h4")
        self.scenario = Scenario(self, NO_PARTS)
        self.shoal = self.scenario.shoal
        self.first_address = self.scenario.addresses["h1"]
        self.second_address = self.add_manager_address(251)
        self.publish(self.first_address)
        for host in self.hosts:
            self.lab.on(host, "mount", "--bind", self.scenario.directory / "hosts", "/etc/hosts")

    def add_manager_address(self, last_byte):
        ip = f"{self.first_address.rpartition('.')[0]}.{last_byte}"
        self.lab.on("h1", "ip", "address", "add", f"{ip}/24", "dev", "eth0")
        return ip

    def publish(self, ip):
        file = self.scenario.directory / "hosts"
        file.write_text(f"127.0.0.1 localhost\n{ip} {MANAGER_NAME}\n")

    def service(self, name, flags):
        self.shoal("h1", f"service create -q --no-resolve-image --name {name} --restart-delay "
                         f"100ms --update-monitor 100ms {flags} {WITH_BUSYBOX} {HTTPD}")

    def expect_agents(self, *hosts):
        listing = "service ps --filter desired-state=running --format {{.Node}} agent"
        wait_for(lambda: sorted(self.shoal("h1", listing).split()), list(hosts),
                 "the global service has tasks on these nodes")

    def expect_path(self, host, peer):
        wait_for(lambda: self.scenario.ends[host].probe(address("encrypted", peer), ECHO_PORT),
                 "open", f"{host} reaches {peer}")

    def _has(self, file, text):
        return (self.root / file).exists() and text.encode() in (self.root / file).read_bytes()

    def _create_cluster(self):
        self.shoal("h1", f"init --cert-expiry {CERT_EXPIRY} --advertise-addr {MANAGER_NAME}")
        self.shoal("h1", "update --eviction-hold 12h --dispatcher-heartbeat 2s")
        token = self.shoal("h1", "join-token worker -q").strip()
        for host in self.workers:
            manager = self.second_address if host == "h2" else MANAGER_NAME
            self.shoal(host, f"join --token {token} {manager}:2377")
        self.shoal("h1", "network create -d overlay --attachable --subnet 10.21.0.0/24 "
                         "-o encrypted encrypted")
        for host, end in self.scenario.ends.items():
            self.scenario.attach(end, "encrypted", f"--ip {address('encrypted', host)}")
        self.scenario.import_image(self.hosts)
        self.expect_path("h3", "h4")

    def _undo_an_eviction(self):
        self.service("agent", "--mode global --network host")
        self.lab("kill", "h2")
        self.expect_agents("h1", "h3", "h4")
        self.lab("start", "h2")
        self.expect_agents(*self.hosts)

    def _leave_volumes(self):
        """Leaves the volume of slot 2 on h2, and returns an anonymous one that a service needs."""
        self.shoal("h2", "rm", self.shoal("h2", "create -v /www tiny:1 cat").strip())
        (anonymous,) = self.shoal("h2", "volume ls -q").split()
        on_h2 = "--constraint node.hostname==h2"
        self.service("keeper", f"{on_h2} --mount source={anonymous},target=/www")
        self.service("slots", f"{on_h2} {SLOTS}")
        self.shoal("h1", "service scale -d keeper=0")
        self.shoal("h1", "service rm slots")
        wait_for(lambda: len(self.shoal("h2", "ps -aq").split()), 1, "only the agent is left")
        self.shoal("h2", "volume rm slot-1")
        return anonymous

    def _replace_a_backend(self):
        """Returns the ID and the address of a task that workers only add to cluster.changes."""
        self.service("web", "--network encrypted --constraint node.hostname==h1")
        end = self.scenario.ends["h2"]
        first = wait_until(lambda: end.resolve("tasks.web"), "the first task has a name")
        self.shoal("h1", "kill", self.shoal("h1", "ps -q --filter name=web").strip())
        (ip,) = wait_until(lambda: {*end.resolve("tasks.web")} - {*first}, "it is replaced")
        task = self.shoal("h1", "service ps -q --no-trunc -f desired-state=running web").strip()
        wait_until(lambda: self._has("h2/state/cluster.changes", task), "h2 has logged the task")
        return task, ip

    def save(self, release):
        self._create_cluster()
        self._undo_an_eviction()
        anonymous = self._leave_volumes()
        task, backend = self._replace_a_backend()
        self.lab("cut", "h1")
        self.shoal("h2", "volume rm slot-2")
        self.lab("kill", *self.workers)
        nodes = "h1 node inspect " + " ".join(self.hosts)
        wait_for(lambda: str(self.scenario.ask(nodes)).count("held until"), 3, "the hold begins")
        for file, text in (("h2/state/cluster.changes", task),
                           ("h2/containers/removed-volumes", "slot-2"),
                           (f"h2/containers/volumes/{anonymous}/named-by-service", ""),
                           ("h2/state/known-addresses", self.second_address),
                           ("h3/state/known-addresses", "peer "),
                           ("h1/state/node.state", MANAGER_NAME),
                           ("h3/state/node.state", MANAGER_NAME)):
            if not self._has(file, text):
                raise Refused(f"{file} lacks {text!r}, so the fixture would not cover it")
        self.save_files(release, {query: self.scenario.ask(query) for query in (
            nodes, "h1 service inspect agent keeper web")})
        (release / "facts.json").write_text(json.dumps(
            {"time": int(time.time()), "backend": backend, "anonymous": anonymous},
            indent=1) + "\n")
