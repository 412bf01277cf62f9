#!/usr/bin/env python3
"""Podman 5 with the netavark plugin. It also runs the cases that Podman passes with CNI."""
import json
import sys

import search_path  # noqa: F401
import cni_test
import containers
import lab
import podman
from cni_test import PAGE, SERVE
from containers import ContainerdTest, root_file_system
from lab import wait_until


class WithNetavark(cni_test.WithPodman):
    PODMAN = podman.NewPodman
    GUIDE_SECTION = "Podman with netavark"

    def test_errors_reach_the_user(self):
        refused = self.podman("network", "create", "-d", "shoal", "--subnet", "10.9.0.0/24", "odd",
                              check=False)
        self.assertIn("cannot use --subnet with the driver shoal", refused.stderr)
        self.podman.add_network("absent")
        refused = self.podman("run", "--rm", "--network", "absent", "box", "true", check=False)
        self.assertIn("no such network: absent", refused.stderr)

    def test_dns_servers_of_a_container_do_not_replace_the_resolver(self):
        self.create("named")
        shown = self.podman("run", "--rm", "--network", "named", "--dns", "192.0.2.53", "box",
                            "grep", "nameserver", "/etc/resolv.conf")
        self.assertEqual(shown.stdout, "nameserver 127.0.0.11\n")


class WithAService(ContainerdTest):
    HOSTS = 2

    def test_a_service_and_a_container_reach_each_other_on_an_encrypted_overlay(self):
        root_file_system(self.files / "root.tar")
        self.lab.shoal("h1", "import", self.files / "root.tar", "box")
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--opt",
                       "encrypted", "shop")
        self.lab.shoal("h1", "service", "create", "--name", "web", "--network", "shop",
                       "--constraint", "node.hostname==h1", *SERVE)
        runtime = podman.NewPodman(self.lab, "h2")
        self.addCleanup(runtime.close)
        self.assertGreaterEqual(int(runtime("version", "-f", "{{.Version}}").stdout[0]), 5)
        runtime.add_network("blue", "shop")
        fetched = runtime("run", "--rm", "--network", "blue", "box", "wget", "-qO-", "http://web/")
        self.assertEqual(fetched.stdout, PAGE)

        runtime("run", "-d", "--name", "pod", "--network", "blue", *SERVE)
        service = self.lab.json("h1", "service", "inspect", "web")[0]
        vip = service["Endpoint"]["VirtualIPs"][0]["Addr"].split("/")[0]
        self.assertIn(vip, runtime("exec", "pod", "nslookup", "-type=a", "web").stdout)
        self.assertEqual(runtime("exec", "pod", "wget", "-qO-", f"http://{vip}/").stdout, PAGE)
        shown = json.loads(runtime("inspect", "pod").stdout)[0]["NetworkSettings"]["Networks"]
        task = self.lab.shoal("h1", "ps", "-q").stdout.strip()
        for target in ("pod", shown["blue"]["IPAddress"]):
            wait_until(lambda: self.lab.shoal("h1", "exec", task, "timeout", "5", "wget", "-qO-",
                                              f"http://{target}/").stdout == PAGE,
                       f"the task reaches {target}")
        runtime("rm", "-f", "-t", "0", "pod")
        wait_until(lambda: "pod" not in self.lab.endpoint_names("h1", "shop"), "pod is released")


if __name__ == "__main__":
    if absent := podman.missing() or not podman.NEW_PODMAN and "Podman 5 (with-new-podman)":
        print(f"SKIPPED: not installed: {absent}", file=sys.stderr)
        sys.exit(lab.SKIPPED)
    containers.main()
