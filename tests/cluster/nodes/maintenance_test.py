"""Host maintenance: `node drain --wait`, a reboot, `node activate` and `service rebalance`.

Clients outside the cluster ask the published ports of every host that is up, over IPv4 and IPv6.
They open a connection for each request and never retry.
"""
import re
from collections import Counter
from contextlib import ExitStack

import search_path  # noqa: F401
from containers import main
from host_shutdown import ShutdownTest
from lab import run, slow, wait_until
from web import IMAGE, TARGET, Outside, Visitors, import_image

# With three services of one replica, a rebalance has to move one of them to an empty host.
PORTS = {"first": 8081, "second": 8082, "third": 8083}
RATE = 40  # requests a second, for each host and service
CONFLICT = 5  # the exit code


class Clients:
    """Asks all services through the hosts that were added, as a load balancer would."""

    def __init__(self, outside):
        self.outside = outside
        self.active = {}
        self.visitors = []

    def answers(self, host):
        return all(request.outcome == "ok" for port in PORTS.values()
                   for request in self.outside.ask(port, 2, 100,
                                                   targets=self.outside.targets([host])))

    def add(self, host):
        wait_until(lambda: self.answers(host), f"{host} passes the load balancer's health check")
        self.active[host] = ExitStack()
        for service, port in PORTS.items():
            visitors = Visitors(self.outside, port, RATE, [host])
            self.visitors.append((service, self.active[host].enter_context(visitors)))

    def remove(self, host):
        """Returns when the host's open requests have ended."""
        self.active.pop(host).close()

    def stop(self):
        for host in list(self.active):
            self.remove(host)

    def requests(self):
        return [(service, request) for service, visitors in self.visitors
                for request in visitors.requests]


class MaintenanceTest(ShutdownTest):
    HOSTS = 3
    MANAGERS = 3

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        import_image(cls.lab, cls.hosts, cls.files)
        cls.outside = Outside(cls.lab, cls.hosts)
        # A bridge takes the lowest address of its ports, and a reboot replaces a port.
        run(*cls.outside.enter, "ip", "link", "set", "fabric", "address", "02:00:00:00:00:01")
        for host in cls.hosts:
            cls.lab.on(host, "ip", "neighbor", "flush", "dev", "eth0")

    def setUp(self):
        wait_until(lambda: all(map(self.is_up, self.hosts)), "all hosts are up")
        for service, port in PORTS.items():
            self.lab.shoal("h1", "service", "create", "-d", "--no-resolve-image", "--name", service,
                           "-p", f"{port}:{TARGET}", "--update-order", "start-first",
                           "--update-monitor", "500ms", "--hostname", "{{.Node.Hostname}}",
                           "--health-cmd", f"echo | nc 127.0.0.1 {TARGET}",
                           "--health-interval", "1h", "--health-start-period", "1h",
                           "--health-start-interval", "300ms", IMAGE, "serve", TARGET)
        self.addCleanup(wait_until, lambda: not self.lab.shoal("h1", "node", "ps", "-q",
                                                               *self.hosts).stdout, "no task runs")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", *PORTS)
        wait_until(lambda: sorted(self.places().values()) == self.hosts, "each host runs a task")
        self.clients = Clients(self.outside)
        self.addCleanup(self.clients.stop)
        for host in self.hosts:
            self.clients.add(host)

    def places(self):
        """Returns the node of each service whose task runs."""
        rows = self.lab.shoal("h1", "service", "ps", *PORTS, "--filter", "desired-state=running",
                              "--format", "{{.Name}} {{.Node}} {{.CurrentState}}").stdout
        return dict(re.findall(r"(\w+)\.1 (h\d) Running", rows))

    def other(self, host):
        return next(other for other in self.hosts if other != host)

    def drain(self, host):
        done = self.lab.shoal(self.other(host), "node", "drain", "--wait", host)
        self.assertEqual(done.stdout.splitlines()[-1],
                         f"Node {host} is drained and can be switched off.", done.stderr)
        self.assertEqual(self.running(host), [])
        self.assertEqual(sorted(self.places()), sorted(PORTS))

    def status(self, host):
        return self.lab.shoal(self.other(host), "node", "inspect", host, "--format",
                              "{{.Status.State}} {{.ManagerStatus.Reachability}}").stdout.split()

    def is_up(self, host):
        return self.status(host) == ["ready", "reachable"]

    def reboot(self, host, power_cut):
        """The host loses its kernel's state. A power cut lasts until the managers have noticed."""
        self.clients.remove(host)
        if not power_cut:
            self.lab.on(host, *self.command(host, "--stop-containers"))
            self.lab("stop", host)
        self.lab("cut", host)
        self.lab("reset", host)
        if power_cut:
            wait_until(lambda: self.status(host)[0] == "down", f"{host} is down", deadline=90)
        self.lab("heal")
        self.lab("start", host)
        self.resume(host)
        self.clients.add(host)
        wait_until(lambda: self.is_up(host), f"{host} is back")

    def rebalance(self, empty):
        before = self.places()
        plan = self.lab.shoal("h1", "service", "rebalance", "--dry-run").stdout
        self.assertRegex(plan, rf"\A\w+\.1 would move from h\d to {empty}\n\Z")
        self.assertEqual(self.places(), before)
        self.assertIn("verify: Moved 1 task\n", self.lab.shoal("h2", "service", "rebalance").stdout)
        after = self.places()
        self.assertEqual(sorted(after.values()), self.hosts)
        self.assertEqual(after, {**before, plan.split(".")[0]: empty})
        self.assertEqual(self.lab.shoal("h1", "service", "rebalance").stdout, "Nothing to move.\n")

    def assert_no_request_was_lost(self):
        self.clients.stop()
        requests = self.clients.requests()
        lost = sorted((request, service) for service, request in requests
                      if request.outcome != "ok")
        counts = Counter((service, request.host, request.outcome) for request, service in lost)
        self.assertEqual(len(lost), 0, f"of {len(requests)} requests: {counts}, first {lost[:3]}")
        # Every host has forwarded requests to each task that runs now.
        served = {(service, request.host, request.task) for service, request in requests}
        self.assertLessEqual({(service, host, node) for service, node in self.places().items()
                              for host in self.hosts}, served)
        print(f"{len(requests)} requests, the slowest in "
              f"{max(request.took for _, request in requests)} s")

    def test_a_drain_and_a_rebalance_lose_no_request(self):
        self.drain("h2")
        self.lab.shoal("h1", "node", "activate", "h2")
        self.rebalance("h2")
        self.assert_no_request_was_lost()

    def test_the_last_replica_stays_until_the_remedy_is_followed(self):
        service = next(name for name, node in self.places().items() if node == "h2")
        self.lab.shoal("h1", "service", "update", "-d", "--constraint-add", "node.hostname==h2",
                       service)
        self.addCleanup(self.lab.shoal, "h1", "node", "activate", "h2")
        refused = self.lab.shoal("h1", "node", "drain", "--wait", "h2", check=False)
        self.assertEqual(refused.returncode, CONFLICT, refused.stderr)
        self.assertIn(f"task {service}.1 still runs on node h2", refused.stderr)
        self.assert_no_request_was_lost()
        self.lab.on("h1", *re.search(r"to stop it anyway, run `(.*)`", refused.stderr)[1].split())
        refused = self.lab.shoal("h1", "node", "drain", "--wait", "h2", check=False)
        self.assertEqual(refused.returncode, CONFLICT, refused.stderr)
        self.assertIn(f"task {service}.1 is not running (pending: ", refused.stderr)
        done = self.lab.shoal("h1", "node", "drain", "--wait", "--allow-outage", "h2")
        self.assertIn(f"WARNING: task {service}.1 is not running (pending: ", done.stderr)
        self.assertEqual(self.running("h2"), [])

    def maintain_all_hosts(self, power_cut):
        for host in self.hosts:
            self.drain(host)
            self.reboot(host, power_cut)
            self.lab.shoal(self.other(host), "node", "activate", host)
        self.rebalance(self.hosts[-1])
        self.assert_no_request_was_lost()

    @slow
    def test_reboots_of_all_hosts_lose_no_request(self):
        self.maintain_all_hosts(power_cut=False)

    @slow
    def test_power_cuts_of_all_hosts_lose_no_request(self):
        self.maintain_all_hosts(power_cut=True)


if __name__ == "__main__":
    main()
