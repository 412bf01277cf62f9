#!/usr/bin/env python3
"""Workloads that keep restarting, and nodes with a full disk, are never called healthy."""
import json
import re

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import Refused, slow, wait_until

STATE = "/var/lib/shoal"


class Unhealthy(ContainerdTest):
    """h1 is the manager. The state directory of h2 is a small file system of its own."""
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab("stop", "h2")
        cls.lab.on("h2", "sh", "-ec",
                   "mkdir /run/disk; mount -t tmpfs -o size=4m,nr_inodes=400 small /run/disk; "
                   f"cp -a {STATE}/. /run/disk; mount --bind /run/disk {STATE}")
        cls.lab("start", "h2")
        root_file_system(cls.files / "busybox.tar")
        for host in cls.hosts:
            cls.lab.shoal(host, "import", cls.files / "busybox.tar", "busybox")

    def create(self, name, flags, *command):
        self.lab.shoal("h1", "service", "create", "--detach", "--name", name, "--no-resolve-image",
                       "--stop-grace-period", "0s", *flags.split(), "busybox", *command)
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", name)

    def tasks(self, name, state):
        """Returns the node of each task in that state."""
        lines = self.lab.shoal("h1", "service", "ps", name, "--format",
                               "{{.Node}} {{.CurrentState}}").stdout.splitlines()
        return sorted(line.split()[0] for line in lines if f" {state} " in line)

    def problems(self):
        """Returns doctor's errors and warnings about workloads, by the workload's name."""
        report = json.loads(self.lab.shoal("h1", "doctor", "--json", check=False).stdout)
        return {name[1]: each for each in report["Findings"] if each["Severity"] != "note"
                and (name := re.search('"(.*?)"', each["Summary"]))}

    def expect(self, **codes):
        def found():
            problems = self.problems()
            if {name: each["Code"] for name, each in problems.items()} != codes:
                raise Refused(problems)
            return [problems]
        return wait_until(found, f"doctor finds {codes}", 90)[0]

    def status_message(self):
        node, = self.lab.json("h1", "node", "inspect", "h2")
        return node["Status"].get("Message", "")

    def fill(self, script, words):
        self.lab.on("h2", "sh", "-c", f"mkdir {STATE}/filler && cd {STATE}/filler && {script}",
                    check=False)
        self.addCleanup(self.free)
        wait_until(lambda: words in self.lab.shoal("h1", "node", "ls").stderr, "node ls warns")
        wait_until(lambda: "disk is full" in self.status_message(), "the scheduler knows")

    def free(self):
        self.lab.on("h2", "rm", "-rf", f"{STATE}/filler")
        wait_until(lambda: not self.status_message(), "the warning clears")

    def test_one_tag_with_two_images_and_its_remedy(self):
        def release(host, number):
            self.lab.shoal(host, "import", "-c", f"ENV RELEASE={number}",
                           self.files / "busybox.tar", "app")

        def releases():
            listed = {host: self.lab.shoal(host, "ps", "-q", "-f", "name=split").stdout.split()
                      for host in self.hosts}
            return [self.lab.shoal(host, "exec", each, "sh", "-c", "echo $RELEASE").stdout.strip()
                    for host in self.hosts for each in listed[host]]

        release("h1", 2)
        release("h2", 1)
        self.lab.shoal("h1", "service", "create", "--quiet", "--name", "split", "--mode", "global",
                       "--no-resolve-image", "--stop-grace-period", "0s", "--update-monitor", "0s",
                       "app", "sleep", "3600")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "split")
        self.assertEqual(releases(), ["2", "1"])
        # Each host has imported busybox by itself, so only the IDs of these images differ.
        self.create("equal", "--mode global", "sleep", "3600")
        wait_until(lambda: self.tasks("equal", "Running") == self.hosts, "both tasks run")
        finding = self.expect(split="task-images-differ")["split"]
        self.assertEqual(finding["Nodes"], ["h1", "h2"])
        self.lab.on("h1", "sh", "-c", re.findall("`(.*?)`", finding["Remedy"])[-1])
        wait_until(lambda: releases() == ["2", "2"], "both tasks run the manager's image")
        self.expect()

    def test_a_full_disk_is_a_warning_and_keeps_new_tasks_away(self):
        self.create("old", "--constraint node.hostname==h2", "sleep", "3600")
        wait_until(lambda: self.tasks("old", "Running") == ["h2"], "a task runs on h2")
        self.fill("head -c 8m /dev/zero >zeros", "little or no free space")
        self.assertIn("disk-full", [each["Code"] for each
                                    in self.lab.json("h2", "status", "--json")["Health"]])
        self.create("new", "--replicas 2", "sleep", "3600")
        wait_until(lambda: self.tasks("new", "Running") == ["h1", "h1"], "both tasks run on h1")
        self.assertEqual(self.tasks("old", "Running"), ["h2"])
        self.free()
        self.lab.shoal("h1", "service", "scale", "--detach", "new=3")
        wait_until(lambda: self.tasks("new", "Running") == ["h1", "h1", "h2"], "h2 is used again")

    @slow
    def test_a_full_inode_table_is_a_warning_and_one_finding(self):
        self.fill("seq 400 | xargs touch", "few or no free inodes")
        report = json.loads(self.lab.shoal("h2", "doctor", "--json", check=False).stdout)
        self.assertEqual([each["Code"] for each in report["Findings"]
                          if "inodes" in each["Summary"]], ["disk-full"])
        self.create("bound", "--constraint node.hostname==h2", "sleep", "3600")
        wait_until(lambda: "h2" in self.lab.shoal("h1", "service", "ps", "bound", "--format",
                                                  "{{.Node}}").stdout,
                   "h2 gets the task that no other node can take")

    def run_container(self, host, name, flags, script):
        self.lab.shoal(host, "run", "-d", "--name", name, "--network", "none", *flags.split(),
                       "busybox", "sh", "-c", script)
        self.addCleanup(self.lab.shoal, host, "rm", "-f", name)

    def test_a_server_that_forks_and_a_restarting_container_are_named(self):
        self.create("forks", "", "httpd", "-h", "/www")
        self.run_container("h2", "looping", "--restart always", "exit 3")
        problems = self.expect(forks="task-exiting", looping="container-restarting")
        self.assertEqual(problems["looping"]["Nodes"], ["h2"])
        self.assertRegex(problems["looping"]["Evidence"][0], "exit code was 3|is running")
        wait_until(lambda: "exit code was 3" in str(self.problems().get("looping")),
                   "doctor names the exit code between two runs")

    @slow
    def test_slow_crash_loops_are_named_while_they_run(self):
        self.create("late", "--restart-delay 1s", "sh", "-c", "sleep 11; exit 1")
        self.run_container("h1", "later", "--restart always", "sleep 11; exit 1")
        wait_until(lambda: len(self.tasks("late", "Failed")) >= 3 and self.tasks("late", "Running"),
                   "the fourth task runs", 120)
        self.assertEqual({name: each["Code"] for name, each in self.problems().items()},
                         {"late": "task-failing", "later": "container-restarting"})

    @slow
    def test_health_checks_that_never_pass_are_named(self):
        check = "--health-cmd false --health-interval 1s --health-retries 1"
        self.create("starting", f"{check} --health-start-period 1h", "sleep", "3600")
        self.run_container("h1", "sick", check, "sleep 3600")
        problems = self.expect(starting="task-waiting", sick="container-unhealthy")
        self.assertIn("health check", problems["starting"]["Evidence"][0])

    @slow
    def test_the_remedy_for_a_slot_that_the_restart_policy_leaves_empty(self):
        self.lab.shoal("h1", "node", "update", "--availability", "pause", "h1")
        self.create("once", "--restart-condition none", "sleep", "3600")
        wait_until(lambda: self.tasks("once", "Running") == ["h2"], "the task runs on h2")
        self.lab.shoal("h1", "node", "update", "--availability", "active", "h1")
        self.lab.shoal("h1", "node", "update", "--availability", "drain", "h2")
        self.addCleanup(self.lab.shoal, "h1", "node", "update", "--availability", "active", "h2")
        remedy = self.expect(once="task-waiting")["once"]["Remedy"]
        self.lab.on("h1", "sh", "-c", re.findall("`(.*?)`", remedy)[-1])
        wait_until(lambda: self.tasks("once", "Running") == ["h1"], "a task runs on h1")
        self.expect()


if __name__ == "__main__":
    main()
