#!/usr/bin/env python3
"""The daemon starts no second copy of a server on its data. Labels stand in for Compose."""
import re

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from lab import SOURCE, slow, wait_until
from records import replace_record
from slots import SlotsTest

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
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", f"{project}_db", check=False)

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
        self.shoal("service", "rm", "-d", "old_db")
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


class SharedDiskTest(SlotsTest):
    def database_on_shared_disk(self, *flags):
        """Both hosts have a volume plugin, and the two plugins have the same directory."""
        for host in self.hosts:
            plugin = self.lab.start(host, "python3", "-B",
                                    SOURCE / "tests/cluster/programs/volume_plugin.py",
                                    "/run/docker/plugins/store.sock", self.files / "store")
            self.addCleanup(plugin.communicate, timeout=60)
            self.addCleanup(plugin.kill)
            self.assertEqual(plugin.stdout.readline(), "ready\n")
        # The tasks need the plugins to unmount the volume.
        self.addCleanup(wait_until, lambda: not any((self.files / "store/users").iterdir()),
                        "the volume is unmounted")
        self.database(*flags, mount="src=disk,volume-driver=store")


class SoleReplica(SharedDiskTest):
    def test_it_stays_with_its_directory(self):
        (self.files / "db").mkdir()
        self.database(linger=0, mount=f"type=bind,src={self.files}/db")
        self.lab.shoal("h2", "kill", self.lab.shoal("h2", "ps", "-q").stdout.strip())
        self.wait_for_journal("h2-opens h2-opens")
        self.availability("h2", "drain")
        self.warning("slot-waiting")
        self.wait_for_journal("h2-opens h2-opens h2-closes")
        self.shoal("service", "update", "-d", "--label-add", "shoal.stable=false", "db")
        self.wait_for_journal("h2-opens h2-opens h2-closes h1-opens")

    def test_on_shared_storage_it_moves_after_its_task_has_ended(self):
        self.database_on_shared_disk("--update-order", "start-first")
        self.shoal("service", "exec", "db", "sh", "-c", "echo 42 >/data/rows")
        self.shoal("node", "drain", "--wait", "-q", "h2")
        self.addCleanup(self.availability, "h2", "active")
        self.wait_for_journal("h2-opens h2-closes h1-opens")
        self.assertEqual(self.shoal("service", "exec", "db", "cat", "/data/rows"), "42\n")
        self.wait_for_no_warning()


@slow
class CutOffWriter(SharedDiskTest):
    def cut_off_writer(self):
        """Returns the remedy of the warning."""
        self.database_on_shared_disk()
        self.lab("cut", "h2")
        self.addCleanup(self.lab, "heal")
        remedy = wait_until(lambda: self.warnings().get("slot-waiting"), "the slot waits", 90)
        self.assertIn("may still write to the shared storage", self.error())
        self.assertEqual(self.journal(), "h2-opens")
        return remedy

    def assert_it_moves(self):
        self.wait_for_journal("h2-opens h1-opens")
        self.wait_for_no_warning()
        self.lab("heal")
        self.wait_for_journal("h2-opens h1-opens h2-closes")

    def test_1_a_release_lets_it_move(self):
        self.follow(self.cut_off_writer())
        self.assert_it_moves()

    def test_2_only_a_forced_removal_lets_it_move(self):
        self.cut_off_writer()
        self.assertIn("use --force", self.lab.shoal("h1", "node", "rm", "h2", check=False).stderr)
        self.shoal("node", "rm", "--force", "h2")
        self.assert_it_moves()


if __name__ == "__main__":
    main()
