#!/usr/bin/env python3
"""Bulk data between nodes uses a distant link about as well as plain TCP, and takes the best path.

The benchmark `streams` measures the ratios.
"""
import contextlib
import json

import search_path  # noqa: F401
from containers import ContainerdTest, main
from distant_link import SIZE, DistantLink
from path_faults import PathFaults

# One chunk for each round trip takes more than 10 seconds.
MAX_RATIO, SETUP_SECONDS = 3, 2


class BulkData(ContainerdTest):
    HOSTS = 3

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        stack = cls.enterClassContext(contextlib.ExitStack())
        cls.link = DistantLink(cls.lab, cls.hosts, cls.files, stack)

    def test_each_transfer_keeps_up_with_plain_tcp(self):
        link = self.link
        for transfer in (link.port_forward, link.exec_output, link.exec_input, link.container_logs,
                         link.service_logs, link.move):
            with self.subTest(transfer.__name__):
                self.assertLess(transfer(), MAX_RATIO * link.plain_tcp() + SETUP_SECONDS)
        self.assertNotIn("Down", self.lab.shoal("h1", "node", "ls").stdout)

    def bytes_through_the_manager(self):
        """Moves a volume from h2 to h3, and returns the bytes that h1 has received meanwhile."""
        def received():
            shown = self.lab.on("h1", "ip", "-j", "-s", "link", "show", "eth0").stdout
            return json.loads(shown)[0]["stats64"]["rx"]["bytes"]
        name = self.link.volume("h2", SIZE, "h3")
        before = received()
        self.lab.shoal("h1", "service", "move", name, "h3")
        count = received() - before
        self.link.expect_dump(name, "h3")
        return count

    def test_a_move_goes_from_worker_to_worker(self):
        self.assertLess(self.bytes_through_the_manager(), SIZE // 8)

    def test_a_move_passes_a_manager_if_its_target_accepts_no_connection(self):
        with PathFaults(self.lab).on_host("h3", "input", "tcp dport 7946 drop"):
            self.assertGreater(self.bytes_through_the_manager(), SIZE)


if __name__ == "__main__":
    main()
