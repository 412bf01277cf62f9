#!/usr/bin/env python3
"""Bug reports, JSON logs, and the calls that the leader relays to nodes."""
import base64
import json
import os
import pty
import re
import signal
import stat
import subprocess
import tarfile
import tempfile
from pathlib import Path
from unittest import mock

import search_path  # noqa: F401
from containers import main
from demotion_test import CLIENT as CLUSTER_CLIENT, field
from docker_api import DockerTest
from lab import SOURCE, run, wait_until
from plugin_protocol_test import PLUGIN, SOCKET as PLUGIN_SOCKET
from strangers_test import PYTHON

LOCAL_CLIENT = SOURCE / "tests/cluster/programs/grpc_client.py"
CALL_NODE = "/shoal.control.Cluster/CallNode"
CHECK_HOST = "/shoal.agent.Host/CheckHost"
FROM_DAEMON = {"configuration.json", "status.json", "doctor.json", "networks.json",
               "endpoints.json", "containers.json", "events.json", "paths.json", "metrics.json",
               "shoald.log"}
FROM_MANAGER = {"cluster.json", "nodes.json", "services.json", "tasks.json", "raft.json"}


def encodings(secret):
    """Returns the forms in which a secret could appear, with base64 at each alignment."""
    forms = {secret, secret.hex().encode(), secret.hex().upper().encode()}
    for shift in range(3):
        part = secret[shift:]
        part = part[:len(part) // 3 * 3]
        forms |= {base64.b64encode(part), base64.urlsafe_b64encode(part)}
    return forms


class Bugreport(DockerTest):
    """h1 and h2 are managers, and h3 is a worker. All daemons log JSON."""
    HOSTS = 3
    MANAGERS = 2

    @classmethod
    def setUpClass(cls):
        cls.canaries = {}
        cls.config = Path(cls.enterClassContext(tempfile.TemporaryDirectory())) / "daemon.json"
        cls.settings = {"log-format": "json", "log-level": "debug",
                        "registry-mirrors": [f"https://127.0.0.1:1/{cls.canary('mirror')}"],
                        "proxies": {"http-proxy": f"http://u:{cls.canary('proxy')}@127.0.0.1:1"}}
        cls.config.write_text(json.dumps(cls.settings))
        os.environ["SHOAL_LAB_CONFIG"] = str(cls.config)
        super().setUpClass()
        cls.ids = {host: cls.lab.json(host, "status", "--json")["NodeID"] for host in cls.hosts}
        run("protoc", "-I.", "--include_imports", "-o", cls.files / "descriptors",
            "proto/control.proto", cwd=SOURCE)

    @classmethod
    def canary(cls, place):
        text = "zq" + os.urandom(6).hex()
        cls.canaries[place] = text.encode()
        return text

    def report(self, host, *prefix):
        """Returns the files of a report by their names."""
        path = self.files / f"{os.urandom(4).hex()}.tar.gz"
        done = self.lab.on(host, *prefix, "shoal", "bugreport", "-o", path)
        self.assertEqual(done.stdout, f"{path}\n")
        self.assertEqual(stat.S_IMODE(path.stat().st_mode), 0o600)
        with tarfile.open(path) as archive:
            files = {entry.name.split("/", 1)[1]: archive.extractfile(entry).read().decode()
                     for entry in archive}
        self.assertTrue(files["README.txt"].endswith(done.stderr))
        return files

    def create(self, kind, name, *flags, after=()):
        self.lab.shoal("h1", kind, "create", *flags, name, *after)
        self.addCleanup(self.lab.shoal, "h1", kind, "rm", name, check=False)

    def plant_in_objects(self):
        canary, shoal = self.canary, lambda *words: self.lab.shoal("h1", *words)
        shoal("node", "update", "--label-add", f"zone={canary('node label')}", "h1")
        self.create("network", "sealed", "-d", "overlay", "--attachable", "-o", "encrypted",
                    "--label", f"a={canary('network label')}")
        for kind in ("secret", "config"):
            (self.files / kind).write_text(canary(kind))
            self.create(kind, f"my-{kind}", "--label", f"a={canary(kind + ' label')}",
                        after=[self.files / kind])
        self.create("volume", "data", "--label", f"a={canary('volume label')}", "-o", "type=tmpfs",
                    "-o", f"device={canary('volume option')}")
        image = "127.0.0.1:1/private"
        for host in self.hosts:
            self.docker("tag", "busybox", image, host=host)
        spec = {"Name": "web", "Labels": {"a": canary("service label")}, "Mode": {"Global": {}},
                "TaskTemplate": {"Networks": [{"Target": "sealed"}], "ContainerSpec": {
                    "Image": image, "Env": [f"A={canary('service env')}"],
                    "Command": ["sh", "-c", f"sleep 1000 # {canary('service command')}"],
                    "Labels": {"a": canary("task label")}, "StopSignal": "SIGKILL"}}}
        login = {"username": canary("registry user"), "password": canary("registry password"),
                 "serveraddress": "127.0.0.1:1"}
        created = self.api.request("POST", "/services/create", spec, {
            "X-Registry-Auth": base64.urlsafe_b64encode(json.dumps(login).encode()).decode()})
        self.assertEqual(created.status, 201, created.body)
        self.addCleanup(shoal, "service", "rm", "-d", "web")
        for name, *flags in (
                ("broken", "--secret", "my-secret", "--config", "my-config", "--constraint",
                 "node.hostname==h1", "--entrypoint", f"/{canary('task error')}"),
                ("unplaced", "--constraint", f"node.labels.zone=={canary('constraint')}")):
            shoal("service", "create", "-d", "--no-resolve-image", "--restart-condition", "none",
                  "--name", name, *flags, "busybox")
            self.addCleanup(shoal, "service", "rm", "-d", name)
        self.container(
            "box", "--network", "sealed", "-e", f"A={canary('env')}", "--label",
            f"a={canary('label')}", "--label", f"code={canary('label with a known key')}",
            "--log-opt", f"tag={canary('log option')}", "--health-interval", "200ms",
            "--health-cmd", f"echo {canary('health command and output')}",
            "busybox", "sh", "-c", f"echo {canary('command and output')}; sleep 1000")
        self.docker("exec", "-e", f"A={canary('exec env')}", "box", "echo", canary("exec command"))
        self.docker("run", "--rm", "busybox", canary("removed container's error"), check=False)
        for name, error in (("broken", "task error"), ("unplaced", "constraint")):
            wait_until(lambda name=name, error=error: self.canaries[error].decode() in
                       shoal("service", "ps", "--no-trunc", name).stdout, f"{name} shows its error")
        wait_until(lambda: "(healthy)" in shoal("ps").stdout, "box is healthy")

    def plant_in_plugin(self):
        option = self.canary("network option that a plugin's error quotes")
        (self.files / "script").write_text(json.dumps(
            {"NetworkDriver.Join": {"Err": f"cannot log in with {option}"}}))
        plugin = self.enterContext(
            self.lab.start("h1", "python3", "-B", PLUGIN, PLUGIN_SOCKET, self.files))
        self.addCleanup(plugin.kill)
        self.assertEqual(plugin.stdout.readline(), "ready\n")
        self.create("network", "plugged", "-d", "scripted", "-o", f"key={option}",
                    "--ipam-driver", "scripted", "--ipam-opt", f"key={self.canary('IPAM option')}")
        refused = self.docker("run", "--rm", "--network", "plugged", "busybox", "true", check=False)
        self.assertIn(option, refused.stderr)

    def plant_in_host(self):
        self.lab.on("h1", "nft", "table inet foreign { chain c { counter comment "
                    f"\"{self.canary('rule comment')}\"; }}; }}")
        self.lab.on("h1", "ip", "link", "set", "lo", "alias", self.canary("link alias"))
        # Not every kernel has ESP.
        self.canaries["ESP key"] = os.urandom(20)
        self.lab.on("h1", *"ip xfrm state add src 192.0.2.1 dst 192.0.2.2 proto esp spi 7".split(),
                    "aead", "rfc4106(gcm(aes))", "0x" + self.canaries["ESP key"].hex(), "128",
                    check=False)
        url = f"https://user:{self.canary('URL in a configuration error')}@127.0.0.1:1"
        self.config.write_text(json.dumps({**self.settings, "registry-mirrors": [url]}))
        os.kill(int(self.lab.env("h1")["PID"]), signal.SIGHUP)
        wait_until(lambda: "not reloaded" in self.lab.log("h1", 10000), "the file is refused")
        self.config.write_text(json.dumps(self.settings))

    def cluster_secrets(self):
        self.lab.shoal("h1", "update", "--autolock=true")
        self.addCleanup(self.lab.shoal, "h1", "update", "--autolock=false")
        found = {}
        for command in ("join-token worker", "join-token manager", "unlock-key"):
            text = self.lab.shoal("h1", *command.split(), "-q").stdout.strip()
            found[command] = text.rsplit("-", 1)[1].encode()
        for line in self.lab.on("h1", "shoal-state", "gossip-keys").stdout.splitlines()[1:]:
            found["gossip key " + line.split()[0]] = bytes.fromhex(line.split()[1])
        state = Path(self.lab.env("h1")["STATE_DIR"])
        found["tunnel key"] = (state / "tunnel.key").read_bytes().strip()[-32:]
        found["node key"] = (state / "node.key").read_bytes().splitlines()[2]
        return found

    def test_a_report_is_complete_and_holds_no_secret(self):
        self.plant_in_objects()
        self.plant_in_plugin()
        self.plant_in_host()
        secrets = {**self.cluster_secrets(), "own environment": self.canary("caller").encode(),
                   **self.canaries}
        log = Path(self.lab.env("h1")["LOG"])
        self.assertIn(self.canaries["task error"], log.read_bytes())
        journalctl = self.files / "journalctl"
        journalctl.write_text(f"#!/bin/sh\nsed 's/^/h1 shoald[1]: /' {log}\n")
        journalctl.chmod(0o755)
        files = self.report("h1", "sh", "-c", f'PATH={self.files}:$PATH exec "$@"', "sh",
                            "env", f"A={self.canaries['caller'].decode()}")

        self.assertLessEqual(FROM_DAEMON | FROM_MANAGER | {"journal.log"}, set(files))
        for name, text in {**files, **{"h3/" + k: v for k, v in self.report("h3").items()}}.items():
            if name.endswith(".json"):
                json.loads(text)
            leaks = [place for place, secret in secrets.items()
                     if any(form in text.encode() for form in encodings(secret))]
            self.assertEqual(leaks, [], name)
        for name, text in (("tasks.json", "no suitable node"), ("services.json", "my-secret"),
                           ("events.json", '"exec_start"'), ("networks.json", '"encrypted"'),
                           ("configuration.json", '"https://127.0.0.1:1"'),
                           ("kernel/host/nftables.txt", "table inet foreign"),
                           ("kernel/host/sysctls.txt", "ipv4/ip_forward: ")):
            self.assertIn(text, files[name])
        for name in ("shoald.log", "journal.log"):
            self.assertRegex(files[name], "service=broken state=.*no such file or directory")
        self.assertTrue(any("tunnel0" in text for name, text in files.items()
                            if re.fullmatch("kernel/(?!host).*/links.txt", name)), list(files))

    def test_a_report_names_what_a_worker_or_a_stopped_daemon_cannot_supply(self):
        files = self.report("h3")
        self.assertEqual((FROM_DAEMON | FROM_MANAGER) - set(files), FROM_MANAGER)
        self.assertRegex(files["README.txt"], "tasks.json.*this node is a worker")
        self.lab("stop", "h3")
        self.addCleanup(self.wait_for_session, "h3")
        self.addCleanup(self.lab, "start", "h3")
        files = self.report("h3")
        self.assertFalse(FROM_DAEMON & set(files))
        self.assertRegex(files["README.txt"], "status.json.*cannot connect to the Shoal daemon")
        self.assertIn(self.lab.env("h3")["ADDRESS"], files["kernel/host/addresses.txt"])
        refused = wait_until(lambda: (answer := self.call_node("h2", "h3"))["error"].endswith(
            "node h3 has no session with the leader") and answer, "the leader misses the session")
        self.assertEqual(refused["code"], "UNAVAILABLE")

    def test_a_report_replaces_no_file_and_is_not_written_to_a_terminal(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        name = self.lab.on("h3", "env", "-C", directory, "shoal", "bugreport").stdout.strip()
        self.assertRegex(name, r"^shoal-bugreport-h3-\d{8}T\d{6}Z\.tar\.gz$")
        again = self.lab.shoal("h3", "bugreport", "-o", directory / name, check=False)
        self.assertIn("already exists", again.stderr)
        self.assertEqual(os.listdir(directory), [name])
        self.assertIn("/status.json", self.lab.on("h3", "sh", "-c",
                                                  "shoal bugreport -o - | tar tz").stdout)
        ends = pty.openpty()
        for end in ends:
            self.addCleanup(os.close, end)
        refused = subprocess.run(self.lab.command("h3", "shoal", "bugreport", "-o", "-"), text=True,
                                 stdout=ends[1], stderr=subprocess.PIPE, env=self.lab.environment,
                                 timeout=60, check=False)
        self.assertIn("refusing to write an archive to a terminal", refused.stderr)

    def test_every_line_of_the_log_is_json(self):
        second = self.lab.on("h3", "shoald", "--log-format", "json", check=False)
        self.assertRegex(json.loads(second.stderr.splitlines()[-1])["error"], "another shoald")
        log = Path(self.lab.env("h3")["LOG"])
        before = log.stat().st_size
        with mock.patch.dict(self.lab.environment, GRPC_VERBOSITY="DEBUG"):
            self.lab("restart", "h3")
        self.wait_for_session("h3")
        lines = [json.loads(line) for line in log.read_bytes()[before:].split(b"\n")[:-1]]
        self.assertIn("grpc", {line["component"] for line in lines})
        resumed = [line for line in lines if line["msg"] == "resumed cluster membership"]
        self.assertEqual([(line["node"], line["role"]) for line in resumed],
                         [(self.ids["h3"], "worker")])
        for line in lines:
            self.assertEqual(list(line)[:4], ["time", "level", "component", "msg"])
        listening = next(line for line in lines if line["msg"] == "listening")
        self.assertEqual(listening["socket"], "/run/shoal/shoal.sock")
        self.assertRegex(listening["version"], r"^\d[^\"]*, build ")

    def call_request(self, node, method):
        return field(1, self.ids[node].encode()) + field(2, method.encode())

    def call_node(self, host, node, method=CHECK_HOST, request=b""):
        call = ["shoal.control.Cluster.CallNode",
                (self.call_request(node, method) + field(3, request)).hex()]
        done = self.lab.on(host, PYTHON, "-B", LOCAL_CLIENT, self.lab.env(host)["SOCKET"],
                           self.files / "descriptors", json.dumps([call]))
        return json.loads(done.stdout)

    def wait_for_session(self, node):
        wait_until(lambda: self.call_node("h1", node)["code"] == "OK", f"{node} answers calls")

    def test_only_managers_call_nodes_and_only_agent_methods(self):
        for host in ("h1", "h2"):
            answer = self.call_node(host, "h3")
            self.assertEqual(answer["code"], "OK", answer)
            self.assertIn(self.ids["h3"].encode(),
                          base64.b64decode(answer["messages"][0]["response"]))
            call = subprocess.run(
                self.lab.command("h3", PYTHON, "-B", CLUSTER_CLIENT,
                                 self.lab.env(host)["ADDRESS"] + ":2377",
                                 self.lab.env("h3")["STATE_DIR"], CALL_NODE),
                input=self.call_request("h2", CHECK_HOST).hex(), capture_output=True, text=True,
                env=self.lab.environment, timeout=90, check=True)
            self.assertEqual(call.stdout, "PERMISSION_DENIED\n")
        self.assertEqual(self.call_node("h3", "h1")["code"], "FAILED_PRECONDITION")
        for method, request, code in (("/shoal.control.Local/Status", b"", "PERMISSION_DENIED"),
                                      ("/shoal.agent.Host/Unknown", b"", "UNIMPLEMENTED"),
                                      (CHECK_HOST, b"\xff", "INVALID_ARGUMENT")):
            self.assertEqual(self.call_node("h2", "h3", method, request)["code"], code, method)

    def test_each_manager_has_events_for_the_warnings_of_a_worker(self):
        for action, settings in (("warning_raised", {"init": True}),
                                 ("warning_cleared", {})):
            self.config.write_text(json.dumps({**self.settings, **settings}))
            self.lab("restart", "h3")
            event = re.compile(f"node {action} {self.ids['h3']} .*code=setting-ignored")
            for host in ("h1", "h2"):
                wait_until(lambda host=host, event=event: event.search(self.lab.shoal(
                    host, "events", "--since", "1", "--until", "0s").stdout),
                    f"{host} has the event {action}")


if __name__ == "__main__":
    main()
