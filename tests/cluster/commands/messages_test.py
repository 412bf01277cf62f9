#!/usr/bin/env python3
"""Errors name the holder of a published port, and only real drift is logged as a repair."""
import re
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from lab import slow, wait_until
from shop import ShopTest
from workload import Workload

ALREADY_EXISTS = 4
NOT_STARTED = 125
SLEEPER = ("--entrypoint", "sleep")
# The program "sleep" ignores SIGTERM as process 1.
QUICK_STOP = ("--stop-grace-period", "1s")
REPAIRED = "repaired kernel state changed by another process changes="
RECONCILER_WARNING = re.compile(r"^\S+ (?:warning|error) (?:data_plane|host_plane|ingress) .*",
                                re.MULTILINE)


class OneNode(ShopTest):
    HOSTS = 1

    def shoal(self, *arguments, check=True):
        return self.lab.shoal("h1", *arguments, check=check)

    def sleeping_service(self, name, *flags):
        self.service(name, *SLEEPER, *QUICK_STOP, *flags, command=("999",))

    def container(self, name, *flags):
        self.shoal("run", "-d", "--name", name, *SLEEPER, *flags, "shop", "999")
        self.addCleanup(self.shoal, "rm", "-f", name)


class PortHolders(OneNode):
    def assert_refused(self, port, holder):
        """Tries the port from a bridge, from an overlay and from a container."""
        expected = rf"port {port} is already {holder}: choose another port$"
        mapping = port.replace("/", ":80/")
        late = Workload(self, "h1", f"late{port.split('/')[0]}")
        for network in ("bridge", self.network(late.name)):
            done = self.shoal("attach", network, "--netns", late.netns, "--name", late.name,
                              "-p", mapping, check=False)
            self.assertEqual(done.returncode, ALREADY_EXISTS, done.stderr)
            self.assertRegex(done.stderr.strip(), expected)
        done = self.shoal("run", "--rm", "--entrypoint", "true", "-p", mapping, "shop", check=False)
        self.assertEqual(done.returncode, NOT_STARTED, done.stderr)
        self.assertRegex(done.stderr.strip(), expected)

    def test_a_service_in_the_routing_mesh(self):
        self.who("frontend", "-p", "8080:80", "-p", "8053:53/udp", *QUICK_STOP)
        wait_until(lambda: self.fetch("h1"), "the routing mesh serves the port")
        self.assert_refused("8080/tcp", 'published by service "frontend"')
        self.assert_refused("8053/udp", 'published by service "frontend"')

    @slow
    def test_a_service_in_host_mode(self):
        self.sleeping_service("edge", "-p", "published=8081,target=80,mode=host")
        self.assert_refused("8081/tcp", r'published by service "edge" \(task edge\.1\.\w{25}\)')

    def test_a_container(self):
        self.container("box", "-p", "8082:80")
        self.assert_refused("8082/tcp", 'published by endpoint "box" on network "bridge"')

    def test_an_endpoint_on_an_overlay(self):
        self.network("shop")
        Workload(self, "h1", "web").attach("shop", "-p", "8083:80")
        self.assert_refused("8083/tcp", 'published by endpoint "web" on network "shop"')

    def test_the_daemons_own_listener(self):
        self.assert_refused("2377/tcp", r"in use by shoald \(pid \d+\)")

    def test_a_service_learns_which_container_has_its_port(self):
        self.container("first", "-p", "8084:80")
        self.sleeping_service("second", "-d", "-p", "8084:80")
        holder = 'port 8084/tcp is already published by endpoint "first" on network "bridge"'
        wait_until(lambda: holder in self.shoal("status", check=False).stdout,
                   "the status names the container")


class Exits(OneNode):
    def setUp(self):
        super().setUp()
        self.log = Path(self.lab.env("h1")["LOG"])
        self.mark()

    def mark(self):
        self.start = self.log.stat().st_size

    def logged(self):
        return self.log.read_bytes()[self.start:].decode()

    def exit_while_attached(self, network):
        """Kills a process. No runtime detaches it, so only the reconcile loop sees the exit."""
        process = self.lab.start("h1", "unshare", "--net", "sh", "-c", "echo $$; exec sleep 999")
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        pid = process.stdout.readline().strip()
        self.shoal("attach", network, "--pid", pid, "--name", "job")
        process.kill()
        wait_until(lambda: self.lab.endpoint_names("h1", network) == [], "the endpoint is removed")

    def assert_only_drift_is_reported(self):
        """Causes drift, whose repair also shows that the reconcile loop has run since the exit."""
        if "canary" not in self.shoal("network", "ls").stdout:
            self.shoal("network", "create", "-d", "bridge", "-o",
                       "com.docker.network.bridge.name=canary0", "canary")
        self.lab.on("h1", "ip", "link", "set", "canary0", "down")
        wait_until(lambda: REPAIRED in self.logged(), "the drift is reported")
        warnings = "\n".join(RECONCILER_WARNING.findall(self.logged()))
        self.assertRegex(warnings, rf"\A\S+ warning host_plane {REPAIRED}\d+\Z")

    @slow
    def test_the_last_process_on_an_overlay(self):
        for name, flags in (("plain", ("-o", "encrypted=false")), ("safe", ())):
            self.exit_while_attached(self.network(name, *flags))
        self.assert_only_drift_is_reported()

    def test_a_process_on_a_bridge(self):
        self.exit_while_attached("bridge")
        self.assert_only_drift_is_reported()

    def test_containers(self):
        for network in ("bridge", self.network("shop")):
            self.shoal("run", "--rm", "--network", network, "-p", "80", *SLEEPER, "shop", "0.2")
        self.assert_only_drift_is_reported()

    @slow
    def test_tasks_of_a_published_service(self):
        self.network("back")
        self.service("brief", "-d", "--network", "back", "-p", "8090:80", "--restart-delay", "1s",
                     "--restart-max-attempts", "2", *SLEEPER, command=("1",))
        states = ("service", "ps", "--format", "{{.CurrentState}}", "brief")
        wait_until(lambda: self.shoal(*states).stdout.count("Complete") == 3, "three tasks exit",
                   deadline=60)
        self.assert_only_drift_is_reported()

    def test_a_deleted_interface_of_a_running_workload_is_drift(self):
        self.network("live")
        web = Workload(self, "h1", "web").attach("live")
        self.mark()
        web.run("ip", "link", "del", web.ifname())
        wait_until(lambda: f"warning data_plane {REPAIRED}" in self.logged(), "it is reported")
        self.assertIn(web.ip4(), web.run("ip", "address", "show", web.ifname()).stdout)


if __name__ == "__main__":
    main()
