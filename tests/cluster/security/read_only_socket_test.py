#!/usr/bin/env python3
"""Plants secrets, and looks for them behind the read-only socket and in the audit trail."""
import base64
import contextlib
import json
import re
import sys
import tempfile
import time
from pathlib import Path
from unittest import mock

import search_path  # noqa: F401
from containers import main
from docker_api import Api, DockerTest
from lab import SOURCE, wait_until

SECRET = "hunter2"
GROUP, STRANGER = 4242, 4243
SOCKET = "/run/shoal/docker-readonly.sock"
# A unit test keeps this page equal to the daemon's table of routes.
ROUTES = sorted(set(re.findall(r"`([A-Z]+) (/[^` ]*)`", (
    SOURCE / "docs/reference/docker-api.md").read_text(encoding="utf-8"))))
OPEN = {"/_ping", "/version", "/info", "/events", "/swarm", "/containers/ID/stats",
        *(f"/{kind}{end}/json" for kind in ("containers", "images") for end in ("", "/ID")),
        *(f"/{kind}{end}" for end in ("", "/ID") for kind in
          ("networks", "volumes", "services", "tasks", "nodes", "secrets", "configs"))}
PLANTED = ("-e", f"KEY={SECRET}-env", "--log-opt", f"tag={SECRET}-log", "--health-cmd",
           f"echo {SECRET}-health", "--health-interval", "1s", "--mount",
           f"dst=/v,volume-opt=type=tmpfs,volume-opt=device={SECRET}-device", "-l", "team=fish",
           "planted", "sh", "-c", f"echo {SECRET}-output | tee /file; sleep 999")
# It claims to be root, in the way in which the daemon marks its own calls.
GRPC_CLIENT = r"""
import grpc, os
call = grpc.insecure_channel("unix:/run/shoal/shoal.sock").unary_unary(
    "/shoal.control.Cluster/GetJoinToken")
call(b"\x08\x02", metadata=[("shoal-peer-bin", bytes(8))], timeout=30)
print(os.getpid(), flush=True)
os._exit(0)
"""


def as_user(group):
    return "setpriv", "--reuid=65534", f"--regid={group}", "--clear-groups"


class Access(DockerTest):
    @classmethod
    def setUpClass(cls):
        config = Path(cls.enterClassContext(tempfile.TemporaryDirectory())) / "shoald.toml"
        config.write_text(f'readonly-group = "{GROUP}"\ngroup = "4241"\nlog-level = "error"\n')
        cls.enterClassContext(mock.patch.dict("os.environ", SHOAL_LAB_CONFIG=str(config)))
        super().setUpClass()
        cls.path = Path(cls.sockets["h1"]).with_name("docker-readonly.sock")
        cls.path.parent.chmod(0o700)  # The lab made it more open than the daemon would.
        cls.lab("restart", "h1")
        docker = cls.docker
        docker("import", "-c", f"ENV A={SECRET}-image", "-c", f'CMD ["{SECRET}-cmd"]',
               cls.files / "busybox.tar", "planted")
        for kind in ("secret", "config"):
            docker(kind, "create", "it", "-", input=f"{SECRET}-{kind}")
        docker("volume", "create", "-o", "type=tmpfs", "-o", f"device={SECRET}-volume", "it")
        docker("network", "create", "-d", "overlay", "it")
        docker("run", "-d", "--name", "it", *PLANTED)
        docker("run", "--name", "failed", "planted", check=False)
        create = ("service", "create", "-d", "--no-resolve-image", "--name")
        docker(*create, "it", "--network", "it", "--secret", "it", "--config", "it", *PLANTED)
        docker(*create, "failed", "--restart-condition", "none", "planted")
        docker("service", "update", "-d", "--label-add", "has=previous", "it")
        wait_until(lambda: sorted(task["Status"]["State"] for task in cls.api("GET", "/tasks")) in
                   (["failed", "running"], ["rejected", "running"]), "the tasks have settled")
        docker("exec", "-e", f"A={SECRET}", "it", "echo", f"{SECRET}-exec")
        cls.lab.shoal("h1", "service", "exec", "it", "echo", f"{SECRET}-exec")
        docker("swarm", "update", "--autolock")

    def assert_no_secret(self, text, where):
        encoded = base64.b64encode(SECRET[:6].encode()).decode()
        self.assertNotRegex(text, f"{SECRET}|{encoded}|SWMTKN|SWMKEY|PRIVATE KEY", where)

    def state(self):
        found = [self.api("GET", f"/{kind}") for kind in (
            "swarm", "swarm/unlockkey", "services", "tasks", "secrets", "configs", "networks",
            "volumes", "images/json")]
        # A node's version also changes with its own reports.
        found += [node | {"Version": None, "UpdatedAt": None} for node in self.api("GET", "/nodes")]
        return found, [(each["Names"], each["State"])
                       for each in self.api("GET", "/containers/json", all=1)]

    def trail(self):
        return [dict(field.split("=", 1) for field in line.split()) for line in
                re.findall(r"(?m)^\S+ info audit served a call (.*)$", self.lab.log("h1", 5000))]

    @contextlib.contextmanager
    def audited(self, call, name, result="ok", **more):
        """Expects exactly one line."""
        before = len(self.trail())
        yield more
        [line] = wait_until(lambda: self.trail()[before:], f"{call} is logged")
        self.assertEqual(line, line | {"call": call, "object": name, "result": result, **more})

    def test_no_route_changes_or_reveals_anything(self):
        ids = {"tasks": [task["ID"] for task in self.api("GET", "/tasks")], "nodes": ["h1"],
               "images": ["planted"], "containers": ["it", "failed"], "services": ["it", "failed"],
               "exec": [self.api("POST", "/containers/it/exec", {"Cmd": ["ls", SECRET]})["Id"]]}
        query = {"all": 1, "stream": 0, "one-shot": 1, "stdout": 1, "path": "/file", "force": 1,
                 "verbose": "true", "size": 1, "status": "true", "insertDefaults": "true"}
        before, revealing = self.state(), set()
        self.assertGreater(len(ROUTES), 100)
        self.assertLessEqual(OPEN, {route for _, route in ROUTES})
        for method, route in ROUTES:
            is_open = route in OPEN and method in ("GET", "HEAD")
            own = {"since": 1, "until": f"{time.time():.3f}"} if route == "/events" else query
            for name in ids.get(route.split("/")[1], ["it"]):
                path = route.replace("ID", name)
                for version in ("", "1.24", "1.41"):
                    answer = Api(self.path, version).request(
                        method, path, {} if method == "POST" else None, **own)
                    self.assertEqual(answer.status, 200 if is_open else 403, (method, path))
                    self.assert_no_secret(f"{answer.headers}{answer.body}", path)
                if is_open and SECRET.encode() in self.api.request(method, path, **own).body:
                    revealing.add(route.split("/")[1])
        self.assertEqual(self.state(), before)
        self.assertLessEqual({"containers", "events", "images", "services", "tasks", "volumes"},
                             revealing)
        self.assertEqual(Api(self.path).request(
            "GET", "/events", filters={"event": ["exec_start: echo guess"]}).status, 403)

    def test_the_docker_client_lists_and_inspects(self):
        for command in ("service ls", "node ls", "network ls", "volume ls", "secret ls -q",
                        "images -q", "service ps -q it", "inspect -f {{.Config.Labels}} it",
                        "info -f {{.Swarm.NodeID}}", "stats --no-stream --format {{.Name}} it"):
            self.assertEqual(self.docker("-H", f"unix://{self.path}", *command.split()).stdout,
                             self.docker(*command.split()).stdout)

    def test_the_group_reaches_only_its_socket(self):
        def reaches(group, socket):
            return self.lab.on("h1", *as_user(group), "curl", "-s", "--unix-socket", socket,
                               "http://docker/_ping", check=False).stdout == "OK"
        self.assertTrue(reaches(GROUP, SOCKET))
        self.assertTrue(reaches(4241, "/run/shoal/docker.sock"))
        self.assertFalse(reaches(STRANGER, SOCKET))
        files = self.lab.on("h1", "find", "/run/shoal/").stdout.split()
        self.assertEqual(self.lab.on(
            "h1", *as_user(GROUP), "find", *files, "-maxdepth", "0", "(", "-readable", "-o",
            "-writable", ")", check=False).stdout.split(), [SOCKET])

    def test_z_a_bind_stays_read_only_across_a_restart(self):
        self.docker("swarm", "update", "--autolock=false")
        self.container("agent", "-v", f"{SOCKET}:/var/run/docker.sock", "-v",
                       "/run/shoal/docker.sock:/full.sock:ro", "busybox", "sleep", "999")
        root = f"/proc/{self.api('GET', '/containers/agent/json')['State']['Pid']}/root"

        def answers():
            with contextlib.suppress(OSError):
                return [Api(root + path).request("POST", "/volumes/create", {}).status
                        for path in ("/var/run/docker.sock", "/full.sock")]
        self.assertEqual(answers(), [403, 201])
        self.lab("restart", "h1")
        self.assertEqual(wait_until(answers, "the sockets are renewed"), [403, 201])

    def test_the_audit_trail(self):
        shoal = self.lab.shoal
        with self.audited("CreateVolume", "new", user="root", process="docker"):
            for command in ("ps", "info", "node ls", "service ls", "volume create new"):
                self.docker(*command.split())
        with self.audited("RemoveVolume", "new", user="nobody", uid="65534", process="curl"):
            self.lab.on("h1", *as_user(4241), "curl", "-sXDELETE", "--unix-socket",
                        "/run/shoal/docker.sock", "http://docker/volumes/new")
        with self.audited("GetJoinToken", "manager", user="nobody") as fields:
            fields["pid"] = self.lab.on("h1", *as_user(4241), sys.executable, "-c",
                                        GRPC_CLIENT).stdout.strip()
        with self.audited("InspectCluster", "-"):
            self.api("GET", "/swarm")
        with self.audited("Backup", "-", process="shoal"):
            shoal("h1", "doctor", check=False)
            shoal("h1", "backup", self.files / "backup")
        with self.audited("ExecInTask", "it,echo"):
            shoal("h1", "service", "exec", "it", "echo", SECRET)
        container = self.api("GET", "/containers/it/json")["Id"]
        with self.audited("CreateExec", container + ",echo") as fields:
            fields["name"] = "it"
            self.docker("exec", "it", "echo", SECRET)
        with self.audited("RemoveService", "a%20uid%3D7%0A", "not_found", uid="0"):
            shoal("h1", "service", "rm", "a uid=7\n", check=False)
        with self.audited("POST:/services/create", "-", "invalid_argument"):
            self.api.request("POST", "/services/create", {"Name": [SECRET]})
        self.assertEqual([line["object"] for line in self.trail()
                          if line["call"] == "CreateService"], ["it", "failed"])
        for kind, words in (("network", "gone"), ("network", "-d overlay gone"),
                            ("config", "gone /etc/passwd"), ("container", "--name gone planted ls"),
                            ("service", "-d --replicas 0 --no-resolve-image --name gone planted")):
            made = shoal("h1", kind, "create", *words.split()).stdout.strip()
            self.docker(kind, "rm", made[:12])
            wait_until(lambda: any(made[:12] in line["object"] and line.get("name") == "gone"
                                   for line in self.trail()), f"the {kind} is named")
        self.assert_no_secret(json.dumps(self.trail()), "the audit trail")


if __name__ == "__main__":
    main()
