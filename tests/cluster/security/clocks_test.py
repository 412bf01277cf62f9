#!/usr/bin/env python3
"""Certificates when hosts were switched off for months, and when clocks are wrong or jump."""
import re
import time

import search_path  # noqa: F401
from autolock_test import KEY
from clocks import DAY, HOUR
from lab import main, run, slow, wait_until
from pki import DATE, ClockTest
from workload import Workload

BOTH_TIMES = f"{DATE}.*{DATE}"
RECONNECT_SECONDS = 1


class SwitchedOff(ClockTest):
    """Certificates last 90 days, and the grace period is 365 days."""
    HOSTS = 5
    MANAGERS = 3
    days = 0

    def let_pass(self, days):
        type(self).days += days
        self.clocks.set(self.days * DAY)

    def wait_until_down(self, host):
        wait_until(lambda: self.statuses()[host] == "Down", f"{host} is down")

    def rejoin(self, host):
        self.lab.shoal(host, "leave", "--force")
        self.join(host)

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab.shoal("h1", "update", "--dispatcher-heartbeat", "1s")

    def test_all_nodes_come_back_with_the_roles_that_they_have_now(self):
        self.network("shop")
        self.lab("stop", "h5")
        self.assertIn("becomes a manager when it returns",
                      self.lab.shoal("h1", "node", "promote", "h5").stderr)
        self.lab("stop", "all")
        self.let_pass(200)
        self.lab("start", "all")
        self.wait_until_well()
        wait_until(lambda: self.lab.json("h5", "raft", "status", "--json")["Voters"] == 4,
                   "h5 has become a manager")
        web = Workload(self, "h1", "web").attach("shop")
        Workload(self, "h4", "client").attach("shop").wait_to_reach(web.ip4())

        self.lab("stop", "h5")
        self.lab.shoal("h1", "node", "demote", "h5")
        self.let_pass(200)
        self.lab("start", "h5")
        wait_until(lambda: "shoal-worker" in run(
            "openssl", "x509", "-noout", "-subject", "-in", self.state("h5") / "node.crt").stdout,
            "h5 has a worker's certificate")
        self.wait_until_well()

    @slow
    def test_a_worker_needs_its_membership_and_the_grace_period(self):
        for host in ("h4", "h5"):
            self.lab("stop", host)
        for host in ("h4", "h5"):
            self.wait_until_down(host)
        self.lab.shoal("h1", "node", "rm", "h5")
        self.let_pass(500)
        # The other managers have renewed, and their only warning repeats the leader's about h4.
        for host in ("h2", "h3"):
            wait_until(lambda h=host: self.warnings(h) == {
                "other-nodes": "other nodes have warnings: h1 (node-certificate-expired): "
                               "see `shoal node ls`"}, f"{host} has only that warning", deadline=60)
        wait_until(lambda: re.search(f"node h4 is down, and its certificate expired at {DATE}",
                                     self.lab.shoal("h2", "node", "ls").stderr),
                   "the managers warn about h4")
        for host in ("h4", "h5"):
            self.lab("start", host)
        self.assertRegex(self.warning("h4", "certificate-expired"), f"expired at {BOTH_TIMES}")
        for host, words in (("h4", f"grace period.*{BOTH_TIMES}.*--cert-grace"),
                            ("h5", "was removed.*shoal leave --force")):
            wait_until(lambda h=host, w=words: re.search(
                w, self.warnings(h).get("certificate-renewal-failed", "")), f"{host} says {words}")
        self.lab.shoal("h2", "update", "--cert-grace", "24000h")
        self.addCleanup(self.lab.shoal, "h2", "update", "--cert-grace", "8760h")
        self.wait_until_well("h4")
        self.assertIn("certificate-expired", self.warnings("h5"))
        self.rejoin("h5")
        self.wait_until_well()

    def test_renewal_follows_steps_of_the_clock_in_both_directions(self):
        # The first step is like a suspend: the certificates are due, but still valid.
        for days in (80, 1000, -1000):
            before = {host: self.certificate(host) for host in self.hosts}
            self.let_pass(days)
            for host in self.hosts:
                wait_until(lambda h=host: self.certificate(h) != before[h],
                           f"{host} has renewed after a step of {days} days")
            self.wait_until_well()
        self.lab("restart", "all")
        self.wait_until_well()

    @slow
    def test_a_node_with_a_wrong_clock_says_so_and_recovers(self):
        for host, days in (("h4", 200), ("h4", -200), ("h3", -200)):
            with self.subTest(host=host, days=days):
                self.clocks.set((self.days + days) * DAY, host)
                self.lab("restart", host)
                text = self.warning(host, "clock-skew")
                self.assertRegex(text, f"this host's clock read {BOTH_TIMES}")
                if host == "h3":
                    # Raft refuses the certificate that h3 gave itself, and the leader says why.
                    wait_until(lambda: re.search(
                        f"clock of the manager at {self.port(host)} read {DATE}",
                        self.lab.shoal("h1", "node", "ls").stderr), "the leader warns too")
                    # By now h3 may also have compared its clock with a second manager's.
                    health = self.lab.json(host, "status", "--json")["Health"]
                    self.assertIn(text, [f"{each['Cause']}: {each['Remedy']}" for each in health])
                self.clocks.set(self.days * DAY, host)
                self.wait_until_well()


class OneManager(ClockTest):
    HOSTS = 2
    JOIN = False

    def init(self, *flags):
        self.clocks.set(0)
        self.addCleanup(self.lab.shoal, "h1", "leave", "--force")
        return self.lab.shoal("h1", "init", "--advertise-addr", self.port("h1"), *flags).stdout

    def add_worker(self):
        self.join("h2")
        self.addCleanup(self.lab.shoal, "h2", "leave", "--force")

    def test_a_join_with_a_wrong_clock_names_both_times_and_leaves_no_node(self):
        self.init()
        for days in (-2, 200, 9000):
            with self.subTest(days=days):
                self.clocks.set(days * DAY, "h2")
                refused = self.join("h2", check=False)
                self.assertNotEqual(refused.returncode, 0)
                self.assertRegex(refused.stderr, f"clock read {BOTH_TIMES}")
        self.assertEqual(list(self.statuses()), ["h1"])
        self.clocks.set(0)
        self.add_worker()

    @slow
    def test_a_worker_still_reconnects_after_its_clock_was_set_back(self):
        self.init()
        self.add_worker()
        self.lab("stop", "h1")
        self.warning("h2", "no-manager")
        # The step comes while gRPC waits for its next connection attempt.
        self.clocks.set(-HOUR / 2, "h2")
        time.sleep(2 * RECONNECT_SECONDS)
        self.lab("start", "h1")
        self.wait_until_well()

    @slow
    def test_a_locked_manager_renews_after_it_is_unlocked(self):
        key = KEY.search(self.init("--autolock")).group()
        self.add_worker()
        self.lab("stop", "all")
        self.clocks.set(100 * DAY)
        self.lab("start", "all")
        for host in self.hosts:
            self.assertRegex(self.warning(host, "certificate-expired"), BOTH_TIMES)
        self.unlock("h1", key)
        self.wait_until_well()

    @slow
    def test_a_cluster_that_was_created_under_a_wrong_clock_survives_the_correction(self):
        for seconds in (3000 * DAY, 400 * DAY - time.time()):
            with self.subTest(seconds=seconds):
                self.clocks.set(seconds)
                self.lab.shoal("h1", "init", "--advertise-addr", self.port("h1"))
                self.addCleanup(self.lab.shoal, "h1", "leave", "--force")
                self.add_worker()
                before = self.certificate("h2")
                self.clocks.set(0)
                wait_until(lambda: self.certificate("h2") != before, "h2 has renewed")
                self.lab("restart", "all")
                self.wait_until_well()
            self.doCleanups()


if __name__ == "__main__":
    main()
