#!/usr/bin/env python3
"""Beside the real firewalld, a published port is as open as a plain server's."""
import json
import re

from machines import COMMAND_SECONDS, MachineTest, main, wait_until
from advice import remedy, warnings
from firewalls import FIREWALLD, START_FIREWALLD, STOP_FIREWALLD
from workload import Workload

PUBLISHED, PLAIN = 8080, 9080
DROPS = "firewall-drops-traffic"


class Firewalld(MachineTest):
    """h2 has the firewall, and h1 stands for the outside."""

    def shell(self, script):
        return self.lab.on("h2", "sh", "-ec", FIREWALLD + script)

    def for_both_ports(self, script):
        for port in (PUBLISHED, PLAIN):
            self.shell(script.replace(str(PUBLISHED), str(port)))

    def expect(self, ipv4, ipv6):
        def answers(address, port):
            return not self.lab.on("h1", "socat", "-u", "/dev/null",
                                   f"TCP:{address}:{port},connect-timeout=5",
                                   check=False).returncode
        there = self.lab.env("h2")
        for address, is_open in ((there["ADDRESS"], ipv4), (f"[{there['ADDRESS6']}]", ipv6)):
            wait_until(lambda: answers(address, PLAIN) == answers(address, PUBLISHED) == is_open,
                       f"both ports of {address} are {'open' if is_open else 'closed'}",
                       COMMAND_SECONDS)

    def setUp(self):
        self.lab.shoal("h2", "network", "create", "-d", "bridge", "--ipv6", "front")
        self.addCleanup(self.lab.shoal, "h2", "network", "rm", "front")
        Workload(self, "h2", "web").attach("front", "-p", f"{PUBLISHED}:7").serve("echo", 7)
        plain = self.shell(f"socat TCP6-LISTEN:{PLAIN},fork,reuseaddr /dev/null "
                           "</dev/null >/dev/null 2>&1 & echo $!")
        self.addCleanup(self.shell, f"kill {plain.stdout}")
        self.expect(True, True)
        self.addCleanup(wait_until, lambda: self.lab.connected("h2")
                        and DROPS not in warnings(self.lab, "h2"), "h2 is well", COMMAND_SECONDS)
        self.shell(START_FIREWALLD)
        self.addCleanup(self.shell, STOP_FIREWALLD)
        wait_until(lambda: self.shell("firewall-cmd --state"), "firewalld runs", COMMAND_SECONDS)

    def test_an_exposed_network_needs_no_rule(self):
        self.network("shop", "--ipv6")
        db = Workload(self, "h2", "db").attach("shop")
        db.serve("echo", 7)
        self.lab.shoal("h2", "network", "expose", "shop")
        self.addCleanup(self.lab.shoal, "h2", "network", "unexpose", "shop")
        for address in (db.ip4(), f"[{db.ip6()}]"):
            self.shell(f"socat -u /dev/null TCP:{address}:7,connect-timeout=20")

    def test_published_ports_follow_the_zone(self):
        self.expect(False, False)
        self.shell(re.search("`(.*?)`", remedy(self.lab, "h2", DROPS))[1])
        wait_until(lambda: DROPS not in warnings(self.lab, "h2"), "the advice works",
                   COMMAND_SECONDS)
        self.expect(False, False)
        self.for_both_ports("firewall-cmd --add-rich-rule='rule family=ipv4 source address="
                            f"{self.lab.env('h1')['ADDRESS']} port port={PUBLISHED} protocol=tcp "
                            "accept'")
        self.expect(True, False)

        def note():
            report = json.loads(self.lab.shoal("h2", "doctor", "--json", check=False).stdout)
            return next((each for each in report["Findings"] or ()
                         if each["Code"] == "port-closed-by-firewall"), None)
        found = wait_until(note, "doctor names the port", COMMAND_SECONDS)
        self.for_both_ports(re.search("`(.*?)`", found["Remedy"])[1])
        self.expect(True, True)
        self.for_both_ports(f"firewall-cmd --remove-port={PUBLISHED}/tcp")
        self.expect(False, False)


if __name__ == "__main__":
    main()
