#!/usr/bin/env python3
"""A cluster of the previous release is upgraded to this build node by node, under traffic.

SHOAL_RELEASE_BIN_DIR names the released programs. Without it they are built from git history.
"""
import contextlib
import filecmp
import json
import os
import re
import shlex
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from releases import BIN, PREVIOUS, SOURCE
from cluster_version import expect_cluster_version
from containers import ContainerdTest
from lab import ClusterTest, main, run, wait_until
from part import ECHO_PORT, wait_for
from path_faults import PathFaults
from projects import IDLE, ProjectTest, server
from scenario import OVERLAYS, SECRET, SERVICE_PORT, Scenario, address
from workload import finish

REQUEST_INTERVAL_SECONDS = 0.1
TASK_FORMAT = "{{.ID}},{{.Node}},{{.DesiredState}}"
# This daemon also speaks the next versions of the gossip and tunnel protocols.
NEXT = BIN / "next"


class ReleasedLab:
    """Makes a cluster test start with the previous release, and keep using its command line."""

    @classmethod
    def setUpClass(cls):
        cls.released = PREVIOUS.programs()
        cls.enterClassContext(mock.patch.dict(os.environ, SHOAL_BIN_DIR=str(cls.released)))
        super().setUpClass()

    def replace_daemon(self, host, bin_dir):
        run(self.lab.PROGRAM, "restart", host, cwd=SOURCE,
            env={**self.lab.environment, "SHOAL_BIN_DIR": str(bin_dir)})
        self.assertEqual(Path(f"/proc/{self.lab.env(host)['PID']}/exe").resolve(),
                         (bin_dir / "shoald").resolve())


class Upgrade(ReleasedLab):
    """h1 and h2 are the managers, and h1 is the first leader."""
    HOSTS = 3
    MANAGERS = 2
    STEPS: tuple[tuple[str, Path], ...] = ()  # Each step gives a host these programs.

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
        # A command's data takes a stream only if both ends know streams.
        for manager in ("h1", "h2"):
            wait_for(lambda: self.lab.on(manager, "sh", "-c", f"echo {step} | shoal service exec "
                                         "-i web.h3 busybox cat").stdout,
                     step + "\n", f"{manager} runs a command on h3")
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
        scenario = Scenario(self, PREVIOUS.version)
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
        released = set(self.hosts)
        with self.traffic(scenario):
            for number, (host, bin_dir) in enumerate(self.STEPS):
                self.replace_daemon(host, bin_dir)
                released.discard(host)
                self.check_cluster(scenario, f"step{number}")
                if bin_dir == BIN:
                    for manager in {"h1", "h2"} - released:
                        expect_cluster_version(self.lab, manager, waits_for=released)
                # A daemon keeps the process if the release has the very same program.
                running = Path(f"/proc/{self.lab.env(host)['DATA_PLANE']}/exe").resolve()
                self.assertTrue(filecmp.cmp(running, bin_dir / "shoal-dataplane", shallow=False),
                                f"{host} runs {running}, and not the program of {bin_dir}")
                if host == "h2":  # The two managers now run different versions.
                    for manager in ("h2", "h1"):
                        scenario.check_redeployment(manager)
        scenario.check_endpoint_options()
        for bin_dir in (BIN, self.released):
            self.lab.environment["SHOAL_BIN_DIR"] = str(bin_dir)
            scenario.check_answers(answers)
        scenario.check_changes()


class DefaultEncryption(ReleasedLab, ClusterTest):
    def test_it_waits_for_all_nodes_and_for_the_tunnels_port(self):
        def shoal(*words):
            return self.lab.on("h1", BIN / "shoal", *words).stdout

        def encrypts(name):
            shoal("network", "create", "-d", "overlay", name)
            return "encrypted" in self.lab.json("h1", "network", "inspect", name)[0]["Options"]

        with PathFaults(self.lab).on_host("h2", "input", "udp dport 7947 drop"):
            self.replace_daemon("h1", BIN)
            wait_until(lambda: "the default once all nodes run" in shoal("status"), "it waits")
            self.replace_daemon("h2", BIN)
            wait_until(lambda: "7947/udp (h1 cannot reach h2)" in shoal("status"), "it names h2")
            self.assertFalse(encrypts("early"))
        wait_until(lambda: "encrypted by default" in shoal("status"), "the default changes", 60)
        self.assertTrue(encrypts("late"))


class ServicesWithData(ReleasedLab, ProjectTest):
    """The previous release leaves all data on h2, so that h1 is the emptier node."""
    PLAIN = {"named": ("--mount", "src=rows,dst=/data", "box:1"),
             "bound": ("--mount", "type=bind,src=/srv/bound,dst=/data", "box:1"),
             "anonymous": ("store:1",)}
    MOVED = ("shop_db", "shop_files")

    def write(self, service, row):
        self.inside(service, f"echo {row} >/data/rows")

    def expect(self, service, host, row):
        wait_for(lambda: [each for each, _ in self.containers(service)], [host],
                 f"{service} runs on {host}")
        self.assertEqual(self.inside(service, "cat /data/rows 2>/dev/null; true"), row, service)

    def follow(self, service, start):
        def find():
            tasks = self.shoal("service", "ps", "--no-trunc", service)
            return re.search(f"`shoal ({start}[^`]*)`", tasks)
        self.shoal(*shlex.split(wait_until(find, f"a message names `{start}`")[1]), "--detach")

    def move_project(self):
        """The previous release does not mark the copies that stay on h1."""
        self.shoal("node", "update", "--availability", "pause", "h2")
        self.deploy("shop", db=server("rows:/data"), files=server("/srv/shop/files:/data"))
        self.shoal("node", "update", "--availability", "active", "h2")
        for service in self.MOVED:
            self.write(service, "old")
            self.shoal("service", "move", service, "h2")

    def create_plain_services(self):
        self.shoal("import", "-c", "VOLUME /data", self.files / "box.tar", "store:1")
        self.shoal("save", "-o", self.files / "store.tar", "store:1")
        self.shoal("load", "-i", self.files / "store.tar", host="h2")
        for host in self.hosts:
            (self.srv(host) / "bound").mkdir()
        self.shoal("node", "update", "--availability", "pause", "h1")
        for service, words in self.PLAIN.items():
            self.shoal("service", "create", "-q", "--no-resolve-image", "--name", service,
                       "--restart-delay", "100ms", "--update-monitor", "100ms", *words, *IDLE)
        self.shoal("node", "update", "--availability", "active", "h1")

    def upgrade(self):
        def listed():
            report = json.loads(self.lab.shoal("h1", "doctor", "--json", check=False).stdout)
            return sorted(name for note in report["Findings"] if note["Code"] == "no-failover"
                          for name in re.findall(r'Service "(\w+)"', " ".join(note["Evidence"])))
        for host in ("h2", "h1"):
            self.replace_daemon(host, BIN)
        self.lab.environment["SHOAL_BIN_DIR"] = str(BIN)
        expect_cluster_version(self.lab, "h1")
        wait_for(listed, sorted(self.PLAIN), "doctor lists the services that now wait")

    def check_releases(self):
        self.follow("shop_db", "service update")
        self.expect("shop_db", "h1", "")
        self.assertEqual(self.shoal("run", "--rm", "--network", "none", "-v",
                                    "shop_rows.set-aside:/data", "box:1", "cat", "/data/rows"),
                         "old")
        self.follow("shop_files", "service update")
        self.expect_message("shop_files", "the slot is to start empty, but path /srv/shop/files")
        self.assertEqual(self.containers("shop_files"), [])
        self.follow("shop_files", "service use-copy")
        self.expect("shop_files", "h1", "old")

    def test_they_stay_with_their_data_and_take_no_older_copy(self):
        self.move_project()
        self.create_plain_services()
        services = [*self.PLAIN, *self.MOVED]
        for service in services:
            self.write(service, "new")
        before = [self.containers(service) for service in services]
        self.upgrade()
        self.assertEqual([self.containers(service) for service in services], before)
        for service in services:
            self.expect(service, "h2", "new")
            self.crash(service)
            self.expect(service, "h2", "new")

        self.shoal("node", "update", "--availability", "drain", "h2")
        for service in services:
            self.expect_message(service, "slot waits for node h2")
        self.check_releases()
        self.shoal("node", "activate", "h2")
        for service in self.PLAIN:
            self.expect(service, "h2", "new")


class ManagersFirst(Upgrade, ContainerdTest):
    # The last two steps show that this build can negotiate with its successor.
    STEPS = (("h2", BIN), ("h1", BIN), ("h3", BIN), ("h3", NEXT), ("h3", BIN))


class WorkersFirst(Upgrade, ContainerdTest):
    STEPS = (("h3", BIN), ("h2", BIN), ("h1", BIN))


if __name__ == "__main__":
    main()
