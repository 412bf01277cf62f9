"""containerd's limits and events, and the cleanup of what a killed daemon left half-done."""
import os
import re
import signal
import subprocess
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from lab import wait_until
from one_host import OneHostTest

NO_NETWORK = ("--network", "none")
# Uses 100 MB, and so is killed under LIMIT.
GREEDY = "dd if=/dev/zero of=/dev/null bs=100M count=1"
LIMIT = "16m"


class Restarts(OneHostTest):
    JOIN = False

    def snapshots(self):
        """Maps each snapshot's key to the rest of its row."""
        rows = [line.split() for line in self.ctr("snapshots", "ls").splitlines()[1:]]
        return {row[0]: row[1:] for row in rows}

    def pid_of(self, container):
        pid, = (int(line.split()[1]) for line in self.ctr("task", "ls").splitlines()
                if line.startswith(container))
        return pid

    def test_more_than_16_mib_of_records_are_found_again(self):
        env = self.files / "env"
        env.write_text("".join(f"V{i}={'0' * 100_000}\n" for i in range(8)))
        names = [f"large{i}" for i in range(12)]
        for name in names:
            self.create(name, *NO_NETWORK, "--env-file", env)
        self.lab("restart", "h1")
        self.assertCountEqual(self.names(), names)

    def test_an_interrupted_create_leaves_no_snapshot_or_directory(self):
        kept = self.create("kept", *NO_NETWORK)
        self.lab("kill", "h1")
        before = self.snapshots()
        orphan, only_directory = "a" * 64, "b" * 64
        self.ctr("snapshots", "prepare", orphan, before[kept][0])  # ctr makes it a GC root too
        for name in (orphan, only_directory, "notes"):
            (self.directory / name / "log").mkdir(parents=True)
        self.lab("start", "h1")
        self.assertEqual(self.names(), ["kept"])
        self.assertEqual(self.snapshots(), before)
        left = {path.name for path in self.directory.iterdir()}
        self.assertEqual(left & {kept, orphan, only_directory, "notes"}, {kept, "notes"})

    def test_only_a_marked_removal_deletes_the_files_of_a_container_without_a_record(self):
        def run_once(name, script):
            container = self.shoal("create", "--name", name, *NO_NETWORK, "box", "sh", "-c",
                                   script).stdout.strip()
            self.shoal("start", name)
            self.shoal("wait", name)
            return container
        lost, removed = run_once("lost", "echo log"), run_once("removed", "echo log")
        self.lab("kill", "h1")
        written = "d" * 64
        self.ctr("snapshots", "prepare", written, self.snapshots()[lost][0])
        self.addCleanup(self.ctr, "snapshots", "rm", written)
        upper = re.search("upperdir=([^,]+)", self.ctr("snapshots", "mounts", "/mnt", written))
        Path(upper[1], "table").write_text("precious")
        self.ctr("containers", "rm", lost, removed)
        (self.directory / removed / "removed").touch()
        self.lab("start", "h1")
        self.assertEqual(self.names(), [])
        self.assertTrue((self.directory / "containers" / lost / f"{lost}-json.log").exists())
        self.assertIn(written, self.snapshots())
        self.assertFalse((self.directory / removed).exists())

    def test_a_container_that_shoal_cannot_read_keeps_its_directory(self):
        foreign = "c" * 64
        self.ctr("containers", "create", "--rootfs", self.files, foreign, "true")
        self.addCleanup(self.ctr, "containers", "rm", foreign)
        (self.directory / foreign).mkdir(parents=True)
        self.lab("restart", "h1")
        self.assertEqual(self.names(), [])
        self.assertTrue((self.directory / foreign).exists())

    def test_an_interrupted_removal_is_finished(self):
        container = self.create("half", *NO_NETWORK)
        self.lab("kill", "h1")
        self.ctr("snapshots", "rm", container)
        self.lab("start", "h1")
        wait_until(lambda: self.names() == [], "the container is removed", 10)
        self.assertEqual(self.ctr("containers", "ls", "-q"), "")
        wait_until(lambda: not (self.directory / container).exists(), "its directory is removed")

    def test_an_unrecorded_start_keeps_its_endpoint(self):
        container = self.create("early")
        self.ctr("task", "start", "-d", "--null-io", container)
        self.shoal("attach", "bridge", "--name", "early", "--pid", self.pid_of(container))
        self.lab("restart", "h1")
        address = wait_until(
            lambda: self.inspect("early")["NetworkSettings"]["Networks"]["bridge"].get("IPAddress"),
            "inspect shows the address", 10)
        self.assertIn(f"inet {address}/", self.shoal("exec", "early", "ip", "address").stdout)

    def test_rm_does_not_kill_a_container_whose_state_is_unknown(self):
        container = self.create("slow", *NO_NETWORK)
        self.lab("stop", "h1")
        self.ctr("task", "start", "-d", "--null-io", container)
        pid = self.pid_of(container)
        shim = int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])
        self.assertIn(container, Path(f"/proc/{shim}/cmdline").read_text())
        os.kill(shim, signal.SIGSTOP)
        try:
            self.lab("start", "h1")
            self.shoal("ps")  # answers after containerd has given up on the shim
            removal = self.lab.start("h1", "shoal", "rm", "slow")
            wait_until(lambda: removal.poll() is not None, "rm gives up", 10)
        finally:
            os.kill(shim, signal.SIGCONT)
        self.assertIn("is unknown", removal.communicate()[1])
        wait_until(lambda: self.inspect("slow")["State"]["Pid"] == pid, "it is shown as running")

    def test_execs_are_deleted_and_health_checks_killed(self):
        check = "test -e /tmp/checked || { touch /tmp/checked; exec sleep 777; }"
        container = self.start("busy", *NO_NETWORK, "--health-interval", "100ms",
                               "--health-timeout", "1h", "--health-cmd", check)
        self.shoal("exec", "-d", "busy", "sleep", "888")

        def processes():
            return self.shoal("exec", "busy", "ps").stdout

        def pipes():
            return {path.stem for path in (self.directory / container / "io").iterdir()}
        wait_until(lambda: "sleep 777" in processes(), "the first check hangs")
        wait_until(lambda: len(pipes()) == 2, "the check and the exec have pipes", 5)
        old = pipes()
        self.lab("kill", "h1")
        self.lab("start", "h1")
        wait_until(lambda: "sleep 777" not in processes(), "the check is killed", 10)
        self.assertIn("sleep 888", processes())
        self.shoal("exec", "busy", "sh", "-c", "kill $(ps | awk '/[s]leep 888/ {print $1}')")
        wait_until(lambda: not pipes() & old, "both execs are deleted", 10)


class KilledClients(OneHostTest):
    JOIN = False

    def kill_after_first_line(self, *arguments):
        with subprocess.Popen(self.lab.command("h1", "shoal", *arguments), stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, env=self.lab.environment) as client:
            line = client.stdout.readline()
            client.kill()
            client.wait()  # The client must not see the end of its input.
        self.assertEqual(line, b"1\n")

    def test_an_exec_finishes_and_is_deleted(self):
        container = self.start("box", *NO_NETWORK)
        self.kill_after_first_line("exec", "-i", "box", "sh", "-c", "echo 1; cat; touch /tmp/read")
        self.kill_after_first_line("exec", "box", "sh", "-c", "seq 200000 && touch /tmp/written")
        wait_until(lambda: self.shoal("exec", "box", "ls", "/tmp").stdout == "read\nwritten\n",
                   "both commands have finished")
        wait_until(lambda: not list((self.directory / container / "io").glob("x*")),
                   "their pipes are deleted")

    def test_the_input_of_run_ends(self):
        self.addCleanup(self.shoal, "rm", "-f", "reader")
        self.kill_after_first_line("run", "-i", "--name", "reader", *NO_NETWORK, "box", "sh", "-c",
                                   "echo 1; cat; exit 7")
        wait_until(lambda: self.inspect("reader")["State"]["ExitCode"] == 7, "it has exited")


class Failures(OneHostTest):
    def oom_killed(self, container):
        return self.inspect(container)["State"]["OOMKilled"]

    def wait_for_error(self, service, text):
        def error():
            shown = self.shoal("service", "ps", "--no-trunc", service).stdout
            return shown if text in shown else None
        wait_until(error, f"service ps shows {text}", 15)

    def test_an_oom_kill_is_reported_until_the_next_start(self):
        once = f"test -e /tmp/ran && exec sleep 1000; touch /tmp/ran; exec {GREEDY}"
        self.start("greedy", *NO_NETWORK, "-m", LIMIT, command=("sh", "-c", once))
        self.assertEqual(self.shoal("wait", "greedy").stdout, "137\n")
        self.assertIs(self.oom_killed("greedy"), True)
        self.shoal("start", "greedy")
        self.assertIs(self.oom_killed("greedy"), False)
        self.shoal("kill", "greedy")
        self.assertIs(self.oom_killed("greedy"), False)

    def test_events_arrive_after_containerd_restarts(self):
        self.containerd.end()
        self.containerd.start()
        wait_until(lambda: self.shoal("images"), "the daemon reaches containerd")
        # The second kill is too late for the check that follows a new subscription.
        for name in ("first", "second"):
            self.start(name, *NO_NETWORK, "-m", LIMIT)
            self.shoal("exec", name, "sh", "-c", "sleep 1.5; " + GREEDY, check=False)
            wait_until(lambda name=name: self.oom_killed(name), "the kill is reported", 10)
            self.assertTrue(self.inspect(name)["State"]["Running"])

    def test_oom_kills_while_no_daemon_runs_are_reported(self):
        wait = "until test -e /gate/open; do sleep 0.1; done; "
        gate = self.files / "gate"
        flags = (*NO_NETWORK, "-m", LIMIT, "-v", f"{gate}:/gate")
        self.start("dies", *flags, command=("sh", "-c", f"{wait} exec {GREEDY}"))
        self.start("lives", *flags,
                   command=("sh", "-c", f"{wait} {GREEDY}; touch /gate/done; sleep 1000"))
        self.lab("kill", "h1")
        (gate / "open").touch()
        wait_until(lambda: (gate / "done").exists() and "STOPPED" in self.ctr("task", "ls"),
                   "both ran out of memory")
        self.lab("start", "h1")
        wait_until(lambda: self.oom_killed("dies") and self.oom_killed("lives"), "both report it")

    def test_service_ps_shows_an_oom_kill(self):
        self.service("hungry", "--limit-memory", LIMIT, command=GREEDY.split())
        self.wait_for_error("hungry", "exit code 137: out of memory (OOMKilled)")

    def test_service_ps_shows_the_output_of_a_failing_check(self):
        check = ("--health-interval", "200ms", "--health-cmd", "echo no database; exit 3")
        self.service("sick", *check, "--health-retries", "1")
        self.service("waiting", *check, "--health-retries", "1000")
        self.service("booting", *check, "--health-start-period", "1h")
        self.wait_for_error("sick", "health check is failing (exit code 3: no database)")
        self.wait_for_error("waiting", "of 1000 times (exit code 3: no database)")
        self.wait_for_error("booting", "has not passed yet (exit code 3: no database)")


if __name__ == "__main__":
    main()
