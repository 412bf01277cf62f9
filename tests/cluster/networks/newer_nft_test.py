#!/usr/bin/env python3
"""Shoal keeps working where a newer nft has written sets, on the host and in a task."""
import sys
from pathlib import Path

import search_path  # noqa: F401
from containers import missing
from lab import SKIPPED, main, run, wait_until
from shop import ShopTest

TOOL = Path(__file__).resolve().parents[1] / "programs/newer_nft.py"


class NewerNft(ShopTest):
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.host_netns = cls.lab.env("h1")["NETNS"]

    def newer_sets(self, netns, verb, *tables):
        return run("nsenter", f"--net={netns}", sys.executable, "-B", TOOL, verb, *tables,
                   check=verb == "add").returncode == 0

    def assert_repaired(self, netns, table):
        self.newer_sets(netns, "add", table)
        wait_until(lambda: not self.newer_sets(netns, "has", table), f"{table} is rewritten",
                   deadline=90)

    def test_ports_vips_dns_and_repair_work_also_after_a_restart(self):
        self.newer_sets(self.host_netns, "add", "other", "shoal-user")
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--opt", "encrypted", "shop")
        self.who("web", "--network", "shop", "-p", "8080:80", "--stop-grace-period", "1s",
                 "-p", "mode=host,published=8081,target=80")
        task = self.lab.shoal("h1", "ps", "-q").stdout.strip()
        pid = self.lab.shoal("h1", "inspect", "--format", "{{.State.Pid}}", task).stdout.strip()
        task_netns = f"/proc/{pid}/ns/net"
        self.newer_sets(task_netns, "add", "other")

        def assert_serves():
            for port in (8080, 8081):
                wait_until(lambda p=port: self.fetch("h1", p).endswith(" h1-1"), f"{port} answers")
            by_name = self.lab.shoal("h1", "exec", task, "wget", "-qO-", "http://web")
            self.assertTrue(by_name.stdout.endswith(" h1-1"), by_name.stdout)

        assert_serves()
        self.lab("restart", "h1")
        assert_serves()
        for table in ("shoal", "shoal-ports", "shoal-encrypted", "shoal-ingress"):
            self.assert_repaired(self.host_netns, table)
        for table in ("shoal-vip", "shoal-ingress"):
            self.assert_repaired(task_netns, table)
        assert_serves()
        self.assertTrue(self.newer_sets(self.host_netns, "has", "other", "shoal-user"))
        self.assertTrue(self.newer_sets(task_netns, "has", "other"))


if __name__ == "__main__":
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    main()
