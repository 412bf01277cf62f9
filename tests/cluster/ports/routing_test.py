#!/usr/bin/env python3
"""Published ports answer beside other programs' routing rules and marks, and for any client.

h1 has two uplinks, each to a router that also plays the clients behind it. The default route uses
`first`. A reply that leaves by the wrong uplink is lost. Reverse path filtering is strict.
"""
import ipaddress
import json
import select
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from idle_clock import daemons, idle_seconds_until
from lab import slow, wait_until
from published import PublishedTest, both_protocols

MESH, BRIDGE, HOST_MODE = 8080, 8081, 8082
OWN_PRIORITIES = [8352, 8353, 8354]
# The addresses of h1 and of the router, without the last number, and a client behind the router.
UPLINKS = {"first": {4: ("198.18.1.", "198.51.100.1"), 6: ("fd18:1::", "fd51::1")},
           "second": {4: ("198.18.2.", "198.51.100.2"), 6: ("fd18:2::", "fd51::2")}}
WG_QUICK = ("not fwmark 51820 table 51820", "table main suppress_prefixlength 0")
TAILSCALE = ("priority 5210 fwmark 0x80000/0xff0000 table main",
             "priority 5230 fwmark 0x80000/0xff0000 table default",
             "priority 5250 fwmark 0x80000/0xff0000 unreachable", "priority 5270 table 52")
# wg-quick restores the mark of every UDP packet from its connection.
WG_QUICK_MARKS = """chain premangle { type filter hook prerouting priority mangle;
    meta l4proto udp meta mark set ct mark; }"""


def router(name):
    return ("ip", "netns", "exec", name)


class Routing(PublishedTest):
    CLEAR = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for name, families in UPLINKS.items():
            (net4, client4), (net6, client6) = families[4], families[6]
            cls.sh(f"""ip netns add {name}
                ip link add {name} type veth peer name eth0 netns {name}
                ip address add {net4}1/24 dev {name}; ip address add {net6}1/64 dev {name} nodad
                ip link set {name} up""")
            cls.sh(f"""ip link set lo up; ip link set eth0 up
                ip address add {net4}2/24 dev eth0; ip address add {net6}2/64 dev eth0 nodad
                ip address add {client4} dev lo; ip address add {client6} dev lo""", router(name))
        cls.sh("""ip route add default via 198.18.1.2; ip -6 route add default via fd18:1::2
            ip tuntap add vpn0 mode tun; ip link set vpn0 up
            sysctl -qw net.ipv4.conf.all.rp_filter=1""")
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "net")
        cls.lab.shoal("h1", "network", "create", "-d", "bridge", "--ipv6", "local")
        cls.task = cls.idle_service("mesh", "h2", "--network", "net", *both_protocols(f"{MESH}:80"))
        cls.local_task = cls.idle_service(
            "direct", "h1", "--network", "net",
            *both_protocols(f"mode=host,published={HOST_MODE},target=80"))
        cls.lab.shoal("h1", "run", "-d", "--name", "near", "--network", "local", "--entrypoint",
                      "sleep", *both_protocols(f"{BRIDGE}:80"), "shop", "1000")
        cls.container = cls.inside("h1", "near")
        for host, inside in (("h2", cls.task), ("h1", cls.local_task), ("h1", cls.container)):
            cls.addClassCleanup(cls.serve(host, inside, 80))

    def setUp(self):
        super().setUp()
        # Shoal's rules move ahead of a test's own rules, and return a moment after these are gone.
        wait_until(lambda: self.priorities(4) == self.priorities(6) == OWN_PRIORITIES,
                   "only Shoal's rules exist, at their usual priorities")

    @classmethod
    def sh(cls, script, inside=(), host="h1"):
        return cls.lab.on(host, *inside, "sh", "-ec", script).stdout

    def change(self, script, undo, **where):
        self.addCleanup(self.sh, undo, **where)
        self.sh(script, **where)

    def add_rules(self, rules, families=(4, 6), **where):
        for family in families:
            self.change("\n".join(f"ip -{family} rule add {rule}" for rule in rules),
                        "\n".join(f"ip -{family} rule del {rule}" for rule in rules), **where)

    def add_default_routes(self, table, way4, way6):
        self.change(f"ip route add default {way4} table {table}\n"
                    f"ip -6 route add default {way6} table {table}",
                    f"ip route flush table {table}; ip -6 route flush table {table}")

    def add_chains(self, chains):
        self.change(f"nft 'table inet other {{ {chains}\n}}'", "nft delete table inet other")

    def start_wg_quick(self):
        self.add_default_routes(51820, "dev vpn0", "dev vpn0")
        self.add_rules(WG_QUICK)
        self.add_chains(WG_QUICK_MARKS)
        self.change("sysctl -qw net.ipv4.conf.all.src_valid_mark=1",
                    "sysctl -qw net.ipv4.conf.all.src_valid_mark=0")

    def rules(self):
        return self.sh("ip -4 rule; ip -6 rule")

    def priorities(self, family):
        """Returns the priorities of all rules except the kernel's own."""
        rules = json.loads(self.sh(f"ip -j -{family} rule"))
        return [rule["priority"] for rule in rules if rule["priority"] not in (0, 32766, 32767)]

    def assert_answers(self, uplink="first", on_link=False, ports=(MESH, BRIDGE, HOST_MODE)):
        """Every port answers in each of its families, and the server sees the client's address."""
        for family, (net, client) in UPLINKS[uplink].items():
            client = f"{net}2" if on_link else client
            places = [f"{net}1:{port}" for port in ports if family == 4 or port != HOST_MODE]
            self.assertEqual(self.wait_for_answers("h1", router(uplink), client, *places), {client})

    def addresses_of(self, host, inside):
        links = json.loads(self.sh("ip -j address show scope global", inside, host))
        return [ipaddress.ip_interface(f"{each['local']}/{each['prefixlen']}")
                for link in links for each in link["addr_info"] if each]

    def seen_from(self, client, port):
        """Returns the client addresses that the server sees, for a client behind `first`."""
        self.change(f"ip address add {client} dev lo", f"ip address del {client} dev lo",
                    inside=router("first"))
        place = f"{UPLINKS['first'][client.version][0]}1:{port}"
        return self.wait_for_answers("h1", router("first"), str(client), place)

    def test_a_vpn_that_starts_later_keeps_its_order_and_its_traffic(self):
        before = self.rules()
        self.start_wg_quick()
        self.assert_answers(on_link=True)
        self.assertIn("dev vpn0", self.sh("ip route get 198.51.100.1"))
        self.assertIn("dev first", self.sh("ip route get 198.18.1.2"))
        self.doCleanups()
        wait_until(lambda: self.rules() == before, "Shoal's rules return to their priorities")

    def test_a_vpn_that_started_first(self):
        self.lab("stop", "h1")
        self.sh("for priority in 8352 8353 8354; do\n"
                "ip -4 rule del priority $priority; ip -6 rule del priority $priority; done")
        self.start_wg_quick()
        self.lab("start", "h1")
        self.assert_answers(on_link=True)

    @slow
    def test_a_vpn_inside_the_task(self):
        where = {"host": "h2", "inside": self.task}
        self.change("ip link add vpn0 type veth peer vpn1; ip link set vpn0 up\n"
                    "ip route add default dev vpn0 table 51820", "ip link del vpn0", **where)
        self.add_rules(WG_QUICK, (4,), **where)
        self.assert_answers(ports=[MESH])

    @slow
    def test_a_tailscale_exit_node(self):
        # The clients are in the tailnet, whose interface is `second`. Table 52 takes everything.
        self.add_default_routes(52, "via 198.18.2.2", "via fd18:2::2")
        self.add_rules(["priority 5200 to " + self.addresses["h1"] + "/24 table main"], (4,))
        self.add_rules(TAILSCALE)
        self.change("sysctl -qw net.ipv4.conf.all.rp_filter=2",
                    "sysctl -qw net.ipv4.conf.all.rp_filter=1")
        self.assert_answers("second")

    def test_the_marks_of_other_programs_survive(self):
        self.add_chains("""
            chain set_marks { type filter hook prerouting priority mangle;
                iifname first meta mark set 0x40001;
                iifname first ct state new ct mark set 0x80002; }
            chain check_marks { type filter hook forward priority filter;
                iifname first meta mark & 0xffffff != 0x40001 drop;
                ct status dnat ct mark & 0xffffff != 0x80002 drop; }""")
        self.assert_answers()

    def test_replies_leave_by_the_uplink_of_the_address_that_was_asked(self):
        before = self.rules()
        self.add_default_routes(102, "via 198.18.2.2", "via fd18:2::2")
        self.add_rules(["from 198.18.2.1 table 102"], (4,))
        self.add_rules(["from fd18:2::/64 table 102"], (6,))
        self.assert_answers("second")
        self.assert_answers("first")
        places = [f"198.18.2.1:{port}" for port in (MESH, BRIDGE, HOST_MODE)]
        for inside in ((), self.container):
            self.wait_for_answers("h1", inside, "", *places)
        self.doCleanups()
        wait_until(lambda: self.rules() == before, "the copies of the source rules are removed")
        wait_until(lambda: self.sh("sysctl -n net.ipv4.conf.second.src_valid_mark") == "0\n",
                   "src_valid_mark is restored")

    @slow
    def test_a_source_routed_uplink_that_is_a_tunnel(self):
        for inside, own, peer in (((), 1, 2), (router("first"), 2, 1)):
            self.change(f"""ip link add tunnel type vxlan id 9 dstport 8472 \\
                    local 198.18.1.{own} remote 198.18.1.{peer}
                ip address add 198.18.3.{own}/24 dev tunnel; ip link set tunnel up""",
                        "ip link del tunnel", inside=inside)
        self.sh("ip route add default via 198.18.3.2 table 103")
        self.add_rules(["from 198.18.3.1 table 103"], (4,))
        self.wait_for_answers("h1", router("first"), "198.51.100.1",
                              f"198.18.3.1:{MESH}", f"198.18.3.1:{BRIDGE}")

    @slow
    def test_uplinks_that_are_chosen_by_connection_marks(self):
        self.add_default_routes(102, "via 198.18.2.2", "via fd18:2::2")
        self.add_rules(["fwmark 2 table 102"])
        self.add_chains("""chain uplinks { type filter hook prerouting priority mangle;
            iifname second ct state new ct mark set 2;
            ct direction reply meta mark set ct mark; }""")
        self.change("sysctl -qw net.ipv4.conf.all.rp_filter=2",
                    "sysctl -qw net.ipv4.conf.all.rp_filter=1")
        self.assert_answers("second")

    @slow
    def test_a_rule_that_cannot_be_preceded_is_reported(self):
        self.add_rules(["priority 2 table 77"], (4,))
        wait_until(lambda: "routing-rule-first" in self.warning_codes("h1"), "the warning appears")
        self.doCleanups()
        wait_until(lambda: "routing-rule-first" not in self.warning_codes("h1"), "it clears")

    def test_removed_rules_and_routes_return_without_a_full_pass(self):
        def routing():
            return self.rules() + self.sh("ip route show table 8353; ip -6 route show table 8353")

        before = routing()
        idle, pids = 0, daemons(self.lab, "h1")
        removals = ("ip rule del priority 8352", "ip -6 rule del priority 8353",
                    "ip rule del priority 8354", "ip route flush table 8353",
                    "ip -6 route flush table 8353", "ip link set shoal_ingress down")
        for removal in removals:
            self.sh(removal)
            idle += idle_seconds_until(
                lambda: self.sh("ip link show shoal_ingress up || true") and routing() == before,
                f"`{removal}` is undone", pids)
        # Each repair would otherwise wait for the next full pass, five seconds after the last.
        self.assertLess(idle, 2 * len(removals))
        self.assert_answers(ports=[MESH])
        # systemd-networkd removes the rules of every other protocol.
        self.assertEqual(self.sh("ip rule show protocol kernel").count("835"), 5)

    def test_the_rules_of_the_last_release_are_replaced(self):
        before = self.rules()
        self.lab("stop", "h1")
        for family in (4, 6):
            for rule in ("8354 nop", "8352 iif shoal_ingress goto 8354",
                         "8353 fwmark 0x53000000/0xff000000 table 8353"):
                self.sh(f"ip -{family} rule del priority {rule.split()[0]}\n"
                        f"ip -{family} rule add protocol 83 priority {rule}")
        monitor = self.lab.start("h1", "ip", "-4", "monitor", "rule")
        self.addCleanup(monitor.kill)

        def listens():
            self.sh("ip rule add priority 32000 nop; ip rule del priority 32000")
            return select.select([monitor.stdout], [], [], 0.1)[0]

        wait_until(listens, "`ip monitor` reports changes")
        self.lab("start", "h1")
        wait_until(lambda: self.rules() == before, "only the new rules remain")
        monitor.kill()
        lines = monitor.communicate()[0].splitlines()
        changes = [line.startswith("Deleted") for line in lines if "835" in line]
        self.assertEqual(changes, 3 * [False] + 3 * [True], "additions precede removals")
        self.assert_answers(ports=[MESH])

    def test_mesh_clients_in_the_subnets_of_the_task_and_of_the_host(self):
        own = self.addresses_of("h2", self.task)
        for subnet in {each.network for each in own + self.addresses_of("h1", self.container)}:
            with self.subTest(subnet=subnet):
                self.assertEqual(self.seen_from(subnet[77], MESH), {str(subnet[77])})
        for address in own:
            with self.subTest(address=address):
                self.seen_from(address.ip, MESH)

    @slow
    def test_a_client_in_a_bridge_subnet_that_has_its_own_route(self):
        client = self.addresses_of("h1", self.container)[0].network[78]
        self.change(f"ip address add {client} dev lo", f"ip address del {client} dev lo",
                    inside=router("second"))
        self.change(f"ip route add {client} via 198.18.2.2", f"ip route del {client}")
        ask = ("h1", router("second"), str(client))
        self.assertEqual(self.wait_for_answers(*ask, f"198.18.2.1:{MESH}"), {str(client)})
        self.wait_for_answers(*ask, f"198.18.2.1:{BRIDGE}")

    def test_bridge_and_host_mode_clients_in_the_subnets_of_the_workload(self):
        for inside, port in ((self.container, BRIDGE), (self.local_task, HOST_MODE)):
            for address in self.addresses_of("h1", inside):
                for client in (address.ip, address.network[77]):
                    with self.subTest(client=client):
                        self.seen_from(client, port)

    def test_a_saved_ruleset_can_be_loaded(self):
        self.add_rules(["from 198.18.2.1 table 102"], (4,))
        wait_until(lambda: "198.18.2.1" in self.sh("nft list ruleset"), "the uplink has a mark")
        for host, inside in (("h1", ()), ("h2", self.task)):
            saved = Path(self.files) / "ruleset"
            self.sh(f"nft list ruleset inet >{saved}; unshare --net nft -f {saved}", inside, host)
            self.assertIn("table inet shoal-ingress", saved.read_text())


if __name__ == "__main__":
    main()
