"""Debian's dockerd as a reference, in network and mount namespaces of its own."""
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from docker_api import PACKAGES, Api
from lab import wait_until

PACKAGE = PACKAGES / "docker.io/usr"
ADDRESS = "192.168.77.11"
# The interface leads nowhere, so this daemon cannot reach a registry.
SCRIPT = f"""set -e
mount -t tmpfs tmpfs /run
mkdir "$1/etc" "$1/work"
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$1/etc,workdir=$1/work" /etc
ip link set lo up
ip link add eth0 up type veth peer name nowhere
ip link set nowhere up
ip address add {ADDRESS}/24 dev eth0
exec dockerd --data-root "$1/lib" --exec-root "$1/exec" --pidfile "$1/pid" \\
  --host "unix://$1/docker.sock" --storage-driver overlay2
"""


class Dockerd:
    def __init__(self):
        self.directory = Path(tempfile.mkdtemp(prefix="shoal-dockerd-", dir="/var/lib"))
        self.socket = self.directory / "docker.sock"
        self.api = Api(self.socket, version="1.41")
        path = f"{PACKAGE}/sbin:{PACKAGE}/bin:{os.environ['PATH']}"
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
