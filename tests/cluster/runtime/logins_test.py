#!/usr/bin/env python3
"""Logins to a private registry, services that use them, and services pinned to a digest."""
import base64
import json
import os
import stat
import subprocess
import tempfile
import termios
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import SOURCE, run, wait_until
from registry import PASSWORD, USER, Registry, docker_archive
from secrets_test import in_memory

SECRETS = (PASSWORD, base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode())
UNRESOLVED = "could not be accessed on a registry to record its digest"


class Logins(ContainerdTest):
    """h1 and h2 are managers, and h3 is a worker."""
    HOSTS = 3
    MANAGERS = 2

    @classmethod
    def setUpClass(cls):
        config = cls.enterClassContext(tempfile.NamedTemporaryFile("w", suffix=".json"))
        json.dump({"insecure-registries": ["192.168.0.0/16"]}, config)
        config.flush()
        os.environ["SHOAL_LAB_CONFIG"] = config.name
        super().setUpClass()
        cls.registry = Registry(cls.lab, "h1", cls.addClassCleanup, cls.lab.env("h1")["ADDRESS"],
                                password=True)
        cls.root = cls.files / "root.tar"
        root_file_system(cls.root)

    def setUp(self):
        self.config = Path(self.enterContext(tempfile.TemporaryDirectory())) / "config.json"

    def shoal(self, *words, host="h1", stdin="", code=0):
        command = self.lab.command(host, "env", f"DOCKER_CONFIG={self.config.parent}", "shoal",
                                   *words)
        done = subprocess.run(list(map(str, command)), input=stdin, capture_output=True, text=True,
                              env=self.lab.environment, cwd=SOURCE, timeout=120)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        for secret in SECRETS:
            self.assertNotIn(secret, done.stdout + done.stderr)
        return done

    def login(self, password=PASSWORD, code=0):
        return self.shoal("login", "-u", USER, "--password-stdin", self.registry.address,
                          stdin=password + "\n", code=code)

    def push(self, name, release="", architecture="amd64"):
        archive = docker_archive(self.files / "image.tar", name, [self.root.read_bytes()],
                                 architecture, Env=[f"RELEASE={name}{release}"])
        return self.registry.push(f"docker-archive:{archive}", name)

    def create(self, name, image, *flags, host="h3"):
        self.addCleanup(self.shoal, "service", "rm", "-d", name)
        return self.shoal("service", "create", "-q", "--name", name, "--stop-signal", "KILL",
                          "--update-monitor", "200ms", "--rollback-monitor", "200ms",
                          "--constraint", f"node.hostname=={host}", *flags, image, "sleep", "1000")

    def release(self, name, host="h3"):
        task = self.shoal("ps", "-q", "-f", f"name={name}.", host=host).stdout.strip()
        return self.shoal("exec", task, "sh", "-c", "echo $RELEASE", host=host).stdout.strip()

    def task_template(self, name):
        return json.loads(self.shoal("service", "inspect", name).stdout)[0]["Spec"]["TaskTemplate"]

    def pinned(self, name):
        return self.task_template(name)["ContainerSpec"]["Image"]

    def errors(self, name):
        return self.shoal("service", "ps", "--no-trunc", "--format", "{{.Error}}", name).stdout

    def files_with(self, text):
        """Searches the state directories and logs of all hosts, and containerd's files."""
        lab_files = Path(self.lab.env("h1")["STATE_DIR"]).parent.parent
        return run("grep", "-rlFs", "-D", "skip", "-e", text, lab_files, self.containerd.directory,
                   check=False).stdout.split()

    def test_login_pull_and_logout(self):
        image = self.push("tool:1")
        self.config.write_text('{"psFormat": "table {{.ID}}"}')
        self.shoal("pull", image, code=6)
        self.login("wrong", code=6)
        self.assertNotIn("auths", self.config.read_text())
        self.assertEqual(self.login().stdout, "Login Succeeded\n")
        self.assertEqual(json.loads(self.config.read_text()),
                         {"psFormat": "table {{.ID}}", **json.loads(self.registry.docker_config())})
        self.assertEqual(stat.S_IMODE(self.config.stat().st_mode), 0o600)
        self.assertIn("existing credentials", self.shoal("login", self.registry.url).stderr)
        self.shoal("pull", image)
        ran = self.shoal("run", "--rm", "--network", "none", image, "echo", "pulled", host="h2")
        self.assertEqual(ran.stdout, "pulled\n")
        self.assertIn("Removing", self.shoal("logout", self.registry.address).stdout)
        self.assertIn("Not logged in", self.shoal("logout", self.registry.address).stdout)
        self.assertEqual(json.loads(self.config.read_text()),
                         {"psFormat": "table {{.ID}}", "auths": {}})

    def test_a_terminal_is_asked_for_the_login_and_does_not_show_the_password(self):
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        command = self.lab.command("h1", "env", f"DOCKER_CONFIG={self.config.parent}", "shoal",
                                   "login", self.registry.address)
        login = self.enterContext(subprocess.Popen(
            command, stdin=terminal, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
            env=self.lab.environment, cwd=SOURCE))
        self.addCleanup(login.kill)
        os.write(keyboard, f"{USER}\n".encode())
        wait_until(lambda: not termios.tcgetattr(terminal)[3] & termios.ECHO, "the echo is off")
        os.write(keyboard, f"{PASSWORD}\n".encode())
        self.assertEqual(login.communicate(timeout=60)[0], "Login Succeeded\n")
        self.assertEqual(os.read(keyboard, 1000).decode().split(), [USER])

    def test_bad_logins_are_refused_by_name(self):
        server = self.registry.address
        for words, stdin, reason in (
                (["--password-stdin", server], "x", "requires --username"),
                (["-u", USER, "-p", "x", "--password-stdin", server], "x", "cannot be combined"),
                (["-u", USER, server], "", "not a terminal"),
                (["-u", USER, "--password-stdin", server], "\n", "password is empty"),
                (["-u", USER, "--password-stdin", server], "x" * 20000, "exceeds 16 KiB"),
                (["-u", "a:b", "-p", "x", server], "", "colon"),
                (["-u", USER, "-p", "x", f"{USER}:{PASSWORD}@{server}"], "", "invalid registry")):
            with self.subTest(reason):
                self.assertIn(reason, self.shoal("login", *words, stdin=stdin, code=2).stderr)
        self.assertFalse(self.config.exists())

    def test_a_service_keeps_its_login_and_its_digest(self):
        image = self.push("app:latest", "-one")
        first = f"{image}@{self.registry.digest('app:latest')}"
        self.login()
        self.assertEqual(self.create("app", image, "--with-registry-auth").stderr, "")
        self.assertEqual(self.pinned("app"), first)
        self.assertEqual(self.shoal("service", "ls", "-f", "name=app", "--format",
                                    "{{.Image}}").stdout, image + "\n")
        self.assertEqual(self.shoal("service", "ps", "--format", "{{.Image}}@{{.ImageDigest}}",
                                    "app").stdout, first + "\n")
        self.assertEqual(self.shoal("ps", "-f", "name=app.", "--format", "{{.Image}}",
                                    host="h3").stdout, image + "\n")
        self.shoal("logout", self.registry.address)

        # A node that joins the service after the tag has moved runs the same image.
        self.push("app:latest", "-two")
        self.shoal("service", "update", "-q", "--constraint-rm", "node.hostname==h3",
                   "--constraint-add", "node.hostname==h2", "app")
        self.assertEqual(self.release("app", "h2"), "app:latest-one")

        # The other manager resolves with the stored login, also after it restarted.
        self.lab("restart", "h2")
        wait_until(lambda: "out of date" not in self.lab.shoal("h2", "node", "ls").stderr,
                   "a quorum")
        forced = self.shoal("service", "update", "-q", "--force", "app", host="h2")
        self.assertEqual(forced.stderr, "")
        self.assertEqual(self.release("app", "h2"), "app:latest-two")

        # The rollback has to pull again.
        self.shoal("rmi", "-f", first, host="h2")
        self.shoal("service", "rollback", "-q", "app")
        self.assertEqual(self.release("app", "h2"), "app:latest-one")
        self.assertEqual(self.pinned("app"), first)

        self.shoal("service", "inspect", "--pretty", "app")
        self.shoal("service", "ps", "--json", "app")
        self.assertNotEqual(self.files_with("shoald"), [])
        for secret in SECRETS:
            self.assertEqual(self.files_with(secret), [])

    def test_a_node_without_a_task_never_has_the_login(self):
        self.lab("restart", "h3")
        self.login()
        self.create("private", self.push("private:1"), "--with-registry-auth", host="h1")
        self.assertTrue(in_memory(self.lab.env("h2")["PID"], PASSWORD), "a manager has it")
        self.assertFalse(in_memory(self.lab.env("h3")["PID"], PASSWORD))

    def test_a_failing_pull_backs_off_until_the_service_gets_a_login(self):
        image = self.push("late:1")
        self.login()
        created = self.create("late", image, "-d", "--restart-delay", "0s")
        self.assertIn(UNRESOLVED, created.stderr)
        self.assertIn("--with-registry-auth", created.stderr)
        wait_until(lambda: "waiting to retry the pull" in self.errors("late"), "the pull backs off")
        self.assertIn(f"shoal login {self.registry.address}", self.errors("late"))
        self.shoal("service", "update", "-q", "--with-registry-auth", "late")
        self.assertEqual(self.release("late"), "late:1")

    def test_a_manifest_list_gives_the_digest_and_the_platforms(self):
        self.push("multi:amd64")
        self.push("multi:s390x", architecture="s390x")
        image = self.registry.push_list("multi:1", {"amd64": "multi:amd64", "s390x": "multi:s390x"})
        self.login()
        self.create("multi", image, "--with-registry-auth")
        self.assertEqual(self.pinned("multi"), f"{image}@{self.registry.digest('multi:1')}")
        self.assertEqual(self.release("multi"), "multi:amd64")
        self.create("foreign", f"{self.registry.address}/multi:s390x", "-d", "--with-registry-auth")
        wait_until(lambda: "unsupported platform" in self.errors("foreign"), "no node fits")

    def test_images_that_are_not_pinned(self):
        self.login()
        image = self.push("loose:1", "-one")
        self.create("loose", image, "--with-registry-auth", "--no-resolve-image")
        self.push("loose:1", "-two")
        self.shoal("service", "update", "-q", "--force", "loose")
        self.assertEqual((self.pinned("loose"), self.release("loose")), (image, "loose:1-two"))

        local = f"{self.registry.address}/local:1"
        self.shoal("import", self.root, local)
        self.assertEqual(self.create("local", local, host="h1").stderr, "")
        self.assertEqual(self.pinned("local"), local)


if __name__ == "__main__":
    main()
