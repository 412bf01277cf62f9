#!/usr/bin/env python3
"""Tests deploy/quickstart: the demo, a second run of it, and the progress output of the build."""
import os
import pty
import re
import select
import shlex
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

import search_path  # noqa: F401
from lab import COMMAND_SECONDS, SOURCE, Lab, has_exited, main, run, slow, wait_until
from transcripts import read, readme_command

STEP = re.compile(r"^== (.+)\n((?:.*\n)*?)   done in \d+\.\d{3} s$", re.MULTILINE)
SECONDS = 1500  # it builds when SHOAL_BIN_DIR is not set
# The build prints a line, and then fails as soon as the test has seen that line.
CMAKE = """#!/bin/sh
echo "cmake $*" >>calls
[ "$1" = --build ] || exit 0
echo "[1/2] compiling"
read -r _ <seen
exit 1
"""


class Quickstart(unittest.TestCase):
    def quickstart(self):
        done = subprocess.run(shlex.split(readme_command("./deploy/quickstart")), cwd=SOURCE,
                              env=self.lab.environment, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=SECONDS)
        self.assertEqual(done.returncode, 0, done.stdout)
        steps = dict(STEP.findall(done.stdout))
        self.assertEqual(len(steps), done.stdout.count("\n== "), done.stdout)
        for title, result in steps.items():
            self.assertTrue(result.strip(), f"no result of {title}")
        return steps

    def check_first_screen(self, steps: dict[str, str]) -> None:
        for step in read("README.md"):
            if step.host:
                command = step.command.removeprefix("sudo ").partition(" --token")[0]
                self.assertIn(f"{step.host}: {command}", steps)
        self.assertRegex(steps["Search a capture of that request for cleartext"],
                         r"port 7947 .*: [1-9]\d*\n.* in all packets: 0,")
        control = steps["As a control, repeat the request and the search without encryption"]
        self.assertRegex(control, r"port 4789 .*: [1-9]\d*\n.* in all packets: [1-9]")

    def check_tasks_moved(self, output, tasks):
        before, after = output.split("all tasks afterwards:")
        self.assertRegex(before, r"frontend\.\d+ .* h2 +Running +Running")
        nodes = re.findall(r" (h\d) +Running +Running", after)
        self.assertEqual(len(nodes), tasks, output)
        self.assertNotIn("h2", nodes)

    def health_checks_per_second(self):
        services = self.lab.json("h1", "service", "inspect", "frontend", "api", "db")
        return sum(spec["Mode"]["Replicated"]["Replicas"] * 1e9 / (check.get("Interval") or 30e9)
                   for spec in (service["Spec"] for service in services)
                   if (check := spec["TaskTemplate"]["ContainerSpec"].get("Healthcheck")))

    def setUp(self):
        self.lab = Lab()
        self.addCleanup(run, SOURCE / "deploy/containerd", "down")
        self.addCleanup(self.lab.down)

    def check_run(self, number):
        """No request fails, except those that a lost node was serving."""
        steps = self.quickstart()
        self.check_first_screen(steps)
        page = steps["Place an order through h2, and request the page through h3"]
        self.assertIn(f"Orders so far: {number}", page)
        self.assertRegex(page, r"You are [\d.]+\.250")
        watched = re.findall(r"clients sent (\d+) requests, (\d+) failed", "".join(steps.values()))
        self.assertEqual(len(watched), 4)
        for (requests, failed), under_way in zip(watched, (0, 0, 0, 2)):
            self.assertGreater(int(requests), 10)
            self.assertLessEqual(int(failed), under_way, steps)
        self.check_tasks_moved(steps["Drain h2: its tasks move to the other nodes"], 6 + 2)
        self.check_tasks_moved(steps["Disconnect h2: its tasks are replaced"], 8 + 2)
        self.assertRegex(steps["Show the cluster"], r"Leader[^§]*frontend[^§]*alive")
        self.assertLess(self.health_checks_per_second(), 1, "the demo must be cheap to leave on")
        return steps

    def test_once(self):
        self.check_run(1)

    @slow
    def test_twice(self):
        first, second = self.check_run(1), self.check_run(2)
        self.assertEqual(list(first), list(second))
        self.assertIn("already in a cluster", second["h2: shoal join"])


class PrivateContainerd(unittest.TestCase):
    def test_down_stops_shims_and_containers(self):
        script = SOURCE / "deploy/containerd"
        self.addCleanup(run, script, "down")
        socket = run(script, "up").stdout.strip()
        if socket.startswith("/run/"):
            self.skipTest("the system's containerd is running")
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copy(shutil.which("busybox"), root / "sleep")
        ctr = ("ctr", "-a", socket, "-n", f"down{os.getpid()}")
        for name in ("running", "forgotten"):
            run(*ctr, "run", "-d", "--null-io", "--rootfs", root, name, "/sleep", "300")
        pids = [int(line.split()[1]) for line in run(*ctr, "tasks", "ls").stdout.splitlines()[1:]]
        pids += map(int, run("pgrep", "-f", f"shim.* -address {socket}$").stdout.split())
        self.assertEqual(len(pids), 4)
        # containerd loses a shim if its client dies in the middle of a call. A shim whose bundle
        # is gone when containerd starts is in the same state.
        run(*ctr, "tasks", "kill", "-s", "KILL", "forgotten")
        directory = Path(socket).parent
        daemon = int((directory / "pid").read_text())
        os.kill(daemon, signal.SIGKILL)
        wait_until(lambda: has_exited(daemon), "containerd has exited")
        run("runc", "--root", f"/run/containerd/runc/{ctr[-1]}", "delete", "--force", "forgotten")
        shutil.rmtree(next(directory.glob("state/*.v2.task/*/forgotten")))
        run(script, "up")

        run(script, "down")
        self.assertEqual([pid for pid in pids if not has_exited(pid)], [])
        self.assertFalse(directory.exists())


class Build(unittest.TestCase):
    """Runs a copy of the script, with stand-ins for the tools and deploy/install-packages."""

    def check_progress(self, reader, writer):
        self.addCleanup(os.close, reader)
        tree = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (tree / "deploy").mkdir()
        for name in ("quickstart", "build"):
            shutil.copy(SOURCE / "deploy" / name, tree / "deploy")
        for name, text in (("cmake", CMAKE), ("deploy/toolchain", '#!/bin/sh\necho "$PATH"\n'),
                           ("deploy/install-packages", '#!/bin/sh\necho "install $*" >>calls\n')):
            (tree / name).write_text(text)
            (tree / name).chmod(0o755)
        os.mkfifo(tree / "seen")
        seen = os.open(tree / "seen", os.O_RDWR)
        self.addCleanup(os.close, seen)
        with subprocess.Popen([tree / "deploy/quickstart"], stdout=writer,
                              env={"PATH": f"{tree}:{os.environ['PATH']}"}) as script:
            self.addCleanup(os.close, writer)
            try:
                output = b""
                while b"[1/2] compiling" not in output:
                    self.assertTrue(select.select([reader], [], [], COMMAND_SECONDS)[0], output)
                    output += os.read(reader, 4096)
            finally:
                os.write(seen, b"\n")
        self.assertEqual(script.returncode, 1)
        *installs, configure, build = (tree / "calls").read_text().splitlines()
        self.assertEqual(installs, ["install demo build", "install build"])
        self.assertIn("--preset release -DSHOAL_TESTS=OFF", configure)
        self.assertIn("--target programs", build)

    def test_progress_in_a_pipe(self):
        self.check_progress(*os.pipe())

    def test_progress_on_a_terminal(self):
        self.check_progress(*pty.openpty())


if __name__ == "__main__":
    main()
