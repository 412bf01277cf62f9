#!/usr/bin/env python3
"""Secrets and configs: files that tasks have in memory, on their own nodes alone, and that lie
nowhere in the clear; they outlive the daemon, and one that a service uses stays."""
import base64
import os
import re
import stat
import sys
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, missing, root_file_system
from lab import SKIPPED, Refused, main, wait_until

SECRET = "open-sesame-71c2f0"
CONFIG = "threads-19d4ab=4"


def in_memory(pid, text):
    """Whether a process has these bytes anywhere."""
    with open(f"/proc/{pid}/maps") as maps, open(f"/proc/{pid}/mem", "rb", 0) as memory:
        for line in maps:
            begin, end, rights = re.match(r"(\w+)-(\w+) (\S+)", line).groups()
            if "rw" not in rights or "[v" in line:
                continue
            try:
                memory.seek(int(begin, 16))
                if text.encode() in memory.read(int(end, 16) - int(begin, 16)):
                    return True
            except OSError:
                continue
    return False


class Secrets(ContainerdTest):
    HOSTS = 3

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root = cls.files / "root.tar"
        root_file_system(root)
        for host in cls.hosts:
            cls.lab.shoal(host, "import", "-c", 'CMD ["sh"]', root, "box")

    def make(self, kind, name, content):
        file = self.files / name
        file.write_text(content)
        self.lab.shoal("h1", kind, "create", "-l", "env=test", name, file)
        self.addCleanup(self.lab.shoal, "h1", kind, "rm", name, check=False)

    def service(self, *flags):
        self.lab.shoal("h1", "service", "create", "--name", "app", "--stop-grace-period", "0s",
                       "--update-monitor", "1s", *flags, "box", "sleep", "1000")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "app", check=False)

    def container(self, host):
        return wait_until(lambda: self.lab.shoal(host, "ps", "-q").stdout.split(), "it runs")[0]

    def inside(self, host, *command, check=True):
        return self.lab.shoal(host, "exec", self.container(host), *command, check=check).stdout

    def files_with(self, text, host):
        """Files with these bytes, of a host (state, containers, logs) and of containerd."""
        found = []
        for root in (Path(self.lab.env(host)["STATE_DIR"]).parent, self.containerd.directory):
            for directory, _, names in os.walk(root):
                for path in (Path(directory, name) for name in names):
                    try:
                        regular = stat.S_ISREG(path.lstat().st_mode)
                        if regular and text.encode() in path.read_bytes():
                            found.append(path)
                    except FileNotFoundError:
                        pass  # databases replace theirs
        return found

    def test_a_task_has_them_and_no_other_node(self):
        self.make("secret", "password", SECRET)
        self.make("config", "site", CONFIG)
        self.service("--secret", "source=password,uid=33,mode=0400", "--read-only",
                     "--config", "source=site,target=/etc/app/site.conf",
                     "--constraint", "node.hostname==h2")
        self.assertEqual(self.inside("h2", "cat", "/run/secrets/password"), SECRET)
        self.assertEqual(self.inside("h2", "cat", "/etc/app/site.conf"), CONFIG)
        self.assertEqual(self.inside("h2", "stat", "-c", "%a %u %g", "/run/secrets/password"),
                         "400 33 0\n")
        mounts = self.inside("h2", "cat", "/proc/mounts").splitlines()
        for target in ("/run/secrets/password", "/etc/app/site.conf"):
            last = [line.split() for line in mounts if line.split()[1] == target][-1]
            self.assertEqual(last[2], "tmpfs")
            self.assertIn("ro", last[3].split(","))
            if self.lab.on("h2", "unshare", "-m", "mount", "-t", "tmpfs", "-o", "noswap", "probe",
                           "/tmp", check=False).returncode == 0:
                self.assertIn("noswap", last[3].split(","))
        self.assertTrue(self.files_with("/run/secrets/password", "h2"), "its path is in the clear")
        for host in self.hosts:
            for content in (SECRET, CONFIG):
                self.assertEqual(self.files_with(content, host), [], host)
        self.assertTrue(in_memory(self.lab.env("h1")["PID"], SECRET), "a manager holds it")
        self.assertFalse(in_memory(self.lab.env("h3")["PID"], SECRET), "h3 never had it")

        # They are the container's, not the daemon's, which is told them anew.
        self.lab("kill", "h2")
        self.lab("start", "h2")
        self.assertEqual(self.inside("h2", "cat", "/run/secrets/password"), SECRET)
        first = self.container("h2")
        self.lab.shoal("h1", "service", "update", "--force", "app")
        self.assertNotEqual(self.container("h2"), first)
        self.assertEqual(self.inside("h2", "cat", "/run/secrets/password"), SECRET)
        refused = self.lab.shoal("h2", "start", first, check=False)
        self.assertIn("only its service can start it", refused.stderr)

    def test_what_is_shown_and_what_is_refused(self):
        self.make("secret", "password", SECRET)
        self.make("config", "site", CONFIG)
        row = self.lab.json("h1", "secret", "inspect", "password")[0]
        self.assertEqual(row["Spec"], {"Name": "password", "Labels": {"env": "test"}})
        row = self.lab.json("h1", "config", "inspect", "site")[0]
        self.assertEqual(base64.b64decode(row["Spec"]["Data"]).decode(), CONFIG)
        listed = self.lab.shoal("h1", "secret", "ls", "--filter", "label=env=test", "--format",
                                "{{.Name}}").stdout
        self.assertEqual(listed, "password\n")
        again = self.lab.shoal("h1", "secret", "create", "password", "/etc/hostname", check=False)
        self.assertEqual(again.returncode, 4, again.stderr)

        self.service("--secret", "password")
        in_use = self.lab.shoal("h1", "secret", "rm", "password", check=False)
        self.assertEqual(in_use.returncode, 5)
        self.assertIn('secret "password" is in use by service app', in_use.stderr)
        self.make("secret", "second", "other")
        self.lab.shoal("h1", "service", "update", "--secret-rm", "password", "--secret-add",
                       "source=second,target=password", "app")
        host = next(host for host in self.hosts if self.lab.shoal(host, "ps", "-q").stdout)
        self.assertEqual(self.inside(host, "cat", "/run/secrets/password"), "other")
        wait_until(lambda: self.lab.shoal("h1", "secret", "rm", "password"), "the old one is free")
        with self.assertRaisesRegex(Refused, "no such secret: password"):
            self.lab.shoal("h1", "service", "rollback", "--old-secrets", "app")
        on_worker = self.lab.shoal("h2", "secret", "ls", check=False)
        self.assertIn("run this on a manager", on_worker.stderr)


if __name__ == "__main__":
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    main()
