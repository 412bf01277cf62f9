#!/usr/bin/env python3
"""A machine booted with ipv6.disable=1. It has no IPv6 sockets, sysctls, routes or rules."""
from pathlib import Path
from unittest import mock

from container_host_test import MAKE_IMAGE
from machines import COMMAND_SECONDS, MachineTest, main, wait_until
from workload import Workload

NETWORKS = {"clear": ("--opt", "encrypted=false"), "tunnel": (),
            "esp": ("--opt", "encrypted", "--opt", "encryption=esp")}
SERVE = "mkdir -p /www; echo hello >/www/index.html; exec httpd -f -p 80 -h /www"


class NoIpv6(MachineTest):
    def reboot(self, arguments):
        self.lab.on("h2", "sync")
        self.lab.power_off("h2")
        with mock.patch.dict(self.lab.environment, SHOAL_VM_BOOT=arguments):
            self.lab.power_on("h2")

    def init_alone_and_join_again(self, address):
        self.lab.leave("h2")
        self.lab.shoal("h2", "init", "--advertise-addr", address)
        self.lab.shoal("h2", "leave", "--force")
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        self.lab.shoal("h2", "join", "--token", token, self.lab.env("h1")["ADDRESS"])

    def publish_a_service_and_a_container(self):
        self.lab.on("h2", "sh", "-ec", MAKE_IMAGE)
        wait_until(lambda: self.lab.shoal("h2", "import", "/tmp/root.tar", "box"),
                   "containerd answers", COMMAND_SECONDS)
        self.lab.shoal("h1", "service", "create", "--name", "web", "--publish", "8080:80",
                       "--constraint", "node.hostname==h2", "--stop-grace-period", "0s", "box",
                       "sh", "-c", SERVE)
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "web")
        self.lab.shoal("h2", "run", "--detach", "--name", "local", "--publish", "8081:80", "box",
                       "sh", "-c", SERVE)
        self.addCleanup(self.lab.shoal, "h2", "rm", "--force", "local")

    def test_everything_works_on_ipv4(self):
        self.addCleanup(self.reboot, "")
        self.reboot("ipv6.disable=1")
        self.lab.on("h2", "test", "!", "-e", "/proc/sys/net/ipv6")
        address, log = (self.lab.env("h2")[key] for key in ("ADDRESS", "LOG"))
        self.init_alone_and_join_again(address)
        logged_before = len(Path(log).read_text())

        for name, flags in NETWORKS.items():
            self.network(name, *flags)
        peer, client = Workload(self, "h1", "peer"), Workload(self, "h2", "client")
        for name in NETWORKS:
            peer.attach(name)
            client.attach(name).wait_to_reach(peer.ip4(name), deadline=COMMAND_SECONDS)
        client.wait_for_name("peer.clear", [peer.ip4("clear")], deadline=COMMAND_SECONDS)
        client.wait_to_reach(self.lab.env("h1")["ADDRESS"], deadline=COMMAND_SECONDS)

        self.publish_a_service_and_a_container()
        for host, target in (("h1", f"{address}:8080"), ("h1", f"{address}:8081"),
                             ("h1", "127.0.0.1:8080"), ("h2", "127.0.0.1:8080")):
            wait_until(lambda h=host, t=target: self.lab.on(
                h, "curl", "-sS", "--max-time", 10, f"http://{t}/").stdout == "hello\n",
                f"{host} gets an answer from {target}", COMMAND_SECONDS)

        self.assertFalse(self.lab.json("h2", "status", "--json").get("Warnings"))
        self.assertNotRegex(Path(log).read_text()[logged_before:],
                            "cannot reach the desired state|repaired kernel state")
        refused = self.lab.shoal("h2", "network", "create", "--ipv6", "-d", "bridge", "six",
                                 check=False)
        self.assertIn("boot without ipv6.disable=1", refused.stderr)


if __name__ == "__main__":
    main()
