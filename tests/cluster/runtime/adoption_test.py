"""A daemon that starts while a container's shim does not answer leaves that container running."""
import contextlib
import json
import os
import signal
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import run, wait_until


def parent_of(pid):
    return int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])


def pause_runc_exec(shim):
    """Returns the pid of a `runc exec` of the shim that was caught and paused, or None."""
    for pid in map(int, run("pgrep", "-P", shim, "-x", "runc", check=False).stdout.split()):
        with contextlib.suppress(OSError):
            os.kill(pid, signal.SIGSTOP)
            if b"\0exec\0" in Path(f"/proc/{pid}/cmdline").read_bytes():
                return pid
            os.kill(pid, signal.SIGCONT)
    return None


class SlowShim(ContainerdTest):
    HOSTS = 1
    JOIN = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "root.tar")
        cls.lab.shoal("h1", "import", cls.files / "root.tar", "box")

    def create(self, *flags):
        made = self.lab.shoal("h1", "create", "--network", "none", *flags, "box", "sleep", "1000")
        self.addCleanup(self.lab.shoal, "h1", "rm", "-f", made.stdout.strip())
        return made.stdout.strip()

    def state(self, container):
        return json.loads(self.lab.shoal("h1", "inspect", container).stdout)[0]["State"]

    def ctr(self, *arguments):
        ctr = ("ctr", "--address", self.containerd.socket)
        namespace, = run(*ctr, "namespaces", "ls", "-q").stdout.split()
        return run(*ctr, "-n", namespace, *arguments).stdout

    def start_daemon_with_paused_shim(self, container, meanwhile=lambda pid: None):
        """Returns the pid of the container's process."""
        pid, = (int(line.split()[1]) for line in self.ctr("task", "ls").splitlines()
                if line.startswith(container))
        shim = parent_of(pid)
        self.assertIn(container, Path(f"/proc/{shim}/cmdline").read_text())
        os.kill(shim, signal.SIGSTOP)
        try:
            self.lab("start", "h1")
            self.lab.shoal("h1", "ps")  # answers after containerd has given up on the shim
            meanwhile(pid)
        finally:
            os.kill(shim, signal.SIGCONT)
        return pid

    def assert_runs_on(self, container, pid):
        wait_until(lambda: self.state(container)["Pid"] == pid, "it is shown with its process")
        self.assertEqual(self.lab.shoal("h1", "exec", container, "echo", "up").stdout, "up\n")
        # The daemon also watches the process again, and sees its real exit code.
        os.kill(pid, signal.SIGKILL)
        self.assertEqual(self.lab.shoal("h1", "wait", container).stdout, "137\n")

    def test_a_running_container_survives(self):
        container = self.create()
        self.lab.shoal("h1", "start", container)
        self.lab("stop", "h1")
        self.assert_runs_on(container, self.start_daemon_with_paused_shim(container))

    def test_a_container_whose_start_was_not_recorded_survives(self):
        container = self.create()
        self.lab("stop", "h1")
        self.ctr("task", "start", "-d", "--null-io", container)
        self.assert_runs_on(container, self.start_daemon_with_paused_shim(container))

    def test_an_exit_during_the_pause_keeps_its_code(self):
        container = self.create()
        self.lab.shoal("h1", "start", container)
        self.lab("stop", "h1")
        self.start_daemon_with_paused_shim(container, lambda pid: os.kill(pid, signal.SIGKILL))
        self.assertEqual(self.lab.shoal("h1", "wait", container).stdout, "137\n")

    def test_a_health_check_that_was_starting_does_not_block_the_shim(self):
        container = self.create("--health-cmd", "true", "--health-interval", "1ms")
        self.lab.shoal("h1", "start", container)
        pid = self.state(container)["Pid"]
        runc = wait_until(lambda: pause_runc_exec(parent_of(pid)), "a health check starts")
        try:
            self.lab("kill", "--daemon-only", "h1")
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.kill(runc, signal.SIGCONT)
        # The shim now waits for a reader of the health check's pipes.
        self.lab("start", "h1")
        self.assert_runs_on(container, pid)
        self.assertNotIn(f"shim to answer id={container}", self.lab.log("h1", lines=200))


if __name__ == "__main__":
    main()
