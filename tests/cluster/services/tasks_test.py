"""What a node does about its tasks: they outlive its daemon, what that missed is told, their ports
are their host's, what is removed by hand is replaced, and a node that leaves takes them along."""
import os
import re
import sys
from unittest import mock

import search_path  # noqa: F401
from containers import ContainerdTest, missing, root_file_system
from lab import SKIPPED, main, run, wait_until
from workload import Workload

SERVER = ("httpd", "-f", "-h", "/www")
ON_H2 = ("--constraint", "node.hostname==h2", "--restart-delay", "100ms")


class Tasks(ContainerdTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root = cls.files / "root.tar"
        root_file_system(root)
        cls.lab.shoal("h2", "import", "-c", 'CMD ["sh"]', root, "box")

    def service(self, name, *flags, command=SERVER, wait=True, grace="0s", monitor="100ms"):
        self.lab.shoal("h1", "service", "create", *([] if wait else ["-d"]), "--name", name,
                       *ON_H2, "--stop-grace-period", grace, "--update-monitor", monitor,
                       *flags, "box", *command)
        self.addCleanup(self.remove, name)

    def remove(self, name):
        self.lab.shoal("h1", "service", "rm", name, check=False)
        wait_until(lambda: f"{name}." not in self.lab.shoal("h2", "ps", "-a").stdout,
                   f"the containers of {name} are gone")

    def running(self):
        """Process of each container that runs on h2, by its id."""
        ids = self.lab.shoal("h2", "ps", "-q", "--no-trunc").stdout.split()
        rows = self.lab.json("h2", "inspect", *ids) if ids else []
        return {row["Id"]: row["State"]["Pid"] for row in rows}

    def said(self, name):
        return self.lab.shoal("h1", "service", "ps", "--no-trunc", name).stdout

    def test_they_outlive_their_daemon_and_what_it_missed_is_told(self):
        self.service("web", "--replicas", "2")
        before = self.running()
        self.assertEqual(len(before), 2)
        self.lab("kill", "h2")
        ended, stays = sorted(before)
        os.kill(before[ended], 9)
        self.lab("start", "h2")
        wait_until(lambda: "exit code 137" in self.said("web"), "its end is told")
        after = wait_until(lambda: len(self.running()) == 2 and self.running(), "it is replaced")
        self.assertEqual(after.get(stays), before[stays])
        self.assertNotIn(ended, after)

        self.lab.shoal("h2", "rm", "-f", stays)
        wait_until(lambda: self.said("web").count("exit code 137") == 2, "so is somebody's hand")
        wait_until(lambda: len(self.running()) == 2, "and what it took is replaced")
        self.lab.shoal("h1", "service", "rm", "web")
        wait_until(lambda: self.lab.shoal("h2", "ps", "-aq").stdout == "", "nothing is left")

    def test_ports_of_its_host_and_names_of_its_network(self):
        self.network("shop")
        self.service("page", "--network", "shop", "--hostname", "page-{{.Task.Slot}}",
                     "--publish", "mode=host,published=8080,target=80")
        address = self.lab.env("h2")["ADDRESS"]
        self.assertEqual(self.lab.on("h1", "curl", "-s", f"{address}:8080").stdout, "the page\n")
        container = next(iter(self.running()))
        inside = self.lab.shoal("h2", "exec", container, "hostname").stdout
        self.assertEqual(inside, "page-1\n")
        self.service("late", "--publish", "mode=host,published=8080,target=80", wait=False)
        wait_until(lambda: "8080" in self.said("late"), "the taken port is named")
        for name in ("late", "page"):
            self.lab.shoal("h1", "service", "rm", name)
        wait_until(lambda: self.lab.endpoint_names("h1", "shop") == [], "its address is free")

    def test_without_a_vip_its_name_is_its_tasks(self):
        self.network("shop", "--ipv6")
        client = Workload(self, "h1", "client").attach("shop")
        self.service("page", "--network", "shop", "--endpoint-mode", "dnsrr", "--replicas", "2")
        wait_until(lambda: len(client.resolve("page")) == 2, "both are named")
        for kind, url in (("A", "http://{}/"), ("AAAA", "http://[{}]/")):
            addresses = client.resolve("page", kind)
            self.assertEqual(addresses, client.resolve("tasks.page", kind))
            pages = client.run("curl", "-s", *map(url.format, addresses)).stdout
            self.assertEqual(pages, "the page\n" * 2)
        self.remove("page")
        wait_until(lambda: self.lab.endpoint_names("h1", "shop") == ["client"], "they are gone")

    def inside(self, *command):
        """What a program of this machine says in the network namespace of the only task."""
        (pid,) = self.running().values()
        return run("nsenter", f"--net=/proc/{pid}/ns/net", *command).stdout

    def pages(self, port, host="h2"):
        """What h1 gets from a port of a host, in each family."""
        env = self.lab.env(host)
        return [self.lab.on("h1", "curl", "-s", "-m", "5", f"{to}:{port}", check=False).stdout
                for to in (env["ADDRESS"], f"[{env['ADDRESS6']}]")]

    def test_a_task_is_named_from_its_health_until_it_is_told_to_stop(self):
        self.network("shop", "--ipv6")
        client = Workload(self, "h1", "client").attach("shop")
        self.addCleanup(wait_until, lambda: self.lab.endpoint_names("h1", "shop") == ["client"],
                        "its addresses are free")
        script = "trap 'touch /told' TERM; httpd -h /www; until test -e /end; do sleep 0.1; done"
        self.service("page", "--network", "name=shop,alias=www", "-p", "80",
                     "--health-cmd", "test -e /well", "--health-interval", "300ms",
                     "--health-retries", "1000", command=("sh", "-c", script), wait=False,
                     grace="25s")
        wait_until(lambda: "health check failed" in self.said("page"), "it runs")
        task = self.lab.shoal("h2", "ps", "--no-trunc", "--format", "{{.Names}}").stdout.strip()
        self.assertEqual(client.resolve("tasks.page"), [])
        self.lab.shoal("h2", "exec", task, "touch", "/well")
        wait_until(lambda: client.resolve("tasks.page"), "it is named")
        for kind, family in (("A", "-4"), ("AAAA", "-6")):
            (own,), (vip,) = client.resolve("tasks.page", kind), client.resolve("page", kind)
            self.assertNotEqual(own, vip)
            self.assertEqual([client.resolve(name, kind) for name in ("www", "tasks.www", task)],
                             [[vip], [own], [own]])
            wait_until(lambda f=family: client.run("curl", "-s", f, "www").stdout == "the page\n",
                       "the VIP leads to it")
            told = self.inside("dig", "@127.0.0.11", "+short", "page", kind, task, kind)
            self.assertEqual(told.split(), [vip, own], "its own network comes before ingress")
        self.lab.shoal("h1", "service", "scale", "-d", "page=0")
        wait_until(lambda: self.lab.shoal("h2", "exec", task, "test", "-e", "/told"), "SIGTERM")
        self.assertEqual([client.resolve("tasks.page", kind) for kind in ("A", "AAAA")], [[], []])
        self.lab.shoal("h2", "exec", task, "touch", "/end", check=False)  # it ends with that

    def test_ports_that_are_not_said_are_drawn(self):
        self.service("page", "-p", "target=80")
        self.network("shop")
        self.addCleanup(wait_until, lambda: self.lab.endpoint_names("h1", "shop") == [],
                        "its address is free")
        self.service("near", "--network", "shop", "-p", "target=80,mode=host")
        everywhere, own = (int(re.search(r":(\d+)->80", self.lab.shoal(*asked).stdout)[1])
                           for asked in (("h1", "service", "ls"), ("h2", "ps")))
        self.assertIn(everywhere, range(30000, 32768))
        self.assertGreater(own, 32767)
        for port, host in ((everywhere, "h1"), (everywhere, "h2"), (own, "h2")):
            wait_until(lambda p=port, h=host: self.pages(p, h) == ["the page\n"] * 2, "it answers")

    def test_on_the_networks_that_every_host_has(self):
        config = self.files / "bridge.toml"
        config.write_text('ipv6 = true\nip = "::"\n')
        self.addCleanup(self.lab, "restart", "h2")
        with mock.patch.dict(self.lab.environment, SHOAL_LAB_CONFIG=str(config)):
            self.lab("restart", "h2")
        self.service("alone", "--network", "none")
        self.assertEqual(len(self.inside("ip", "-o", "link", "show", "up").splitlines()), 1)
        self.assertEqual(self.inside("curl", "-s", "127.0.0.1", "[::1]"), "the page\n" * 2)
        self.service("open", "--network", "host")
        self.assertEqual(self.pages(80), ["the page\n"] * 2)
        self.service("near", "--network", "bridge", "-p", "published=8080,target=80,mode=host")
        self.assertEqual(len(self.lab.endpoint_names("h2", "bridge")), 1)
        self.assertEqual(self.pages(8080), ["", "the page\n"], "where the bridge publishes")
        self.service("wide", "-p", "8081:80")
        self.assertEqual(self.pages(8081), ["the page\n"] * 2, "which is nothing to ingress")

    def test_an_update_that_fails_is_rolled_back(self):
        """The broken one runs for a moment: without a delay the next would follow it."""
        self.service("web", "--replicas", "2", "--update-failure-action", "rollback",
                     "--rollback-monitor", "100ms", "--update-delay", "1m", monitor="5s",
                     command=("sh", "-c", f'test -z "$BROKEN" && exec {" ".join(SERVER)}'))
        before = self.running()
        self.lab.shoal("h1", "service", "update", "-d", "--env-add", "BROKEN=1", "web")

        def shown():
            return self.lab.json("h1", "service", "inspect", "web")[0]
        wait_until(lambda: "rollback_completed" in str(shown().get("UpdateStatus")), "it is undone")
        self.assertNotIn("BROKEN=1", str(shown()["Spec"]))
        after = wait_until(lambda: len(self.running()) == 2 and self.running(), "both run")
        self.assertEqual(len(before.keys() & after.keys()), 1, "the second was never touched")

    def test_a_paused_node_keeps_its_tasks_and_gets_no_more(self):
        self.service("web")
        before = self.running()
        node = self.lab.json("h2", "status", "--json")["NodeID"]
        availability = ("node", "update", node, "--availability")
        self.lab.shoal("h1", *availability, "pause")
        self.addCleanup(self.lab.shoal, "h1", *availability, "active")
        self.lab.shoal("h1", "service", "scale", "-d", "web=2")
        wait_until(lambda: "availability is pause on 1 node" in self.said("web"),
                   "the second waits")
        self.assertEqual(self.running(), before)
        self.lab.shoal("h1", *availability, "active")
        wait_until(lambda: len(self.running()) == 2, "and then runs")

    def test_a_node_that_leaves_takes_them_along(self):
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        self.service("web", "--replicas", "2")
        self.lab.shoal("h2", "leave")
        self.assertEqual(self.lab.shoal("h2", "ps", "-aq").stdout, "")
        manager = self.lab.env("h1")["ADDRESS"]
        self.lab.shoal("h2", "join", "--token", token, f"{manager}:2377")
        wait_until(lambda: len(self.running()) == 2, "they are back with it")


if __name__ == "__main__":
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    main()
