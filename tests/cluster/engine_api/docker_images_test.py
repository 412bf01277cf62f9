#!/usr/bin/env python3
"""Images, registries and disk usage through the Docker API, and the matching `shoal` commands."""
import base64
import gzip
import io
import json
import os
import pty
import tarfile
import time
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import Api, DockerTest
from lab import SOURCE, run, wait_until
from registry import PASSWORD, USER, Registry, digest_of, docker_archive, tar_of

INVALID, NOT_FOUND = 2, 3


def lines_of(response):
    return [json.loads(line) for line in response.body.splitlines()]


class DockerImages(DockerTest):
    JOIN = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.base = (cls.files / "busybox.tar").read_bytes()
        cls.busybox = cls.api("GET", "/images/busybox/json")["Id"]
        cls.registry = Registry(cls.lab, "h1", cls.addClassCleanup)

    def setUp(self):
        self.addCleanup(self.remove_images)

    def remove_images(self):
        for image in self.api("GET", "/images/json"):
            for name in image["RepoTags"] if image["Id"] == self.busybox else [image["Id"]]:
                if name != "busybox:latest":
                    self.api("DELETE", f"/images/{name}", force=1)

    def shoal(self, *words, **options):
        return self.lab.shoal("h1", *words, **options)

    def archive(self, name, version="1", **settings):
        layers = [self.base, tar_of([("version", version.encode())])]
        return docker_archive(self.files / "image.tar", name, layers, **settings)

    def load(self, name, version="1", **settings):
        """Loads an image that has `version` in the file /version, and returns its ID."""
        self.api("POST", "/images/load", self.archive(name, version, **settings).read_bytes())
        return self.inspect(name)["Id"]

    def inspect(self, name):
        return self.api("GET", f"/images/{name}/json")

    def listed(self, **filters):
        found = self.api("GET", "/images/json", filters={k: [v] for k, v in filters.items()})
        return {image["Id"]: image["RepoTags"] for image in found}

    def version(self, name):
        return self.docker("run", "--rm", "--network=none", name, "cat", "/version").stdout

    def assert_fails(self, status, text, method, route, body=None, **query):
        response = self.api.request(method, route, body, **query)
        self.assertEqual(response.status, status, response.body)
        self.assertIn(text, response.json()["message"])

    def events_since(self, start):
        found = self.api.request("GET", "/events", since=f"{start:.9f}", until=f"{time.time():.9f}",
                                 filters={"type": ["image"]})
        return [event["Action"] for event in lines_of(found)]

    def work_files(self):
        return list(Path(self.lab.env("h1")["LOG"]).parent.glob("containers/incoming/*"))

    def test_an_image_is_listed_once_with_all_its_tags(self):
        app = self.load("app:1", Labels={"tier": "web"}, Shell=["/bin/ash", "-c"])
        self.docker("tag", app[7:19], "team/app")
        self.assertEqual(self.listed(), {app: ["app:1", "team/app:latest"],
                                         self.busybox: ["busybox:latest"]})
        self.assertEqual(self.listed(reference="team/*"), {app: ["team/app:latest"]})
        self.assertEqual(list(self.listed(label="tier=web")), [app])
        self.assertEqual(self.docker("images", "-q", "--no-trunc", "app").stdout, app + "\n")
        image = json.loads(self.docker("inspect", "team/app").stdout)[0]
        self.assertEqual((image["Config"]["Shell"], image["RootFS"]["Layers"][0], image["Os"]),
                         (["/bin/ash", "-c"], digest_of(self.base), "linux"))
        history = self.api("GET", "/images/app:1/history")
        self.assertEqual([step["Id"] for step in history], [app, "<missing>"])
        self.assertEqual(sum(step["Size"] for step in history), image["Size"])
        self.assertEqual(self.api.request("GET", "/images/absent/json").json(),
                         {"message": "No such image: absent:latest"})
        self.assert_fails(400, "invalid filter", "GET", "/images/json", filters={"x": ["y"]})
        self.assert_fails(404, "No such image", "POST", "/images/absent/tag", repo="new")
        for name, text in (("Upper", "invalid reference format"), ("sha256:x", "ambiguous"),
                           (f"app@{app}", "digest reference")):
            self.assert_fails(400, text, "POST", "/images/app:1/tag", repo=name)
        self.assert_fails(501, "skopeo", "GET", "/images/search", term="app")

    def test_shoal_images_filters_and_dates_images_as_docker_does(self):
        old = self.load("app:old", "old", created="2020-01-02T03:04:05Z", Labels={"tier": "web"})
        new = self.load("app:new", "new", created="2021-01-02T03:04:05Z")
        for filters, expected in ((["label=tier=web"], old), (["before=app:new"], old),
                                  (["since=app:old", "reference=app"], new)):
            words = ["images", "-q", "--no-trunc", *(f"--filter={each}" for each in filters)]
            self.assertEqual(self.docker(*words).stdout, expected + "\n", filters)
            self.assertEqual(self.shoal(*words).stdout, expected + "\n", filters)
        listed = self.shoal("images", "--format", "{{.CreatedAt}}", "app:old").stdout
        inspected = self.shoal("image", "inspect", "-f", "{{.Created}}", "app:old").stdout
        self.assertEqual([listed[:19], inspected[:19]], ["2020-01-02T03:04:05"] * 2)
        refused = self.shoal("images", "--filter", "size=1", check=False)
        self.assertEqual(refused.returncode, 2)
        self.assertIn("before, dangling, label, reference, since, until", refused.stderr)

    def test_an_image_survives_its_tag_until_it_is_pruned(self):
        start = time.time()
        old = self.load("app:1", "old", Labels={"keep": "no"})
        new = self.load("app:1", "new")
        self.assertEqual(self.listed(dangling="true"), {old: []})
        self.assertIn("<none>", self.shoal("images", "-f", "dangling=true").stdout)
        self.assertEqual(self.version(old), "old")
        user = self.api("POST", "/containers/create", {"Image": old})["Id"]
        self.assertIsNone(self.api("POST", "/images/prune")["ImagesDeleted"])
        self.api("DELETE", f"/containers/{user}")
        spared = self.api("POST", "/images/prune", filters={"label!": ["keep"]})
        self.assertEqual(spared["SpaceReclaimed"], 0)
        pruned = self.api("POST", "/images/prune")
        # The base layer is shared, so only the image and its own layer are deleted.
        self.assertEqual((pruned["ImagesDeleted"][0], len(pruned["ImagesDeleted"])),
                         ({"Deleted": old}, 2))
        self.assertEqual(pruned["SpaceReclaimed"], len(tar_of([("version", b"old")])))
        self.docker("tag", "busybox", "app:1")
        self.docker("tag", new, "app:2")
        self.assertEqual(self.shoal("images", "-q", "-f", "dangling=true").stdout, "")
        self.docker("rmi", "app:2")
        self.assertEqual(self.events_since(start), ["load", "load", "prune", "prune", "delete",
                                                    "prune", "tag", "tag", "untag", "delete"])

    def test_a_used_image_is_not_deleted(self):
        app = self.load("app:1")
        self.docker("tag", "app:1", "app:2")
        self.assert_fails(409, "multiple repositories", "DELETE", f"/images/{app}")
        self.container("user", "--network=none", "app:1", "sleep", "1000")
        self.assertEqual(self.api("DELETE", "/images/app:2"), [{"Untagged": "app:2"}])
        self.assert_fails(409, "must force", "DELETE", "/images/app:1")
        self.assertEqual(self.api("DELETE", "/images/app:1", force=1), [{"Untagged": "app:1"}])
        self.assert_fails(409, "cannot be forced", "DELETE", f"/images/{app}", force=1)
        self.docker("stop", "-t0", "user")
        self.assert_fails(409, "stopped container", "DELETE", f"/images/{app}")
        self.assertIn({"Deleted": app}, self.api("DELETE", f"/images/{app[7:19]}", force=1))
        self.docker("start", "user")
        self.assertEqual(self.docker("exec", "user", "cat", "/version").stdout, "1")

    def test_import(self):
        imported = self.docker("import", "-m", "why", "-c", "ENV A b", "-c", "USER web",
                               self.files / "busybox.tar", "base:2").stdout.strip()
        image = self.inspect("base:2")
        self.assertEqual((image["Id"], image["Comment"], image["Config"]["User"]),
                         (imported, "why", "web"))
        self.assertIn("A=b", image["Config"]["Env"])
        layer = gzip.compress(tar_of([("file", b"x")]))
        unnamed = self.api("POST", "/images/create", layer, fromSrc="-", platform="arm64")["status"]
        image = self.inspect(unnamed)
        self.assertEqual((image["RepoTags"], image["Architecture"]), ([], "arm64"))
        self.assertEqual(list(self.listed(since="base:2")), [unnamed])
        self.assert_fails(400, "not a valid change", "POST", "/images/create", layer, fromSrc="-",
                          changes="RUN make")
        self.assert_fails(400, "curl", "POST", "/images/create", fromSrc="http://127.0.0.1:1/x")

    def test_save_and_load(self):
        one, two = self.load("app:1"), self.load("app:2", "2")
        saved = self.api.request("GET", "/images/get", names=["app", "app:1"]).body
        with tarfile.open(fileobj=io.BytesIO(saved)) as tar:
            names = tar.getnames()
            index = json.load(tar.extractfile("manifest.json"))
        self.assertEqual([image["RepoTags"] for image in index], [["app:1"], ["app:2"]])
        self.assertEqual(names.count("blobs/sha256/" + digest_of(self.base)[7:]), 1)
        self.docker("save", "-o", self.files / "unnamed.tar", two)
        for transport in ("docker-archive", "oci-archive"):
            config = run("skopeo", "inspect", "--config", "--raw",
                         f"{transport}:{self.files}/unnamed.tar").stdout
            self.assertEqual(digest_of(config.encode()), two)
        self.docker("rmi", "app:1", "app:2")
        self.assertEqual(self.docker("load", "-q", "-i", self.files / "unnamed.tar").stdout,
                         f"Loaded image ID: {two}\n")
        loaded = self.api.request("POST", "/images/load", gzip.compress(saved, 1))
        self.assertEqual(lines_of(loaded), [{"stream": f"Loaded image: app:{n}\n"} for n in "12"])
        self.assertEqual(self.listed(reference="app"), {one: ["app:1"], two: ["app:2"]})
        self.assertEqual(self.version("app:2"), "2")
        self.assert_fails(404, "No such image", "GET", "/images/get", names=["app", "absent"])
        self.assertIn("damaged", self.api("POST", "/images/load", saved[:100_000])["error"])

    def test_a_save_outlives_its_image_and_ends_with_its_client(self):
        self.load("big:1", "x" * (8 << 20))
        with self.api.open("GET", "/images/big:1/get"):
            self.assertEqual(len(self.work_files()), 1)
        wait_until(lambda: not self.work_files(), "the abandoned save has ended")
        with self.api.open("GET", "/images/big:1/get") as response:
            self.api("DELETE", "/images/big:1")
            saved = response.read()
        self.assertEqual(self.api("POST", "/images/load", saved),
                         {"stream": "Loaded image: big:1\n"})

    def test_push_and_pull(self):
        start = time.time()
        repository = f"{self.registry.address}/team/app"
        one = self.load(f"{repository}:1", Healthcheck={"Test": ["CMD", "true"]})
        two = self.load(f"{repository}:2", "2")
        pushed = lines_of(self.api.request("POST", f"/images/{repository}/push"))
        first, second = [line["aux"] for line in pushed if "aux" in line]
        remote = self.api("GET", f"/distribution/{repository}:1/json")
        self.assertEqual(first, {"Tag": "1", "Digest": remote["Descriptor"]["digest"],
                                 "Size": remote["Descriptor"]["size"]})
        self.assertEqual(remote["Platforms"], [{"architecture": "amd64", "os": "linux"}])
        self.assertEqual(self.inspect(two)["RepoDigests"], [f"{repository}@{second['Digest']}"])
        self.docker("rmi", one, two)
        pulled = self.docker("pull", f"{repository}:1").stdout
        for text in ("1: Pulling from team/app", "Pull complete", f"Digest: {first['Digest']}",
                     f"Status: Downloaded newer image for {repository}:1"):
            self.assertIn(text, pulled)
        self.assertEqual(self.version(f"{repository}@{second['Digest']}"), "2")
        self.docker("pull", "--all-tags", repository)
        self.assertEqual(self.listed(reference=repository),
                         {one: [f"{repository}:1"], two: [f"{repository}:2"]})
        actions = self.events_since(start)
        self.assertEqual((actions.count("push"), actions.count("pull")), (2, 4))
        self.assert_fails(404, f"manifest for {repository}:3 not found", "POST", "/images/create",
                          fromImage=repository, tag="3")
        self.assertIn("tag does not exist",
                      self.docker("push", f"{repository}:3", check=False).stderr)

    def test_a_pull_takes_the_requested_platform(self):
        for architecture in ("amd64", "s390x"):
            source = self.archive("x:1", architecture, architecture=architecture)
            self.registry.push(f"docker-archive:{source}", f"multi:{architecture}")
        name = self.registry.push_list("multi:1", {"amd64": "multi:amd64", "s390x": "multi:s390x"})
        self.docker("pull", "--platform", "linux/s390x", name)
        self.assertEqual(self.inspect(name)["Architecture"], "s390x")
        self.assert_fails(404, "no matching manifest for linux/arm64", "POST", "/images/create",
                          fromImage=name, platform="linux/arm64")
        self.assert_fails(404, "does not match the specified platform", "POST", "/images/create",
                          fromImage=name, tag="amd64", platform="s390x")
        self.assert_fails(400, "unknown operating system", "POST", "/images/create",
                          fromImage=name, platform="foobar")

    def test_a_platform_selects_what_is_inspected_saved_loaded_and_pushed(self):
        name = f"{self.registry.address}/foreign:1"
        self.load(name, architecture="s390x")
        api = Api(self.sockets["h1"], "1.49")
        right, wrong = (json.dumps({"os": "linux", "architecture": each})
                        for each in ("s390x", "riscv64"))
        for route in (f"/images/{name}/{end}" for end in ("json", "history", "get")):
            self.assertEqual([api.request("GET", route, platform=each).status
                              for each in (right, wrong, "linux/s390x", '{"os": "linux"}')],
                             [200, 404, 400, 400], route)
            self.assertEqual(self.api.request("GET", route, platform=wrong).status, 200)
        for platform, text in ((wrong, b"does not match the specified"), (right, b"digest")):
            self.assertIn(text, api.request("POST", f"/images/{name}/push", platform=platform).body)
        both = api.request("GET", "/images/get", names=[name, "busybox"]).body
        self.api("DELETE", f"/images/{name}")
        for platform, text in ((wrong, "does not provide the specified"), (right, name)):
            line, = lines_of(api.request("POST", "/images/load", both, platform=platform))
            self.assertIn(text, line.get("stream") or line["error"])

    def test_a_pull_stops_when_its_client_leaves(self):
        name = self.registry.push(f"docker-archive:{self.archive('x:1')}", "held:1")
        proxy = self.lab.start("h1", "python3", "-B",
                               SOURCE / "tests/cluster/programs/registry_proxy.py",
                               self.files)
        self.addCleanup(proxy.communicate)
        self.addCleanup(proxy.terminate)
        wait_until(lambda: self.lab.on("h1", "curl", "-sf", "127.0.0.1:5001/v2/"), "the proxy runs")
        (self.files / "hold").touch()
        self.addCleanup((self.files / "hold").unlink)
        with self.api.open("POST", "/images/create", fromImage=name.replace(":5000", ":5001")):
            wait_until((self.files / "held").exists, "the download has begun")
        wait_until(lambda: not self.work_files(), "the pull has ended")
        self.assertEqual(list(self.listed()), [self.busybox])

    def test_credentials(self):
        private = Registry(self.lab, "h1", self.addCleanup, port=5002, password=True)
        name = f"{private.address}/app:1"
        app = self.load(name)
        login = {"username": USER, "password": "wrong", "serveraddress": private.address}
        self.assert_fails(500, "unauthorized", "POST", "/auth", login)
        self.assertIn("`docker login", self.docker("push", name, check=False).stderr)
        self.docker("login", "-u", USER, "--password-stdin", private.address, input=PASSWORD)
        self.addCleanup(self.docker, "logout", private.address)
        self.assertIn("1: digest: sha256:", self.docker("push", name).stdout)
        self.shoal("tag", name, f"{private.address}/app:2")
        pushed = self.lab.on("h1", "env", f"DOCKER_CONFIG={self.files}/docker-config", "shoal",
                             "image", "push", "-q", f"{private.address}/app:2")
        self.assertEqual(pushed.stdout, f"{private.address}/app:2\n")
        self.docker("rmi", "-f", app)
        self.assert_fails(500, "needs credentials", "POST", "/images/create", fromImage=name)
        self.assert_fails(401, "needs credentials", "GET", f"/distribution/{name}/json")
        header = base64.urlsafe_b64encode(json.dumps({**login, "password": PASSWORD}).encode())
        self.api.request("POST", "/images/create", headers={"X-Registry-Auth": header},
                         fromImage=name, tag="2")
        self.assertEqual(self.inspect(f"{private.address}/app:2")["Id"], app)
        self.assertNotIn(PASSWORD, self.lab.log("h1", 1000))

    def test_disk_usage_and_shoal_prunes(self):
        app = self.load("app:1", Labels={"old": "1"})
        self.addCleanup(self.docker, "volume", "rm", "data")
        self.docker("volume", "create", "--label", "old=1", "data")
        self.docker("network", "create", "--label", "old=1", "spare")
        self.docker("run", "--name=writer", "--network=none", "-v", "data:/data", "-v", "/scratch",
                    "app:1", "sh", "-c", "seq 1000 | tee /file >/data/a; ln /data/a /data/b")
        usage = self.api("GET", "/system/df")
        images = {image["Id"]: image for image in usage["Images"]}
        self.assertEqual((images[app]["Containers"], images[app]["SharedSize"]),
                         (1, len(self.base)))
        self.assertEqual(usage["LayersSize"], images[app]["Size"])
        self.assertGreaterEqual(usage["Containers"][0]["SizeRw"], 3893)
        volumes = {volume["Name"]: volume["UsageData"] for volume in usage["Volumes"]}
        self.assertEqual(volumes["data"], {"RefCount": 1, "Size": 3893})
        self.assertIsNone(self.api("GET", "/system/df", type="volume")["Images"])
        self.assert_fails(400, "unknown object type", "GET", "/system/df", type="x")
        row = ("system", "df", "--format", "{{.Type}} {{.TotalCount}} {{.Active}}")
        expected = ["Images 2 1", "Containers 1 0", "Local Volumes 2 2"]
        self.assertEqual(self.shoal(*row).stdout.splitlines(), expected)
        self.assertEqual(self.docker(*row).stdout.splitlines()[:3], expected)
        self.assertRegex(self.shoal("system", "df", "-v").stdout, r"\ndata +1 +3.89kB")

        for kind in ("container", "image", "system"):
            self.assertIn("Are you sure", self.shoal(kind, "prune").stderr)
        refused = self.shoal("system", "prune", "-f", "--filter", "name=x", check=False)
        self.assertEqual(refused.returncode, INVALID)
        self.assertEqual(self.shoal("container", "prune", "-f", "--filter", "until=1h").stdout,
                         "Total reclaimed space: 0B\n")
        self.assertEqual(self.shoal(*row).stdout.splitlines(), expected)
        pruned = self.shoal("system", "prune", "-f", "--volumes").stdout
        for text in (usage["Containers"][0]["Id"], "Deleted Networks:\nspare", "Deleted Volumes:"):
            self.assertIn(text, pruned)
        self.assertEqual(self.docker("volume", "ls", "-q").stdout, "data\n")
        self.assertIn(f"untagged: app:1\ndeleted: {app}\n",
                      self.shoal("image", "prune", "-af", "--filter", "label=old").stdout)
        self.assertEqual(list(self.listed()), [self.busybox])

    def test_shoal_save_never_leaves_half_a_file(self):
        directory = self.files / "saved"
        directory.mkdir()
        file = directory / "image.tar"
        self.shoal("image", "save", "-o", file, "busybox")
        saved = file.read_bytes()
        self.assertEqual(saved, self.api.request("GET", "/images/busybox/get").body)
        self.assertEqual(self.shoal("save", "-o", file, "absent", check=False).returncode,
                         NOT_FOUND)
        limited = 'trap "" XFSZ; ulimit -f 100; shoal save -o $0 busybox'
        full = self.lab.on("h1", "sh", "-c", limited, file, check=False)
        self.assertIn("File too large", full.stderr)
        self.assertEqual((list(directory.iterdir()), file.read_bytes() == saved), ([file], True))
        ends = pty.openpty()
        for end in ends:
            self.addCleanup(os.close, end)
        refused = self.lab.on("h1", "sh", "-c", "shoal save busybox >$0", os.ttyname(ends[1]),
                              check=False)
        self.assertIn("refusing to save to a terminal", refused.stderr)


if __name__ == "__main__":
    main()
