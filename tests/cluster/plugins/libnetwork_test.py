#!/usr/bin/env python3
"""Debian's dockerd puts its containers on overlays through the plugin in shoald."""
import json
import sys
from concurrent.futures import ThreadPoolExecutor

import search_path  # noqa: F401
import containers
import dockerd
import lab
import transcripts
from lab import SOURCE, slow, wait_until
from transcripts import TranscriptTest

PLUGIN = "/run/docker/plugins/shoal.sock"
SHOAL = ("-d", "shoal", "--ipam-driver", "shoal")
SERVE = ("box", "httpd", "-f", "-h", "/www")
PAGE = "the page\n"


def main():
    if dockerd.missing():
        print(f"SKIPPED: not installed: {dockerd.missing()}", file=sys.stderr)
        sys.exit(lab.SKIPPED)
    containers.main()


class PluginTest(containers.ContainerdTest):
    """Both hosts run dockerd, h2 with live-restore. `self.d1` and `self.d2` are their clients."""
    JOIN = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.d1 = dockerd.LabDockerd(cls.lab, "h1")
        cls.addClassCleanup(cls.d1.close)
        cls.d2 = dockerd.LabDockerd(cls.lab, "h2", live_restore=True)
        cls.addClassCleanup(cls.d2.close)

    def tearDown(self):
        self.lab("start", "all")
        for docker in (self.d1, self.d2):
            docker.start()
            if left := docker("ps", "-aq").stdout.split():
                docker("rm", "-f", *left)
            if left := docker("network", "ls", "-q", "-f", "driver=shoal").stdout.split():
                docker("network", "rm", *left)
        for host in self.hosts:
            self.assertNotIn("docker-networks", self.lab.on(host, "ls", "/var/lib/shoal").stdout)

    def overlay(self, name, *flags):
        """Creates an overlay. Its removal after the test proves that no endpoint is left."""
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", *flags, name)
        self.addCleanup(wait_until, lambda: self.lab.shoal("h1", "network", "rm", name),
                        f"{name} can be removed")

    def shared(self, name, *flags):
        self.overlay(name, *flags)
        for docker in (self.d1, self.d2):
            docker("network", "create", *SHOAL, name)

    def serve(self, docker, name, network, *flags):
        docker("run", "-d", "--name", name, "--network", network, "--stop-timeout", "0", *flags,
               *SERVE)

    def reaches(self, docker, container, *targets):
        for target in targets:
            wait_until(lambda: docker("exec", container, "timeout", "5", "wget", "-qO-",
                                      f"http://{target}/").stdout == PAGE,
                       f"{container} reaches {target}")

    def has_endpoints(self, network, *names):
        wait_until(lambda: self.lab.endpoint_names("h1", network) == sorted(names),
                   f"the endpoints of {network} are {names}")

    def settings(self, docker, container, network):
        return json.loads(docker("inspect", container).stdout)[0]["NetworkSettings"]["Networks"][
            network]

    def call(self, host, method, body):
        """Calls the plugin as dockerd would, and returns the answer."""
        return json.loads(self.lab.on(host, "curl", "-s", "--unix-socket", PLUGIN, "-d", body,
                                      f"http://plugin/{method}").stdout)

    def assert_refused(self, docker, words, message):
        done = docker(*words, check=False)
        self.assertNotEqual(done.returncode, 0, words)
        self.assertIn(message, done.stderr)


class Plugin(PluginTest, TranscriptTest):
    def test_the_guide(self):
        for docker in (self.d1, self.d2):
            docker("tag", "box", "busybox")
            self.exports[docker.host] = (f"export PATH={dockerd.PACKAGE}/bin:$PATH "
                                         f"DOCKER_CONFIG={docker.directory}/client\n")
        guide = (SOURCE / "docs/guides/docker-engine.md").read_text(encoding="utf-8")
        self.follow(transcripts.parse(guide.split("\n## Podman\n")[0]))
        self.has_endpoints("shop", "web")
        self.assertEqual(self.lab.on("h1", "stat", "-c", "%a %U", PLUGIN).stdout, "600 root\n")

    def test_names_follow_the_container(self):
        self.shared("front")
        self.shared("back", "--internal")
        self.serve(self.d1, "web", "front", "--network-alias", "www", "-p", "8081:80")
        self.serve(self.d2, "client", "back")
        self.assertNotIn("default", self.d2("exec", "client", "ip", "route").stdout)
        self.d2("network", "connect", "front", "client")
        self.reaches(self.d2, "client", "web", "www", self.lab.env("h1")["ADDRESS"] + ":8081")
        self.d1("rename", "web", "site")
        self.d1("network", "connect", "--alias", "store", "back", "site")
        self.reaches(self.d2, "client", "site", "store")
        self.d1("network", "disconnect", "front", "site")
        self.has_endpoints("front", "client")
        self.d1("restart", "site")
        self.has_endpoints("back", "client", "site")
        self.reaches(self.d2, "client", "store")

    @slow
    def test_requested_addresses_on_a_dual_stack_overlay(self):
        subnets = ("--ipv6", "--subnet", "10.31.0.0/24", "--subnet", "fd31::/64")
        self.overlay("dual", *subnets)
        self.d1("network", "create", *SHOAL, *subnets, "dual")
        self.d2("network", "create", *SHOAL, "dual")
        self.serve(self.d1, "fixed", "dual", "--ip", "10.31.0.9", "--ip6", "fd31::99",
                   "--mac-address", "02:00:00:00:00:09")
        shown = self.d1("exec", "fixed", "ip", "address", "show", "eth0").stdout
        for expected in ("10.31.0.9/24", "fd31::99/64", "02:00:00:00:00:09"):
            self.assertIn(expected, shown)
        self.assert_refused(self.d1, ("run", "--rm", "--network", "dual", "--ip6", "fd31::99",
                                      "box", "true"), "fd31::99")
        names = ["one", "two", "three"]
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda name: self.serve(self.d1, name, "dual"), names))
        self.serve(self.d2, "client", "dual")
        self.reaches(self.d2, "client", "10.31.0.9", "[fd31::99]", *(
            f"[{self.settings(self.d1, name, 'dual')['GlobalIPv6Address']}]" for name in names))
        self.has_endpoints("dual", "client", "fixed", *names)

    @slow
    def test_a_container_that_disables_ipv6_has_no_address_and_no_record(self):
        self.shared("both", "--ipv6", "--subnet", "10.33.0.0/24", "--subnet", "fd33::/64")
        self.serve(self.d1, "off", "both", "--sysctl", "net.ipv6.conf.all.disable_ipv6=1")
        self.serve(self.d1, "on", "both")
        self.serve(self.d2, "client", "both")
        for restarted in (False, True):
            if restarted:
                self.lab("restart", "h1")
            self.reaches(self.d2, "client", "off", "on")
            for name in ("off", "on"):
                addresses = self.d1("exec", name, "ip", "address").stdout
                records = self.d2("exec", "client", "nslookup", f"{name}.", check=False).stdout
                self.assertEqual(["fd33:" in addresses, "fd33:" in records], [name == "on"] * 2)

    def test_mistakes_are_explained(self):
        self.overlay("real", "--subnet", "10.32.0.0/24")
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "closed")
        subnet = ("--subnet", "10.32.0.0/24")
        for flags, message in (
                (("-d", "shoal"), "add --ipam-driver shoal"),
                (("--ipam-driver", "shoal"), "ipv4 pool is empty"),
                ((*SHOAL, "-o", "mtu=1400"), 'unknown option "mtu"'),
                ((*SHOAL, "-o", "network=absent"), "shoal network create -d overlay"),
                ((*SHOAL, "-o", "network=closed"), "--attachable"),
                ((*SHOAL, "-o", "network=bridge"), "only overlays"),
                ((*SHOAL, "-o", "network=real", "--ipv6"), "without --ipv6"),
                ((*SHOAL, "-o", "network=real", "--subnet", "10.9.0.0/24"), "(10.32.0.0/24)"),
                ((*SHOAL, *subnet, "--gateway", "10.32.0.1"), "omit --gateway"),
                ((*SHOAL, *subnet, "--aux-address", "a=10.32.0.5"), "without --aux-address")):
            with self.subTest(flags):
                self.assert_refused(self.d1, ("network", "create", *flags, "wrong"), message)
        prefix = self.lab.json("h1", "network", "inspect", "real")[0]["Id"][:8]
        for name, flags, message in (
                ("absent", SHOAL, 'Shoal has no overlay "absent"'),
                (prefix, SHOAL, f'Shoal has no overlay "{prefix}"'),
                ("closed", SHOAL, "--attachable"),
                ("half", ("--ipam-driver", "shoal", *subnet), "both -d shoal and")):
            with self.subTest(name):
                self.d1("network", "create", *flags, name)
                self.assert_refused(self.d1, ("run", "--rm", "--network", name, "box"), message)
                self.d1("network", "rm", name)
        refused = self.lab.shoal("h1", "network", "create", "-d", "shoal", "loop", check=False)
        self.assertIn("Shoal's own plugin", refused.stderr)

    def test_a_late_release_frees_nothing(self):
        self.shared("late")
        self.serve(self.d1, "web", "late")
        stored = json.loads(self.lab.on("h1", "cat", "/var/lib/shoal/docker-networks").stdout)
        release = {"PoolID": stored["networks"][0]["pool_v4"],
                   "Address": self.settings(self.d1, "web", "late")["IPAddress"]}
        self.assertEqual(self.call("h1", "IpamDriver.ReleaseAddress", json.dumps(release)), {})
        self.assertIn("try again", self.call("h1", "NetworkDriver.DeleteEndpoint", "")["Err"])
        self.serve(self.d2, "client", "late")
        self.reaches(self.d2, "client", "web")

    @slow
    def test_shoals_own_traffic_passes_dockers_forward_policy(self):
        self.shared("both")
        self.assertIn("-P FORWARD DROP", self.lab.on("h1", "iptables", "-S").stdout)
        self.lab.shoal("h1", "import", self.d1.directory / "box.tar", "box")
        self.lab.shoal("h1", "service", "create", "--name", "mesh", "--network", "both", "-p",
                       "8082:80", "--constraint", "node.hostname==h1", "--stop-signal", "KILL",
                       *SERVE)
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "mesh")
        task = self.lab.shoal("h1", "ps", "-q").stdout.strip()
        self.lab.shoal("h1", "run", "-d", "--name", "local", "-p", "8083:80", *SERVE)
        self.addCleanup(self.lab.shoal, "h1", "rm", "-f", "local")
        self.serve(self.d1, "private", "bridge")
        self.serve(self.d2, "client", "both", "-p", "8084:80")
        h1, h2 = (self.lab.env(host)["ADDRESS"] for host in self.hosts)
        self.reaches(self.d2, "client", "mesh", f"{h1}:8082", f"{h1}:8083")
        wait_until(lambda: self.lab.on("h1", "curl", "-sm2", f"http://{h2}:8082/").stdout == PAGE,
                   "h2 forwards to the task")

        def shoal(*words, check=True):
            return self.lab.shoal("h1", *words, check=check)
        for container in (task, "local"):
            self.reaches(shoal, container, f"{h2}:8084")
        private = self.settings(self.d1, "private", "bridge")["IPAddress"]
        self.assertNotEqual(
            shoal("exec", "local", "ping", "-c1", "-W1", private, check=False).returncode, 0)
        wait_until(lambda: "firewall" not in shoal("status").stdout, "no warning remains")
        self.d2("rm", "-f", "client")
        self.d2("network", "rm", "both")
        # The policy outlives Docker's last shoal network, and a reboot loses the rules and /run.
        self.lab("stop", "h2")
        self.lab.on("h2", "sh", "-ec",
                    "iptables -D FORWARD -j SHOAL-FORWARD; rm /run/shoal/docker-forward")
        self.lab("start", "h2")
        wait_until(lambda: self.lab.on("h1", "curl", "-sm2", f"http://{h2}:8082/").stdout == PAGE,
                   "h2 still forwards to the task")


if __name__ == "__main__":
    main()
