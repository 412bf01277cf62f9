#!/usr/bin/env python3
"""Beside 0.4.0 nodes, each rule for ended, doubtful and extra tasks either works or is off."""
import time

from releases import BIN, RELEASES
from lab import main, wait_until
from advice import warnings
from failures_upgrade_test import PATIENCE, SLEEPER, MixedCluster

QUIET_SECONDS = 8  # With a heartbeat of one second, the managers have acted by then.


class ServingCluster(MixedCluster):
    RELEASE = RELEASES[3]

    def start_web(self) -> None:
        self.start()
        self.service("web", "--replicas", len(self.hosts), *SLEEPER, command=["1000"])
        self.assertEqual(self.running("web"), list(self.hosts))

    def tasks_on(self, host: str, service: str) -> list[str]:
        return self.lab.shoal(host, "ps", "-q", "--filter", f"name={service}").stdout.split()

    def end_held_tasks(self) -> None:
        """The last three hosts fall silent, and return without their tasks of `web`."""
        away = self.hosts[-3:]
        for host in away:
            self.lab("cut", host)
        wait_until(lambda: len(self.running("web")) == len(self.hosts) + 3, "extra tasks", PATIENCE)
        for host in away:
            self.lab.shoal(host, "kill", *self.tasks_on(host, "web"))
        self.lab("heal")
        self.setUp()


class OldWorkers(ServingCluster):
    def check_scheduled_run(self) -> None:
        month = (time.gmtime().tm_mon + 5) % 12 + 1
        self.shoal("service", "create", "--name", "dump", "-d", "--no-resolve-image", "--mode",
                   "replicated-job", "-l", f"shoal.schedule=0 0 1 {month} *", "--constraint",
                   "node.role==worker", *SLEEPER, "shop", "1000")
        self.shoal("service", "update", "-d", "--no-resolve-image", "--force", "dump")
        [host] = wait_until(lambda: self.running("dump"), "the job runs")
        self.lab("cut", host)
        wait_until(lambda: host not in self.running("agent"), f"{host} is given up")
        time.sleep(QUIET_SECONDS)
        self.assertEqual([each for each in self.hosts if self.tasks_on(each, "dump")], [host])
        self.lab("heal")
        self.setUp()

    def test_the_leaders_rules_work(self) -> None:
        self.start_web()
        with self.subTest("replicas move back to old nodes"):
            self.end_held_tasks()
            wait_until(lambda: self.running("web") == list(self.hosts), "the spread", PATIENCE)
        with self.subTest("a scale-down gives up the task of an old node without a session"):
            self.lab("cut", "h1", "h2")
            wait_until(lambda: "it still gossips" in self.message("h2"), "h2 is cut off")
            self.shoal("service", "scale", "-d", "web=3")
            wait_until(lambda: self.running("web") == ["h1", "h3", "h4"], "h2 loses its task")
            self.lab("heal")
            self.setUp()
        with self.subTest("a scheduled run on a silent old node is not repeated"):
            self.check_scheduled_run()


class OldManager(ServingCluster):
    HOSTS = 5
    MANAGERS = 2

    def test_the_rules_that_need_all_managers_are_off(self) -> None:
        self.start_web()
        self.replace_daemon("h5", BIN)
        self.setUp()
        with self.subTest("a new worker keeps its tasks, whichever manager it cannot reach"):
            before = self.containers()
            for manager in ("h1", "h2"):
                self.lab("cut", manager, "h5")
                time.sleep(3 * QUIET_SECONDS)
                self.assertNotIn("node-cloned", warnings(self.lab, manager))
                self.lab("heal")
                self.setUp()
            self.assertEqual(self.containers(), before)
        with self.subTest("extra tasks stay"):
            self.end_held_tasks()
            wait_until(lambda: len(self.running("web")) == self.HOSTS, "the ends are reported")
            time.sleep(QUIET_SECONDS)
            self.assertEqual(set(self.running("web")), {"h1", "h2"})
        with self.subTest("old nodes ignore the withdrawal of a task"):
            self.lab("stop", "h2")
            self.lab.shoal("h5", "kill", *self.tasks_on("h5", "agent"))
            time.sleep(QUIET_SECONDS)
            counters = self.lab.json("h3", "status", "--json")["Counters"]
            self.assertEqual(counters["worker_bad_records_total"], 0)
            self.lab("start", "h2")
            wait_until(lambda: self.tasks_on("h5", "agent"), "the task is replaced", PATIENCE)


if __name__ == "__main__":
    main()
