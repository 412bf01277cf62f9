#!/usr/bin/env python3
"""One short seed of the surroundings search, and faults that its judge must notice."""
import unittest

import search_path  # noqa: F401
from containers import main
from lab import slow
from search import play
from surroundings_search import shared_containerd
from surroundings_world import World

HARMLESS = ("h1 address=198.18.1.10 gateway=198.18.1.1 dns=198.18.3.53 client=198.18.4.9 "
            "h2 address=198.18.2.10 gateway=198.18.2.1 dns=198.18.5.53")


class FaultyWorld(World):
    def do_plant(self, host, *command):
        self.machines.type(host, " ".join(command), check=True)


class CarefulWorld(World):
    def do_doctor(self):
        followed = []
        while self.operator.repair([("h1", "doctor")], followed, is_known=False):
            pass
        self.machines.type("h1", "shoal doctor", check=True)


class Search(unittest.TestCase):
    def setUp(self):
        self.enterContext(shared_containerd())

    def assert_passes(self, world_type, sequence):
        outcome = play(world_type, sequence)
        self.assertFalse(outcome.kind, "\n".join([*outcome.transcript, outcome.detail]))

    def test_a_seed_in_which_0_5_0_loses_its_manager(self):
        self.assert_passes(World, [
            "h1 address=172.19.9.3 gateway=172.19.9.1 dns=10.255.197.2,172.17.3.1 resolver=slow "
            "vpn=172.18.3.200/24 ipv6=ra h2 address=172.17.0.100 gateway=172.17.0.1 uplink=bridge "
            "dns=192.168.9.53,10.0.1.1 resolver=slow route=10.0.3.200/24 vpn=198.18.1.10/16 "
            "ipv6=ra", "join", "service overlay", "restart h2", "network h1 bridge", "uplink h2"])

    @slow
    def test_why_names_the_name_servers_that_a_container_has_from_before_a_vpn(self):
        self.assert_passes(World, [f"{HARMLESS} vpn=198.18.6.53/24", "run h2 default", "vpn h2",
                                   "vpn h2"])

    @slow
    def test_why_names_a_client_that_has_the_address_of_a_container(self):
        self.assert_passes(World, [f"{HARMLESS} client=172.17.0.2", "run h2 default"])

    @slow
    def test_nat_rules_from_before_and_after_the_daemons_start(self):
        setup = HARMLESS.replace("h2", "nat=iptables-nft h2") + " nat=nftables"
        self.assert_passes(World, [setup, "run h1 default", "run h2 overlay", "nat h1", "nat h1",
                                   "restart h1"])

    @slow
    def test_a_host_that_has_joined_an_overlay(self):
        self.assert_passes(World, [f"{HARMLESS} guest=198.18.6.9 firewall=ufw", "run h2 default",
                                   "expose h2 encrypted", "restart h2", "expose h2 encrypted"])

    @slow
    def test_doctor_names_the_host_for_each_of_two_different_firewalls(self):
        setup = HARMLESS.replace("h2", "firewall=iptables h2") + " firewall=nftables"
        self.assert_passes(CarefulWorld, [setup, "join", "doctor"])

    @slow
    def test_the_judge_notices_planted_faults(self):
        for steps, kind in (
                (["plant h1 ip route add blackhole 198.18.3.53"], "lost name server"),
                (["join", "plant h2 ip address add 198.18.1.10 dev lo"], "lost manager"),
                (["plant h1 ip route add blackhole 198.18.4.9"], "unexplained client"),
                (["run h1 default", "plant h1 shoal exec web1 rm /www/index.html"],
                 "unexplained published port")):
            outcome = play(FaultyWorld, [HARMLESS, *steps])
            self.assertEqual(outcome.kind, kind, outcome.report())


if __name__ == "__main__":
    main()
