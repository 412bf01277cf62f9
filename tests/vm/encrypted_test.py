#!/usr/bin/env python3
"""Encrypted overlays between virtual machines, whose kernel has ESP: nothing of them passes in
clear, come what may."""
import subprocess

from machines import COMMAND_SECONDS, UP_SECONDS, MachineTest, main, wait_until
from lab import SOURCE
from workload import Workload

TUNNEL, ESP = "safe", "sealed"
FORGED = 200  # of each kind
OPTIONS = {TUNNEL: (), ESP: ("-o", "encryption=esp")}


class Encrypted(MachineTest):
    def setUp(self):
        for network, options in OPTIONS.items():
            self.network(network, "--ipv6", "--opt", "encrypted", *options)
        self.client = Workload(self, "h1", "client")
        self.web = Workload(self, "h2", "web")

    def attach_both(self):
        for network in OPTIONS:
            self.client.attach(network)
        self.attach_web()
        self.web.serve("echo", 7)

    def attach_web(self):
        for network in OPTIONS:
            self.web.attach(network)

    def talks_to_web(self, *networks):
        for network in networks:
            for address in (self.web.ip4(network), self.web.ip6(network)):
                for protocol in ("tcp", "udp"):
                    wait_until(lambda a=address, p=protocol:
                               self.client.traffic("say", a, 7, p)["result"] == "ok",
                               f"an answer by {protocol} from {address}", COMMAND_SECONDS)

    def test_only_sealed_packets_pass_whatever_becomes_of_a_machine(self):
        self.addCleanup(self.back)
        with self.lab.frames("udp port 4789 or udp port 7947 or udp port 7948 or "
                             "ip proto 50 or ip6 proto 50") as frames:
            self.attach_both()
            self.talks_to_web(*OPTIONS)
            self.lab("kill", "h2")
            self.talks_to_web(ESP)  # by the kernel alone
            self.lab("start", "h2")
            self.talks_to_web(*OPTIONS)
            self.lab.power_off("h2")
            self.web.endpoints.clear()  # its namespace is gone with the machine's memory
            self.back()
            self.attach_web()
            self.web.serve("echo", 7)
            self.talks_to_web(*OPTIONS)
            self.become_another_node("h2")
            self.attach_web()
            self.talks_to_web(*OPTIONS)
        self.assertGreater(sum(".7947: UDP" in line for line in frames), 20)
        self.assertGreater(sum("ESP(spi=" in line for line in frames), 20)
        clear = [line for line in frames
                 if any(sign in line for sign in ("VXLAN", ".4789", ".7948", "10.0."))]
        self.assertEqual(clear, [])

    def test_what_is_forged_of_esp_is_dropped_and_counted(self):
        self.attach_both()
        self.talks_to_web(ESP)
        command = self.lab.in_fabric(SOURCE / "tests/cluster/inject.py", "esp",
                                     self.lab.env("h2")["ADDRESS"], FORGED)
        with subprocess.Popen(command, text=True, stdout=subprocess.PIPE) as forger:
            try:
                self.assertEqual(forger.stdout.readline(), "ready\n")
                self.talks_to_web(ESP)
                self.assertEqual(forger.wait(COMMAND_SECONDS), 0)
            finally:
                forger.kill()

        def counted():
            counters = self.lab.json("h2", "status", "--json")["Counters"]
            return all(counters.get(f"encrypted_dropped_esp_{reason}_total", 0) >= FORGED
                       for reason in ("replayed", "forged", "in_clear"))
        wait_until(counted, "each is counted", COMMAND_SECONDS)
        self.talks_to_web(ESP)

    def test_esp_on_one_machine(self):
        """The cases of tests/netns that a kernel without ESP passes over."""
        done = self.lab.on("h2", "netns_esp_test", check=False, timeout=UP_SECONDS)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertNotIn("SKIPPED", done.stdout)

    def become_another_node(self, host):
        """It leaves the cluster and joins it."""
        node = self.lab.json(host, "status", "--json")["NodeID"]
        self.web.endpoints.clear()
        self.lab.shoal(host, "leave", "--force")
        wait_until(lambda: self.lab.shoal("h1", "node", "rm", "--force", node,
                                          check=False).returncode == 0, f"{host} is removed",
                   COMMAND_SECONDS)
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        self.lab.shoal(host, "join", "--token", token, f"{self.lab.env('h1')['ADDRESS']}:2377")

    def back(self):
        self.lab.power_on("h2")
        self.lab.on("h2", "ip", "netns", "add", "web", check=False)


if __name__ == "__main__":
    main()
