#!/usr/bin/env python3
"""Types the commands of the guide "Test clusters".

They run in a directory that looks like a built clone. "$ COMMAND" is typed on the outer machine,
and "root@hI:~# COMMAND" into the shell that the previous step has opened.
"""
import re
import subprocess
import unittest

from outer import BIN, DOCKER, SLOW_SECONDS, SOURCE, OuterTest, main, run
from machines import Refused, check_output
from transcripts import OTHER_CODE, SUDO

GUIDE = (SOURCE / "docs/guides/test-clusters.md").read_text(encoding="utf-8")
EXCERPT = re.compile(r"^```sh\n(.*?)^```$", re.MULTILINE | re.DOTALL)
BLOCK = re.compile(r"^```console\n(.*?)^```$", re.MULTILINE | re.DOTALL)
IN_SHELL = re.compile(r"^root@h\d:~# (.*)\n", re.MULTILINE)
# The test types faster than a person, so it repeats these until the cluster has caught up.
QUERY = re.compile(r"\b(curl|ls)\b")


def steps():
    """Yields each command with its input and its output."""
    for block in BLOCK.findall(GUIDE):
        for step in re.split(r"^\$ ", block, flags=re.MULTILINE)[1:]:
            command, _, rest = step.partition("\n")
            yield command, "\n".join(IN_SHELL.findall(rest)), IN_SHELL.sub("", rest)


class Coverage(unittest.TestCase):
    def test_no_command_is_overlooked(self):
        self.assertTrue(all(block.startswith("$ ") for block in BLOCK.findall(GUIDE)))
        prose = EXCERPT.sub("", BLOCK.sub("", GUIDE))
        self.assertEqual(list(filter(OTHER_CODE.match, prose.splitlines())), [])

    def test_the_excerpt_is_from_the_example(self):
        excerpt, = EXCERPT.findall(GUIDE)
        self.assertIn(excerpt, (SOURCE / "deploy/etcd/run").read_text(encoding="utf-8"))

    def test_the_guide_is_short(self):
        self.assertLess(len(GUIDE.split()), 1500)


class Guide(OuterTest):
    def make_clone(self):
        (self.files / "deploy").symlink_to(SOURCE / "deploy")
        (self.files / "build/release").mkdir(parents=True)
        (self.files / "build/release/bin").symlink_to(BIN)
        (self.files / "docker").symlink_to(DOCKER)
        self.environment = {**self.vm.environment, "SHOAL_LAB": self.vm.name,
                            "LOG_DIR": str(self.files / "logs"),
                            "no_proxy": "127.0.0.1", "DOCKER_CONFIG": str(self.files)}
        self.environment["PATH"] = f"{self.files}:{self.environment['PATH']}"
        self.addCleanup(run, SOURCE / "deploy/lab", "down", env=self.environment)

    def type(self, command, typed, expected):
        done = subprocess.run(["bash", "-o", "pipefail", "-c", SUDO + command], input=typed,
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              cwd=self.files, env=self.environment, timeout=SLOW_SECONDS)
        if done.returncode:
            raise Refused(f"{command}\nexit code {done.returncode}\n{done.stdout}")
        check_output(command, done.stdout, expected)
        return True

    def test_the_commands(self):
        self.make_clone()
        for command, typed, expected in steps():
            print("$", command, flush=True)
            command = command.replace("/shoal-vm/default/", f"/shoal-vm/{self.vm.name}/")
            if command.startswith("export "):
                self.environment.update([command.removeprefix("export ").split("=")])
            elif command.endswith(" &"):
                started = subprocess.Popen(["sh", "-c", "exec" + command[len("sudo"):-1]],
                                           cwd=self.files, env=self.environment,
                                           stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
                self.addCleanup(started.wait)
                self.addCleanup(started.kill)
            elif QUERY.search(command):
                self.wait(lambda: self.type(command, typed, expected), command)
            else:
                self.type(command, typed, expected)
            if command.endswith("lab down"):
                self.leave_the_network()
            elif command.endswith("vm down"):  # The next cluster downloads Debian.
                self.return_to_the_network()


if __name__ == "__main__":
    main()
