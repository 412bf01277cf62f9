#!/usr/bin/env python3
"""A run of these tests that is killed leaves no machine behind."""
import subprocess
import sys
import unittest
from pathlib import Path

from machines import COMMAND_SECONDS, Machines, main, wait_until

RUN = """
from machines import Machines
machines = Machines()
machines.guard()
machines.up(1, join=False)
print(machines.name, flush=True)
input()
"""


class Killed(unittest.TestCase):
    def test_its_machine_goes_with_it(self):
        with subprocess.Popen([sys.executable, "-Bc", RUN], cwd=Path(__file__).parent, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as run:
            name = run.stdout.readline().strip()
            self.assertTrue(name, "it came up")
            shown = Machines(name).env("h1")
            files = Path(shown["LOG"]).parent
            qemu = Path("/proc", (files / "pid").read_text(), "exe")
            made = (qemu, files.parent, Path(shown["FABRIC"]))
            self.assertTrue(all(path.exists() for path in made))
            run.kill()
        wait_until(lambda: not any(path.exists() for path in made), "all is gone", COMMAND_SECONDS)


if __name__ == "__main__":
    main()
