"""The service External, called as the CNI plugin and the Docker plugin call it."""
import json
import tempfile
from pathlib import Path

import search_path  # noqa: F401
from lab import SOURCE, ClusterTest, main, run, wait_until
from workload import Workload

CLIENT = SOURCE / "tests/cluster/programs/grpc_client.py"
PYTHON = "/usr/bin/python3"  # the interpreter that python3-grpcio is installed for
NETWORK = "front"


def owner(key):
    return {"runtime": "test", "group": "g", "key": key}


def address(endpoint):
    return endpoint["interfaces"][0]["addresses"][0].split("/")[0]


class External(ClusterTest):
    """h1 is the manager. The calls go to h2 unless a test names another host."""
    CLEAR = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        directory = tempfile.TemporaryDirectory()
        cls.addClassCleanup(directory.cleanup)
        cls.descriptors = Path(directory.name) / "descriptors"
        run("protoc", "-I.", "-o", cls.descriptors, "proto/external.proto", cwd=SOURCE)
        cls.sockets = {host: cls.lab.env(host)["SOCKET"] for host in cls.hosts}
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "closed")
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--ipv6", NETWORK)
        cls.lab.shoal("h1", "service", "create", "-d", "--name", "shop", "--replicas", "0",
                      "--no-resolve-image", "--network", NETWORK, "unused")

    def calls(self, *calls, host="h2"):
        named = [[f"shoal.external.External.{method}External", body] for method, body in calls]
        done = self.lab.on(host, PYTHON, "-B", CLIENT, self.sockets[host], self.descriptors,
                           json.dumps(named))
        return [json.loads(line) for line in done.stdout.splitlines()]

    def call(self, method, body, host="h2"):
        [answer] = self.calls((method, body), host=host)
        self.assertEqual(answer["code"], "OK", answer["error"])
        message = answer["messages"][0]
        return message.get("endpoint", message)

    def release(self, key, host="h2"):
        self.call("Release", {"owner": owner(key)}, host)

    def connect(self, key, box, network=NETWORK, ifname="eth0", **settings):
        self.addCleanup(self.release, key, box.host)
        return self.call("Connect", {"owner": owner(key), "netns": box.netns, "ifname": ifname,
                                     "settings": {"network": network, **settings}}, box.host)

    def reserve(self, key):
        self.addCleanup(self.release, key)
        return self.call("Reserve", {"owner": owner(key), "settings": {"network": NETWORK}})

    def update(self, key, **fields):
        return self.call("Update", {"owner": owner(key), **fields})

    def listed(self):
        return self.call("List", {"owner": {"runtime": "test"}}).get("endpoints", [])

    def wait_for_leases(self, *names):
        wait_until(lambda: self.lab.endpoint_names("h1", NETWORK) == sorted(("shop", *names)),
                   f"the manager has the leases {names}")

    def hand_over(self, endpoint, box):
        """Moves and configures the interface as dockerd does."""
        link = endpoint["interfaces"][0]
        self.lab.on("h2", "ip", "link", "set", link["name"], "netns", box.name)
        box.run("sh", "-ec", f"ip link set {link['name']} name eth0; "
                f"ip address add {link['addresses'][0]} dev eth0; ip link set eth0 up")

    def tables(self, box):
        return box.run("nft", "list", "tables").stdout

    def test_connect_reports_what_the_namespace_has(self):
        box = Workload(self, "h2", "box")
        endpoint = self.connect("a", box, name="/k8s/my pod", mac="02:00:00:00:00:07",
                                ports=["8080:80"])
        self.assertEqual((endpoint["name"], endpoint["nameservers"]),
                         ("k8s-my-pod", ["127.0.0.11"]))
        self.assertEqual([each["name"] for each in endpoint["interfaces"]], ["eth0", "gw0"])
        self.assertEqual(endpoint["interfaces"][0]["mac"], "02:00:00:00:00:07")
        real = {link["ifname"]: link for link in json.loads(box.run("ip", "-j", "address").stdout)}
        for each in endpoint["interfaces"]:
            link = real[each["name"]]
            addresses = [f"{a['local']}/{a['prefixlen']}" for a in link["addr_info"]
                         if a["scope"] == "global"]
            self.assertEqual((each["mac"], each["mtu"], each["addresses"]),
                             (link["address"], link["mtu"], addresses))
        [default] = json.loads(box.run("ip", "-j", "route", "show", "default").stdout)
        self.assertIn({"destination": "0.0.0.0/0", "gateway": default["gateway"]},
                      endpoint["interfaces"][1]["routes"])

        self.lab("kill", "h2")
        self.lab("start", "h2")
        self.assertEqual(self.listed(), [endpoint])
        self.assertEqual(self.connect("a", box, ports=["8080:80"]), endpoint)
        local = self.connect("b", box, "bridge", "eth1", name="pod", aliases=["unsupported"])
        self.assertEqual([each["name"] for each in local["interfaces"]], ["eth1"])
        self.release("a")
        self.release("b")
        self.wait_for_leases()
        wait_until(lambda: len(json.loads(box.run("ip", "-j", "link").stdout)) == 1, "only lo")
        self.assertEqual(self.tables(box), "")

    def test_a_taken_name_is_shared_unless_a_service_has_it(self):
        one, two, three = (Workload(self, host, name)
                           for host, name in (("h1", "one"), ("h2", "two"), ("h2", "three")))
        first, second = self.connect("a", one, name="db"), self.connect("b", two, name="db")
        self.assertEqual((second["name"], second["aliases"]), ("db-" + second["id"][:12], ["db"]))
        one.wait_for_name("db", [address(first), address(second)])
        vip = two.resolve("shop")
        third = self.connect("c", three, name="shop", aliases=["shop", "till"])
        self.assertEqual(third["aliases"], ["till"])
        self.assertEqual((two.resolve("shop"), len(vip)), (vip, 1))

    def test_a_reserved_endpoint_gets_its_namespace_when_that_is_mounted(self):
        peer = Workload(self, "h1", "peer").attach(NETWORK)
        box = Workload(self, "h2", "box")
        path = "/run/later/netns/key"
        endpoint = self.reserve("a")
        self.assertNotIn("inNamespace", self.update("a", netns=path, names={"name": "web"}))
        self.lab.on("h2", "sh", "-ec",
                    f"mkdir -p /run/later/netns; touch {path}; mount --bind {box.netns} {path}")
        self.addCleanup(self.lab.on, "h2", "umount", path)
        box.wait_for_name("peer", [peer.ip4()])
        wait_until(lambda: "shoal-vip" in self.tables(box), "the namespace has the VIP rules")
        self.hand_over(endpoint, box)
        peer.wait_for_name("web", [address(endpoint)])
        peer.wait_to_reach(address(endpoint))
        self.assertEqual(box.run("ip", "route", "show", "default").stdout, "")
        self.wait_for_leases("peer", "web")

        self.update("a", netns="")
        self.assertEqual(self.tables(box), "")
        link = endpoint["interfaces"][0]["name"]
        box.run("sh", "-ec", f"ip link set eth0 down; ip link set eth0 name {link}")
        self.lab.on("h2", "ip", "-n", box.name, "link", "set", link, "netns",
                    self.lab.env("h2")["PID"])
        self.release("a")
        self.assertNotIn(link, self.lab.on("h2", "ip", "link").stdout)
        self.wait_for_leases("peer")

    def test_a_container_is_found_although_its_path_never_appears(self):
        box = Workload(self, "h2", "box")
        endpoint = self.reserve("a")
        self.update("a", netns="/run/invisible")
        box.serve("echo", 7)
        self.hand_over(endpoint, box)
        box.wait_for_name(endpoint["name"], [address(endpoint)])
        wait_until(lambda: "cannot see its runtime's mounts" in self.lab.log("h2"), "a warning")

    def test_rename_and_release_work_without_a_manager(self):
        box = Workload(self, "h2", "box")
        self.connect("a", box, name="old")
        kept = self.reserve("b")
        self.lab("kill", "h1")
        try:
            self.update("b", names={"name": "new", "aliases": ["www"]})
            self.assertEqual([box.resolve("new"), box.resolve("www")], [[address(kept)]] * 2)
            self.release("a")
            self.assertNotIn("eth0", box.run("ip", "link").stdout)
            self.lab("kill", "h2")
        finally:
            self.lab("start", "all")
        self.wait_for_leases("new")

    def test_endpoints_disappear_with_their_namespace_or_interface(self):
        box = Workload(self, "h2", "box")
        self.connect("a", box)
        link = self.reserve("b")["interfaces"][0]["name"]
        self.lab("kill", "h2")
        self.lab.on("h2", "sh", "-ec", f"ip netns del box; ip netns add box; ip link del {link}")
        self.lab("start", "h2")
        self.wait_for_leases()
        self.assertEqual(self.listed(), [])

    def test_bad_requests_are_refused(self):
        def connect(netns="/run/netns/missing", **settings):
            return ("Connect", {"owner": owner("a"), "netns": netns,
                                "settings": {"network": NETWORK, **settings}})

        def reserve(**settings):
            return ("Reserve", {"owner": owner("a"), "settings": settings})

        self.reserve("b")
        cases = [(connect(), "NOT_FOUND", "no network namespace"),
                 (connect("relative"), "INVALID_ARGUMENT", "absolute path"),
                 (connect(network="host"), "INVALID_ARGUMENT", "choose an overlay"),
                 (reserve(network="bridge"), "INVALID_ARGUMENT", "only overlay"),
                 (reserve(network="unknown"), "NOT_FOUND", "unknown"),
                 (reserve(network=NETWORK, ports=["80"]), "INVALID_ARGUMENT", "publish"),
                 (("Update", {"owner": owner("a")}), "NOT_FOUND", "no endpoint"),
                 (("Update", {"owner": owner("b"), "netns": "/proc/self/ns/net"}),
                  "INVALID_ARGUMENT", "host's own"),
                 (("Release", {"owner": {"runtime": "test"}}), "INVALID_ARGUMENT", "key"),
                 (("Check", {"network": "closed"}), "PERMISSION_DENIED", "not attachable")]
        for (request, code, text), answer in zip(cases, self.calls(*(c[0] for c in cases))):
            with self.subTest(request):
                self.assertEqual(answer["code"], code, answer["error"])
                self.assertIn(text, answer["error"])
        self.assertEqual([each["owner"] for each in self.listed()], [owner("b")])


if __name__ == "__main__":
    main()
