"""Compose on one dockerd, and `shoal deploy` on three hosts, behind one interface.

Only the first host has the projects' files, the images, and a server on HOST_PORT.
"""
import contextlib
import ctypes
import http.client
import json
import os
import shutil
import socket
import subprocess
import sys
import tarfile
import tempfile
import threading
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "cluster"), str(HERE.parent / "swarm")]
import search_path  # noqa: E402, F401
import containers  # noqa: E402
import dockerd  # noqa: E402
from docker_api import NEW_CLIENTS, Api  # noqa: E402
from lab import Lab, run, wait_until  # noqa: E402

HOST_PORT = 7000
COMMAND_SECONDS = 400
CLONE_NEWNET = 0x40000000
# Nothing listens there, so a lookup of an unknown name fails immediately.
RESOLV_CONF = "nameserver 127.0.0.1\n"
IMAGES = {"app:1": {}, "app:2": {}, "app:volume": {"Volumes": {"/mnt/image": {}}}}


class Event(NamedTuple):
    time: float
    action: str  # start or die
    service: str
    exit_code: str


def join_network(path: str) -> None:
    with open(path) as netns:
        if ctypes.CDLL(None, use_errno=True).setns(netns.fileno(), CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), f"cannot enter {path}")


class Engine:
    """A context manager. start() sets `apis`, and the first host's `netns`, `address` and `srv`."""
    NAME = ""

    def start(self) -> None:
        raise NotImplementedError

    def command(self, project: str, words: tuple[str, ...]) -> list:
        """Returns what a user runs here for `docker compose WORDS`."""
        raise NotImplementedError

    def __enter__(self) -> "Engine":
        with contextlib.ExitStack() as self.cleanup:
            self.files = Path(self.cleanup.enter_context(tempfile.TemporaryDirectory()))
            (self.files / "cli-plugins").mkdir()
            path = f"{NEW_CLIENTS}:{os.environ['PATH']}"
            self.program = shutil.which("docker-compose", path=path)
            (self.files / "cli-plugins/docker-compose").symlink_to(self.program)
            self.environment = {"PATH": path, "DOCKER_CONFIG": str(self.files)}
            self.start()
            self._load_images()
            self.on_host = self.cleanup.enter_context(
                ThreadPoolExecutor(1, initializer=join_network, initargs=(self.netns,)))
            self._serve_on_host()
            self.events: dict[str, list[Event]] = defaultdict(list)  # by project
            for api in self.apis:
                stream = api.open("GET", "/events",
                                  filters={"type": ["container"], "event": ["start", "die"]})
                stream.fp.raw._sock.settimeout(None)
                threading.Thread(target=self._follow, args=(stream,), daemon=True).start()
            self.cleanup = self.cleanup.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self.cleanup.close()

    def compose(self, project: str, *words: str) -> subprocess.CompletedProcess:
        return run(*self.command(project, words), env=self.environment, check=False,
                   timeout=COMMAND_SECONDS)

    def containers(self, project: str) -> list[tuple[Api, dict]]:
        """Returns the containers that run or are about to be restarted."""
        return [(api, each) for api in self.apis for each in
                api("GET", "/containers/json", filters={"label": [f"test.project={project}"]})]

    def get(self, address: str, port: int) -> str:
        """Returns the page that a client on the first host gets, or ""."""
        with self.on_host.submit(socket.socket).result() as client, contextlib.suppress(OSError):
            client.settimeout(3)
            client.connect((address, port))
            client.sendall(b"GET /page HTTP/1.0\r\n\r\n")
            with client.makefile() as response:
                return response.read().rpartition("\n\n")[2].strip()
        return ""

    def _load_images(self) -> None:
        root, image = self.files / "root.tar", self.files / "image.tar"
        containers.root_file_system(root)
        filled = self.files / "filled"
        filled.mkdir(0o755)
        (filled / "from-image").touch(0o644)
        os.chown(filled, 33, 33)
        with tarfile.open(root, "a") as tar:
            tar.add(HERE / "app.sh", "app.sh")
            tar.add(filled, "mnt", recursive=False)
            tar.add(filled, "mnt/filled")
        for name, settings in IMAGES.items():
            containers.saved_image(image, root, name, Entrypoint=["/app.sh"], Cmd=["from-image"],
                                   Env=["PATH=/bin", f"IMAGE={name}", "FROM_IMAGE=1"], **settings)
            self.apis[0].request("POST", "/images/load", image.read_bytes())
            self.apis[0]("GET", f"/images/{name}/json")

    def _serve_on_host(self) -> None:
        (self.files / "page").write_text("the first host\n")
        server = self.cleanup.enter_context(subprocess.Popen(
            ["nsenter", f"--net={self.netns}", containers.BUSYBOX, "httpd", "-f",
             "-p", str(HOST_PORT), "-h", self.files], stdin=subprocess.DEVNULL))
        self.cleanup.callback(server.kill)
        wait_until(lambda: self.get(self.address, HOST_PORT), "the host's server answers")

    def _follow(self, stream: http.client.HTTPResponse) -> None:
        # The stream breaks when the daemon is killed at the end.
        with stream, contextlib.suppress(OSError, http.client.HTTPException):
            for event in map(json.loads, stream):
                labels = event["Actor"]["Attributes"]
                self.events[labels.get("test.project")].append(
                    Event(event["timeNano"] / 1e9, event["Action"], labels.get("test.service"),
                          labels.get("exitCode", "")))


class Docker(Engine):
    NAME = "Docker"

    def start(self) -> None:
        settings = {"default-address-pools": [{"base": "172.20.0.0/14", "size": 24}],
                    "init-path": shutil.which("tini-static")}
        daemon = dockerd.Dockerd(Path(shutil.which("dockerd")).parent, {
            "resolv.conf": RESOLV_CONF, "docker/daemon.json": json.dumps(settings)})
        self.cleanup.callback(daemon.stop)
        daemon.wait()
        self.apis, self.netns = [Api(daemon.socket)], f"/proc/{daemon.process.pid}/ns/net"
        self.address, self.srv = dockerd.ADDRESS, daemon.directory / "srv"
        self.environment["DOCKER_HOST"] = f"unix://{daemon.socket}"

    def command(self, project: str, words: tuple[str, ...]) -> list:
        own = {"up": ("up", "-d"), "down": ("down", "-t", "0")}.get(words[0], words)
        return ["env", "-C", self.srv / project, self.program, *own]


class Shoal(Engine):
    NAME = "Shoal"

    def start(self) -> None:
        self.lab = Lab()
        self.cleanup.callback(self.lab.down)
        self.lab.up(3, own_srv=True)
        hosts = [self.lab.env(host) for host in ("h1", "h2", "h3")]
        for host in hosts:
            Path(host["LOG"]).with_name("resolv.conf").write_text(RESOLV_CONF)
        self.apis, self.netns = [Api(host["DOCKER_SOCKET"]) for host in hosts], hosts[0]["NETNS"]
        self.address, self.srv = hosts[0]["ADDRESS"], Path(hosts[0]["SRV"])
        self.environment[Lab.VARIABLE] = self.lab.name

    def command(self, project: str, words: tuple[str, ...]) -> list:
        own = {"up": ("deploy",), "down": ("stack", "rm", project)}
        return self.lab.command("h1", "env", "-C", f"/srv/{project}", "shoal",
                                *own.get(words[0], ("compose", *words)))
