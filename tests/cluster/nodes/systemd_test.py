#!/usr/bin/env python3
"""shoald as a system service: its reports to a fake systemd, its group, and a host's shutdown."""
import grp
import json
import os
import re
import shutil
import signal
import socket
import stat
import time
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from host_shutdown import ShutdownTest, saves_on
from idle_clock import IdleClock
from lab import SETTLE_SECONDS, run, slow, wait_until
from suspension import suspended

NOBODY = 65534
GROUP = 61234  # A numeric group needs no entry in /etc/group.
WATCHDOG_SECONDS = 1
ABSTRACT_LISTENER = """
import socket
listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
listener.bind("\\0shoal-test-notify")
listener.settimeout(30)
print("bound", flush=True)
while b"READY=1" not in listener.recv(4096):
    pass
print("ready")
"""


class FakeSystemd:
    def __init__(self, path):
        self.path = path
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(str(path))

    def close(self):
        self.socket.close()
        self.path.unlink()

    def reports(self, seconds):
        """Yields each datagram that arrives within `seconds`, as a dictionary."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            self.socket.settimeout(left)
            try:
                lines = self.socket.recv(4096).decode().splitlines()
            except TimeoutError:
                return
            yield dict(line.split("=", 1) for line in lines)

    def expect(self, name, pattern=""):
        seen = []
        for report in self.reports(SETTLE_SECONDS):
            if name in report and re.search(pattern, report[name]):
                return report
            seen.append(report)
        raise AssertionError(f"no report with {name}={pattern}; received {seen}")

    def count_keep_alives(self, seconds):
        return sum(report.get("WATCHDOG") == "1" for report in self.reports(seconds))


class Service(ContainerdTest):
    """Each test starts its own daemon, which creates its directories as on a new host."""
    HOSTS = 1
    JOIN = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab("stop", "h1")
        cls.files.chmod(0o755)

    def setUp(self):
        self.top = self.files / str(len(list(self.files.iterdir())))
        self.top.mkdir()
        self.top.chmod(0o755)
        self.state, self.run_dir = self.top / "state", self.top / "run"
        self.socket = self.run_dir / "shoal.sock"
        self.flags = ["--state-dir", self.state, "--run-dir", self.run_dir,
                      "--containerd", self.containerd.socket]
        self.addCleanup(self.lab.on, "h1", "shoald", "--cleanup", *self.flags)

    def launch(self, *flags, environment="", before=":"):
        """The shell is replaced by the daemon, so the process that is returned is the daemon."""
        script = f'{before} && exec env {environment} "$@" 2>>{self.top}/log'
        daemon = self.lab.start("h1", "sh", "-c", script, "-", "shoald", *self.flags, *flags)
        self.addCleanup(self.stop, daemon)
        return daemon

    def start(self, *flags, **options):
        daemon = self.launch(*flags, **options)
        wait_until(lambda: self.shoal("status"), "the daemon answers")
        return daemon

    def stop(self, daemon):
        if daemon.returncode is None:
            daemon.terminate()
            daemon.communicate(timeout=SETTLE_SECONDS)
            self.assertEqual(daemon.returncode, 0, (self.top / "log").read_text())

    def shoal(self, *arguments, check=True):
        return self.lab.shoal("h1", "--socket", self.socket, *arguments, check=check)

    def import_image(self):
        root_file_system(self.top / "root.tar")
        self.shoal("import", self.top / "root.tar", "box")


class Notifications(Service):
    def setUp(self):
        super().setUp()
        self.systemd = FakeSystemd(self.top / "notify")
        self.addCleanup(self.systemd.close)
        self.notify = f"NOTIFY_SOCKET={self.systemd.path}"
        self.watched = f"{self.notify} WATCHDOG_USEC={WATCHDOG_SECONDS * 10**6}"

    def expect_keep_alives(self, daemon, count, periods):
        with IdleClock([daemon.pid]) as clock:
            for _ in range(count):
                self.systemd.expect("WATCHDOG", "^1$")
        self.assertLess(clock.seconds(), periods * WATCHDOG_SECONDS)

    def test_ready_status_reload_and_stopping(self):
        daemon = self.launch(environment=self.notify)
        self.assertEqual(self.systemd.expect("READY", "^1$")["STATUS"], "Not part of a cluster")
        self.shoal("init", "--advertise-addr", "eth0")  # The first attempt must succeed.
        self.systemd.expect("STATUS", r"^Manager in cluster \w+$")
        daemon.send_signal(signal.SIGHUP)
        self.assertEqual(list(self.systemd.reports(3)), [])
        daemon.terminate()
        self.systemd.expect("STOPPING", "^1$")

    def test_the_watchdog_is_fed_only_while_the_strand_responds(self):
        begun = time.monotonic()
        daemon = self.launch(environment=f"{self.watched} WATCHDOG_PID=$$")
        self.systemd.expect("READY")
        self.expect_keep_alives(daemon, 7, periods=5)
        self.assertGreater(time.monotonic() - begun, 2.5 * WATCHDOG_SECONDS)
        with suspended(daemon.pid, "shoal-strand"):
            self.systemd.count_keep_alives(WATCHDOG_SECONDS)  # One may have been under way.
            self.assertEqual(self.systemd.count_keep_alives(3 * WATCHDOG_SECONDS), 0)
        self.systemd.expect("WATCHDOG")

    @slow
    def test_another_pid_or_an_invalid_timeout_turns_the_watchdog_off(self):
        for environment in (f"{self.watched} WATCHDOG_PID=1", f"{self.notify} WATCHDOG_USEC=soon"):
            with self.subTest(environment=environment):
                daemon = self.launch(environment=environment)
                self.systemd.expect("READY")
                self.assertEqual(self.systemd.count_keep_alives(3 * WATCHDOG_SECONDS), 0)
                self.stop(daemon)
        self.assertIn("ignored WATCHDOG_USEC", (self.top / "log").read_text())

    def test_a_locked_manager_is_ready_and_alive(self):
        daemon = self.start()
        self.shoal("init", "--advertise-addr", "eth0", "--autolock")
        self.stop(daemon)
        daemon = self.launch(environment=self.watched)
        self.assertIn("locked: run `shoal unlock`", self.systemd.expect("READY")["STATUS"])
        self.expect_keep_alives(daemon, 3, periods=3)

    @slow
    def test_a_slow_start_extends_the_timeout(self):
        """The daemon blocks while it opens a state file that is a named pipe."""
        self.state.mkdir()
        pipe = self.state / "node.state"
        os.mkfifo(pipe)
        daemon = self.launch(environment=self.watched)
        try:
            reports = list(self.systemd.reports(12))
        finally:
            os.close(os.open(pipe, os.O_RDWR))
            daemon.kill()
            daemon.communicate()
            pipe.unlink()
        self.assertGreaterEqual(len(reports), 2)
        for report in reports:
            self.assertEqual(report, {"STATUS": "Starting", "EXTEND_TIMEOUT_USEC": "90000000"})

    def test_an_abstract_socket(self):
        listener = self.lab.start("h1", "python3", "-c", ABSTRACT_LISTENER)
        self.assertEqual(listener.stdout.readline(), "bound\n")
        self.launch(environment="NOTIFY_SOCKET=@shoal-test-notify")
        self.assertEqual(listener.communicate(), ("ready\n", ""))

    def test_an_unusable_socket_does_not_stop_the_daemon(self):
        for address in ("relative", "/" + "x" * 200, self.top / "missing"):
            self.stop(self.start(environment=f"NOTIFY_SOCKET={address}"))
        log = (self.top / "log").read_text()
        self.assertEqual(log.count("ignored NOTIFY_SOCKET"), 2)
        self.assertEqual(log.count("cannot notify systemd"), 1)

    @slow
    def test_child_processes_do_not_inherit_the_variables(self):
        """The daemon runs `cp` to fill a new volume."""
        wrapper = self.top / "bin/cp"
        wrapper.parent.mkdir()
        wrapper.write_text(f'#!/bin/sh\nenv >{self.top}/env\nexec {shutil.which("cp")} "$@"\n')
        wrapper.chmod(0o755)
        self.start(environment=f"{self.notify} WATCHDOG_USEC=600000000 WATCHDOG_PID=$$ "
                               f"KEPT=yes PATH={wrapper.parent}:$PATH")
        self.import_image()
        self.shoal("run", "--rm", "--network", "none", "-v", "/www", "box", "true")
        inherited = (self.top / "env").read_text()
        self.assertIn("KEPT=yes", inherited)
        self.assertNotRegex(inherited, "NOTIFY_SOCKET|WATCHDOG_")


class Group(Service):
    def setUp(self):
        super().setUp()
        # The build directory may be closed to other users.
        self.program = self.top / "shoal"
        shutil.copy(self.lab.on("h1", "sh", "-c", "command -v shoal").stdout.strip(), self.program)
        self.program.chmod(0o755)

    def as_user(self, group, script, check=True):
        prelude = f'cd / && shoal() {{ {self.program} --socket {self.socket} "$@"; }}'
        return self.lab.on("h1", "setpriv", "--reuid", NOBODY, "--regid", NOBODY, "--groups", group,
                           "env", f"HOME={self.top}", "sh", "-c", f"{prelude} && {script}",
                           check=check)

    def assert_access(self, path, group, mode):
        found = path.stat()
        self.assertEqual((found.st_uid, found.st_gid, oct(stat.S_IMODE(found.st_mode))),
                         (0, group, oct(mode)), path)

    def group_file(self, text):
        """Returns a command that gives the lab's host this /etc/group until the test ends."""
        (self.top / "group").write_text(text)
        self.addCleanup(self.lab.on, "h1", "umount", "/etc/group")
        return f"mount --bind {self.top}/group /etc/group"

    def test_members_use_the_socket_and_others_do_not(self):
        self.start("-G", GROUP)
        self.assert_access(self.socket, GROUP, 0o660)
        self.assert_access(self.run_dir, GROUP, 0o710)
        self.as_user(GROUP, "shoal init --advertise-addr eth0")
        refused = self.as_user(GROUP + 1, "shoal status", check=False)
        self.assertEqual(refused.returncode, 7, refused.stderr)

        self.shoal("network", "create", "-d", "overlay", "--attachable", "shop")
        self.import_image()
        self.shoal("run", "-d", "--stop-timeout", "0", "--network", "shop", "box", "sleep", "1000")
        files = [str(path) for top in (self.run_dir, self.state) for path in top.glob("*")]
        files += [str(path) for path in self.run_dir.glob("*/*")]
        self.assertGreater(len(files), 10)
        readable = self.as_user(GROUP, f"for f in {self.run_dir} {self.state} {' '.join(files)}; "
                                       "do test ! -r $f || echo $f; done").stdout.split()
        # The certificates are public.
        self.assertEqual(sorted(Path(path).name for path in readable),
                         ["docker.sock", "node.crt", "root.crt", "shoal.sock"])

    def test_members_pass_files_and_use_the_pipes_of_containers(self):
        self.start("--group", GROUP)
        root_file_system(self.top / "root.tar")
        self.as_user(GROUP, f"shoal import {self.top}/root.tar box")
        self.as_user(GROUP, f"cat {self.top}/root.tar | shoal import - piped")
        run = "shoal run --network none"
        self.assertEqual(self.as_user(GROUP, f"echo one | {run} --rm -i piped cat").stdout, "one\n")
        self.as_user(GROUP, f"{run} -d --name app box sh -c "
                            "'until test -e /tmp/end; do echo tick; sleep 0.1; done'")
        self.assertEqual(self.as_user(GROUP, "echo two | shoal exec -i app cat").stdout, "two\n")
        self.assertIn("tick", self.as_user(GROUP, "shoal logs app").stdout)
        attached = self.as_user(GROUP, "shoal attach app | "
                                       "{ head -n 1; shoal exec app touch /tmp/end; cat; }")
        self.assertIn("tick", attached.stdout)

    def test_the_default_group(self):
        self.start(before=self.group_file(f"root:x:0:\nshoal:x:{GROUP}:\n"))
        self.assert_access(self.socket, GROUP, 0o660)
        self.as_user(GROUP, "shoal status")

    def test_a_missing_default_group_is_silent_and_a_named_one_is_an_error(self):
        self.stop(self.start(before=self.group_file("root:x:0:\n")))
        self.assert_access(self.run_dir, 0, 0o700)
        self.assertNotIn("group", (self.top / "log").read_text())
        (self.top / "shoald.toml").write_text("group = 'shoal'")
        for flags in (("-G", "shoal"), ("--config-file", self.top / "shoald.toml")):
            refused = self.lab.on("h1", "timeout", 10, "shoald", *self.flags, *flags, check=False)
            self.assertEqual(refused.returncode, 1)
            self.assertIn('group "shoal" not found', refused.stderr)

    def test_an_empty_group_takes_the_access_back(self):
        named = grp.getgrgid(NOBODY).gr_name
        (self.top / "shoald.toml").write_text(f"group = '{named}'")
        daemon = self.start("--config-file", self.top / "shoald.toml")
        self.as_user(NOBODY, "shoal status")
        self.stop(daemon)
        self.start("--group", "")
        self.assert_access(self.socket, 0, 0o660)
        for directory in (self.run_dir, self.state):
            self.assert_access(directory, 0, 0o700)
        self.assertEqual(self.as_user(NOBODY, "shoal status", check=False).returncode, 7)

    def test_the_group_of_a_daemon_json_gains_no_access(self):
        (self.top / "daemon.json").write_text(json.dumps({"group": str(GROUP)}))
        self.start("--config-file", self.top / "daemon.json")
        self.assertIn('option "group" is ignored', (self.top / "log").read_text())
        self.assertEqual(self.as_user(GROUP, "shoal status", check=False).returncode, 7)


class Shutdown(ShutdownTest):
    JOIN = False

    def check_shutdown(self, before):
        saved = ["ready", "saving", "saved"]
        for name, flags, program in (
                ("slow", "--restart always --stop-signal INT", saves_on("INT", seconds=4)),
                ("paused", "--restart unless-stopped", saves_on("TERM")),
                ("done", "--restart on-failure", saves_on("TERM")),
                ("deaf", "--restart on-failure --stop-timeout 1", saves_on("USR1"))):
            self.run_container(name, "--network", "none", *flags.split(), "busybox", *program)
        self.lab.shoal("h1", "pause", "paused")
        before()
        log = self.shut_down()
        self.assertRegex(log, r"(?s)name=deaf exit_code=137.*name=slow exit_code=0")
        self.lab("start", "h1")  # A daemon that starts during the shutdown starts nothing.
        self.assertIn("shoald --resume-containers",
                      self.lab.shoal("h1", "start", "done", check=False).stderr)
        wait_until(lambda: self.running() == [], "the daemon knows of the exits")
        self.assertEqual([self.log_of(name) for name in ("slow", "paused", "done")], [saved] * 3)
        self.boot()
        wait_until(lambda: self.running() == ["deaf", "paused", "slow"], "the policies apply")
        state = self.state("done")
        self.assertEqual((state["Status"], state["ExitCode"]), ("exited", 0))

    def test_each_container_gets_its_own_signal_and_timeout(self):
        self.check_shutdown(lambda: None)

    def test_the_same_without_a_daemon(self):
        self.check_shutdown(lambda: self.lab("kill", "h1"))

    def test_the_logger_outlives_signals_to_all_processes(self):
        for name, flags in (("piped", ()), ("hooked", ("-i",))):
            self.run_container(name, "--network", "none", *flags, "busybox", *saves_on("TERM"))
            container = self.lab.json("h1", "inspect", name)[0]["Id"]
            logger = int(run("pgrep", "-f", f"shoal-log .*{container}").stdout)
            for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGINT):
                os.kill(logger, number)
            self.lab.shoal("h1", "stop", name)
            self.assertEqual(self.log_of(name), ["ready", "saving", "saved"])
            wait_until(lambda: not os.path.exists(f"/proc/{logger}"), "the logger has exited")


if __name__ == "__main__":
    main()
