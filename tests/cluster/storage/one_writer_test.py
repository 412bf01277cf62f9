#!/usr/bin/env python3
"""The daemon starts no second copy of a server on its data. Labels stand in for Compose."""
import re

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from lab import slow, wait_until
from records import replace_record

# As PID 1, the shell ignores SIGTERM. It exits when the test creates /tmp/exit.
SERVER = ("busybox", "sh", "-c",
          "echo up >>/data/starts; until [ -e /tmp/exit ]; do sleep 0.1; done")


class OneWriter(DockerTest):
    HOSTS = 2

    def shoal(self, *words):
        return self.lab.shoal("h1", *words).stdout.strip()

    def deploy(self, project, mount, host="h1", grace="0s"):
        self.shoal("service", "create", "-d", "--name", f"{project}_db", "--no-resolve-image",
                   "--label", f"com.docker.stack.namespace={project}", "--restart-delay", "100ms",
                   "--constraint", f"node.hostname=={host}", "--stop-grace-period", grace,
                   "--mount", f"{mount},dst=/data", *SERVER)
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", f"{project}_db", check=False)

    def status(self, project, pattern):
        words = ("service", "ps", "--no-trunc", "--format", "{{.CurrentState}} {{.Error}}")
        return wait_until(lambda: re.search(pattern, self.shoal(*words, f"{project}_db")), pattern)

    def task(self, project, host="h1"):
        self.status(project, "Running")
        return self.docker("ps", "-q", "--no-trunc", "-f", f"name={project}_db.1",
                           host=host).stdout.strip()

    def compose(self, project, source, words=SERVER, one_off=False, host="h1"):
        labels = {"project": project, "service": "db", "oneoff": one_off}
        flags = [f"--label=com.docker.compose.{key}={value}" for key, value in labels.items()]
        made = self.docker("create", "--stop-timeout=0", "--network=none", "-v", f"{source}:/data",
                           *flags, *words, host=host).stdout.strip()
        self.addCleanup(self.docker, "rm", "-f", made, host=host)
        return made

    def refused(self, reason, *words, host="h1"):
        self.assertIn(reason, self.docker(*words, host=host, check=False).stderr)

    def starts(self, container, host="h1"):
        def read():
            return self.docker("exec", container, "cat", "/data/starts", host=host, check=False)
        return wait_until(lambda: read().stdout.count("up"), "the server has started")

    def test_compose_starts_no_deployed_server_on_any_node(self):
        self.deploy("shop", "src=shop", "h2")
        task = self.task("shop", "h2")
        for host in self.hosts:
            container = self.compose("shop", "shop", host=host)
            for verb in ("start", "restart"):
                self.refused("--no-deps", verb, container, host=host)
            one_off = self.compose("shop", "shop", one_off=True, host=host)
            self.refused("service exec shop_db", "start", one_off, host=host)
            backup = self.compose("shop", "shop", ("busybox", "ls", "/data"), True, host)
            self.docker("start", "-a", backup, host=host)
        self.assertEqual(self.starts(task, "h2"), 1)

    def test_a_task_waits_for_compose_whose_restart_policy_then_ends(self):
        container = self.compose("wiki", "wiki", ("--restart=always", *SERVER))
        self.docker("start", container)
        self.deploy("wiki", "src=wiki")
        self.status("wiki", "waiting for container .* `shoal stop ")
        self.assertEqual(self.starts(container), 1)
        self.docker("exec", container, "touch", "/tmp/exit", check=False)
        self.task("wiki")
        state = ("inspect", "-f", "{{.State.Status}} {{.State.Error}}", container)
        wait_until(lambda: re.match("exited .* service wiki_db", self.docker(*state).stdout),
                   "the restart is refused")

    def test_a_renamed_directory_is_the_same_storage(self):
        old, new = self.files / "old", self.files / "new"
        old.mkdir()
        self.deploy("old", f"type=bind,src={old}", grace="10m")
        task = self.task("old")
        self.addCleanup(self.docker, "kill", task, check=False)
        old.rename(new)
        container = self.compose("new", new)
        self.refused("service old_db", "start", container)
        self.shoal("service", "rm", "old_db")
        self.deploy("new", f"type=bind,src={new}")
        self.status("new", r"waiting for (container old_db\.1|task)")
        self.refused("of a removed service", "start", container)
        self.assertEqual(self.starts(task), 1)
        self.docker("kill", task)
        self.task("new")

    def test_an_unreadable_task_keeps_its_subpath_until_it_is_removed(self):
        self.docker("run", "--rm", "--network=none", "-v", "part:/a", "-v", "spare:/b", "busybox",
                    "mkdir", "/a/db", "/b/db")
        plain = self.shoal("run", "-d", "--network=none", "--mount",
                           "src=spare,dst=/data,volume-subpath=db", *SERVER)
        self.deploy("mail", "src=part,volume-subpath=db")
        for container in (plain, self.task("mail")):
            replace_record(self.containerd.socket, container, b"\xff")
        self.lab("restart", "h1")
        remedy = self.status("mail", "record is unreadable: .*`shoal (rm .*)`")[1]
        self.shoal("volume", "prune", "-af")
        self.shoal("rm", "--force", plain)
        self.shoal("volume", "rm", "spare")
        self.shoal(*remedy.split())
        task = self.task("mail")
        wait_until(lambda: self.starts(task) == 2, "the new task finds the data")

    def test_a_volume_stays_while_it_is_mounted_through_a_removed_link(self):
        self.shoal("volume", "create", "linked")
        link = self.files / "link"
        link.symlink_to(self.shoal("volume", "inspect", "-f", "{{.Mountpoint}}", "linked"))
        self.container("reader", "--network=none", "-v", f"{link}:/data", *SERVER)
        link.unlink()
        self.shoal("volume", "prune", "-af")
        self.refused("volume is in use", "volume", "rm", "linked")

    @slow
    def test_a_restarted_worker_refuses_without_a_manager(self):
        self.deploy("blog", "src=blog")
        self.task("blog")
        container = self.compose("blog", "blog", host="h2")
        self.lab("stop", "all")
        self.addCleanup(self.status, "blog", "Running")
        self.addCleanup(self.lab, "start", "h1")
        self.lab("start", "h2")
        self.refused("service blog_db", "start", container, host="h2")


if __name__ == "__main__":
    main()
