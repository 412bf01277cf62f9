"""What a node does about its tasks: they outlive its daemon, what that missed is told, their ports
are their host's, what is removed by hand is replaced, and a node that leaves takes them along."""
import os
import sys

from containers import ContainerdTest, missing, root_file_system
from lab import SKIPPED, main, wait_until
from workload import Workload

SERVER = ("httpd", "-f", "-h", "/www")
ON_H2 = ("--constraint", "node.hostname==h2", "--restart-delay", "100ms",
         "--stop-grace-period", "0s")


class Tasks(ContainerdTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root = cls.files / "root.tar"
        root_file_system(root)
        cls.lab.shoal("h2", "import", "-c", 'CMD ["sh"]', root, "box")

    def service(self, name, *flags, command=SERVER, wait=True):
        self.lab.shoal("h1", "service", "create", *([] if wait else ["-d"]), "--name", name,
                       *ON_H2, *flags, "box", *command)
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
        self.network("shop")
        client = Workload(self, "h1", "client").attach("shop")
        self.service("page", "--network", "shop", "--endpoint-mode", "dnsrr", "--replicas", "2")
        wait_until(lambda: len(client.resolve("page")) == 2, "both are named")
        self.assertEqual(client.resolve("page"), client.resolve("tasks.page"))
        for address in client.resolve("page"):
            self.assertEqual(client.run("curl", "-s", address).stdout, "the page\n")
        self.remove("page")
        wait_until(lambda: self.lab.endpoint_names("h1", "shop") == ["client"], "they are gone")

    def test_an_update_that_fails_is_rolled_back(self):
        self.service("web", "--replicas", "2", "--update-failure-action", "rollback",
                     "--rollback-monitor", "100ms",
                     command=("sh", "-c", f'test -z "$BROKEN" && exec {" ".join(SERVER)}'))
        before = self.running()
        self.lab.shoal("h1", "service", "update", "-d", "--env-add", "BROKEN=1", "web")

        def shown():
            return self.lab.json("h1", "service", "inspect", "web")[0]
        wait_until(lambda: "rollback_completed" in str(shown().get("UpdateStatus")), "it is undone")
        self.assertNotIn("BROKEN", str(shown()["Spec"]))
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
        wait_until(lambda: "no suitable node" in self.said("web"), "the second waits")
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
