#!/usr/bin/env python3
"""VIPs and published ports by SCTP, which not every kernel has."""
from machines import UP_SECONDS, MachineTest, main
from workload import Workload

# Tells each client the address that it is seen at.
SERVER = """
import socket
server = socket.socket(socket.AF_INET6, socket.SOCK_STREAM, socket.IPPROTO_SCTP)
server.bind(("::", 80))
server.listen()
print("ready", flush=True)
while True:
    client, peer = server.accept()
    client.send(peer[0].removeprefix("::ffff:").encode())
"""
CLIENT = """
import socket, sys
own, to = sys.argv[1:]
family = socket.AF_INET6 if ":" in to else socket.AF_INET
client = socket.socket(family, socket.SOCK_STREAM, socket.IPPROTO_SCTP)
client.bind((own, 0))
client.connect((to, 8080))
print(client.recv(64).decode())
"""


class Sctp(MachineTest):
    def setUp(self):
        for host in self.hosts:
            self.lab.on(host, "modprobe", "sctp")

    def test_a_port_of_an_endpoint_answers_another_machine(self):
        self.lab.shoal("h2", "network", "create", "-d", "bridge", "--ipv6", "front")
        self.addCleanup(self.lab.shoal, "h2", "network", "rm", "front")
        web = Workload(self, "h2", "web").attach("front", "-p", "8080:80/sctp")
        self.assertEqual(web.start("python3", "-c", SERVER).stdout.readline(), "ready\n")
        here, there = self.lab.env("h1"), self.lab.env("h2")
        for family in ("ADDRESS", "ADDRESS6"):
            seen = self.lab.on("h1", "python3", "-c", CLIENT, here[family], there[family])
            self.assertEqual(seen.stdout.strip(), here[family])

    def test_on_one_machine(self):
        """The cases of tests/netns that a kernel without SCTP passes over."""
        for suite in ("Vips", "Ingress"):
            done = self.lab.on("h2", "netns_test", f"--gtest_filter={suite}.*Sctp*", check=False,
                               timeout=UP_SECONDS)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            self.assertIn("[  PASSED  ] 1 test.", done.stdout)
            self.assertNotIn("SKIPPED", done.stdout)

    def test_flows_are_forgotten_by_a_kernel_that_takes_no_filter_for_it(self):
        for case in ("Published.WhatIsNoLongerPublished*", "Ingress.WhoNeverStopsSending*"):
            done = self.lab.on("h2", "netns_test", f"--gtest_filter={case}", check=False,
                               timeout=UP_SECONDS)
            self.assertIn("[  PASSED  ] 1 test.", done.stdout, done.stdout + done.stderr)


if __name__ == "__main__":
    main()
