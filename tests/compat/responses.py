#!/usr/bin/env python3
"""Lists the fields in the responses of the Docker API, the CNI plugin and the Docker plugin.

usage (as root): SHOAL_BIN_DIR=RELEASED_PROGRAMS responses.py > data/COMMIT/responses.txt

The lines have the form of surface.py. The owner is a request with its status, and each item is a
field with its JSON type:

    docker POST /volumes/create 201: Driver=str Labels.KEY=str
"""
import contextlib
import re
import tempfile
from pathlib import Path

from releases import BIN
import docker_requests
from callers import FakeDockerd, call_cni
from containers import Containerd, root_file_system
from docker_api import Api
from docker_differential_test import Recorder, shape
from lab import Lab
from workload import Workload

# These fields exist only with some kernels and cgroup versions, or only at some moments.
UNSTEADY = re.compile(r"blkio_stats\.\w+[.=](?!list)|percpu_usage|max_usage|failcnt|"
                      r"pids_stats\.limit|^Warnings=item")


def fields(document):
    """A null field may gain a value, so it is listed without a type."""
    pairs = shape(document)
    typed = {f"{path}={kind}" for path, kind in pairs if "NoneType" not in kind}
    return {item.replace(" ", "_") for item in typed | {f"{path}=" for path, _ in pairs if path}
            if not UNSTEADY.search(item)}


class MirroringRecorder(Recorder):
    """Repeats each GET on the read-only socket."""

    def __init__(self, api, address, image):
        super().__init__(api, address, image)
        socket = Path(api.path).with_name("docker-readonly.sock")
        self.read_only = Recorder(Api(socket), address, image)

    def __call__(self, method, *arguments, **options):
        if method == "GET":
            self.read_only(method, *arguments, **options)
        return super().__call__(method, *arguments, **options)


class ResponseLab(contextlib.ExitStack):
    """One host that is in no cluster, with its own containerd."""
    addCleanup = contextlib.ExitStack.callback

    def start(self):
        self.lab = Lab()
        containerd = Containerd()
        self.callback(containerd.stop)
        self.lab.environment.update(SHOAL_BIN_DIR=str(BIN),
                                    SHOAL_LAB_CONTAINERD=str(containerd.socket))
        self.callback(self.lab.down)
        self.lab.up(1, join=False)

    def docker_api(self):
        image = Path(self.enter_context(tempfile.TemporaryDirectory()), "busybox.tar")
        root_file_system(image)
        host = self.lab.env("h1")
        recorder = MirroringRecorder(Api(host["DOCKER_SOCKET"]), host["ADDRESS"],
                                     image.read_bytes())
        docker_requests.send_all(recorder)
        for socket, each in (("docker", recorder), ("docker-readonly", recorder.read_only)):
            for route, _, status, document in each.responses:
                yield f"{socket} {route} {status}", document

    def create_overlay(self):
        self.lab.shoal("h1", "init", "--advertise-addr", self.lab.env("h1")["ADDRESS"])
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "blue")

    def cni(self):
        def call(command, **more):
            answer = call_cni(self.lab, "h1", command, "pod", **{"network": "blue", **more})
            return f"cni {command} {more['cniVersion']} {(answer or {}).get('code', 0)}", answer

        Workload(self, "h1", "pod")
        for version in ("0.3.1", "0.4.0", "1.0.0", "1.1.0"):
            added = call("ADD", cniVersion=version, arguments="IgnoreUnknown=1;K8S_POD_NAME=pea")
            yield added
            yield call("CHECK", cniVersion=version, prevResult=added[1])
            yield call("DEL", cniVersion=version)
        yield call("ADD", cniVersion="1.1.0", network="missing")
        yield call("GC", cniVersion="1.1.0", **{"cni.dev/valid-attachments": []})
        for command in ("STATUS", "VERSION"):
            yield call(command, cniVersion="1.1.0")

    def docker_plugin(self):
        dockerd = FakeDockerd(self, "h1")
        for method in ("Plugin.Activate", "NetworkDriver.GetCapabilities",
                       "NetworkDriver.DiscoverNew", "NetworkDriver.DiscoverDelete",
                       "IpamDriver.GetCapabilities", "IpamDriver.GetDefaultAddressSpaces"):
            dockerd(method)
        pool = dockerd("IpamDriver.RequestPool", AddressSpace="shoal")["PoolID"]
        dockerd.create_network(pool, "blue")
        address = dockerd.connect(pool, Workload(self, "h1", "docked"))
        for method in ("EndpointOperInfo", "ProgramExternalConnectivity",
                       "RevokeExternalConnectivity"):
            dockerd.on_endpoint(method)
        dockerd.disconnect(pool, address)
        dockerd.remove_network(pool)
        for method, answer in dockerd.answers:
            yield f"plugin {method}", answer


def describe():
    """Returns {owner: items}. "FIELD=" is in the items for a field of any type."""
    with ResponseLab() as lab:
        lab.start()
        responses = list(lab.docker_api())
        lab.create_overlay()
        responses += [*lab.cni(), *lab.docker_plugin()]
    found = {}
    for owner, document in responses:
        found.setdefault(owner, set()).update(fields(document))
    return found


if __name__ == "__main__":
    for request, items in sorted(describe().items()):
        # A field's other items imply "FIELD=", and a field implies the object that contains it.
        print(f"{request}:", *sorted(item for item in items if not any(
            other != item and other.startswith((item, item.partition("=")[0] + "."))
            for other in items)))
