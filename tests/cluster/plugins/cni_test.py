#!/usr/bin/env python3
"""shoal-cni: the protocol, by calling the program, and the guide and other uses with Podman."""
import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from shlex import join

import search_path  # noqa: F401
import lab
import podman
import transcripts
from lab import COMMAND_SECONDS, SOURCE, ClusterTest, wait_until
from transcripts import Step, TranscriptTest
from workload import Workload

VERSIONS = ["0.3.1", "0.4.0", "1.0.0", "1.1.0"]
SERVE = ("box", "httpd", "-f", "-h", "/www")
PAGE = "the page\n"


class Protocol(ClusterTest):
    """The plugin runs on the worker h2."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--subnet",
                      "10.7.0.0/24", "--ipv6", "--subnet", "fd07::/64", "blue")

    def call(self, command, container="", variables=None, text=None, **fields):
        """Returns what the plugin printed. An error must come with a non-zero exit code."""
        given = {"CNI_COMMAND": command, "CNI_CONTAINERID": container, "CNI_IFNAME": "eth0",
                 "CNI_NETNS": f"/run/netns/{container}", **(variables or {})}
        config = {"cniVersion": "1.1.0", "name": "net", "type": "shoal-cni", "network": "blue",
                  **fields}
        done = subprocess.run(
            self.lab.command("h2", "env", *(f"{k}={v}" for k, v in given.items()), "shoal-cni"),
            input=json.dumps(config) if text is None else text, capture_output=True, text=True,
            env=self.lab.environment, timeout=COMMAND_SECONDS)
        answer = json.loads(done.stdout) if done.stdout else None
        self.assertEqual(done.returncode != 0, "code" in (answer or {}), done)
        return answer

    def namespace(self, name):
        self.lab.on("h2", "ip", "netns", "add", name)
        self.addCleanup(self.lab.on, "h2", "ip", "netns", "del", name, check=False)
        self.addCleanup(self.call, "DEL", name)
        return name

    def add(self, name, variables=None, **fields):
        result = self.call("ADD", self.namespace(name), variables, **fields)
        self.assertNotIn("code", result)
        return result

    def links(self, name):
        listed = json.loads(self.lab.on("h2", "ip", "-n", name, "-j", "address").stdout)
        return {link["ifname"]: link for link in listed}

    def assert_error(self, answer, code, text):
        self.assertEqual((answer or {}).get("code"), code, answer)
        self.assertIn(text, answer["msg"])

    def wait_for_endpoints(self, *names):
        wait_until(lambda: self.lab.endpoint_names("h1", "blue") == sorted(names),
                   f"the endpoints are {names}")

    def test_it_describes_itself(self):
        self.assertIn("CNI plugin", self.lab.on("h2", "shoal-cni").stderr)
        self.assertEqual(self.call("VERSION", cniVersion="0.4.0"),
                         {"cniVersion": "0.4.0", "supportedVersions": VERSIONS})
        self.assertEqual(self.call("VERSION", text="")["supportedVersions"], VERSIONS)

    def test_the_result_of_each_version_describes_the_namespace(self):
        for version in VERSIONS:
            with self.subTest(version):
                name = f"v{version}"
                result = self.add(name, cniVersion=version)
                link = self.links(name)["eth0"]
                self.assertEqual(result["cniVersion"], version)
                self.assertEqual(result["interfaces"], [{
                    "name": "eth0", "mac": link["address"], "sandbox": f"/run/netns/{name}",
                    **({"mtu": link["mtu"]} if version == "1.1.0" else {})}])
                self.assertEqual([ip["address"] for ip in result["ips"]],
                                 ["{local}/{prefixlen}".format(**address)
                                  for address in link["addr_info"] if address["scope"] == "global"])
                self.assertEqual([ip.get("version") for ip in result["ips"]],
                                 ["4", "6"] if version < "1" else [None, None])
                self.assertIn("0.0.0.0/0", [route["dst"] for route in result["routes"]])
                self.assertEqual(result["dns"]["nameservers"], ["127.0.0.11"])
                checked = self.call("CHECK", name, cniVersion=version, prevResult=result)
                self.assertEqual(checked and checked["code"], 1 if version == "0.3.1" else None)

    def test_capabilities_and_arguments(self):
        result = self.add("caps", {"CNI_ARGS": "K8S_POD_NAME=db;K8S_POD_NAMESPACE=shop"},
                          runtimeConfig={"ips": ["10.7.0.77/24", "fd07::77"], "aliases": ["sql"],
                                         "mac": "02:00:00:00:00:77"})
        self.assertEqual([ip["address"] for ip in result["ips"]], ["10.7.0.77/24", "fd07::77/64"])
        self.assertEqual(self.links("caps")["eth0"]["address"], "02:00:00:00:00:77")
        for name in ("db", "db.shop", "sql"):
            self.assertEqual(self.lab.on("h2", "nsenter", "--net=/run/netns/caps", "dig", "+short",
                                         "@127.0.0.11", name).stdout, "10.7.0.77\n")
        self.assert_error(self.call("ADD", "caps"), 100, "eth0 already exists")
        self.assert_error(self.call("ADD", self.namespace("second"), {"CNI_ARGS": "IP=10.7.0.77"}),
                          100, "10.7.0.77")
        self.wait_for_endpoints("db")

    def test_two_interfaces_on_one_network(self):
        self.lab.shoal("h2", "network", "create", "-d", "bridge", "--ipv6", "green")
        self.addCleanup(self.lab.shoal, "h2", "network", "rm", "green")
        for network, host in (("blue", "h1"), ("green", "h2")):
            peer = Workload(self, host, f"{network}-peer").attach(network)
            pod, addresses = self.namespace(f"{network}-pod"), {}
            self.addCleanup(self.call, "DEL", pod, {"CNI_IFNAME": "net1"})
            self.lab.on("h2", "ip", "netns", "exec", pod, "sysctl", "net.ipv4.conf.all.rp_filter=1")
            for ifname in ("eth0", "net1"):
                result = self.call("ADD", pod, {"CNI_IFNAME": ifname}, network=network)
                self.assertNotIn("code", result)
                addresses[ifname] = [ip["address"].split("/")[0] for ip in result["ips"]
                                     if result["interfaces"][ip["interface"]]["name"] == ifname]
                self.assertEqual(len(addresses[ifname]), 2)
            for address in addresses["eth0"] + addresses["net1"]:
                peer.wait_to_reach(address)
            self.assertIsNone(self.call("DEL", pod))
            self.assertEqual({"eth0", "net1"} & set(self.links(pod)), {"net1"})
            for address in addresses["net1"]:
                peer.wait_to_reach(address)
            self.assertIsNone(self.call("CHECK", pod, {"CNI_IFNAME": "net1"}, network=network,
                                        prevResult=result))

    def test_a_port_is_published_once(self):
        ports = {"portMappings": [{"hostPort": 8099, "containerPort": 80, "protocol": "tcp"}]}
        self.add("first", runtimeConfig=ports)
        self.assert_error(self.call("ADD", self.namespace("late"), runtimeConfig=ports), 100,
                          '"first"')
        self.assertIsNone(self.call("DEL", "first"))
        self.assertNotIn("code", self.call("ADD", "late", runtimeConfig=ports))

    def test_bad_input(self):
        name = self.namespace("bad")
        for code, text, command, arguments in [
                (1, "0.2.0", "ADD", {"cniVersion": "0.2.0"}),
                (1, "GC", "GC", {"cniVersion": "1.0.0"}),
                (2, '"ipam": {"type":"dhcp"}', "ADD", {"ipam": {"type": "dhcp"}}),
                (3, "/run/netns/gone", "ADD", {"variables": {"CNI_NETNS": "/run/netns/gone"}}),
                (3, "bad", "CHECK", {"prevResult": {}}),
                (4, "CNI_COMMAND", "UP", {}),
                (4, "CNI_IFNAME", "DEL", {"variables": {"CNI_IFNAME": ""}}),
                (4, "CNI_ARGS", "ADD", {"variables": {"CNI_ARGS": "A=1"}}),
                (4, "not a network namespace", "ADD", {"variables": {"CNI_NETNS": "/dev/null"}}),
                (4, "host's", "ADD", {"variables": {"CNI_NETNS": "/proc/self/ns/net"}}),
                (6, "invalid JSON", "ADD", {"text": "[" * 100_000}),
                (6, "4 MiB", "ADD", {"text": " " * 5_000_000}),
                (7, '"network"', "ADD", {"network": None}),
                (7, "green", "ADD", {"network": "green"}),
                (7, '"ips"', "ADD", {"prevResult": {"ips": 1}}),
                (7, "valid-attachments", "GC", {}),
                (50, "green", "STATUS", {"network": "green"})]:
            with self.subTest(text):
                self.assert_error(self.call(command, name, **arguments), code, text)
        unreadable = self.lab.on("h2", "sh", "-c", "CNI_COMMAND=GC shoal-cni </", check=False)
        self.assert_error(json.loads(unreadable.stdout), 5, "cannot read")
        self.assertIsNone(self.call("DEL", name, network="green", ipam={"type": "dhcp"}))
        self.assertEqual(list(self.links(name)), ["lo"])

    def test_check_reads_the_namespace(self):
        result = self.add("checked")
        # The daemon would repair a change to the interface, so the expectation changes instead.
        result["ips"][0]["address"] = "10.7.0.250/24"
        result["routes"].append({"dst": "10.99.0.0/16"})
        self.assert_error(self.call("CHECK", "checked", prevResult=result), 103,
                          "eth0 lacks address 10.7.0.250/24; the route to 10.99.0.0/16 is missing")
        self.lab.on("h2", "sh", "-ec", "ip -n checked address add 10.7.0.250/24 dev eth0\n"
                                       "ip -n checked route add 10.99.0.0/16 dev eth0")
        self.assertIsNone(self.call("CHECK", "checked", prevResult=result))

    def test_del_is_idempotent_and_needs_no_namespace(self):
        self.add("stays")
        self.add("goes")
        self.lab.on("h2", "ip", "netns", "del", "goes")
        for _ in range(2):
            self.assertIsNone(self.call("DEL", "stays", {"CNI_NETNS": ""}))
            self.assertIsNone(self.call("DEL", "goes"))
        self.assertNotIn("eth0", self.links("stays"))
        self.wait_for_endpoints()

    def test_gc_removes_only_stale_attachments_of_its_configuration(self):
        self.add("valid")
        self.add("stale")
        other = self.namespace("other")
        self.assertNotIn("code", self.call("ADD", other, name="another"))
        self.addCleanup(self.call, "DEL", other, name="another")
        self.assertIsNone(self.call("GC", **{"cni.dev/valid-attachments": [
            {"containerID": "valid", "ifname": "eth0"},
            {"containerID": "stale", "ifname": "eth1"}]}))
        self.wait_for_endpoints("valid", "other")

    def test_while_the_daemon_is_down(self):
        self.add("removed")
        self.add("readded")
        self.assertIsNone(self.call("STATUS"))
        self.lab("kill", "h2")
        self.addCleanup(self.lab, "start", "h2")
        self.assert_error(self.call("STATUS"), 51, "systemctl start shoald")
        for name in ("removed", "readded"):
            self.assertIsNone(self.call("DEL", name))
            self.assertNotIn("eth0", self.links(name))

        def add_again():
            answer = self.call("ADD", "readded")
            return answer.get("code") != 11 and answer
        with ThreadPoolExecutor() as pool:
            adding = pool.submit(wait_until, add_again, "ADD reaches the daemon")
            self.lab("start", "h2")
            result = adding.result()
        self.wait_for_endpoints("readded")
        self.assertIsNone(self.call("CHECK", "readded", prevResult=result))
        self.assertNotIn("eth0", self.links("removed"))
        directory = Path(self.lab.env("h2")["SOCKET"]).parent
        wait_until(lambda: not list(directory.glob("*.release-*")), "no release is deferred")


class WithPodman(TranscriptTest):
    JOIN = True
    PODMAN = podman.Podman
    GUIDE_SECTION = "Podman with CNI"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.podmans = {}
        for host in cls.hosts:
            cls.podmans[host] = cls.PODMAN(cls.lab, host)
            cls.addClassCleanup(cls.podmans[host].close)
            cls.podmans[host]("tag", "box", "busybox")
        cls.podman = cls.podmans["h2"]
        cls.address = cls.lab.env("h2")["ADDRESS"]

    def create(self, name, *flags):
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", *flags, name)
        self.podman.add_network(name)

    def serve(self, name, *flags):
        # In a user namespace, Podman's first try sometimes finds the container's shm still mounted.
        self.addCleanup(wait_until, lambda: self.podman("rm", "-f", "-t", "0", name),
                        f"{name} is removed")
        self.podman("run", "-d", "--name", name, *flags, *SERVE)

    def wait_for_port(self, port):
        wait_until(lambda: self.lab.on("h1", "curl", "-sSm", "2", f"{self.address}:{port}").stdout
                   == PAGE, f"port {port} answers")

    def test_the_guide(self):
        guide = (SOURCE / "docs/guides/docker-engine.md").read_text(encoding="utf-8")
        section = guide.split(f"\n### {self.GUIDE_SECTION}\n")[1].split("\n##")[0]
        self.follow(Step(step.host, join(self.podmans[step.host].inside(
            "bash", "-o", "pipefail", "-c", transcripts.SUDO + step.command)), step.output)
            for step in transcripts.parse(section))
        wait_until(lambda: not self.lab.endpoint_names("h1", "shop"), "no endpoint is left")

    def test_a_container_keeps_its_settings_when_it_restarts(self):
        self.create("fixed", "--subnet", "10.8.0.0/24")
        self.serve("db", "--network", "fixed", "--ip", "10.8.0.9", "--network-alias", "sql",
                   "--mac-address", "02:00:00:00:00:09")
        self.podman("restart", "-t", "0", "db")
        self.podman("network", "reload", "db")
        shown = json.loads(self.podman("inspect", "db").stdout)[0]["NetworkSettings"]["Networks"]
        self.assertEqual([shown["fixed"]["IPAddress"], shown["fixed"]["MacAddress"]],
                         ["10.8.0.9", "02:00:00:00:00:09"])
        wait_until(lambda: self.podman("run", "--rm", "--network", "fixed", "box", "wget", "-qO-",
                                       "http://sql/").stdout == PAGE, "the alias answers")

    def test_names_resolve_in_a_user_namespace(self):
        self.create("mapped")
        self.serve("mapped", "--network", "mapped", "--uidmap", "0:100000:65536")
        fetched = self.podman("exec", "mapped", "wget", "-qO-", "http://mapped.mapped/")
        self.assertEqual(fetched.stdout, PAGE)

    def test_podmans_own_network_works_beside_an_overlay(self):
        self.create("beside")
        self.serve("both", "--network", "podman", "-p", "8082:80")
        # The attach makes the daemon reconcile the host's links, among them Podman's veth.
        self.podman("network", "connect", "beside", "both")
        shown = json.loads(self.podman("inspect", "both").stdout)[0]["NetworkSettings"]["Networks"]
        fetched = self.lab.on("h2", "curl", "-sSm", "5", shown["podman"]["IPAddress"])
        self.assertEqual(fetched.stdout, PAGE)
        self.wait_for_port(8082)

    def test_ports_outlive_a_network_and_the_daemon(self):
        self.create("old")
        self.create("new")
        self.create("back", "--internal")
        self.serve("shop", "--network", "old", "--network", "back", "-p", "8081:80",
                   "-p", "8081:80/udp")
        self.wait_for_port(8081)
        self.podman("network", "connect", "new", "shop")
        self.lab("restart", "h2")
        self.assertNotIn("cannot reserve", self.lab.log("h2"))
        self.podman("network", "disconnect", "old", "shop")
        self.wait_for_port(8081)
        self.podman("rm", "-f", "-t", "0", "shop")
        self.serve("next", "--network", "old", "-p", "8081:80")
        self.wait_for_port(8081)


if __name__ == "__main__":
    if podman.missing():
        print("SKIPPED: not installed: " + ", ".join(podman.missing()), file=sys.stderr)
        sys.exit(lab.SKIPPED)
    lab.main()
