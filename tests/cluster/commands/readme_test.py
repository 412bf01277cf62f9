#!/usr/bin/env python3
"""Every command in README.md is run: in a lab here, or by the test that RUN_ELSEWHERE names."""
import unittest

import search_path  # noqa: F401
import transcripts
from containers import ContainerdTest, main, root_file_system
from lab import SOURCE
from transcripts import Step, TranscriptTest

# These commands change the host or need all of its CPUs. Each test takes its command from the
# README with readme_command(), so it runs whatever the README says.
RUN_ELSEWHERE = {
    "./deploy/package": "tests/package/booted.py",
    "apt": "tests/package/booted.py",
    "./deploy/quickstart": "tests/cluster/commands/quickstart_test.py",
}
OVER_SSH = 4  # the commands from empty servers to the database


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
    def test_the_commands_on_two_hosts(self):
        root_file_system(self.files / "busybox.tar")
        for host in self.hosts:
            self.lab.shoal(host, "import", self.files / "busybox.tar", "busybox")
        for step in transcripts.read("README.md"):
            if step.host:
                self.type(step)  # Each command must work at the first attempt.
        network, = self.lab.json("h1", "network", "inspect", "demo")
        self.assertIn("encrypted between hosts", network["Notes"][0])


if __name__ == "__main__":
    main()
