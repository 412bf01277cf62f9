#!/usr/bin/env python3
"""Plain `init`, and the `join` command that it prints, on the hosts of a live Docker Swarm."""
import re
import sys

import search_path  # noqa: F401
import containers
import dockerd
import lab
from lab import CLEAR_CLUSTER, ClusterTest, slow, wait_until
from workload import Workload

# Takes dockerd's name, and the ports that dockerd holds on a node of a Swarm.
DOCKERD = """
import signal, socket, sys
with open("/proc/self/comm", "w") as name:
    name.write("dockerd")
held = [socket.create_server(("", int(port))) for port in sys.argv[1:]]
held.append(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
held[-1].bind(("", 7946))
print("ready", flush=True)
signal.pause()
"""
DOCKERS_DEVICES = """
ip link add docker0 up type bridge
ip address add 172.17.0.1/16 dev docker0
ip link add vx4096 up type vxlan id 4096 dstport 4789
iptables -N DOCKER-USER
iptables -P FORWARD DROP
"""
PORTS = "    12377/tcp for cluster management\n    17946/tcp and 17946/udp for gossip\n"
SERVE = ("box", "httpd", "-f", "-h", "/www")
PAGE = "the page\n"
EXISTS, CONFLICT = 4, 5


def join_words(printed):
    return re.search(r"^    shoal (join .*)$", printed, re.M)[1].split()


def wait_for_exemption(test, host):
    wait_until(lambda: "-o shoal_ingress -j ACCEPT" in test.lab.on(host, "iptables", "-S").stdout,
               f"{host} exempts the routing mesh from Docker's policy")
    test.assertIn("-i shoal0 -j ACCEPT", test.lab.on(host, "iptables", "-S").stdout)


class ImitationTest(ClusterTest):
    JOIN = False

    def start_dockerd(self, host, *ports):
        """Returns a function that stops it."""
        process = self.lab.start(host, "python3", "-c", DOCKERD, *ports)

        def stop():
            process.kill()
            process.communicate()
        self.addCleanup(stop)
        self.assertEqual(process.stdout.readline(), "ready\n")
        return stop

    def init(self):
        return self.lab.shoal("h1", "init", CLEAR_CLUSTER).stdout


class SwarmHosts(ImitationTest):
    def test_init_and_join_leave_swarm_its_ports_and_vnis(self):
        self.start_dockerd("h1", 2377, 7946)
        stop_worker = self.start_dockerd("h2", 7946)
        for host in self.hosts:
            self.lab.on(host, "sh", "-ec", DOCKERS_DEVICES)
        for named in (("--gossip-port", 7946), ("--advertise-addr", "eth0:2377"),
                      ("--listen-addr", "0.0.0.0:2377")):
            self.assertEqual(self.lab.shoal("h1", "init", *named, check=False).returncode, EXISTS)

        printed = self.init()
        self.assertIn(PORTS, printed)
        self.assertIn(PORTS, self.lab.shoal("h2", *join_words(printed)).stdout)
        wait_for_exemption(self, "h2")
        self.network("shop")
        client = Workload(self, "h1", "client").attach("shop")
        client.wait_to_reach(Workload(self, "h2", "web").attach("shop").ip4())
        self.assertEqual(self.lab.json("h1", "network", "inspect", "shop")[0]["VNI"], 1 << 23)

        # After a boot, shoald starts before dockerd.
        stop_worker()
        self.lab("stop", "h2")
        self.lab.on("h2", "sh", "-ec",
                    "iptables -F; iptables -X SHOAL-FORWARD; ip link del docker0")
        self.lab("start", "h2")
        wait_for_exemption(self, "h2")
        self.lab.shoal("h2", "network", "create", "-d", "bridge", "local")
        self.assertRegex(self.lab.shoal("h2", "network", "inspect", "local").stdout,
                         r'"172\.(28|29|30)\.0\.0/16"')
        self.start_dockerd("h2", 2377, 7946)


@slow
class MixedHosts(ImitationTest):
    def test_swarm_hosts_join_a_cluster_with_the_standard_ports(self):
        printed = self.init()
        self.assertNotIn("Swarm", printed)
        self.start_dockerd("h2", 2377, 7946)
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "-o",
                       "com.docker.network.driver.overlay.vxlanid_list=4097", "old")
        refused = self.lab.shoal("h2", *join_words(printed), check=False)
        self.assertEqual(refused.returncode, CONFLICT, refused.stderr)
        self.assertIn("old (4097)", refused.stderr)
        self.assertEqual(len(self.lab.shoal("h1", "node", "ls", "-q").stdout.split()), 1)
        self.lab.shoal("h2", *join_words(printed), "--gossip-port", 17946)
        self.lab.shoal("h2", "leave")

        self.lab.shoal("h1", "network", "rm", "old")
        self.assertIn(PORTS, self.lab.shoal("h2", *join_words(printed)).stdout)
        # Shoal leaves ufw's policy alone, and warns before the first service needs the mesh.
        self.lab.on("h2", "sh", "-ec", "iptables -N ufw-before-forward; iptables -P FORWARD DROP;"
                    "iptables -A FORWARD -j ufw-before-forward")
        wait_until(lambda: "firewall-drops-traffic" in self.lab.shoal("h2", "status").stdout,
                   "h2 warns about its firewall")
        self.network("mixed")
        client = Workload(self, "h1", "client").attach("mixed")
        client.wait_to_reach(Workload(self, "h2", "web").attach("mixed").ip4())


@slow
class RealSwarm(containers.ContainerdTest):
    """All hosts are in a Swarm that h1 manages. h3 never joins Shoal's cluster."""
    HOSTS = 3
    JOIN = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.docker = {}
        cls.address = {host: cls.lab.env(host)["ADDRESS"] for host in cls.hosts}
        for host in cls.hosts:
            cls.docker[host] = dockerd.LabDockerd(cls.lab, host)
            cls.addClassCleanup(cls.docker[host].close)
            cls.addClassCleanup(cls.docker[host], "swarm", "leave", "--force", check=False)
        cls.docker["h1"]("swarm", "init", "--advertise-addr", cls.address["h1"])
        token = cls.docker["h1"]("swarm", "join-token", "-q", "worker").stdout.strip()
        for host in ("h2", "h3"):
            cls.docker[host]("swarm", "join", "--token", token, cls.address["h1"])

    def swarm_overlay(self, name):
        """Starts a server on h1, and a client on h3 that reaches it."""
        self.docker["h1"]("network", "create", "-d", "overlay", "--attachable", name)
        self.docker["h1"]("run", "-d", "--name", f"{name}-web", "--network", name, *SERVE)
        self.docker["h3"]("run", "-d", "--name", name, "--network", name, *SERVE)
        wait_until(lambda: self.docker["h3"]("exec", name, "ping", "-c1", "-W1", f"{name}-web"),
                   f"Swarm's overlay {name} carries traffic")

    def page(self, host, port):
        url = f"http://{self.address[host]}:{port}/"
        return self.lab.on("h3", "curl", "-sm2", url, check=False).stdout

    def test_both_clusters_carry_traffic(self):
        self.swarm_overlay("old")
        self.docker["h3"]("exec", "-d", "old", "sh", "-c", "exec ping -i 0.2 old-web >/tmp/pings")
        # This firewall would drop Swarm's VXLAN if Shoal exempted it from connection tracking.
        self.lab.on("h1", "iptables", "-I", "INPUT", "-s", self.address["h3"], "-p", "udp",
                    "-m", "conntrack", "--ctstate", "UNTRACKED", "-j", "DROP")
        self.assertIn("-P FORWARD DROP", self.lab.on("h2", "iptables", "-S").stdout)
        doctor = self.lab.shoal("h1", "doctor", check=False).stdout
        self.assertNotIn("port-in-use", doctor)

        printed = self.lab.shoal("h1", "init").stdout
        self.assertIn(PORTS, printed)
        self.lab.shoal("h2", *join_words(printed))
        self.lab.shoal("h1", "node", "promote", "h2")
        wait_until(lambda: self.lab.shoal("h2", "node", "ls"), "h2 is a manager")
        self.docker["h1"]("node", "promote", "h2")
        wait_until(lambda: self.docker["h2"]("node", "ls"), "h2 is a manager of the Swarm too")

        for name, flags in (("clear", ("-o", "encrypted=false")), ("encrypted", ())):
            self.network(name, *flags)
            client = Workload(self, "h1", f"{name}-client").attach(name)
            client.wait_to_reach(Workload(self, "h2", f"{name}-server").attach(name).ip4())
        self.swarm_overlay("later")

        # Swarm holds a port until its container has exited.
        self.docker["h1"]("run", "-d", "--name", "holder", "-p", "8080:80", "box", "sleep", 999)
        self.lab.shoal("h1", "import", self.docker["h1"].directory / "box.tar", "box")
        self.lab.shoal("h1", "service", "create", "--name", "web", "--network", "clear",
                       "-p", "8080:80", "-p", "mode=host,published=8081,target=80",
                       "--constraint", "node.hostname==h1", "--stop-signal", "KILL", *SERVE)
        self.addCleanup(lambda: wait_until(lambda: not self.lab.shoal("h1", "ps", "-q").stdout,
                                           "the task has ended"))
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "web")
        self.docker["h1"]("rm", "-f", "holder")
        for host, port in (("h1", 8080), ("h2", 8080), ("h1", 8081)):
            wait_until(lambda host=host, port=port: self.page(host, port) == PAGE,
                       f"{host} serves port {port}")
        task = self.lab.shoal("h1", "ps", "-q").stdout.strip()
        self.lab.shoal("h1", "exec", task, "ping", "-c1", "-W10", self.address["h3"])
        self.assertEqual(self.lab.json("h1", "status", "--json")["Warnings"], [])

        self.docker["h3"]("exec", "old", "ping", "-c1", "-W10", "old-web")
        pings = self.docker["h3"]("exec", "old", "cat", "/tmp/pings").stdout
        answered = sorted(map(int, re.findall(r"seq=(\d+) ", pings)))
        self.assertGreater(len(answered), 10)
        self.assertEqual(answered, list(range(len(answered))), "Swarm's overlay lost packets")
        self.assertNotIn("SHOAL", self.lab.on("h3", "iptables", "-S").stdout)

        self.docker["h2"]("swarm", "leave", "--force")
        self.lab("restart", "h2")
        wait_for_exemption(self, "h2")
        wait_until(lambda: self.page("h2", 8080) == PAGE, "h2 forwards after it left the Swarm")


if __name__ == "__main__":
    if dockerd.missing():
        print(f"SKIPPED: not installed: {dockerd.missing()}", file=sys.stderr)
        sys.exit(lab.SKIPPED)
    containers.main()
