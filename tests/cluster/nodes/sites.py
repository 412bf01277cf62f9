"""A cluster whose workers are behind NAT routers, with a workload on each host."""
import itertools
import signal
import tempfile
from concurrent.futures import ThreadPoolExecutor

from containers import ContainerdTest
from lab import run, wait_until
from metrics_test import Scrape, configuration
from workload import Workload, finish

ECHO = 7
MAPPING_SECONDS = 30
NETWORK = "net"


class SitesTest(ContainerdTest):
    JOIN = False
    SITES = ()  # For each router, its hosts and the flags of `deploy/lab site`.
    INIT_FLAGS = ()
    numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        directory = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.enterClassContext(configuration(directory))
        super().setUpClass()
        for site in cls.SITES:
            cls.lab("site", *site, "--timeout", MAPPING_SECONDS)
        cls.manager = cls.lab.env("h1")["ADDRESS"]
        cls.lab.shoal("h1", "init", "--advertise-addr", cls.prepare_hosts(), *cls.INIT_FLAGS)
        cls.joined = {host: cls.join(host) for host in cls.hosts[1:]}

    @classmethod
    def prepare_hosts(cls):
        """Runs before the cluster is formed, and returns the address that h1 advertises."""
        return cls.manager

    @classmethod
    def on_router(cls, host, *command):
        return run("nsenter", f"--net={cls.lab.env(host)['ROUTER_NETNS']}", *command)

    @classmethod
    def on_fabric(cls, *command):
        return run(*cls.lab.in_fabric()[:2], *command)

    @classmethod
    def drop_on_router(cls, host, *matches):
        """Replaces what the router of a host drops."""
        rules = "".join(f"{match} drop; " for match in matches)
        cls.on_router(host, "nft", "table ip office; delete table ip office; table ip office { "
                      f"chain through {{ type filter hook forward priority -1; {rules}}}; }}")

    @classmethod
    def join(cls, host, address=None, *flags):
        role = "manager" if host in cls.hosts[:cls.MANAGERS] else "worker"
        token = cls.lab.shoal("h1", "join-token", role, "-q").stdout.strip()
        done = cls.lab.shoal(host, "join", "--token", token, *flags,
                             f"{address or cls.manager}:2377")
        return done.stdout + done.stderr

    def workloads(self, hosts, *flags):
        """Returns an echo server on each host, all on one new overlay."""
        self.network(NETWORK, *flags)
        ends = {host: Workload(self, host, f"on-{host}").attach(NETWORK) for host in hosts}
        for end in ends.values():
            end.serve("echo", ECHO)
        return ends

    @staticmethod
    def for_all(check, items):
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(check, items))

    def assert_all_talk(self, ends, mtu=None):
        """Each workload finds each other one by name, and full-size packets arrive."""
        def talk(pair):
            client, server = pair
            client.wait_for_name(server.name, [server.ip4()], deadline=60)
            client.wait_to_reach(server.ip4())
            size = mtu or client.endpoints[NETWORK]["MTU"]
            wait_until(lambda: client.ping(server.ip4(), size) == "ok",
                       f"a full-size packet passes from {client.host} to {server.host}")

        self.for_all(talk, itertools.permutations(ends.values(), 2))

    def leader(self):
        return wait_until(lambda: next((line.split()[0] for line in self.lab.shoal(
            "h1", "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}").stdout.splitlines()
            if line.endswith("Leader")), None), "a manager leads")

    def assert_has_session(self, host):
        """An attachment needs an address from the leader."""
        probe = Workload(self, host, f"probe{next(self.numbers)}")
        wait_until(lambda: probe.attach(NETWORK), f"{host} reaches the leader", deadline=90)
        probe.detach(NETWORK)

    def assert_no_warnings(self):
        for host in self.hosts:
            wait_until(lambda host=host: not self.warning_codes(host), f"{host} is calm", 60)
            wait_until(lambda host=host: self.lab.shoal(host, "doctor"), "doctor agrees", 60)

    def node_id(self, host):
        return self.lab.json(host, "status", "--json")["NodeID"]

    def tunnel(self, host):
        """Returns the summary of a node's paths that the leader has."""
        return self.lab.json("h1", "node", "inspect", host)[0].get("Tunnel", {})

    def metric(self, host, name, **labels):
        return Scrape(self.lab, host).value(name, **labels)

    def warning_codes(self, host):
        return sorted({each["Code"] for each in self.lab.json(host, "status", "--json")["Health"]})


class Transfer:
    """One TCP connection that echoes numbered lines, and fails if it ends or loses one."""

    LINES, LINE_BYTES = 50, 82

    def __init__(self, client, server):
        self.client = client
        client.wait_to_reach(server.ip4())
        self.process = client.stream(server.ip4(), ECHO)
        client.test.assertEqual(self.process.stdout.readline(), "ready\n")

    def assert_goes_on(self):
        enough = self.client.link_bytes() + self.LINES * self.LINE_BYTES
        wait_until(lambda: self.client.link_bytes() > enough, "the transfer goes on", deadline=60)
        self.client.test.assertIsNone(self.process.poll())

    def end(self):
        """Returns the longest pause in seconds."""
        self.process.send_signal(signal.SIGTERM)
        return finish(self.process)["longest_gap"]
