"""Registries whose tags move, that restart, or that name other hosts."""
import base64
import contextlib
import json
import re
import shutil
import time

import search_path  # noqa: F401
from containers import main
from docker_api import Api
from lab import slow, wait_until
from pull_images_test import RegistryTest
from registry import PASSWORD, USER, Registry

PROXY = "127.0.0.1:5001"
LOGIN = {"X-Registry-Auth": base64.urlsafe_b64encode(
    json.dumps({"username": USER, "password": PASSWORD}).encode())}


class Registries(RegistryTest):
    def setUp(self):
        super().setUp()
        self.api = Api(self.lab.env("h1")["DOCKER_SOCKET"])
        self.steer("logins")

    def upload(self, name):
        """Pushes a new image with the login, and returns the output."""
        self.shoal("load", "-i", self.archive(f"{name}:1", name))
        return self.api.request("POST", f"/images/{name}/push", None, LOGIN, tag=1).body.decode()

    def assert_login_reached_only(self, host):
        self.assertEqual(set((self.files / "logins").read_text().split()), {host})

    def test_a_digest_outlasts_every_change_of_its_tag(self):
        name = self.push("app:1", "pinned")
        self.push("app:here", "pinned")
        pins = []
        for other in ("s390x", "riscv64", "ppc64le"):
            self.registry.push_list("app:1", {"amd64": "app:here", other: "app:here"})
            self.shoal("pull", name)
            pins.append(f"{self.registry.address}/app@{self.registry.digest('app:1')}")
        self.shoal("push", name)
        pins.append(f"{self.registry.address}/app@{self.registry.digest('app:1')}")
        self.assertEqual(list(self.images()), [name])
        self.shoal("tag", name, "second:1")
        self.shoal("pull", self.push("app:1", "newer"))
        self.assertCountEqual(self.api("GET", "/images/second:1/json")["RepoDigests"], pins)
        self.assertEqual(self.version(pins[0]), "pinned")
        self.shoal("rmi", name, "second:1")
        self.assertEqual(self.api("GET", "/images/json"), [])

    @slow
    def test_a_layer_resumes_after_an_outage(self):
        name = self.push("app:1").replace(":5000", ":5001")
        for each in ("cut", "away", "ranges"):
            self.steer(each)
        pull = self.start("pull", name)
        wait_until(lambda: not (self.files / "cut").exists(), "the layer has broken off")
        time.sleep(25)
        (self.files / "away").unlink()
        self.assertEqual(pull.wait(timeout=60), 0)
        self.assertIn("bytes=", (self.files / "ranges").read_text())
        self.assertEqual(self.version(name), "1")

    @slow
    def test_a_pull_gives_up_on_a_registry_that_stays_away(self):
        name = self.push("app:1").replace(":5000", ":5001")
        self.steer("cut")
        self.steer("away")
        self.assertNotEqual(self.start("pull", name).wait(timeout=120), 0)
        wait_until(lambda: not self.work_files(), "the partial layer is removed")

    def use_insecure_subnet(self, *names, **settings):
        """Puts the proxy inside an insecure subnet, and returns a registry outside it."""
        (self.files / "hosts").write_text(
            f"{self.address} both.test outside.test files.inside.test\n"
            "127.0.0.1 localhost both.test inside.test tokens.test\n")
        self.lab.on("h1", "mount", "--bind", self.files / "hosts", "/etc/hosts")
        self.addCleanup(self.lab.on, "h1", "umount", "/etc/hosts")
        self.configure({"insecure-registries": ["127.0.0.1/32", *names], **settings})
        return Registry(self.lab, "h1", self.addCleanup, ip=self.address, port=5004)

    def download(self, name):
        return self.api.request("POST", "/images/create", None, LOGIN, fromImage=name).body.decode()

    def log_in(self, host, password=PASSWORD):
        login = {"username": USER, "password": password, "serveraddress": host}
        return self.api.request("POST", "/auth", login).body.decode()

    def assert_got_no_request(self, registry):
        """The first request is the one with which Registry waits for its start."""
        log = (registry.directory / "log").read_text()
        self.assertEqual(re.findall(r'"[A-Z]+ (\S+) HTTP/', log), ["/v2/"])

    def test_an_insecure_subnet_covers_only_its_addresses(self):
        outside = self.use_insecure_subnet()
        self.steer("tokens", f"{USER}:{PASSWORD}")
        self.steer("realm", "http://tokens.test:5001")
        self.assertIn("Succeeded", self.log_in("both.test:5001"))
        self.assertIn("incorrect", self.log_in("both.test:5001", "wrong"))
        self.assertIn("digest: sha256:", self.upload("both.test:5001/mixed"))
        self.assertIn("Status: ", self.download("both.test:5001/mixed:1"))
        self.assertIn("unreachable", self.log_in("both.test:5004"))
        self.assertIn("unreachable", self.download("both.test:5004/mixed:1"))
        self.steer("realm", "http://outside.test:5004")
        for output in (self.log_in("inside.test:5001"), self.upload("inside.test:5001/realm"),
                       self.download("inside.test:5001/mixed:1")):
            self.assertRegex(output, "outside.test:5004.* outside the insecure subnets")
        self.assert_got_no_request(outside)

    @slow
    def test_a_redirect_out_of_an_insecure_subnet_needs_verified_tls(self):
        outside = self.use_insecure_subnet("tokens.test:5001")
        tls = Registry(self.lab, "h1", self.addCleanup, ip=self.address, port=5005, tls=True)
        self.push("app:1", "redirected")
        for storage in (outside.url, "files.inside.test:5004", tls.url):
            self.steer("storage", storage)
            self.assertIn("outside the insecure subnets",
                          self.shoal("pull", "inside.test:5001/app:1", check=False).stderr)
        self.assertIn("digest: sha256:", self.upload("inside.test:5001/stored"))
        self.assert_got_no_request(outside)
        self.assert_got_no_request(tls)
        (self.etc / "certs.d/inside.test:5001").mkdir(parents=True)
        self.addCleanup(shutil.rmtree, self.etc / "certs.d/inside.test:5001")
        shutil.copy(tls.certificate, self.etc / "certs.d/inside.test:5001")
        self.assertIn("digest: sha256:", self.upload("inside.test:5001/trusted"))
        self.assertIn("HEAD /storage/", (tls.directory / "log").read_text())
        # The remedy is to list the registry by name, as this one is.
        self.steer("storage", "outside.test:5004")
        self.shoal("pull", "tokens.test:5001/app:1", check=False)
        self.assertIn("GET /storage/", (outside.directory / "log").read_text())

    @slow
    def test_skopeo_uses_a_mirror_in_an_insecure_subnet(self):
        self.use_insecure_subnet(**{"registry-mirrors": ["https://both.test:5001"]})
        self.push("library/mirrored:1", "mirrored")
        (self.etc / "registries.conf.d").mkdir(exist_ok=True)
        rule = self.etc / "registries.conf.d/hub.conf"  # This leaves the pull to skopeo.
        rule.write_text('[[registry]]\nlocation = "docker.io/other"\n')
        self.addCleanup(rule.unlink)
        self.shoal("pull", "mirrored:1")
        self.assertEqual(self.version("mirrored:1"), "mirrored")

    def test_a_push_outlasts_a_failed_upload(self):
        self.steer("hiccup")
        self.assertRegex(self.upload(f"{PROXY}/retried"), "(?s)Retrying: .*503.*digest: sha256:")

    def test_a_registry_may_offer_basic_before_bearer(self):
        self.steer("tokens", f"{USER}:{PASSWORD}")
        self.steer("basic")
        self.assertIn("Succeeded", self.log_in(PROXY))
        self.assertIn("digest: sha256:", self.upload(f"{PROXY}/either"))
        self.assertIn("Status: ", self.download(f"{PROXY}/either:1"))

    def test_a_push_to_another_upload_host_is_refused(self):
        for scheme in ("password", "tokens"):
            self.steer(scheme)
            for method in ("POST", "PATCH"):
                self.steer("upload", method)
                output = self.upload(f"{PROXY}/{scheme}")
                self.assert_login_reached_only(PROXY)
                self.assertRegex(output, "localhost:5001.* for uploads")
            (self.files / "upload").unlink()
            self.assertIn("digest: sha256:", self.upload(f"{PROXY}/{scheme}"))
            (self.files / scheme).unlink()

    @slow
    def test_relative_addresses_are_the_remedy(self):
        self.steer("password")
        self.steer("upload", "POST")
        config = self.registry.directory / "config.yml"
        self.addCleanup(self.registry.start)
        self.addCleanup(self.registry.stop)
        self.addCleanup(config.write_text, config.read_text())
        config.write_text(config.read_text().replace('"addr"', '"relativeurls": true, "addr"'))
        self.registry.stop()
        self.registry.start()
        self.assertIn("digest: sha256:", self.upload(f"{PROXY}/relative"))
        self.assert_login_reached_only(PROXY)

    @slow
    def test_a_password_does_not_follow_a_redirect_to_a_subdomain(self):
        (self.files / "hosts").write_text("127.0.0.1 localhost files.localhost\n")
        self.lab.on("h1", "mount", "--bind", self.files / "hosts", "/etc/hosts")
        self.addCleanup(self.lab.on, "h1", "umount", "/etc/hosts")
        self.push("app:1", "redirected")
        self.steer("password", "files.localhost:5001")
        pushed = self.upload("localhost:5001/sub")
        self.steer("no-head")  # This leaves the pull to skopeo.
        pulled = self.api.request("POST", "/images/create", None, LOGIN,
                                  fromImage="localhost:5001/app:1").body.decode()
        self.assert_login_reached_only("localhost:5001")
        self.assertIn("1: digest: sha256:", pushed)
        self.assertIn("only to its own registry", pulled)

    @slow
    def test_a_push_through_curl_reports_a_rate_limit(self):
        (self.files / "hosts").write_text("127.0.0.1 localhost files.localhost\n")
        self.lab.on("h1", "mount", "--bind", self.files / "hosts", "/etc/hosts")
        self.addCleanup(self.lab.on, "h1", "umount", "/etc/hosts")
        self.steer("password", "files.localhost:5001")
        self.steer("spent")
        self.assertIn("limits the rate of requests", self.upload("localhost:5001/limited"))

    @slow
    def test_neither_a_token_nor_a_stored_login_follows_a_redirect_to_a_subdomain(self):
        (self.files / "hosts").write_text("127.0.0.1 localhost files.localhost\n")
        self.lab.on("h1", "mount", "--bind", self.files / "hosts", "/etc/hosts")
        self.addCleanup(self.lab.on, "h1", "umount", "/etc/hosts")
        self.push("app:1", "redirected")
        self.steer("storage", "files.localhost:5001")
        self.steer("tokens", f"{USER}:{PASSWORD}")
        pushed = self.upload("localhost:5001/by-token")
        self.assertIn("1: digest: sha256:", pushed)
        self.shoal("rmi", "localhost:5001/by-token:1")
        self.shoal("pull", f"{self.registry.address}/by-token:1")
        self.assertEqual(self.version(f"{self.registry.address}/by-token:1"),
                         "localhost:5001/by-token")
        self.assertNotIn("files.localhost", (self.files / "logins").read_text())

        (self.files / "tokens").unlink()
        self.steer("password")
        login = base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()
        (self.files / "auth.json").write_text(
            json.dumps({"auths": {"localhost:5001": {"auth": login}}}))
        stored = "/run/containers/0/auth.json"  # The host has its own /run.
        self.lab.on("h1", "install", "-D", self.files / "auth.json", stored)
        self.addCleanup(self.lab.on, "h1", "rm", stored)
        self.shoal("pull", "localhost:5001/app:1")
        self.assertNotIn("files.localhost", (self.files / "logins").read_text())
        self.assertEqual(self.version("localhost:5001/app:1"), "redirected")

    @slow
    def test_a_credential_helpers_login_does_not_follow_a_redirect_to_a_subdomain(self):
        (self.files / "hosts").write_text("127.0.0.1 localhost files.localhost\n")
        helper = self.files / "sbin/docker-credential-vault"
        helper.parent.mkdir()
        answer = json.dumps({"Username": USER, "Secret": PASSWORD})
        helper.write_text(f"#!/bin/sh\ngrep -qx localhost:5001 && exec echo '{answer}'\n"
                          "echo credentials not found in native keychain; exit 1\n")
        helper.chmod(0o755)
        for name, path in (("hosts", "/etc/hosts"), ("sbin", "/usr/local/sbin")):
            self.lab.on("h1", "mount", "--bind", self.files / name, path)
            self.addCleanup(self.lab.on, "h1", "umount", path)
        settings = {
            "/run/containers/0/auth.json": '{"credHelpers": {"localhost:5001": "vault"}}',
            "/etc/containers/registries.conf.d/helper.conf": 'credential-helpers = ["vault"]\n'}
        self.steer("password")
        for number, (path, text) in enumerate(settings.items()):
            with self.subTest(path), contextlib.ExitStack() as stack:
                (self.files / "setting").write_text(text)
                self.lab.on("h1", "install", "-D", self.files / "setting", path)
                stack.callback(self.lab.on, "h1", "rm", path)
                self.push(f"direct:{number}", f"direct{number}")
                self.shoal("pull", f"localhost:5001/direct:{number}")

                self.push(f"moved:{number}", f"moved{number}")
                self.steer("storage", "files.localhost:5001")
                stack.callback((self.files / "storage").unlink)
                self.steer("logins")
                pulled = self.api.request("POST", "/images/create",
                                          fromImage=f"localhost:5001/moved:{number}")
                self.assert_login_reached_only("localhost:5001")
                self.assertIn("only to its own registry", pulled.body.decode())

    @slow
    def test_a_blocked_registry_gets_no_upload(self):
        conf = self.etc / "registries.conf.d/blocked.conf"
        self.addCleanup(conf.unlink)
        conf.write_text(f'[[registry]]\nlocation = "{PROXY}"\nblocked = true\n')
        self.steer("requests")
        self.assertIn("forbids", self.upload(f"{PROXY}/blocked"))
        self.assertEqual((self.files / "requests").read_text(), "")

    def test_an_image_without_its_configuration_is_listed_and_a_pull_repairs_it(self):
        name = self.push("app:1", "repaired")
        self.shoal("pull", name)
        self.ctr("content", "rm", self.api("GET", f"/images/{name}/json")["Id"])
        self.lab("restart", "h1")
        self.assertEqual([each["RepoTags"] for each in self.api("GET", "/images/json")], [[name]])
        self.shoal("pull", name)
        self.assertEqual(self.version(name), "repaired")


if __name__ == "__main__":
    main()
