#!/usr/bin/env python3
"""A workload that sets the sysctl disable_ipv6 has no IPv6 address and no AAAA record."""
import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from lab import slow, wait_until

OFF = ("--sysctl", "net.ipv6.conf.all.disable_ipv6=1")
SERVER = ("busybox", "httpd", "-f", "-p", "80", "-h", "/etc")


class Ipv6Sysctl(DockerTest):
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for number, driver in enumerate(("bridge", "overlay")):
            cls.lab.shoal("h1", "network", "create", "-d", driver, "--ipv6", "--subnet",
                          f"fd00:77:{number}::/64", "--attachable", f"on-{driver}")

    def serve(self, name, network, *flags):
        self.docker("run", "-d", "--name", name, "--network", network, *flags, *SERVER)
        self.addCleanup(self.docker, "rm", "-f", name)

    def addresses(self, name, *selector):
        return self.docker("exec", name, "ip", "-6", "address", "show", *selector).stdout

    def has_record(self, client, name):
        found = self.docker("exec", client, "nslookup", "-type=aaaa", f"{name}.", check=False)
        return "fd00:77" in found.stdout

    def test_a_container_has_no_ipv6_on_any_network(self):
        self.serve("peer", "on-overlay")
        self.serve("off", "on-overlay", *OFF, "-p", "8080:80")
        self.assertEqual(self.addresses("off"), "")
        self.lab.on("h1", "curl", "-sf", "http://127.0.0.1:8080/hosts")
        for name in ("peer", "off"):
            self.docker("network", "connect", "on-bridge", name)
        self.assertEqual(self.addresses("off"), "")
        for network in ("on-bridge", "on-overlay"):
            self.assertTrue(self.has_record("off", f"peer.{network}"))
            self.assertFalse(self.has_record("peer", f"off.{network}"))
        self.assertNotIn("fd00:77", self.docker("exec", "off", "cat", "/etc/hosts").stdout)
        self.docker("exec", "off", "ping", "-4", "-c1", "peer")

    def test_ipv6_loopback_reaches_a_server_that_listens_on_ipv4_only(self):
        for port, network in ((8091, "on-overlay"), (8092, "on-bridge")):
            name = self.docker("run", "-d", "--network", network, "-p", f"{port}:80", "busybox",
                               "httpd", "-f", "-p", "0.0.0.0:80", "-h", "/etc").stdout.strip()
            self.addCleanup(self.docker, "rm", "-f", name)
            self.lab.on("h1", "curl", "-sf", "--retry", "9", "--retry-delay", "1",
                        "--retry-connrefused", f"http://127.0.0.1:{port}/hosts")
            page = self.lab.on("h1", "curl", "-sf", f"http://[::1]:{port}/hosts").stdout
            self.assertIn("localhost", page)

    def test_a_named_address_follows_the_family_of_a_server_on_an_overlay(self):
        script = "httpd -f -p 0.0.0.0:80 -h /etc; httpd -f -p 80 -h /etc"
        self.docker("run", "-d", "--name", "app", "--network", "on-overlay", "-p", "9080:80",
                    "-p", "[::]:9081:80", "busybox", "sh", "-c", script)
        self.addCleanup(self.docker, "rm", "-f", "app")
        address = self.lab.env("h1")["ADDRESS6"]

        def answers(port):
            done = self.lab.on("h1", "curl", "-sfm2", f"[{address}]:{port}/hosts", check=False)
            return done.returncode == 0

        def forwarded():
            return self.lab.on("h1", "nft", "list", "map", "inet", "shoal-ports", "port6").stdout

        wait_until(lambda: answers(9081), "the port is relayed to IPv4")
        self.assertFalse(answers(9080))
        self.assertNotIn(" 9081 ", forwarded())
        self.docker("exec", "app", "sh", "-c", "kill $(pidof httpd)")
        wait_until(lambda: " 9081 " in forwarded(), "the kernel forwards the port again")
        wait_until(lambda: answers(9080) and answers(9081), "both ports answer")

    def test_a_mistyped_endpoint_option_is_refused(self):
        option = "com.docker.network.endpoint.sysctl=net.ipv6.conf.IFNAME.disable_ipv6=1"
        network = f"name=on-overlay,driver-opt={option}"
        self.serve("plain", "on-bridge")
        for words in (("create", "--network", "on-overlay", "--driver-opt", option, "busybox"),
                      ("network", "connect", "--driver-opt", option, "on-overlay", "plain"),
                      ("attach", "--driver-opt", option, "--name", "other", "--netns",
                       "endpoint:plain", "on-overlay"),
                      ("service", "create", "-d", "--no-resolve-image", "--replicas", "0",
                       "--network", network, "busybox")):
            with self.subTest(words[0]):
                self.assertIn('write "com.docker.network.endpoint.sysctls=',
                              self.lab.shoal("h1", *words, check=False).stderr)

    @slow
    def test_other_forms_of_the_sysctl_also_outlast_a_restart(self):
        self.serve("loopback", "on-bridge", "--sysctl", "net.ipv6.conf.lo.disable_ipv6=1")
        self.serve("single", "name=on-bridge,driver-opt=com.docker.network.endpoint.sysctls="
                   "net.ipv6.conf.IFNAME.disable_ipv6=1")
        self.serve("enabled", "on-bridge", "--sysctl", "net.ipv6.conf.all.disable_ipv6=0")
        self.serve("late", "on-overlay", "--privileged")
        self.docker("exec", "late", "sysctl", "-w", OFF[1])
        self.lab("restart", "h1")
        # The reconcile loops have made a pass when this container runs.
        self.serve("after", "on-overlay")
        for name in ("loopback", "single", "late"):
            self.assertEqual(self.addresses(name, "scope", "global"), "", name)
        self.assertTrue(self.has_record("single", "enabled"))
        self.assertFalse(self.has_record("enabled", "single"))
        self.assertNotRegex(self.lab.shoal("h1", "status").stdout, "(local|overlay)-network")

    def test_a_service_has_no_ipv6_backends(self):
        self.serve("client", "on-overlay")
        self.lab.shoal("h1", "service", "create", "--name", "web", "--network", "on-overlay", *OFF,
                       "--no-resolve-image", "--stop-grace-period", "0s", "-p", "8081:80", *SERVER)
        self.addCleanup(self.docker, "service", "rm", "web")
        wait_until(lambda: self.lab.on("h1", "curl", "-sfm5", "http://localhost:8081/hosts"),
                   "the published port answers")
        self.assertEqual(self.addresses(self.docker("ps", "-qf", "name=web").stdout.strip()), "")
        for name in ("web", "tasks.web"):
            self.docker("exec", "client", "wget", "-qO-", f"http://{name}/hosts")
            self.assertFalse(self.has_record("client", name))


if __name__ == "__main__":
    main()
