"""Fixtures for the Docker Engine API: the stock client, and plain HTTP on a Unix socket."""
import contextlib
import http.client
import json
import os
import socket
import subprocess
import urllib.parse
from dataclasses import dataclass
from pathlib import Path

from containers import ContainerdTest, root_file_system
from lab import COMMAND_SECONDS, run

# deploy/install-packages unpacks these packages without installing them, so no dockerd starts.
PACKAGES = Path("/var/cache/shoal-tests/packages")
# The long tier names a directory that holds newer clients (with-new-clients).
NEW_CLIENTS = os.environ.get("SHOAL_DOCKER_CLIENTS")
DOCKER = Path(NEW_CLIENTS or PACKAGES / "docker.io/usr/bin") / "docker"


@dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def json(self):
        return json.loads(self.body)


class UnixConnection(http.client.HTTPConnection):
    def __init__(self, path):
        super().__init__("docker", timeout=COMMAND_SECONDS)
        self.path = str(path)

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.path)


class Api:
    """Sends each request on a connection of its own."""

    def __init__(self, path, version="1.44"):
        self.path, self.version = path, version

    def open(self, method, route, body=None, headers=None, **query):
        """Returns the response unread. A body other than bytes, and `filters`, are sent as JSON."""
        headers = {"Connection": "close", **(headers or {})}
        if body is not None and not isinstance(body, bytes):
            body = json.dumps(body).encode()
            headers.setdefault("Content-Type", "application/json")
        if isinstance(query.get("filters"), dict):
            query["filters"] = json.dumps(query["filters"])
        target = f"/v{self.version}{route}" if self.version else route
        if query:
            target += "?" + urllib.parse.urlencode(query, doseq=True)
        connection = UnixConnection(self.path)
        # A server may refuse a request and close the connection before the body is sent.
        with contextlib.suppress(BrokenPipeError, ConnectionResetError):
            connection.request(method, target, body, headers)
        return connection.getresponse()

    def request(self, method, route, body=None, headers=None, **query):
        with self.open(method, route, body, headers, **query) as response:
            return Response(response.status, response.headers, response.read())

    def __call__(self, method, route, body=None, **query):
        """Returns the JSON of a successful response, or None if it has no body."""
        response = self.request(method, route, body, **query)
        if response.status >= 400:
            raise AssertionError(f"{method} {route}: {response.status} {response.body!r}")
        return response.json() if response.body else None


class DockerTest(ContainerdTest):
    """A lab whose hosts have the image busybox:latest. `api` talks to h1."""
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.sockets = {host: cls.lab.env(host)["DOCKER_SOCKET"] for host in cls.hosts}
        cls.api = Api(cls.sockets["h1"])
        root_file_system(cls.files / "busybox.tar")
        for host in cls.hosts:
            cls.lab.shoal(host, "import", "-c", 'CMD ["sh"]', cls.files / "busybox.tar", "busybox")

    @classmethod
    def environment(cls, host="h1"):
        return {"PATH": os.environ["PATH"], "DOCKER_HOST": f"unix://{cls.sockets[host]}",
                "DOCKER_CONFIG": str(cls.files / "docker-config"), "DOCKER_CLI_HINTS": "false"}

    @classmethod
    def docker(cls, *arguments, host="h1", **options):
        """Runs the stock client. The options are those of lab.run()."""
        if "input" in options:
            options["stdin"] = None
        return run(DOCKER, *arguments, env=cls.environment(host), **options)

    def start_docker(self, *arguments, host="h1", **options):
        """Starts the client with binary pipes, and ends it with the test."""
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        process = self.enterContext(subprocess.Popen(
            [DOCKER, *map(str, arguments)], env=self.environment(host), **{**pipes, **options}))
        self.addCleanup(process.kill)
        return process

    def container(self, name, *arguments, host="h1"):
        """Runs a container in the background until the end of the test, and returns its ID."""
        started = self.docker("run", "-d", "--name", name, *arguments, host=host)
        self.addCleanup(self.docker, "rm", "-f", started.stdout.strip(), host=host, check=False)
        return started.stdout.strip()
