#!/usr/bin/env python3
"""Every command that changes something has done so when it exits with 0.

The commands come from `shoal --help`, so a new one fails this test until effects_table.py has it.
"""
import json
import os
import sys
import tarfile
import tempfile
import unittest
from pathlib import Path

import search_path  # noqa: F401
from containers import main, root_file_system
from docker_api import DOCKER
from effects_table import ELSEWHERE, HELPERS, PROGRAM, READERS, READING_VERBS, STORIES, Row
from lab import SOURCE, ClusterTest, Lab, run, slow, wait_until
from projects import server
from registry import PASSWORD, USER, Registry

sys.path.append(str(SOURCE / "deploy/packaging"))
import manual  # noqa: E402

LINE_SECONDS = 120
COMMAND_FAILED = 99
# This mock of Compose prints the file that it is given as the project's model.
COMPOSE = """#!/bin/sh
[ "$1" = version ] && exec echo 2.40.1
for word; do case $word in *.json) exec cat "${word#--file=}"; esac; done
exit 1
"""


def commands():
    """Returns one spelling of each command, without the groups."""
    directory = Path(os.environ.get("SHOAL_BIN_DIR", SOURCE / "build/release/bin"))
    root = manual.read_program(manual.Programs(directory, []), "shoal")
    return {manual.title(each) for each in root.walk() if not each.usage.endswith("COMMAND")}


class Table(unittest.TestCase):
    def test_it_has_every_command(self):
        known = commands()
        lines = [row.command.partition(" ")[2] + " " for story in STORIES.values() for row in story
                 if isinstance(row, Row)]
        checked = {name for name in known if any(line.startswith(name + " ") for line in lines)}
        reading = {name for name in known if name.split()[-1] in READING_VERBS}
        self.assertCountEqual([*checked, *ELSEWHERE, *READERS, *reading], known)
        for story in STORIES:
            self.assertTrue(hasattr(Effects, f"test_{story}"), story)

    def test_the_tests_that_it_names_exist(self):
        suites = [path.read_text() for path in (SOURCE / "tests/cluster").glob("*/*_test.py")]
        for name in ELSEWHERE.values():
            suite, test = name.split(".")
            self.assertTrue(any(f"class {suite}(" in text and f"def {test}(" in text
                                for text in suites), name)


class Effects(ClusterTest):
    HOSTS = 3
    JOIN = False
    OWN_SRV = True

    @classmethod
    def setUpClass(cls):
        cls.files = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        super().setUpClass()
        program = f"/bin/serve-{cls.lab.name}"  # No other process has this command line.
        cls.write_files(program)
        registry = Registry(cls.lab, "h2", cls.addClassCleanup, password=True)
        cls.environment = {
            **cls.lab.environment, "PATH": f"{cls.files}:{os.environ['PATH']}",
            "DOCKER_CONFIG": str(cls.files), "LAB": str(Lab.PROGRAM), "PROGRAM": program,
            "REGISTRY": registry.address, "LOGIN": USER,
            **{host.upper(): cls.lab.env(host)["ADDRESS"] for host in cls.hosts}}
        cls.shell("h1 init --advertise-addr $H1 && "
                  "h2 join --token $(h1 join-token -q worker) $H1 && "
                  f"h1 import -c 'ENTRYPOINT [\"{program}\"]' root.tar box && "
                  "h1 save -o box.tar box && h2 load -i box.tar")

    @classmethod
    def write_files(cls, program):
        def project(key, argument, replicas=1):
            service = {**server(image="box"), "command": [argument]}
            service["deploy"]["replicas"] = replicas
            return json.dumps({"name": "shop", "services": {key: service}})

        files = {
            "program": PROGRAM, "secret": "first", "newer": "second", "password": PASSWORD,
            "docker": f'#!/bin/sh\n[ "$1" != compose ] && exec {DOCKER} "$@"\n',
            "docker-compose": COMPOSE,
            "first.json": project("app", "app1"), "second.json": project("app", "app2"),
            "third.json": project("other", "app3"), "pair.json": project("other", "app3", 2),
            "stack.json": json.dumps({"version": "3.8", "services": {
                "app": {"image": "box", "command": ["blog"]}}})}
        for name, text in files.items():
            (cls.files / name).write_text(text)
            (cls.files / name).chmod(0o755)
        root_file_system(cls.files / "root.tar")
        with tarfile.open(cls.files / "root.tar", "a") as tar:
            tar.add(cls.files / "program", program)

    @classmethod
    def shell(cls, line, check=True):
        return run("bash", "-c", f"source /dev/stdin; {line}", input=HELPERS, stdin=None,
                   check=check, timeout=LINE_SECONDS, env=cls.environment, cwd=cls.files)

    def check(self, row):
        with self.subTest(row.command):
            self.assertNotEqual(self.shell(row.effect, check=False).returncode, 0,
                                f"`{row.effect}` holds before the command")
        # One shell runs both, so that hardly any time passes between them.
        done = self.shell(f"{row.command} || exit {COMMAND_FAILED}; {row.effect}", check=False)
        output = f"{row.command}\n{done.stdout}{done.stderr}"
        self.assertNotEqual(done.returncode, COMMAND_FAILED, output)
        if done.returncode == 0:
            return
        with self.subTest(row.command):
            self.assertTrue(row.early, f"`{row.effect}` fails after exit code 0 of {output}")
        # The rest of the story builds on the effect.
        wait_until(lambda: self.shell(row.effect), f"the effect of {row.command}")

    def run_story(self, story):
        for row in STORIES[story]:
            if isinstance(row, Row):
                self.check(row)
            else:
                self.shell(row)

    def test_containers(self):
        self.run_story("containers")

    @slow
    def test_images(self):
        self.run_story("images")

    @slow
    def test_networks(self):
        self.run_story("networks")

    def test_services(self):
        self.run_story("services")

    @slow
    def test_placement(self):
        self.run_story("placement")

    def test_projects(self):
        self.run_story("projects")

    def test_membership(self):
        self.run_story("membership")

    @slow
    def test_recovery(self):
        self.run_story("recovery")


if __name__ == "__main__":
    main()
