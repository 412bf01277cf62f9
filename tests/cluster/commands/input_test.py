#!/usr/bin/env python3
"""Input as people type and save it, control characters in output, and the limits of a request."""
import json
import os
import re
import subprocess
from pathlib import Path

import search_path  # noqa: F401
from backend_test import CLIENT, PROTOS, PYTHON
from containers import ContainerdTest, main, root_file_system
from idle_clock import daemons, stat_of
from lab import SOURCE, run, wait_until

INVALID_ARGUMENT, NOT_STARTED = 2, 125  # exit codes of `shoal`
CONTROL = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f]")
HOSTILE = "x\x1b[2J\x9b\x7f\nforged"
CREATE = ("create", "--pull", "never")
RUN = ("run", "--rm", "--pull", "never", "--network", "none")
SERVICE = ("service", "create", "-d", "--replicas", "0", "--name")
# The quadratic code needed more than a minute for these requests, and now they take under a second.
QUICK_CPU_SECONDS = 15


class Input(ContainerdTest):
    JOIN = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab.shoal("h1", "init", "--advertise-addr", cls.lab.env("h1")["ADDRESS"])
        root_file_system(cls.files / "root.tar")
        cls.lab.shoal("h1", "import", "-c", 'CMD ["sh"]', cls.files / "root.tar", "box")

    def shoal(self, *arguments, check=True):
        return self.lab.shoal("h1", *arguments, check=check)

    def cpu_seconds(self):
        """Returns the CPU time of the daemon and of all finished commands."""
        ticks = stat_of(*daemons(self.lab, "h1"))[11:15] + stat_of("self")[13:15]
        return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")

    def quickly(self, *arguments, check=True):
        start = self.cpu_seconds()
        done = self.shoal(*arguments, check=check)
        self.assertLess(self.cpu_seconds() - start, QUICK_CPU_SECONDS)
        return done

    def assert_refused(self, cause, *arguments):
        done = self.quickly(*arguments, check=False)
        self.assertIn(cause, done.stderr)
        self.assertEqual(done.returncode, NOT_STARTED if "exec" in arguments else INVALID_ARGUMENT)

    def variables(self, count, value="1"):
        path = self.files / "variables"
        path.write_text("".join(f"V{i}={value}\n" for i in range(count)))
        return path

    def test_an_env_file_from_windows(self):
        path = self.files / "env"
        path.write_text("V1=café\r\n\r\n  V2=2\r\n\t# V3=old\r\n", encoding="utf-16")
        lines = self.shoal(*RUN, "--env-file", path, "--entrypoint=", "box", "env").stdout.split()
        self.assertEqual([line for line in lines if "V" in line], ["V1=café", "V2=2"])

    def test_the_largest_environment_runs(self):
        done = self.quickly(*RUN, "--env-file", self.variables(16384), "box", "env")
        self.assertEqual(len(re.findall(r"^V\d+=1$", done.stdout, re.M)), 16384)

    def test_requests_above_a_limit_are_refused_quickly(self):
        self.shoal("run", "-d", "--name", "idle", "--network", "none", "box", "sleep", "1000")
        self.addCleanup(self.shoal, "rm", "-f", "idle")
        many = ("--env-file", self.variables(20000))
        for command in ((*CREATE, *many, "box"), (*SERVICE, "big", *many, "box"),
                        ("exec", *many, "idle", "true")):
            self.assert_refused("too many environment variables: 20000 (the limit is 16384)",
                                *command)
        self.assert_refused("too many environment variables", *CREATE, "--env-file",
                            self.variables(60000), "box")
        self.assert_refused("the request is too large", *CREATE, "--env-file",
                            self.variables(40, "x" * 100000), "-l", "a=" + "x" * 100000,
                            "-l", "b=" + "x" * 100000, "box")
        for command in (CREATE, (*SERVICE, "big")):
            self.assert_refused("too many published ports: 65535", *command, "-p",
                                "1-65535:1-65535", "box")
        labels = [f"--label=k{i}" for i in range(4097)]
        self.assert_refused("too many labels: 4097", "volume", "create", *labels, "big")
        self.assertEqual(self.shoal("ps", "-a", "--format", "{{.Names}}").stdout, "idle\n")
        self.assertEqual(self.shoal("service", "ls", "-q").stdout, "")

    def test_the_daemon_names_the_field_that_is_not_utf8(self):
        descriptors = self.files / "descriptors"
        run("protoc", "-I.", "--include_imports", "-o", descriptors, *PROTOS, cwd=SOURCE)
        request = b"\x0a\x02v1\x12\x09\x0a\x01k\x12\x04caf\xe9"  # name "v1" and one label
        calls = json.dumps([["shoal.containers.Containers.CreateVolume", request.hex()]])
        result = json.loads(self.lab.on("h1", PYTHON, "-B", CLIENT, self.lab.env("h1")["SOCKET"],
                                        descriptors, calls).stdout)
        self.assertEqual(result["code"], "INVALID_ARGUMENT")
        self.assertIn("the text in labels.value is not valid UTF-8", result["error"])
        self.assertEqual(self.shoal("volume", "ls", "-q").stdout, "")

    def assert_harmless(self, text):
        self.assertIn("forged", text)
        self.assertNotRegex(text, CONTROL)
        self.assertNotRegex(text, re.compile("^forged", re.M))

    def join_with_hostname(self, hostname):
        self.lab.on("h2", "python3", "-c", f"import socket; socket.sethostname({hostname!r})")
        self.lab("restart", "h2")
        token = self.shoal("join-token", "worker", "-q").stdout.strip()
        self.lab.shoal("h2", "join", "--token", f"  {token} \r\n", self.lab.env("h1")["ADDRESS"])
        self.addCleanup(self.lab.shoal, "h2", "leave", "--force")

    def test_a_hostname_that_is_not_utf8_can_join(self):
        self.join_with_hostname(b"caf\xe9")
        self.assertIn("caf\\xe9", self.shoal("node", "ls").stdout)

    def test_control_characters_in_a_hostname_are_escaped(self):
        self.join_with_hostname(HOSTILE.encode())
        wait_until(lambda: "forged" in self.shoal("status").stdout, "h1 sees the member")
        for command in (("node", "ls"), ("status",), ("node", "ls", "--json")):
            self.assert_harmless(self.shoal(*command).stdout)
        self.assert_harmless(self.lab.shoal("h2", "status").stdout)
        self.assertIn(HOSTILE, [row["Hostname"] for row in self.lab.json("h1", "node", "ls",
                                                                         "--json")])
        for host in self.hosts:
            self.assertNotRegex(Path(self.lab.env(host)["LOG"]).read_text(), CONTROL)

    def test_control_characters_in_labels_and_errors_are_escaped(self):
        self.shoal(*SERVICE, "odd", "--label", f"a={HOSTILE}", "box")
        self.addCleanup(self.shoal, "service", "rm", "-d", "odd")
        self.assert_harmless(self.shoal("service", "inspect", "--pretty", "odd").stdout)
        self.assert_harmless(self.shoal("service", "inspect", "odd").stdout)
        self.assert_harmless(self.shoal(*CREATE, HOSTILE, check=False).stderr)
        self.assertNotRegex(self.shoal("ps", HOSTILE, check=False).stderr, CONTROL)
        self.assertEqual(self.shoal(*RUN, "box", "echo", HOSTILE).stdout, HOSTILE + "\n",
                         "the output of a container is not changed")

    def test_status_warns_about_settings_that_dockerd_would_apply(self):
        path = self.files / "daemon\x1b.json"
        path.write_text('{"init": true, "storage-driver": "overlay2"}')
        self.lab("stop", "h2")
        self.addCleanup(self.lab, "start", "h2")
        daemon = self.lab.start("h2", "shoald", "--config-file", path)
        try:
            wait_until(lambda: self.lab.shoal("h2", "status", check=False).returncode == 0,
                       "the daemon answers")
            status = self.lab.shoal("h2", "status").stdout
            pid = (Path(self.lab.env("h2")["STATE_DIR"]) / "lock").read_text().split()[0]
            subprocess.run(["kill", "-HUP", pid], check=True)
            log = ""
            while "reloaded" not in log and daemon.poll() is None:
                log += daemon.stderr.readline()
        finally:
            daemon.terminate()
            daemon.communicate()
        self.assertRegex(status, 'WARNING: .*"init" is ignored')
        self.assertNotIn("storage-driver", status)
        self.assertRegex(log, 'warning .*"storage-driver" is ignored')
        self.assertRegex(log, r"reloaded the configuration file=.*daemon\\x1b\.json")


if __name__ == "__main__":
    main()
