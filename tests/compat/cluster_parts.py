"""The parts of the scenario that put the commands of versions 7 to 9 into the managers' log."""
import base64
import json

from part import BUSYBOX_MOUNT, HTTPD, Part, wait_for
from lab import wait_until
from registry import PASSWORD, USER, Registry, docker_archive, tar_of


class RotatedCa(Part):
    SINCE = (0, 2, 0)

    def create(self):
        self.shoal(self.manager, "update --cert-grace 9000h")
        self.shoal(self.manager, "ca --rotate -q")

    def queries(self):
        return [f"{self.manager} ca"]


class ClusterSettings(Part):
    """The settings and labels that only the Docker API can change."""
    SINCE = (0, 2, 0)

    def _update(self, route, **changes):
        api = self.scenario.apis[self.manager]

        def accepted():
            stored = api("GET", route)
            return api.request("POST", f"{route}/update", {**stored["Spec"], **changes},
                               version=stored["Version"]["Index"]).status == 200
        # A node's version also changes when the node reports something.
        wait_until(accepted, f"{route} is updated")

    def create(self):
        self._update("/swarm", Labels={"site": "north"},
                     Orchestration={"TaskHistoryRetentionLimit": 3},
                     Raft={"SnapshotInterval": 20000, "LogEntriesForSlowFollowers": 600})
        self._update(f"/nodes/{self.manager}", Labels={"zone": "a"})
        self._update("/secrets/word", Labels={"kind": "password", "changed": "1"})
        self._update("/configs/site", Labels={"changed": "1"})

    def queries(self):
        return [f"{self.manager} GET {route}"
                for route in ("/swarm", "/secrets/word", "/configs/site")]


class PinnedImage(Part):
    """A service with a digest, platforms and a registry login."""
    SINCE = (0, 2, 0)
    REGISTRY = "127.0.0.1:5000"  # on the worker, and only during check_changes()

    def create(self):
        login = {"username": USER, "password": PASSWORD, "serveraddress": self.REGISTRY}
        platforms = [{"OS": "linux", "Architecture": each} for each in ("amd64", "arm64")]
        spec = {"Name": "pinned", "Mode": {"Replicated": {"Replicas": 0}}, "TaskTemplate": {
            "ContainerSpec": {"Image": f"{self.REGISTRY}/app:1@sha256:{'5' * 64}"},
            "Placement": {"Constraints": ["node.labels.zone==b"], "Platforms": platforms}}}
        self.scenario.apis[self.manager]("POST", "/services/create", spec, headers={
            "X-Registry-Auth": base64.urlsafe_b64encode(json.dumps(login).encode())})

    def queries(self):
        return [f"{self.manager} service inspect pinned", f"{self.manager} GET /services/pinned"]

    def check_changes(self):
        """No query shows the login, so the worker has to use it."""
        registry = Registry(self.lab, self.worker, self.scenario.test.addCleanup, password=True)
        archive = docker_archive(self.scenario.directory / "app.tar", "app:1",
                                 [tar_of([("file", b"")])])
        image = registry.push(f"docker-archive:{archive}", "app:1")
        self.shoal(self.manager, "service update -d --no-resolve-image --replicas 1 "
                                 f"--image {image} pinned")
        wait_until(lambda: self.shoal(self.worker, f"image inspect {image}"),
                   "the worker pulls with the stored login")
        self.shoal(self.manager, "service rm pinned")


class ReusedAddress(Part):
    """An endpoint that got the address of a full subnet while it was quarantined."""
    SINCE = (0, 2, 0)

    def create(self):
        self.shoal(self.manager, "network create -d overlay --attachable --subnet 10.23.0.0/24 "
                                 "--ip-range 10.23.0.8/32 tight")
        self.scenario.attach(self.scenario.local, "tight")
        self.shoal(self.worker, "detach tight local")
        self.scenario.attach(self.scenario.ends[self.worker], "tight")

    def queries(self):
        return [f"{self.worker} endpoint inspect --network tight end-{self.worker}"]


class RetiredNetwork(Part):
    """A network that was removed while a task on it is still stopping."""
    SINCE = (0, 2, 0)
    CREATE = "network create -d overlay --subnet 10.24.0.0/24 retired"

    def _containers(self):
        return self.shoal(self.worker, "ps -q --filter name=slow").split()

    def create(self):
        self.shoal(self.manager, self.CREATE)
        # As process 1 without a handler, httpd ignores SIGTERM.
        self.shoal(self.manager, "service create -d --no-resolve-image --name slow "
                                 "--network retired --constraint node.labels.zone==b "
                                 f"--stop-grace-period 1h {BUSYBOX_MOUNT} {HTTPD}")
        wait_for(lambda: self.shoal(self.manager, "service ls --filter name=slow --format "
                                                  "{{.Replicas}}"), "1/1\n", "the task runs")
        self.scenario.apis[self.manager]("DELETE", "/services/slow")
        self.scenario.apis[self.manager]("DELETE", "/networks/retired")

    def check_changes(self):
        # The task runs after a live upgrade, but not after a fixture was loaded.
        for container in self._containers():
            self.shoal(self.worker, "kill", container)
        wait_until(lambda: self.shoal(self.manager, self.CREATE), "the subnet is free again")
