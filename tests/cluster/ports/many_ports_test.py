#!/usr/bin/env python3
"""An endpoint may publish thousands of ports without slowing the daemon or locking clients out."""
import contextlib
import socket

import search_path  # noqa: F401
from lab import ClusterTest, main
from workload import Workload


class ManyPorts(ClusterTest):
    HOSTS = 1
    JOIN = False

    def test_the_daemon_still_accepts_connections(self):
        # Each port holds three descriptors: IPv4, [::1], and the relay's copy.
        web = Workload(self, "h1", "web").attach("bridge", "-p", "10000-12999:10000-12999")
        path = self.lab.env("h1")["SOCKET"]
        with contextlib.ExitStack() as stack:
            # Idle connections fill the few low descriptor numbers that were freed meanwhile.
            for _ in range(100):
                idle = stack.enter_context(socket.socket(socket.AF_UNIX))
                idle.connect(path)
            self.assertEqual(self.lab.endpoint_names("h1", "bridge"), ["web"])
        web.serve("echo", 12999)
        client = Workload(self, "h1", "client").attach("bridge")
        said = client.traffic("say", self.lab.env("h1")["ADDRESS"], 12999, "tcp")
        self.assertEqual(said["result"], "ok")

    def test_many_mappings_search_one_range(self):
        flags = [f"--publish=20000-30000:{port}" for port in range(1, 251)]
        Workload(self, "h1", "search").attach("bridge", *flags)
        (shown,) = self.lab.json("h1", "endpoint", "inspect", "search")
        self.assertIn("0.0.0.0:20249:250/tcp", shown["Ports"])


if __name__ == "__main__":
    main()
