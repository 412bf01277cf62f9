"""Both sockets list 3,000 objects of each kind. server_test.cc does so for nodes."""
import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import Api, DockerTest
from lab import run, wait_until
from records import field
from registry import digest_of

COUNT = 3000
SECRET = "sesame"
TASK = {"ContainerSpec": {"Image": "busybox", "Env": [f"PASSWORD={SECRET}"]},
        "Placement": {"Constraints": ["node.hostname==absent"]}}
OCI = "application/vnd.oci.image."
# Each line of standard input has a method of containerd and its request.
CALL_CONTAINERD = """
import grpc, sys
channel = grpc.insecure_channel("unix:" + sys.argv[1])
for method, request in map(str.split, sys.stdin):
    list(channel.unary_stream("/containerd.services." + method)(
        bytes.fromhex(request), timeout=60, metadata=[("containerd-namespace", sys.argv[2])]))
"""


def entry(number, key, value):
    return field(number, field(1, key) + field(2, value))


def calls_for_image(name):
    """These calls store an image without layers, which is much cheaper than an import."""
    config = json.dumps({"config": {"Env": [f"{name}={SECRET}"]},
                         "rootfs": {"type": "layers", "diff_ids": []}}).encode()
    manifest = json.dumps({"schemaVersion": 2, "layers": [], "config": {
        "mediaType": OCI + "config.v1+json", "digest": digest_of(config),
        "size": len(config)}}).encode()
    for blob in (config, manifest):
        commit = field(1, 2) + field(2, name) + field(3, len(blob)) + field(6, blob)
        yield f"content.v1.Content/Write {(commit + entry(7, 'containerd.io/gc.root', '1')).hex()}"
    target = (field(1, OCI + "manifest.v1+json") + field(2, digest_of(manifest)) +
              field(3, len(manifest)))
    image = (field(1, f"localhost/{name}:1") + entry(2, "shoal.config", digest_of(config)) +
             field(3, target))
    yield f"images.v1.Images/Create {field(1, image).hex()}"


class LongLists(DockerTest):
    def create(self, kind, body):
        """Creates the objects, and returns how many the list must then have."""
        before = len(self.listed(self.api, kind))
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda number: self.api("POST", f"/{kind.split('/')[0]}/create",
                                                  {"Name": f"n{number}", **body}), range(COUNT)))
        return before + COUNT

    def listed(self, api, kind):
        found = api("GET", f"/{kind}", all=1)
        return found["Volumes"] if kind == "volumes" else found

    def assert_listed(self, kind, count):
        read_only = Api(Path(self.sockets["h1"]).with_name("docker-readonly.sock"))
        for api in (self.api, read_only):
            found = self.listed(api, kind)
            names = {each.get("ID") or each.get("Id") or each["Name"] for each in found}
            self.assertEqual((len(found), len(names)), (count, count), api.path)
        self.assertFalse(SECRET in json.dumps(found))

    def test_configs_and_secrets(self):
        for kind in ("configs", "secrets"):
            self.assert_listed(kind, self.create(kind, {"Data": SECRET * 2}))

    def remove_containers(self):
        """The lab would need minutes to remove them one by one."""
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda each: self.api("DELETE", f"/containers/{each['Id']}"),
                          self.listed(self.api, "containers/json")))

    def test_containers(self):
        self.addCleanup(self.remove_containers)
        body = {"Image": "busybox", "Cmd": [SECRET], "HostConfig": {"NetworkMode": "none"}}
        self.assert_listed("containers/json", self.create("containers/json", body))

    def test_images(self):
        socket = self.containerd.socket
        namespace = run("ctr", "-a", socket, "namespaces", "ls", "-q").stdout.strip()
        for first in range(0, COUNT, 100):
            self.addCleanup(run, "ctr", "-a", socket, "-n", namespace, "images", "rm",
                            *(f"localhost/n{first + each}:1" for each in range(100)))
            calls = [call for each in range(100) for call in calls_for_image(f"n{first + each}")]
            run("/usr/bin/python3", "-c", CALL_CONTAINERD, socket, namespace,
                input="\n".join(calls), stdin=None)
        self.assert_listed("images/json", COUNT + 1)

    def test_networks(self):
        self.assert_listed("networks", self.create("networks", {"Driver": "overlay"}))

    def test_services_and_tasks(self):
        self.assert_listed("services", self.create("services", {"TaskTemplate": TASK}))
        wait_until(lambda: len(self.listed(self.api, "tasks")) == COUNT, "all tasks exist", 120)
        self.assert_listed("tasks", COUNT)

    def test_volumes(self):
        self.assert_listed("volumes", self.create("volumes", {}))


class ThroughAFollower(DockerTest):
    HOSTS = 2
    MANAGERS = 2

    def test_a_list_larger_than_the_buffers_of_the_cluster_port(self):
        """The list has 72 MB. A message between nodes may have 16 MiB, and all buffers 64 MiB."""
        count = 150
        spec = {"Image": "busybox", "Env": [f"V{each}={'x' * 120000}" for each in range(4)]}
        for number in range(count):
            self.api("POST", "/services/create", {
                "Name": f"n{number}", "Mode": {"Replicated": {"Replicas": 0}},
                "TaskTemplate": {"ContainerSpec": spec}})
        for host in self.hosts:
            self.assertEqual(len(self.lab.shoal(host, "service", "ls", "-q").stdout.split()), count)
            self.assertEqual(len(Api(self.sockets[host])("GET", "/services")), count)


if __name__ == "__main__":
    main()
