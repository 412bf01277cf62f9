#!/usr/bin/env python3
"""Shoal beside another firewall, and on a host that an administrator makes a router."""
import json
import re

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import ClusterTest, slow, wait_until
from workload import Workload

DROPS, RESTRICTED = "firewall-drops-traffic", "forwarding-restricted"
BYPASS = "firewall-bypasses-docker"
CLOSED, KEPT = "port-closed-by-firewall", "port-kept-open"

# These are the rules of Docker 28 for a bridge with one published port.
DOCKER = """
iptables -N DOCKER-USER; iptables -N DOCKER; iptables -P FORWARD DROP
iptables -A FORWARD -j DOCKER-USER
iptables -A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
iptables -A FORWARD -o docker0 -j DOCKER
iptables -A FORWARD -i docker0 -j ACCEPT
iptables -A DOCKER -d 172.17.0.2 ! -i docker0 -o docker0 -p tcp --dport 80 -j ACCEPT
iptables -A DOCKER ! -i docker0 -o docker0 -j DROP
"""
# Docker before 28 leaves unpublished ports to the policy. The operator keeps one client out.
OLD_DOCKER = """
iptables -P FORWARD DROP
for chain in DOCKER-ISOLATION DOCKER-USER; do
  iptables -N $chain; iptables -I FORWARD -j $chain
done
iptables -A DOCKER-ISOLATION ! -s 172.30.2.0/24 -o br-internal -j DROP
iptables -A DOCKER-USER -i eth0 -s {client} -j DROP
iptables -A DOCKER-USER -j RETURN
"""
DOCKER_BRIDGES = ("docker0", "br-docker", "br-internal")
DOCKER_CONTAINER = """
ip link add {bridge} up type bridge; ip address add 172.30.{n}.1/24 dev {bridge}
ip netns add {bridge}
ip link add port{n} up master {bridge} type veth peer name eth0 netns {bridge}
ip -n {bridge} link set eth0 up; ip -n {bridge} address add 172.30.{n}.2/24 dev eth0
ip -n {bridge} route add default via 172.30.{n}.1
"""
ADVICE_OF_0_2_0 = """
iptables -I DOCKER-USER -i shoal+ -j ACCEPT; iptables -I DOCKER-USER -o shoal+ -j ACCEPT
iptables -A FORWARD -i br-+ -j ACCEPT
iptables -A FORWARD -o br-+ -m conntrack --ctstate ESTABLISHED,RELATED,DNAT -j ACCEPT
"""
# Some cloud images end their chains with a REJECT rule.
LEGACY = """
for program in iptables-legacy ip6tables-legacy; do
  $program -N KNOWN; $program -A KNOWN -m state --state ESTABLISHED -j ACCEPT
  $program -A FORWARD -j KNOWN; $program -A FORWARD -o wg0 -j ACCEPT
  $program -A FORWARD -m comment --comment last -j REJECT
done
"""
NFTABLES = """nft -f - <<'END'
table inet filter {
  set inside { type ifname; elements = { "wg0", "lan0" } }
  chain input { type filter hook input priority 0; policy drop;
    ct state vmap { established : accept, related : accept, invalid : drop }
    iif lo accept; meta l4proto ipv6-icmp accept
    tcp dport { 22, 2377, 8080, 8081 } accept; th dport 7946 accept
  }
  chain forward { type filter hook forward priority 0; policy drop; iifname @inside accept; }
}
END
"""
# Each of these tables drops by default, and admits Shoal in its own way.
ADMITTING = """nft -f - <<'END'
table inet names {
  set ours { type ifname; flags interval; elements = { "shoal*", "br-*" } }
  chain forward { type filter hook forward priority 0; policy drop;
    iifname @ours accept; oifname @ours accept
  }
}
table ip subnets {
  chain forward { type filter hook forward priority 0;
    ct state established accept; ct status dnat accept
    ip saddr { 172.16.0.0/12, 192.168.0.0/16 } accept; reject
  }
}
table inet unusual {
  chain forward { type filter hook forward priority 0; policy drop; meta length > 1 accept; }
}
table inet asleep { flags dormant;
  chain forward { type filter hook forward priority 0; policy drop; }
}
END
"""
# It refuses TCP to the published ports, and nothing that the cluster needs.
WALL = """nft 'table inet filter { chain input { type filter hook input priority 0;
  ct state established,related accept; iif lo accept; tcp dport 8000-8999 drop; }; }'
"""
NO_FIREWALL = """
for table in 'ip filter' 'ip6 filter' 'inet filter' 'inet names' 'ip subnets' 'inet unusual' \\
    'inet asleep'; do
  nft "table $table; delete table $table"
done
for program in iptables-legacy ip6tables-legacy; do $program -F; $program -X; done
"""


def warning(lab, host, code):
    found = [each for each in lab.json(host, "status", "--json").get("Health") or []
             if each["Code"] == code]
    return found[0] if found else None


def commands_of(found):
    return re.search("`(.*?)`", found["Remedy"])[1]


class FirewallTest(ContainerdTest):
    """h1 has the firewall. h2 runs a service's task, and stands for the outside."""
    CLEAR = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "root.tar")
        cls.lab.shoal("h2", "import", cls.files / "root.tar", "box")
        cls.lab.shoal("h1", "service", "create", "--name", "web", "-p", "8080:80", "--constraint",
                      "node.hostname==h2", "--stop-grace-period", "0s", "box", "httpd", "-f")
        cls.lab.on("h2", "sh", "-ec", f"""
            ip netns add client; ip link add link eth0 eth1 netns client type macvlan mode bridge
            ip -n client addr add {cls.lab.env("h1")["ADDRESS"].rpartition(".")[0]}.99/24 dev eth1
            ip -n client link set eth1 up""")

    def setUp(self):
        self.addCleanup(wait_until, lambda: not warning(self.lab, "h1", DROPS), "no warning")
        self.addCleanup(self.shell, NO_FIREWALL)
        self.outside = self.lab.env("h2")
        self.network("shop")
        self.over = Workload(self, "h1", "over").attach("shop")
        self.near = self.on_bridge("near", "-p", "8081:7")
        self.near.serve("echo", 7)
        wait_until(lambda: not self.broken(), "everything works without a firewall")

    def shell(self, script):
        self.lab.on("h1", "sh", "-ec", script)

    def on_bridge(self, name, *flags):
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "--ipv6", name)
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", name)
        return Workload(self, "h1", name).attach(name, *flags)

    def opens(self, port):
        target = f"TCP:{self.lab.env('h1')['ADDRESS']}:{port},connect-timeout=1"
        return self.lab.on("h2", "ip", "netns", "exec", "client", "socat", "-u", "/dev/null",
                           target, check=False).returncode == 0

    def leaves(self, workload, address="ADDRESS"):
        # A firewall's REJECT looks like a closed port, so this uses an open one.
        port = 7946 if address == "ADDRESS" else 8080
        return workload.probe(self.outside[address], port) == "open"

    def broken(self):
        works = {"service port": self.opens(8080), "bridge port": self.opens(8081),
                 "overlay egress": self.leaves(self.over), "bridge egress": self.leaves(self.near),
                 "IPv6 egress": self.leaves(self.near, "ADDRESS6")}
        return [name for name, good in works.items() if not good]

    def wait_for_ports(self, *ports):
        """Waits until these are the published ports that the outside reaches."""
        wait_until(lambda: tuple(filter(self.opens, (8080, 8081))) == ports, f"{ports} are open")

    def doctors_remedies(self):
        report = json.loads(self.lab.shoal("h1", "doctor", "--json", check=False).stdout)
        return [commands_of(each) for each in report["Findings"] if each["Code"] == CLOSED]

    def follow_advice(self, firewall, tables):
        self.shell(firewall)

        def names_all():
            found = warning(self.lab, "h1", DROPS)
            return found and all(table in found["Cause"] for table in tables) and found
        found = wait_until(names_all, "the warning names the tables")
        self.assertFalse(self.leaves(self.near))
        self.shell(commands_of(found))
        wait_until(lambda: not self.broken(), "everything works after the advice")
        self.assertTrue(self.leaves(self.on_bridge("later")))
        wait_until(lambda: not warning(self.lab, "h1", DROPS), "the warning clears")
        return found

    def beside_old_docker(self):
        for n, bridge in enumerate(DOCKER_BRIDGES):
            self.shell(DOCKER_CONTAINER.format(bridge=bridge, n=n))
            self.addCleanup(self.shell, f"ip link del port{n}; ip link del {bridge}; "
                                        f"ip netns del {bridge}")
        self.assertEqual(self.reaches_docker(self.over), list(DOCKER_BRIDGES))
        self.shell(OLD_DOCKER.format(client=self.outside["ADDRESS"].rpartition(".")[0] + ".99"))

    def reaches_docker(self, workload):
        # This uses TCP, because ufw forwards every ping by default.
        return [bridge for n, bridge in enumerate(DOCKER_BRIDGES)
                if workload.reaches(f"172.30.{n}.2")]

    def assert_only_the_policy_is_lifted(self, code):
        self.shell(commands_of(wait_until(lambda: warning(self.lab, "h1", code), code)))
        self.assertEqual(self.reaches_docker(self.over) + self.reaches_docker(self.near), [])
        self.assertEqual(self.broken(), ["service port", "bridge port"])
        wait_until(lambda: not warning(self.lab, "h1", DROPS)
                   and not warning(self.lab, "h1", BYPASS), "the warnings clear")
        self.shell("iptables -D DOCKER-USER 1")
        self.assertEqual(self.broken(), [])


class OtherFirewalls(FirewallTest):
    def test_a_forward_policy_in_both_families(self):
        found = self.follow_advice("iptables -P FORWARD DROP; ip6tables -P FORWARD DROP",
                                   ["ip filter", "ip6 filter"])
        self.assertIn("netfilter-persistent save", found["Remedy"])

    @slow
    def test_the_commands_for_only_the_current_networks(self):
        self.shell("iptables -P FORWARD DROP")
        found = wait_until(lambda: (each := warning(self.lab, "h1", DROPS))
                           and "br-" in each["Cause"] and "gwbridge" in each["Cause"] and each,
                           "the warning names the bridges")
        self.shell(re.findall("`(.*?)`", found["Remedy"])[-1])
        self.assertEqual(self.broken(), [])
        wait_until(lambda: not warning(self.lab, "h1", DROPS), "the warning clears")

    def test_dockers_rules(self):
        self.follow_advice(DOCKER, ["ip filter"])

    def test_a_rule_of_the_operator_that_drops_everything(self):
        found = self.follow_advice("iptables -N DOCKER-USER; iptables -A DOCKER-USER -j DROP\n"
                                   "iptables -A FORWARD -j DOCKER-USER", ["ip filter"])
        self.assertNotIn("ACCEPT", found["Remedy"])

    @slow
    def test_the_operators_rules_and_dockers_isolation_still_apply(self):
        self.beside_old_docker()
        self.assert_only_the_policy_is_lifted(DROPS)

    def test_the_rules_that_an_older_release_advised_are_replaced(self):
        self.beside_old_docker()
        self.shell(ADVICE_OF_0_2_0)
        self.assert_only_the_policy_is_lifted(BYPASS)

    @slow
    def test_iptables_legacy_with_a_final_reject(self):
        self.follow_advice(LEGACY, ["ip filter of iptables-legacy", "ip6 filter of"])

    def test_an_nftables_ruleset_that_also_drops_vxlan(self):
        self.network("clear", "--opt", "encrypted=false")
        found = self.follow_advice(NFTABLES, ["inet filter", "4789/udp"])
        self.assertIn("/etc/nftables.conf", found["Remedy"])

    def test_an_input_policy_that_also_drops_replies(self):
        self.addCleanup(self.shell, "iptables -P INPUT ACCEPT")
        self.shell("""iptables -A INPUT -i lo -j ACCEPT
                      iptables -A INPUT -p tcp -m multiport --dports 2377,7946 -j ACCEPT
                      iptables -A INPUT -p udp -j ACCEPT; iptables -P INPUT DROP""")
        connect = ("socat", "-u", "/dev/null",
                   f"TCP:{self.outside['ADDRESS']}:7946,connect-timeout=2")
        self.assertNotEqual(self.lab.on("h1", *connect, check=False).returncode, 0)
        self.shell(commands_of(wait_until(lambda: warning(self.lab, "h1", DROPS), "a warning")))
        self.lab.on("h1", *connect)
        wait_until(lambda: not warning(self.lab, "h1", DROPS), "the warning clears")

    def test_published_ports_follow_the_input_rules(self):
        self.shell(WALL)
        self.wait_for_ports()
        own = self.lab.env("h1")["ADDRESS"]
        for port in (8080, 8081):
            self.shell(f"socat -u /dev/null TCP:{own}:{port},connect-timeout=5")
            self.assertEqual(self.over.probe(own, port, 5), "open")
        why = self.lab.shoal("h1", "why", "198.51.100.7", f"{own}:8080", "--json", check=False)
        cause = json.loads(why.stdout)["Cause"]
        self.assertEqual(cause["Code"], CLOSED)
        self.shell(commands_of(cause))
        self.wait_for_ports(8080)
        (command,) = self.doctors_remedies()
        self.shell(command)
        self.wait_for_ports(8080, 8081)
        self.assertEqual(self.doctors_remedies(), [])

    def test_a_new_port_is_closed_at_once_and_its_command_says_so(self):
        self.shell(WALL)
        wait_until(lambda: not self.opens(8081), "the rules apply")
        late = Workload(self, "h1", "late")
        late.serve("echo", 7)
        done = self.lab.shoal("h1", "attach", "near", "--netns", late.netns, "--name", "late",
                              "-p", "8082:7")
        self.addCleanup(self.lab.shoal, "h1", "detach", "near", "late")
        self.assertFalse(self.opens(8082))
        self.shell(commands_of({"Remedy": done.stderr}))
        wait_until(lambda: self.opens(8082), "the printed rule opens the port")
        created = self.lab.shoal("h1", "service", "create", "--detach", "--name", "idle",
                                 "--replicas", "0", "--no-resolve-image", "-p", "8083:80", "box")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "idle")
        self.assertIn("tcp dport 8083 accept", created.stderr)

    @slow
    def test_the_label_and_rules_for_some_addresses_decide(self):
        self.shell(WALL + "nft insert rule inet filter input ip saddr 10.0.0.0/8 accept")
        self.wait_for_ports()
        client = self.outside["ADDRESS"].rpartition(".")[0] + ".99"
        self.lab.shoal("h1", "service", "update", "--label-add",
                       f"shoal.allow.published={client}", "web")
        try:
            self.wait_for_ports(8080)
        finally:
            self.lab.shoal("h1", "service", "update", "--label-rm", "shoal.allow.published", "web")
        self.wait_for_ports()
        self.shell(f"nft insert rule inet filter input ip saddr {client} tcp dport 8081 accept")
        self.wait_for_ports(8081)
        self.lab("restart", "h1")
        self.assertFalse(self.opens(8080))
        self.shell("nft delete table inet shoal-firewall")
        self.wait_for_ports(8081)

    def test_an_upgrade_keeps_open_ports_until_the_operator_decides(self):
        self.lab("stop", "h1")
        self.shell(WALL + "rm /var/lib/shoal/firewall")  # Release 0.6.0 has no such file.
        self.lab("start", "h1")
        self.lab("restart", "h1")
        remedy = wait_until(lambda: warning(self.lab, "h1", KEPT), "a warning")["Remedy"]
        self.assertTrue(self.opens(8080) and self.opens(8081))
        admit, _, close = re.findall("`(.*?)`", remedy)
        self.shell(admit)
        wait_until(lambda: "8080" not in warning(self.lab, "h1", KEPT)["Cause"], "one is left")
        self.assertTrue(self.opens(8081))
        self.shell(close)
        self.assertEqual((self.opens(8080), self.opens(8081)), (True, False))
        wait_until(lambda: not warning(self.lab, "h1", KEPT), "the warning clears")

    @slow
    def test_firewalls_that_admit_shoal_are_not_blamed(self):
        self.shell(ADMITTING)
        self.assertTrue(self.leaves(self.near) and self.opens(8080))
        self.shell("""iptables-legacy -N DOCKER-USER; iptables-legacy -A FORWARD -j DOCKER-USER
                      iptables-legacy -A DOCKER-USER -s 198.51.100.0/24 -j DROP""")
        self.shell("ip6tables -P FORWARD DROP")
        cause = wait_until(lambda: warning(self.lab, "h1", DROPS), "a warning")["Cause"]
        self.assertIn("the host firewall (table ip6 filter) drops", cause)


@slow
class LaterRouter(ClusterTest):
    """h1 routes between h2 and a VPN client, after Shoal has enabled forwarding for a bridge."""
    JOIN = False
    KEYS = ("net.ipv4.ip_forward", "net.ipv6.conf.all.forwarding")

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab.on("h1", "sh", "-ec", """
            ip netns add peer; ip link add wg0 up type veth peer name eth0 netns peer
            ip addr add 10.99.0.1/24 dev wg0; ip addr add fd99::1/64 dev wg0 nodad
            ip -n peer addr add 10.99.0.2/24 dev eth0; ip -n peer addr add fd99::2/64 dev eth0 nodad
            ip -n peer link set eth0 up
            ip -n peer route add default via 10.99.0.1; ip -n peer route add default via fd99::1""")
        router = cls.lab.env("h1")
        cls.lab.on("h2", "ip", "route", "add", "10.99.0.0/24", "via", router["ADDRESS"])
        cls.lab.on("h2", "ip", "route", "add", "fd99::/64", "via", router["ADDRESS6"])

    def setUp(self):
        self.write(0, *self.KEYS)
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "--ipv6", "front")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "front", check=False)
        self.assertEqual(self.values(), ["1", "1"])

    def write(self, value, *keys):
        self.lab.on("h1", "sysctl", "-w", *(f"{key}={value}" for key in keys))

    def values(self):
        return self.lab.on("h1", "sysctl", "-n", *self.KEYS).stdout.split()

    def routes(self, address):
        return self.lab.on("h1", "ip", "netns", "exec", "peer", "busybox", "ping", "-c1", "-W1",
                           self.lab.env("h2")[address], check=False).returncode == 0

    def test_each_family_is_handed_over_by_itself(self):
        self.write(1, "net.ipv4.conf.all.forwarding")
        wait_until(lambda: self.routes("ADDRESS"), "h1 routes IPv4")
        self.assertFalse(self.routes("ADDRESS6"))
        self.lab("restart", "h1")
        self.lab.shoal("h1", "network", "rm", "front")
        self.assertEqual(self.values(), ["1", "0"])
        self.assertTrue(self.routes("ADDRESS"))

    def test_a_claim_that_shoald_missed_is_a_warning_with_a_remedy(self):
        self.lab("stop", "h1")
        self.write(1, *self.KEYS)
        self.lab("start", "h1")
        found = wait_until(lambda: not self.routes("ADDRESS")
                           and warning(self.lab, "h1", RESTRICTED), "the drops are reported")
        self.lab.on("h1", "sh", "-ec", commands_of(found))
        wait_until(lambda: self.routes("ADDRESS") and self.routes("ADDRESS6"), "h1 routes")
        wait_until(lambda: not warning(self.lab, "h1", RESTRICTED), "the warning clears")
        self.lab.shoal("h1", "network", "rm", "front")
        self.assertEqual(self.values(), ["1", "1"])

    def test_cleanup_leaves_forwarding_that_others_need(self):
        for claim in ("ip link add docker0 type bridge", "sysctl -w net.ipv4.ip_forward=1"):
            with self.subTest(claim):
                self.lab.on("h1", "sh", "-ec", claim)
                self.lab("stop", "h1")
                try:
                    self.lab.on("h1", "shoald", "--cleanup")
                    self.assertEqual(self.lab.on("h1", "nft", "list", "tables").stdout, "")
                    self.assertTrue(self.routes("ADDRESS"))
                finally:
                    self.lab.on("h1", "ip", "link", "del", "docker0", check=False)
                    self.write(0, *self.KEYS)
                    self.lab("start", "h1")
                wait_until(lambda: self.values() == ["1", "1"], "Shoal enables forwarding again")


if __name__ == "__main__":
    main()
