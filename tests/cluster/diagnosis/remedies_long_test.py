#!/usr/bin/env python3
"""Follows remedies that delete, force or open something, as tests/remedies.md lists them."""
import re
import shutil
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from firewall_test import DROPS, FirewallTest, commands_of, warning
from firewalls import unpack_ufw, with_ufw
from lab import wait_until
from workload import Workload

ROOT = Path(__file__).resolve().parents[3]
CLOSED_TO_VXLAN = """nft 'table inet filter { chain input { type filter hook input priority 0;
  policy drop; ct state established accept; meta l4proto != udp accept; udp dport 7946 accept
}; }'"""


class Firewalls(FirewallTest):
    def shell(self, script):
        super().shell(with_ufw(self.files / self._testMethodName, script))

    def follow_manual(self, page, program, example="192.0.2.0/24"):
        subnet = self.outside["ADDRESS"].rpartition(".")[0] + ".0/24"
        commands = re.findall(rf"^    (?:sudo )?({program} .*)", (ROOT / page).read_text(), re.M)
        self.assertTrue(commands)
        self.shell("\n".join(commands).replace(example, subnet))

    def enable_ufw(self, ipv6="yes"):
        unpack_ufw(self.files / self._testMethodName, ipv6)
        shutil.copy(ROOT / "deploy/packaging/ufw.ini",
                    self.files / self._testMethodName / "etc/ufw/applications.d/shoal")
        self.shell("ufw allow 8080,8081/tcp; ufw --force enable")

    def test_an_exposed_network_needs_no_rule_of_ufw(self):
        self.enable_ufw()
        self.lab.shoal("h1", "network", "expose", "shop")
        self.addCleanup(self.lab.shoal, "h1", "network", "unexpose", "shop")
        self.over.serve("echo", 7)
        self.shell("echo hello | socat -t2 - UDP4:over.shop.shoal:7 | grep hello")
        self.shell("socat -u /dev/null TCP4:over.shop.shoal:7,connect-timeout=5")

    def test_the_advice_for_ufw(self):
        self.enable_ufw()
        found = self.follow_advice("true", ["ip filter", "ip6 filter"])
        self.assertNotIn("ufw route allow out", found["Remedy"])
        self.shell("ufw prepend deny 8080; ufw delete allow 8080,8081/tcp; ufw deny 8081/tcp")
        self.wait_for_ports()
        wait_until(lambda: len(self.doctors_remedies()) == 2, "doctor names both ports")
        self.shell("\n".join(self.doctors_remedies()))
        self.wait_for_ports(8080, 8081)

    def test_the_advice_for_ufw_without_ipv6(self):
        self.enable_ufw(ipv6="no")
        found = self.follow_advice("true", ["ip filter", "ip6 filter"])
        self.assertNotIn("iptables-persistent", found["Remedy"])

    def test_the_advice_for_ufw_beside_docker(self):
        self.beside_old_docker()
        self.enable_ufw()

        # ufw loads its IPv6 rules after its IPv4 rules, and the daemon may look in between.
        def knows_ufw():
            found = warning(self.lab, "h1", DROPS)
            return found and "after.init" in found["Remedy"] and "ip6 filter" in found["Cause"]
        wait_until(knows_ufw, "the advice knows ufw's rules for both families")
        self.assert_only_the_policy_is_lifted(DROPS)

    def test_the_advice_for_one_flow_with_ufw(self):
        client = Workload(self, "h2", "caller").attach("shop")
        self.over.serve("sink", 7)
        self.enable_ufw()
        self.shell("ufw default allow incoming; ufw deny 4789/udp")
        report = wait_until(lambda: re.search("`(ufw prepend allow from .*?)`", self.lab.shoal(
            "h1", "doctor", "--json", check=False).stdout), "doctor gives a command")
        self.shell(report[1])
        client.wait_to_reach(self.over.ip4())

    def test_the_manuals_commands_for_ufw(self):
        self.enable_ufw()
        wait_until(lambda: warning(self.lab, "h1", DROPS), "a warning")
        self.follow_manual("docs/install.md", "ufw")
        found = wait_until(lambda: (each := warning(self.lab, "h1", DROPS))
                           and "ufw allow from" not in each["Remedy"]
                           and "after6" in each["Remedy"] and each, "only forwarding is left")
        self.shell(commands_of(found))
        wait_until(lambda: not self.broken() and not warning(self.lab, "h1", DROPS), "all works")

    def test_the_manuals_rules_for_nftables(self):
        far = Workload(self, "h2", "far").attach("shop")
        self.over.wait_to_reach(far.ip4())
        self.shell(CLOSED_TO_VXLAN)
        self.assertFalse(self.over.reaches(far.ip4()))
        self.follow_manual("docs/install.md", "nft")
        self.over.wait_to_reach(far.ip4())
        self.assertIn("ip saddr", self.lab.on("h1", "nft", "list", "table", "inet",
                                              "filter").stdout)
        self.shell("nft delete table inet filter")
        self.addCleanup(self.shell, "nft flush table inet shoal-user")
        self.follow_manual("docs/guides/local-networks.md", "nft", "203.0.113.0/24")
        self.assertFalse(self.opens(8081))


class Deletions(ContainerdTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "root.tar")
        cls.lab.shoal("h1", "import", cls.files / "root.tar", "box")

    def shoal(self, *arguments):
        return self.lab.shoal("h1", *arguments).stdout.strip()

    def refused(self, advice, *arguments):
        done = self.lab.shoal("h1", *arguments, check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(advice, done.stderr)

    def volume(self, name):
        self.shoal("run", "--rm", "-v", f"{name}:/data", "box", "sh", "-c", "echo row >/data/rows")
        return lambda: self.assertEqual(
            self.shoal("run", "--rm", "-v", f"{name}:/data", "box", "cat", "/data/rows"), "row")

    def service(self, name, *flags):
        self.shoal("service", "create", "--name", name, "--constraint", "node.hostname==h1",
                   "--stop-grace-period", "0s", *flags, "box", "sleep", "3600")

    def test_removing_a_container_that_is_in_the_way_keeps_its_volume(self):
        assert_kept = self.volume("rows")
        create = ("create", "--name", "db", "-v", "rows:/data", "box", "sleep", "3600")
        self.shoal(*create)
        self.refused("remove it with `shoal rm`", *create)
        self.shoal("rm", "db")
        self.shoal(*create)
        self.shoal("create", "--name", "other", "box", "true")
        self.refused("remove or rename that container", "rename", "other", "db")
        self.shoal("start", "db")
        self.refused("force remove", "rm", "db")
        self.shoal("rm", "--force", "db")
        self.shoal("rename", "other", "db")
        self.shoal("rm", "db")
        assert_kept()
        self.shoal(*create)
        self.refused("remove the container first with `shoal rm`", "volume", "rm", "rows")
        self.shoal("rm", "db")
        self.shoal("volume", "rm", "rows")

    def test_forcing_the_removal_of_an_image_keeps_its_container(self):
        self.shoal("import", self.files / "root.tar", "spare")
        self.shoal("create", "--name", "user", "spare", "true")
        self.refused("remove the container, or use --force", "rmi", "spare")
        self.shoal("rmi", "--force", "spare")
        self.shoal("start", "user")
        self.assertEqual(self.shoal("wait", "user"), "0")
        self.shoal("rm", "user")

    def test_pruning_by_age_keeps_named_volumes(self):
        assert_kept = self.volume("kept")
        prune = ("system", "prune", "--force", "--filter", "until=24h")
        self.refused("omit --volumes", *prune, "--volumes")
        self.shoal(*prune)
        assert_kept()

    def test_removing_what_uses_a_network_frees_its_subnet(self):
        assert_kept = self.volume("served")
        create = ("network", "create", "-d", "overlay", "--subnet", "10.77.0.0/24")
        self.shoal(*create, "old")
        self.service("user", "--network", "old", "--mount", "type=volume,src=served,dst=/data",
                     "--endpoint-mode", "dnsrr", "--replicas", "0")
        self.refused("remove the service first", "network", "rm", "old")
        self.shoal("service", "rm", "user")
        self.shoal("network", "rm", "old")
        wait_until(lambda: self.shoal(*create, "new"), "the subnet is free")
        assert_kept()

    def test_removing_an_endpoint_frees_an_address_of_a_full_subnet(self):
        self.network("tiny", "--subnet", "10.78.0.0/30")
        first, second = Workload(self, "h1", "first").attach("tiny"), Workload(self, "h1", "second")
        self.refused("no free", "attach", "tiny", "--name", "second", "--netns", second.netns)
        first.detach("tiny")
        wait_until(lambda: second.attach("tiny"), "the address is free")

    def test_a_forced_update_replaces_a_task_with_a_secret(self):
        (self.files / "secret").write_text("word")
        self.shoal("secret", "create", "word", self.files / "secret")
        self.service("keeper", "--secret", "word", "--restart-condition", "none")
        self.addCleanup(self.shoal, "service", "rm", "-d", "keeper")
        stopped = self.shoal("ps", "-q", "-f", "name=keeper")
        self.shoal("stop", stopped)
        self.refused("`shoal service update --force`", "start", stopped)
        self.shoal("service", "update", "--force", "keeper")
        task = wait_until(lambda: self.shoal("ps", "-q", "-f", "name=keeper"), "a new task")
        self.assertEqual(self.shoal("exec", task, "cat", "/run/secrets/word"), "word")

    def test_deleting_the_tunnel_key_replaces_it(self):
        def key():
            return re.search(r'"TunnelKey": "(.+?)"', self.shoal("node", "inspect", "h2"))[1]
        self.network("safe", "-o", "encrypted")
        one, two = (Workload(self, host, host).attach("safe") for host in self.hosts)
        one.wait_to_reach(two.ip4())
        before = key()
        (Path(self.lab.env("h2")["STATE_DIR"]) / "tunnel.key").unlink()
        self.lab("restart", "h2")
        wait_until(lambda: key() != before, "h2 has a new key")
        one.wait_to_reach(two.ip4())

    def test_a_workloads_firewall_admits_the_resolver(self):
        self.network("shop")
        client, server = (Workload(self, "h1", name).attach("shop") for name in ("client", "web"))
        client.run("iptables", "-P", "OUTPUT", "DROP")
        report = self.lab.shoal("h1", "why", "client", "web", check=False).stdout
        self.assertIn("all traffic on the interface lo", " ".join(report.split()))
        client.run("sh", "-c", "iptables -A INPUT -i lo -j ACCEPT; "
                               "iptables -A OUTPUT -o lo -j ACCEPT")
        client.wait_for_name("web", [server.ip4()])


if __name__ == "__main__":
    main()
