#!/usr/bin/env python3
"""Every command in README.md is run: in a lab here, or by the test that RUN_ELSEWHERE names."""
import json
import unittest

import search_path  # noqa: F401
import transcripts
from containers import ContainerdTest, main, root_file_system
from docker_api import DOCKER, NEW_CLIENTS
from lab import SOURCE, run
from transcripts import Step, TranscriptTest

# These commands change the host or need all of its CPUs. Each test takes its command from the
# README with readme_command(), so it runs whatever the README says.
RUN_ELSEWHERE = {
    "./deploy/package": "tests/package/booted.py",
    "apt": "tests/package/booted.py",
    "./deploy/quickstart": "tests/cluster/commands/quickstart_test.py",
}
OVER_SSH = 4  # the commands from empty servers to the database
RECORDED_MODEL = SOURCE / "tests/cluster/deploy/readme_model.json"
# It is no valid plugin of the Docker client, so `shoal deploy` runs it as docker-compose.
MOCK_COMPOSE = """#!/bin/sh
case "$*" in
  "version --short") echo 5.0.0 ;;
  *"config --format json") cat "$(dirname "$0")/model.json" ;;
  *"build -- api db frontend") docker build -t shop-api -t shop-db -t shop-frontend deploy/shop ;;
  *) exit 1 ;;
esac
"""


def is_run_elsewhere(command):
    """Whether another test or CI runs this command of an sh block."""
    if command == "sudo ./tests/run":
        return "exec ./tests/run default " in (SOURCE / ".ci/run").read_text(encoding="utf-8")
    if command in transcripts.readme_commands_over_ssh():
        return "readme_commands_over_ssh()" in (SOURCE / "tests/package/ssh_test.py").read_text()
    return any(f'readme_command("{program}")' in (SOURCE / test).read_text(encoding="utf-8")
               and command == "sudo " + transcripts.readme_command(program)
               for program, test in RUN_ELSEWHERE.items())


class Coverage(unittest.TestCase):
    def test_the_commands_outside_the_lab_are_run_elsewhere(self):
        commands = [step.command for step in transcripts.read("README.md") if step.host is None]
        self.assertEqual([command for command in commands if not is_run_elsewhere(command)], [])
        self.assertEqual(len(commands), len(RUN_ELSEWHERE) + 1 + OVER_SSH)

    def test_an_unknown_command_is_noticed(self):
        for command in ("make install", "sudo ./tests/run long", "sudo ./deploy/quickstart -x"):
            self.assertFalse(is_run_elsewhere(command), command)

    def test_no_code_block_is_overlooked(self):
        for text in ("    make", "\tmake", "```\nmake\n```", "```bash\nmake\n```", "~~~\nmake\n~~~",
                     "- item\n  ```sh\n  make\n  ```", ">     make", "<pre>make</pre>",
                     "```console\n$ make\n```", "```sh\nmake"):
            with self.subTest(text), self.assertRaises(ValueError):
                transcripts.parse(text)

    def test_both_kinds_of_block_are_read(self):
        text = "```sh\none  # why\n```\nText.\n```console\nh2$ two \\\n    -x\noutput\n```\n"
        self.assertEqual(transcripts.parse(text),
                         [Step(None, "one"), Step("h2", "two \\\n    -x", "output\n")])


class Readme(ContainerdTest, TranscriptTest):
    COMMAND_SECONDS = 300

    def install_compose(self):
        """Installs the real Compose if the long tier has one, and otherwise its mock."""
        program = self.files / "cli-plugins/docker-compose"
        program.parent.mkdir()
        model = RECORDED_MODEL.read_text().replace("/project", str(SOURCE))
        if NEW_CLIENTS:
            program.symlink_to(DOCKER.with_name("docker-compose"))
            real = run(program, "-f", "deploy/shop/compose.yaml", "config", "--format=json",
                       cwd=SOURCE)
            self.assertEqual(json.loads(real.stdout)["services"], json.loads(model)["services"])
        else:
            program.with_name("model.json").write_text(model)
            program.write_text(MOCK_COMPOSE)
            program.chmod(0o755)
        return program.parent

    def test_the_commands_on_two_hosts(self):
        root_file_system(self.files / "busybox.tar")
        self.lab.shoal("h1", "import", self.files / "busybox.tar", "busybox")
        self.exports["h1"] = (f"export PATH={DOCKER.parent}:{self.install_compose()}:$PATH "
                              f"DOCKER_CONFIG={self.files}\n")
        self.follow(step for step in transcripts.read("README.md") if step.host)
        for host in self.hosts:
            self.follow([Step(host, "curl -sS 192.0.2.2:8080", "<h1>The shop</h1>\n...fish...")])
        # The worker has a task and an ingress endpoint, and neither requires --force.
        self.lab.shoal("h2", "leave")


if __name__ == "__main__":
    main()
