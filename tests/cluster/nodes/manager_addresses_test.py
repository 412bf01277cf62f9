#!/usr/bin/env python3
"""Workers that cannot reach the addresses that their managers advertise."""
import search_path  # noqa: F401
from containers import main
from lab import slow, wait_until
from sites import NETWORK, SitesTest


class PrivateCloud(SitesTest):
    """The managers advertise a private network. The last host is at home, and knows only h1."""

    SITES = (("h2",),)

    @classmethod
    def prepare_hosts(cls):
        for host in cls.hosts[:-1]:
            cls.lab.on(host, "ip", "address", "add", f"172.29.0.{host[1:]}/24", "dev", "eth0")
        return "172.29.0.1"

    def test_the_worker_outlasts_restarts(self):
        home = self.hosts[-1]
        ends = self.workloads(["h1", home])
        self.assert_all_talk(ends)
        self.lab("kill", "h1", home)
        self.lab("start", home)
        self.assertNotIn("node rm", self.lab.shoal(home, "doctor", check=False).stdout)
        self.lab("start", "h1")
        self.assert_has_session(home)
        self.assert_all_talk(ends)
        self.assert_no_warnings()


@slow
class ThreeManagers(PrivateCloud):
    HOSTS = 4
    MANAGERS = 3
    SITES = (("h4",),)

    @classmethod
    def join(cls, host):
        if host == "h4":
            return super().join(host)
        file = cls.files / f"{host}.toml"
        file.write_text(f'public-addr = "{cls.lab.env(host)["ADDRESS"]}"\n')
        usual, cls.lab.environment["SHOAL_LAB_CONFIG"] = (cls.lab.environment["SHOAL_LAB_CONFIG"],
                                                          str(file))
        cls.lab("restart", host)
        cls.lab.environment["SHOAL_LAB_CONFIG"] = usual
        return super().join(host, "172.29.0.1", "--advertise-addr", f"172.29.0.{host[1:]}")

    def test_the_worker_follows_a_new_leader(self):
        ends = self.workloads(["h2", "h3", "h4"])
        self.assert_all_talk(ends)
        self.lab("kill", "h1", "h4")
        self.addCleanup(self.leader)
        self.addCleanup(self.lab, "start", "h1")
        self.lab("start", "h4")
        self.assert_has_session("h4")
        self.assert_all_talk(ends)


@slow
class DynamicDns(SitesTest):
    """The manager is behind a router that forwards the ports, and whose address changes."""

    SITES = (("h1",), ("h2",))

    @classmethod
    def publish(cls):
        public = cls.lab.env("h1")["PUBLIC_ADDRESS"]
        (cls.files / "hosts").write_text(f"127.0.0.1 localhost\n{public} home.test\n")

    @classmethod
    def prepare_hosts(cls):
        cls.on_router("h1", "nft", f"""insert rule ip home through ct status dnat accept
            add chain ip home pre {{ type nat hook prerouting priority -100; }}
            add rule ip home pre iifname wan meta l4proto {{ tcp, udp }} \
                th dport {{ 2377, 7946, 7947 }} dnat to {cls.manager}""")
        cls.publish()
        for host in cls.hosts:
            cls.lab.on(host, "mount", "--bind", cls.files / "hosts", "/etc/hosts")
        cls.manager = "home.test"
        return cls.manager

    def test_the_worker_follows_the_name_whether_or_not_it_is_running(self):
        ends = self.workloads(self.hosts)
        self.assert_all_talk(ends)
        for running in (True, False):
            if not running:
                self.lab("kill", "h2")
            self.drop_on_router("h2", f"ip daddr {self.lab.env('h1')['PUBLIC_ADDRESS']}")
            self.lab("renumber", "h1")
            self.publish()
            if not running:
                self.lab("start", "h2")
            self.assert_has_session("h2")
            self.assert_all_talk(ends)


@slow
class TwoFamilies(SitesTest):
    """The manager has both families, h2 only IPv4, and h3 only IPv6."""

    HOSTS = 3

    @classmethod
    def join(cls, host):
        cls.lab.on(host, "ip", "-6" if host == "h2" else "-4", "address", "flush", "dev", "eth0",
                   "scope", "global")
        return super().join(host, f"[{cls.lab.env('h1')['ADDRESS6']}]" if host == "h3" else None)

    def test_the_workers_meet_at_the_relay(self):
        ends = self.workloads(self.hosts)
        mtu = ends["h3"].endpoints[NETWORK]["MTU"]  # IPv6 has the longer header.
        self.assert_all_talk(ends, mtu)
        wait_until(lambda: ends["h2"].link()["mtu"] == mtu, "h2 has measured the path")
        self.lab("kill", "h1", "h3")
        self.lab("start", "h1", "h3")
        self.assert_has_session("h3")
        self.assert_all_talk(ends, mtu)
        wait_until(lambda: self.tunnel("h3").get("RelayedPaths") == 1, "h2 is relayed")
        self.assert_no_warnings()


if __name__ == "__main__":
    main()
