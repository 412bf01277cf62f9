#!/usr/bin/env python3
"""`shoald --cleanup` restores the kernel to its state before Shoal, and keeps the stored state."""
import hashlib
import os
import signal
import threading
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from kernel import inside, overlays, picture, same
from lab import run, slow, wait_until
from workload import Workload

OWN = "/proc/self/ns/net"
SERVE = ("box", "httpd", "-f", "-h", "/www")
# The bridge's name is not one that another container runtime uses.
FOREIGN = """
ip link add other0 type bridge
ip address add 10.250.0.1/24 dev other0
ip link set other0 up
ip rule add priority 77 fwmark 7 table 77
ip route add blackhole 10.251.0.0/24 table 77
nft add table inet other
nft add chain inet other input '{ type filter hook input priority 0; }'
nft add rule inet other input tcp dport 7 drop
"""


class Cleanup(ContainerdTest):
    CLEAR = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "root.tar")
        for host in cls.hosts:
            cls.lab.shoal(host, "import", cls.files / "root.tar", "box")
        cls.lab.on("h2", "sh", "-ec", FOREIGN)
        cls.state = Path(cls.lab.env("h2")["STATE_DIR"])
        cls.containers = cls.state.parent / "containers"

    def cleanup(self, *flags, check=True):
        return self.lab.on("h2", "shoald", "--cleanup", "--containerd", self.containerd.socket,
                           "--containers-dir", self.containers, *flags, check=check)

    def shoal(self, *arguments, undo=None, host="h2"):
        done = self.lab.shoal(host, *arguments)
        if undo:
            self.addCleanup(self.lab.shoal, host, *undo)
        return done.stdout

    def lines(self, script, netns=OWN):
        return sorted(inside(self.lab, "h2", netns, "sh", "-c", script).splitlines())

    def snapshot(self, netns=OWN):
        return {**picture(self.lab, "h2", netns),
                "nftables": self.lines("nft -s list ruleset", netns),
                "ip rules": self.lines("ip rule; ip -6 rule", netns),
                "routes": self.lines("ip route show table all | grep -v 'fe80::\\|ff00::'", netns),
                # A kernel without IPsec refuses both commands.
                "xfrm": self.lines("ip xfrm state; ip xfrm policy; :", netns)}

    def host_snapshot(self):
        return {**self.snapshot(),
                "forwarding": self.lines("cd /proc/sys/net; grep . ipv4/ip_forward "
                                         "ipv6/conf/all/forwarding ipv6/conf/eth0/accept_ra"),
                "mounts": self.lines("grep ' /run/shoal/' /proc/self/mounts; :"),
                "name files": self.lines("find /etc/netns -mindepth 1")}

    def bare_host(self):
        """A running daemon has its default bridge, so only a first cleanup gives a baseline."""
        self.lab("stop", "h2")
        self.cleanup()
        bare = self.host_snapshot()
        self.assertEqual([link[0] for link in bare["links"]], ["eth0", "lo", "other0"])
        self.assertEqual({rule[2] or rule[3] for rule in bare["rules"]}, {"other"})
        self.assertEqual([rule.split(":")[0] for rule in bare["ip rules"]],
                         ["0", "0", "32766", "32766", "32767", "77"])
        self.assertEqual((bare["mounts"], bare["name files"]), ([], []))
        self.lab("start", "h2")
        return bare

    def stored_state(self):
        return {path: hashlib.sha256(path.read_bytes()).hexdigest()
                for path in self.state.rglob("*") if path.is_file() and path.name != "lock"}

    def attached_workloads(self):
        """Returns a namespace on each kind of network, and the snapshots of before the attach."""
        self.network("plain", "--ipv6")
        self.network("safe", "-o", "encrypted")
        self.shoal("network", "create", "-d", "bridge", "near", undo=("network", "rm", "near"))
        self.shoal("network", "create", "-d", "macvlan", "-o", "parent=eth0", "--subnet",
                   "10.89.0.0/24", "lan", undo=("network", "rm", "lan"))
        workloads = [Workload(self, "h2", name) for name in ("plain", "safe", "near", "lan")]
        for each in workloads:
            each.run("ip", "link", "set", "lo", "up")
        bare = [self.snapshot(each.netns) for each in workloads]
        for each in workloads:
            each.attach(each.name, *(("-p", "8082:80") if each.name == "near" else ()))
        return workloads, bare

    def container_pids(self):
        ids = self.shoal("ps", "-q").split()
        return [each["State"]["Pid"] for each in self.lab.json("h2", "inspect", *ids)]

    def wait_for_page(self, port):
        url = f"http://{self.lab.env('h2')['ADDRESS']}:{port}/"
        wait_until(lambda: self.lab.on("h1", "curl", "-sf", "--noproxy", "*", "-m", 2, url).stdout
                   == "the page\n", f"port {port} serves the page", deadline=60)

    def start_containers(self):
        (self.files / "secret").write_text("open-sesame")
        self.shoal("secret", "create", "key", self.files / "secret", host="h1",
                   undo=("secret", "rm", "key"))
        self.addCleanup(wait_until, lambda: not self.shoal("ps", "-q"), "the task has ended")
        self.shoal("service", "create", "--name", "web", "--network", "safe", "--secret", "key",
                   "-p", "8080:80", "--constraint", "node.hostname==h2", "--stop-grace-period",
                   "0s", *SERVE, host="h1", undo=("service", "rm", "web"))
        self.shoal("volume", "create", "-o", "type=tmpfs", "-o", "device=tmpfs", "memory")
        self.shoal("run", "-d", "--name", "always", "--restart", "always", "--stop-timeout", "1",
                   "-p", "8081:80", "-v", "memory:/m", *SERVE, undo=("rm", "-f", "always"))
        self.shoal("run", "-d", "--name", "once", "-v", "kept:/kept", "box", "sh", "-c",
                   "trap 'echo stopped >/kept/file; exit' TERM; while :; do sleep 0.1; done",
                   undo=("rm", "-f", "once"))

    def containerd_mounts(self):
        mounts = Path(f"/proc/{self.containerd.process.pid}/mounts").read_text().splitlines()
        return [line for line in mounts
                if str(self.containerd.directory) in line or str(self.containers) in line]

    def test_everything_is_removed_and_returns_with_the_next_start(self):
        bare_host = self.bare_host()
        workloads, bare = self.attached_workloads()
        plain, safe = workloads[:2]
        peers = [Workload(self, "h1", "peer" + name).attach(name) for name in ("plain", "safe")]
        self.start_containers()
        for port in (8080, 8081):
            self.wait_for_page(port)
        safe.wait_to_reach(peers[1].ip4())
        pids = self.container_pids()
        self.assertEqual((len(pids), len(overlays(self.lab, "h2"))), (3, 3))
        self.assertEqual(len(self.containerd_mounts()), 4)

        self.lab("stop", "h2")
        self.addCleanup(self.lab, "start", "h2")
        stored = self.stored_state()
        for _ in range(2):
            self.assertNotRegex(self.cleanup().stderr, " (warning|error) ")
            same([bare_host, *bare],
                 [self.host_snapshot(), *(self.snapshot(each.netns) for each in workloads)])
            self.assertEqual(self.lines("ls -A /run/shoal"), [])
            self.assertEqual([pid for pid in pids if os.path.exists(f"/proc/{pid}")], [])
            self.assertEqual(self.containerd_mounts(), [])
            self.assertEqual(self.stored_state(), stored)
        self.assertEqual((self.containers / "volumes/kept/_data/file").read_text(), "stopped\n")

        self.lab("start", "h2")
        for port in (8080, 8081):
            self.wait_for_page(port)
        plain.wait_to_reach(peers[0].ip4())
        safe.wait_to_reach(peers[1].ip4())
        self.assertEqual(self.lab.json("h2", "inspect", "once")[0]["State"]["Status"], "exited")
        task, = (name for name in self.shoal("ps", "--format", "{{.Names}}").split()
                 if name != "always")
        self.assertEqual(self.shoal("exec", task, "cat", "/run/secrets/key"), "open-sesame")

    @slow
    def test_a_missing_or_damaged_state_directory(self):
        bare_host = self.bare_host()
        workloads, bare = self.attached_workloads()
        damaged = self.files / "damaged"
        run("cp", "-a", self.state, damaged)
        for path in damaged.rglob("*"):
            if path.is_file():
                path.write_bytes(b"damaged")
        for state in (self.files / "missing", damaged):
            with self.subTest(state=state.name):
                wait_until(lambda: all(len(self.snapshot(each.netns)["links"]) > 1
                                       for each in workloads), "the workloads are attached")
                self.lab("kill", "h2")
                try:
                    self.cleanup("--state-dir", state)
                    same([bare_host, *bare], [self.host_snapshot(),
                                              *(self.snapshot(each.netns) for each in workloads)])
                finally:
                    self.lab("start", "h2")
        self.assertFalse((self.files / "missing").exists())

    def test_it_refuses_while_a_daemon_runs(self):
        self.network("busy")
        Workload(self, "h2", "busy").attach("busy")
        # The rule for a bridge that the daemon has just removed goes in a later pass.
        wait_until(lambda: set(self.lines("ip rule | grep -oP ' to \\K\\S+'; :")) <=
                   set(self.lines("ip route | cut -d' ' -f1")), "no rule is stale")
        before = self.host_snapshot()
        other_state = ("--state-dir", self.files / "other-state")
        for flags, reason in (((), "with the state directory /var/lib/shoal"),
                              (other_state, "with the run directory /run/shoal"),
                              ((*other_state, "--run-dir", "/run/other"), "in this network")):
            refused = self.cleanup(*flags, check=False)
            self.assertEqual(refused.returncode, 1)
            self.assertIn(f"cannot clean up: shoald is running {reason}", refused.stderr)
        same([before], [self.host_snapshot()])
        self.assertEqual(self.cleanup("--check-config", check=False).returncode, 2)

    @slow
    def test_it_waits_for_a_busy_containerd(self):
        self.shoal("run", "-d", "--name", "slow", "--stop-timeout", "0", *SERVE,
                   undo=("rm", "-f", "slow"))
        pid, = self.container_pids()
        self.lab("stop", "h2")
        self.addCleanup(self.lab, "start", "h2")
        self.containerd.process.send_signal(signal.SIGSTOP)
        resume = threading.Timer(3, self.containerd.process.send_signal, [signal.SIGCONT])
        resume.start()
        self.addCleanup(resume.join)
        self.cleanup()
        self.assertFalse(os.path.exists(f"/proc/{pid}"))

    def test_it_continues_when_containers_cannot_be_stopped(self):
        bare_host = self.bare_host()
        self.shoal("run", "-d", "--name", "left", "-p", "8083:80", *SERVE,
                   undo=("rm", "-f", "left"))
        pid, = self.container_pids()
        self.lab("stop", "h2")
        self.addCleanup(self.lab, "start", "h2")
        self.containerd.end()
        try:
            failed = self.cleanup(check=False)
        finally:
            self.containerd.start()
        self.assertEqual(failed.returncode, 1)
        self.assertIn("cannot stop containers", failed.stderr)
        self.assertIn("cleanup is incomplete", failed.stderr)
        same([bare_host], [self.host_snapshot()])
        self.assertTrue(os.path.exists(f"/proc/{pid}"))
        wait_until(self.cleanup, "a second cleanup succeeds")
        self.assertFalse(os.path.exists(f"/proc/{pid}"))


if __name__ == "__main__":
    main()
