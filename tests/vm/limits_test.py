#!/usr/bin/env python3
"""Kernel limits. The machines boot with the kernel's defaults, which the lab's host may lack."""
import json
import re
from pathlib import Path

from machines import COMMAND_SECONDS, SOURCE, MachineTest, main, wait_until

NEIGHBORS = "net.{}.neigh.default.gc_thresh3"
DEFAULTS = {NEIGHBORS.format("ipv4"): 1024, NEIGHBORS.format("ipv6"): 1024,
            "net.core.netdev_max_backlog": 1000, "fs.inotify.max_user_instances": 128}
ENDPOINTS = 40  # they need 1,560 neighbor entries


class Limits(MachineTest):
    def sysctl(self, name, value=None):
        path = "/proc/sys/" + name.replace(".", "/")
        if value is not None:
            self.lab.on("h1", "sh", "-c", f"echo {value} >{path}")
        return int(self.lab.on("h1", "cat", path).stdout)

    def warns(self, text):
        return text in self.lab.shoal("h1", "status").stdout

    def test_the_machines_boot_with_default_limits_and_the_daemon_raises_them(self):
        log = Path(self.lab.env("h1")["LOG"]).read_text()
        found = dict(reversed(re.findall(r"raised a kernel limit sysctl=(\S+) old=(\d+)", log)))
        self.assertEqual({name: int(found[name]) for name in DEFAULTS}, DEFAULTS)
        self.assertEqual(self.sysctl(NEIGHBORS.format("ipv6")), 65536)
        self.assertEqual(self.lab.on("h1", "sh", "-c", "ulimit -Hn").stdout, "4096\n")

    def test_a_higher_limit_is_never_lowered(self):
        name = NEIGHBORS.format("ipv4")
        self.addCleanup(self.sysctl, name, self.sysctl(name))
        self.sysctl(name, 100_000)
        self.lab("restart", "h1")
        self.assertEqual(self.sysctl(name), 100_000)

    def test_many_endpoints_lose_no_packets_and_a_small_table_is_reported(self):
        self.network("mesh", "--internal", "--opt", "encrypted=false")
        done = self.lab.on("h1", "python3", "-B", SOURCE / "tests/vm/full_mesh.py", "mesh",
                           ENDPOINTS, timeout=2 * COMMAND_SECONDS)
        result = json.loads(done.stdout)
        self.assertEqual(result["received"], ENDPOINTS * (ENDPOINTS - 1))
        self.assertNotIn("neighbor table", result["status"])
        self.assertIn("neighbor table is limited to 1024", result["status_with_default_limit"])
        wait_until(lambda: not self.warns("neighbor table"), "the warning clears", COMMAND_SECONDS)


if __name__ == "__main__":
    main()
