#!/usr/bin/env python3
"""The operator's NAT rules come before Shoal's, in iptables and in nftables."""
import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import slow, wait_until
from workload import Workload

# h2 tells each client of these ports its address, and h1 has rules for the last three.
PLAIN, MAPPED, EXEMPT, EXCEPTED = PORTS = range(9090, 9094)
SUBNET, SUBNET6 = "172.30.0.0/24", "fd00:30::/64"
# The last rule of each kind would also exempt what the replies of published ports depend on.
IPTABLES = f"""i="ip%(v)stables-%(kind)s -t nat"
$i -A POSTROUTING -o eth0 -p tcp --dport {MAPPED} -j SNAT --to-source %(second)s
$i -N PARTNER; $i -A PARTNER -p tcp --dport {EXCEPTED} -j RETURN
$i -A PARTNER -p tcp -m multiport --dports {EXEMPT},{EXCEPTED} -m comment --comment x -j ACCEPT
$i -A POSTROUTING -s %(subnet)s -o eth+ -j PARTNER
$i -A POSTROUTING ! -o eth0 -j RETURN
"""
IPTABLES_INBOUND = f"""
iptables-%(kind)s -t nat -A PREROUTING -i eth0 -p tcp --dport 8080 -j REDIRECT --to-ports {PLAIN}
iptables-%(kind)s -t nat -A PREROUTING -i eth0 -p tcp --dport 8081 -j ACCEPT
"""
NFTABLES = f"""nft -f - <<'END'
table inet own {{
  set near {{ type ipv4_addr; flags interval; elements = {{ 10.99.0.0/16, {SUBNET} }} }}
  chain partner {{ tcp dport vmap {{ {EXCEPTED} : return, {EXEMPT} : accept }}; }}
  chain out {{ type nat hook postrouting priority srcnat + 10
    tcp dport {MAPPED} snat ip to %(second)s; tcp dport {MAPPED} snat ip6 to %(second6)s
    ip saddr @near counter jump partner; ip6 saddr {SUBNET6} jump partner
    oifname != eth0 accept; counter accept
  }}
  chain in {{ type nat hook prerouting priority 0
    iifname eth0 tcp dport 8080 redirect to :{PLAIN}; iifname eth0 tcp dport {{ 22, 8081 }} accept
  }}
}}
END
"""
SERVER = """
import socket, sys
server = socket.create_server(("::", int(sys.argv[1])), family=socket.AF_INET6, dualstack_ipv6=True)
print("ready", flush=True)
while True:
    connection, client = server.accept()
    with connection:
        connection.sendall(client[0].removeprefix("::ffff:").encode())
"""


def fetch(address, port):
    return "socat", "-u", "-T0.5", f"TCP:{address}:{port},connect-timeout=1", "-"


def request(address, port):
    """Prints the reply. A handshake proves nothing: the socket that holds a port completes it."""
    return "sh", "-c", (r"printf 'GET / HTTP/1.0\r\n\r\n' | "
                        f"socat -t5 - TCP:{address}:{port},connect-timeout=1")


class NatRules(ContainerdTest):
    """h1 has the rules. h2 runs a service's task, and stands for the outside."""
    CLEAR = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        lab = cls.lab
        cls.own, cls.own6, cls.far, cls.far6 = (
            lab.env(host)[key] for host in ("h1", "h2") for key in ("ADDRESS", "ADDRESS6"))
        cls.second = cls.own.rpartition(".")[0] + ".101"
        cls.second6 = cls.own6.rpartition(":")[0] + ":101"
        root_file_system(cls.files / "root.tar")
        lab.shoal("h2", "import", cls.files / "root.tar", "box")
        lab.shoal("h1", "service", "create", "--name", "web", "-p", "8080:80", "--constraint",
                  "node.hostname==h2", "--stop-grace-period", "0s", "box", "httpd", "-f")
        lab.shoal("h1", "network", "create", "-d", "bridge", "--ipv6", "--subnet", SUBNET,
                  "--subnet", SUBNET6, "near")
        lab.on("h1", "sh", "-ec", f"""ip address add {cls.second}/24 dev eth0
            ip address add {cls.second6}/128 dev eth0 nodad preferred_lft 0""")
        lab.on("h2", "sh", "-ec",
               f"ip route add {SUBNET} via {cls.own}; ip route add {SUBNET6} via {cls.own6}")

    def setUp(self):
        self.near = Workload(self, "h1", "near").attach("near", "-p", "8081:7")
        self.near.serve("echo", 7)
        for host, port in [("h1", PLAIN), *(("h2", each) for each in PORTS)]:
            server = self.enterContext(self.lab.start(host, "python3", "-Sc", SERVER, port))
            self.addCleanup(server.kill)
            server.stdout.readline()

    def shell(self, script):
        return self.lab.on("h1", "sh", "-ec", script).stdout

    def sources(self):
        return [self.near.run(*fetch(address, port), check=False).stdout.strip()
                for address in (self.far, f"[{self.far6}]") for port in PORTS]

    def inbound(self):
        """Returns whether h1's own server has the service's port, and whether `near` answers."""
        answer = self.lab.on("h2", *fetch(self.own, 8080), check=False).stdout.strip()
        echo = self.lab.on("h2", *request(self.own, 8081), check=False).stdout
        return answer == self.far, echo != ""

    def check_rules(self, add, remove):
        wanted = [self.own, self.second, self.near.ip4(), self.own,
                  self.own6, self.second6, self.near.ip6(), self.own6]
        self.addCleanup(self.lab.on, "h1", "sh", "-c", remove, check=False)
        self.shell(add)
        wait_until(lambda: self.sources() == wanted, "the rules apply")
        self.lab("restart", "h1")
        self.assertEqual(self.sources(), wanted)
        self.assertEqual(self.inbound(), (True, False))
        for port in (8080, 8081):
            command = request(self.own, port)
            wait_until(lambda: "HTTP/" in self.near.run(*command, check=False).stdout,
                       f"{port} answers")

        tables = [line for line in self.shell("nft list tables").splitlines() if "no-nat" in line]
        # An administrator may save the whole ruleset, and load it at the next boot.
        self.shell(f"nft list {tables[0]} >/run/saved.nft; unshare -n nft -f /run/saved.nft")
        self.shell(f"nft delete {tables[0]}")
        wait_until(lambda: self.sources() == wanted, "the copy is restored")

        self.shell(remove)
        wait_until(lambda: "no-nat" not in self.shell("nft list tables"), "the copy is gone")
        self.assertEqual(self.sources(), [self.own] * len(PORTS) + [self.own6] * len(PORTS))
        self.assertEqual(self.inbound(), (False, True))

    def check_iptables(self, kind):
        families = [{"v": "", "second": self.second, "subnet": SUBNET},
                    {"v": "6", "second": self.second6, "subnet": SUBNET6}]
        self.check_rules("".join(IPTABLES % {"kind": kind, **each} for each in families) +
                         IPTABLES_INBOUND % {"kind": kind},
                         f"for i in iptables ip6tables; do $i-{kind} -t nat -F; "
                         f"$i-{kind} -t nat -X; done")

    def test_a_chosen_address_outranks_a_masquerade_for_all_traffic(self):
        self.addCleanup(self.shell, "iptables-nft -t nat -F")
        self.shell(f"""i="iptables-nft -t nat -A POSTROUTING -o eth0"
            $i -p tcp --dport {MAPPED} -j SNAT --to-source {self.own}; $i -j MASQUERADE""")
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "-o",
                       f"com.docker.network.host_ipv4={self.second}", "mail")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "mail")
        mail = Workload(self, "h1", "mail").attach("mail")

        def source(workload, port):
            return workload.run(*fetch(self.far, port), check=False).stdout.strip()

        wait_until(lambda: source(mail, PLAIN) == self.second, "the network has its address")
        self.assertEqual([source(mail, MAPPED), source(self.near, PLAIN)], [self.own] * 2)

    def test_iptables(self):
        self.check_iptables("nft")

    @slow
    def test_iptables_legacy(self):
        self.check_iptables("legacy")

    def test_nftables(self):
        self.check_rules(NFTABLES % {"second": self.second, "second6": self.second6},
                         "nft delete table inet own")


if __name__ == "__main__":
    main()
