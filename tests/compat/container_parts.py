"""The parts of the scenario with log drivers, committed images and volume plugins."""
import socket

from part import HTTPD, WITH_BUSYBOX, Part, wait_for
from lab import SOURCE, Refused, wait_until
from log_collectors import bound

OFFLINE = f"--network none {WITH_BUSYBOX}"


class LogDrivers(Part):
    """A compressed log with attributes, and a container that sends its log to a collector."""
    SINCE = (0, 3, 0)
    PORT = 5514

    def create(self):
        self.shoal(self.worker, f"run --name packed {OFFLINE} -l team=blue --log-opt labels=team "
                                "--log-opt max-size=2k --log-opt compress=true tiny:1 seq 40")
        self.shoal(self.worker, f"create --name sender {OFFLINE} --log-driver syslog --log-opt "
                                f"syslog-address=udp://127.0.0.1:{self.PORT} tiny:1 seq 7 7")

    def queries(self):
        return [f"{self.worker} logs -t --details packed", f"{self.worker} inspect sender"]

    def check_changes(self):
        netns = self.scenario.settings[self.worker]["NETNS"]
        with bound(netns, socket.SOCK_DGRAM, self.PORT) as server:
            self.shoal(self.worker, "start sender")
            if not (message := server.recv(9000)).endswith(b": 7\n"):
                raise Refused(f"the collector received {message!r}")


class CommittedImage(Part):
    """An image from `commit`, and a container of it that mounts a volume's subpath."""
    SINCE = (0, 3, 0)

    def create(self):
        self.shoal(self.worker, f"run --name draft {OFFLINE} -v tree:/tree tiny:1 sh -c",
                   "echo layer >/note; busybox mkdir /tree/sub; echo below >/tree/sub/file")
        self.shoal(self.worker, "commit -m noted draft noted:1")
        self.shoal(self.worker, f"create --name noted {OFFLINE} --mount source=tree,target=/www,"
                                "volume-subpath=sub noted:1 cat /note /www/file")

    def queries(self):
        return [f"{self.worker} GET /images/noted:1/{route}" for route in ("json", "history")]

    def check_changes(self):
        self.shoal(self.worker, "start noted")
        wait_for(lambda: self.shoal(self.worker, "logs noted"), "layer\nbelow\n",
                 "the container reads its layer and its subpath")


class VolumePlugin(Part):
    """A running container with a volume that a plugin has mounted."""
    SINCE = (0, 3, 0)

    def __init__(self, scenario):
        super().__init__(scenario)
        self.store = self.host_directory(self.worker) / "plugin-store"
        self.start_plugin(SOURCE / "tests/cluster/programs/volume_plugin.py", "store", self.store)

    def create(self):
        self.shoal(self.worker, "volume create -d store --label keep=1 remote")
        self.shoal(self.worker, f"run -d --name mounter -v remote:/www {OFFLINE} {HTTPD}")

    def queries(self):
        return [f"{self.worker} volume inspect --format {{{{.Driver}}}},{{{{.Labels}}}} remote"]

    def check_changes(self):
        """Only the stored mount has the ID with which the plugin releases the volume."""
        self.shoal(self.worker, "rm -f mounter")
        wait_until((self.store / "stored/remote").exists, "the plugin has unmounted the volume")


class BoundVolume(Part):
    """A container with a chosen runtime, which binds a volume of Shoal's by Docker's path."""
    SINCE = (0, 4, 0)

    def create(self):
        self.shoal(self.worker, "volume create compat-bound")
        self.shoal(self.worker, f"run --name binder {OFFLINE} --runtime io.containerd.runc.v2 "
                                "-v /var/lib/docker/volumes/compat-bound/_data:/www tiny:1 sh -c",
                   "echo ran >>/www/runs; busybox wc -l </www/runs")

    def queries(self):
        return [f"{self.worker} inspect binder"]

    def check_changes(self):
        self.shoal(self.worker, "start binder")
        wait_for(lambda: self.shoal(self.worker, "logs binder"), "1\n2\n",
                 "the container finds what it wrote")
