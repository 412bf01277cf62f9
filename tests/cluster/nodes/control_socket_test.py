#!/usr/bin/env python3
"""The operator reaches the daemon, whatever has used up its file descriptors."""
import os
import resource
import socket

import search_path  # noqa: F401
from lab import ClusterTest, main

LIMIT = 1024
HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes.fromhex("000000040000000000")


class ControlSocket(ClusterTest):
    HOSTS = 1

    def setUp(self):
        self.pid = int(self.lab.env("h1")["PID"])
        self.lab.shoal("h1", "service", "create", "-d", "--name", "web", "--replicas", "0",
                       "--no-resolve-image", "web")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "web", check=False)

    def set_limit(self, limit):
        before = resource.prlimit(self.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(self.pid, resource.RLIMIT_NOFILE, (limit, before[1]))
        self.addCleanup(resource.prlimit, self.pid, resource.RLIMIT_NOFILE, before)

    def descriptors(self):
        return {int(name) for name in os.listdir(f"/proc/{self.pid}/fd")}

    def hog(self, count, greeting):
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        path = self.lab.env("h1")["SOCKET"]
        for _ in range(count):
            client = self.enterContext(socket.socket(socket.AF_UNIX))
            client.connect(path)
            try:
                client.sendall(greeting)
            except BrokenPipeError:
                pass

    def assert_the_service_can_be_removed(self):
        for _ in range(10):
            self.lab.shoal("h1", "--timeout", "4", "status")
        self.lab.shoal("h1", "--timeout", "4", "service", "rm", "-d", "web")
        self.assertEqual(self.lab.json("h1", "service", "ls", "--json"), [])

    def test_without_a_free_descriptor(self):
        taken = self.descriptors()
        self.set_limit(min(set(range(len(taken) + 1)) - taken))
        self.assert_the_service_can_be_removed()

    def test_beside_silent_connections(self):
        self.set_limit(LIMIT)
        self.hog(3 * LIMIT, b"")
        self.assert_the_service_can_be_removed()

    def test_beside_idle_grpc_connections(self):
        self.set_limit(LIMIT)
        self.hog(3 * LIMIT, HTTP2_PREFACE)
        self.assert_the_service_can_be_removed()
        self.assertLess(len(self.descriptors()), LIMIT // 2, "the daemon's own work needs some")


if __name__ == "__main__":
    main()
