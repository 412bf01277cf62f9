"""`shoal pull` against real registries on the lab's host."""
import json
import os
import shutil
from pathlib import Path

from containers import main
from images import ImagesTest
from lab import SOURCE, wait_until
from registry import PASSWORD, USER, Registry, docker_archive, tar_of

NOT_FOUND, UNAUTHENTICATED, FORBIDDEN, UNAVAILABLE = 3, 6, 7, 9
# Calls PullImage as a client of the API does. Its fields are name = 1 and auth = 60.
PULL_WITH_AUTH = """
import grpc, sys
def field(tag, data): return tag + bytes([len(data)]) + data
name, user, password, server = (word.encode() for word in open(sys.argv[1]).read().split(" "))
auth = field(b"\\x0a", user) + field(b"\\x12", password) + field(b"\\x22", server)
channel = grpc.insecure_channel("unix:/run/shoal/shoal.sock")
channel.unary_unary("/shoal.containers.Containers/PullImage")(
    field(b"\\x0a", name) + field(b"\\xe2\\x03", auth), timeout=60)
"""


class PullImagesTest(ImagesTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.address = cls.lab.env("h1")["ADDRESS"]
        cls.registry = Registry(cls.lab, "h1", cls.addClassCleanup)
        proxy = cls.lab.start("h1", "python3", "-B", SOURCE / "tests/cluster/registry_proxy.py",
                              cls.files)
        cls.addClassCleanup(proxy.communicate)
        cls.addClassCleanup(proxy.terminate)
        wait_until(lambda: cls.lab.on("h1", "curl", "-sf", "127.0.0.1:5001/v2/"), "the proxy runs")
        # The host gets its own policy and certificates.
        cls.etc = cls.files / "containers"
        shutil.copytree("/etc/containers", cls.etc)
        cls.lab.on("h1", "mount", "--bind", cls.etc, "/etc/containers")

    def push(self, name, version="1", registry=None, **settings):
        source = f"docker-archive:{self.archive('x:1', version, **settings)}"
        return (registry or self.registry).push(source, name)

    def assert_refused(self, name, code, message):
        refused = self.shoal("pull", name, check=False)
        self.assertIn(message, refused.stderr)
        self.assertEqual(refused.returncode, code)

    def configure(self, settings):
        """Restarts the daemon with a daemon.json, until the end of the test."""
        (self.files / "daemon.json").write_text(json.dumps(settings))
        self.addCleanup(self.lab, "restart", "h1")
        self.lab.environment["SHOAL_LAB_CONFIG"] = str(self.files / "daemon.json")
        try:
            self.lab("restart", "h1")
        finally:
            del self.lab.environment["SHOAL_LAB_CONFIG"]

    def start_held_pull(self, name):
        """Starts a pull that the proxy holds in the middle of a layer, until `hold` is removed."""
        (self.files / "held").unlink(missing_ok=True)
        (self.files / "hold").touch()
        self.addCleanup((self.files / "hold").unlink, missing_ok=True)
        pull = self.start("pull", name.replace(":5000", ":5001"))
        wait_until((self.files / "held").exists, "the download has begun")
        return pull

    def downloads(self):
        """Returns the command lines of the host's skopeo processes."""
        directory = Path(self.lab.env("h1")["LOG"]).parent
        return self.lab.on("h1", "pgrep", "-af", f"^skopeo .*{directory}/", check=False).stdout

    def test_only_missing_layers_are_fetched(self):
        one, two = self.push("app:1"), self.push("app:2", "2")
        first = self.shoal("pull", one).stdout
        self.assertEqual((first.count("Pulling fs layer"), first.count("Pull complete")), (2, 2))
        before = self.registry.blob_bytes_sent()
        self.assertGreater(before, 100_000)
        self.assertIn("Image is up to date", self.shoal("pull", one).stdout)
        second = self.shoal("pull", two).stdout
        self.assertEqual((second.count("Already exists"), second.count("Pull complete")), (1, 1))
        self.assertEqual(self.version(two), "2")
        self.assertLess(self.registry.blob_bytes_sent() - before, 10_000)

    def test_an_image_has_all_its_blobs_even_if_it_shares_a_snapshot(self):
        # The same base layer has one digest in an archive and another in the registry.
        name = self.push("app:2", "2")
        self.shoal("load", "-i", self.archive("loaded:1"))
        self.assertEqual(self.shoal("pull", "-q", name).stdout, name + "\n")
        self.shoal("rmi", "loaded:1")
        self.shoal("load", "-i", self.archive("loaded:1"))
        self.assertEqual([" complete (3/3)" in row for row in self.ctr("images", "check")],
                         [True, True])

    def test_a_broken_connection_is_retried(self):
        name = self.push("app:1").replace(":5000", ":5001")
        (self.files / "cut").touch()
        self.assertIn("Retrying", self.shoal("pull", name).stdout)
        self.assertEqual(self.version(name), "1")

    def test_an_image_is_known_by_the_digest_of_its_list(self):
        self.push("multi:here", "here")
        foreign = self.push("multi:there", "there", architecture="s390x")
        name = self.registry.push_list("multi:1", {"s390x": "multi:there", "amd64": "multi:here"})
        digest = self.registry.digest("multi:1")
        self.assertIn(f"Digest: {digest}\n", self.shoal("pull", name).stdout)
        self.assertEqual(self.images(), {name: digest})
        pinned = [f"{name}@{digest}", name.removesuffix(":1") + "@" + digest]
        self.assertEqual(list(map(self.version, pinned)), ["here", "here"])
        self.assertIn("No such image", self.shoal("rmi", f"other@{digest}", check=False).stderr)
        self.shoal("pull", self.push("multi:1", "newer"))
        self.shoal("pull", pinned[0])
        self.assertEqual(list(map(self.version, [name, *pinned])), ["newer", "here", "here"])
        self.assert_refused(self.registry.push_list("multi:2", {"s390x": "multi:there"}), NOT_FOUND,
                            "no matching manifest for linux/amd64")
        self.assertIn("platform (linux/s390x) does not match", self.shoal("pull", foreign).stderr)

    def test_errors_name_their_cause_and_credentials_stay_secret(self):
        private = Registry(self.lab, "h1", self.addCleanup, port=5002, password=True)
        name = self.push("app:1", registry=private)
        self.assert_refused("127.0.0.1:5000/absent:1", NOT_FOUND,
                            "not found in registry 127.0.0.1:5000 (reading manifest")
        self.assert_refused("127.0.0.1:5009/app:1", UNAVAILABLE, "unreachable")
        self.assert_refused(name, UNAUTHENTICATED, "authentication required")

        def pull(password, server):
            (self.files / "request").write_text(f"{name} {USER} {password} {server}")
            return self.lab.on("h1", "/usr/bin/python3", "-c", PULL_WITH_AUTH,
                               self.files / "request", check=False).stderr

        self.assertIn("rejected the credentials", pull("wrong", ""))
        self.assertIn("needs credentials", pull(PASSWORD, "another.example"))
        self.assertEqual(pull(PASSWORD, f"https://{private.address}/v2/"), "")
        self.assertEqual(self.version(name), "1")
        self.assertNotIn(PASSWORD, self.lab.log("h1", 1000) + str(self.ctr("images", "ls")))

    def test_a_private_ca_is_trusted(self):
        private = Registry(self.lab, "h1", self.addCleanup, ip=self.address, port=5003, tls=True)
        name = self.push("app:1", registry=private)
        self.assert_refused(name, UNAVAILABLE, f"/etc/docker/certs.d/{private.address}/ca.crt")
        (self.etc / "certs.d" / private.address).mkdir(parents=True)
        shutil.copy(private.certificate, self.etc / "certs.d" / private.address)
        self.shoal("pull", name)

    def test_insecure_registries_and_mirrors(self):
        plain = Registry(self.lab, "h1", self.addCleanup, ip=self.address, port=5004)
        name = self.push("app:1", registry=plain)
        self.assert_refused(name, UNAVAILABLE, "insecure-registries")
        self.push("library/mirrored:1", "mirrored")
        self.configure({"insecure-registries": [f"{self.address}/32"],
                        "registry-mirrors": ["http://127.0.0.1:5009", self.registry.url]})
        self.shoal("pull", name)
        # The lab has no route to Docker Hub.
        self.shoal("pull", "mirrored:1")
        self.assertEqual(self.version("mirrored:1"), "mirrored")

    def test_the_hosts_policy_is_enforced(self):
        allowed, other = self.push("app:1"), self.push("app:2", "2")
        policy = self.etc / "policy.json"
        self.addCleanup(policy.write_text, policy.read_text())
        policy.write_text(json.dumps({
            "default": [{"type": "reject"}],
            "transports": {"docker": {allowed: [{"type": "insecureAcceptAnything"}]}}}))
        self.shoal("pull", allowed)
        self.assert_refused(other, FORBIDDEN, "policy")
        self.assertIn("policy", self.shoal("load", "-i", self.archive("x:1"), check=False).stderr)
        policy.unlink()
        self.shoal("pull", other)

    def push_large(self):
        """Pushes an image whose second layer is large enough for the proxy to hold it."""
        layers = [self.base, tar_of([("version", b"large"), ("noise", os.urandom(200_000))])]
        archive = docker_archive(self.files / "large.tar", "x:1", layers)
        return self.registry.push(f"docker-archive:{archive}", "app:large")

    def test_a_reused_layer_survives_the_removal_of_its_image(self):
        self.shoal("load", "-i", self.archive("old:1"))
        pull = self.start_held_pull(self.push_large())
        self.shoal("rmi", "old:1")
        (self.files / "hold").unlink()
        self.assertEqual(pull.wait(timeout=60), 0)
        self.assertEqual(self.version("127.0.0.1:5001/app:large"), "large")

    def test_a_pull_ends_with_its_client(self):
        pull = self.start_held_pull(self.push("app:1"))
        self.assertTrue(self.downloads())
        pull.kill()
        wait_until(lambda: not (self.downloads() or self.work_files() or self.ctr("leases", "ls")),
                   "the pull is gone")

    def test_a_start_removes_what_a_killed_daemon_left(self):
        self.shoal("load", "-i", self.archive("old:1"))
        self.start_held_pull(self.push_large())
        self.shoal("rmi", "old:1")
        self.lab("kill", "h1")
        left = [self.work_files(), self.ctr("leases", "ls"), self.ctr("snapshots", "ls")]
        self.lab("start", "h1")
        self.assertTrue(all(left), left)
        wait_until(lambda: not (self.downloads() or self.work_files() or self.ctr("leases", "ls") or
                                self.ctr("snapshots", "ls")), "the leftovers are gone")


if __name__ == "__main__":
    main()
