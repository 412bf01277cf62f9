#!/usr/bin/env python3
"""The Docker API's swarm, nodes, networks, volumes, secrets and configs."""
import base64
import json
import time
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import Api, DockerTest
from lab import wait_until
from leader_refusals import check_leader_refusals

# The task ignores SIGTERM, so it stops only when the test kills its container.
STACK = """
version: "3.8"
services:
  web:
    image: busybox
    command: [sleep, "1000"]
    stop_grace_period: 10m
    networks: [front]
    secrets: [key]
    deploy:
      placement: {constraints: [node.hostname==h3]}
networks:
  front: %s
secrets:
  key: {file: key}
"""


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class ClusterRoutesTest(DockerTest):
    def assert_fails(self, status, words, method, route, body=None, host="h1", **query):
        response = Api(self.sockets[host]).request(method, route, body, **query)
        self.assertEqual(response.status, status, response.body)
        self.assertIn(words, response.json()["message"])


class OneHost(ClusterRoutesTest):
    """The host is in no swarm between the tests."""
    JOIN = False

    def init(self, **body):
        self.addCleanup(self.api.request, "POST", "/swarm/leave", force=1)
        return self.api("POST", "/swarm/init", {"AdvertiseAddr": self.lab.env("h1")["ADDRESS"],
                                                "ListenAddr": "0.0.0.0:2377", **body})

    def test_swarm_routes_need_a_manager(self):
        for route in ("/swarm", "/swarm/unlockkey", "/nodes", "/nodes/x", "/secrets", "/configs/x"):
            self.assert_fails(503, "not a swarm manager", "GET", route)
        self.assert_fails(503, "not part of a swarm", "POST", "/swarm/leave", force=1)
        self.assert_fails(503, "not a swarm manager", "POST", "/networks/create",
                          {"Name": "wide", "Driver": "overlay"})
        self.assert_fails(404, "network wide not found", "GET", "/networks/wide")
        self.assert_fails(400, "task history", "POST", "/swarm/init", {
            "AdvertiseAddr": self.lab.env("h1")["ADDRESS"],
            "Spec": {"Orchestration": {"TaskHistoryRetentionLimit": 5000}}})
        self.assert_fails(503, "not a swarm manager", "GET", "/swarm")

    def test_settings_tokens_and_the_lock(self):
        node = self.init(ListenAddr="0.0.0.0:5000", DefaultAddrPool=["10.20.0.0/16"], SubnetSize=26,
                         Spec={"Labels": {"a": "b"}, "Raft": {"SnapshotInterval": 20}})
        self.assertRegex(self.api("GET", f"/nodes/{node}")["ManagerStatus"]["Addr"], ":5000$")
        self.assertEqual(self.api("GET", "/networks/ingress")["IPAM"]["Config"][0]["Subnet"],
                         "10.20.0.0/26")
        self.assert_fails(503, "already part of a swarm", "POST", "/swarm/init", {})
        self.assert_fails(503, "--force", "POST", "/swarm/leave")
        before = self.api("GET", "/swarm")
        self.assertEqual(self.api("GET", "/info")["Swarm"]["Cluster"]["Spec"], before["Spec"])
        self.docker("swarm", "update", "--task-history-limit", 2, "--dispatcher-heartbeat", "3s",
                    "--cert-expiry", "48h", "--autolock")
        self.docker("swarm", "join-token", "--rotate", "worker")
        after = self.api("GET", "/swarm")
        self.assertEqual(after["Spec"], {
            **before["Spec"], "Labels": {"a": "b"}, "Dispatcher": {"HeartbeatPeriod": 3 * 10**9},
            "Orchestration": {"TaskHistoryRetentionLimit": 2},
            "CAConfig": {"NodeCertExpiry": 48 * 3600 * 10**9},
            "EncryptionConfig": {"AutoLockManagers": True}})
        self.assertNotEqual(after["JoinTokens"]["Worker"], before["JoinTokens"]["Worker"])
        self.assertEqual(after["JoinTokens"]["Manager"], before["JoinTokens"]["Manager"])
        self.assert_fails(500, "update out of sequence", "POST", "/swarm/update", before["Spec"],
                          version=before["Version"]["Index"])
        for number in range(25):
            self.api("POST", "/configs/create", {"Name": f"c{number}", "Data": encoded("x")})
        wait_until(lambda: self.lab.json("h1", "raft", "status", "--json")["Members"][0]
                   ["SnapshotIndex"] >= 20, "raft takes snapshots at the new interval")

        old_key = self.docker("swarm", "unlock-key", "-q").stdout.strip()
        key = self.docker("swarm", "unlock-key", "--rotate", "-q").stdout.strip()
        self.assert_fails(409, "not locked", "POST", "/swarm/unlock", {"UnlockKey": key})
        self.lab("restart", "h1")
        self.assert_fails(503, "needs to be unlocked", "GET", "/nodes")
        self.assert_fails(401, "invalid key", "POST", "/swarm/unlock", {"UnlockKey": old_key})
        self.docker("swarm", "unlock", input=key + "\n")
        self.assertEqual(self.api("GET", "/swarm")["Spec"], after["Spec"])

    def test_a_swarm_of_one_node_works_on_loopback(self):
        self.init(AdvertiseAddr="127.0.0.1", ListenAddr="0.0.0.0:5001")
        self.assertEqual(self.api("GET", "/nodes/h1")["ManagerStatus"]["Addr"], "127.0.0.1:5001")
        self.docker("network", "create", "-d", "overlay", "--attachable", "wide")
        self.docker("service", "create", "-d", "--no-resolve-image", "--name", "web", "--network",
                    "wide", "-p", "8080:80", "--stop-signal", "KILL", "busybox", "sh", "-c",
                    "echo hello >/index.html; exec httpd -f -h /")
        wait_until(lambda: self.lab.on("h1", "curl", "-sm2", "127.0.0.1:8080").stdout == "hello\n",
                   "the published port answers")
        wait_until(lambda: self.docker("run", "--rm", "--network", "wide", "busybox", "wget",
                                       "-qO-", "http://web").stdout == "hello\n", "the VIP answers")
        self.docker("network", "create", "near")
        self.addCleanup(self.docker, "network", "rm", "near")
        self.assert_fails(409, "already exists", "POST", "/networks/create",
                          {"Name": "near", "Driver": "overlay"})

    def test_secrets_and_configs(self):
        self.init()
        for kind in ("/secrets", "/configs"):
            spec = {"Name": "key", "Data": encoded("one"), "Labels": {"a": "b"}}
            path = f"{kind}/{self.api('POST', kind + '/create', spec)['ID']}"
            made = self.api("GET", path)
            self.assertEqual(made["Spec"].get("Data"), spec["Data"] if kind == "/configs" else None)
            self.assertEqual(self.api("GET", kind, filters={"label": ["a=b"]}), [made])
            self.assert_fails(409, "already exists", "POST", kind + "/create", spec)
            self.assert_fails(400, "unknown template driver", "POST", kind + "/create",
                              {**spec, "Name": "other", "Templating": {"Name": "jinja"}})
            update = ("POST", path + "/update")
            version = made["Version"]["Index"]
            self.api(*update, spec, version=version)
            self.assertEqual(self.api("GET", path), made)
            self.assert_fails(400, "only updates to Labels are allowed", *update,
                              {**spec, "Data": encoded("two")}, version=version)
            self.api(*update, {"Name": "key", "Labels": {"c": "d"}}, version=version)
            self.assertEqual(self.api("GET", path)["Spec"], {**made["Spec"], "Labels": {"c": "d"}})
            self.assert_fails(500, "update out of sequence", *update, spec, version=version)
            self.assertEqual(self.api.request("DELETE", kind + "/key").status, 204)
            self.assert_fails(404, "not found", "GET", path)

    def test_local_networks(self):
        pool = {"Subnet": "172.28.0.0/16", "Gateway": "172.28.5.254", "IPRange": "172.28.5.0/24",
                "AuxiliaryAddresses": {"a": "172.28.1.5"}}
        body = {"Name": "my net", "IPAM": {"Config": [pool]}, "Labels": {"a": "b"}}
        created = self.api("POST", "/networks/create", {**body, "Colour": "red"})
        self.assertIn("Colour", created["Warning"])
        path = "/networks/" + created["Id"]
        shown = self.api("GET", "/networks/my%20net")
        self.assertEqual((shown["Driver"], shown["IPAM"]["Config"]), ("bridge", [pool]))
        self.assert_fails(404, "not found", "GET", path, scope="swarm")
        self.assert_fails(409, "network with name my net already", "POST", "/networks/create", body)
        self.assert_fails(403, "overlaps", "POST", "/networks/create", {**body, "Name": "other"})
        self.assert_fails(404, "unknown driver", "POST", "/networks/create",
                          {"Name": "other", "Driver": "absent"})
        self.assert_fails(404, "not found", "GET", "/networks/it%20is%20ambiguous")
        self.assert_fails(403, "pre-defined", "DELETE", "/networks/bridge")

        box = self.docker("create", "busybox", "sleep", "1000").stdout.strip()
        self.addCleanup(self.docker, "rm", "-f", box)
        self.docker("network", "connect", "--ip", "172.28.5.9", "my net", box)
        self.docker("start", box)
        self.assertEqual(self.api("GET", path)["Containers"][box]["IPv4Address"], "172.28.5.9/16")
        self.assert_fails(403, "already exists in", "POST", path + "/connect", {"Container": box})
        self.assert_fails(404, "No such container", "POST", path + "/connect", {"Container": "x"})
        self.assert_fails(403, "has active endpoints", "DELETE", path)
        self.assertEqual(self.api("POST", "/networks/prune"), {"NetworksDeleted": []})
        self.docker("network", "disconnect", "my net", box)
        self.assert_fails(500, "is not connected", "POST", path + "/disconnect", {"Container": box})
        self.assert_fails(400, "invalid filter", "POST", "/networks/prune", filters={"name": ["x"]})
        self.assertEqual(self.api("POST", "/networks/prune", filters={"label": ["a=b"]}),
                         {"NetworksDeleted": ["my net"]})

    def test_networks_read_back_as_they_were_sent(self):
        self.init()
        v4 = {"Subnet": "172.29.0.0/16", "Gateway": "172.29.0.9", "IPRange": "172.29.5.0/24"}
        v6 = {"Subnet": "fd00:29::/64", "Gateway": "fd00:29::9"}
        for driver, pools, more in (
                ("bridge", [v6], {"EnableIPv4": False, "Attachable": True}),
                ("bridge", [v6, v4], {"Options": {"com.docker.network.bridge.enable_icc": "0"}}),
                ("overlay", [v4, v6], {"Internal": True, "Attachable": False, "Scope": "swarm"})):
            sent = {"Name": "again", "Driver": driver, "EnableIPv4": True, "EnableIPv6": True,
                    "IPAM": {"Driver": "default", "Options": None, "Config": pools},
                    "Labels": {"empty": "", "Case": " é"}, **more}
            self.api("POST", "/networks/create", sent)
            documents = [self.api("GET", "/networks/again"),
                         *self.lab.json("h1", "network", "inspect", "again")]
            self.api("DELETE", "/networks/again")
            for document in documents:
                self.assertEqual({key: document.get(key) for key in sent}, sent)

    def test_volumes(self):
        named = self.api("POST", "/volumes/create", {"Name": "data"})
        anonymous = self.api("POST", "/volumes/create", {})
        self.assertEqual(self.api("GET", "/volumes/data"), named)
        self.assertIn(named, self.api("GET", "/volumes")["Volumes"])
        self.assert_fails(404, "not found", "POST", "/volumes/create", {"Driver": "ceph"})
        self.assert_fails(404, "no such volume", "DELETE", "/volumes/none")
        self.assertEqual(self.api.request("DELETE", "/volumes/none", force=1).status, 204)
        box = self.docker("create", "-v", "data:/data", "busybox").stdout.strip()
        self.assert_fails(409, "volume is in use", "DELETE", "/volumes/data", force=1)
        self.docker("rm", box)
        Path(anonymous["Mountpoint"], "file").write_bytes(bytes(1000))
        self.assertEqual(Api(self.sockets["h1"], "1.41")("POST", "/volumes/prune"),
                         {"VolumesDeleted": [anonymous["Name"]], "SpaceReclaimed": 1000})
        self.assert_fails(400, "all", "POST", "/volumes/prune", filters={"all": ["maybe"]})
        self.assertEqual(self.api("POST", "/volumes/prune", filters={"all": ["true"]})
                         ["VolumesDeleted"], ["data"])


class ThreeHosts(ClusterRoutesTest):
    """h1 and h2 are managers, and h3 is a worker. Docker's client creates the swarm."""
    HOSTS = 3
    JOIN = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.addresses = {host: cls.lab.env(host)["ADDRESS"] for host in cls.hosts}
        cls.docker("swarm", "init", "--advertise-addr", cls.addresses["h1"])
        for host, role in (("h2", "manager"), ("h3", "worker")):
            token = cls.docker("swarm", "join-token", "-q", role).stdout.strip()
            cls.docker("swarm", "join", "--token", token, cls.addresses["h1"], host=host)

    def tasks_on_worker(self):
        return self.docker("ps", "-q", host="h3").stdout.split()

    def deploy(self, network):
        (self.files / "key").write_text("secret")
        (self.files / "stack.yml").write_text(STACK % json.dumps(network))
        return ("stack", "deploy", "--resolve-image", "never", "-c", self.files / "stack.yml", "s")

    def test_a_follower_answers_by_the_reason_of_the_leaders_error(self):
        follower = "h2" if self.api("GET", "/nodes/h1")["ManagerStatus"].get("Leader") else "h1"
        check_leader_refusals(self, Api(self.sockets[follower]))

    def test_nodes_and_the_root_ca(self):
        self.assert_fails(503, "Worker nodes", "GET", "/nodes", host="h3")
        self.assertEqual(self.api("GET", "/nodes/h3")["Status"]["Addr"], self.addresses["h3"])
        self.docker("node", "update", "--label-add", "zone=a", "h3", host="h2")
        node = self.api("GET", "/nodes/h3")
        self.assertEqual(node["Spec"]["Labels"], {"zone": "a"})
        self.assertGreater(node["Description"]["Resources"]["MemoryBytes"], 0)
        update = ("POST", "/nodes/h3/update", {**node["Spec"], "Name": "third"})
        self.api(*update, version=node["Version"]["Index"])
        self.assertEqual(self.api("GET", "/nodes/h3")["Spec"], update[2])
        self.assert_fails(500, "update out of sequence", *update, version=node["Version"]["Index"])
        self.assert_fails(400, "is not down", "DELETE", "/nodes/h3")
        self.assert_fails(404, "node h9 not found", "DELETE", "/nodes/h9")

        root = self.docker("swarm", "ca").stdout
        self.assertNotEqual(self.docker("swarm", "ca", "--rotate", "-q", host="h2").stdout, root)
        wait_until(lambda: self.docker("node", "ls", "--format", "{{.TLSStatus}}").stdout.split()
                   == ["Ready"] * 3, "all nodes trust only the new root")

    def test_a_stack_is_deployed_again_while_its_tasks_stop(self):
        self.docker(*self.deploy({}))
        old_tasks = wait_until(self.tasks_on_worker, "the task runs")
        old = self.api("GET", "/networks/s_front", verbose=1)
        self.assertEqual(old["Peers"], [{"Name": "h3", "IP": self.addresses["h3"]}])
        self.assertEqual(len(old["Services"]["s_web"]["Tasks"]), 1)
        self.assert_fails(400, "in use", "DELETE", "/networks/s_front")
        self.assert_fails(400, "in use", "DELETE", "/secrets/s_key")

        since = int(time.time())
        self.docker("stack", "rm", "s", host="h2")
        self.assert_fails(404, "not found", "GET", "/networks/" + old["Id"])
        wait_until(lambda: old["Id"] not in self.docker("network", "ls", "--no-trunc",
                                                        host="h3").stdout, "the worker hides it")
        self.docker(*self.deploy({}))
        new = self.api("GET", "/networks/s_front")
        self.assertNotEqual(new["IPAM"]["Config"], old["IPAM"]["Config"])
        errors = ("service", "ps", "--no-trunc", "--format", "{{.Error}}", "s_web")
        wait_until(lambda: "waiting for task" in self.lab.shoal("h1", *errors).stdout,
                   "the new task waits for the old one, which has the same slot")
        self.assertEqual(self.tasks_on_worker(), old_tasks)
        self.docker("stack", "rm", "s")
        events = self.docker("events", "--since", since, "--until", int(time.time()) + 1,
                             "--filter", f"network={old['Id']}", "--filter", "scope=swarm",
                             "--format", "{{.Action}} {{.Actor.Attributes.name}}").stdout
        self.assertEqual(events.splitlines()[-1], "remove s_front")

        # The next leader still holds the subnet, and the deployment waits for it.
        self.lab("restart", "h1")
        wait_until(lambda: not self.lab.shoal("h1", "node", "ls").stderr, "a quorum")
        subnet = old["IPAM"]["Config"][0]["Subnet"]
        deploy = self.start_docker(*self.deploy({"ipam": {"config": [{"subnet": subnet}]}}))
        self.assertEqual(deploy.stdout.readline(), b"Creating network s_front\n")
        self.assert_fails(404, "not found", "GET", "/networks/s_front")
        self.docker("kill", *old_tasks, host="h3")
        self.assertEqual(deploy.wait(timeout=120), 0, deploy.stderr.read())
        tasks = wait_until(self.tasks_on_worker, "the task runs in the old subnet")
        self.docker("stack", "rm", "s")
        self.docker("kill", *tasks, host="h3")
        wait_until(lambda: not self.docker("ps", "-aq", host="h3").stdout
                   and "s_web" not in self.lab.shoal("h1", "endpoint", "ls").stdout, "all is gone")


if __name__ == "__main__":
    main()
