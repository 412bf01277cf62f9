"""Three hosts of real Swarm and three hosts of Shoal, behind one interface.

On both, h1 is the only manager, and every host has the images box:1 and box:2.
"""
import contextlib
import http.client
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import threading
import time
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "cluster"))
import search_path  # noqa: E402, F401
import containers  # noqa: E402
from docker_api import Api  # noqa: E402
from lab import SKIPPED, SOURCE, Lab, run, wait_until  # noqa: E402, F401

HOSTS = ("h1", "h2", "h3")
POLL_SECONDS = 0.5


@dataclass
class View:
    """The services and tasks that the manager listed. The requests were sent after `time`."""
    time: float
    services: list
    tasks: list


class Cluster:
    """A context manager. One thread lists services and tasks for all scenarios."""
    NAME = ""

    def __init__(self):
        self.cleanup = contextlib.ExitStack()
        self.sockets, self.apis, self.nodes = {}, {}, {}
        self.events = []  # (host, event)
        self.changed = threading.Condition()
        self.view = View(0, [], [])
        self.closing = threading.Event()

    def start_hosts(self):
        """Starts the daemons, joins them, and fills `sockets`."""
        raise NotImplementedError

    def __enter__(self):
        with self.cleanup:
            self.directory = Path(tempfile.mkdtemp(prefix="shoal-swarm-", dir="/var/lib"))
            self.cleanup.callback(shutil.rmtree, self.directory)
            self.scenarios = self.directory  # Each scenario's tasks bind a directory below it.
            self.start_hosts()
            self.apis = {host: Api(path) for host, path in self.sockets.items()}
            self._load_images()
            self.nodes = wait_until(self._ready_nodes, f"the nodes of {self.NAME} are ready", 120)
            for host in HOSTS:
                stream = self.apis[host].open("GET", "/events")
                stream.fp.raw._sock.settimeout(None)
                threading.Thread(target=self._follow, args=(host, stream), daemon=True).start()
            poller = threading.Thread(target=self._poll, daemon=True)
            poller.start()
            self.cleanup.callback(poller.join)
            self.cleanup.callback(self.closing.set)
            self.cleanup = self.cleanup.pop_all()
        return self

    def __exit__(self, *_):
        self.cleanup.close()

    def environment(self, host="h1"):
        return {"PATH": os.environ["PATH"], "DOCKER_HOST": f"unix://{self.sockets[host]}",
                "DOCKER_CONFIG": str(self.directory / "client"), "DOCKER_CLI_HINTS": "false"}

    def docker(self, *words, host="h1", check=True):
        return run("docker", *words, env=self.environment(host), check=check, timeout=180)

    def view_after(self, moment):
        with self.changed:
            if self.closing.is_set() or not self.changed.wait_for(
                    lambda: self.view.time > moment or self.closing.is_set(), 120):
                raise AssertionError(f"the manager of {self.NAME} no longer lists tasks")
            return self.view

    def _load_images(self):
        archive = self.directory / "box.tar"
        containers.root_file_system(archive)
        with tarfile.open(archive, "a") as tar:
            tar.add(HERE / "task.sh", "task.sh")
        for host in HOSTS:
            self.docker("import", archive, "box:1", host=host)
            self.docker("tag", "box:1", "box:2", host=host)

    def _ready_nodes(self):
        nodes = {node["ID"]: node["Description"]["Hostname"]
                 for node in self.apis["h1"]("GET", "/nodes") if node["Status"]["State"] == "ready"}
        return len(nodes) == len(HOSTS) and nodes

    def _follow(self, host, stream):
        # The stream breaks when the daemon is killed at the end.
        with stream, contextlib.suppress(OSError, http.client.HTTPException):
            for line in stream:
                self.events.append((host, json.loads(line)))

    def _poll(self):
        api = self.apis["h1"]
        while not self.closing.wait(POLL_SECONDS):
            view = View(time.time(), api("GET", "/services", status="true"), api("GET", "/tasks"))
            with self.changed:
                self.view = view
                self.changed.notify_all()


class Swarm(Cluster):
    NAME = "Swarm"

    def start_hosts(self):
        self.cleanup.callback(self._remove_cgroups)
        hosts = subprocess.Popen([HERE / "swarm-hosts", self.directory], stdin=subprocess.DEVNULL)
        self.cleanup.callback(hosts.wait)
        self.cleanup.callback(hosts.kill)
        self.sockets = {host: self.directory / f"{host}.sock" for host in HOSTS}
        for host in HOSTS:
            wait_until(lambda host=host: self.docker("version", host=host),
                       f"dockerd on {host} answers", 180)
        self.docker("swarm", "init", "--advertise-addr", "eth0")
        token = self.docker("swarm", "join-token", "-q", "worker").stdout.strip()
        for host in HOSTS[1:]:
            self.docker("swarm", "join", "--token", token, "192.168.77.11:2377", host=host)

    def _remove_cgroups(self):
        def removed():
            name, root = self.directory.name, Path("/sys/fs/cgroup")
            left = [path for pattern in (f"{name}/*/", name, f"*/{name}/*/", f"*/{name}")
                    for path in root.glob(pattern)]
            for path in left:
                with contextlib.suppress(OSError):  # Its processes have not ended yet.
                    path.rmdir()
            return not left
        wait_until(removed, "the containers of Swarm have ended", 120)


class Shoal(Cluster):
    NAME = "Shoal"

    def start_hosts(self):
        # A path below /dev is no data, so the bind ties no task to its node. The label that says
        # so would change every recorded command.
        self.scenarios = Path(
            self.cleanup.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm")))
        containerd = containers.Containerd()
        self.cleanup.callback(containerd.stop)
        lab = Lab(clear=True)  # as in Swarm
        lab.environment["SHOAL_LAB_CONTAINERD"] = str(containerd.socket)
        self.cleanup.callback(lab.down)
        lab.up(len(HOSTS))
        self.sockets = {host: lab.env(host)["DOCKER_SOCKET"] for host in HOSTS}
