"""A worker that lacks threads, inodes or a writable disk warns, and keeps its daemon and tasks."""
import contextlib
import os
import re
from collections.abc import Iterator
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import run, wait_until

STATE = "/var/lib/shoal"


class Shortages(ContainerdTest):
    HOSTS = 2

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        root_file_system(cls.files / "root.tar")
        cls.lab.shoal("h2", "import", cls.files / "root.tar", "box")

    def service(self, name: str, flags: str = "") -> None:
        self.lab.shoal("h1", "service", "create", "-d", "--no-resolve-image", "--name", name,
                       "--constraint", "node.hostname==h2", "--stop-grace-period", "0s",
                       *flags.split(), "box", "sleep", "1000")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", name)

    def running(self, name: str) -> list[str]:
        rows = self.lab.shoal("h1", "service", "ps", name, "--format",
                              "{{.ID}} {{.CurrentState}}").stdout.splitlines()
        return [row.split()[0] for row in rows if " Running " in row]

    def expect_warning(self, words: str) -> None:
        wait_until(lambda: words in str(self.lab.json("h2", "status", "--json")["Health"]), words)
        wait_until(lambda: words in self.lab.shoal("h1", "node", "ls").stderr, "node ls warns")

    @contextlib.contextmanager
    def no_more_threads(self, pid: str) -> Iterator[None]:
        root = Path("/sys/fs/cgroup")
        controller = "pids" if (root / "pids").is_dir() else ""
        lines = Path(f"/proc/{pid}/cgroup").read_text().splitlines()
        before = dict(line.split(":", 2)[1:] for line in lines)[controller].lstrip("/")
        group = root / controller / f"shoal-test-{os.getpid()}"
        group.mkdir()
        self.addCleanup(group.rmdir)
        (group / "pids.max").write_text("1")
        (group / "cgroup.procs").write_text(pid)
        try:
            yield
        finally:
            (root / controller / before / "cgroup.procs").write_text(pid)

    @contextlib.contextmanager
    def state_on_ext4(self) -> Iterator[None]:
        image = self.files / "disk"
        self.lab("stop", "h2")
        run("mkfs.ext4", "-qF", "-N", "200", "-d", self.lab.env("h2")["STATE_DIR"], image, "16M")
        mounted = self.lab.on("h2", "mount", "-o", "loop,errors=remount-ro", image, STATE,
                              check=False)
        self.lab("start", "h2")
        if mounted.returncode != 0:
            self.skipTest("cannot mount a loop device: " + mounted.stderr)
        try:
            yield
        finally:
            self.lab("stop", "h2")
            self.lab.on("h2", "umount", "--lazy", STATE)
            self.lab("start", "h2")

    def test_a_daemon_without_threads_warns_and_starts_its_tasks_later(self) -> None:
        pid = self.lab.env("h2")["PID"]
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "net")
        with self.no_more_threads(pid):
            self.service("later", "--replicas 3 --network net -p 8080:80 --restart-condition none")
            self.expect_warning("cannot start a thread")
        wait_until(lambda: len(self.running("later")) == 3, "the tasks run", 90)
        self.assertEqual(self.lab.env("h2")["PID"], pid)

    def test_a_promotion_without_threads_is_postponed(self) -> None:
        pid = self.lab.env("h2")["PID"]

        def manages() -> bool:
            return self.lab.shoal("h2", "node", "ls", check=False).returncode == 0

        with self.no_more_threads(pid):
            late = self.lab.shoal("h1", "--timeout", "3", "node", "promote", "h2", check=False)
            self.assertRegex(late.stderr, "h2 is not (a manager yet|connected)")
            wait_until(lambda: re.search("role, retrying.*start a thread", self.lab.log("h2", 50)),
                       "the promotion fails")
        wait_until(lambda: "Reachable" in self.lab.shoal("h1", "node", "ls").stdout, "it joins", 90)
        self.lab.shoal("h1", "node", "demote", "h2")
        wait_until(lambda: not manages(), "it is a worker again")
        self.assertEqual(self.lab.env("h2")["PID"], pid)

    def test_a_start_on_a_read_only_disk_uses_no_restart_attempt(self) -> None:
        containers = Path(self.lab.env("h2")["STATE_DIR"]).parent / "containers"
        wait_until(lambda: not self.lab.shoal("h2", "ps", "-aq").stdout, "no container is left")
        self.lab.on("h2", "mount", "-t", "tmpfs", "-o", "ro", "broken", containers)
        try:
            self.expect_warning("is read-only")
            self.service("once", "--restart-condition none")
            wait_until(lambda: "the node gave up the task" in self.lab.shoal(
                "h1", "service", "ps", "--no-trunc", "once").stdout, "the start fails")
        finally:
            self.lab.on("h2", "umount", "--lazy", containers)
        wait_until(lambda: self.running("once"), "the task runs", 60)

    def test_a_check_without_inodes_has_no_result(self) -> None:
        self.service("web", "--health-cmd true --health-interval 2s --health-retries 1")
        tasks = wait_until(lambda: self.running("web"), "the task runs")
        container = self.lab.shoal("h2", "ps", "-q", "--no-trunc", "-f", "name=web").stdout.strip()
        pipes = Path(self.lab.env("h2")["STATE_DIR"]).parent / "containers" / container / "io"

        def last_check() -> dict:
            return self.lab.json("h2", "inspect", container)[0]["State"]["Health"]["Log"][-1]

        # The pause keeps the mount from hiding the pipes of a check that has begun.
        self.lab.shoal("h2", "pause", container)
        self.lab.on("h2", "mount", "-t", "tmpfs", "-o", "nr_inodes=1", "full", pipes)
        try:
            self.lab.shoal("h2", "unpause", container)
            self.expect_warning("a health check cannot run")
            before = last_check()
        finally:
            self.lab.on("h2", "umount", "--lazy", pipes)
        wait_until(lambda: last_check() != before, "the checks go on")
        self.assertEqual((before["ExitCode"], self.running("web")), (0, tasks))

    def test_a_check_beyond_the_containers_own_limit_fails(self) -> None:
        self.lab.shoal("h2", "run", "-d", "--name", "small", "--network", "none",
                       "--health-cmd", "true | true", "--health-interval", "1s", "box",
                       "sleep", "1000")
        self.addCleanup(self.lab.shoal, "h2", "rm", "-f", "small")
        self.lab.shoal("h2", "container", "update", "--pids-limit", "1", "small")
        wait_until(lambda: "(unhealthy)" in self.lab.shoal("h2", "ps").stdout, "it is unhealthy")

    def test_a_daemon_starts_on_a_full_disk(self) -> None:
        with self.state_on_ext4():
            self.lab("stop", "h2")
            self.lab.on("h2", "sh", "-c",
                        f"cd {STATE} && (head -c 32m /dev/zero >zeros; seq 300 | xargs touch)",
                        check=False)
            self.lab("start", "h2")
            self.expect_warning("little or no free space")

    def test_an_error_of_ext4_is_noticed_and_the_daemon_still_starts(self) -> None:
        with self.state_on_ext4():
            device = self.lab.on("h2", "findmnt", "-no", "SOURCE", "-M", STATE).stdout.split()[-1]
            self.assertRegex(device, r"^/dev/loop\d+$")
            Path("/sys/fs/ext4", Path(device).name, "trigger_fs_error").write_text("test")
            self.expect_warning("is read-only")
            self.lab("restart", "h2")
            self.expect_warning("is read-only")


if __name__ == "__main__":
    main()
