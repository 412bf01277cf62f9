#!/usr/bin/env python3
"""What only machines can do: snapshots, a wrong clock, a full disk, and a disk under /root.

The steps see each effect, and its end, from inside a container.
"""
import json
import time

from outer import SLOW_SECONDS, Machines, OuterTest, main

HOSTS = ("h1", "h2")
SERVE = "echo saved >/memory/page; exec httpd -f -h /memory"
CLOCK_TOLERANCE = 5  # seconds; a machine's clock starts from an RTC, on a busy host


class State(OuterTest):
    def inside(self, host, script, check=True):
        return self.vm.shoal(host, "exec", f"on-{host}", "sh", "-c", script, check=check)

    def faults(self):
        return [" ".join(fault.values()).strip()
                for fault in json.loads(self.vm("status", "--json").stdout)["Faults"]]

    def page(self):
        return self.inside("h1", "wget -qO- http://on-h2/page").stdout

    def assert_clock(self, offset):
        before = time.time()
        seen = int(self.inside("h2", "date +%s").stdout) - offset
        self.assertTrue(before - CLOCK_TOLERANCE <= seen <= time.time() + CLOCK_TOLERANCE,
                        f"{seen - before:.0f} s off")

    def timed(self, *command):
        begun = time.monotonic()
        self.vm(*command, timeout=SLOW_SECONDS)
        print(f"  {command[0]}: {time.monotonic() - begun:.1f} s", flush=True)

    def step_up(self):
        self.timed("up", len(HOSTS))
        self.vm("wait")
        self.vm.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "net")
        for host in HOSTS:
            self.vm.shoal(host, "run", "-d", "--name", f"on-{host}", "--network", "net", "-v",
                          "data:/data", "--tmpfs", "/memory", "busybox", "sh", "-c", SERVE)
        self.wait(lambda: self.page() == "saved\n", "the overlay works")

    def step_the_cpu_is_current(self):
        self.assertRegex(self.vm.on("h1", "/lib64/ld-linux-x86-64.so.2", "--help").stdout,
                         r"x86-64-v3 \(supported.*\n.*x86-64-v2 \(supported")

    def step_restore(self):
        self.timed("snapshot", "first")
        self.assertIn("--rm first", self.refused("snapshot", "first"))
        self.inside("h2", "echo later >/memory/page; touch /data/later; sync")
        self.vm.shoal("h1", "network", "create", "-d", "overlay", "later")
        self.assertEqual(self.page(), "later\n")
        for line in "clock h2 +1h", "cut h1", "pause h2", "power h1 off":
            self.vm(*line.split())
        self.timed("restore", "first")
        self.timed("wait")
        self.assertEqual(self.faults(), [])
        self.wait(lambda: self.page() == "saved\n", "the overlay works again")
        self.assertEqual(self.inside("h2", "ls /data").stdout, "")
        self.assertNotIn("later", self.vm.shoal("h1", "network", "ls").stdout)
        self.assert_clock(0)
        for host in HOSTS:
            status = self.vm.json(host, "status", "--json")
            self.assertNotRegex(str([status["Health"], status["Warnings"]]) + self.vm.log(host, 0),
                                "(?i)clone|roll(ed )?back|recovering|lost (its )?state")

    def step_clock(self):
        for offset, seconds in ("+30m", 1800), ("-90s", -90):
            self.vm("clock", "h2", offset)
            self.assert_clock(seconds)
        self.assertEqual(self.faults(), ["clock h2 -90s"])

    def step_full_disk(self):
        self.vm("disk", "h2", "fill")
        self.vm("disk", "h2", "fill")
        self.assertEqual(self.faults(), ["clock h2 -90s", "disk-full h2"])
        self.assertIn("No space left", self.inside("h2", "echo x >/data/new", check=False).stderr)

    def step_a_snapshot_keeps_its_faults(self):
        self.vm("cut", "h1", "--one-way")
        self.vm("snapshot", "faulty")
        self.vm("heal")
        self.vm("clock", "all", "reset")
        self.vm("restore", "faulty")
        self.assertEqual(self.faults(), ["cut-one-way h1 h2", "clock h2 -90s", "disk-full h2"])
        self.assert_clock(-90)
        self.vm("snapshot", "--rm", "faulty")
        self.assertEqual(self.vm("snapshot").stdout, "first\n")

    def step_the_faults_end(self):
        self.vm("heal")
        self.vm("clock", "all", "reset")
        self.vm("pause", "h2")
        self.vm("disk", "all", "free")  # The paused machine catches up.
        self.assertIn("resume h2", self.refused("snapshot", "paused"))
        self.vm("resume", "h2")
        self.assertEqual(self.faults(), [])
        self.assert_clock(0)
        self.inside("h2", "echo x >/data/new")
        self.wait(lambda: self.page() == "saved\n", "the overlay works again")

    def step_a_second_cluster(self):
        other = Machines(self.vm.name + "b")
        other.guard()
        try:
            other("up", 1, "--no-join", timeout=SLOW_SECONDS)
            other("snapshot", "alone")
            other("up", 2, "--no-join", timeout=SLOW_SECONDS)
            other("restore", "alone")
            other("cut", "h1")
            self.assertEqual(len(json.loads(other("status", "--json").stdout)["Hosts"]), 1)
        finally:
            other.down()
        self.assertEqual((self.faults(), self.page()), ([], "saved\n"))

    def step_root_survives_a_power_cut(self):
        (self.files / "note").write_text("kept\n")
        self.vm("cp", self.files / "note", "h2:")
        self.vm("power", "h2", "off")
        self.vm("power", "h2", "on", timeout=SLOW_SECONDS)
        self.assertEqual(self.vm.paste("h2", "cat note"), "kept\n")
        for line in "disk h2 fill", "clock h2 +1d", "pause h2":  # `down` must cope with these.
            self.vm(*line.split())

    def test_snapshots_clocks_and_disks(self):
        self.run_steps(self.step_up, self.step_the_cpu_is_current, self.step_restore,
                       self.step_clock, self.step_full_disk, self.step_a_snapshot_keeps_its_faults,
                       self.step_the_faults_end, self.step_a_second_cluster,
                       self.step_root_survives_a_power_cut, self.step_down_leaves_nothing)


if __name__ == "__main__":
    main()
