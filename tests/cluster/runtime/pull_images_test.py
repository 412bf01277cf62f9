"""`shoal pull` against real registries on the lab's host."""
import json
import os
import re
import shutil
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import Api
from images import ImagesTest
from lab import SOURCE, run, slow, wait_until
from registry import PASSWORD, USER, Registry, docker_archive, tar_of

# Behaves as Ubuntu 22.04's skopeo 1.4 does towards the flag that came with version 1.6.
OLD_SKOPEO = """#!/bin/sh
case "$*" in *--preserve-digests*) echo "unknown flag: --preserve-digests" >&2; exit 1 ;; esac
exec {} "$@"
"""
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


class RegistryTest(ImagesTest):
    """The host has a registry on port 5000, and registry_proxy.py on port 5001."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.address = cls.lab.env("h1")["ADDRESS"]
        cls.registry = Registry(cls.lab, "h1", cls.addClassCleanup)
        proxy = cls.lab.start("h1", "python3", "-B",
                              SOURCE / "tests/cluster/programs/registry_proxy.py",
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
        # skopeo 1.2 begins its complaints with this word.
        self.assertIn(message, refused.stderr.replace("(Error reading", "(reading"))
        self.assertEqual(refused.returncode, code)

    def assert_curl_downloaded(self, registry):
        """A pull would also succeed through skopeo, but with more metered requests."""
        def agents():
            log = (registry.directory / "log").read_text()
            return re.findall(r'"GET \S+/blobs/\S+ HTTP/[\d.]+" 200 \d+ "" "(\w+)', log)[-1:]
        wait_until(lambda: agents() == ["curl"], "the registry has logged a download by curl")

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
        """Returns the command lines of the host's curl and skopeo processes."""
        directory = Path(self.lab.env("h1")["LOG"]).parent
        search = f"pgrep --ns $$ --nslist net -af '^curl --disable|^skopeo .*{directory}/'"
        return self.lab.on("h1", "sh", "-c", search, check=False).stdout

    def steer(self, name, content=""):
        """Creates a file that steers the proxy, until the end of the test."""
        (self.files / name).write_text(content)
        self.addCleanup((self.files / name).unlink, missing_ok=True)

    def metered(self, action, *arguments):
        """Returns how many manifests the action fetched through the proxy."""
        (self.files / "requests").write_text("")
        action(*arguments)
        return sum(line.startswith("GET") and "/manifests/" in line
                   for line in (self.files / "requests").read_text().splitlines())

    def push_list(self, repository):
        """Returns the name, at the proxy, of an image for two platforms."""
        self.push(f"{repository}:here", f"{repository} here")
        self.push(f"{repository}:there", f"{repository} there", architecture="s390x")
        name = self.registry.push_list(f"{repository}:1", {"s390x": f"{repository}:there",
                                                           "amd64": f"{repository}:here"})
        return name.replace(":5000", ":5001")


class PullImagesTest(RegistryTest):
    def test_a_pull_fetches_each_manifest_once_and_none_of_a_current_image(self):
        self.steer("tokens")
        name, api = self.push_list("metered"), Api(self.lab.env("h1")["DOCKER_SOCKET"])
        resolve = (api, "GET", f"/distribution/{name}/json")
        self.assertEqual([self.metered(*resolve), self.metered(*resolve),
                          self.metered(self.shoal, "pull", name)], [1, 0, 1])
        self.lab("restart", "h1")
        self.steer("spent")
        self.assertEqual(self.metered(self.shoal, "pull", name), 0)
        self.assertEqual(self.version(name), "metered here")
        (self.files / "spent").unlink()
        api.request("POST", "/images/create", fromImage=name, platform="linux/s390x")
        self.assertEqual(api("GET", f"/images/{name}/json")["Architecture"], "s390x")
        self.shoal("pull", name)
        self.assertEqual(self.version(name), "metered here")
        self.push("metered:1", "newer")
        self.assertEqual(self.metered(self.shoal, "pull", name), 1)
        self.assertEqual(self.version(name), "newer")

    def test_a_used_up_quota_is_reported_after_one_request(self):
        name = self.push("app:1", "never sent").replace(":5000", ":5001")
        self.steer("spent")
        refusal = (self.assert_refused, name, UNAVAILABLE)
        self.assertEqual(self.metered(*refusal, "toomanyrequests: the quota is used up"), 1)
        self.steer("no-head")
        self.assertEqual(self.metered(*refusal, "toomanyrequests"), 1)

    @slow
    def test_a_damaged_layer_is_refused(self):
        name = self.push("app:1").replace(":5000", ":5001")
        self.steer("damage")
        self.assertIn("sent a damaged image", self.shoal("pull", name, check=False).stderr)
        self.assertEqual(self.images(), {})

    def test_an_old_skopeo_keeps_the_digests_of_both_formats(self):
        program, old = shutil.which("skopeo"), self.files / "old"
        old.mkdir()
        shutil.copy(program, old / "skopeo")
        (old / "wrapper").write_text(OLD_SKOPEO.format(old / "skopeo"))
        (old / "wrapper").chmod(0o755)
        run("skopeo", "--insecure-policy", "copy", f"docker-archive:{self.archive('x:1', 'oci')}",
            f"oci:{old}/layout")
        names = {"oci": self.registry.push(f"oci:{old}/layout", "app:oci"),
                 "old here": self.push_list("old")}
        self.lab.on("h1", "mount", "--bind", old / "wrapper", program)
        self.addCleanup(self.lab.on, "h1", "umount", "--lazy", program)
        self.steer("no-head")  # This leaves the whole pull to skopeo.
        for version, name in names.items():
            self.shoal("pull", name.replace(":5000", ":5001"))
            self.assertEqual(self.version(name.replace(":5000", ":5001")), version)

    def test_the_hosts_registries_conf_is_obeyed(self):
        name = self.push("app:1")
        self.shoal("pull", name)
        conf = self.etc / "registries.conf.d/blocked.conf"
        self.addCleanup(conf.unlink)
        conf.write_text('[[registry]]\nlocation = "127.0.0.1:5000"\nblocked = true\n')
        self.assert_refused(name, FORBIDDEN, "forbids this image")

    @slow
    def test_a_login_gets_a_token(self):
        self.steer("tokens", f"{USER}:{PASSWORD}")
        name = self.push("app:1", "for a token").replace(":5000", ":5001")
        self.assert_refused(name, UNAUTHENTICATED, "authentication required")
        (self.files / "request").write_text(f"{name} {USER} {PASSWORD} ")
        self.assertEqual(self.metered(self.lab.on, "h1", "/usr/bin/python3", "-c", PULL_WITH_AUTH,
                                      self.files / "request"), 1)

    @slow
    def test_a_login_that_root_has_stored_is_used(self):
        private = Registry(self.lab, "h1", self.addCleanup, port=5002, password=True)
        name = self.push("app:1", "private", registry=private)
        (self.files / "auth.json").write_text(private.docker_config())
        stored = "/run/containers/0/auth.json"  # The host has its own /run.
        self.lab.on("h1", "install", "-D", self.files / "auth.json", stored)
        self.addCleanup(self.lab.on, "h1", "rm", stored)
        self.shoal("pull", name)
        self.assertEqual(self.version(name), "private")

    @slow
    def test_requests_use_the_daemons_proxy(self):
        # The lab has no route to this address, so only the proxy can answer for it.
        name = self.push("app:1", "proxied").replace("127.0.0.1", "192.0.2.1")
        proxy = "http://127.0.0.1:5001"
        self.configure({"insecure-registries": ["192.0.2.1:5000"],
                        "proxies": {"http-proxy": proxy, "https-proxy": proxy}})
        self.assertEqual([self.metered(self.shoal, "pull", name) for _ in range(2)], [1, 0])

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
        self.steer("range", "503")
        self.assertIn("Retrying", self.shoal("pull", name).stdout)
        self.assertEqual(self.version(name), "1")

    def test_a_layer_continues_where_it_was_cut(self):
        name = self.push("app:1").replace(":5000", ":5001")
        self.steer("short")
        self.steer("tokens")  # The bodies of challenges and redirects must not enter the layer.
        self.assertNotIn("Retrying", self.shoal("pull", name).stdout)
        self.assertEqual(self.version(name), "1")

    def test_a_layer_starts_over_if_the_registry_ignores_ranges(self):
        name = self.push("app:1").replace(":5000", ":5001")
        (self.files / "cut").touch()
        self.steer("range", "200")
        self.assertNotIn("Retrying", self.shoal("pull", name).stdout)
        self.assertEqual(self.version(name), "1")

    def test_a_layer_waits_only_for_a_short_retry_after(self):
        name = self.push("app:1").replace(":5000", ":5001")
        self.steer("busy")
        for delays in ("3600", "-1", "soon", "0\n0\n0\n0"):
            (self.files / "busy").write_text(delays)
            self.assert_refused(name, UNAVAILABLE, "limits the rate of requests")
        (self.files / "busy").write_text("1\n0")
        self.shoal("pull", name)
        self.assertEqual(self.version(name), "1")

    def test_a_container_inherits_the_start_interval_of_its_image(self):
        check = {"Test": ["CMD", "true"], "StartPeriod": 10**10, "StartInterval": 5 * 10**8}
        name = self.push("app:1", Healthcheck=check)
        self.shoal("create", "--name", "checked", "--network", "none", name)
        self.addCleanup(self.shoal, "rm", "checked")
        api = Api(self.lab.env("h1")["DOCKER_SOCKET"], "1.44")
        for route in (f"/images/{name}/json", "/containers/checked/json"):
            self.assertEqual(api("GET", route)["Config"]["Healthcheck"].get("StartInterval"),
                             check["StartInterval"], route)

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
        self.assert_curl_downloaded(private)
        self.assertNotIn(PASSWORD, self.lab.log("h1", 1000) + str(self.ctr("images", "ls")))

    def test_a_private_ca_is_trusted(self):
        private = Registry(self.lab, "h1", self.addCleanup, ip=self.address, port=5003, tls=True)
        name = self.push("app:1", registry=private)
        self.assert_refused(name, UNAVAILABLE, f"/etc/docker/certs.d/{private.address}/ca.crt")
        (self.etc / "certs.d" / private.address).mkdir(parents=True)
        shutil.copy(private.certificate, self.etc / "certs.d" / private.address)
        self.shoal("pull", name)
        self.assert_curl_downloaded(private)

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
        self.assert_curl_downloaded(plain)
        self.assertIn('"HEAD /v2/library/mirrored/', (self.registry.directory / "log").read_text())

    @slow
    def test_a_silent_mirror_is_skipped_and_remembered(self):
        self.lab.on("h1", "nft", "table ip wall { chain in { type filter hook input priority 0; "
                    "tcp dport 5009 counter drop; }; }")
        self.addCleanup(self.lab.on, "h1", "nft", "delete table ip wall")
        self.configure({"registry-mirrors": ["http://127.0.0.1:5009", self.registry.url]})
        attempts = []
        for name in ("first", "second"):
            self.push(f"library/{name}:1", name)
        for name in ("first", "second"):
            self.shoal("pull", f"{name}:1")
            attempts.append(self.lab.on("h1", "nft", "list table ip wall").stdout)
        self.assertEqual(self.version("second:1"), "second")
        self.assertEqual(attempts[0], attempts[1])

    def test_the_hosts_policy_is_enforced(self):
        allowed, other = self.push("app:1"), self.push("app:2", "2")
        policy = self.etc / "policy.json"
        self.addCleanup(policy.write_text, policy.read_text())
        policy.write_text(json.dumps({
            "default": [{"type": "reject"}],
            "transports": {"docker": {allowed: [{"type": "insecureAcceptAnything"}]}}}))
        self.shoal("pull", allowed)
        self.assert_refused(other, FORBIDDEN, "policy")
        self.assert_refused(self.push("app:same"), FORBIDDEN, "policy")  # The host has its layers.
        self.assertIn("policy", self.shoal("load", "-i", self.archive("x:1"), check=False).stderr)
        policy.unlink()
        self.shoal("pull", other)

    @slow
    def test_a_required_signature_is_checked_on_every_pull(self):
        home, store = self.files / "gnupg", self.files / "signatures"
        home.mkdir(mode=0o700)
        gpg = ("gpg", "--homedir", home, "--batch")
        self.addCleanup(run, "gpgconf", "--homedir", home, "--kill", "gpg-agent")
        run(*gpg, "--passphrase", "", "--quick-generate-key", "signer@shoal.invalid", "rsa2048")
        run(*gpg, "--output", home / "key", "--export")
        lookaside = self.etc / "registries.d/test.yaml"
        lookaside.parent.mkdir(exist_ok=True)
        self.addCleanup(lookaside.unlink)
        lookaside.write_text(f"docker: {{'127.0.0.1:5000': {{sigstore: 'file://{store}'}}}}\n")
        name = self.push_list("signed").replace(":5001", ":5000")
        self.lab.on("h1", "env", f"GNUPGHOME={home}", "skopeo", "--insecure-policy", "copy",
                    "--all", "--sign-by", "signer@shoal.invalid", "--src-tls-verify=false",
                    "--dest-tls-verify=false", f"docker://{name}", f"docker://{name}")
        policy = self.etc / "policy.json"
        self.addCleanup(policy.write_text, policy.read_text())
        policy.write_text(json.dumps({"default": [
            {"type": "signedBy", "keyType": "GPGKeys", "keyPath": str(home / "key")}]}))
        self.shoal("pull", name)
        self.assertEqual(self.version(name), "signed here")
        shutil.rmtree(store)
        self.assert_refused(name, FORBIDDEN, "policy")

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
