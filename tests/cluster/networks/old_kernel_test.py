#!/usr/bin/env python3
"""The routing mesh in a cluster where one node's kernel lacks the nftables egress hook."""
import os
import sys
from pathlib import Path

import search_path  # noqa: F401
from containers import missing
from lab import SKIPPED, Lab, main, wait_until
from shop import ShopTest

OLD = "h3"
NOTICE = "the routing mesh uses policy routing instead"


class OldKernel(ShopTest):
    CLEAR = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        # The library is built from tests/netns/no_egress_hook.cc.
        programs = Path(cls.lab.on(OLD, "sh", "-c", "command -v shoald").stdout.strip()).parent
        library = programs / "no_egress_hook.so"
        assert library.exists(), f"{library} is not built"
        cls.old_lab = Lab(cls.lab.name)
        cls.old_lab.environment.update(
            LD_PRELOAD=str(library),
            ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
        cls.old_lab("restart", OLD)

    def test_only_the_old_node_logs_the_fallback(self):
        for host in self.hosts:
            log = Path(self.lab.env(host)["LOG"]).read_text()
            self.assertEqual(NOTICE in log, host == OLD, host)

    def test_a_task_on_the_old_node_answers_through_every_node_after_a_restart_too(self):
        self.who("web", "-p", "8080:80", "--constraint", f"node.hostname=={OLD}")
        self.assert_answers_everywhere(f"{OLD}-1")
        self.old_lab("stop", OLD)
        try:
            self.assertEqual(self.asked(OLD), (self.client, f"{OLD}-1"))
        finally:
            self.old_lab("start", OLD)
        self.assert_answers_everywhere(f"{OLD}-1")
        wait_until(lambda: "routing mesh" not in self.lab.shoal(OLD, "status").stdout,
                   f"{OLD} has no warning about the routing mesh")

    def test_the_old_node_forwards_to_a_task_on_another_node(self):
        self.who("web", "-p", "8080:80", "--constraint", "node.hostname==h2")
        self.assert_answers_everywhere("h2-1")

    def test_a_global_service_gains_a_port(self):
        self.who("web", "--mode", "global", "--stop-grace-period", "1s", "--update-monitor", "1s",
                 "--update-parallelism", "0")
        self.lab.shoal("h1", "service", "update", "--publish-add", "8080:80", "web")
        self.assertEqual(self.running("web"), self.hosts)
        for host in self.hosts:
            wait_until(lambda h=host: self.answering_nodes(h) == set(self.hosts),
                       f"{host} forwards to the tasks of all nodes")

    def answering_nodes(self, host):
        return {self.asked(host)[1].split("-")[0] for _ in range(15)}

    def assert_answers_everywhere(self, task):
        for host in self.hosts:
            wait_until(lambda h=host: self.asked(h) == (self.client, task),
                       f"{task} answers through {host} and sees the client's address")


if __name__ == "__main__":
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    main()
