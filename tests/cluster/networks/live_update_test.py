#!/usr/bin/env python3
"""`shoal network update` changes an overlay while connections run across it."""
import json
import subprocess

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from customers import join_fabric
from encryption_test import ECHO, VXLAN_PORT, Capture
from inject import ethernet, udp, vxlan_for, vxlan_to
from lab import SOURCE, slow, wait_until
from workload import RUN_TRAFFIC, Workload, finish

INJECT = SOURCE / "tests/cluster/programs/inject.py"
PUBLISHED = 8080
COPIES = 512  # of a line in one write, which fills five segments
CLEAR_MTU, TUNNEL_MTU = 1450, 1430


class LiveUpdate(ContainerdTest):
    HOSTS = 3
    CLEAR = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.outside = ("nsenter", f"--net={join_fabric(cls.lab)}")
        cls.address = {host: cls.lab.env(host)["ADDRESS"] for host in cls.hosts}
        root_file_system(cls.files / "busybox.tar")
        cls.lab.shoal("h2", "import", cls.files / "busybox.tar", "busybox")

    def started(self, process):
        self.enterContext(process)
        self.addCleanup(process.kill)
        self.assertEqual(process.stdout.readline(), "ready\n")
        return process

    def start(self, *command):
        return self.started(subprocess.Popen([str(word) for word in command], text=True,
                                             stdout=subprocess.PIPE, stderr=subprocess.PIPE))

    def start_in(self, end, *command):
        process = end.start(*command)
        self.assertEqual(process.stdout.readline(), "ready\n")
        return process

    def update(self, network, *flags):
        self.lab.shoal("h1", "network", "update", *flags, network)

    def vni(self, network):
        return str(self.lab.json("h1", "network", "inspect", network)[0]["VNI"])

    def ends(self, network, *flags):
        self.network(network, "--opt", "encrypted=false", *flags)
        ends = [Workload(self, host, f"{network}{host[1:]}").attach(network) for host in self.hosts]
        for end in ends:
            end.serve("echo", ECHO)
        for client, server in zip(ends, ends[1:] + ends[:1]):
            client.wait_to_reach(server.ip4())
        return ends

    def echo_service(self, *flags):
        """Runs a service whose only task is on h2, and has an echo server. Returns the
        prefix of a command that runs in the task's network namespace."""
        def containers():
            return self.lab.shoal("h2", "ps", "-aq").stdout.split()

        self.lab.shoal("h1", "service", "create", "--no-resolve-image", "--name", "echo", *flags,
                       "--constraint", "node.hostname==h2", "--stop-signal", "KILL", "busybox",
                       "sleep", "900")
        self.addCleanup(wait_until, lambda: not containers(), "no task is left")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "echo")
        pid = self.lab.json("h2", "inspect", containers()[0])[0]["State"]["Pid"]
        inside = ("nsenter", "-t", str(pid), "-n")
        self.start(*inside, *RUN_TRAFFIC, "echo", ECHO)
        return inside

    def assert_survived(self, what, streams, pings):
        """A stream ends only after the echo of its last write, so a stalled one fails."""
        for process in pings + streams:
            process.terminate()
        counts = [finish(process) for process in pings]
        gap = max(finish(process)["longest_gap"] for process in streams)
        lost, sent = (sum(each[key] for each in counts) for key in ("lost", "sent"))
        print(f"{what}: {lost} of {sent} pings were lost; the longest pause of a stream was "
              f"{gap:.2f} s")
        self.assertEqual(lost, 0, counts)

    def capture(self, network, start_stream):
        """Returns the readable frames of a new stream, and the network's cleartext packets."""
        capture = Capture(self)
        stream = start_stream()
        stream.terminate()
        finish(stream)
        seen = capture.read()
        self.assertEqual(seen["lost"], 0)
        return seen["lines"], seen["vnis"].get(self.vni(network), 0)

    def accepts_cleartext(self, end, network):
        return self.delivers(end.host, vxlan_for(end, network), lambda: self.start_in(
            end, "python3", "-B", INJECT, "hear", end.ifname()))

    def task_accepts_cleartext(self, inside, mtu):
        """Only the task's interface on the ingress network has this MTU."""
        links = json.loads(subprocess.check_output([*inside, "ip", "-j", "address"], timeout=60))
        link, = [each for each in links if each["mtu"] == mtu]
        address = next(each["local"] for each in link["addr_info"] if each["family"] == "inet")
        packet = vxlan_to(int(self.vni("ingress")), link["address"], address, ECHO)
        return self.delivers("h2", packet, lambda: self.start(
            *inside, "python3", "-B", INJECT, "hear", link["ifname"]))

    def delivers(self, host, packet, listen):
        """Sends VXLAN from another node's address, which the source filter admits."""
        macs = [self.lab.on(each, "ip", "-br", "link", "show", "eth0").stdout.split()[2]
                for each in (host, "h3")]
        frame = ethernet(*macs, udp(self.address["h3"], self.address[host],
                                    (VXLAN_PORT, VXLAN_PORT), packet))
        # The segments that close earlier connections would count too.
        wait_until(lambda: not self.hears(listen(), ""), "the endpoint is quiet")
        return self.hears(listen(), frame.hex() + "\n")

    def hears(self, ear, frames):
        subprocess.run(self.lab.in_fabric(INJECT, "send"), input=frames, text=True, check=True,
                       capture_output=True, timeout=60)
        ear.terminate()
        return finish(ear) > 0

    def test_an_overlay_is_encrypted_and_decrypted(self):
        ends = self.ends("live", "--ipv6")
        pairs = list(zip(ends, ends[1:] + ends[:1]))

        def stream(client=ends[0], address=ends[1].ip4()):
            return self.start_in(client, *RUN_TRAFFIC, "stream", address, ECHO, COPIES)

        for encrypted, mtu in ((True, TUNNEL_MTU), (False, CLEAR_MTU)):
            option = f"encrypted={str(encrypted).lower()}"
            streams = [stream(client, server.ip4()) for client, server in pairs]
            streams.append(stream(ends[0], ends[1].ip6()))
            pings = [self.start_in(client, *RUN_TRAFFIC, "pings", server.ip4())
                     for client, server in pairs]
            self.update("live", "--opt", option)
            self.assert_survived(f"overlay, {option}", streams, pings)
            seen = self.capture("live", stream)
            self.assertEqual([count == 0 for count in seen], [encrypted] * 2, seen)
            self.assertEqual(self.accepts_cleartext(ends[0], "live"), not encrypted)
            ends[0].assert_mtu(mtu, ends[2])

    def test_the_ingress_network_is_encrypted_and_decrypted(self):
        task = self.echo_service("-p", f"{PUBLISHED}:{ECHO}", "-p", f"{PUBLISHED}:{ECHO}/udp")
        for host in self.hosts:
            wait_until(lambda each=host: '"ok"' in self.lab.on(
                each, *RUN_TRAFFIC, "say", self.address[each], PUBLISHED, "tcp").stdout,
                f"{host} forwards the port")

        def own_stream(address="127.0.0.1"):
            """Only the overlay carries this one between hosts."""
            return self.started(self.lab.start("h1", *RUN_TRAFFIC, "stream", address, PUBLISHED,
                                               COPIES))

        for encrypted, mtu in ((True, TUNNEL_MTU), (False, CLEAR_MTU)):
            option = f"encrypted={str(encrypted).lower()}"
            streams = [self.start(*self.outside, *RUN_TRAFFIC, "stream", address, PUBLISHED, COPIES)
                       for address in self.address.values()]
            streams += [own_stream(), own_stream(self.address["h1"])]
            # The mesh forwards no ICMP, so these pings are UDP.
            pings = [self.start(*self.outside, *RUN_TRAFFIC, "pings", address, PUBLISHED)
                     for address in self.address.values()]
            self.update("ingress", "--opt", option)
            self.assert_survived(f"ingress, {option}", streams, pings)
            seen = self.capture("ingress", own_stream)
            self.assertEqual([count == 0 for count in seen], [encrypted] * 2, seen)
            self.assertEqual(self.task_accepts_cleartext(task, mtu), not encrypted)

    def test_running_endpoints_reach_an_added_subnet(self):
        ends = self.ends("small", "--subnet", "10.44.0.0/29")
        self.update("small", "--subnet-add", "10.44.1.0/24")
        # Five addresses fit into the first subnet.
        late = [Workload(self, "h3", f"late{number}").attach("small") for number in range(3)][-1]
        self.assertRegex(late.ip4(), r"^10\.44\.1\.")
        ends[0].wait_to_reach(late.ip4())
        late.wait_to_reach(ends[1].ip4())
        self.echo_service("--network", "small")
        wait_until(lambda: ends[0].traffic("say", "echo", ECHO, "tcp")["result"] == "ok",
                   "the service answers")
        self.assertRegex(ends[0].resolve("echo")[0], r"^10\.44\.1\.")

    @slow
    def test_a_closed_port_refuses_the_update_and_costs_nothing(self):
        ends = self.ends("closed")
        self.update("closed", "--opt", "encrypted")
        self.lab.on("h3", "nft", "table inet admin { chain rules { type filter hook input "
                    f"priority 0; udp dport {VXLAN_PORT} drop; }}; }}")
        self.addCleanup(self.lab.on, "h3", "nft", "delete table inet admin")
        streams = [self.start_in(ends[0], *RUN_TRAFFIC, "stream", ends[2].ip4(), ECHO, COPIES)]
        pings = [self.start_in(ends[2], *RUN_TRAFFIC, "pings", ends[1].ip4())]
        refused = self.lab.on("h1", "shoal", "network", "update", "--opt", "encrypted=false",
                              "closed", check=False, timeout=120)
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn(f"{VXLAN_PORT}/udp", refused.stderr)
        self.assert_survived("a refused update", streams, pings)
        self.assertFalse(self.accepts_cleartext(ends[0], "closed"))


if __name__ == "__main__":
    main()
