#!/usr/bin/env python3
"""A container keeps its addresses through restarts, and `ps` shows the networks that it has."""
import json
import os
import signal

import search_path  # noqa: F401
import advice
from containers import main
from docker_api import DockerTest
from lab import run, slow, wait_until

WARNING = "container-disconnected"


class LeaseTest(DockerTest):
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.docker("network", "create", "-d", "overlay", "--attachable", "--ipv6", "net")

    def serve(self, host, name, *flags, says=None):
        script = f"echo {says or name} >/www/index.html; exec httpd -f -h /www"
        self.container(name, "--stop-timeout", "0", *flags, "busybox", "sh", "-c", script,
                       host=host)

    def inspect(self, host, name):
        return json.loads(self.docker("inspect", name, host=host).stdout)[0]

    def leases(self, host, name):
        networks = self.inspect(host, name)["NetworkSettings"]["Networks"]
        return {network: (each["IPAddress"], each["GlobalIPv6Address"], each["MacAddress"])
                for network, each in networks.items()}

    def listed(self, host, name):
        return self.docker("ps", "-f", f"name=^{name}$", "--format", "{{.Networks}}",
                           host=host).stdout.strip().split(",")

    def ask(self, host, client, target):
        return self.docker("exec", client, "timeout", "2", "wget", "-qO-", f"http://{target}/",
                           host=host, check=False).stdout.strip()

    def await_answer(self, host, client, target, answer):
        wait_until(lambda: self.ask(host, client, target) == answer, f"{target} says {answer}", 60)

    def await_new_run(self, host, name, pid):
        wait_until(lambda: self.inspect(host, name)["State"]["Pid"] not in (0, pid),
                   f"{name} runs again", 60)

    def crash(self, host, name):
        pid = self.inspect(host, name)["State"]["Pid"]
        os.kill(pid, signal.SIGKILL)
        self.await_new_run(host, name, pid)

    def power_off(self, host, *containers):
        pids = [self.inspect(host, name)["State"]["Pid"] for name in containers]
        self.lab("kill", host)
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        self.lab("reset", host)

    def await_state(self, host, state):
        wait_until(lambda: self.docker("node", "inspect", "-f", "{{.Status.State}}", host)
                   .stdout.strip() == state, f"{host} is {state}", 90)

    def join(self, host):
        token = self.lab.shoal("h1", "join-token", "-q", "worker").stdout.strip()
        self.lab.shoal(host, "join", "--token", token, self.lab.env("h1")["ADDRESS"])

    def warning(self, host):
        return wait_until(lambda: advice.warnings(self.lab, host).get(WARNING), f"{host} warns")

    def follow(self, host, remedy, verb):
        (command,) = [part for part in remedy.split("`") if f"network {verb} " in part]
        advice.follow(self.lab, host, f"`{command}`")


class Restarts(LeaseTest):
    def test_a_restart_a_crash_and_a_reboot_need_no_manager(self):
        self.docker("network", "create", "local", host="h2")
        self.serve("h2", "client", "--network", "net", "--restart", "always")
        self.serve("h2", "db", "--network", "net", "--restart", "always")
        for network in ("local", "bridge"):
            self.docker("network", "connect", network, "db", host="h2")
        before = self.leases("h2", "db")
        self.lab("kill", "h1")
        try:
            self.docker("restart", "db", host="h2")
            self.assertEqual(self.leases("h2", "db"), before)
            self.lab.shoal("h2", "restart", "db")
            self.crash("h2", "db")
            self.assertEqual(self.leases("h2", "db"), before)
            pids = {name: self.inspect("h2", name)["State"]["Pid"] for name in ("client", "db")}
            self.power_off("h2", *pids)
            self.lab("start", "h2")
            for name, pid in pids.items():
                self.await_new_run("h2", name, pid)
            self.assertEqual(self.leases("h2", "db"), before)
            self.await_answer("h2", "client", "db", "db")
        finally:
            self.lab("start", "h1")
        self.serve("h1", "far", "--network", "net")
        self.await_answer("h1", "far", before["net"][0], "db")

    def test_a_stopped_container_gets_its_address_back_and_blocks_nothing(self):
        for driver, subnet in (("bridge", "172.30.0.0/30"), ("overlay", "10.30.0.0/30")):
            with self.subTest(driver):
                for network, flags in (("wide", ()), ("full", ("--subnet", subnet))):
                    self.docker("network", "create", "-d", driver, "--attachable", *flags, network)
                self.serve("h1", "first", "--network", "wide")
                before = self.leases("h1", "first")
                self.docker("stop", "first")
                self.docker("start", "first")
                self.assertEqual(self.leases("h1", "first"), before)
                self.docker("stop", "first")
                self.serve("h1", "rival", "--network", "wide", "--ip", before["wide"][0])
                self.docker("start", "first")
                self.assertNotEqual(self.leases("h1", "first")["wide"][0], before["wide"][0])
                for name in ("first", "rival"):
                    self.docker("network", "connect", "full", name)
                    self.docker("stop", name)
                self.docker("network", "rm", "wide", "full")
                self.docker("rm", "first", "rival")

    def test_a_prune_spares_the_networks_of_stopped_containers(self):
        for driver, network in (("bridge", "near"), ("overlay", "far"), ("overlay", "idle")):
            self.docker("network", "create", "-d", driver, "--attachable", "--label", "old",
                        network)
        for host, name in (("h1", "near"), ("h2", "far")):
            self.serve(host, name, "--network", name)
            self.docker("stop", name, host=host)
        prune = ("network", "prune", "-f", "--filter", "label=old")
        wait_until(lambda: "idle" in self.lab.shoal("h1", *prune).stdout, "all nodes answer")
        self.assertEqual(self.docker(*prune).stdout, "")
        for host, name in (("h1", "near"), ("h2", "far")):
            self.docker("start", name, host=host)
            self.docker("rm", "-f", name, host=host)
        self.assertEqual(sorted(self.docker(*prune).stdout.split()[2:]), ["far", "near"])

    def test_a_name_of_both_a_bridge_and_an_overlay_is_refused(self):
        ids = []
        for host, driver in (("h2", "bridge"), ("h1", "overlay")):
            ids.append(self.docker("network", "create", "-d", driver, "--attachable", "twin",
                                   host=host).stdout.strip())
            if driver == "bridge":
                self.serve("h2", "early", "--network", "twin")
        bridge, overlay = ids
        wait_until(lambda: overlay in self.docker("network", "ls", "--no-trunc", host="h2").stdout,
                   "h2 knows the overlay")
        self.serve("h1", "server", "--network", "twin")
        self.serve("h2", "late")
        for command in (("run", "--network", "twin", "busybox", "true"),
                        ("network", "connect", "twin", "late")):
            for refused in (self.docker(*command, host="h2", check=False),
                            self.lab.shoal("h2", *command, check=False)):
                self.assertRegex(refused.stderr, f"is ambiguous.*{overlay}.*{bridge}")
        self.docker("network", "connect", overlay, "late", host="h2")
        self.await_answer("h2", "late", "server", "server")
        self.docker("restart", "early", host="h2")
        self.serve("h2", "local", "--network", bridge)
        self.await_answer("h2", "local", "early", "early")

    def test_settings_that_can_never_attach_are_refused_at_once(self):
        self.docker("network", "create", "--subnet", "172.31.0.0/24", "fixed")
        self.docker("network", "create", "-d", "overlay", "closed")
        self.docker("create", "--name", "ready", "busybox")
        self.addCleanup(self.docker, "rm", "ready")
        for network, flags, words in (("fixed", ("--ip", "172.31.1.2"), "not inside a subnet"),
                                      ("fixed", ("--ip", "172.31.0.1"), "gateway"),
                                      ("net", ("--ip", "192.0.2.1"), "not inside a subnet"),
                                      ("net", ("--link-local-ip", "192.0.2.1"), "link-local"),
                                      ("closed", (), "not attachable")):
            for command in (("create", "--network", network, *flags, "busybox"),
                            ("network", "connect", *flags, network, "ready")):
                with self.subTest(command):
                    self.assertIn(words, self.docker(*command, check=False).stderr)
        self.assertEqual(len(self.docker("ps", "-aq").stdout.split()), 1)

    def test_a_connect_closes_no_port(self):
        self.docker("network", "create", "plain")
        self.docker("network", "create", "-o",
                    "com.docker.network.bridge.host_binding_ipv4=127.0.0.1", "loopback")
        self.serve("h1", "app", "--network", "net", "-p", "8080:80")
        before = sorted(self.docker("port", "app").stdout.splitlines())
        host = self.lab.env("h1")
        for network in ("plain", "loopback"):
            self.docker("network", "connect", network, "app")
            self.assertEqual(sorted(self.docker("port", "app").stdout.splitlines()), before)
            for address in (host["ADDRESS"], f"[{host['ADDRESS6']}]"):
                wait_until(lambda at=address: self.lab.on(
                    "h2", "curl", "-gs", "--noproxy", "*", "-m", "2", f"http://{at}:8080/",
                    check=False).stdout == "app\n", f"{address} answers after {network}")

    def test_a_disconnected_task_is_reconnected(self):
        self.docker("service", "create", "--name", "web", "--network", "net", "--no-resolve-image",
                    "-d", "--constraint", "node.hostname==h2", "--stop-grace-period", "1s",
                    "busybox", "httpd", "-f", "-h", "/www")
        self.addCleanup(self.docker, "service", "rm", "web")
        self.serve("h1", "visitor", "--network", "net")
        self.await_answer("h1", "visitor", "web", "the page")
        task = self.docker("ps", "-f", "name=web", "--format", "{{.Names}}", host="h2").stdout
        self.docker("network", "disconnect", "net", task.strip(), host="h2")
        self.await_answer("h1", "visitor", "web", "the page")


class Rejoin(LeaseTest):
    def test_a_container_is_reconnected_unless_a_name_has_another_owner(self):
        self.serve("h2", "ledger", "--network", "net", "--network-alias", "shared")
        self.serve("h2", "old", "--network", "net", "--network-alias", "primary")
        self.serve("h2", "vpn", "--network", "net", "--cap-add", "NET_ADMIN")
        self.docker("exec", "vpn", "ip", "route", "del", "default", host="h2")
        self.serve("h1", "client", "--network", "net", "--network-alias", "shared")
        before = self.leases("h2", "ledger")["net"]
        self.docker("node", "rm", "--force", "h2")
        wait_until(lambda: "net" not in self.listed("h2", "ledger"), "ps drops the network", 60)
        self.lab.shoal("h2", "leave", "--force")
        self.assertNotIn("net", self.leases("h2", "ledger"))
        self.assertIn('"ledger"', self.lab.shoal("h2", "status").stdout)
        self.serve("h1", "new", "--network", "net", "--network-alias", "primary")
        self.join("h2")

        self.await_answer("h1", "client", "ledger", "ledger")
        self.assertEqual(self.leases("h2", "ledger")["net"], before)
        self.await_answer("h1", "client", "vpn", "vpn")
        wait_until(lambda: "net" in self.listed("h2", "vpn") and
                   "net" in self.listed("h2", "ledger"), "both are connected")
        for name, has_route in (("ledger", True), ("vpn", False)):
            routes = self.docker("exec", name, "ip", "route", host="h2").stdout
            self.assertEqual("default" in routes, has_route, routes)
        wait_until(lambda: '"primary" now belongs to "new"' in self.warning("h2")["Cause"],
                   "the warning names the other owner")
        self.assertNotIn("net", self.listed("h2", "old"))
        self.docker("rm", "-f", "new")
        self.follow("h2", self.warning("h2")["Remedy"], "connect")
        self.await_answer("h1", "client", "primary", "old")
        self.assertNotIn(WARNING, advice.warnings(self.lab, "h2"))


@slow
class LeaveUnheard(LeaseTest):
    def test_removing_the_former_node_lets_its_containers_reconnect(self):
        self.serve("h1", "client", "--network", "net")
        self.serve("h2", "spare", "--network", "net")
        self.serve("h2", "db", "--network", "net", "--restart", "always")
        self.lab("cut", "h2")
        self.lab.shoal("h2", "leave", "--force")
        self.lab.shoal("h2", "network", "disconnect", "--force", "net", "spare")
        self.lab("restart", "h2")
        self.lab("heal")
        self.join("h2")
        cause = wait_until(lambda: "node rm" in (cause := self.warning("h2")["Cause"]) and cause,
                           "the warning names the former node")
        wait_until(lambda: advice.follow(self.lab, "h1", cause, check=False).returncode == 0,
                   "the former node is down, and is removed", 90)
        self.await_answer("h1", "client", "db", "db")
        self.assertEqual(self.lab.endpoint_names("h1", "net"), ["client", "db"])


class ForcedDisconnectUnheard(LeaseTest):
    def test_the_container_stays_off_the_network_after_its_node_has_joined_again(self):
        self.serve("h1", "client", "--network", "net")
        self.serve("h2", "db", "--network", "net")
        self.serve("h2", "other", "--network", "net")
        self.lab("cut", "h2")
        self.lab.shoal("h2", "leave", "--force")
        self.await_state("h2", "down")
        self.lab.shoal("h1", "network", "disconnect", "--force", "net", "db")
        self.docker("node", "rm", "h2")
        self.lab("heal")
        self.join("h2")
        self.await_answer("h1", "client", "other", "other")
        wait_until(lambda: "by force" in self.warning("h2")["Cause"], "the leader refuses")
        self.assertNotIn("net", self.listed("h2", "db"))
        self.follow("h2", self.warning("h2")["Remedy"], "connect")
        self.await_answer("h1", "client", "db", "db")


@slow
class Restore(LeaseTest):
    def test_the_containers_that_the_backup_lacks_are_reconnected(self):
        self.serve("h2", "early", "--network", "net")
        self.lab.shoal("h1", "backup", self.files / "backup")
        for host in self.hosts:
            self.serve(host, f"late-{host}", "--network", "net")
        before = {host: self.leases(host, f"late-{host}") for host in self.hosts}
        self.lab.shoal("h1", "leave", "--force")
        self.lab.shoal("h1", "restore", self.files / "backup", "--advertise-addr",
                       self.lab.env("h1")["ADDRESS"])
        wait_until(lambda: self.lab.endpoint_names("h1", "net") == ["early", "late-h1", "late-h2"],
                   "the restored cluster knows all containers", 60)
        for host in self.hosts:
            self.await_answer("h2", "early", f"late-{host}", f"late-{host}")
            self.assertEqual(self.leases(host, f"late-{host}"), before[host])


@slow
class LostOverlay(LeaseTest):
    def test_its_containers_reconnect_when_it_is_created_again(self):
        create = ("network", "create", "-d", "overlay", "--attachable", "newer")
        self.lab.shoal("h1", "backup", self.files / "backup")
        first = self.docker(*create).stdout.strip()
        self.serve("h2", "web", "--network", "newer")
        self.serve("h2", "by-id", "--network", first)
        self.lab.shoal("h1", "leave", "--force")
        self.lab.shoal("h1", "restore", self.files / "backup", "--advertise-addr",
                       self.lab.env("h1")["ADDRESS"])
        wait_until(lambda: "newer" not in self.listed("h2", "web"), "web loses the overlay", 60)
        self.docker(*create, "--subnet", "10.44.0.0/24")
        self.serve("h1", "client", "--network", "newer")
        self.await_answer("h1", "client", "web", "web")
        wait_until(lambda: '"by-id"' in self.warning("h2")["Cause"] and
                   "newer" in self.listed("h2", "web"), "only by-id stays off the overlay")
        remedy = self.warning("h2")["Remedy"]
        self.follow("h2", remedy, "connect")
        self.follow("h2", remedy, "disconnect")
        self.await_answer("h1", "client", "by-id", "by-id")
        self.assertNotIn(WARNING, advice.warnings(self.lab, "h2"))


@slow
class ForcedDisconnect(LeaseTest):
    HOSTS = 3

    def fabric(self, *command):
        namespace = self.lab.in_fabric()[:2]
        run(*namespace, "nft", *command)

    def test_every_host_reaches_the_successor(self):
        for host in self.hosts:
            self.serve(host, f"client-{host}", "--network", "net")
        self.serve("h3", "db", "--network", "net", "--restart", "always", says="old")
        address = self.leases("h3", "db")["net"][0]
        for host in self.hosts:
            self.await_answer(host, f"client-{host}", "db", "old")
        self.fabric("table bridge fault { chain c { type filter hook forward priority 1; "
                    "iifname h3 tcp dport 2377 drop; }; }")
        self.lab("restart", "h3")
        self.await_state("h3", "down")
        self.lab.shoal("h1", "network", "disconnect", "--force", "net", "db")
        self.serve("h2", "db", "--network", "net", "--ip", address, says="new")
        for host in self.hosts:
            self.await_answer(host, f"client-{host}", "db", "new")
        self.assertIn("later lease", self.warning("h3")["Cause"])
        self.assertNotIn("net", self.listed("h3", "db"))

        self.docker("stop", "db", host="h2")
        self.await_answer("h1", "client-h1", "db", "old")
        self.assertEqual(self.listed("h3", "db"), ["net"])

        self.fabric("delete table bridge fault")
        wait_until(lambda: "by force" in self.warning("h3")["Cause"], "the leader decides", 60)
        self.crash("h3", "db")
        self.assertNotIn("net", self.listed("h3", "db"))
        self.follow("h3", self.warning("h3")["Remedy"], "disconnect")
        self.assertNotIn(WARNING, advice.warnings(self.lab, "h3"))


if __name__ == "__main__":
    main()
