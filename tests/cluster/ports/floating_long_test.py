#!/usr/bin/env python3
"""Floating addresses on every transport, with virtual MACs, partitions, wrong clocks and fights."""
import re
import sys
import time
import unittest
from pathlib import Path

import search_path  # noqa: F401
from clocks import HOUR, Clocks
from containers import main
from floating import ANNOUNCE, KEEPALIVED, TRANSPORTS, Client, FloatingTest, Holder, Lan
from lab import wait_until

VIRTUAL_MAC = "00:00:5e:00:01:07"


class Faults(FloatingTest):
    def test_a_virtual_mac_moves_on_every_transport(self):
        for transport, flags in self.transports().items():
            lan = Lan(self, f"vmac-{transport}", *flags)
            one, two = Holder(self, lan, "h1", "one"), Holder(self, lan, "h2", "two")
            clients = [Client(self, lan, host, f"client{host}") for host in ("h1", "h3")]
            for holder in (one, two, one):
                holder.run("sh", "-ec", "echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore; "
                           f"ip link add vrrp link eth0 address {VIRTUAL_MAC} up type macvlan")
                holder.add("vrrp")
                holder.announce("vrrp", VIRTUAL_MAC)
                for client in clients:
                    client.follows(holder.name)
                self.wait_for_notes(lan, f"(virtual MAC {VIRTUAL_MAC})", ("h3",))
                holder.run("ip", "link", "del", "vrrp")
            self.doCleanups()

    def test_repair_recreates_the_interface_of_a_holder_with_a_virtual_mac(self):
        lan = Lan(self, "repair", "-o", "shoal.multicast=false")
        one, two = Holder(self, lan, "h1", "one"), Holder(self, lan, "h2", "two")
        client = Client(self, lan, "h3", "client")
        two.take()
        one.add()
        one.announce(mac=VIRTUAL_MAC)
        self.wait_for_notes(lan, f"(virtual MAC {VIRTUAL_MAC})")
        one.run("ip", "link", "del", "eth0")
        client.follows(two.name)
        client.wait_to_reach(one.ip4())
        wait_until(lambda: one.take() or "(MAC " + one.mac in self.notes(lan, "h3")[0],
                   "h1 listens on the new port")

    def test_a_claim_takes_no_other_endpoints_mac(self):
        lan = Lan(self, "thief", "-o", "shoal.multicast=false")
        thief, victim = Holder(self, lan, "h1", "thief"), Holder(self, lan, "h2", "victim")
        client = Client(self, lan, "h3", "client")
        thief.add()
        thief.announce(mac=victim.mac)
        self.wait_for_notes(lan, f"is held by {thief.name} on node h1 (MAC {thief.mac})")
        client.follows(thief.name)
        client.wait_to_reach(victim.ip4())

    def test_duplicate_address_detection_passes_after_a_move(self):
        for transport in ("clear", "tunnel"):
            lan = Lan(self, f"dad-{transport}", *TRANSPORTS[transport])
            one, two = Holder(self, lan, "h1", "one"), Holder(self, lan, "h2", "two")
            client = Client(self, lan, "h3", "client")
            one.take()
            client.follows(one.name)
            one.drop()
            two.run("sh", "-ec", f"ip addr add {lan.vip4}/24 dev eth0; "
                    f"ip addr add {lan.vip6}/64 dev eth0")
            client.follows(two.name)
            self.doCleanups()

    def test_the_latest_claim_wins_after_a_partition_whatever_the_clocks_say(self):
        clocks = Clocks(self.lab, self.hosts)
        self.addCleanup(clocks.close)
        self.addCleanup(self.lab, "restart", "all")
        self.addCleanup(self.lab.environment.pop, "LD_PRELOAD")
        clocks.set(HOUR, "h1")
        self.lab("restart", "all")
        lan = Lan(self, "split", *TRANSPORTS["tunnel"])
        one, two = Holder(self, lan, "h1", "one"), Holder(self, lan, "h2", "two")
        client = Client(self, lan, "h3", "client")
        client.wait_to_reach(two.ip4())
        self.addCleanup(self.lab, "heal")
        self.lab("cut", "h2")
        one.take()
        client.follows(one.name)
        wait_until(lambda: "state=failed" in self.lab.log("h2", 5), "h2 is cut off")
        two.take()
        self.wait_for_notes(lan, f"is held by {two.name}", ("h2",))
        self.lab("heal")
        self.wait_for_notes(lan, f"is held by {two.name}")
        client.follows(two.name)

    def test_a_claim_stands_while_its_daemon_is_down_until_a_later_one(self):
        lan = Lan(self, "down")
        one, two = Holder(self, lan, "h1", "one"), Holder(self, lan, "h2", "two")
        client = Client(self, lan, "h3", "client")
        two.take()
        client.follows(two.name)
        answers = client.watch()
        self.lab("kill", "h2")
        self.addCleanup(self.lab, "start", "h2")
        self.wait_for_notes(lan, "but that node is down", ("h1", "h3"))
        self.assertEqual(answers(), {two.name})
        one.take()
        client.follows(one.name)
        self.lab("start", "h2")
        self.wait_for_notes(lan, f"is held by {one.name}")

    def test_a_fight_floods_no_log(self):
        lan = Lan(self, "fight")
        one, two = Holder(self, lan, "h1", "one"), Holder(self, lan, "h2", "two")
        client = Client(self, lan, "h3", "client")
        for holder in (one, two):
            holder.add()
        fighters = [holder.start("python3", "-SBc", ANNOUNCE, "eth0", holder.mac, 8000, lan.vip4)
                    for holder in (one, two)]
        self.assertEqual([fighter.wait() for fighter in fighters], [0, 0])
        one.announce()
        client.follows(one.name)
        log = Path(self.lab.env("h3")["LOG"]).read_text()
        self.assertIn(len(re.findall(f"new holder network=fight address={lan.vip4}", log)),
                      range(2, 13))

    @unittest.skipUnless(KEEPALIVED.exists(), "keepalived is not unpacked")
    def test_keepalived_on_every_transport(self):
        self.import_keepalived("h1", "h2")
        for transport, flags in self.transports().items():
            for options in ("", "use_vmac"):
                lan = Lan(self, transport + options.removeprefix("use_"), *flags)
                master = self.keepalived(lan, "h1", 200, options)
                client = Client(self, lan, "h3", "client")
                client.follows(master)
                backup = self.keepalived(lan, "h2", 100, options)
                self.wait_for_vrrp("h2", backup, "BACKUP")
                # A backup that hears no advertisements would take over within 2 s.
                answers = client.watch()
                time.sleep(3)
                self.assertEqual(answers(), {master})
                killed = time.time()
                self.lab.shoal("h1", "kill", master)
                seconds = [round(at - killed, 2) for at in client.follows(backup)]
                print(f"{lan.name}: IPv4 and IPv6 followed after {seconds} s", file=sys.stderr)
                self.lab.shoal("h1", "start", master)
                client.follows(master)
                self.doCleanups()


if __name__ == "__main__":
    main()
