#!/usr/bin/env python3
"""While a host's shoald is down, its containers resolve names and its tasks stay where they are."""
import fcntl
import os
import re
import shutil
import signal
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from unittest import mock

import search_path  # noqa: F401
from containers import main
from dns_upstreams_test import UPSTREAM
from lab import SOURCE, ClusterTest, has_exited, slow, wait_until
from shop import ShopTest
from workload import Workload, finish

OUTAGE_SECONDS = 300
ADOPT_GRACE_SECONDS = 10
SLOW_START_SECONDS = 6  # The other nodes wait 2.5 s for a beacon.


@contextmanager
def blocking_readers(path):
    """Holds a lease on the file, so that open() waits in all other processes.

    Yields a function that tells whether one is waiting.
    """
    handler = signal.signal(signal.SIGIO, signal.SIG_IGN)
    try:
        with open(path, "rb") as file:
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            yield lambda: fcntl.fcntl(file, fcntl.F_GETLEASE) != fcntl.F_WRLCK
    finally:
        signal.signal(signal.SIGIO, handler)


class Outages(ClusterTest):
    CLEAR = True

    def look_up(self, workload, *names):
        """Starts lookups that go on until assert_none_failed()."""
        process = workload.start("python3", "-SB",
                                 SOURCE / "tests/cluster/programs/lookups.py", *names)
        self.assertEqual(process.stdout.readline(), "ready\n")
        return process

    def assert_none_failed(self, *lookups):
        for process in lookups:
            process.terminate()
        self.assertEqual([finish(process)["failed"] for process in lookups], [[]] * len(lookups))

    def kill_daemon(self, host="h2"):
        """Returns when the other host's gossip has marked the node as failed."""
        other = "h1" if host == "h2" else "h2"
        failures = self.lab.log(other, 100_000).count("state=failed")
        self.addCleanup(self.start_daemon, host)
        self.lab("kill", "--daemon-only", host)
        wait_until(lambda: self.lab.log(other, 100_000).count("state=failed") > failures,
                   f"gossip misses {host}")

    def start_daemon(self, host="h2"):
        self.lab("start", host)
        wait_until(lambda: self.lab.json(host, "status", "--json")["Warnings"] == [],
                   f"{host} is back")

    def kill_data_plane(self, host="h2"):
        os.kill(int(self.lab.env(host)["DATA_PLANE"]), signal.SIGKILL)


class Names(Outages):
    def workloads(self):
        """Returns `far` on h1, and `client` on h2, which also has a neighbor on a bridge."""
        self.network("shop")
        self.lab.shoal("h2", "network", "create", "-d", "bridge", "own")
        self.addCleanup(self.lab.shoal, "h2", "network", "rm", "own")
        far = Workload(self, "h1", "far").attach("shop")
        near = Workload(self, "h2", "near").attach("own")
        self.assertEqual(near.start(*UPSTREAM).stdout.readline(), "ready\n")
        # The upstream has an address for every name. With ndots, it is not asked for Shoal's.
        client = Workload(self, "h2", "client")
        client.attach("own", "--dns", near.ip4(), "--dns-option", "ndots:1").attach("shop")
        self.assertEqual(client.resolve("unknown"), [])
        client.wait_for_name("far", [far.ip4()])
        far.wait_for_name("client", [client.ip4("shop")])
        return far, client

    def veths(self):
        return self.lab.on("h2", "ip", "-o", "link", "show", "type", "veth").stdout.count("\n")

    def ended_beacons(self):
        return self.lab.log("h1", 100_000).count("the beacons of a node have ended")

    def queries(self):
        return self.lab.json("h2", "status", "--json")["Counters"]["dns_queries_total"]

    def test_no_lookup_fails_when_the_daemon_or_the_process_is_killed(self):
        far, client = self.workloads()
        veths = self.veths()
        self.lab.on("h2", "ip", "netns", "add", "brief")
        self.lab.shoal("h2", "attach", "own", "--netns", "/run/netns/brief", "--name", "brief")
        lookups = (self.look_up(client, "far", "near", "n#.example"), self.look_up(far, "client"))
        self.kill_daemon()
        self.lab.on("h2", "ip", "netns", "del", "brief")
        wait_until(lambda: self.veths() == veths, "the resolver has released the namespace")
        self.start_daemon()
        wait_until(lambda: not client.resolve("brief"), "the ended endpoint has left DNS")
        self.assert_none_failed(*lookups)

        queries = self.queries()
        self.kill_data_plane()
        self.assert_none_failed(self.look_up(client, "far", "near", "again#.example"))
        self.assertGreater(self.queries(), queries)

    @contextmanager
    def hanging_upgrade(self):
        """Restarts h2 with another shoal-dataplane, and holds the start once the old one has ended.

        Yields the future of `lab start`.
        """
        env = self.lab.env("h2")
        prefix = self.enterContext(tempfile.TemporaryDirectory(dir=SOURCE / "build"))
        upgraded = tempfile.mkdtemp(dir=prefix)
        daemon = Path(f"/proc/{env['PID']}/exe").resolve()
        Path(prefix, "lib").symlink_to(daemon.parents[1] / "lib")
        shutil.copy(daemon, upgraded)
        Path(upgraded, "shoal").symlink_to(daemon.with_name("shoal"))
        shutil.copy(f"/proc/{env['DATA_PLANE']}/exe", f"{upgraded}/shoal-dataplane")
        with open(f"{upgraded}/shoal-dataplane", "ab") as program:
            program.write(b"\0")
        self.kill_daemon()
        self.addCleanup(self.lab, "stop", "h2")
        ended = self.ended_beacons()
        with (ThreadPoolExecutor() as pool,
              mock.patch.dict(self.lab.environment, SHOAL_BIN_DIR=upgraded),
              blocking_readers(Path(env["STATE_DIR"], "generation")) as has_reader):
            started = pool.submit(self.lab, "start", "h2")
            wait_until(lambda: has_exited(env["DATA_PLANE"]) and has_reader(),
                       "the start has ended the old process, and waits for the file")
            time.sleep(SLOW_START_SECONDS)
            self.assertEqual(self.ended_beacons(), ended)
            yield started

    def seconds_kept(self):
        """Returns how much longer the manager keeps the tasks of h2, or 0 if it does not."""
        status = self.lab.json("h1", "node", "inspect", "h2")[0]["Status"]
        until = re.search(r"kept until (\S+Z)", status.get("Message", ""))
        return datetime.fromisoformat(until[1]).timestamp() - time.time() if until else 0

    def test_the_node_is_kept_during_a_slow_start_that_replaces_the_process(self):
        far, _ = self.workloads()
        lookups = self.look_up(far, "client")
        with self.hanging_upgrade() as started:
            ended = self.ended_beacons()
        started.result()
        wait_until(lambda: self.ended_beacons() > ended, "the beacons end after the start")
        self.assert_none_failed(lookups)

    @slow
    def test_a_start_that_hangs_keeps_the_node_for_two_minutes_or_until_it_crashes(self):
        far, client = self.workloads()
        address = client.ip4("shop")
        with self.hanging_upgrade():
            wait_until(lambda: 60 < self.seconds_kept() <= 120, "the manager has the short limit")
            self.assertEqual(far.resolve("client"), [address])
            os.kill(int(self.lab.env("h2")["PID"]), signal.SIGKILL)
            far.wait_for_name("client", [])
        self.start_daemon()
        far.wait_for_name("client", [address])

    @slow
    def test_no_lookup_fails_during_restarts(self):
        far, client = self.workloads()
        gone = Workload(self, "h1", "gone").attach("shop")
        client.wait_for_name("gone", [gone.ip4()])
        lookups = (self.look_up(client, "far", "near", "n#.example"), self.look_up(far, "client"))
        for host in ("h2", "h1", "all", "h2"):
            self.lab("restart", host)
            for each in self.hosts:
                self.start_daemon(each)
        self.kill_daemon()
        gone.detach("shop")
        self.start_daemon()
        client.wait_for_name("gone", [])
        self.assert_none_failed(*lookups)

    @slow
    def test_a_worker_keeps_the_names_of_the_only_manager_until_its_host_dies(self):
        far, client = self.workloads()
        lookups = self.look_up(client, "far")
        self.kill_daemon("h1")
        self.lab("restart", "h2")
        time.sleep(ADOPT_GRACE_SECONDS + 5)  # A restarted daemon drops unconfirmed names by then.
        self.assert_none_failed(lookups)
        self.kill_data_plane("h1")
        client.wait_for_name("far", [])
        self.start_daemon("h1")
        client.wait_for_name("far", [far.ip4()])


@slow
class Tasks(Outages, ShopTest):
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab.shoal("h1", "update", "--dispatcher-heartbeat", "1s")

    def setUp(self):
        super().setUp()
        self.network("shop")
        self.who("web", "--network", "shop", "--replicas", "2", "-p", "8080:80",
                 "--stop-grace-period", "1s")
        self.assertEqual(self.running("web"), ["h1", "h2"])
        self.client1 = Workload(self, "h1", "client1").attach("shop")
        self.task = "{}.{}".format(*self.lab.shoal(
            "h1", "service", "ps", "web", "--no-trunc", "--filter", "node=h2", "--format",
            "{{.Name}} {{.ID}}").stdout.split())
        wait_until(lambda: self.client1.resolve(self.task), "h1 knows the task on h2")

    def status(self):
        return self.lab.json("h1", "node", "inspect", "h2")[0]["Status"]

    def task_ids(self):
        return sorted(self.lab.shoal("h1", "service", "ps", "-q", "web").stdout.split())

    def keep_h2(self):
        self.kill_daemon()
        wait_until(lambda: "kept until" in self.status().get("Message", ""), "h2 is kept")

    def assert_replaced(self):
        wait_until(lambda: self.running("web") == ["h1", "h1"], "the task has moved")
        wait_until(lambda: not self.client1.resolve(self.task), "the task has left DNS")
        self.assertEqual({self.asked("h1")[1][:2] for _ in range(20)}, {"h1"})

    def test_no_lookup_fails_and_no_task_starts_twice_in_five_minutes(self):
        client2 = Workload(self, "h2", "client2").attach("shop")
        client2.wait_for_name("client1", [self.client1.ip4()])
        self.client1.wait_for_name("client2", [client2.ip4()])
        tasks = self.task_ids()
        lookups = (self.look_up(client2, "web", "tasks.web", "client1", self.task),
                   self.look_up(self.client1, "client2", self.task))
        end = time.monotonic() + int(os.environ.get("SHOAL_OUTAGE_SECONDS", OUTAGE_SECONDS))
        self.keep_h2()
        status = self.status()
        while time.monotonic() < end:
            self.assertEqual(len(self.client1.resolve("tasks.web")), 2)
            time.sleep(5)
        self.assertEqual((self.status(), status["State"]), (status, "down"))
        self.assertEqual({self.asked("h1")[1][:2] for _ in range(30)}, {"h1", "h2"})
        self.start_daemon()
        wait_until(lambda: self.status()["State"] == "ready", "h2 is ready")
        self.assert_none_failed(*lookups)
        self.assertEqual(self.task_ids(), tasks)

    def test_the_node_is_shown_gets_no_tasks_and_can_be_drained(self):
        self.keep_h2()
        self.assertRegex(self.lab.shoal("h1", "node", "ls").stderr, r"kept until 2.*daemon-down")
        wait_until(lambda: "h2 (daemon-down)" in self.lab.shoal("h1", "status").stdout,
                   "the manager's status names the node")
        self.assertIn("kept until", self.lab.shoal("h1", "doctor", check=False).stdout)
        self.who("new", "--replicas", "2", "--stop-grace-period", "1s")
        self.assertEqual(self.running("new"), ["h1", "h1"])
        self.addCleanup(self.lab.shoal, "h1", "node", "activate", "h2")
        self.lab.shoal("h1", "node", "drain", "h2")
        self.assert_replaced()

    def test_an_update_does_not_wait_for_the_node(self):
        self.keep_h2()
        self.lab.shoal("h1", "service", "update", "--force", "web")
        self.assert_replaced()

    def test_the_tasks_move_when_the_host_dies(self):
        self.keep_h2()
        self.kill_data_plane()
        self.assert_replaced()
        self.assertEqual(self.status()["Message"], "no heartbeat")

    def test_with_force_the_node_can_be_removed(self):
        """This case runs last, because h2 stays outside the cluster."""
        self.lab("kill", "--daemon-only", "h2")
        wait_until(lambda: "kept until" in self.status().get("Message", ""), "h2 is kept")
        self.lab.shoal("h1", "node", "rm", "--force", "h2")
        self.assert_replaced()
        self.lab("start", "h2")
        self.lab.shoal("h2", "leave", "--force")


if __name__ == "__main__":
    main()
