#!/usr/bin/env python3
"""The networks that every host has: bridge, host and none, by hand and by packets."""
import tempfile
from pathlib import Path

import search_path  # noqa: F401
from lab import ClusterTest, Lab, main, run, wait_until
from workload import Workload


class Predefined(ClusterTest):
    HOSTS = 1
    JOIN = False   # a host in no cluster

    def refused(self, exit_code, part, *arguments):
        done = self.lab.shoal("h1", *arguments, check=False)
        self.assertEqual(done.returncode, exit_code, done.stderr)
        self.assertIn(part, done.stderr)

    def process(self):
        """One in the host's own namespace."""
        process = self.lab.start("h1", "sh", "-c", "echo $$; exec sleep 600")
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process, process.stdout.readline().strip()

    def links(self):
        return self.lab.on("h1", "ip", "-o", "link").stdout

    def test_they_are_there_and_stay(self):
        rows = self.lab.json("h1", "network", "ls", "--no-trunc", "--json")
        self.assertEqual({(row["Name"], row["Driver"], row["Scope"]) for row in rows},
                         {("bridge", "bridge", "local"), ("host", "host", "local"),
                          ("none", "null", "local")})
        for name in ("bridge", "host", "none"):
            self.refused(7, "predefined", "network", "rm", name)
            self.refused(2, "reserved", "network", "create", "-d", "bridge", name)
        self.refused(2, "only one", "network", "create", "-d", "host", "mine")
        self.assertEqual(self.lab.shoal("h1", "network", "prune", "-f").stdout, "")
        self.lab("restart", "h1")
        self.assertEqual(self.lab.json("h1", "network", "ls", "--no-trunc", "--json"), rows)

    def test_the_default_bridge_has_addresses_a_way_out_and_no_names(self):
        wait_until(lambda: "shoal0" not in self.picture(), "an earlier test's bridge is removed")
        wait_until(lambda: "table" not in self.picture(), "its tables are removed")
        before = self.picture()
        web = Workload(self, "h1", "web").attach("bridge", "-p", "8080:80")
        client = Workload(self, "h1", "client")
        self.refused(2, "user-defined", "attach", "bridge", "--netns", client.netns, "--name", "x",
                     "--alias", "www")
        client.attach("bridge")
        self.assertIn("shoal0", self.links())
        web.serve("echo", 80)
        self.assertEqual(client.traffic("say", web.ip4(), 80, "tcp")["result"], "ok")
        address = self.lab.env("h1")["ADDRESS"]
        self.assertEqual(client.traffic("say", address, 8080, "tcp")["result"], "ok")
        self.assertEqual(client.resolve("web"), [])
        self.assertEqual(client.resolve("web.bridge"), [])
        linked = Workload(self, "h1", "linked").attach("bridge", "--link", "web:www")
        self.assertEqual([linked.resolve(name) for name in ("web", "www", "client")],
                         [[web.ip4()], [web.ip4()], []])
        linked.detach("bridge")
        # With one of the user's own it has names there.
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "front")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "front")
        web.attach("front")
        client.attach("front")
        self.assertEqual(client.resolve("web"), [web.ip4("front")])
        for workload in (web, client):
            workload.detach("front")
            workload.detach("bridge")
        self.lab.shoal("h1", "network", "rm", "front")
        wait_until(lambda: self.picture() == before, "nothing is left")
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "front")

    def picture(self):
        commands = (("ip", "-o", "link"), ("ip", "-o", "addr"), ("ip", "route"),
                    ("nft", "list", "ruleset"), ("sysctl", "net.ipv4.ip_forward"))
        return "\n".join(self.lab.on("h1", *command).stdout for command in commands)

    def test_on_none_there_is_loopback_and_nobody_else(self):
        alone = Workload(self, "h1", "alone").attach("none")
        links = alone.run("ip", "-o", "link", "show", "up").stdout
        self.assertEqual([line.split()[1] for line in links.splitlines()], ["lo:"])
        self.assertEqual(alone.probe("127.0.0.11", 53), "refused", "no resolver")
        self.assertEqual(alone.probe("::1"), "refused", "loopback is there")
        attach = ("--netns", alone.netns, "--name", "alone")
        self.refused(5, "none", "attach", "bridge", *attach)
        other = Workload(self, "h1", "other")
        self.refused(2, "have no connectivity", "attach", "none", "--netns", other.netns,
                     "--name", "other", "-p", "80")
        self.lab("restart", "h1")
        self.assertEqual(self.lab.endpoint_names("h1", "none"), ["alone"])
        alone.detach("none")
        alone.attach("bridge")
        self.refused(5, "another network", "attach", "none", *attach)

    def test_on_host_is_what_is_in_the_hosts_namespace(self):
        process, pid = self.process()
        _, other = self.process()
        self.lab.shoal("h1", "attach", "host", "--pid", pid, "--name", "agent")
        self.lab.shoal("h1", "attach", "host", "--pid", other, "--name", "probe")
        self.assertEqual(self.lab.endpoint_names("h1", "host"), ["agent", "probe"])
        asked = self.lab.on("h1", "dig", "@127.0.0.11", "+tries=1", "agent", check=False)
        self.assertIn("connection refused", asked.stdout, "no resolver")
        self.refused(2, "listen on the host's ports", "attach", "host", "--pid", pid, "--name", "x",
                     "-p", "80")
        apart = Workload(self, "h1", "apart")
        self.refused(2, "a separate network namespace", "attach", "host", "--netns", apart.netns,
                     "--name", "apart")
        self.refused(2, "own network namespace", "attach", "bridge", "--pid", pid, "--name", "x")
        process.kill()
        process.wait()
        wait_until(lambda: self.lab.endpoint_names("h1", "host") == ["probe"], "agent is gone")
        self.lab.shoal("h1", "detach", "host", "probe")

    def test_a_cluster_is_not_founded_on_a_bridges_address(self):
        web = Workload(self, "h1", "web").attach("bridge")
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "--ipv6", "front")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "front")
        self.lab.shoal("h1", "init", "--default-addr-pool", "10.66.0.0/16",
                       "--default-addr-pool-mask-length", "26")
        self.addCleanup(self.lab.shoal, "h1", "leave", "--force")
        (node,) = self.lab.json("h1", "node", "inspect", "self")
        self.assertIn(self.lab.env("h1")["ADDRESS"], str(node))
        # Who is on none is on no overlay.
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "shop")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "shop")
        web.detach("bridge")
        web.attach("none")
        self.refused(5, "none", "attach", "shop", "--netns", web.netns, "--name", "web")
        web.detach("none")
        web.attach("shop")
        self.assertEqual(web.endpoints["shop"]["Addresses"], ["10.66.0.2/26"], "of init's pool")
        self.assertTrue(Workload(self, "h1", "client").attach("shop").reaches("10.66.0.2"))
        self.refused(5, "another network", "attach", "none", "--netns", web.netns, "--name", "web")
        web.detach("shop")


class FirstPort(ClusterTest):
    HOSTS = 1
    JOIN = False

    def test_the_first_endpoint_publishes_on_the_default_bridges_address(self):
        (bridge,) = self.lab.json("h1", "network", "inspect", "bridge")
        gateway = bridge["IPAM"]["Config"][0]["Gateway"]
        Workload(self, "h1", "db").attach("bridge", "-p", f"{gateway}:5432:7").serve("echo", 7)
        self.lab.on("h1", "socat", "-u", "/dev/null", f"TCP:{gateway}:5432,connect-timeout=5")


class FullPools(ClusterTest):
    HOSTS = 1
    JOIN = False

    def test_overlays_get_their_way_out_or_are_refused(self):
        config = Path(self.enterContext(tempfile.TemporaryDirectory()), "shoald.toml")
        config.write_text('default-address-pools = [{base = "172.30.0.0/23", size = 24}]')
        run(Lab.PROGRAM, "restart", "h1",
            env={**self.lab.environment, "SHOAL_LAB_CONFIG": str(config)})
        create = ("h1", "network", "create", "-d", "bridge", "last")
        self.lab.shoal(*create)
        self.lab.shoal("h1", "init", "--advertise-addr", self.lab.env("h1")["ADDRESS"])
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "shop")
        web = Workload(self, "h1", "web")
        refused = self.lab.shoal("h1", "attach", "shop", "--netns", web.netns, "--name", web.name,
                                 check=False)
        self.assertIn("gwbridge-subnets", refused.stderr)
        self.lab.shoal("h1", "network", "rm", "last")
        self.assertIn("default-address-pools", self.lab.shoal(*create, check=False).stderr)
        self.assertTrue(web.attach("shop").reaches(self.lab.env("h1")["ADDRESS"]))


class UnusedBridges(ClusterTest):
    JOIN = False

    def overlay(self, name):
        self.lab.shoal("h1", "network", "create", "-d", "overlay", name)
        return self.lab.json("h1", "network", "inspect", name)[0]["IPAM"]["Config"][0]["Subnet"]

    def test_overlays_avoid_subnets_that_have_no_route(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for host, text in (("h1", 'bip = "10.0.0.1/24"'), ("h2", """
bip = "10.0.2.1/24"
gwbridge-subnets = ["10.0.3.0/24"]
default-address-pools = [{base = "10.0.4.0/22", size = 24}]""")):
            (directory / f"{host}.toml").write_text(text)
            run(Lab.PROGRAM, "restart", host,
                env={**self.lab.environment, "SHOAL_LAB_CONFIG": str(directory / f"{host}.toml")})
        address = self.lab.env("h1")["ADDRESS"]
        self.lab.shoal("h1", "init", "--advertise-addr", address)
        self.assertEqual(self.overlay("first"), "10.0.1.0/24")
        token = self.lab.shoal("h1", "join-token", "-q", "worker").stdout.strip()
        self.lab.shoal("h2", "join", "--token", token, f"{address}:2377")
        self.assertEqual(self.overlay("second"), "10.0.8.0/24")

        def version():
            return self.lab.json("h1", "node", "inspect", "h2")[0]["Version"]["Index"]
        before = version()
        self.lab.shoal("h2", "network", "create", "--config-only", "--subnet", "10.0.9.0/24", "lan")
        wait_until(lambda: version() != before, "h2 reports the network")
        self.assertEqual(self.overlay("third"), "10.0.10.0/24")


if __name__ == "__main__":
    main()
