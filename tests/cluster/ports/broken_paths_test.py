#!/usr/bin/env python3
"""Load balancers avoid a broken path, and a floating IP leaves a holder that cannot serve it."""
import contextlib
import os
import signal
import sys
import threading
import time

import search_path  # noqa: F401
from containers import main
from lab import wait_until
from path_faults import PathFaults
from shop import WHO, ShopTest
from workload import Workload

# The product needs about 10 seconds. The rest is for a loaded machine.
MOVE_SECONDS = 60
# One of three backends gets none of this many requests once in ten million times.
STREAK = 40
# Sends ten requests a second. Each gets less time than a retransmitted SYN would need.
CLIENT = """
import socket, sys, threading, time
def ask():
    began = time.time()
    try:
        with socket.create_connection((sys.argv[1], int(sys.argv[2])), timeout=0.9) as peer:
            peer.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n")
            host = peer.makefile().read().split()[-1].split("-")[0]
    except (OSError, IndexError):
        host = "failed"
    sys.stdout.write(f"{began} {host}\\n")
while True:
    threading.Thread(target=ask).start()
    time.sleep(0.1)
"""
ASK = ("python3", "-uSBc", CLIENT)


class Requests:
    """Collects when each request of a running CLIENT began, and which host answered it."""

    def __init__(self, process):
        self.results = []
        threading.Thread(target=self.read, args=(process.stdout,), daemon=True).start()

    def read(self, lines):
        with contextlib.suppress(ValueError):  # The test closes the pipe.
            for line in lines:
                began, host = line.split()
                self.results.append((float(began), host))

    def wait_for(self, hosts):
        """Waits until exactly these hosts have answered all of the latest requests."""
        since = time.time()

        def settled():
            # A request that began later may still fail.
            done = [host for began, host in sorted(self.results) if since < began < time.time() - 1]
            return len(done) >= STREAK and set(done[-STREAK:]) == hosts
        wait_until(settled, f"only {sorted(hosts)} answer", MOVE_SECONDS)

    def last_failure(self):
        return max((began for began, host in self.results if host == "failed"), default=0)


class BrokenPaths(ShopTest):
    CLEAR = True

    def setUp(self):
        super().setUp()
        self.faults = PathFaults(self.lab)

    def count_logged(self, text, hosts=None):
        return sum(self.lab.log(host, 100_000).count(text) for host in hosts or self.hosts)

    def test_requests_avoid_a_broken_path_but_not_a_hung_daemon(self):
        self.network("clear", "--attachable")
        self.network("secret", "--attachable", "--opt", "encrypted")
        self.who("web", "--mode", "global", "--network", "clear", "-p", "8080:80")
        self.who("api", "--mode", "global", "--network", "secret")
        client = Workload(self, "h1", "client").attach("clear").attach("secret")
        mesh = self.enterContext(self.lab.start("h1", *ASK, self.addresses["h1"], 8080))
        self.addCleanup(mesh.kill)
        vips = {name: wait_until(lambda: client.resolve(name), name)[0] for name in ("web", "api")}
        clear = {"mesh": Requests(mesh), "VIP": Requests(client.start(*ASK, vips["web"], 80))}
        secret = {"encrypted VIP": Requests(client.start(*ASK, vips["api"], 80))}
        for requests in (clear | secret).values():
            requests.wait_for({"h1", "h2", "h3"})

        ejections = self.count_logged("load balancing avoids")
        for host in ("h3", "h1"):
            daemon = int(self.lab.env(host)["PID"])
            os.kill(daemon, signal.SIGSTOP)
            time.sleep(2)
            os.kill(daemon, signal.SIGCONT)
            clear["mesh"].wait_for({"h1", "h2", "h3"})
        self.assertEqual(self.count_logged("load balancing avoids"), ejections)

        for port, cut, spared in (("4789/udp", clear, secret), ("7947/udp", secret, clear)):
            with self.faults.without_relay(), self.faults.blocked("h1", "h3", port):
                broken = time.time()
                for name, requests in cut.items():
                    requests.wait_for({"h1", "h2"})
                    print(f"\n{name}: requests failed for {requests.last_failure() - broken:.1f} s",
                          file=sys.stderr)
                next(iter(spared.values())).wait_for({"h1", "h2", "h3"})
                for name in vips:
                    self.assertEqual(len(client.resolve(f"tasks.{name}")), 3)
            for requests in cut.values():
                requests.wait_for({"h1", "h2", "h3"})

    def holders(self, address):
        return [host for host in self.hosts
                if f" {address}/" in self.lab.on(host, "ip", "-o", "address").stdout]

    def holder(self, address, port=8080, but=None):
        """Waits until exactly one host has the address, and a task answers there."""
        def settled():
            holders = self.holders(address)
            ask = ("curl", "-sS", "--fail", "--max-time", "2", f"http://{address}:{port}/")
            return len(holders) == 1 and holders != [but] and self.outside(*ask) and holders[0]
        return wait_until(settled, f"one host other than {but} serves {address}", MOVE_SECONDS)

    @contextlib.contextmanager
    def forwarding_off(self, host):
        key = "net.ipv4.conf.eth0.forwarding"
        self.lab.on(host, "sysctl", "-w", f"{key}=0")
        try:
            yield
        finally:
            self.lab.on(host, "sysctl", "-w", f"{key}=1")

    def test_a_floating_ip_leaves_a_holder_that_cannot_serve_it(self):
        address = self.client.removesuffix("250") + "245"
        self.lab.shoal("h1", "service", "create", "-d", "--name", "front", "--entrypoint", "sh",
                       "--stop-grace-period", "0s", "-p", "8080:80", "--constraint",
                       "node.hostname==h1", "-l", f"shoal.floating={address}", "shop", "-c", WHO)
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "front")
        wait_until(lambda: self.running("front"), "the task runs")
        # The task's node takes no address from now on, so every holder needs the overlay.
        self.lab.shoal("h1", "node", "update", "--availability", "pause", "h1")
        self.addCleanup(self.lab.shoal, "h1", "node", "update", "--availability", "active", "h1")
        holder = self.holder(address)
        faults = {
            "forwarding off": self.forwarding_off,
            "VXLAN blocked": lambda host: self.faults.on_host(host, "input", "udp dport 4789 drop"),
            "port dropped": lambda host: self.faults.on_host(host, "forward", "tcp dport 80 drop")}
        for name, fault in faults.items():
            with fault(holder):
                began = time.monotonic()
                holder = self.holder(address, but=holder)
                print(f"\n{name}: served again after {time.monotonic() - began:.1f} s",
                      file=sys.stderr)

        other = self.enterContext(self.lab.start(holder, "busybox", "httpd", "-f", "-p", 8081))
        self.addCleanup(other.kill)
        wait_until(lambda: self.lab.on(holder, "ss", "-Hltn", "sport = 8081").stdout, "it listens")
        self.lab.shoal("h1", "node", "update", "--availability", "active", "h1")
        self.lab.shoal("h1", "service", "update", "-d", "--publish-add", "8081:80", "front")
        holder = self.holder(address, 8081, but=holder)

        # If no node can serve the address, it stays.
        took = self.count_logged("took a floating IP")
        unable = {host: self.count_logged("cannot serve a floating IP", [host])
                  for host in self.hosts}
        with contextlib.ExitStack() as stack:
            for host in sorted(self.hosts, key=lambda host: host == holder):
                stack.enter_context(self.forwarding_off(host))
            wait_until(lambda: all(self.count_logged("cannot serve a floating IP", [host]) > before
                                   for host, before in unable.items()), "all nodes have noticed")
            time.sleep(5)  # A takeover would need less time.
        self.assertEqual((self.holder(address), self.count_logged("took a floating IP")),
                         (holder, took))

    def test_a_floating_ip_leaves_a_holder_whose_tables_are_stale(self):
        address = self.client.removesuffix("250") + "246"
        self.lab.shoal("h1", "node", "update", "--availability", "pause", "h1")
        self.addCleanup(self.lab.shoal, "h1", "node", "update", "--availability", "active", "h1")
        self.who("stale", "--mode", "global", "-p", "8080:80", "-l", f"shoal.floating={address}")
        holder = self.holder(address)
        standby, = {"h2", "h3"} - {holder}
        failures = self.count_logged("state=failed", [standby])
        self.addCleanup(self.lab, "start", holder)
        self.lab("kill", "--daemon-only", holder)
        wait_until(lambda: self.count_logged("state=failed", [standby]) > failures,
                   "gossip has marked the holder failed")
        time.sleep(1)  # The standby polls gossip four times a second.
        self.lab.shoal("h1", "service", "update", "-d", "--publish-add", "8082:80", "stale")
        self.assertEqual(self.holder(address, 8082), standby)


if __name__ == "__main__":
    main()
