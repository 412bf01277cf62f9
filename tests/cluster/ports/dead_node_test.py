#!/usr/bin/env python3
"""Open connections to a task that cannot answer any more, through a virtual IP and the mesh."""
import subprocess

import search_path  # noqa: F401
from containers import main
from lab import wait_until
from shop import ShopTest
from workload import Workload

# Holds one connection. For each number of seconds on its input, it sends a line unless one is still
# unanswered, and prints what happened within that time.
CLIENT = """
import socket, sys
address, port, protocol = sys.argv[1:]
kind = socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM
peer = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind)
peer.connect((address, int(port)))
result = ""
for seconds in sys.stdin:
    peer.settimeout(float(seconds))
    try:
        if result != "TimeoutError" or protocol == "udp":
            peer.send(b"x\\n")
        result = "echo" if peer.recv(2) else "closed"
    except OSError as error:
        result = type(error).__name__
    print(result, flush=True)
"""
RESET, REFUSED, SILENT = "ConnectionResetError", "ConnectionRefusedError", "TimeoutError"


class DeadNode(ShopTest):
    """The only task runs on h2, and can move to h1. It echoes TCP, and its kernel refuses UDP."""
    CLEAR = True
    HOSTS = 2

    def setUp(self):
        super().setUp()
        self.network("net", "--ipv6")
        self.heartbeat("1m")
        self.lab.shoal("h1", "node", "update", "--availability", "pause", "h1")
        self.service("db", "--network", "net", "-p", "8080:80", "-p", "8080:80/udp",
                     "--restart-delay", "0s", "--stop-grace-period", "0s", "--entrypoint", "nc",
                     command=("-ll", "-p", "80", "-e", "cat"))
        self.lab.shoal("h1", "node", "update", "--availability", "active", "h1")
        client = Workload(self, "h1", "client").attach("net")
        self.addCleanup(self.heal)
        inside = self.lab.command("h1", *client.command())
        outside = ("nsenter", f"--net={self.fabric}")
        vips = [wait_until(lambda k=kind: client.resolve("db", k), "the service has a name")[0]
                for kind in ("A", "AAAA")]
        wait_until(lambda: all(client.probe(vip, 80) == "open" for vip in vips), "it answers")
        ways = [(inside, vip, 80) for vip in vips] + [(outside, self.addresses["h1"], 8080)]
        self.tcp, self.udp = ([self.connect(*way, protocol) for way in ways]
                              for protocol in ("tcp", "udp"))
        self.assertEqual(self.send(self.tcp), {"echo"})
        wait_until(lambda: self.send(self.udp, 1) == {REFUSED}, "UDP reaches the task")

    def heartbeat(self, period):
        self.lab.shoal("h1", "swarm", "update", "--dispatcher-heartbeat", period)

    def heal(self):
        self.lab("heal")
        super().setUp()

    def connect(self, prefix, address, port, protocol):
        process = self.enterContext(subprocess.Popen(
            [*prefix, "python3", "-Sc", CLIENT, address, str(port), protocol], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=self.lab.environment))
        self.addCleanup(process.stdin.close)
        return process

    @staticmethod
    def send(clients, seconds=30):
        for client in clients:
            print(seconds, file=client.stdin, flush=True)
        return {client.stdout.readline().strip() for client in clients}

    def cut_until_gossip_notices(self):
        def failures():
            return self.lab.log("h1", 10000).count("state=failed")
        before = failures()
        self.lab("cut", "h2")
        wait_until(lambda: failures() > before, "gossip marks h2 as failed")

    def test_a_short_outage_ends_nothing(self):
        self.cut_until_gossip_notices()
        self.assertEqual(self.send(self.tcp, 3), {SILENT})
        self.lab("heal")
        self.assertEqual(self.send(self.tcp), {"echo"})

    def test_they_are_reset_once_the_task_is_replaced(self):
        self.heartbeat("2s")
        self.lab("cut", "h2")
        wait_until(lambda: self.running("db") == ["h1"], "the task is replaced", 240)
        self.assertEqual(self.send(self.tcp), {RESET})
        wait_until(lambda: self.send(self.udp, 1) == {REFUSED}, "UDP reaches the new task")

    def test_they_are_reset_if_the_task_ended_during_an_outage(self):
        """This is also what clients see of a quick reboot."""
        old = self.lab.shoal("h1", "service", "ps", "-q", "db").stdout
        self.lab("cut", "h2")
        container = self.lab.shoal("h2", "ps", "-q").stdout.strip()
        self.lab.shoal("h2", "rm", "-f", container)
        self.lab("heal")
        wait_until(lambda: self.lab.shoal("h1", "service", "ps", "-q", "db").stdout != old and
                   self.running("db"), "the task is replaced", 120)
        self.assertEqual(self.send(self.tcp), {RESET})


if __name__ == "__main__":
    main()
