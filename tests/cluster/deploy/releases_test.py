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

    def test_a_bind_a_volume_and_a_loopback_port_move_and_stay(self):
        port = {"target": 80, "published": "8099", "host_ip": "127.0.0.1", "protocol": "tcp"}
        services = {"db": {**server("/srv/shop/data:/data", "rows:/rows"), "ports": [port]},
                    "reader": server("rows:/rows")}
        self.deploy("shop", **services)
        read = "cat /data/a /rows/b; stat -c %u:%a /rows/b"
        self.inside("shop_db", "echo a >/data/a; echo b >/rows/b; chown 7 /rows/b; "
                               "chmod 600 /rows/b")
        self.command("service", "move", "shop_db", "h3")
        self.assertEqual([self.host_of("shop_db"), self.host_of("shop_reader")], ["h3", "h3"])
        self.assertEqual(self.inside("shop_db", read).split(), ["a", "b", "7:600"])
        moved = self.containers("shop_db")
        self.deploy("shop", **services)
        self.assertEqual(self.containers("shop_db"), moved)

        self.inside("shop_db", "echo newer >/data/a")
        self.command("service", "move", "shop_reader", "h1")
        self.assertEqual(self.host_of("shop_db"), "h1")
        self.assertEqual(self.inside("shop_db", "cat /data/a"), "newer")
        self.assertEqual((self.srv("h1") / "shop/data.before-move/a").read_text(), "a\n")

    def test_after_a_failed_copy_the_service_runs_on_its_old_node(self):
        grows = "trap 'head -c 2000000 /dev/urandom >/data/log; exit' TERM; sleep 9999 & wait"
        self.deploy("blog", db={**server("/srv/blog/data:/data"), "command": ["sh", "-c", grows]})
        self.inside("blog_db", "echo row >/data/rows")
        (self.srv("h3") / "blog").mkdir()
        self.lab.on("h3", "mount", "-t", "tmpfs", "-o", "size=1m", "small", "/srv/blog")
        self.addCleanup(self.lab.on, "h3", "umount", "/srv/blog")
        done = self.lab.shoal("h1", "service", "move", "blog_db", "h3", check=False)
        self.assertIn("the data of blog_db is on h1", done.stderr)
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


if __name__ == "__main__":
    main()
