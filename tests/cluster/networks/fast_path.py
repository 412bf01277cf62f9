"""A cluster whose daemons have `overlay-fast-path = true`, with a busy connection from h1 to h2."""
import json
import tempfile
from pathlib import Path

from lab import ClusterTest, Lab, wait_until
from workload import Workload, finish

PORT = 7000


class FastPathTest(ClusterTest):
    CLEAR = True

    @classmethod
    def setUpClass(cls):
        config = tempfile.NamedTemporaryFile("w", suffix=".toml")
        cls.addClassCleanup(config.close)
        config.write("overlay-fast-path = true\n")
        config.flush()
        cls.lab = Lab(clear=cls.CLEAR)
        cls.disabled = Lab()  # This starts the same lab's daemons without the setting.
        cls.lab.environment["SHOAL_LAB_CONFIG"] = config.name
        cls.addClassCleanup(cls.lab.down)
        cls.lab.up(cls.HOSTS)
        cls.hosts = [f"h{i}" for i in range(1, cls.HOSTS + 1)]
        cls.address = {host: cls.lab.env(host)["ADDRESS"] for host in cls.hosts}

    def connect(self, *flags):
        self.network("red", *flags)
        self.red = self.lab.json("h1", "network", "inspect", "red")[0]
        self.client = Workload(self, "h1", "client").attach("red")
        self.server = Workload(self, "h2", "server").attach("red")
        self.server.serve("echo", PORT)
        self.client.wait_to_reach(self.server.ip4())
        self.stream = self.client.stream(self.server.ip4(), PORT)
        self.assertEqual(self.stream.stdout.readline(), "ready\n")

    def assert_stream_survived(self):
        self.stream.terminate()
        self.assertGreater(finish(self.stream)["lines"], 0)

    def in_overlay(self, host, *command):
        netns = f"--net=/run/shoal/netns/shoal-{self.red['Id'][:12]}"
        return self.lab.on(host, "nsenter", netns, *command).stdout

    def counters(self, workload):
        """Returns the packets that the workload has sent, and those that passed vxlan0."""
        show = ("ip", "-j", "-s", "link", "show")
        own = json.loads(workload.run(*show, workload.ifname()).stdout)[0]["stats64"]
        vxlan = json.loads(self.in_overlay(workload.host, *show, "vxlan0"))[0]["stats64"]
        return own["tx"]["packets"], vxlan["tx"]["packets"], vxlan["rx"]["packets"]

    def normal_shares(self, workload):
        """Returns the shares of the next packets that take the normal path, out and in."""
        before = self.counters(workload)

        def enough():
            passed = [new - old for new, old in zip(self.counters(workload), before)]
            return passed if passed[0] >= 40 else None

        sent, out, back = wait_until(enough, f"{workload.name} sends packets")
        return out / sent, back / sent  # The echo answers each packet with one packet.

    def wait_for_fast(self, *workloads):
        for workload in workloads or (self.client, self.server):
            wait_until(lambda w=workload: max(self.normal_shares(w)) < 0.4,
                       f"{workload.name} sends and receives on the fast path")

    def wait_for_normal(self, workload):
        wait_until(lambda: min(self.normal_shares(workload)) > 0.8,
                   f"{workload.name} sends and receives on the normal path")

    def wait_for_stall(self):
        wait_until(lambda: "backoff:" in self.client.run("ss", "-Hti").stdout,
                   "the client retransmits in vain")

    def traces(self, host):
        """Returns the transit pairs and clsact qdiscs of the host and of its overlays."""
        script = """ip -o link; tc qdisc
            for netns in /run/shoal/netns/*; do
              [ ! -e $netns ] || nsenter --net=$netns tc qdisc; done"""
        lines = self.lab.on(host, "sh", "-ec", script).stdout.splitlines()
        return [line for line in lines if "shoal_f" in line or "clsact" in line]

    def log_of(self, host):
        return Path(self.lab.env(host)["LOG"]).read_text()
