#!/usr/bin/env python3
"""A cluster with sites is upgraded node by node, while connections use every kind of path."""
import unittest

from releases import BIN, PREVIOUS
from containers import main
from lab import wait_until
from part import ECHO_PORT
from scenario import address
from side_fixtures import NatFixture
from sites import SitesTest, Transfer
from upgrade_test import ReleasedLab
from workload import finish


class ManagerFirst(ReleasedLab, SitesTest):
    HOSTS = 4
    SITES = (("h2", "h3"), ("h4", "--random-ports"))
    INIT_FLAGS = ("--encrypt-by-default",)  # 0.6.0 encrypts only on request.
    ORDER = ("h1", "h2", "h4", "h3")

    def test_no_connection_ends_and_the_tcp_path_works_afterwards(self):
        ends = self.workloads(self.hosts)
        self.assert_all_talk(ends)
        transfers = {route: Transfer(ends["h2"], ends[peer])
                     for route, peer in (("direct", "h1"), ("LAN", "h3"), ("relayed", "h4"))}
        for host in self.ORDER:
            self.replace_daemon(host, BIN)
            self.assert_has_session(host)
            self.assert_all_talk(ends)
            for transfer in transfers.values():
                transfer.assert_goes_on()
        for route, transfer in transfers.items():
            print(f"{route} path: the longest pause was {transfer.end():.1f} s")
        self.assert_no_warnings()
        self.drop_on_router("h4", "meta l4proto udp")
        wait_until(lambda: self.warning_codes("h4") == ["port-blocked"], "h4 warns", deadline=60)
        self.assert_all_talk(ends)


class ManagerLast(ManagerFirst):
    ORDER = ("h4", "h2", "h3", "h1")


class SecondGeneration(unittest.TestCase):
    def test_a_connection_through_the_router_survives_the_upgrade(self):
        programs = PREVIOUS.programs()
        fixture = self.enterContext(NatFixture())
        fixture.start(PREVIOUS.version, programs)
        fixture.create()
        stream = fixture.scenario.ends["h1"].stream(address("encrypted", "h2"), ECHO_PORT)
        self.assertEqual(stream.stdout.readline(), "ready\n")
        fixture.lab.environment["SHOAL_BIN_DIR"] = str(BIN)
        for host in fixture.hosts:
            fixture.lab("restart", host)
            fixture.check_traffic()
        stream.terminate()
        self.assertGreater(finish(stream)["lines"], 1)


if __name__ == "__main__":
    main()
