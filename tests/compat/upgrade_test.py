#!/usr/bin/env python3
"""A cluster of each release is upgraded to this build node by node, under traffic.

SHOAL_RELEASE_BIN_DIR lists the released programs. Without it they are built from git history.
"""
import contextlib
import filecmp
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from releases import BIN, RELEASES, SOURCE, for_each_release, version_of
from containers import ContainerdTest
from lab import ClusterTest, main, run, wait_until
from part import ECHO_PORT, wait_for
from scenario import OVERLAYS, SECRET, SERVICE_PORT, Scenario, address
from shop import WHO, ShopTest
from workload import Workload, finish

REQUEST_INTERVAL_SECONDS = 0.1
TASK_FORMAT = "{{.ID}},{{.Node}},{{.DesiredState}}"
# This daemon also speaks the next versions of the gossip and tunnel protocols.
NEXT = BIN / "next"


class ReleasedLab:
    """Makes a cluster test start with the daemons of RELEASE, and keep using its command line."""
    RELEASE = None

    @classmethod
    def setUpClass(cls):
        cls.released = cls.RELEASE.programs()
        cls.enterClassContext(mock.patch.dict(os.environ, SHOAL_BIN_DIR=str(cls.released)))
        super().setUpClass()

    def replace_daemon(self, host, bin_dir):
        run(self.lab.PROGRAM, "restart", host, cwd=SOURCE,
            env={**self.lab.environment, "SHOAL_BIN_DIR": str(bin_dir)})
        self.assertEqual(Path(f"/proc/{self.lab.env(host)['PID']}/exe").resolve(),
                         (bin_dir / "shoald").resolve())

    def upgrade_manager(self, host):
        self.replace_daemon(host, BIN)
        wait_until(lambda: not self.lab.shoal(host, "node", "ls").stderr, "a quorum")
        self.wait_for_new_version(host)

    def wait_for_new_version(self, host):
        version = ".".join(map(str, version_of(BIN)))
        inspect = (BIN / "shoal", "node", "inspect", "-f", "{{.Description.Engine.EngineVersion}}")
        wait_until(lambda: version in self.lab.on(host, *inspect, "self").stdout,
                   f"{host} has reported its version")


@for_each_release
class Upgrade(ReleasedLab, ContainerdTest):
    HOSTS = 3
    MANAGERS = 2

    @contextlib.contextmanager
    def traffic(self, scenario):
        """No connection on an overlay may break, and no request to the service may fail."""
        streams = [end.stream(address(network, peer), ECHO_PORT)
                   for end, peer in scenario.ring() for network in ("plain", "encrypted")]
        for stream in streams:
            self.assertEqual(stream.stdout.readline(), "ready\n")
        stopping = threading.Event()

        def request():
            answers = []
            while not stopping.is_set():
                answers += [scenario.fetch(host, SERVICE_PORT, "word") for host in self.hosts]
                time.sleep(REQUEST_INTERVAL_SECONDS)
            return answers
        with ThreadPoolExecutor(1) as pool:
            requests = pool.submit(request)
            try:
                yield
            finally:
                stopping.set()
        self.assertEqual(set(requests.result()), {SECRET})
        for stream in streams:
            stream.terminate()
            self.assertGreater(finish(stream)["lines"], 1)

    def check_cluster(self, scenario, step):
        for host in self.hosts:
            wait_for(lambda: [member["State"] for member in
                              self.lab.json(host, "status", "--json")["Members"]],
                     ["alive"] * (self.HOSTS - 1), f"gossip on {host} sees the other members")
        wait_for(lambda: scenario.shoal("h1", "node ls --format {{.Status}}").split(),
                 ["Ready"] * self.HOSTS, "all nodes are ready")
        # Another program ends the host's tunnel sessions, so this also needs new handshakes.
        scenario.check_traffic()
        # Every version must learn of an endpoint that the worker adds now, and of its removal.
        added = OVERLAYS["encrypted"] + ".50"
        scenario.attach(scenario.local, "encrypted", f"--alias {step} --ip {added}")
        for end in scenario.ends.values():
            end.wait_for_name(step, [added])
            end.wait_to_reach(added)
        scenario.shoal(scenario.worker, "detach encrypted local")
        for end in scenario.ends.values():
            end.wait_for_name(step, [])
            counters = self.lab.json(end.host, "status", "--json")["Counters"]
            self.assertEqual(counters["gossip_dropped_version_total"], 0, end.host)

    def test_a_rolling_upgrade_keeps_all_objects_and_all_traffic(self):
        scenario = Scenario(self, self.RELEASE.version)
        scenario.fill()
        scenario.check_traffic()
        # This gives the stack's services a previous spec, so later deployments change no answer.
        scenario.check_redeployment("h1")
        # No task and no container may be restarted either.
        services = scenario.shoal("h1", "service ls --format {{.Name}}").split()
        queries = [*scenario.queries(), "h3 inspect running",
                   *(f"h1 service ps {name} --no-trunc --format {TASK_FORMAT}"
                     for name in services)]
        answers = {query: scenario.ask(query) for query in queries}
        with self.traffic(scenario):
            # After the second step, a released, a current and a later daemon form the cluster.
            steps = (("h2", BIN), ("h3", NEXT), ("h3", BIN), ("h1", BIN))
            for number, (host, bin_dir) in enumerate(steps):
                self.replace_daemon(host, bin_dir)
                self.check_cluster(scenario, f"step{number}")
                # A daemon keeps the process if the release has the very same program.
                running = Path(f"/proc/{self.lab.env(host)['DATA_PLANE']}/exe").resolve()
                self.assertTrue(filecmp.cmp(running, bin_dir / "shoal-dataplane", shallow=False),
                                f"{host} runs {running}, and not the program of {bin_dir}")
                if number == 0:
                    for manager in ("h2", "h1"):
                        scenario.check_redeployment(manager)
        scenario.check_endpoint_options()
        for bin_dir in (BIN, self.released):
            self.lab.environment["SHOAL_BIN_DIR"] = str(bin_dir)
            scenario.check_answers(answers)
        scenario.check_changes()


class TunnelHandover(ReleasedLab, ClusterTest):
    """The tunnel moves between a daemon of 0.2.0 and shoal-dataplane, in both directions."""
    RELEASE = RELEASES[1]

    def test_an_encrypted_connection_survives(self):
        self.network("safe", "--opt", "encrypted")
        server, client = (Workload(self, host, host).attach("safe") for host in self.hosts)
        server.serve("echo", ECHO_PORT)
        client.wait_to_reach(server.ip4())
        stream = client.stream(server.ip4(), ECHO_PORT)
        self.assertEqual(stream.stdout.readline(), "ready\n")
        for host, bin_dir in (("h2", BIN), ("h2", self.released), ("h2", BIN), ("h1", BIN)):
            self.replace_daemon(host, bin_dir)
            wait_for(lambda host=host: bool(self.lab.env(host)["DATA_PLANE"]), bin_dir == BIN,
                     "only the new daemon has a shoal-dataplane")
            client.wait_to_reach(server.ip4())
        stream.terminate()
        self.assertGreater(finish(stream)["lines"], 1)
        self.upgrade_manager("h1")


class StoredInvalidTemplate(ReleasedLab, ContainerdTest):
    """Only 0.1.0 accepts such a service."""
    RELEASE = RELEASES[0]
    HOSTS = 1

    def test_the_service_can_be_scaled_corrected_and_removed(self):
        def service(*arguments, check=True):
            return self.lab.shoal("h1", "service", *arguments, check=check)

        run(SOURCE / "deploy/shop/image", self.files / "box.tar")
        self.lab.shoal("h1", "import", self.files / "box.tar", "box")
        for name in ("corrected", "removed"):
            service("create", "-d", "--name", name, "--replicas", "0", "-e", "A={{.Nope}}", "box")
        self.replace_daemon("h1", BIN)
        wait_for(lambda: service("ls", "--format", "{{.Name}}", check=False).stdout.split(),
                 ["corrected", "removed"], "the services open")
        service("scale", "-d", "removed=1")
        wait_for(lambda: "Nope" in service("ps", "removed").stdout, True, "the task is rejected")
        service("rm", "removed")
        self.assertIn("Nope", service("update", "-d", "--force", "corrected", check=False).stderr)
        service("update", "-d", "--env-add", "A={{.Task.Slot}}", "corrected")


@for_each_release
class IngressSubnets(ReleasedLab, ShopTest):
    """An upgraded leader chooses the subnets, and the old h3 applies the same command."""
    MANAGERS = 3

    def is_leader(self, host):
        rows = self.lab.shoal(host, "node", "ls", "--format", "{{.Hostname}}={{.ManagerStatus}}")
        return f"{host}=Leader" in rows.stdout.split()

    def test_an_old_node_uses_both_subnets(self):
        for host in ("h1", "h2"):
            self.upgrade_manager(host)
        wait_until(lambda: not self.is_leader("h3") or self.replace_daemon("h3", self.released),
                   "an upgraded manager is the leader")
        self.lab.shoal("h1", "network", "create", "--ingress", "--ipv6", "ingress")
        (created,) = self.lab.json("h1", "network", "inspect", "ingress")
        self.assertEqual(created["IPAM"]["Config"][0]["Subnet"], "10.255.192.0/18")
        for host in ("h1", "h2"):
            wait_until(lambda h=host: self.lab.shoal("h3", "node", "demote", h), f"{host} demoted")
            wait_until(lambda h=host: self.lab.shoal(h, "node", "ls", check=False).returncode,
                       f"{host} is a worker")
        wait_until(lambda: self.is_leader("h3"), "h3 is the leader")
        self.assertEqual(self.lab.json("h3", "network", "inspect", "ingress")[0]["IPAM"]["Config"],
                         created["IPAM"]["Config"])

        self.lab.shoal("h3", "network", "rm", "ingress")
        self.lab.shoal("h3", "network", "create", "--ingress", "--subnet", "10.0.0.0/29",
                       "--subnet", "10.255.192.0/18", "ingress")
        self.lab.shoal("h3", "service", "create", "-d", "--name", "web", "--mode", "global", "-p",
                       "8080:80", "--hostname", "{{.Node.Hostname}}", "--entrypoint", "sh", "shop",
                       "-c", WHO)
        for host in self.hosts:
            seen = set()
            wait_until(lambda h=host, s=seen: s.add(self.asked(h)[1]) or s == set(self.hosts),
                       f"every task answers through {host}")


if __name__ == "__main__":
    main()
