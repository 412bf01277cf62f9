#!/usr/bin/env python3
"""No task starts on an older copy of its data, unless a command names that copy."""
import re
import shlex

import search_path  # noqa: F401
from containers import main
from lab import wait_until
from projects import IDLE, ProjectTest, server

READ = "cat /data/a /rows/a 2>/dev/null; true"


class DataCopies(ProjectTest):
    def write(self, service, text):
        self.inside(service, f"echo {text} | tee /data/a >/rows/a")

    def expect(self, service, host, *rows):
        wait_until(lambda: [each for each, _ in self.containers(service)] == [host],
                   f"{service} runs on {host}")
        self.assertEqual(self.inside(service, READ).split(), list(rows))

    def move_and_drain(self, project):
        """Leaves the rows "old" on h1, and the rows "new" on the drained h2."""
        service = f"{project}_db"
        self.deploy(project, db=server(f"/srv/{project}/data:/data", "rows:/rows"))
        self.write(service, "old")
        self.shoal("service", "move", service, "h2")
        self.write(service, "new")
        self.shoal("node", "update", "--availability", "drain", "h2")
        self.addCleanup(self.shoal, "node", "activate", "h2")

    def follow(self, service, start):
        def find():
            tasks = self.shoal("service", "ps", "--no-trunc", service)
            return re.search(f"`shoal ({start}[^`]*)`", tasks)
        self.shoal(*shlex.split(wait_until(find, f"a message names `{start}`")[1]))

    def test_a_released_slot_starts_empty_and_each_copy_can_come_back(self):
        self.move_and_drain("shop")
        self.follow("shop_db", "service update")
        self.expect("shop_db", "h1")
        self.write("shop_db", "third")
        wait_until(lambda: self.shoal("service", "use-copy", "shop_db", "h1", "shop_rows.set-aside",
                                      "/srv/shop/data.set-aside"), "h1 has reported its copies")
        self.expect("shop_db", "h1", "old", "old")
        self.assertEqual((self.srv("h1") / "shop/data.set-aside-2/a").read_text(), "third\n")

        self.shoal("node", "activate", "h2")
        listing = ("volume", "ls", "--all-nodes", "-f", "name=shop_rows", "--format",
                   "{{.Node}} {{.State}} {{.MovedTo}}")
        wait_until(lambda: "h2 outdated h1" in self.shoal(*listing), "the left copy is marked")
        self.assertIn("--replace", self.lab.shoal("h1", "service", "move", "--dry-run", "shop_db",
                                                  "h2", check=False).stderr)
        self.shoal("service", "use-copy", "shop_db", "h2")
        self.expect("shop_db", "h2", "new", "new")

    def test_the_warning_and_the_label_name_an_outdated_copy(self):
        self.move_and_drain("blog")
        self.follow("blog_db", "service use-copy")
        self.expect("blog_db", "h1", "old", "old")

        self.shoal("node", "activate", "h2")
        self.move_and_drain("wiki")
        node = self.shoal("node", "inspect", "-f", "{{.ID}}", "h1")
        self.shoal("service", "update", "-d", "--label-add", f"shoal.data-nodes=1={node}",
                   "wiki_db")
        self.expect("wiki_db", "h1", "old", "old")

    def fill(self, host, volume):
        self.shoal("run", "--rm", "--network", "none", "-v", f"{volume}:/data", "box:1", "sh", "-c",
                   f"echo {host} >/data/a", host=host)

    def create(self, service, volume, *flags):
        self.shoal("service", "create", "-d", "--no-resolve-image", "--name", service, *flags,
                   "--mount", f"src={volume},dst=/data", "box:1", *IDLE)
        self.addCleanup(self.shoal, "service", "rm", "-d", service)

    def test_a_service_and_a_job_find_files_that_were_just_written(self):
        for host, flags in (("h1", ()), ("h2", ()), ("h2", ("--mode", "replicated-job"))):
            name = f"found-{host}-{len(flags)}"
            self.fill(host, name)
            self.create(name, name, *flags)
            self.expect(name, host, host)

    def test_several_copies_are_listed_and_wait_for_a_choice(self):
        for host in self.hosts:
            self.fill(host, "twice")
        self.create("twice", "twice")
        self.expect_message("twice", "each has files in volume twice")
        listed = self.shoal("volume", "ls", "--all-nodes", "-f", "name=twice", "--format",
                            "{{.Node}} {{.State}} {{.LastChange}}")
        self.assertRegex(listed, r"^h1 live .* ago\nh2 live .* ago$")
        self.follow("twice", "service use-copy twice h2")
        self.expect("twice", "h2", "h2")


if __name__ == "__main__":
    main()
