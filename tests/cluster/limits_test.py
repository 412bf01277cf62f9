#!/usr/bin/env python3
"""Oversized requests and answers, while the daemon's memory is capped."""
import base64
import json
import re
import resource
from pathlib import Path

from containers import main
from docker_api import DockerTest
from faulty_registry import ALIAS, BLOBS, REGISTRY, STORE, put
from lab import SOURCE, run, slow
from registry import PASSWORD, USER, tar_of

MIB = 1 << 20
LONG = "a" * (3 * MIB)
# RE2's parser takes kilobytes for each of these classes.
COSTLY = r"\pL\pN"


class LimitsTest(DockerTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.api.version = "1.49"
        cls.requests = cls.files / "requests"
        server = cls.lab.start("h1", "python3", "-B", SOURCE / "tests/cluster/faulty_registry.py",
                               cls.requests)
        cls.addClassCleanup(server.communicate, timeout=60)
        cls.addClassCleanup(server.kill)
        assert server.stdout.readline() == "ready\n"
        cls.docker("create", "--name", "app", "busybox")
        cls.pid = int(cls.lab.env("h1")["PID"])

    def memory(self, kind):
        status = Path(f"/proc/{self.pid}/status").read_text()
        return int(re.search(kind + r":\s*(\d+)", status)[1]) << 10

    def setUp(self):
        # The cap also counts the unused part of each new thread's stack.
        cap = self.memory("VmData") + 1024 * MIB
        resource.prlimit(self.pid, resource.RLIMIT_DATA, (cap, resource.RLIM_INFINITY))
        self.peak = self.memory("VmHWM")

    def tearDown(self):
        for route in ("/images/json", "/containers/json", "/services", "/volumes", "/info"):
            self.api("GET", route)
        self.assertLess(self.memory("VmHWM") - self.peak, 256 * MIB)

    def refused(self, reason, method, route, body=None, **query):
        with self.subTest(route=route, reason=reason, body=str(body)[:150]):
            response = self.api.request(method, route, body, **query)
            self.assertTrue(response.status >= 400 or b'"error"' in response.body, "accepted")
            self.assertLess(len(response.body), 8192)
            self.assertRegex(response.body.decode(), reason)

    def test_commits_and_imports(self):
        before = self.api("GET", "/images/json")
        blob = "ENV A=" + "a" * 60_000
        for reason, changes in (("4 MiB", [blob, *(f"ENV B{n}=$A" for n in range(1000))]),
                                ("4 MiB", [blob, *(f"LABEL b{n}=$A" for n in range(1000))]),
                                ("4 MiB", [blob, *["EXPOSE $A"] * 1000]),
                                ("128 KiB", [blob, "ENV B=$A$A$A"]),
                                ("limit is 1024", ["USER a"] * 1025)):
            self.refused(reason, "POST", "/commit", container="app", changes=changes)
            self.refused(reason, "POST", "/images/create", tar_of([("a", b"")]), fromSrc="-",
                         changes=changes)
        self.refused("4 MiB", "POST", "/commit", {"Labels": {"a": LONG}}, container="app",
                     author="a" * 600_000)
        self.refused("limit is 32768", "POST", "/commit",
                     {"Env": [f"A{n}=" for n in range(90_000)]}, container="app", changes="USER a")
        self.assertEqual(self.api("GET", "/images/json"), before)

    def store_image(self, name, content):
        """Stores a configuration in containerd, as a commit of 0.3.0 did without a check."""
        config = put(content, "config.v1+json")
        manifest = put({"schemaVersion": 2, "config": config, "layers": []}, "manifest.v1+json")
        name = "docker.io/library/" + name
        index = {"schemaVersion": 2,
                 "manifests": [{**manifest, "annotations": {"io.containerd.image.name": name}}]}
        (self.files / "image.tar").write_bytes(tar_of([
            ("oci-layout", b'{"imageLayoutVersion": "1.0.0"}'),
            ("index.json", json.dumps(index).encode()),
            *(("blobs/" + blob["digest"].replace(":", "/"), BLOBS[blob["digest"]][0])
              for blob in (config, manifest))]))
        ctr = ["ctr", "--address", self.containerd.socket]
        ctr += ["--namespace", run(*ctr, "namespaces", "ls", "-q").stdout.strip(), "images"]
        run(*ctr, "import", "--no-unpack", "--all-platforms", self.files / "image.tar")
        run(*ctr, "label", name, "shoal.config=" + config["digest"])

    def test_an_unreadable_image_is_listed_and_removed(self):
        self.store_image("invalid:1", {})
        self.store_image("large:1", {"rootfs": {}, "config": {"Labels": {"keep": LONG * 4}}})
        self.docker("image", "prune", "-af", "--filter", "label!=keep")
        for listed in (self.docker("images"), self.lab.shoal("h1", "images"),
                       self.docker("system", "df", "-v")):
            for name in ("busybox", "invalid", "large"):
                self.assertIn(name, listed.stdout)
        self.refused("8 MiB", "GET", "/images/large:1/json")
        self.refused("8 MiB", "POST", "/containers/create", {"Image": "large:1"})
        self.docker("rmi", "large:1")
        self.lab.shoal("h1", "rmi", "invalid:1")
        self.assertNotRegex(self.docker("images").stdout, "invalid|large")

    def refused_container(self, reason, labels=None, **host):
        self.refused(reason, "POST", "/containers/create",
                     {"HostConfig": host, "Labels": labels, "Image": "busybox"})

    def refused_service(self, reason, labels=None, **task):
        self.refused(reason, "POST", "/services/create",
                     {"Labels": labels, "Name": "web",
                      "TaskTemplate": {**task, "ContainerSpec": {"Image": "busybox"}}})

    def test_regular_expressions(self):
        for key in ("labels-regex", "env-regex"):
            options = {key: COSTLY * 50_000}
            self.refused_container("limit is 16384", LogConfig={"Config": options})
            self.refused_service("limit is 16384",
                                 LogDriver={"Name": "json-file", "Options": options})
            self.refused_container("regular expr", LogConfig={"Config": {key: COSTLY * 2700}})
        self.refused_container("simpler", {"ab" * 100_000: ""},
                               LogConfig={"Config": {"labels-regex": "a.{1000}c"}})
        for route in ("/containers/json", "/networks", "/volumes"):
            self.refused("16 KiB", "GET", route, filters={"name": [COSTLY * 50_000]})
        self.refused("64 KiB", "GET", "/volumes",
                     filters={"name": [r"\pL{0}" * 100 + str(n) for n in range(500)]})

    def test_settings_of_containers(self):
        for driver, key in (("json-file", "tag"), ("syslog", "syslog-address"),
                            ("journald", "labels"), ("fluentd", "fluentd-address")):
            self.refused_container("limit", LogConfig={"Type": driver, "Config": {key: LONG[:MIB]}})
        self.refused_container("log driver", LogConfig={"Type": LONG[:MIB]})
        self.refused_container("(?i)ipc|container", IpcMode="container:" + LONG[:MIB])
        self.refused_container("(?i)slice", CgroupParent="a-" * 500_000 + "a.slice")
        self.refused_container("subpath", Mounts=[
            {"Type": "volume", "Source": "data", "Target": "/a",
             "VolumeOptions": {"Subpath": LONG[:MIB]}}])
        self.refused_container("limit", {"shoal.allow.out": "internet," * 100_000})
        unknown = {f"Field{number}": 1 for number in range(40_000)}
        created = self.api("POST", "/containers/create", {"Image": "busybox", **unknown})
        self.assertEqual(len(created["Warnings"]), 33)

    def test_settings_of_cluster_objects(self):
        for key in ("allow.in", "allow.out", "allow.published", "policy", "floating", "release",
                    "stable", "traffic", "affinity", "publish.80.ip"):
            self.refused_service("at most", {"shoal." + key: "a," * 500_000})
        self.refused_service("16384 rules", {"shoal.allow.in": "a," * 20_000 + "a"})
        kinds = [{"DiscreteResourceSpec": {"Kind": f"k{n}", "Value": 1}} for n in range(10_000)]
        # 0.2.0 accepted any list, so this one is ignored with a warning.
        task = {"ContainerSpec": {"Image": "busybox"},
                "Resources": {"Reservations": {"GenericResources": kinds}}}
        created = self.api("POST", "/services/create", {
            "Name": "kinds", "Mode": {"Replicated": {"Replicas": 0}}, "TaskTemplate": task})
        self.assertRegex(str(created["Warnings"]), "GenericResources.*16")
        self.assertLess(len(str(self.api("GET", "/services/kinds"))), 16_384)
        self.refused("option", "POST", "/networks/create",
                     {"Name": "net", "Driver": "overlay", "Options": {"unknown": LONG[:MIB]}})
        for reason, text in (("131072", b"{{1}}" * 200_000), ("nested", b"{{if 1}}" * 10_000)):
            self.refused(reason, "POST", "/configs/create",
                         {"Name": "page", "Templating": {"Name": "golang"},
                          "Data": base64.b64encode(text).decode()})

    def test_arguments_of_commands(self):
        word = LONG[:100_000]
        for command in (("service", "exec", word, "true"), ("service", "rebalance", word, word),
                        ("node", "drain", word), ("config", "update", "page", "/dev/zero"),
                        ("create", "--platform", word, "--pull", "never", "busybox"),
                        ("restore", "/dev/zero", "--unlock-key-file", "/dev/zero")):
            with self.subTest(command[0]):
                done = self.lab.on("h1", "prlimit", f"--data={256 * MIB}", "shoal", *command,
                                   check=False)
                self.assertIn(done.returncode, (2, 3, 125), done.stderr[:300])

    def test_answers_of_a_volume_plugin(self):
        self.refused("limit|large", "POST", "/volumes/create", {"Name": "far", "Driver": "endless"})
        self.refused("plugin", "POST", "/volumes/create", {"Name": "far", "Driver": LONG})

    def refused_pull(self, reason, fault):
        self.refused(reason, "POST", "/images/create", fromImage=f"{REGISTRY}/{fault}:1")

    def test_answers_of_a_registry(self):
        for fault in ("endless-manifest", "endless-config", "long-headers", "long-token"):
            self.refused_pull("answer is too large", fault)
        self.refused_pull("limit is 1024", "long-list")
        self.refused_pull("10 redirects", "loop")

    @slow
    def test_answers_that_reach_skopeo(self):
        self.refused_pull("too large|not found", "endless-error")
        self.refused_pull("more data than", "endless-layer")

    def test_a_login_does_not_follow_a_redirect(self):
        self.requests.write_text("")
        for login in ({"username": USER, "password": PASSWORD}, {"identitytoken": PASSWORD}):
            header = {"X-Registry-Auth": base64.urlsafe_b64encode(json.dumps(login).encode())}
            for name, outcome in ((f"{REGISTRY}/good:1", b"Status: "),
                                  (f"{REGISTRY}/expired:1", b"cannot pull"),
                                  (f"{ALIAS}/good:1", b"only to its own registry")):
                with self.subTest(name):
                    pull = self.api.request("POST", "/images/create", None, header, fromImage=name)
                    self.assertIn(outcome, pull.body)
            self.refused("own registry", "POST", "/auth", {**login, "serveraddress": ALIAS})
            self.docker("tag", "busybox", f"{ALIAS}/box:1")
            self.refused("own registry", "POST", f"/images/{ALIAS}/box/push", headers=header, tag=1)
        seen = [json.loads(line) for line in self.requests.read_text().splitlines()]
        self.assertEqual({login for host, _, login in seen if host == STORE}, {""})


if __name__ == "__main__":
    main()
