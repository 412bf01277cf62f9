#!/usr/bin/env python3
"""A Compose project fails a release, goes back as a whole, and moves its data."""
import json
import os

import search_path  # noqa: F401
from containers import main
from lab import slow, wait_until
from projects import DEPLOY_SECONDS, ProjectTest, server

DONE = {"migrate": {"condition": "service_completed_successfully"}}


def shop(release, web=None):
    """The migration of each release appends its number to /data/migrations."""
    common = {"environment": {"RELEASE": str(release)}}
    user = {**server(), **common, "depends_on": DONE}
    failing = {"command": web, "deploy": {"update_config": {"monitor": "3s"}}} if web else {}
    return {"db": server("rows:/data"), "worker": user, "web": {**user, **failing},
            "migrate": {**server("rows:/data"), **common, "deploy": {},
                        "command": ["sh", "-c", f"echo {release} >>/data/migrations"]}}


class ReleaseTest(ProjectTest):
    def command(self, *words, code=0, host="h1"):
        """Runs `shoal` outside any project's directory, and returns all output."""
        done = self.lab.on(host, "env", "-C", "/", "sh", "-c",
                           'PATH=$0:$PATH DOCKER_CONFIG=$0 exec shoal "$@" 2>&1', self.files,
                           *words, check=False, timeout=DEPLOY_SECONDS)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def host_of(self, service):
        (host, _), = wait_until(lambda: self.containers(service), f"{service} runs")
        return host


class Releases(ReleaseTest):
    def history(self, project):
        rows = json.loads(self.command("project", "history", "-p", project, "--json"))
        return [(row["Release"], row["Outcome"], row["Live"]) for row in rows]

    def test_a_failed_release_is_named_and_its_migration_does_not_run_again(self):
        self.deploy("shop", **shop(1))
        output = self.deploy("shop", code=5, **shop(2, web=["false"]))
        self.assertIn("release 2 (failed): migrate, worker\n  release 1: web\n", output)
        self.assertIn("run `shoal project rollback -p shop 1`", output)
        self.assertIn("Project shop is mixed", self.command("compose", "-p", "shop", "ps"))
        self.assertIn("migrate Skipped", self.command("compose", "-p", "shop", "start"))
        database = self.containers("shop_db")

        self.command("project", "rollback", "-p", "shop", "1", host="h2")
        self.assertEqual(self.inside("shop_worker", "echo $RELEASE"), "1")
        self.assertEqual(self.inside("shop_db", "cat /data/migrations").split(), ["1", "2"])
        self.assertEqual(self.containers("shop_db"), database)
        self.assertEqual(self.history("shop"), [(1, "succeeded", "yes"), (2, "failed", "")])
        self.assertIn("no good release", self.command("project", "rollback", "-p", "shop", code=3))

    def test_only_a_change_is_a_release_and_they_go_with_the_project(self):
        for release in (1, 1, 2):
            self.deploy("blog", web={**server(), "environment": {"RELEASE": str(release)}})
        self.assertEqual(self.history("blog"), [(1, "succeeded", ""), (2, "succeeded", "yes")])
        self.remove("blog_web")
        self.command("project", "history", "-p", "blog", code=3)

    def test_a_changed_mount_needs_consent_and_no_rollback_leaves_the_new_data(self):
        self.deploy("wiki", db=server("first:/data"))
        self.inside("wiki_db", "echo older >/data/rows")
        output = self.deploy("wiki", code=2, db=server("second:/data"))
        self.assertIn("which stays behind in volume wiki_first on h1", output)
        self.assertEqual(self.inside("wiki_db", "cat /data/rows"), "older")
        self.deploy("wiki", "--yes", db=server("second:/data"))
        self.inside("wiki_db", "echo newer >/data/rows")
        self.command("project", "rollback", "-p", "wiki")
        self.assertEqual(self.inside("wiki_db", "cat /data/rows"), "newer")

    def test_an_edited_file_reaches_its_program_or_the_deployment_fails(self):
        web = server("/srv/site/conf:/conf")
        web["command"] = ["sh", "-c", "cat /conf >/read; " + web["command"][-1]]
        for host in self.hosts:
            (self.srv(host) / "site").mkdir()
            (self.srv(host) / "site/conf").write_text("first")
        self.deploy("site", web=web)
        first = self.containers("site_web")
        self.deploy("site", web=web)
        self.deploy("site", host="h2", web=web)
        self.assertEqual(self.containers("site_web"), first)
        (self.srv("h1") / "site/conf").write_text("second")
        self.assertIn("web: edited /srv/site/conf", self.deploy("site", web=web))
        self.assertEqual(self.inside("site_web", "cat /read"), "second")
        for host, code in (("h2", 2), ("h1", 0)):
            (self.srv(host) / "site/conf").write_text("third")
            self.deploy("site", host="h2", code=code, web=web)
        self.assertEqual(self.inside("site_web", "cat /read"), "third")

    @slow
    def test_a_secret_goes_back_only_on_request(self):
        def deploy(text):
            (self.srv("h1") / "token").write_text(text)
            self.deploy("vault", web={**server(), "secrets": [{"source": "token"}],
                                      "environment": {"RELEASE": text}},
                        secrets={"token": {"file": "/srv/token"}})
        deploy("old")
        deploy("new")
        read = "echo $RELEASE $(cat /run/secrets/token)"
        self.command("project", "rollback", "-p", "vault", "1")
        self.assertEqual(self.inside("vault_web", read), "old new")
        self.command("project", "rollback", "-p", "vault", "1", "--old-secrets")
        self.assertEqual(self.inside("vault_web", read), "old old")
        deploy("newest")
        self.shoal("service", "update", "--label-add", "rotated=1", "vault_web")
        self.command("project", "rollback", "-p", "vault", "1", "--old-secrets", code=2)


class Moves(ReleaseTest):
    HOSTS = 3

    def refusal(self, service, node):
        done = self.lab.on("h1", "shoal", "service", "move", service, node, check=False,
                           timeout=DEPLOY_SECONDS)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        return done.stderr

    def test_a_bind_a_volume_and_a_loopback_port_move_and_stay(self):
        port = {"target": 80, "published": "8099", "host_ip": "127.0.0.1", "protocol": "tcp"}
        services = {"db": {**server("/srv/shop/data:/data", "rows:/rows"), "ports": [port]},
                    "reader": server("rows:/rows")}
        self.deploy("shop", **services)
        read = "cat /data/a /rows/b; stat -c %u:%a /rows/b"
        self.inside("shop_db", "echo a >/data/a; echo b >/rows/b; chown 7 /rows/b; "
                               "chmod 600 /rows/b")
        running = self.containers("shop_db")
        self.shoal("run", "-d", "--name", "other", "-p", "127.0.0.1:8099:80", "box:1",
                   "sleep", "9999", host="h2")
        self.assertIn("8099", self.refusal("shop_db", "h2"))
        self.shoal("rm", "-f", "other", host="h2")
        (self.srv("h3") / "shop/data").mkdir(parents=True)
        (self.srv("h3") / "shop/data/a").write_text("precious\n")
        self.assertIn("--replace", self.refusal("shop_db", "h3"))
        self.assertIn("set aside", self.shoal("service", "move", "--dry-run", "--replace",
                                              "shop_db", "h3"))
        self.assertEqual(self.containers("shop_db"), running)

        self.command("service", "move", "--replace", "shop_db", "h3")
        self.assertEqual((self.srv("h3") / "shop/data.set-aside/a").read_text(), "precious\n")
        self.assertEqual([self.host_of("shop_db"), self.host_of("shop_reader")], ["h3", "h3"])
        self.assertEqual(self.inside("shop_db", read).split(), ["a", "b", "7:600"])
        moved = self.containers("shop_db")
        self.deploy("shop", **services)
        self.assertEqual(self.containers("shop_db"), moved)

        self.inside("shop_db", "echo newer >/data/a")
        self.command("service", "move", "shop_reader", "h1")
        self.assertEqual(self.host_of("shop_db"), "h1")
        self.assertEqual(self.inside("shop_db", "cat /data/a"), "newer")
        self.assertEqual((self.srv("h1") / "shop/data.set-aside/a").read_text(), "a\n")

    def test_after_a_failed_copy_the_service_runs_on_its_old_node(self):
        grows = "trap 'head -c 2000000 /dev/urandom >/data/log; exit' TERM; sleep 9999 & wait"
        self.deploy("blog", db={**server("/srv/blog/data:/data"), "command": ["sh", "-c", grows]})
        self.inside("blog_db", "echo row >/data/rows")
        (self.srv("h3") / "blog").mkdir()
        self.lab.on("h3", "mount", "-t", "tmpfs", "-o", "size=1m", "small", "/srv/blog")
        self.addCleanup(self.lab.on, "h3", "umount", "/srv/blog")
        self.assertIn("the data of blog_db is on h1", self.refusal("blog_db", "h3"))
        self.assertEqual(self.host_of("blog_db"), "h1")
        self.assertEqual(self.inside("blog_db", "cat /data/rows"), "row")

    @slow
    def test_an_attribute_that_the_new_disk_cannot_store_fails_the_move(self):
        self.deploy("store", db=server("/srv/store/data:/data"))
        self.inside("store_db", "echo row >/data/rows")
        os.setxattr(self.srv("h1") / "store/data/rows", "trusted.large", b"m" * 2000)
        (self.srv("h3") / "store").mkdir()
        disk = self.files / "small-blocks"
        self.lab.on("h3", "mkfs.ext4", "-q", "-b", "1024", disk, "16M")
        self.lab.on("h3", "mount", "-o", "loop", disk, "/srv/store")
        self.addCleanup(self.lab.on, "h3", "umount", "/srv/store")
        done = self.lab.shoal("h1", "service", "move", "store_db", "h3", check=False)
        self.assertIn("trusted.large", done.stderr)
        self.assertEqual(self.host_of("store_db"), "h1")
        self.assertEqual(self.lab.on("h3", "ls", "/srv/store").stdout.split(), ["lost+found"])

    def test_a_move_outlasts_its_command(self):
        held = "trap 'until [ -e /tmp/go ]; do sleep 0.1; done; exit' TERM; sleep 9999 & wait"
        self.deploy("wiki", db={**server("rows:/data"), "command": ["sh", "-c", held],
                                "stop_grace_period": "60s"})
        self.inside("wiki_db", "mkdir -p /tmp; echo row >/data/rows")
        (_, container), = self.containers("wiki_db")
        self.lab.on("h1", "sh", "-c", "shoal service move wiki_db h2 >/srv/said & "
                    "until grep -q Stopping /srv/said; do kill -0 $! || exit; sleep 0.1; done; "
                    "kill -HUP $!")
        wait_until(lambda: "move-running" in self.lab.shoal("h1", "status", check=False).stdout,
                   "status names the move")
        self.lab.shoal("h1", "exec", container, "touch", "/tmp/go", check=False)
        wait_until(lambda: [host for host, _ in self.containers("wiki_db")] == ["h2"],
                   "the service runs on h2", DEPLOY_SECONDS)
        self.assertEqual(self.inside("wiki_db", "cat /data/rows"), "row")

    @slow
    def test_a_service_that_cannot_start_goes_back(self):
        for host, name in (("h1", "run"), ("h2", "other")):
            program = self.srv(host) / "programs" / name
            program.parent.mkdir()
            program.write_text("#!/bin/sh\ntrap exit TERM; sleep 9999 & wait\n")
            program.chmod(0o755)
        self.shoal("service", "create", "-d", "--no-resolve-image", "--name", "mail",
                   "--constraint", "node.hostname==h1", "--mount", "src=mail,dst=/data", "--mount",
                   "type=bind,src=/srv/programs,dst=/programs,readonly", "box:1", "/programs/run")
        self.inside("mail", "echo row >/data/rows")
        self.assertIn("no task of mail could start on h2", self.refusal("mail", "h2"))
        self.assertEqual(self.host_of("mail"), "h1")
        self.assertEqual(self.inside("mail", "cat /data/rows"), "row")
        self.assertNotIn("set-aside", self.shoal("volume", "ls", "-q", "--filter", "name=mail"))


if __name__ == "__main__":
    main()
