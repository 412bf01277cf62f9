#!/usr/bin/env python3
"""A deployed server keeps its data, its hostname and its image, from either manager."""
import re
import shutil
import time

import search_path  # noqa: F401
from containers import main
from lab import wait_until
from one_database import compose_labels
from projects import IDLE, ProjectTest, server

WRITE = "hostname >/data/rows"
COMPARE = 'test "$(cat /data/rows)" = "$(hostname)"'


class ProjectData(ProjectTest):
    def test_an_adopted_volume_and_its_hostname_outlive_the_service_and_a_prune(self):
        self.shoal("run", "-v", "/data", *compose_labels("adopted"), "box:1", "sh", "-c", WRITE)
        self.deploy("adopted", db=server(":/data"))
        self.inside("adopted_db", COMPARE)
        self.remove("adopted_db")
        self.shoal("container", "prune", "-f")
        self.shoal("volume", "prune", "-f")
        self.deploy("adopted", host="h2", db=server(":/data"))
        self.inside("adopted_db", COMPARE)
        self.remove("adopted_db")
        self.shoal("volume", "prune", "-af")
        self.deploy("adopted", db=server(":/data"))
        self.assertEqual(self.inside("adopted_db", "ls /data"), "")

    def test_an_images_volume_outlasts_the_tasks_of_any_sole_replica(self):
        def rows():
            return self.inside("store", "ls /data")

        def update(*flags):
            self.shoal("service", "update", "-q", "--no-resolve-image", *flags, "store")
        self.shoal("import", "-c", "VOLUME /data", self.files / "box.tar", "store:1")
        # With the label, the first task gets a random volume, as it did before an upgrade.
        self.shoal("service", "create", "-q", "--name", "store", "--label", "shoal.stable=false",
                   "--constraint", "node.hostname==h1", "--update-monitor", "100ms",
                   "--restart-delay", "100ms", "--no-resolve-image", "store:1", *IDLE)
        self.inside("store", "touch /data/rows")
        first = self.containers("store")
        update("--label-rm", "shoal.stable")
        self.assertEqual(self.containers("store"), first)
        self.crash("store")
        self.assertEqual(rows(), "rows")
        update("--constraint-rm", "node.hostname==h1")
        self.shoal("service", "scale", "store=0")
        wait_until(lambda: "store." not in self.shoal("ps", "-a"), "the containers are removed")
        self.shoal("volume", "prune", "-af")
        self.shoal("service", "scale", "store=1")
        self.assertEqual(rows(), "rows")
        self.remove("store")

    def test_a_bind_moves_only_with_its_files(self):
        bind = "/srv/bound/data:/data"
        self.deploy("bound", db=server(bind))
        self.inside("bound_db", WRITE)
        node = self.shoal("node", "inspect", "-f", "{{.ID}}", "h1")
        self.shoal("service", "update", "-d", "--constraint-rm", f"node.id=={node}",
                   "--constraint-add", "node.hostname==h2", "bound_db")
        self.crash("bound_db")
        self.expect_message("bound_db", "slot waits for node h1")
        self.remove("bound_db")
        self.deploy("bound", host="h2", sql=server(bind))
        self.inside("bound_sql", COMPARE)

        moved = server(bind, constraint="node.hostname==h2")
        self.assertIn("is on h1, where sql may not run", self.deploy("bound", code=2, sql=moved))
        shutil.copytree(self.srv("h1") / "bound/data", self.srv("h2") / "bound/data")
        self.assertIn("`shoal service move bound_sql h2`", self.deploy("bound", code=2, sql=moved))
        self.shoal("service", "scale", "bound_sql=0")
        label = re.search(r"shoal.data-nodes=(1=\w+)", self.deploy("bound", code=2, sql=moved))
        self.deploy("bound", sql={**moved, "labels": {"shoal.data-nodes": label[1]}})
        self.inside("bound_sql", COMPARE)
        self.assertEqual(self.containers("bound_sql")[0][0], "h2")

    def test_a_renamed_directory_is_not_created_again(self):
        self.deploy("old", db=server("/srv/old/data:/data"))
        self.inside("old_db", WRITE)
        (self.srv("h1") / "old").rename(self.srv("h1") / "new")
        self.crash("old_db")
        self.expect_message("old_db", "bind source path does not exist")
        self.deploy("old", directory="new", db=server("/srv/new/data:/data"))
        self.inside("old_db", COMPARE)
        self.assertFalse((self.srv("h1") / "old").exists())

    def test_a_project_gains_a_backup_service_and_a_bind(self):
        files = server("files:/data")
        self.deploy("shop", db=server("rows:/data"), files=files)
        self.inside("shop_db", "echo precious >/data/rows")
        self.deploy("shop", db=server("rows:/data", "/srv/shop/logs:/logs"), files=files,
                    backup=server("rows:/rows", "files:/files", "/srv/shop/backups:/backups"))
        self.assertEqual(self.inside("shop_backup", "cat /rows/rows"), "precious")

    def test_an_older_image_runs_only_on_request(self):
        for host, version in (("h2", "old"), ("h1", "new")):
            self.shoal("import", "-c", f"ENV V={version}", self.files / "box.tar", "db:1",
                       host=host)
            second = int(time.time())
            wait_until(lambda second=second: int(time.time()) > second, "the next second")
        db = server("data:/data", image="db:1")
        self.deploy("aged", db=db)
        before = self.containers("aged_db")
        self.assertIn("it keeps its image", self.deploy("aged", host="h2", db=db))
        self.assertEqual(self.containers("aged_db"), before)
        self.remove("aged_db")
        self.assertIn("db:1 is older", self.deploy("aged", host="h2", code=2, db=db))
        self.shoal("tag", "db:1", "db:old", host="h2")
        self.deploy("aged", host="h2", db=server("data:/data", image="db:old"))
        self.assertEqual(self.inside("aged_db", "echo $V"), "old")


if __name__ == "__main__":
    main()
