#!/usr/bin/env python3
"""Oversized requests and answers under a memory cap, and stored objects that cannot be read."""
import base64
import json
import re
import resource
import shutil
import socket
import ssl
import time
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from faulty_registry import ALIAS, BLOBS, FLAKY, REGISTRY, RELATIVE, STORE, put
from lab import COMMAND_SECONDS, SOURCE, ClusterTest, run, slow, wait_until
from log_collectors import bound
from records import field, replace_record
from registry import PASSWORD, USER, tar_of

MIB = 1 << 20
LONG = "a" * (3 * MIB)
# RE2's parser takes kilobytes for each of these classes.
COSTLY = r"\pL\pN"
# Sends each type of the tunnel's packets, with random content and from many ports, to a relay.
JUNK = """
import os, socket, sys
for size in range(1000):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        for kind in list(range(8)) * 12:
            sender.sendto(bytes([kind, 0, 0, 0]) + os.urandom(size), (sys.argv[1], 7947))
"""


def memory_of(pid, kind):
    status = Path(f"/proc/{pid}/status").read_text()
    return int(re.search(kind + r":\s*(\d+)", status)[1]) << 10


def cap_memory(pid, spare):
    cap = memory_of(pid, "VmData") + spare
    resource.prlimit(int(pid), resource.RLIMIT_DATA, (cap, resource.RLIM_INFINITY))


class LimitsTest(DockerTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.api.version = "1.49"
        cls.requests = cls.files / "requests"
        server = cls.lab.start("h1", "python3", "-B",
                               SOURCE / "tests/cluster/programs/faulty_registry.py",
                               cls.requests)
        cls.addClassCleanup(server.communicate, timeout=60)
        cls.addClassCleanup(server.kill)
        assert server.stdout.readline() == "ready\n"
        cls.docker("create", "--name", "app", "busybox")
        cls.pid = int(cls.lab.env("h1")["PID"])

    def setUp(self):
        # The cap also counts the unused part of each new thread's stack.
        cap_memory(self.pid, 1024 * MIB)
        self.peak = memory_of(self.pid, "VmHWM")

    def tearDown(self):
        for route in ("/images/json", "/containers/json", "/services", "/volumes", "/info"):
            self.api("GET", route)
        self.assertLess(memory_of(self.pid, "VmHWM") - self.peak, 256 * MIB)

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

    def refused_by_plugin(self, reason, document, *arguments):
        """Runs shoal-cni, which is netavark's plugin if it gets arguments."""
        with self.subTest(reason):
            command = self.lab.command(
                "h1", "env", "CNI_COMMAND=ADD", "CNI_CONTAINERID=c", "CNI_IFNAME=eth0",
                "CNI_NETNS=/absent", "prlimit", f"--data={512 * MIB}", "shoal-cni", *arguments)
            done = run(*command, input=json.dumps(document, separators=(",", ":")), stdin=None,
                       env=self.lab.environment, check=False)
            self.assertEqual(done.returncode, 1)
            self.assertLess(len(done.stdout), 8192)
            self.assertRegex(done.stdout, reason, done.stderr)

    def test_input_of_the_cni_and_netavark_plugins(self):
        config = {"cniVersion": "1.1.0", "name": "net", "network": "bridge"}
        for reason, more in (("4 MiB", {"a": LONG * 2}),
                             ("invalid JSON", {"a": json.loads("[" * 40 + "]" * 40)}),
                             ("/absent", {"prevResult": {"ips": [0] * 2_000_000}}),
                             ("/absent", {"runtimeConfig": {"aliases": [""] * 1_000_000}})):
            self.refused_by_plugin(reason, {**config, **more})
        ports = {"host_port": 1, "container_port": 1, "range": 32_768}
        for reason, mappings in (("64 bytes", [{**ports, "host_ip": LONG}]),
                                 ("64 bytes", [{**ports, "protocol": LONG}]),
                                 ("limit is 32768", [ports] * 50_000), ("/absent", [ports])):
            self.refused_by_plugin(reason, {
                "container_id": "c", "container_name": "web", "network": {"name": "bridge"},
                "network_options": {"interface_name": "eth0"}, "port_mappings": mappings},
                                   "setup", "/absent")

    def collector(self, name, driver, address, *options):
        """Returns a connection from a container that keeps logging, with shoal-log capped."""
        server = self.enterContext(bound(self.lab.env("h1")["NETNS"], socket.SOCK_STREAM))
        server.listen()
        options = (f"{driver}-address={address}:{server.getsockname()[1]}", *options)
        container = self.container(name, "--network=none", f"--log-driver={driver}",
                                   *(f"--log-opt={option}" for option in options), "busybox",
                                   "sh", "-c", "while sleep 0.1; do echo line; done")
        connection = self.enterContext(server.accept()[0])
        connection.settimeout(COMMAND_SECONDS)
        for pid in run("pgrep", "-f", f"^[^ ]*shoal-log .*{container}").stdout.split():
            cap_memory(pid, 16 * MIB)
        return connection, server

    def test_replies_of_a_fluentd_collector(self):
        for name, chunk, pause, timeout in (("endless", bytes(MIB), 0, 60), ("slow", b" ", 0.1, 1)):
            connection, server = self.collector(
                name, "fluentd", "tcp://127.0.0.1", "fluentd-request-ack=true",
                f"fluentd-read-timeout={timeout}s", "fluentd-retry-wait=10ms")
            with self.subTest(name), self.assertRaises(ConnectionError):
                for _ in range(200):
                    connection.sendall(chunk)
                    time.sleep(pause)
            server.accept()[0].close()

    def test_replies_of_a_syslog_collector_over_tls(self):
        pem = self.files / "server.pem"
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
            "-nodes", "-subj", "/CN=logs", "-keyout", pem, "-out", pem)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(pem)
        connection, _ = self.collector("chatty", "syslog", "tcp+tls://127.0.0.1",
                                       "syslog-tls-skip-verify=true")
        with context.wrap_socket(connection, server_side=True) as tls:
            tls.sendall(bytes(64 * MIB))
            self.assertIn(b"line", tls.recv(4096))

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
        self.assert_store_saw_no_login()

    def assert_store_saw_no_login(self):
        seen = [json.loads(line) for line in self.requests.read_text().splitlines()]
        self.assertEqual({login for host, _, login in seen if host == STORE}, {""})

    def test_the_check_for_a_redirect_does_not_fail_open(self):
        etc = shutil.copytree("/etc/containers", self.files / "containers")
        (etc / "registries.conf").write_text(f'[[registry]]\nlocation="{ALIAS}"\ninsecure=true\n')
        self.lab.on("h1", "mount", "--bind", etc, "/etc/containers")
        self.addCleanup(self.lab.on, "h1", "umount", "/etc/containers")
        login = {"username": USER, "password": PASSWORD}
        header = {"X-Registry-Auth": base64.urlsafe_b64encode(json.dumps(login).encode())}
        for host in (ALIAS, RELATIVE, FLAKY):
            with self.subTest(host):
                self.requests.write_text("")
                reason = "login was not sent" if host == FLAKY else "its own registry"
                self.refused(reason, "POST", "/auth", {**login, "serveraddress": host})
                self.docker("tag", "busybox", f"{host}/box:1")
                self.refused(reason, "POST", f"/images/{host}/box/push", headers=header, tag=1)
                self.assertNotIn(base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode(),
                                 self.requests.read_text())


class UnreadableRecords(DockerTest):
    JOIN = False

    def ctr(self, *words):
        ctr = ("ctr", "--address", self.containerd.socket)
        namespace = run(*ctr, "namespaces", "ls", "-q").stdout.strip()
        return run(*ctr, "--namespace", namespace, *words).stdout

    def assert_fails(self, reason, *command):
        self.assertIn(reason, self.lab.shoal("h1", *command, check=False).stderr)

    def test_a_container_is_kept_until_it_is_removed_by_name(self):
        root = Path(self.api("GET", "/info")["DockerRootDir"])
        self.docker("volume", "create", "-o", "type=tmpfs", "-o", "device=tmpfs", "memory")
        newer = self.container("newer", "-p", "8080:80", "-v", "/own", "-v", "memory:/memory",
                               "busybox", "sleep", "1000")
        self.docker("exec", "newer", "touch", "/own/row")
        row, = root.glob("volumes/*/_data/row")
        other = self.container("other", "--network=none", "busybox", "sleep", "1000")
        # A name wins over the beginning of another container's ID.
        damaged = self.docker("create", "--name", other[:4], "busybox").stdout.strip()
        replace_record(self.containerd.socket, newer, field(1, newer) + field(6, 99))
        replace_record(self.containerd.socket, damaged, b"\xff")
        (row.parents[1] / "disposable").touch()  # as after a crash during the creation
        stored = self.ctr("containers", "info", newer)
        self.lab("restart", "h1")

        self.assertEqual(self.docker("ps", "-a", "--format", "{{.Names}}").stdout, "other\n")
        self.docker("container", "prune", "-f")
        self.lab.shoal("h1", "volume", "prune", "-af")
        self.assertTrue(row.exists())
        self.assertTrue((root / "volumes/memory/users" / newer).exists())
        self.assert_fails("upgrade Shoal", "inspect", "newer")
        self.assert_fails("already in use", "create", "--name", "newer", "busybox")
        self.assert_fails("it is running", "rm", "newer")
        self.assertEqual(self.ctr("containers", "info", newer), stored)

        self.lab.shoal("h1", "rm", other[:4])
        self.docker("rm", "-fv", "newer")
        left = self.ctr("containers", "ls") + self.ctr("tasks", "ls") + self.ctr("snapshots", "ls")
        self.assertEqual([each in left for each in (newer, damaged, other)], [False, False, True])
        self.assertEqual([*root.rglob(newer), *root.rglob(damaged)], [])
        self.assertTrue(row.exists())
        self.docker("volume", "rm", "memory", row.parents[1].name)
        wait_until(lambda: not self.lab.endpoint_names("h1", "bridge"), "its endpoint is gone")
        self.container("newer", "-p", "8080:80", "busybox", "true")

    def test_a_volume_is_kept_until_it_is_removed_by_name(self):
        volumes = Path(self.api("GET", "/info")["DockerRootDir"], "volumes")
        self.docker("volume", "create", "later")
        for file in ("volume", "volume.copy", "_data/row"):
            (volumes / "later" / file).write_bytes(field(1, "later") + field(6, 99))
        (volumes / "odd/volume").mkdir(parents=True)  # Reading this record fails.
        self.docker("volume", "ls")
        self.assert_fails("upgrade Shoal", "volume", "inspect", "later")
        self.lab.shoal("h1", "volume", "rm", "odd")
        self.lab.shoal("h1", "volume", "prune", "-af")
        self.assertTrue((volumes / "later/_data/row").exists())
        self.docker("volume", "rm", "later")
        self.assertFalse((volumes / "later").exists() or (volumes / "odd").exists())


class BusyNodes(ClusterTest):
    @slow
    def test_a_manager_shows_the_flows_of_a_node_at_the_limit(self):
        now = time.time_ns()
        server, client = (field(1, 2) + field(2, letter * 255) for letter in "sc")
        flows = (field(3, field(2, client) + field(3, server) + field(4, 6) + field(5, port) +
                       field(7, 1) + field(8, now // 10**6)) for port in range(1, 65_536))
        self.lab("stop", "h2")
        Path(self.lab.env("h2")["STATE_DIR"], "flows").write_bytes(
            f"{now}\n".encode() + field(4, field(1, server)) + b"".join(flows))
        self.lab("start", "h2")
        for host in self.hosts:
            cap_memory(self.lab.env(host)["PID"], 512 * MIB)
        self.assertEqual(len(self.lab.json("h2", "flows", "--json")["Flows"]), 10_000)
        wait_until(lambda: self.lab.json("h1", "flows", "--json")["Flows"], "h1 has h2's flows")
        for flags in ((), ("--suggest",)):
            shown = self.lab.shoal("h1", "flows", *flags)
            self.assertIn("too many flows", shown.stdout + shown.stderr)
        for host in self.hosts:
            self.assertLess(memory_of(self.lab.env(host)["PID"], "VmHWM"), 256 * MIB)

    @slow
    def test_a_relay_keeps_nothing_of_junk(self):
        self.network("secret", "--opt", "encrypted")
        wait_until(lambda: self.lab.on("h1", "ss", "-Hlun", "sport = 7947").stdout, "h1 relays")
        relay = self.lab.env("h1")
        before = memory_of(relay["DATA_PLANE"], "VmHWM")
        self.lab.on("h2", "python3", "-c", JUNK, relay["ADDRESS"])
        self.assertLess(memory_of(relay["DATA_PLANE"], "VmHWM") - before, 16 * MIB)


if __name__ == "__main__":
    main()
