"""The faults that causes_long_test.py plants, and the answers that are right for each.

h1 is the manager. The container `client` on h2 talks to the container `server` on h3, which
publishes port 8081, through the overlay `net`. `client-safe` and `server-safe` share an encrypted
overlay. The address `outside` belongs to a machine that is no part of the cluster.
"""
import contextlib
import os
import signal
import subprocess
import sys
import threading
from typing import NamedTuple

from lab import run
from path_faults import INNER_TCP

# Unanswered datagrams to the host's own loopback addresses, each of which conntrack remembers.
FILL_CONNTRACK = """
import socket
limit = int(open("/proc/sys/net/netfilter/nf_conntrack_max").read())
sink, sender = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
sink.bind(("", 0))
for number in range(limit * 97 // 100):
    sender.sendto(b"", (socket.inet_ntoa((0x7f010000 + number).to_bytes(4)), sink.getsockname()[1]))
"""
# IPCTNL_MSG_CT_DELETE without attributes empties the table of this network namespace.
FLUSH_CONNTRACK = """
import socket, struct
netlink = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 12)
netlink.send(struct.pack("IHHIII", 20, 0x0102, 5, 0, 0, 0))
netlink.recv(100)
"""
CLIENT_TO_SERVER = ("client", "server:80")
# These codes report a node without a session, and are true whatever has cut it off.
CUT_OFF = ("no-session", "no-manager", "node-down", "release-pending")


class Answer(NamedTuple):
    """A finding that names the fault exactly. `why` is empty for `doctor`."""
    code: str
    words: tuple
    why: tuple = ()
    host: str = "h1"


class Fault(NamedTuple):
    name: str
    plants: tuple  # context managers that have not been entered
    answers: tuple  # The fault is named exactly once all of these were given.
    also: tuple = ()  # the codes of true consequences


def doctor(code, *words, host="h1"):
    return Answer(code, words, (), host)


def why(code, *words, path=CLIENT_TO_SERVER, host="h1"):
    return Answer(code, words, path, host)


def both(code, *words):
    return doctor(code, *words), why(code, *words)


class PlantedFaults:
    def __init__(self, lab, paths, outside):
        self.lab, self.paths, self.outside = lab, paths, outside
        self.address = {host: lab.env(host)["ADDRESS"] for host in ("h1", "h2", "h3")}

    @contextlib.contextmanager
    def shell(self, host, do, undo):
        try:
            self.lab.on(host, "sh", "-ec", do)
            yield
        finally:
            self.lab.on(host, "sh", "-c", undo)

    def service(self, name, flags, command):
        return self.shell("h1", f"shoal service create -d --name {name} --no-resolve-image "
                          f"--stop-grace-period 0s --network net {flags} busybox {command}",
                          f"shoal service rm {name}")

    def container(self, name, flags, command):
        return self.shell("h3", f"shoal run -d --name {name} {flags} busybox {command}",
                          f"shoal rm -f {name}")

    @contextlib.contextmanager
    def flapping(self, plant, seconds):
        """Plants and removes a fault over and over."""
        done = threading.Event()

        def flap():
            while not done.is_set():
                with plant():
                    done.wait(seconds)
                done.wait(seconds)
        thread = threading.Thread(target=flap)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()

    @contextlib.contextmanager
    def killed(self, host):
        self.lab("kill", host)
        try:
            yield
        finally:
            self.lab("start", host)

    @contextlib.contextmanager
    def hanging(self, host):
        pid = int(self.lab.env(host)["PID"])
        os.kill(pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(pid, signal.SIGCONT)

    @contextlib.contextmanager
    def full_conntrack_table(self, host):
        # On a busy machine, the first entries would expire before the table is full.
        timeout = "sysctl -qw net.netfilter.nf_conntrack_udp_timeout="
        try:
            with self.shell(host, timeout + "600", timeout + "30"):
                self.lab.on(host, sys.executable, "-c", FILL_CONNTRACK, timeout=180)
                yield
        finally:
            self.lab.on(host, sys.executable, "-c", FLUSH_CONNTRACK)

    @contextlib.contextmanager
    def outside_machine(self, rule=None):
        """Runs a server at the outside address, behind a firewall with one rule."""
        listen = ("busybox", "nc", "-ll", "-p", "80", "-e", "true")
        with self.paths.machine(self.outside) as inside, \
                subprocess.Popen([*inside, *listen]) as server:
            try:
                if rule:
                    run(*inside, "nft", "table inet wall { chain c { type filter hook input "
                        f"priority 0; {rule}; }}; }}")
                yield
            finally:
                server.kill()

    @contextlib.contextmanager
    def arrival_on_a_workloads_bridge(self):
        """Makes the packets from h2 reach h3 through a bridge for virtual machines."""
        mac = "02:00:00:00:77:03"
        fabric = ("nsenter", f"--net={self.paths.fabric}")
        run(*fabric, "ip", "link", "add", "detour", "up", "master", "fabric", "type", "veth",
            "peer", "name", "vnet0", "netns", self.lab.env("h3")["NETNS"])
        try:
            with self.shell("h3", f"ip link add virbr0 address {mac} arp off up type bridge; "
                            "ip link set vnet0 master virbr0 up", "ip link del virbr0"), \
                    self.neighbor("h2", "h3", mac):
                yield
        finally:
            run(*fabric, "ip", "link", "del", "detour")

    def neighbor(self, host, peer, mac):
        entry = f"{self.address[peer]} dev eth0"
        return self.shell(host, f"ip neighbor replace {entry} lladdr {mac}",
                          f"ip neighbor del {entry}")

    def all(self):
        return [*self.blocked_ports(), *self.partial(), *self.links(), *self.paired(),
                *self.beyond_the_cluster(), *self.workloads(), *self.nodes()]

    def blocked_ports(self):
        blocked, on_host = self.paths.blocked, self.paths.on_host
        yield Fault("VXLAN blocked one way", (blocked("h2", "h3", "4789/udp"),),
                    both("port-blocked", "4789/udp", "from h2 to h3"))
        yield Fault("VXLAN blocked both ways", (blocked("h2", "h3", "4789/udp", True),),
                    both("port-blocked", "4789/udp", "both directions"))
        yield Fault("VXLAN dropped by the receiver",
                    (on_host("h3", "input", "udp dport 4789 drop"),),
                    both("port-blocked", "4789/udp", "admin"), ("firewall-drops-traffic",))
        yield Fault("the tunnel's port blocked", (blocked("h3", "h2", "7947/udp"),),
                    (doctor("port-blocked", "7947/udp", "from h3 to h2"),))
        for port in ("7946/udp", "7946/tcp"):
            yield Fault(f"{port} blocked", (blocked("h2", "h3", port),),
                        (doctor("port-blocked", port, "from h2 to h3"),))
        yield Fault("a published port blocked", (blocked("h1", "h3", "8081/tcp"),),
                    (why("port-blocked", "8081/tcp", path=("outside", "h3:8081")),))
        yield Fault("a firewall that forwards nothing", (on_host("h3", "forward", "policy drop"),),
                    (doctor("firewall-drops-traffic", "h3"),
                     why("firewall-drops-traffic", "admin", path=("outside", "h3:8081"))))

    def partial(self):
        lossy, in_fabric = self.paths.lossy, self.paths.in_fabric
        for percent in (5, 20, 50):
            yield Fault(f"{percent}% loss", (lossy("h2", "h3", percent, True),),
                        both("packet-loss", "h2", "h3"))
        yield Fault("loss in one direction", (lossy("h3", "h2", 30),),
                    (doctor("packet-loss", "from h3 to h2"), why("packet-loss")))
        yield Fault("loss seen from a worker", (lossy("h2", "h3", 20, True),),
                    (doctor("packet-loss", "h3", host="h2"), why("packet-loss", host="h2")))
        yield Fault("loss on the way to the manager", (lossy("h1", "h3", 20, True),),
                    (doctor("packet-loss", "h1", "h3"),), CUT_OFF)
        yield Fault("loss of VXLAN only", (lossy("h2", "h3", 30, match="udp dport 4789"),),
                    both("packet-loss", "h2", "h3"))
        yield Fault("loss of large packets only",
                    (lossy("h2", "h3", 40, match="udp dport 4789 meta length > 1000"),),
                    both("packet-loss", "h2", "h3"))
        yield Fault("loss in the tunnel", (lossy("h2", "h3", 20, True, "udp dport 7947"),),
                    (doctor("packet-loss", "h2", "h3"),
                     why("packet-loss", path=("client-safe", "server-safe:80"))))
        yield Fault("one bad link in a bond",
                    (in_fabric("h2", "h3", "udp dport 4789 udp sport & 1 == 1 drop"),),
                    (doctor("packet-loss", "from h2 to h3"),))
        yield Fault("a rate limit", (in_fabric("h2", "h3", "meta l4proto udp limit rate over "
                                               "100/second burst 10 packets drop"),),
                    both("packet-loss", "h2", "h3"))
        yield Fault("bursts of loss",
                    (in_fabric("h2", "h3", "meta protocol ip numgen inc mod 40 < 10 drop"),),
                    both("packet-loss", "h2", "h3"))
        yield Fault("a link that flaps",
                    (self.flapping(lambda: in_fabric("h2", "h3", "meta protocol ip drop", True),
                                   0.1),), both("packet-loss", "h2", "h3"))

    def links(self):
        paths = self.paths
        hole = "meta l4proto udp"
        yield Fault("an MTU black hole", (paths.black_hole("h2", "h3", match=hole),),
                    both("mtu-black-hole", "h2", "h3"))
        yield Fault("TCP corrupted", (paths.tcp_corrupted("h2", "h3"),),
                    both("tcp-corrupted", "h2", "h3"))
        yield Fault("a link that is dead one way",
                    (paths.in_fabric("h2", "h3", "meta protocol ip drop"),),
                    both("path-broken", "No probe passes from h2 to h3"))
        yield Fault("a wrong neighbor entry", (self.neighbor("h3", "h2", "02:00:00:00:00:01"),),
                    both("path-broken", "No probe passes from h3 to h2"))
        route = f"blackhole {self.address['h3']}"
        yield Fault("a blackhole route",
                    (self.shell("h2", f"ip route add {route}", f"ip route del {route}"),),
                    (doctor("path-broken", "from h2 to h3", "blackhole"), why("no-route", "h3")))
        yield Fault("Shoal's own source filter", (self.arrival_on_a_workloads_bridge(),),
                    both("source-filter-drops", "from h2 to h3"))
        yield Fault("a filter inside VXLAN",
                    (paths.in_fabric("h2", "h3", f"{INNER_TCP} @th,416,16 80 drop"),),
                    (why("connection-failed", "no examined hop explains it"),))

    def paired(self):
        paths = self.paths

        def loss():
            return paths.lossy("h2", "h3", 20, True)
        yield Fault("loss and a blocked port", (loss(), paths.blocked("h2", "h3", "4789/udp")),
                    (*both("port-blocked", "4789/udp", "from h2 to h3"), doctor("packet-loss")))
        yield Fault("loss and an MTU black hole",
                    (loss(), paths.black_hole("h2", "h3", match="meta l4proto udp")),
                    (*both("mtu-black-hole", "h2", "h3"), doctor("packet-loss")))
        yield Fault("loss and corrupted TCP", (loss(), paths.tcp_corrupted("h2", "h3")),
                    (*both("tcp-corrupted", "h2", "h3"), doctor("packet-loss")))
        yield Fault("loss and no listener", (loss(),),
                    (why("nothing-listening", path=("client", "server:81")), doctor("packet-loss")))
        yield Fault("two ports blocked on different links",
                    (paths.blocked("h2", "h3", "4789/udp"), paths.blocked("h1", "h2", "7946/tcp")),
                    (*both("port-blocked", "4789/udp", "from h2 to h3"),
                     doctor("port-blocked", "7946/tcp", "from h1 to h2")))

    def beyond_the_cluster(self):
        web, closed = (("client", f"{self.outside}:{port}") for port in (80, 81))
        machine = self.outside_machine
        yield Fault("an outside host without that server", (machine(),),
                    (why("connection-refused", path=closed),))
        yield Fault("an outside host that rejects", (machine("tcp dport 80 reject"),),
                    (why("connection-refused", path=web),))
        yield Fault("an outside host that ignores large pings",
                    (machine("icmp type echo-request meta length > 1000 drop"),),
                    (why("large-pings-lost", path=web),))
        yield Fault("loss at an outside host", (machine("numgen random mod 100 < 40 drop"),),
                    (why("packet-loss", path=("client", self.outside)),))

    def workloads(self):
        yield Fault("a server on loopback",
                    (self.container("shy", "--network net", "httpd -f -p 127.0.0.1:80"),),
                    (why("listening-on-loopback", path=("client", "shy:80")),))
        yield Fault("no shared network", (),
                    (why("no-shared-network", path=("client", "server-safe:80")),))
        yield Fault("a service without a suitable node",
                    (self.service("homeless", "--constraint node.hostname==none", "sleep 999"),),
                    (doctor("task-unschedulable", "homeless"),
                     why("no-healthy-task", path=("client", "homeless:80"))))
        yield Fault("a slow crash loop",
                    (self.service("crash", "--restart-delay 1s", "sh -c 'sleep 11; exit 1'"),),
                    (doctor("task-failing", "crash"),))
        yield Fault("a server that exits with 0",
                    (self.service("forks", "--restart-delay 1s", "httpd -h /www"),),
                    (doctor("task-exiting", "forks"),))
        yield Fault("a task that never gets healthy",
                    (self.service("sick", "--health-cmd false --health-start-period 1h",
                                  "sleep 999"),), (doctor("task-waiting", "sick"),))
        yield Fault("a restarting container",
                    (self.container("again", "--restart always", "sh -c 'exit 3'"),),
                    (doctor("container-restarting", "again"),))
        yield Fault("an unhealthy container",
                    (self.container("ill", "--health-cmd false --health-interval 1s "
                                    "--health-retries 1", "sleep 999"),),
                    (doctor("container-unhealthy", "ill"),))

    def nodes(self):
        filler = "/var/lib/shoal/filler"
        yield Fault("a full disk",
                    (self.shell("h3", f"head -c 300m /dev/zero >{filler} || :", f"rm {filler}"),),
                    (doctor("disk-full", "h3"),))
        yield Fault("a full conntrack table", (self.full_conntrack_table("h3"),),
                    (doctor("conntrack-table-full", "h3"),))
        yield Fault("a daemon that hangs", (self.hanging("h3"),),
                    (doctor("daemon-down", "h3", "may hang"),), CUT_OFF)
        yield Fault("a killed daemon", (self.killed("h3"),), (doctor("node-down", "h3"),), CUT_OFF)
        yield Fault("a duplicate host address", (self.paths.duplicate_address("h3"),),
                    (doctor("address-conflict", "h3", host="h3"),
                     doctor("address-conflict", "h3")), (*CUT_OFF, "link-flapping"))
