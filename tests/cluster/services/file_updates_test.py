#!/usr/bin/env python3
"""New content for secrets and configs, through `shoal` and through `docker stack deploy`."""
import base64
import json
import tempfile
import time
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from lab import slow, wait_until

# Each task records what it was given. The word "broken" makes it fail.
SCRIPT = ("echo $WORD $(cat /site /run/secrets/key) >>/shared/journal; "
          "! grep -q broken /site && exec sleep 999")
ROLLING = {"shoal.update": "rolling"}


class FilesApp:
    """Runs services whose tasks write their config and their secret to a journal."""

    def setUp(self):
        super().setUp()
        self.shared = Path(tempfile.mkdtemp(dir=self.files))

    def shoal(self, *arguments, **options):
        return self.lab.shoal("h1", *arguments, **options)

    def write(self, name, content):
        path = self.shared / name
        path.write_text(content + "\n")
        return path

    def journal(self):
        path = self.shared / "journal"
        return path.read_text().splitlines() if path.exists() else []

    def settled(self, name, last):
        """Waits until the service runs one task of its current spec, which has recorded `last`."""
        def look():
            state = self.api("GET", f"/services/{name}").get("UpdateStatus", {}).get("State")
            tasks = self.api("GET", "/tasks", filters={
                "service": [name], "desired-state": ["running"], "_up-to-date": ["true"]})
            done = (state in (None, "completed", "rollback_completed")
                    and [task["Status"]["State"] for task in tasks] == ["running"]
                    and self.journal()[-1:] == [last])
            return done and tasks[0]["ID"]
        return wait_until(look, f"{name} runs with {last}", deadline=60)

    def create_app(self, name, *flags, monitor="300ms"):
        for kind, target in (("config", "site"), ("secret", "key")):
            self.shoal(kind, "create", name, self.write(target, f"{target}-1"))
        self.addCleanup(self.shoal, "service", "rm", "-d", name, check=False)
        self.shoal("service", "create", "-d", "--no-resolve-image", "--name", name,
                   "--config", f"source={name},target=/site",
                   "--secret", f"source={name},target=key",
                   "--stop-grace-period", "0s", "--restart-delay", "0s",
                   "--update-monitor", monitor,
                   "--rollback-monitor", "300ms", "-e", "WORD=a", *flags,
                   "--mount", f"type=bind,src={self.shared},dst=/shared",
                   "--label", "shoal.stable=false", "busybox", "sh", "-c", SCRIPT)
        self.settled(name, "a site-1 key-1")


class FileUpdates(FilesApp, DockerTest):

    def deploy(self, word, site, key, labels, check=True):
        quick = {"monitor": "300ms"}
        stack = {
            "version": "3.9",
            "services": {"web": {
                "image": "busybox", "command": ["sh", "-c", SCRIPT.replace("$", "$$")],
                "environment": {"WORD": word}, "stop_grace_period": "0s",
                "volumes": [f"{self.shared}:/shared"], "configs": ["site"], "secrets": ["key"],
                "deploy": {"update_config": quick, "rollback_config": quick,
                           "labels": {"shoal.stable": "false"}}}},
            "configs": {"site": {"file": str(self.write("site", site)), "labels": labels}},
            "secrets": {"key": {"file": str(self.write("key", key)), "labels": labels}}}
        return self.docker("stack", "deploy", "--resolve-image", "never", "-c",
                           self.write("stack.yml", json.dumps(stack)), "shop", check=check)

    def test_a_redeploy_is_one_update(self):
        self.addCleanup(self.docker, "stack", "rm", "shop", check=False)
        self.deploy("a", "site-1", "key-1", {})
        self.settled("shop_web", "a site-1 key-1")
        refused = self.deploy("a", "site-2", "key-1", {}, check=False)
        self.assertIn("only updates to Labels are allowed", refused.stderr)
        self.assertIn("add the label shoal.update=rolling", refused.stderr)

        self.deploy("b", "site-2", "key-2", ROLLING)
        self.settled("shop_web", "b site-2 key-2")
        self.docker("service", "rollback", "-d", "shop_web")
        self.settled("shop_web", "a site-1 key-2")
        self.deploy("b", "site-2", "key-2", ROLLING)
        task = self.settled("shop_web", "b site-2 key-2")
        self.deploy("b", "site-2", "key-2", ROLLING)
        self.assertEqual(self.settled("shop_web", "b site-2 key-2"), task)
        self.assertEqual(self.journal(), ["a site-1 key-1", "b site-2 key-2",
                                          "a site-1 key-2", "b site-2 key-2"])

    def test_a_service_outside_a_stack_follows_by_itself(self):
        self.create_app("plain")
        before = self.api("GET", "/configs/plain")
        spec = {"Name": "plain", "Labels": ROLLING, "Data": base64.b64encode(b"site-2\n").decode()}
        self.api("POST", "/configs/plain/update", spec, version=before["Version"]["Index"])
        self.settled("plain", "a site-2 key-1")
        after = self.api("GET", "/configs/plain")
        self.assertEqual((after["ID"], after["Spec"]), (before["ID"], spec))
        self.assertGreater(after["Version"]["Index"], before["Version"]["Index"])

    def test_an_old_secret_stays_encrypted_and_returns_only_on_request(self):
        self.create_app("vault")
        new = self.write("key", "key-2")
        printed = self.shoal("secret", "update", "vault", new).stdout
        self.assertIn("vault is now at version 2\nUpdating service vault\n", printed)
        self.assertIn("converged", printed)
        self.settled("vault", "a site-1 key-2")
        self.assertEqual(self.shoal("secret", "update", "-q", "vault", new).stdout,
                         "vault is unchanged at version 2\n")
        shown = self.lab.json("h1", "secret", "inspect", "vault")[0]
        self.assertEqual(shown["DataVersion"], 2)
        self.assertEqual(shown["Spec"], {"Name": "vault", "Labels": {}})
        self.assertNotEqual(shown["UpdatedAt"], shown["CreatedAt"])
        # Docker's client rounds a relative time such as "0s" down to a whole second.
        actions = self.docker("events", "--since", "0", "--until", f"{time.time():.6f}",
                              "--filter", "type=secret", "--filter", "secret=vault",
                              "--format", "{{.Action}}").stdout
        self.assertEqual(actions.split(), ["create", "update"])

        self.lab("stop", "h1")
        host = self.lab.env("h1")
        stored = [path for path in Path(host["STATE_DIR"], "manager").rglob("*") if path.is_file()]
        self.assertTrue(stored)
        for path in (*stored, Path(host["LOG"])):
            self.assertNotRegex(path.read_bytes(), b"key-[12]\n", path)
        self.lab("start", "h1")
        wait_until(lambda: self.shoal("service", "ps", "vault"), "the manager answers")
        refused = self.shoal("service", "rollback", "-d", "vault", check=False)
        self.assertIn("`shoal service rollback --old-secrets vault`", refused.stderr)
        self.shoal("service", "rollback", "-d", "--old-secrets", "vault")
        self.settled("vault", "a site-1 key-1")

        self.shoal("service", "update", "-d", "--env-add", "WORD=b", "vault")
        self.settled("vault", "b site-1 key-1")
        self.shoal("secret", "update", "-d", "vault", self.write("key", "key-3"))
        self.settled("vault", "b site-1 key-3")
        self.assertIn("--old-secrets", self.shoal("service", "rollback", "-d", "vault").stderr)
        self.settled("vault", "a site-1 key-3")

    def test_a_broken_config_is_rolled_back(self):
        self.create_app("careful", "--update-failure-action", "rollback", monitor="30s")
        broken = self.write("site", "broken")
        failed = self.shoal("config", "update", "careful", broken, check=False)
        self.assertNotEqual(failed.returncode, 0)
        self.assertIn("service careful", failed.stderr)
        task = self.settled("careful", "a site-1 key-1")
        self.shoal("config", "update", "careful", self.write("site", "site-1"))
        self.assertEqual(self.settled("careful", "a site-1 key-1"), task)


@slow
class Restored(FilesApp, DockerTest):

    def test_a_backup_holds_the_earlier_version(self):
        self.create_app("kept")
        self.shoal("secret", "update", "kept", self.write("key", "key-2"))
        self.settled("kept", "a site-1 key-2")
        backup = self.shared / "backup"
        self.shoal("backup", backup)
        self.shoal("leave", "--force")
        self.shoal("restore", backup, "--advertise-addr", self.lab.env("h1")["ADDRESS"])
        wait_until(lambda: self.shoal("service", "rollback", "-d", "--old-secrets", "kept"),
                   "the manager answers")
        self.settled("kept", "a site-1 key-1")
        self.shoal("secret", "update", "-d", "kept", self.write("key", "key-3"))
        self.settled("kept", "a site-1 key-3")


if __name__ == "__main__":
    main()
