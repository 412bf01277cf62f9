#!/usr/bin/env python3
"""Encrypted overlays between virtual machines, whose kernel has ESP: nothing of them passes in
clear, come what may."""
import re
import subprocess
from collections import Counter

from machines import COMMAND_SECONDS, UP_SECONDS, MachineTest, main, wait_until
from inject import LARGE, vxlan_for
from lab import SOURCE
from workload import Workload, finish

TUNNEL, ESP = "safe", "sealed"
INJECT = SOURCE / "tests/cluster/programs/inject.py"
ESP_CASES = SOURCE / "tests/netns/esp_test.cc"
FORGED = 2000  # of each of five kinds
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
        with self.all_is_sealed():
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

    def test_what_is_forged_of_esp_reaches_nobody_and_is_counted(self):
        self.attach_both()
        self.client.wait_to_reach(self.web.ip4(ESP), deadline=COMMAND_SECONDS)
        ear = self.web.start("python3", "-B", INJECT, "hear", self.web.ifname(ESP))
        self.assertEqual(ear.stdout.readline(), "ready\n")
        before = self.dropped()
        command = self.lab.in_fabric(
            INJECT, "esp", self.lab.env("h2")["ADDRESS"], FORGED, vxlan_for(self.web, ESP).hex())
        with subprocess.Popen(command, text=True, stdout=subprocess.PIPE) as forger:
            try:
                self.assertEqual(forger.stdout.readline(), "ready\n")
                self.assertEqual(self.client.ping(self.web.ip4(ESP), LARGE), "ok")
                self.assertEqual(forger.wait(COMMAND_SECONDS), 0)
            finally:
                forger.kill()
        sent = Counter(replayed=FORGED, forged=2 * FORGED, in_clear=FORGED, keyless=FORGED)
        wait_until(lambda: self.dropped() - before >= sent, "each is counted", COMMAND_SECONDS)
        ear.terminate()
        self.assertEqual(finish(ear), 1, "the ping that they were forged from")
        self.talks_to_web(ESP)

    def test_blocked_esp_is_a_warning_that_clears(self):
        def causes():
            return [each["Cause"] for each in self.lab.json("h1", "status", "--json")["Health"]
                    if each["Code"] == "path-broken"]

        self.attach_both()
        self.talks_to_web(ESP)
        self.lab.on("h2", "nft", "table inet admin { chain rules { type filter hook input "
                    "priority 0; meta l4proto esp drop; }; }")
        try:
            lost = "encrypted overlay traffic on ESP (IP protocol 50) is lost from h1 to h2"
            wait_until(lambda: causes() == [lost], lost, COMMAND_SECONDS)
        finally:
            self.lab.on("h2", "nft", "delete table inet admin")
        wait_until(lambda: not causes(), "the warning clears", COMMAND_SECONDS)

    def test_an_overlay_in_use_changes_to_esp_and_back(self):
        self.network("live", "--opt", "encrypted=false")
        for end in (self.client, self.web):
            end.attach("live")
        self.web.serve("echo", 7)
        self.client.wait_to_reach(self.web.ip4(), deadline=COMMAND_SECONDS)
        stream = self.client.stream(self.web.ip4(), 7, 512)
        self.assertEqual(stream.stdout.readline(), "ready\n")
        esp = (("encrypted", "encryption=esp"), "ESP(spi=")
        tunnel = (("encrypted", "encryption=tunnel"), ".7947: UDP")
        clear = (("encrypted=false",), ".4789: ")
        for options, sign in (esp, tunnel, esp, clear):
            flags = [f"--opt={each}" for each in options]
            self.lab.shoal("h1", "network", "update", *flags, "live")
            with self.lab.frames("greater 1000 and (esp or udp) and not port 7946") as frames:
                before = self.client.link_bytes()
                wait_until(lambda before=before: self.client.link_bytes() > before + 100_000,
                           "the connection goes on", COMMAND_SECONDS)
                self.assertEqual(self.client.ping(self.web.ip4(), 1400), "ok")
            self.assertTrue(any(sign in line for line in frames), options)
            self.assertEqual(any(".4789: " in line for line in frames), sign == clear[1], options)
        stream.terminate()
        self.assertGreater(finish(stream)["lines"], 0)

    def test_both_follow_a_new_address_without_a_manager(self):
        def move(old, new):
            self.lab.on("h2", "sh", "-ec", f"ip address del {old}/24 dev eth0; "
                        f"ip address add {new}/24 dev eth0")
            self.talks_to_web(*OPTIONS)

        self.attach_both()
        self.talks_to_web(*OPTIONS)
        home = self.lab.env("h2")["ADDRESS"]
        away = home.rsplit(".", 1)[0] + ".99"
        self.addCleanup(wait_until, lambda: self.lab.connected("h2"), "a session", COMMAND_SECONDS)
        self.lab.on("h2", "nft", "table inet admin { chain rules { type filter hook output "
                    "priority 0; tcp dport 2377 drop; }; }")
        self.addCleanup(self.lab.on, "h2", "nft", "delete table inet admin")
        # all_is_sealed() would object to the ICMP errors about packets for the old address.
        with self.lab.frames("udp and not port 7946 and not port 7947") as clear:
            try:
                move(home, away)
            finally:
                move(away, home)
        self.assertEqual([line for line in clear if line.strip()], [])

    def dropped(self):
        counters = self.lab.json("h2", "status", "--json")["Counters"]
        kernels = self.lab.on("h2", "grep", "XfrmInNoStates", "/proc/net/xfrm_stat").stdout
        return Counter({reason: counters.get(f"encrypted_dropped_esp_{reason}_total", 0)
                        for reason in ("replayed", "forged", "in_clear")},
                       keyless=int(kernels.split()[1]))

    def test_esp_on_one_machine(self):
        """The cases of tests/netns that a kernel without ESP passes over."""
        cases = re.findall(r"^TEST_P\((\w+), (\w+)\)", ESP_CASES.read_text(), re.MULTILINE)
        self.assertGreater(len(cases), 10)
        # Each case has its own time limit, because all of them take over ten minutes.
        for suite, name in cases:
            with self.subTest(name):
                done = self.lab.on("h2", "netns_test", f"--gtest_filter=*/{suite}.{name}/*",
                                   check=False, timeout=UP_SECONDS)
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
                self.assertIn("[       OK ]", done.stdout)
                self.assertNotIn("SKIPPED", done.stdout)

    def become_another_node(self, host):
        """It leaves the cluster and joins it."""
        self.web.endpoints.clear()
        self.lab.leave(host)
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        self.lab.shoal(host, "join", "--token", token, f"{self.lab.env('h1')['ADDRESS']}:2377")

    def back(self):
        self.lab.power_on("h2")
        self.lab.on("h2", "ip", "netns", "add", "web", check=False)


if __name__ == "__main__":
    main()
