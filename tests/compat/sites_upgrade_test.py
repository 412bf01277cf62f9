#!/usr/bin/env python3
"""A cluster with sites is upgraded node by node, while connections use every kind of path."""
from releases import BIN, RELEASES
from containers import main
from lab import wait_until
from sites import SitesTest, Transfer
from upgrade_test import ReleasedLab


class ManagerFirst(ReleasedLab, SitesTest):
    RELEASE = RELEASES[2]
    HOSTS = 4
    SITES = (("h2", "h3"), ("h4", "--random-ports"))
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


if __name__ == "__main__":
    main()
