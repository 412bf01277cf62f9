#!/usr/bin/env python3
"""The parts of deploy/machines that work without a machine. This needs no root."""
import ast
import graphlib
import os
import struct
import sys
import tempfile
import threading
import unittest
from pathlib import Path
from unittest import mock

MODULES = Path(__file__).resolve().parents[3] / "deploy/machines"
sys.path.insert(0, str(MODULES))

import cuts  # noqa: E402
import file_server  # noqa: E402
import qemu  # noqa: E402
import workspace  # noqa: E402
from cluster import Cluster  # noqa: E402
from file_server import NFS, Files, Request, opaque, words  # noqa: E402

GETATTR, LOOKUP, ACCESS, READ, WRITE, READDIR = 1, 3, 4, 6, 7, 16
ATTRIBUTES = 4 + 84  # bytes, with the flag that says that they follow


class ScratchTest(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))


class Imports(unittest.TestCase):
    def test_they_have_one_direction(self):
        """This counts the imports under `if TYPE_CHECKING` too."""
        def imported(path):
            for node in ast.walk(ast.parse(path.read_text())):
                if isinstance(node, ast.Import):
                    yield from (each.name for each in node.names)
                elif isinstance(node, ast.ImportFrom):
                    yield node.module

        graphlib.TopologicalSorter(
            {path.stem: set(imported(path)) for path in MODULES.glob("*.py")}).prepare()


class Cuts(unittest.TestCase):
    def cut(self, line, one_way=False):
        return cuts.between(*cuts.sides(line.split()), ["h1", "h2", "h3"], one_way)

    def test_groups(self):
        for line in "h1,h2 h3", "h1,h2", "h3 h1 h2":
            self.assertEqual(cuts.described(self.cut(line)),
                             [("cut", "h1", "h3"), ("cut", "h2", "h3")])

    def test_one_way(self):
        self.assertEqual(self.cut("h2", True), {("one_way", "h2", "h1"), ("one_way", "h2", "h3")})

    def test_healing_one_machine_keeps_the_other_cuts(self):
        left = cuts.without(self.cut("h2") | self.cut("h3") | self.cut("h1 h2"), ["h2"])
        self.assertEqual(cuts.described(left), [("cut", "h3", "")])


class KvmProbe(ScratchTest):
    def problem(self, script):
        (self.dir / "kvm").touch()
        with mock.patch.multiple(qemu, KVM=self.dir / "kvm", PROGRAM=["sh", "-c", script]):
            return qemu.kvm_problem(Path("kernel"), b"", dict(os.environ))

    def test_each_failure_has_its_reason(self):
        self.assertEqual(self.problem("echo shoal: alive"), "")
        self.assertRegex(self.problem("echo busy >&2; exit 1"), "code 1\n  busy")
        self.assertRegex(self.problem("echo Kernel panic"), "crashed\n  Kernel panic")
        with mock.patch.object(qemu, "PROBE_SECONDS", 0.1):
            self.assertIn("did not boot within", self.problem("exec sleep 600"))
        for path, reason in (self.dir / "absent", "does not exist"), (self.dir, "cannot open"):
            with mock.patch.object(qemu, "KVM", path):
                self.assertIn(reason, qemu.kvm_problem(Path("kernel"), b"", {}))


class Locks(ScratchTest):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.object(workspace, "BASE", self.dir / "base"))
        self.cluster = Cluster("locks")

    def test_a_lock_leaves_no_directory(self):
        with self.cluster.lock():
            pass
        self.assertEqual(list(self.dir.iterdir()), [])

    def test_only_commands_for_the_same_machine_wait(self):
        for name in "h1", "h2":
            (self.cluster.root / name).mkdir(parents=True)
            (self.cluster.root / name / "ready").touch()

        def enter(lock):
            def run():
                with lock:
                    pass

            thread = threading.Thread(target=run, daemon=True)
            thread.start()
            return thread

        with self.cluster.changing(["h1"]):
            enter(self.cluster.changing(["h2"])).join()
            waiting = [enter(self.cluster.changing(["all"])), enter(self.cluster.lock())]
            for thread in waiting:
                thread.join(0.1)
                self.assertTrue(thread.is_alive())
        for thread in waiting:
            thread.join()

    def test_the_name_default_is_the_default_cluster(self):
        self.assertEqual(Cluster("default").fabric.path, Cluster("").fabric.path)


class FileServer(ScratchTest):
    def setUp(self):
        super().setUp()
        self.journal = self.enterContext(tempfile.TemporaryFile("a+"))
        self.files = Files(self.journal)
        self.root = words(self.files.find(str(self.dir)).handle)
        (self.dir / "file").write_text("first")

    def call(self, procedure, handle, arguments=b"", user=0):
        """Returns the status of the call and of the procedure, and a reader of the results."""
        credentials = words(0) + opaque(b"h1") + words(user, user, 0)
        reply = Request(file_server.answer(self.files, Request(
            words(7, 0, 2, NFS, 3, procedure, 1) + opaque(credentials) + words(0, 0) +
            opaque(handle) + arguments)))
        self.assertEqual([reply.number() for _ in range(5)], [7, 1, 0, 0, 0])
        return (reply.number(), reply.number()), reply

    def look_up(self, name):
        status, reply = self.call(LOOKUP, self.root, opaque(name))
        return status[1] or reply.opaque()

    def read(self, handle):
        status, reply = self.call(READ, handle, struct.pack("!QI", 0, 100))
        reply.offset += ATTRIBUTES + 8
        return status[1] or reply.opaque()

    def replace(self):
        (self.dir / "new").write_text("the second")
        (self.dir / "new").rename(self.dir / "file")

    def test_errors(self):
        self.assertEqual(self.look_up(b"absent"), 2)
        self.assertEqual(self.call(GETATTR, words(99))[0], (0, 70))
        self.assertEqual(self.call(WRITE, self.look_up(b"file"))[0][0], 3)
        (self.dir / "link").symlink_to("file")
        self.assertEqual(self.read(self.look_up(b"link")), 22)

    def test_a_file_in_use_outlives_its_replacement(self):
        handle = self.look_up(b"file")
        self.assertEqual(self.read(handle), b"first")
        self.replace()
        self.assertEqual((self.look_up(b"file"), self.read(handle)), (handle, b"first"))

    def test_an_unread_file_is_looked_up_again(self):
        handle = self.look_up(b"file")
        self.replace()
        self.assertEqual((self.read(handle), self.read(self.look_up(b"file"))), (70, b"the second"))

    def test_the_next_server_knows_the_handles_and_what_has_changed(self):
        handle = self.look_up(b"file")
        self.files = Files(self.journal)
        self.assertEqual((self.files.reopen(), self.read(handle)), ([], b"first"))
        self.replace()
        self.assertEqual(Files(self.journal).reopen(), [str(self.dir / "file")])

    def test_a_private_file_is_for_its_owner(self):
        (self.dir / "file").chmod(0o700)
        for user, granted in (os.getuid(), 0x21), (os.getuid() + 1, 0):
            _, reply = self.call(ACCESS, self.look_up(b"file"), words(0x2d), user)
            reply.offset += ATTRIBUTES
            self.assertEqual(reply.number(), granted)

    def test_a_long_directory_comes_in_parts(self):
        for number in range(50):
            (self.dir / f"name{number}").touch()
        names, cookie, at_end = [], 0, False
        while not at_end:
            _, reply = self.call(READDIR, self.root, struct.pack("!QQI", cookie, 0, 512))
            self.assertLessEqual(len(reply.data) - reply.offset, 512)
            reply.offset += 12
            while reply.number():
                _, name, cookie = reply.number(8), reply.opaque(), reply.number(8)
                names.append(name.decode())
            at_end = reply.number()
        self.assertCountEqual(names, [".", "..", *os.listdir(self.dir)])


if __name__ == "__main__":
    unittest.main()
