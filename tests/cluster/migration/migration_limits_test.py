#!/usr/bin/env python3
"""`shoal migrate` reads oversized answers of a mock dockerd, while its memory is capped."""
import contextlib
import itertools
import json
import os
import re
import resource
import tempfile
import threading
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingUnixStreamServer

import search_path  # noqa: F401
from containers import ContainerdTest, main

MIB = 1 << 20
CAP = 1024 * MIB
SWARM = {"/version": {}, "/swarm": {"ID": "old"}, "/volumes": {},
         "/info": {"DockerRootDir": "/nowhere", "LoggingDriver": "local",
                   "Swarm": {"NodeID": "n1", "ControlAvailable": True}},
         "/nodes": [{"ID": "n1", "Spec": {"Role": "manager", "Availability": "active"},
                     "Description": {"Hostname": "h1", "Platform": {"OS": "linux"}}}]}


def answer(document, status=200):
    """Returns the status, the announced length and the parts of a body."""
    body = document if isinstance(document, bytes) else json.dumps(document).encode()
    return status, len(body), [body]


def volumes(count):
    return answer({"Volumes": [
        {"Name": f"v{number:05}", "Driver": "local", "Options": None,
         "Mountpoint": f"/nowhere/{'a' * 100}/volumes/v{number:05}/_data"}
        for number in range(count)]})


class Dockerd(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    special = {}  # answers by route

    def do_GET(self):
        route = self.path.partition("?")[0]
        status, length, parts = self.special.get(route) or answer(SWARM.get(route, []))
        self.send_response(status)
        if length is not None:
            self.send_header("Content-Length", length)
        self.end_headers()
        for part in parts if self.command == "GET" else []:
            self.wfile.write(part)

    do_HEAD = do_GET

    def handle(self):
        with contextlib.suppress(ConnectionError):
            super().handle()

    def log_message(self, *_):
        pass


class MigrationLimits(ContainerdTest):
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.socket = str(directory / "docker.sock")
        server = cls.enterClassContext(ThreadingUnixStreamServer(cls.socket, Dockerd))
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cls.addClassCleanup(server.shutdown)
        (directory / "shoald.toml").write_text(f'dockerd-socket = "{cls.socket}"\n')
        os.environ["SHOAL_LAB_CONFIG"] = str(directory / "shoald.toml")
        super().setUpClass()
        # The steps inherit the daemon's cap.
        pid = int(cls.lab.env("h1")["PID"])
        used = int(re.search(r"VmData:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) << 10
        resource.prlimit(pid, resource.RLIMIT_DATA, (used + CAP, resource.RLIM_INFINITY))

    def check(self, route, special, code=0):
        Dockerd.special = {route: special}
        done = self.lab.on("h1", "env", f"DOCKER_HOST=unix://{self.socket}", "prlimit",
                           f"--data={CAP}", "shoal", "migrate", "check", check=False)
        self.assertEqual(done.returncode, code, done.stderr[:300])
        return done.stdout + done.stderr

    def test_oversized_answers_end_in_a_short_error(self):
        endless = itertools.repeat(b" " * MIB)
        for reason, code, special in (("256 MiB", 9, (200, None, endless)),
                                      ("256 MiB", 9, (200, 1 << 40, endless)),
                                      ("2,000,000", 8, answer(b"[" + b"0," * (20 * MIB) + b"0]")),
                                      ("dockerd: ", 1, answer({"message": "a" * MIB}, 500))):
            # The command reads the first route, and the host's step reads the second.
            for route in ("/tasks", "/containers/json"):
                with self.subTest(reason=reason, length=special[1], route=route):
                    output = self.check(route, special, code if route == "/tasks" else 0)
                    self.assertLess(len(output), 8192)
                    self.assertIn(reason, output)

    def test_a_swarm_with_many_tasks_is_read(self):
        task = {"ServiceID": "gone", **{f"Field{number}": "text" for number in range(98)}}
        self.assertIn("Nothing prevents", self.check("/tasks", answer([task] * 19_000)))

    def test_a_host_with_an_oversized_report_counts_as_silent(self):
        self.assertNotIn("Not seen", self.check("/volumes", volumes(5000))[-1024:])
        self.assertIn("No answer from h1: its report is larger than 1 MB",
                      self.check("/volumes", volumes(50_000))[-1024:])


if __name__ == "__main__":
    main()
