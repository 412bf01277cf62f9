#!/usr/bin/env python3
"""Published ports: their network made anew with other options, and which task a node chooses."""
import sys

import search_path  # noqa: F401
from containers import missing
from encryption_test import Capture
from lab import SKIPPED, main, slow, wait_until
from shop import ShopTest

ROUNDS = 10  # of requests to every node


class Ingress(ShopTest):
    CLEAR = True

    @slow
    def test_it_can_be_encrypted(self):
        """A service is asked by way of every node, before and after."""
        clear = self.frames_in_clear()
        self.assertGreater(clear, 0, "the capture would see them")
        self.lab.shoal("h1", "network", "update", "--opt", "encrypted", "ingress")
        self.assertEqual(self.frames_in_clear(), 0)

    @slow
    def test_the_remedy_for_a_full_network(self):
        wait_until(lambda: "in use" not in self.lab.shoal("h1", "network", "rm", "ingress",
                                                          check=False).stderr, "it is unused")
        self.lab.shoal("h1", "network", "create", "--ingress", "--subnet=10.77.0.0/29", "ingress")
        self.who("web", "-d", "-p", "8080:80", "--mode", "global", "--stop-grace-period", "1s")
        wait_until(lambda: "shoal network update --subnet-add SUBNET ingress" in " ".join(
            self.lab.shoal("h1", "doctor", check=False).stdout.split()), "doctor gives the remedy")
        self.lab.shoal("h1", "network", "update", "--subnet-add", "10.77.1.0/24", "ingress")
        wait_until(lambda: self.running("web") == list(self.hosts), "every task has an address")
        self.answers_at(*self.hosts)

    @slow
    def test_nodes_and_tasks_work_across_its_subnets(self):
        """The first subnet has five addresses for three nodes, three tasks and a virtual IP."""
        wait_until(lambda: "in use" not in self.lab.shoal("h1", "network", "rm", "ingress",
                                                          check=False).stderr, "it is unused")
        self.lab.shoal("h1", "network", "create", "--ingress", "--ipv6", "--subnet", "10.77.0.0/29",
                       "--subnet", "10.255.192.0/18", "ingress")
        self.who("web", "-p", "8080:80", "--mode", "global")
        for host in self.hosts:
            answered = set()
            wait_until(lambda h=host, a=answered: a.add(self.asked(h)) or len(a) == len(self.hosts),
                       f"every task answers through {host}")
            task = self.lab.shoal(host, "ps", "-q", "-f", "name=web").stdout.strip()
            routes = self.lab.shoal(host, "exec", task, "ip", "route").stdout
            self.assertEqual(("10.77.0.0/29" in routes) + ("10.255.192.0/18" in routes), 1, routes)

    def test_a_client_has_one_task_and_a_node_prefers_its_own(self):
        """As it is told; and to tell it otherwise is no reason for new tasks."""
        self.who("web", "-p", "8080:80", "--replicas", "4", "--constraint", "node.role==worker",
                 "--client-affinity")
        network = self.client.rsplit(".", 1)[0]
        clients = [f"{network}.{number}" for number in range(230, 242)]
        for client in clients:
            self.outside("ip", "address", "add", f"{client}/24", "dev", "fabric")
        tasks = self.lab.shoal("h1", "service", "ps", "-q", "web").stdout
        had = {client: self.asked("h1", client) for client in clients}
        self.assertEqual([client for client, _ in had.values()], clients)
        self.assertGreater(len({task for _, task in had.values()}), 1)
        for host in ("h2", "h3"):
            self.assertEqual({client: self.asked(host, client) for client in clients}, had)

        self.update("web", "--client-affinity=false")
        wait_until(lambda: len({self.asked("h1")[1] for _ in range(12)}) > 1, "it has any of them")
        self.update("web", "--publish-add", "published=8080,target=80,traffic=local")
        for host in ("h2", "h3"):
            own = {f"{host}-{slot}" for slot in range(1, 5)}
            wait_until(lambda h=host, o=own: {self.asked(h)[1] for _ in range(12)} <= o,
                       f"{host} asks its own")
        self.assertEqual({self.asked("h1")[1][:2] for _ in range(20)}, {"h2", "h3"})
        self.assertEqual(self.lab.shoal("h1", "service", "ps", "-q", "web").stdout, tasks)

    def test_ports_come_and_go_while_a_service_runs(self):
        self.who("web", "--constraint", "node.hostname==h2", "--stop-grace-period", "1s",
                 "--update-monitor", "1s")
        self.update("web", "--publish-add", "8080:80")
        self.answers_at(*self.hosts)
        self.update("web", "--publish-add", f"{self.addresses['h3']}:8080:80")
        self.answers_at("h3")
        self.update("web", "--publish-rm", "80",
                    "--publish-add", "published=8080,target=80,mode=host")
        self.answers_at("h2")
        self.update("web", "--publish-rm", "target=80,mode=host")
        self.answers_at()

    def test_tasks_are_asked_by_their_nodes_weights(self):
        self.who("web", "-p", "8080:80", "--mode", "global", "--constraint", "node.role==worker")
        label = ("h1", "node", "update", "h3", "--label-add")
        self.assertIn("1 to 16", self.lab.shoal(*label, "shoal.weight=0", check=False).stderr)
        self.lab.shoal(*label, "shoal.weight=9")
        self.addCleanup(self.lab.shoal, "h1", "node", "update", "h3", "--label-rm", "shoal.weight")
        urls = [f"http://{self.addresses['h1']}:8080/"] * 200
        wait_until(lambda: 160 < self.outside("curl", "-sS", *urls).stdout.count("h3-") < 200,
                   "nine of ten are led to h3")

    def answers_at(self, *hosts):
        def answers(host):
            return self.outside("curl", "-sf", "--max-time", "3",
                                f"http://{self.addresses[host]}:8080/", check=False).returncode == 0
        wait_until(lambda: tuple(filter(answers, self.hosts)) == hosts, f"answers at {hosts} alone")

    def update(self, name, *flags):
        self.lab.shoal("h1", "service", "update", *flags, name)

    def frames_in_clear(self):
        self.who("web", "-p", "8080:80", "--constraint", "node.hostname==h2")
        capture = Capture(self)
        for _ in range(ROUNDS):
            for host in self.hosts:
                self.assertEqual(self.asked(host), (self.client, "h2-1"))
        seen = capture.read()
        vni = self.lab.json("h1", "network", "inspect", "ingress")[0]["VNI"]
        self.lab.shoal("h1", "service", "rm", "web")
        self.assertEqual(seen["lost"], 0)
        self.assertGreater(seen["frames"], ROUNDS * len(self.hosts))
        return seen["vnis"].get(str(vni), 0)


if __name__ == "__main__":
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    main()
