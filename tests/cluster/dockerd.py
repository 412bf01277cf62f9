"""Debian's dockerd: as a reference in namespaces of its own, or as a lab host's runtime."""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import containers
from docker_api import PACKAGES, Api
from lab import COMMAND_SECONDS, wait_until

PACKAGE = PACKAGES / "docker.io/usr"
ADDRESS = "192.168.77.11"
# The interface leads nowhere, so this daemon cannot reach a registry.
SCRIPT = f"""set -e
mount -t tmpfs tmpfs /run
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$1/etc,workdir=$1/work" /etc
ip link set lo up
ip link add eth0 up type veth peer name nowhere
ip link set nowhere up
ip address add {ADDRESS}/24 dev eth0
exec dockerd --data-root "$1/lib" --exec-root "$1/exec" --pidfile "$1/pid" \\
  --host "unix://$1/docker.sock" --storage-driver overlay2
"""


class Dockerd:
    def __init__(self, programs=f"{PACKAGE}/sbin:{PACKAGE}/bin", etc=None):
        """`programs` is where dockerd is found. `etc` has the text of files in its own /etc."""
        self.directory = Path(tempfile.mkdtemp(prefix="shoal-dockerd-", dir="/var/lib"))
        self.socket = self.directory / "docker.sock"
        self.api = Api(self.socket, version="1.41")
        for name in ("etc", "work", "bin"):
            (self.directory / name).mkdir()
        for name, text in (etc or {}).items():
            (self.directory / "etc" / name).write_text(text)
        # dockerd runs modprobe, which must not change this machine's kernel.
        (self.directory / "bin/modprobe").symlink_to(shutil.which("true"))
        path = f"{self.directory}/bin:{programs}:{os.environ['PATH']}"
        with open(self.directory / "log", "wb") as log:
            self.process = subprocess.Popen(
                ["unshare", "--net", "--mount", "sh", "-c", SCRIPT, "sh", self.directory],
                env={"PATH": path, "DOCKER_SERVICE_PREFER_OFFLINE_IMAGE": "1"},
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def wait(self):
        wait_until(self.socket.exists, "dockerd listens")
        self.api("GET", "/version")

    def stop(self):
        """dockerd stops its containers before it exits."""
        self.process.terminate()
        self.process.wait(timeout=120)
        shutil.rmtree(self.directory)


def missing():
    """Returns what LabDockerd needs and this machine lacks."""
    programs = ("containerd", "containerd-shim-runc-v2", "runc", "iptables")
    files = (PACKAGE / "sbin/dockerd", containers.BUSYBOX)
    return [name for name in programs if not shutil.which(name)] + \
        [str(path) for path in files if not path.exists()]


class LabDockerd:
    """dockerd and its containerd on a lab host, with the image `box`. Call it like `docker`.

    They share the host's mount namespace with shoald, and use their default paths in the host's
    own /run. `settings` are added to daemon.json; they apply from the next start(). `programs` is a
    directory with a newer dockerd than Debian's.
    """

    def __init__(self, lab, host, live_restore=False, settings=None, programs=None):
        self.lab, self.host = lab, host
        self.directory = Path(lab.env(host)["LOG"]).parent / "docker"
        self.cgroup = f"shoal-{lab.name}-{host}-docker"
        self.settings = {
            "data-root": str(self.directory / "lib"), "storage-driver": "overlay2",
            "deprecated-key-path": str(self.directory / "key.json"),
            "containerd": "/run/docker-containerd/containerd.sock",
            "cgroup-parent": f"/{self.cgroup}", "live-restore": live_restore,
            "shutdown-timeout": 1, **(settings or {})}
        self.process = self.containerd = None
        # dockerd runs modprobe, which must not change this machine's kernel.
        (self.directory / "bin").mkdir(parents=True)
        (self.directory / "bin/modprobe").symlink_to(shutil.which("true"))
        self.path = f"{self.directory}/bin:{PACKAGE}/sbin:{PACKAGE}/bin"
        if programs:
            self.path = f"{programs}:{self.path}"
            del self.settings["deprecated-key-path"]
        (self.directory / "containerd.toml").write_text(
            f"version = 2\ndisabled_plugins = {json.dumps(containers.UNUSED_PLUGINS)}\n")
        containers.root_file_system(self.directory / "box.tar")
        self.start()
        self("import", "--change", 'CMD ["sh"]', self.directory / "box.tar", "box")

    def __call__(self, *words, check=True, timeout=COMMAND_SECONDS):
        return self.lab.on(self.host, *self.client(), *words, check=check, timeout=timeout)

    def client(self):
        """Returns the command that runs `docker` on the host."""
        return [PACKAGE / "bin/docker", "--config", self.directory / "client",
                "--host", "unix:///run/docker.sock"]

    def _spawn(self, *command):
        with open(self.directory / "log", "ab") as log:
            return subprocess.Popen(
                self.lab.command(self.host, *command), stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, start_new_session=True,
                env={**self.lab.environment, "PATH": f"{self.path}:{os.environ['PATH']}"})

    def start(self, wait=True):
        """Starts dockerd unless it runs, and waits until its API answers."""
        if not self.containerd or self.containerd.poll() is not None:
            self.containerd = self._spawn(
                "containerd", "--config", self.directory / "containerd.toml",
                "--root", self.directory / "containerd", "--state", "/run/docker-containerd",
                "--address", self.settings["containerd"])
        if not self.process or self.process.poll() is not None:
            (self.directory / "daemon.json").write_text(json.dumps(self.settings))
            self.lab.on(self.host, "rm", "-f", "/run/docker.pid")
            self.process = self._spawn("dockerd", "--config-file", self.directory / "daemon.json")
        if wait:
            wait_until(self._answers, f"dockerd on {self.host} answers", 120)

    def _answers(self):
        assert self.process.poll() is None, f"dockerd exited:\n{self.log()}"
        return self("version")

    def kill(self, number=signal.SIGKILL):
        """Sends dockerd a signal that ends it, and waits until it has exited."""
        self.process.send_signal(number)
        self.process.wait(timeout=120)

    def log(self, lines=30):
        return "\n".join((self.directory / "log").read_text().splitlines()[-lines:])

    def close(self):
        """Call this before the lab goes down."""
        self.start()
        if left := self("ps", "-aq").stdout.split():
            self("rm", "-f", *left, check=False, timeout=180)
        self.kill(signal.SIGTERM)
        self.containerd.terminate()
        self.containerd.wait(timeout=60)
        self.lab.on(self.host, "umount", "-R", "-l", self.settings["data-root"], check=False)
        shutil.rmtree(self.directory)
        for pattern in (f"{self.cgroup}/*/", self.cgroup, f"*/{self.cgroup}/*/",
                        f"*/{self.cgroup}"):
            for cgroup in Path("/sys/fs/cgroup").glob(pattern):
                with contextlib.suppress(OSError):
                    cgroup.rmdir()
