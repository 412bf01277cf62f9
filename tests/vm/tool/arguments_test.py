#!/usr/bin/env python3
"""The arguments of deploy/vm. This boots nothing and needs no root."""
import os
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "deploy/machines"))

import cluster  # noqa: E402
import commands  # noqa: E402
import workspace  # noqa: E402
from failure import Failure, Misuse  # noqa: E402
from plan import Plan  # noqa: E402
from settings import Settings  # noqa: E402


class Arguments(unittest.TestCase):
    def setUp(self):
        self.base = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.object(workspace, "BASE", self.base))
        self.enterContext(mock.patch.dict(os.environ, SUDO_UID="1234"))
        self.cluster = cluster.Cluster("args")

    def add(self, name, **settings):
        directory = self.cluster.root / name
        directory.mkdir(parents=True)
        Settings(**settings).write(directory)
        (directory / "ready").touch()

    def plan(self, line):
        return Plan(self.cluster, line.split()).new_machines()

    def test_bad_arguments_of_up_are_named(self):
        for line, message in {
                "": "from 1 to 9", "10": 'not "10"', "1 2": 'not "1 2"', "٣": "from 1 to 9",
                "2 --managers 3": "from 1 to 2", "2 --cpus": "--cpus expects a value",
                "2 --memory 1024": 'invalid --memory "1024"', "2 --memory 999999G": "--memory",
                "2 --disk 1M": 'invalid --disk "1M"', "2 --systemd --disk 1G": "2048M or more",
                "2 --kernel h3=sid": "the last machine is h2", "2 --kernel ..": "Debian suite",
                "2 --kernel /no/such": "no such directory", "2 --kvm=no": "unknown option"}.items():
            with self.subTest(line), self.assertRaisesRegex(Misuse, message):
                self.plan(line)

    def test_bad_arguments_of_other_commands_are_named(self):
        self.add("h1")
        for line, message in {
                "shell": "one machine", "log h1 h1": "one machine", "cp a b": "as in h1:",
                "cp h1:/ .": "ends with a name", "load": "load FILE", "load /no/such": "a file",
                "forward h1 0": "PORT expects", "forward h1 0.0.0.0:80:80": "PORT expects",
                "forward h1 65536:80": "OUTER expects", "forward --rm 80": "is not forwarded",
                "impair h1": "--delay, --loss or --rate", "impair h1 --delay 5": "such as 100ms",
                "impair h1 --loss 101%": "a percentage", "impair h1 --rate 0kbit": "from 1kbit",
                "impair h1 --delay 1s;id": "invalid --delay", "reboot": "machine names",
                "shutdown h2": "h2 does not exist", "down h1": "no arguments",
                "clock h1": "OFFSET", "clock h1 5m": "a sign", "clock h1 +3651d": "3650 days",
                "clock h1 -5m": "powered off", "disk h1": "fill|free",
                "snapshot a b": "--rm NAME", "snapshot ../a": "invalid snapshot name",
                "snapshot --rm a": "does not exist", "restore": "restore NAME",
                "restore a": "does not exist", "heal h2": "h2 does not exist",
                "cut h1,h1": "there are none", "wait --timeout 0": "h1 is powered off"}.items():
            verb, *words = line.split()
            with self.subTest(line), self.assertRaisesRegex((Misuse, Failure), message):
                commands.VERBS[verb](self.cluster, words)

    def test_each_machine_gets_its_kernel(self):
        new = self.plan(f"3 --kernel h1=sid --kernel stable --kernel=h3={self.base} --memory 0.5g")
        self.assertEqual([(each.kernel, each.memory, each.owner) for each in new.values()],
                         [(kernel, 512, 1234) for kernel in ("sid", "stable", str(self.base))])

    def test_a_new_machine_is_like_h1(self):
        self.add("h1", systemd=True, cpus=2, disk=4096)
        (name, added), = self.plan("2 --cpus 4").items()
        self.assertEqual((name, added.systemd, added.cpus, added.disk), ("h2", True, 4, 4096))

    def test_up_without_a_number_only_boots(self):
        self.add("h1")
        self.add("h2")
        plan = Plan(self.cluster, [])
        self.assertEqual((plan.names, plan.join), (["h1", "h2"], False))
        self.assertTrue(Plan(self.cluster, ["2"]).join)

    def test_an_option_that_would_change_nothing_is_refused(self):
        self.add("h1", cpus=2, kernel="stable")
        self.add("h2", cpus=2, kernel="sid")
        for line in ("", "2 --cpus 2 --kernel stable --kernel h2=sid"):
            self.assertEqual(self.plan(line), {})
        for line in ("--cpus 1", "2 --systemd", "3 --kernel h1=sid"):
            with self.subTest(line), self.assertRaisesRegex(Failure, "only to new machines"):
                self.plan(line)


if __name__ == "__main__":
    unittest.main()
