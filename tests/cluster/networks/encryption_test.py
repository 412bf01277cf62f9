#!/usr/bin/env python3
"""Encrypted overlays: everything reaches everybody, and nothing of it can be read between hosts."""
import json
import os
import re
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import search_path  # noqa: F401
from advice import warnings
from lab import SOURCE, ClusterTest, Refused, main, run, slow, wait_until
from path_faults import PathFaults
from workload import Workload, finish

CAPTURE = SOURCE / "tests/cluster/programs/capture.py"
VXLAN_PORT = 4789
ECHO = 7
UNIMPLEMENTED = 12  # exit code: docs/reference/errors.md
PING_BYTES, LONG_PING_BYTES = 100, 1300
REKEY_SECONDS = 180  # for what takes 40
LINES_AFTERWARDS = 50  # of a stream, to see that it goes on
LINE_BYTES = 82        # of an echoed line with its headers
# A stateful input firewall that admits Swarm's TCP ports, and these UDP ports.
FIREWALL = ("policy drop; ct state established,related accept; iif lo accept; "
            "tcp dport {{ 2377, 7946 }} accept; udp dport {{ {udp} }} accept")


class Capture:
    """All frames between the hosts, until read()."""

    def __init__(self, test):
        self.process = subprocess.Popen(test.lab.in_fabric(CAPTURE, VXLAN_PORT), text=True,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        test.addCleanup(self.close)
        if self.process.stdout.readline() != "ready\n":
            raise Refused(f"no capture on the fabric: {self.process.stderr.read()}")

    def read(self):
        self.process.send_signal(signal.SIGTERM)
        return finish(self.process)

    def close(self):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()
        self.process.stderr.close()


class Encrypted(ClusterTest):
    HOSTS = 3

    def ends(self, network, *flags):
        self.network(network, "--ipv6", *flags)
        ends = [Workload(self, host, f"{network}{host[1:]}").attach(network) for host in self.hosts]
        for end in ends:
            end.serve("echo", ECHO)
        return ends

    def vni(self, network):
        return str(self.lab.json("h1", "network", "inspect", network)[0]["VNI"])

    def stream(self, client, server):
        client.wait_to_reach(server)
        stream = client.stream(server, ECHO)
        self.assertEqual(stream.stdout.readline(), "ready\n")
        return stream

    def all_reach_all(self, ends):
        for client in ends:
            for server in ends:
                if client is server:
                    continue
                client.wait_for_name(server.name, [server.ip4()])
                client.wait_for_name(server.name, [server.ip6()], kind="AAAA")
                for address in (server.ip4(), server.ip6()):
                    client.wait_to_reach(address)
                    self.assertEqual(client.ping(address, PING_BYTES), "ok", address)
                for protocol in ("tcp", "udp"):
                    said = client.traffic("say", server.name, ECHO, protocol)
                    self.assertEqual(said["result"], "ok", (client.name, server.name, said))

    def assert_sealed(self, seen, vni):
        self.assertGreater(seen["frames"], LINES_AFTERWARDS)
        self.assertEqual((seen["lost"], seen["lines"], seen["vnis"].get(vni, 0)), (0, 0, 0), seen)

    def test_all_reach_all_and_nothing_can_be_read(self):
        capture = Capture(self)
        ends = self.ends("safe")
        self.all_reach_all(ends)
        ends[0].assert_mtu(ends[0].endpoints["safe"]["MTU"], ends[1])
        for server in (ends[1].ip4(), ends[1].ip6()):
            stream = self.stream(ends[0], server)
            stream.send_signal(signal.SIGTERM)
            self.assertGreater(finish(stream)["lines"], 0)
        self.assert_sealed(capture.read(), self.vni("safe"))

    def test_the_capture_reads_what_is_not_encrypted(self):
        """Or the other tests would say nothing."""
        capture = Capture(self)
        ends = self.ends("open", "--opt", "encrypted=false")
        stream = self.stream(ends[0], ends[1].ip4())
        stream.send_signal(signal.SIGTERM)
        finish(stream)
        seen = capture.read()
        self.assertGreater(seen["lines"], 0, seen)
        self.assertGreater(seen["vnis"].get(self.vni("open"), 0), 0, seen)

    def test_a_connection_outlives_the_daemons(self):
        ends = self.ends("kept", "--opt", "encrypted")
        capture = Capture(self)
        stream = self.stream(ends[0], ends[1].ip4())
        for host in ("h2", "h1"):
            self.lab("kill", host)
            self.lab("start", host)
            ends[0].wait_to_reach(ends[1].ip4())
        begun = time.monotonic()
        received = ends[0].link_bytes()
        wait_until(lambda: ends[0].link_bytes() > received + LINES_AFTERWARDS * LINE_BYTES,
                   "the connection goes on")
        self.assertIsNone(stream.poll(), f"ended {time.monotonic() - begun} s after the restarts")
        stream.send_signal(signal.SIGTERM)
        self.assertGreater(finish(stream)["lines"], LINES_AFTERWARDS)
        self.assert_sealed(capture.read(), self.vni("kept"))

    @slow
    def test_how_long_a_restart_of_a_daemon_stops_a_connection(self):
        """Printed, as a busy machine says nothing of it."""
        ends = self.ends("short", "--opt", "encrypted")
        for host, role in (("h2", "worker"), ("h1", "manager")):
            stream = self.stream(ends[0], ends[1].ip4())
            self.lab("restart", host)
            received = ends[0].link_bytes()
            wait_until(lambda before=received: ends[0].link_bytes() > before +
                       LINES_AFTERWARDS * LINE_BYTES, "the connection goes on")
            stream.send_signal(signal.SIGTERM)
            print(f"restart of a {role}: nothing passes for {finish(stream)['longest_gap']:.2f} s")

    @slow
    def test_a_connection_outlives_what_happens_to_hosts(self):
        """A partition and its end, a node that leaves and one that joins."""
        ends = self.ends("long", "--opt", "encrypted")
        capture = Capture(self)
        stream = self.stream(ends[0], ends[1].ip4())
        self.addCleanup(self.lab, "heal")
        self.lab("cut", "h1", "h2")
        wait_until(lambda: not ends[0].reaches(ends[1].ip4()), "h2 is cut off")
        self.lab("heal")
        ends[0].wait_to_reach(ends[1].ip4())
        self.move_out_and_in("h3", ends[2])
        ends[2].wait_to_reach(ends[0].ip4())
        received = ends[0].link_bytes()
        wait_until(lambda: ends[0].link_bytes() > received + LINES_AFTERWARDS * LINE_BYTES,
                   "the connection goes on")
        self.assertIsNone(stream.poll())
        stream.send_signal(signal.SIGTERM)
        self.assertGreater(finish(stream)["lines"], LINES_AFTERWARDS)
        self.assert_sealed(capture.read(), self.vni("long"))

    def move_out_and_in(self, host, end):
        """The host leaves the cluster and joins it as another node, beside the one that it was."""
        node = self.lab.json(host, "status", "--json")["NodeID"]
        end.endpoints.clear()
        self.lab.shoal(host, "leave", "--force")
        self.addCleanup(wait_until, lambda: self.lab.shoal("h1", "node", "rm", "--force", node),
                        f"what {host} was is removed")
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        self.lab.shoal(host, "join", "--token", token, f"{self.lab.env('h1')['ADDRESS']}:2377")
        end.attach("long")

    def test_inspect_says_how_it_is_encrypted(self):
        self.network("told", "-o", "encrypted", "-o", "encryption=tunnel")
        for host in self.hosts:
            shown = self.lab.json(host, "network", "inspect", "told")[0]
            self.assertEqual(shown["Options"], {"encrypted": "", "encryption": "tunnel"})
            self.assertEqual(len(shown["Notes"]), 1, shown["Notes"])
            self.assertIn("tunnel (option encryption=tunnel)", shown["Notes"][0])

    def test_by_esp_only_where_the_kernel_has_it(self):
        """Where it has, tests/vm shows what passes."""
        able = "esp" in self.features("h1")
        made = self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable",
                              "-o", "encryption=esp", "sealed")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "sealed")
        notes = self.lab.json("h2", "network", "inspect", "sealed")[0]["Notes"]
        self.assertIn("IPsec ESP (option encryption=esp)", notes[0])
        self.assertEqual("load the esp4, esp6" in made.stderr, not able, made.stderr)
        end = Workload(self, "h2", "sealed")
        if able:
            end.attach("sealed")
            return
        refused = self.lab.shoal("h2", "attach", "sealed", "--netns", end.netns,
                                 "--name", end.name, check=False)
        self.assertEqual(refused.returncode, UNIMPLEMENTED, refused.stderr)
        self.assertIn("cannot use an encrypted network", refused.stderr)

    def features(self, host):
        return self.lab.json("h1", "node", "inspect", host)[0]["Description"]["Features"]

    def test_a_host_that_cannot_encrypt_is_refused_by_name(self):
        self.addCleanup(wait_until, lambda: "tun" in self.features("h3"), "h3 is whole again")
        self.addCleanup(self.lab, "restart", "h3")
        self.lab.on("h3", "mount", "--bind", "/dev/null", "/dev/net/tun")
        self.addCleanup(self.lab.on, "h3", "umount", "/dev/net/tun")
        self.lab("restart", "h3")
        wait_until(lambda: "tun" not in self.features("h3"), "h3 says that it has no tunnels")
        self.assertIn("load the module tun", self.lab.shoal("h3", "status").stdout)
        made = self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable",
                              "--opt", "encrypted", "bare")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "bare")
        self.assertIn("WARNING: node h3 cannot use this network", made.stderr)
        notes = self.lab.json("h1", "network", "inspect", "bare")[0]["Notes"]
        self.assertIn("node h3 cannot use this network", notes[1])
        end = Workload(self, "h3", "end")
        refused = self.lab.shoal("h3", "attach", "bare", "--netns", end.netns,
                                 "--name", end.name, check=False)
        self.assertEqual(refused.returncode, UNIMPLEMENTED, refused.stderr)
        self.assertIn("node h3 cannot use an encrypted network", refused.stderr)


@slow
class Rekeyed(ClusterTest):
    REKEYS = 20

    @classmethod
    def setUpClass(cls):
        with tempfile.NamedTemporaryFile("w", suffix=".toml", dir=SOURCE / "build") as config:
            config.write("encryption-rekey = 2\n")
            config.flush()
            os.environ["SHOAL_LAB_CONFIG"] = config.name
            try:
                super().setUpClass()
            finally:
                del os.environ["SHOAL_LAB_CONFIG"]

    def test_a_connection_outlives_its_keys(self):
        self.network("safe", "--opt", "encrypted")
        ends = [Workload(self, host, f"end{host[1:]}").attach("safe") for host in self.hosts]
        ends[1].serve("echo", ECHO)
        ends[0].wait_to_reach(ends[1].ip4())
        capture = Capture(self)
        stream = ends[0].stream(ends[1].ip4(), ECHO)
        self.assertEqual(stream.stdout.readline(), "ready\n")
        run(*self.lab.in_fabric(SOURCE / "tests/cluster/programs/inject.py",
                                "keys", self.REKEYS + 1),
            timeout=REKEY_SECONDS)
        self.assertIsNone(stream.poll())
        stream.send_signal(signal.SIGTERM)
        done = finish(stream)
        print(f"{self.REKEYS} changes of keys: nothing passes for {done['longest_gap']:.2f} s")
        self.assertGreater(done["lines"], LINES_AFTERWARDS)
        seen = capture.read()
        vni = str(self.lab.json("h1", "network", "inspect", "safe")[0]["VNI"])
        self.assertEqual((seen["lost"], seen["lines"], seen["vnis"].get(vni, 0)), (0, 0, 0), seen)


class Removed(ClusterTest):
    HOSTS = 3

    def test_a_removed_node_is_out(self):
        self.network("safe", "--opt", "encrypted")
        ends = [Workload(self, host, f"end{host[1:]}").attach("safe") for host in self.hosts]
        ends[2].wait_to_reach(ends[0].ip4())
        node = self.lab.json("h3", "status", "--json")["NodeID"]
        self.addCleanup(ends[2].detach_by_force, "safe")  # no manager answers it any more
        # Its daemon runs on and has its key still.
        self.lab.shoal("h1", "node", "rm", "--force", node)
        for inside in ends[:2]:
            wait_until(lambda end=inside: not end.reaches(ends[2].ip4()), "h3 is not reached")
            wait_until(lambda end=inside: not ends[2].reaches(end.ip4()), "h3 reaches nobody")
        # Nor is what it sends delivered and only the answer lost.
        before = ends[0].link_bytes()
        self.assertEqual(ends[2].ping(ends[0].ip4(), LONG_PING_BYTES), "lost")
        self.assertLess(ends[0].link_bytes() - before, LONG_PING_BYTES)
        self.assertTrue(ends[0].reaches(ends[1].ip4()))


class ByDefault(ClusterTest):
    HOSTS = 1
    JOIN = False

    def setUp(self):
        self.addCleanup(self.lab.shoal, "h1", "leave", "--force")

    def test_overlays_are_encrypted_unless_told_otherwise(self):
        address = self.lab.env("h1")["ADDRESS"]
        self.lab.shoal("h1", "init", "--advertise-addr", address)
        wait_until(lambda: self.lab.json("h1", "status", "--json")["EncryptByDefault"],
                   "status shows the setting")
        self.network("safe")
        self.network("open", "-o", "encrypted=false")
        key = self.lab.json("h1", "node", "inspect", "self")[0]["Description"]["TunnelKey"]
        self.assertRegex(key, "^[0-9a-f]{64}$")
        # It is the cluster's, and the key the node's: both outlive the daemon.
        self.lab("restart", "h1")
        self.network("late")
        sealed = {"encrypted": ""}
        for name, options in (("safe", sealed), ("open", {}), ("late", sealed)):
            shown = self.lab.json("h1", "network", "inspect", name)[0]
            self.assertEqual(shown["Options"], options, name)
            self.assertEqual("Notes" in shown, bool(options), name)
        again = self.lab.json("h1", "node", "inspect", "self")[0]["Description"]["TunnelKey"]
        self.assertEqual(again, key)

    def encrypts(self, name, *flags):
        """Creates an overlay, unless it is ingress, and returns whether it is encrypted."""
        if name != "ingress":
            self.lab.shoal("h1", "network", "create", "-d", "overlay", *flags, name)
        return "encrypted" in self.lab.json("h1", "network", "inspect", name)[0]["Options"]

    def test_dockers_init_encrypts_too_and_the_setting_can_change(self):
        environment = self.lab.env("h1")
        self.lab.on("h1", "curl", "-fsS", "--unix-socket", environment["DOCKER_SOCKET"], "-H",
                    "Content-Type: application/json", "-d",
                    f'{{"AdvertiseAddr": "{environment["ADDRESS"]}"}}', "http://h1/swarm/init")
        self.assertEqual([self.encrypts("ingress"), self.encrypts("first")], [True, True])
        self.lab.shoal("h1", "update", "--encrypt-by-default=false")
        self.assertEqual([self.encrypts("ingress"), self.encrypts("second")], [True, False])
        self.lab.shoal("h1", "update", "--encrypt-by-default")
        self.assertTrue(self.encrypts("third"))

    def test_an_opt_out_outlasts_a_restore_and_a_forced_cluster(self):
        address = ("--advertise-addr", self.lab.env("h1")["ADDRESS"])
        backup = self.lab.env("h1")["STATE_DIR"] + "-backup"
        self.lab.shoal("h1", "init", "--encrypt-by-default=false", *address)
        self.lab.shoal("h1", "backup", backup)
        self.lab.shoal("h1", "leave", "--force")
        self.lab.shoal("h1", "restore", backup, *address)
        self.lab.shoal("h1", "init", "--force-new-cluster")
        status = wait_until(lambda: (shown := self.lab.json("h1", "status", "--json"))[
            "Membership"] == "active" and shown["ClusterVersion"] and shown, "h1 has a session")
        self.assertEqual((status["EncryptByDefault"], status["EncryptionWaitsFor"]), (False, ""))
        self.assertEqual([self.encrypts("open"), self.encrypts("safe", "-o", "encrypted")],
                         [False, True])


class ClosedPorts(ClusterTest):
    """Each test forms a cluster with default settings behind its hosts' firewalls."""
    HOSTS = 3
    JOIN = False

    def form(self):
        """Returns the output of `init` and of each `join`."""
        address = self.lab.env("h1")["ADDRESS"]
        printed = [self.lab.shoal("h1", "init", "--advertise-addr", address).stdout]
        token = re.search(r"--token (\S+)", printed[0])[1]
        printed += [self.lab.shoal(host, "join", "--token", token, address).stdout
                    for host in self.hosts[1:]]
        for host in self.hosts:
            self.addCleanup(self.lab.shoal, host, "leave", "--force")
        return printed

    def connect(self, firewalls):
        for host, rules in firewalls.items():
            self.enterContext(PathFaults(self.lab).on_host(host, "input", rules))
        self.form()
        self.network("net")
        ends = [Workload(self, host, f"on-{host}").attach("net") for host in self.hosts]
        for client in ends:
            for server in ends:
                if server is not client:
                    client.wait_to_reach(server.ip4())
                    self.assertEqual(client.ping(server.ip4(), LONG_PING_BYTES), "ok")

    def problems(self):
        report = json.loads(self.lab.shoal("h1", "doctor", "--json", check=False).stdout)
        return [each for each in report["Findings"] if each["Severity"] != "note"]

    def warning(self, host, code):
        found = wait_until(lambda: warnings(self.lab, host).get(code), f"{host} warns of {code}")
        self.assertIn("7947/udp", found["Cause"])
        return found

    def test_swarms_ports_suffice_on_all_hosts(self):
        self.connect(dict.fromkeys(self.hosts, FIREWALL.format(udp="7946, 4789")))
        advice = {host: self.warning(host, "firewall-drops-traffic") for host in self.hosts}
        self.assertEqual({(each["Severity"], "7947/udp" in each["Summary"])
                          for each in self.problems()}, {("warning", True)})
        for host, found in advice.items():
            self.lab.on(host, "sh", "-ec", re.search("`(.*?)`", found["Remedy"])[1])
        wait_until(lambda: not self.problems(), "the remedy has opened the port")

    def test_a_host_that_drops_even_replies_uses_the_cluster_port(self):
        self.connect({"h3": "udp dport 7947 drop"})
        self.assertIn("over TCP", self.warning("h3", "port-blocked")["Cause"])

    def test_the_vxlan_port_may_be_closed_until_an_overlay_is_clear(self):
        self.connect(dict.fromkeys(self.hosts, FIREWALL.format(udp="7946, 7947")))
        self.assertEqual(self.problems(), [])
        for host in self.hosts:
            self.assertEqual(warnings(self.lab, host), {})
        self.network("clear", "--opt", "encrypted=false")
        wait_until(lambda: "4789/udp" in str(warnings(self.lab, "h2")), "h2 warns")
        self.assertIn("4789/udp", str(self.problems()))

    def test_init_and_join_say_that_a_host_has_no_tunnel(self):
        for host in ("h1", "h2"):
            self.addCleanup(self.lab, "restart", host)
            self.lab.on(host, "mount", "--bind", "/dev/null", "/dev/net/tun")
            self.addCleanup(self.lab.on, host, "umount", "/dev/net/tun")
            self.lab("restart", host)
        self.assertEqual(["`modprobe tun`" in text for text in self.form()],
                         [True, True, False])


if __name__ == "__main__":
    main()
