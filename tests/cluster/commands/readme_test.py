#!/usr/bin/env python3
"""Every command in README.md is run: in a lab here, or by the test that RUN_ELSEWHERE names."""
import unittest

import search_path  # noqa: F401
import transcripts
from containers import ContainerdTest, main, root_file_system
from docker_api import DOCKER
from lab import SOURCE
from transcripts import Step, TranscriptTest

# These commands change the host or need all of its CPUs. Each test takes its command from the
# README with readme_command(), so it runs whatever the README says.
RUN_ELSEWHERE = {
    "./deploy/package": "tests/package/systemd_test.py",
    "apt": "tests/package/systemd_test.py",
    "./deploy/quickstart": "tests/cluster/commands/quickstart_test.py",
}


def is_run_elsewhere(command):
    """Whether another test or CI runs this command of an sh block."""
    if command == "sudo ./tests/run":
        return "exec ./tests/run default " in (SOURCE / ".ci/run").read_text(encoding="utf-8")
    return any(f'readme_command("{program}")' in (SOURCE / test).read_text(encoding="utf-8")
               and command == "sudo " + transcripts.readme_command(program)
               for program, test in RUN_ELSEWHERE.items())


class Coverage(unittest.TestCase):
    def test_the_commands_outside_the_lab_are_run_elsewhere(self):
        commands = [step.command for step in transcripts.read("README.md") if step.host is None]
        self.assertEqual([command for command in commands if not is_run_elsewhere(command)], [])
        self.assertEqual(len(commands), len(RUN_ELSEWHERE) + 1)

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
    def test_the_commands_on_two_hosts(self):
        root_file_system(self.files / "busybox.tar")
        for host in self.hosts:
            self.lab.shoal(host, "import", self.files / "busybox.tar", "busybox")
            self.exports[host] = (f"export PATH={DOCKER.parent}:$PATH "
                                  f"DOCKER_CONFIG={self.files}\n")
        self.follow(step for step in transcripts.read("README.md") if step.host)
        for host in self.hosts:
            self.follow([Step(host, "curl -sS 192.0.2.2:8080", "<h1>The shop</h1>\n...fish...")])
        # The worker has a task and an ingress endpoint, and neither requires --force.
        self.lab.shoal("h2", "leave")


if __name__ == "__main__":
    main()
