"""Health checks and detached execs can write output, and inspect shows what a check wrote."""
import json
import signal
import time
from datetime import datetime, timedelta, timezone
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import wait_until


class Health(ContainerdTest):
    HOSTS = 1
    JOIN = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "root.tar")
        cls.lab.shoal("h1", "import", cls.files / "root.tar", "box")

    def start(self, *flags):
        started = self.lab.shoal("h1", "run", "-d", "--network", "none", *flags,
                                 "box", "sleep", "1000")
        self.addCleanup(self.lab.shoal, "h1", "rm", "-f", started.stdout.strip())
        return started.stdout.strip()

    def health(self, container):
        return json.loads(self.lab.shoal("h1", "inspect", container).stdout)[0]["State"]["Health"]

    def verdict(self, command, *flags):
        """Returns the status and the last log entry after the first checks with `command`."""
        container = self.start("--health-cmd", command, "--health-interval", "100ms",
                               "--health-retries", "1", *flags)
        wait_until(lambda: self.health(container)["Status"] != "starting", "a check has run")
        health = self.health(container)
        last = health.get("Log", [{}])[-1]
        return health["Status"], last.get("ExitCode"), last.get("Output")

    def test_output_and_exit_code_are_logged(self):
        self.assertEqual(self.verdict("echo well"), ("healthy", 0, "well\n"))
        self.assertEqual(self.verdict("echo well >&2"), ("healthy", 0, "well\n"))
        self.assertEqual(self.verdict("echo ill; exit 3"), ("unhealthy", 3, "ill\n"))
        self.assertEqual(self.verdict("echo well", "-u", "web"), ("healthy", 0, "well\n"))

    def test_output_that_is_not_text_keeps_inspect_valid(self):
        self.assertEqual(self.verdict(r"printf '\377\033[2J'"), ("healthy", 0, "\ufffd\x1b[2J"))

    def test_long_output_is_truncated_and_does_not_block_the_check(self):
        self.assertEqual(self.verdict("yes | head -c 1000000"),
                         ("healthy", 0, "y\n" * 2048 + "..."))

    def test_a_timeout_is_named(self):
        self.assertEqual(self.verdict("echo slow; exec sleep 100", "--health-timeout", "1s"),
                         ("unhealthy", -1, "Health check exceeded timeout (1s): slow\n"))

    def test_a_check_that_ends_while_containerd_hangs_does_not_time_out(self):
        check = "touch /tmp/began; until test -e /tmp/end; do sleep 0.1; done"
        container = self.start("--health-cmd", check, "--health-interval", "1s",
                               "--health-timeout", "5s", "--health-retries", "1000")
        pid = self.lab.json("h1", "inspect", container)[0]["State"]["Pid"]
        files = Path(f"/proc/{pid}/root/tmp")
        wait_until((files / "began").exists, "a check runs")
        self.lab.shoal("h1", "exec", container, "true")  # By now the check's start has returned.
        self.containerd.process.send_signal(signal.SIGSTOP)
        try:
            ended = datetime.now(timezone.utc)
            (files / "end").touch()
            time.sleep(6)  # longer than the timeout
        finally:
            self.containerd.process.send_signal(signal.SIGCONT)
        wait_until(lambda: self.health(container)["Status"] == "healthy", "a check passes")
        # On a slow machine, an earlier check may really have timed out.
        late = ended + timedelta(seconds=6)
        self.assertEqual([each for each in self.health(container)["Log"] if each["ExitCode"] != 0
                          and datetime.fromisoformat(each["End"]) > late], [])

    def test_the_log_keeps_the_last_five_checks(self):
        container = self.start("--health-cmd", "echo >>/tmp/n; wc -l </tmp/n",
                               "--health-interval", "50ms")

        def numbers():
            return [int(check["Output"]) for check in self.health(container).get("Log", [])]
        wait_until(lambda: max(numbers(), default=0) > 5, "six checks have run")
        seen = numbers()
        self.assertEqual(seen, list(range(seen[0], seen[0] + 5)))

    def test_a_detached_exec_can_write(self):
        container = self.start()
        script = "echo out && echo err >&2 && seq 100000; echo $? >/tmp/$0"
        for flags in ("-d", "-dt"):
            with self.subTest(flags):
                self.lab.shoal("h1", "exec", flags, container, "sh", "-c", script, "code" + flags)
                code = wait_until(lambda: self.lab.shoal("h1", "exec", container, "cat",
                                                         "/tmp/code" + flags).stdout, "it ended")
                self.assertEqual(code, "0\n")


if __name__ == "__main__":
    main()
