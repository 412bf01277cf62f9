#!/usr/bin/env python3
"""Volumes of containers and of services' tasks; ulimits, an init, and a terminal that is attached
to a container that runs already."""
import json
import subprocess
import sys
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, missing, root_file_system
from lab import SKIPPED, main, wait_until


class Volumes(ContainerdTest):
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root = cls.files / "root.tar"
        root_file_system(root)
        cls.lab.shoal("h1", "import", "-c", 'CMD ["sh"]', root, "box")

    def shoal(self, *arguments, check=True):
        return self.lab.shoal("h1", *arguments, check=check)

    def test_they_outlive_containers_and_begin_as_the_image(self):
        run = ("run", "--rm", "-v", "pages:/www", "box")
        self.assertEqual(self.shoal(*run, "cat", "/www/index.html").stdout, "the page\n")
        self.shoal(*run, "sh", "-c", "echo changed > /www/index.html")
        self.assertEqual(self.shoal(*run, "cat", "/www/index.html").stdout, "changed\n")
        self.assertEqual(self.shoal("run", "--rm", "-v", "empty:/www:nocopy", "box", "ls",
                                    "/www").stdout, "")
        self.shoal("create", "--name", "keeper", "--mount",
                   "type=volume,source=pages,target=/data,readonly", "box")
        refused = self.shoal("volume", "rm", "pages", check=False)
        self.assertEqual(refused.returncode, 5)
        self.assertIn("volume is in use by container", refused.stderr)
        self.shoal("volume", "create", "--label", "team=shop", "made")
        names = self.shoal("volume", "ls", "-q").stdout.split()
        self.assertEqual(names, ["empty", "made", "pages"])
        self.assertEqual(self.shoal("volume", "prune", "-af", "--filter", "label=team").stdout,
                         "Deleted Volumes:\nmade\n")
        self.shoal("rm", "keeper")
        self.shoal("volume", "rm", "pages", "empty")
        self.assertEqual(self.shoal("volume", "ls", "-q").stdout, "")
        gone = self.shoal("volume", "inspect", "pages", check=False)
        self.assertIn("no such volume", gone.stderr)

    def test_each_task_has_its_own(self):
        # One task may let go before the other.
        self.addCleanup(wait_until, lambda: self.shoal("volume", "rm", "db-1", "db-2", check=False)
                        and not self.shoal("volume", "ls", "-q").stdout, "the tasks let go of them")
        self.shoal("service", "create", "--name", "db", "--replicas", "2", "--stop-grace-period",
                   "0s", "--ulimit", "nofile=64:128", "--init", "--mount",
                   "type=volume,source=db-{{.Task.Slot}},target=/data", "box", "sh", "-c",
                   "echo $(hostname) > /data/who; ulimit -n; exec sleep 1000")
        self.addCleanup(self.shoal, "service", "rm", "-d", "db", check=False)
        volumes = json.loads(self.shoal("volume", "inspect", "db-1", "db-2").stdout)
        self.assertEqual([volume["Name"] for volume in volumes], ["db-1", "db-2"])
        wait_until(lambda: self.shoal("service", "logs", "--raw", "db").stdout == "64\n64\n",
                   "both have their limit")

    def test_an_init_and_a_terminal_that_comes_later(self):
        self.shoal("run", "-dit", "--init", "--name", "shell", "box", "sh")
        self.addCleanup(self.shoal, "rm", "-f", "shell")
        self.assertIn("docker-init", self.shoal("exec", "shell", "cat", "/proc/1/cmdline").stdout)
        attached = subprocess.Popen(self.lab.command("h1", "shoal", "attach", "shell"),
                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                    env=self.lab.environment)
        attached.stdin.write("echo hello\n")
        attached.stdin.flush()
        self.assertTrue(any(line.strip() == "hello" for line in iter(attached.stdout.readline, "")))
        attached.stdin.write("exit 7\n")
        attached.stdin.flush()
        self.assertEqual(attached.wait(timeout=60), 7)
        attached.stdin.close()
        attached.stdout.close()
        self.assertIn("hello", self.shoal("logs", "shell").stdout, "its log has it too")


class Restore(ContainerdTest):
    def shoal(self, *words):
        return self.lab.shoal("h2", *words).stdout.strip()

    def database(self, name):
        """Returns the file that the service's task has written to its anonymous volume."""
        self.lab.shoal("h1", "service", "create", "--name", name, "--constraint",
                       "node.hostname==h2", "--stop-signal", "KILL", "--update-monitor", "100ms",
                       "--mount", "target=/data", "--label", "shoal.stable=false",
                       "box", "sh", "-c",
                       "echo own >/tmp/file; echo precious >/data/table; exec sleep 1000")
        task = self.lab.json("h2", "inspect", self.shoal("ps", "-qf", f"name={name}"))[0]
        table = Path(task["Mounts"][0]["Source"], "table")
        wait_until(table.exists, "the task writes")
        return table

    def test_what_is_newer_than_the_backup_is_kept(self):
        root_file_system(self.files / "root.tar")
        self.shoal("import", self.files / "root.tar", "box")
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "shop")
        tables = [self.database("older")]
        self.lab.shoal("h1", "backup", self.files / "backup")
        tables.append(self.database("newer"))
        self.shoal("run", "-d", "--name", "late", "--network", "shop", "--network-alias", "front",
                   "box", "sleep", "1000")
        self.lab.shoal("h1", "leave", "--force")
        self.lab.shoal("h1", "restore", self.files / "backup", "--advertise-addr",
                       self.lab.env("h1")["ADDRESS"])
        kept = wait_until(lambda: self.shoal("ps", "-aqf", "is-task=false", "-f", "name=newer"),
                          "the unknown task is stopped", 60)
        wait_until(lambda: "late" in self.lab.endpoint_names("h1", "shop"), "it has a new lease")
        wait_until(lambda: self.lab.shoal("h2", "exec", "late", "ping", "-c1", "-W1", "front",
                                          check=False).returncode == 0, "it is reconnected")
        again = self.lab.shoal("h2", "network", "connect", "shop", "late", check=False)
        self.assertIn("already connected", again.stderr)

        self.shoal("leave", "--force")
        self.shoal("cp", f"{kept}:/tmp/file", self.files / "file")
        self.assertEqual((self.files / "file").read_text(), "own\n")
        self.shoal("system", "prune", "-f", "--volumes")
        self.assertEqual([table.read_text() for table in tables], ["precious\n"] * 2)
        self.assertEqual(len(self.shoal("volume", "ls", "-qf", "label=shoal.kept-from").split()), 2)


if __name__ == "__main__":
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    main()
