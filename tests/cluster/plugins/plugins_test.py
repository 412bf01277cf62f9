#!/usr/bin/env python3
"""Network plugins: a real one (weaver.py) through the whole life of networks and endpoints."""
import json
import tempfile
from pathlib import Path

import search_path  # noqa: F401
from lab import SOURCE, ClusterTest, main, wait_until
from workload import Workload

WEAVER = SOURCE / "tests/cluster/programs/weaver.py"
SOCKET = "/run/docker/plugins/weaver.sock"   # the lab's hosts have a /run of their own


class Plugins(ClusterTest):
    HOSTS = 1
    JOIN = False

    def setUp(self):
        directory = tempfile.TemporaryDirectory(prefix="shoal-weaver-")
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)
        self.weaver = None
        self.addCleanup(self.stop_weaver)
        self.start_weaver()

    def start_weaver(self):
        self.weaver = self.lab.start("h1", "python3", "-B", WEAVER, SOCKET, self.directory)
        self.assertEqual(self.weaver.stdout.readline(), "ready\n")

    def stop_weaver(self):
        if self.weaver is not None:
            self.weaver.kill()
            self.weaver.communicate(timeout=60)
            self.weaver = None

    def be(self, **mood):
        (self.directory / "mood").write_text(json.dumps(mood))

    def held(self):
        path = self.directory / "state"
        return json.loads(path.read_text()) if path.exists() else {}

    def network_of(self, name, *flags):
        self.lab.shoal("h1", "network", "create", *flags, name)
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", name, check=False)
        return name

    def refused(self, exit_code, part, *arguments):
        done = self.lab.shoal("h1", *arguments, check=False)
        self.assertEqual(done.returncode, exit_code, done.stderr)
        self.assertIn(part, done.stderr)

    def links(self):
        """What plugin and daemon have in the host's namespace for endpoints."""
        text = self.lab.on("h1", "ip", "-o", "link").stdout
        return [line for line in text.splitlines() if ": w" in line or "shoal" in line]

    def test_the_whole_life(self):
        self.lab("kill", "h1")   # one that starts knows no plugin yet
        self.lab("start", "h1")
        self.network_of("wool", "-d", "weaver", "--ipv6", "-o", "colour=red")
        (network,) = self.held()["networks"].values()
        self.assertEqual(network["options"]["com.docker.network.generic"], {"colour": "red"})
        web = Workload(self, "h1", "web").attach("wool", "-p", "8080:80",
                                                 "--driver-opt", "speed=fast")
        client = Workload(self, "h1", "client").attach("wool")
        self.assertEqual(web.ifname(), "wool0")
        web.serve("echo", 80)
        self.assertEqual(client.resolve("web"), [web.ip4()])
        for address in ("web", web.ip4(), web.ip6()):
            self.assertEqual(client.traffic("say", address, 80, "tcp")["result"], "ok", address)
        gateway = network["data"][0]["Gateway"].split("/")[0]
        for way in ("default", "198.51.100.0/24"):
            self.assertIn(f"via {gateway} dev wool0", web.run("ip", "route", "show", way).stdout)
        endpoint = self.held()["endpoints"][web.endpoints["wool"]["ID"]]
        self.assertEqual(endpoint["Options"]["speed"], "fast")
        (port,) = endpoint["out"]["com.docker.network.portmap"]
        self.assertEqual((port["Port"], port["HostPort"]), (80, 8080))
        web.detach("wool")
        client.detach("wool")
        self.assertEqual(web.run("ip", "-o", "link", "show", "type", "veth").stdout, "")
        self.assertEqual(self.held()["endpoints"], {})
        self.lab.shoal("h1", "network", "rm", "wool")
        self.assertEqual(self.held()["networks"], {})
        self.assertEqual(self.links(), [])
        calls = (self.directory / "calls").read_text().split()
        self.assertEqual(calls[:3], ["Plugin.Activate", "NetworkDriver.GetCapabilities",
                                     "NetworkDriver.CreateNetwork"])

    def test_killed_at_any_moment_plugin_and_daemon_agree(self):
        self.network_of("wool", "-d", "weaver")
        ends = [Workload(self, "h1", f"w{i}") for i in range(3)]
        for _ in range(3):
            commands = [self.lab.start("h1", "shoal", "attach", "wool", "--netns", end.netns,
                                       "--name", end.name) for end in ends]
            commands[0].wait(timeout=60)
            self.lab("kill", "h1")
            for command in commands:
                command.communicate(timeout=60)
            self.lab("start", "h1")

            def agree():
                listed = self.lab.json("h1", "endpoint", "ls", "wool", "--json", "--no-trunc")
                return sorted(self.held()["endpoints"]) == sorted(row["ID"] for row in listed)

            wait_until(agree, "the plugin has the endpoints that the daemon has")
            for name in self.lab.endpoint_names("h1", "wool"):
                self.lab.shoal("h1", "detach", "wool", name)
            for end in ends:
                links = end.run("ip", "-o", "link", "show", "type", "veth").stdout
                self.assertEqual(links, "", end.name)
        self.assertEqual(self.held()["endpoints"], {})

    def test_one_that_is_away_is_missed_and_owed(self):
        self.network_of("wool", "-d", "weaver")
        web = Workload(self, "h1", "web").attach("wool")
        client = Workload(self, "h1", "client").attach("wool")
        web.serve("echo", 7)
        self.stop_weaver()
        self.lab("kill", "h1")
        self.lab("start", "h1")

        def notes():
            (shown,) = self.lab.json("h1", "network", "inspect", "wool")
            return " ".join(shown["Notes"])

        wait_until(lambda: "start the plugin" in notes(), "the network says what it lacks")
        self.assertEqual(client.traffic("say", web.ip4(), 7, "tcp")["result"], "ok")
        late = Workload(self, "h1", "late")
        self.refused(9, "weaver", "attach", "wool", "--netns", late.netns, "--name", "late")
        client.detach("wool")
        self.assertEqual(client.run("ip", "-o", "link", "show", "type", "veth").stdout, "")
        self.start_weaver()
        late.attach("wool")
        wait_until(lambda: len(self.held()["endpoints"]) == 2, "client's endpoint was given back")
        self.assertNotIn("start the plugin", notes())

    def test_beside_the_default_bridge_the_priority_decides(self):
        self.network_of("wool", "-d", "weaver")
        web = Workload(self, "h1", "web").attach("bridge")

        def ways():
            """The way out, and whether the plugin was told that it is its."""
            (route,) = json.loads(web.run("ip", "-j", "route", "show", "default").stdout)
            return route["dev"], [bool(end.get("out")) for end in self.held()["endpoints"].values()]

        web.attach("wool", "--gw-priority", "5")
        self.assertEqual(ways(), ("wool0", [True]))
        web.detach("wool")
        self.assertEqual(ways(), ("eth0", []))
        web.attach("wool")
        self.assertEqual(ways(), ("eth0", [False]))
        web.detach("bridge")
        self.assertEqual(ways(), ("wool0", [True]))

    def test_hanging_refusing_and_lying(self):
        self.network_of("wool", "-d", "weaver")
        self.network_of("plain", "-d", "bridge")
        web = Workload(self, "h1", "web")
        attach = ("attach", "wool", "--netns", web.netns, "--name", "web")
        self.be(Join="refuse")
        self.refused(5, 'plugin "weaver": request failed: not today', *attach)
        self.be(Join="lie")
        self.refused(11, 'plugin "weaver"', *attach)
        self.be(Join="hang")
        hung = self.lab.start("h1", "shoal", *attach)
        other = Workload(self, "h1", "other").attach("plain")
        self.assertIsNone(hung.poll(), "others do not wait for it")
        other.detach("plain")
        _, stderr = hung.communicate(timeout=60)
        self.assertEqual(hung.returncode, 10, stderr)
        self.assertIn('plugin "weaver": request timed out', stderr)
        self.be()
        self.assertEqual(self.held()["endpoints"], {})
        web.attach("wool")
        self.refused(2, "nosuchdriver", "network", "create", "-d", "nosuchdriver", "x")

    def test_a_template_is_nothing_to_the_plugin_until_it_is_used(self):
        self.network_of("config", "--config-only", "-o", "colour=red", "--ipam-driver", "weaver",
                        "--ipam-opt", "row=7")
        self.assertEqual((self.held().get("networks", {}), self.held().get("pools", {})), ({}, {}))
        self.network_of("wool", "-d", "weaver", "--config-from", "config")
        (network,) = self.held()["networks"].values()
        self.assertEqual(network["options"]["com.docker.network.generic"], {"colour": "red"})
        (pool,) = self.held()["pools"].values()
        self.assertEqual(pool["options"], {"row": "7"})

    def test_addresses_from_a_plugin_on_a_bridge_of_ours(self):
        self.network_of("fair", "-d", "bridge", "--ipam-driver", "weaver", "--ipam-opt", "row=7",
                        "--ipv6")
        self.assertEqual([pool["options"] for pool in self.held()["pools"].values()],
                         [{"row": "7"}] * 2)
        web = Workload(self, "h1", "web").attach("fair")
        client = Workload(self, "h1", "client").attach("fair", "--ip", "10.77.1.99")
        self.assertEqual((web.ip4(), client.ip4()), ("10.77.1.201", "10.77.1.99"))
        web.serve("echo", 7)
        for address in ("web", "10.77.1.201", "fd77:2::201"):
            self.assertEqual(client.traffic("say", address, 7, "tcp")["result"], "ok", address)
        self.assertEqual([pool["held"] for pool in self.held()["pools"].values()],
                         [["10.77.1.200", "10.77.1.201", "10.77.1.99"],
                          ["fd77:2::200", "fd77:2::201", "fd77:2::202"]])
        for end in (web, client):
            end.detach("fair")
        self.lab.shoal("h1", "network", "rm", "fair")
        self.assertEqual(self.held()["pools"], {})


if __name__ == "__main__":
    main()
