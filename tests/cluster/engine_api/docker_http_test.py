#!/usr/bin/env python3
"""The Docker API's server: the protocol, bad and slow clients, and the routes about the engine."""
import http.client
import json
import re
import resource
import socket
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest, Response
from idle_clock import IdleClock, daemons
from lab import COMMAND_SECONDS, wait_until

CREATE = b"POST /volumes/create HTTP/1.1\r\nContent-Type: application/json\r\n"
MIB = 1 << 20


class Server(DockerTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))

    def connect(self, data=b""):
        client = self.enterContext(socket.socket(socket.AF_UNIX))
        client.connect(self.sockets["h1"])
        client.settimeout(COMMAND_SECONDS)
        client.sendall(data)
        return client

    def response(self, client):
        with http.client.HTTPResponse(client) as response:
            response.begin()
            return Response(response.status, response.headers, response.read())

    def assert_error(self, response, status, text):
        self.assertEqual((response.status, response.headers["Content-Type"]),
                         (status, "application/json"), response.body)
        self.assertIn(text, response.json()["message"])

    def connection_threads(self):
        count = 0
        for name in Path(f"/proc/{self.pid}/task").glob("*/comm"):
            try:
                count += name.read_text() == "shoal-docker\n"
            except (FileNotFoundError, ProcessLookupError):
                pass
        return count

    def setUp(self):
        self.pid = self.lab.env("h1")["PID"]

    def test_ping_and_versions(self):
        for method, body in (("GET", b"OK"), ("HEAD", b"")):
            ping = self.api.request(method, "/_ping")
            self.assertEqual(
                (ping.status, ping.body, ping.headers["Api-Version"], ping.headers["Swarm"]),
                (200, body, "1.49", "active/manager"))
        version = self.response(self.connect(b"GET /v1.24/version HTTP/1.0\r\n\r\n")).json()
        self.assertEqual((version["ApiVersion"], version["MinAPIVersion"]), ("1.49", "1.24"))
        self.assertIn("Server: Shoal", self.docker("version").stdout)
        for prefix, text in ((b"1.23", "too old"), (b"1.50", "too new")):
            refused = self.response(self.connect(b"GET /v%s/info HTTP/1.1\r\n\r\n" % prefix))
            self.assert_error(refused, 400, text)
            self.assertEqual(refused.headers["Api-Version"], "1.49")

    def test_info(self):
        self.container("sleeper", "--network", "none", "busybox", "sleep", "1000")
        self.docker("pause", "sleeper")
        info = self.api("GET", "/info")
        counts = [info["Containers" + state] for state in ("", "Running", "Paused", "Stopped")]
        self.assertEqual((counts, info["Images"], info["Name"]), ([1, 0, 1, 0], 1, "h1"))
        status = self.lab.json("h1", "status", "--json")
        self.assertLessEqual(
            {"NodeID": status["NodeID"], "NodeAddr": self.lab.env("h1")["ADDRESS"], "Nodes": 1,
             "LocalNodeState": "active", "ControlAvailable": True}.items(), info["Swarm"].items())
        self.assertEqual(info["Swarm"]["Cluster"]["DataPathPort"], 4789)
        self.assertIn(f"ClusterID: {status['ClusterID']}", self.docker("info").stdout)

    def test_what_is_not_offered(self):
        for method, route, advice in [
                ("POST", "/build/cancel", "close its connection"),
                ("POST", "/grpc", "DOCKER_BUILDKIT=0"), ("POST", "/plugins/pull", "host service"),
                ("DELETE", "/plugins/a/b", "host service"),
                ("DELETE", "/containers/a/checkpoints/b", "docker pause")]:
            self.assert_error(self.api.request(method, route), 501, advice)
        self.assertEqual(self.api("GET", "/plugins"), [])
        self.assert_error(self.api.request("GET", "/plugins/a/b/json"), 404, "not found")
        self.assert_error(self.api.request("GET", "/nothing"), 404, "page not found")
        self.assertIn("Total reclaimed space", self.docker("system", "prune", "-f").stdout)

    def test_the_answer_reaches_a_client_that_is_still_sending(self):
        context = self.files / "context"
        context.mkdir()
        (context / "Dockerfile").write_text("FROM busybox\n")
        (context / "large").write_bytes(bytes(16 * MIB))
        refused = self.docker("build", "--cgroup-parent=a", context, check=False)
        self.assertIn('"cgroupparent" is not supported', refused.stderr)
        self.assert_error(self.api.request("POST", "/build", bytes(16 * MIB), version=3), 400,
                          "invalid version")

    def test_one_connection_carries_many_kinds_of_requests(self):
        client = self.connect(CREATE + b"Expect: 100-continue\r\nContent-Length: 13\r\n\r\n")
        self.assertEqual(client.recv(100), b"HTTP/1.1 100 Continue\r\n\r\n")
        client.sendall(b'{"name":"aa"}')
        self.assertEqual(self.response(client).json()["Name"], "aa")
        client.sendall(CREATE + b'Transfer-Encoding: chunked\r\n\r\n'
                                b'8\r\n{"Name":\r\n5\r\n"bb"}\r\n0\r\n\r\n')
        self.assertEqual(self.response(client).json()["Name"], "bb")
        client.sendall(b"DELETE /volumes/aa HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}"
                       b"HEAD /_ping HTTP/1.1\r\n\r\nDELETE /volumes/bb HTTP/1.1\r\n\r\n")
        client.shutdown(socket.SHUT_WR)
        with client.makefile("rb") as rest:
            self.assertEqual(re.findall(rb"^HTTP/1.1 (\d+)", rest.read(), re.M),
                             [b"204", b"200", b"204"])

    def test_bad_requests(self):
        def create(body):
            return CREATE + b"Content-Length: %d\r\n\r\n%s" % (len(body), body)

        for request, status, text in [
                (create(b'{"Name":'), 400, "invalid JSON"),
                (create(b"[" * 50_000), 400, "too deep"),
                (create(b'{"Name":"\xff"}'), 400, "invalid JSON"),
                (create(b'{"Name":1}'), 400, "Name: expected a string"),
                (create(b"{}").replace(b"application/json", b"text/plain"), 400, "Content-Type"),
                (create(b" " * 5 * MIB), 400, "too large"),
                (CREATE + b"Transfer-Encoding: chunked\r\n\r\n500000\r\n" + b" " * 5 * MIB, 400,
                 "too large"),
                (CREATE + b"Transfer-Encoding: chunked\r\n\r\nzz\r\n", 400, "malformed"),
                (create(b"{}")[:-1], 400, "unexpected EOF"),
                (b"GET /volumes?filters=%7B HTTP/1.1\r\n\r\n", 400, "invalid filter"),
                (b"GET /volumes/%ff HTTP/1.1\r\n\r\n", 400, "UTF-8"),
                (b"GET /_ping HTTP/1.1\r\nLong: " + b"a" * 2 * MIB, 431, "too large"),
                (b"hello\n\n", 400, "malformed")]:
            with self.subTest(request[:120]):
                client = self.connect(request)
                client.shutdown(socket.SHUT_WR)
                self.assert_error(self.response(client), status, text)

    def test_slow_clients_hold_bounded_memory_and_delay_nobody(self):
        slow_head = self.connect(b"GET /_ping HTTP/1.1\r\n")
        unfinished = CREATE + b"Content-Length: %d\r\n\r\n" % (4 * MIB) + b" " * (4 * MIB - 1)
        # Twenty such bodies exceed the 64 MiB that all requests share.
        *_, last = [self.connect(unfinished) for _ in range(20)]
        self.assert_error(self.response(last), 503, "too many large requests")
        self.assertEqual(self.api("POST", "/volumes/create", {"Name": "small"})["Name"], "small")
        self.lab.shoal("h1", "volume", "rm", "small")
        self.assert_error(self.response(slow_head), 408, "timed out")

    def test_a_flood_of_connections_is_bounded_and_leaves_nothing(self):
        clients = [self.connect() for _ in range(2500)]
        self.assertEqual(self.api.request("GET", "/_ping").status, 200)
        self.assertEqual(clients[0].recv(1), b"")
        wait_until(lambda: self.connection_threads() <= 2048, "the oldest connections have ended")
        self.lab.shoal("h1", "node", "ls")
        for client in clients:
            client.close()
        wait_until(lambda: self.connection_threads() == 0, "all connection threads have ended")

    def test_the_daemon_stops_promptly_with_open_connections(self):
        identity = self.api("GET", "/info")["ID"]
        streams = [self.connect(b"GET /events HTTP/1.1\r\n\r\n") for _ in range(100)]
        for stream in streams:
            self.assertIn(b"200 OK", stream.recv(1000))
        self.connect(CREATE + b"Content-Length: 9\r\n\r\n{")
        with IdleClock(daemons(self.lab, "h1")) as clock:
            self.lab("stop", "h1")
        self.assertLess(clock.seconds(), 20)
        self.assertFalse(Path(self.sockets["h1"]).exists())
        self.lab("start", "h1")
        self.assertEqual(json.loads(self.docker("info", "-f", "{{json .ID}}").stdout), identity)
        wait_until(lambda: self.lab.shoal("h1", "node", "ls"), "the manager answers")


if __name__ == "__main__":
    main()
