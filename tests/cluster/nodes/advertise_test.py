#!/usr/bin/env python3
"""The address flags of init and join: NAT, mistakes, separate addresses and IPv6."""
import os
import signal
import tempfile
import time
from pathlib import Path

import search_path  # noqa: F401
from lab import ClusterTest, main, slow, wait_until
from underlay import Underlay, create_networks

PRIVATE = "172.31.5"  # The subnet behind the NAT, and of the second interface.


class Flags(Underlay, ClusterTest):
    HOSTS = 3  # h3 is the NAT router.
    JOIN = False

    def setUp(self):
        for host in ("h1", "h2"):
            self.set_address(host, self.lab.env(host)["ADDRESS"])
            self.addCleanup(self.lab.shoal, host, "leave", "--force", check=False)

    def form(self, init_flags, join_flags=(), manager=None):
        self.lab.shoal("h1", "init", *init_flags)
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        self.lab.shoal("h2", "join", "--token", token, *join_flags,
                       manager or f"{self.lab.env('h1')['ADDRESS']}:2377")
        create_networks(self.lab)

    def hide_behind_nat(self, host):
        """Has h3 translate the host's lab address, but not for the host's own packets."""
        public = self.lab.env(host)["ADDRESS"]
        self.set_address(host, f"{PRIVATE}.2")
        self.shell(host, f"ip route add default via {PRIVATE}.1")
        self.shell("h3", f"""
            ip address add {PRIVATE}.1/24 dev eth0; ip address add {public}/32 dev eth0
            sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0
            sysctl -qw net.ipv4.conf.eth0.send_redirects=0
            nft 'table ip provider {{
              chain in {{ type nat hook prerouting priority -100
                ip saddr != {PRIVATE}.0/24 ip daddr {public} dnat to {PRIVATE}.2; }}
              chain out {{ type nat hook postrouting priority 100
                ip saddr {PRIVATE}.2 snat to {public}; }}; }}'""")
        self.addCleanup(self.shell, "h3", f"nft delete table ip provider; "
                        f"ip address del {PRIVATE}.1/24 dev eth0; "
                        f"ip address del {public}/32 dev eth0")
        for peer in ("h1", "h2"):
            self.shell(peer, "ip neighbor flush dev eth0")
        return public

    def test_a_manager_behind_nat(self):
        public = self.hide_behind_nat("h1")
        self.form(("--advertise-addr", public))
        self.pairs("h1", "h2")
        self.wait_until_healthy("h1", "h2")

    def test_a_worker_behind_nat(self):
        public = self.hide_behind_nat("h2")
        self.form((), ("--advertise-addr", public))
        one, other = self.pairs("h1", "h2")
        self.lab("restart", "h2")
        self.wait_for_traffic(one, other)
        self.wait_until_healthy("h1", "h2")

    @slow
    def test_a_mistyped_address_is_noticed_and_corrected_by_the_configuration(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        config = Path(directory.name) / "shoald.toml"
        config.touch()
        self.lab.environment["SHOAL_LAB_CONFIG"] = str(config)
        self.lab("restart", "h2")
        del self.lab.environment["SHOAL_LAB_CONFIG"]
        self.addCleanup(self.lab, "restart", "h2")
        self.form((), ("--advertise-addr", self.spare_address()))
        for value, code in (("", "address-not-local"), ("eth7", "address-setting-invalid"),
                            ("eth0", None)):
            config.write_text(f"advertise-addr = '{value}'" if value else "")
            os.kill(int(self.lab.env("h2")["PID"]), signal.SIGHUP)
            if code:
                wait_until(lambda c=code: c in self.codes("h2"), f"h2 warns {code}")
        self.wait_for_addresses("h2", DataPath=self.address("h2"))
        self.pairs("h1", "h2")
        self.wait_until_healthy("h2")

    @slow
    def test_listen_addresses_follow_and_may_be_missing_at_the_start(self):
        self.form(("--listen-addr", self.address("h1")), ("--listen-addr", "eth0"))
        one, other = self.pairs("h1", "h2")
        self.wait_for_addresses("h2", DataPath=self.move("h2"))
        self.wait_until_healthy("h1", "h2")
        self.shell("h1", "ip -4 address flush dev eth0")
        self.lab("restart", "h1")
        self.assertIn("address-missing", self.codes("h1"))
        new = self.move("h1")
        self.wait_for_addresses("h1", Control=f"{new}:2377")
        self.wait_for_traffic(one, other)
        self.wait_until_healthy("h1", "h2")
        sockets = self.lab.on("h1", "ss", "-Hltn", "sport = 2377 or sport = 7946").stdout
        self.assertEqual({row.split()[3] for row in sockets.splitlines()},
                         {f"{new}:2377", f"{new}:7946"})

    @slow
    def test_a_separate_ipv6_data_path_moves_by_itself(self):
        first, second = (self.lab.env(host)["ADDRESS6"] for host in ("h1", "h2"))
        self.form(("--data-path-addr", first), ("--data-path-addr", second))
        one, other = self.pairs("h1", "h2")
        new = second + "0"
        swap = "ip address add {}/64 dev eth0 nodad; ip address del {}/64 dev eth0"
        self.shell("h2", swap.format(new, second))
        self.addCleanup(self.shell, "h2", swap.format(second, new))
        self.wait_for_addresses("h2", Gossip=f"{self.address('h2')}:7946", DataPath=new)
        self.wait_for_traffic(one, other)

    @slow
    def test_a_forced_cluster_moves_its_data_path_too(self):
        self.form(())
        one, other = self.pairs("h1", "h2")
        old, new = self.address("h1"), self.spare_address()
        self.shell("h1", "sysctl -qw net.ipv4.conf.eth0.promote_secondaries=1; "
                   f"ip address add {new}/24 dev eth0")
        self.lab.shoal("h1", "init", "--force-new-cluster", "--advertise-addr", new)
        self.wait_for_addresses("h1", Control=f"{new}:2377", DataPath=new)
        time.sleep(3)  # The daemon's next scan of the host must still find the old address.
        self.shell("h1", f"ip address del {old}/24 dev eth0")
        self.wait_for_traffic(one, other)
        # The manager's session with itself came from the old address, which was the primary one.
        self.lab.shoal("h1", "node", "update", "--label-add", "moved=yes", "h1")
        wait_until(lambda: "moved" in self.lab.shoal("h1", "status", "--json").stdout,
                   "h1's own session works", deadline=20)
        self.wait_until_healthy("h1", "h2")


if __name__ == "__main__":
    main()
