#!/usr/bin/env python3
"""`shoal why` with each kind of argument, network and node. diagnosis_test.py has more faults."""
import json

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from kernel import overlays, picture, same
from lab import ClusterTest, Refused, slow, wait_until
from path_faults import INNER_TCP, PathFaults
from workload import Workload

SERVER = ("httpd", "-f", "-p", "80")
INVALID, NOT_FOUND = 2, 3


class Why:
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.faults = PathFaults(cls.lab)

    def why(self, source, destination, code=None, *words, host="h1"):
        """Waits for a report that has that cause, or none, and that mentions all words."""
        def matching():
            done = self.lab.shoal(host, "why", source, destination, "--json", check=False)
            if done.returncode not in (0, 1) or not done.stdout:
                raise Refused(done.stderr)
            report = json.loads(done.stdout)
            failed = any(hop["Result"] == "failed" for hop in report["Hops"])
            cause = (report["Cause"] or {}).get("Code")
            seen = (cause, done.returncode, report["Reachable"], failed)
            if seen != (code, 1 if code else 0, not code, bool(code)) or \
                    not all(word in done.stdout for word in words):
                raise Refused(done.stdout)
            return report
        return wait_until(matching, f"why {source} {destination} says {code} and {words}")

    def refusal(self, status, *arguments, host="h1"):
        done = self.lab.shoal(host, "why", *arguments, check=False)
        self.assertEqual((done.returncode, done.stdout), (status, ""), done.stderr)
        return done.stderr

    @staticmethod
    def results(report, name):
        return [(hop["Node"], hop["Result"]) for hop in report["Hops"] if hop["Name"] == name]


class Cluster(Why, ContainerdTest):
    """h1 is the manager. The service web has two tasks on each host."""
    CLEAR = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "busybox.tar")
        for host in cls.hosts:
            cls.lab.shoal(host, "import", cls.files / "busybox.tar", "busybox")
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--ipv6", "front")
        cls.lab.shoal("h1", "run", "-d", "--name", "client", "--network", "front", "busybox",
                      "sleep", "3600")
        # Port 81 works in all tasks but the third.
        cls.lab.shoal("h1", "service", "create", "--name", "web", "--replicas", "4",
                      "--network", "name=front,alias=www",
                      "--publish", "8080:80", "--publish", "8081:81",
                      "--env", "SLOT={{.Task.Slot}}", "--stop-grace-period", "0s", "busybox",
                      "sh", "-c", "[ $SLOT = 3 ] || httpd -p 81; exec httpd -f -p 80")

    def container(self, host, name, *flags, command=SERVER):
        self.lab.shoal(host, "run", "-d", "--name", name, *flags, "busybox", *command)
        self.addCleanup(self.lab.shoal, host, "rm", "-f", name)
        return self.lab.json(host, "inspect", name)[0]

    def test_every_spelling_of_a_source_and_a_destination(self):
        service = self.lab.json("h1", "service", "inspect", "web")[0]
        vip = service["Endpoint"]["VirtualIPs"]
        task = self.lab.shoal("h1", "service", "ps", "-q", "web").stdout.split()[0]
        remote = self.container("h2", "db", "--network", "front")
        addresses = remote["NetworkSettings"]["Networks"]["front"]
        front = addresses["IPAddress"].rsplit(".", 1)[0]
        vip = next(each["Addr"].split("/")[0] for each in vip if each["Addr"].startswith(front))
        for destination in ("web:80", "web", "www:80/tcp", "tasks.web:80", "web.2:80", f"{task}:80",
                            f"{vip}:80", "db@h2:80", f"{remote['Id'][:12]}:80", "db.front",
                            addresses["IPAddress"], f"[{addresses['GlobalIPv6Address']}]:80"):
            self.why("client", destination)
        for source in ("web", "service/web@h2", "web.1", task, "db", remote["Id"][:12],
                       addresses["IPAddress"]):
            self.why(source, "db:80")

    def test_one_bad_backend_is_found(self):
        for source, destination in (("client", "web:81"), ("outside", "web:8081")):
            self.why(source, destination, "nothing-listening", "web.3", "1 of 4 examined")

    def test_the_text_has_a_line_for_each_hop_and_ends_with_the_remedy(self):
        hops = self.why("client", "web.3:81", "nothing-listening")["Hops"]
        lines = self.lab.shoal("h1", "why", "client", "web.3:81", check=False).stdout.splitlines()
        column = lines[2].index("RESULT")
        self.assertEqual([line[column:].split()[0].lower() for line in lines[3:3 + len(hops)]],
                         [hop["Result"] for hop in hops])
        self.assertTrue(lines[4 + len(hops)].startswith("Cause:"), lines)
        self.assertTrue(lines[-1].startswith("Remedy:"), lines)

    def test_ambiguous_names_list_choices_that_work(self):
        self.container("h1", "web", "--network", "none")
        error = self.refusal(INVALID, "web", "client")
        self.assertIn("service/web, container/web@h1", error)
        self.why("service/web", "client")
        self.why("container/web@h1", "client", "no-shared-network", "--network none")
        self.container("h1", "outside", "--network", "front")
        self.why("container/outside", "client", None, "container outside on h1")

    def test_unknown_and_stopped_destinations(self):
        self.why("client", "wbe:80", "unknown-name", "Did you mean web?")
        self.container("h2", "brief", "--network", "front", command=("sh", "-c", "exit 7"))
        self.why("client", "brief:80", "not-running", "exit code 7", "shoal start brief")
        self.why("brief", "client", "not-running")

    def test_a_worker_skips_what_it_cannot_see(self):
        self.container("h2", "probe", "--network", "front")
        report = self.why("probe", "client:80", "nothing-listening", host="h2")
        self.assertEqual(self.results(report, "listener"), [("h1", "skipped")])
        self.why("probe", "web:80", host="h2")
        self.why("outside", "h1:8080", host="h2")
        with self.faults.blocked("h2", "h1", "4789/udp"):
            self.why("probe", "client", "port-blocked", "from h2 to h1", host="h2")
        self.assertIn("only a manager", self.refusal(NOT_FOUND, "client", "probe", host="h2"))

    def test_the_routing_mesh_from_outside(self):
        address = self.lab.env("h2")["ADDRESS"]
        for destination in ("web:8080", "h2:8080", f"{address}:8080"):
            self.why("outside", destination)
        self.why("outside", "web:80", "port-not-published", "Connect to port 8080")
        self.why("outside", "h2:9", "port-not-published", "8080:80/tcp")
        self.assertIn("8081:81/tcp", self.refusal(INVALID, "outside", "web"))
        with self.faults.blocked("h1", "h2", "8080/tcp"):
            self.why("outside", "h2:8080", "port-blocked", "8080/tcp is blocked from h1 to h2")
        with self.faults.on_host("h2", "forward", "ip saddr 192.0.2.7 drop"):
            self.why("192.0.2.7", "h2:8080", "firewall-drops-traffic", "admin")
            self.why("192.0.2.8", "h2:8080")

    @slow
    def test_ports_of_one_host_from_outside(self):
        self.container("h2", "shy", "-p", "127.0.0.1:8090:80", "-p", "8091-8092:80-81")
        self.why("outside", "shy:8090", "listening-on-loopback")
        self.why("outside", "shy:8091")
        self.why("outside", "h2:8092", "nothing-listening")
        self.lab.shoal("h1", "service", "create", "--name", "edge", "--stop-grace-period", "0s",
                       "--constraint", "node.hostname==h2", "--publish",
                       "mode=host,published=8093,target=80", "busybox", *SERVER)
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "edge")
        self.why("outside", "edge")
        self.why("outside", "h1:8093", "port-not-published", "host mode")

    @slow
    def test_local_bridges(self):
        self.lab.shoal("h2", "network", "create", "-d", "bridge", "local")
        self.addCleanup(self.lab.shoal, "h2", "network", "rm", "local")
        self.container("h2", "one", "--network", "local")
        old = self.container("h2", "old")["NetworkSettings"]["Networks"]["bridge"]["IPAddress"]
        self.container("h2", "older")
        self.why("one", "old:80", "no-shared-network", "shoal network connect local old")
        self.why("one", f"{old}:80", "no-shared-network")
        self.why("older", "old:80", "unknown-name", "default bridge")
        self.why("older", f"{old}:80")
        self.lab.shoal("h2", "network", "connect", "local", "old")
        self.why("one", "old:80")
        self.why("one", "old:80/udp", "nothing-listening")


class Endpoints(Why, ClusterTest):
    CLEAR = True

    def pair(self, *flags):
        self.network("net", *flags)
        client = Workload(self, "h1", "client").attach("net")
        server = Workload(self, "h2", "server").attach("net")
        server.serve("sink", 7)
        self.why("client", "server:7")
        return client, server

    def test_an_encrypted_network_is_examined_without_a_change(self):
        client, server = self.pair("--opt", "encrypted")

        def state():
            return [picture(self.lab, each.host, path) for each in (client, server)
                    for path in ("/proc/self/ns/net", each.netns, *overlays(self.lab, each.host))]
        before = state()
        report = self.why("client", "server:7", None, "7947/udp")
        self.assertIn(("h1", "passed"), self.results(report, "encryption"))
        self.why("client", "server:8", "nothing-listening")
        self.assertIs(same(before, state()), True)

    @slow
    def test_blocked_gossip_is_the_cause_of_a_missing_name(self):
        self.pair()
        with self.faults.blocked("h1", "h2", "7946/udp", both=True), \
                self.faults.blocked("h1", "h2", "7946/tcp", both=True):
            late = Workload(self, "h2", "late").attach("net")
            for destination in ("late", late.ip4()):
                self.why("client", destination, "port-blocked", "7946/udp", "both directions")

    @slow
    def test_an_unexplained_failure_is_called_so(self):
        self.pair()
        with self.faults.in_fabric("h1", "h2", f"{INNER_TCP} @th,416,16 7 drop"):
            self.why("client", "server:7", "connection-failed", "no examined hop explains it")

    def test_bad_input_and_hostile_names(self):
        self.pair()
        for arguments in (("client", "server:0"), ("client", "http://server"), ("a:1", "server"),
                          ("client", "server:7/icmp"), ("client", "\x1b[2J"), ("outside", "h2")):
            self.assertNotIn("\x1b", self.refusal(INVALID, *arguments))
        self.assertIn('did you mean "client"', self.refusal(NOT_FOUND, "cleint", "server"))
        self.refusal(NOT_FOUND, "client@h9", "server")
        self.why("client", "$(reboot)<b>\u009b:80", "unknown-name", "\\u009b")


class WithoutCluster(Why, ClusterTest):
    HOSTS = 1
    JOIN = False

    def test_a_bridge_and_its_published_port(self):
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "local")
        Workload(self, "h1", "client").attach("local")
        Workload(self, "h1", "server").attach("local", "-p", "8007:7").serve("sink", 7)
        self.why("client", "server:7")
        self.why("client", "server:8", "nothing-listening")
        for destination in ("h1:8007", "server", "localhost:8007"):
            self.why("outside", destination)
        with self.faults.on_host("h1", "forward", "policy drop"):
            self.why("outside", "h1:8007", "firewall-drops-traffic", "admin")


if __name__ == "__main__":
    main()
