#!/usr/bin/env python3
"""`shoal service exec`: a follower's client runs commands in a task on a worker."""
import fcntl
import json
import os
import pty
import random
import select
import struct
import subprocess
import termios
import time
import tty
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import COMMAND_SECONDS, slow, wait_until

SHOAL_FAILED = 125  # the exit code of `exec` for an error that is not the command's
MAX_COMMANDS_PER_NODE = 32
MIB = 1 << 20


class Terminal:
    """A pseudo-terminal that is the controlling terminal of one client."""

    def __init__(self, test, command, rows, columns):
        self.keyboard, device = pty.openpty()
        test.addCleanup(os.close, self.keyboard)
        self.resize(rows, columns)
        self.settings = termios.tcgetattr(self.keyboard)
        self.client = test.spawn(["setsid", "--ctty", *command], stdin=device, stdout=device,
                                 stderr=device)
        test.addCleanup(os.close, device)
        self.screen = ""
        wait_until(lambda: not termios.tcgetattr(device)[tty.LFLAG] & termios.ICANON, "raw mode")

    def resize(self, rows, columns):
        fcntl.ioctl(self.keyboard, termios.TIOCSWINSZ, struct.pack("4H", rows, columns, 0, 0))

    def type(self, keys):
        os.write(self.keyboard, keys.encode())

    def expect(self, text):
        """Waits for the text, and forgets the output up to its end."""
        deadline = time.monotonic() + COMMAND_SECONDS
        while text not in self.screen:
            left = deadline - time.monotonic()
            if left <= 0 or not select.select([self.keyboard], [], [], left)[0]:
                raise AssertionError(f"{text!r} is not in {self.screen[-500:]!r}")
            self.screen += os.read(self.keyboard, 4096).decode()
        self.screen = self.screen.split(text, 1)[1]


class ServiceExecTest(ContainerdTest):
    """h1 is the leader and h2 a follower. The only task of `web` runs on the last host."""
    HOSTS = 3
    MANAGERS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.worker = cls.hosts[-1]
        root_file_system(cls.files / "root.tar")
        for host in cls.hosts:
            cls.lab.shoal(host, "import", cls.files / "root.tar", "box")
        cls.create("web", "--constraint", f"node.hostname=={cls.worker}")

    @classmethod
    def create(cls, name, *flags, tasks=1):
        cls.lab.shoal("h1", "service", "create", "-d", "--name", name, "--no-resolve-image",
                      "--init", "--stop-signal", "KILL", "--hostname", "{{.Node.Hostname}}",
                      *flags, "box", "sleep", "10000")
        wait_until(lambda: cls.lab.shoal("h1", "service", "ps", "--format", "{{.CurrentState}}",
                                         name).stdout.count("Running") == tasks, f"{name} runs")

    def command(self, *arguments, host="h2"):
        return self.lab.command(host, "shoal", "service", "exec", *arguments)

    def exec(self, *arguments, host="h2", check=True):
        return self.lab.shoal(host, "service", "exec", *arguments, check=check)

    def spawn(self, command, **streams):
        client = self.enterContext(subprocess.Popen(command, env=self.lab.environment, **streams))
        self.addCleanup(client.kill)
        return client

    def start(self, script, host="h2"):
        """Returns the client once its script has printed a line."""
        client = self.spawn(self.command("-i", "web", "sh", "-c", script, host=host), text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        if not client.stdout.readline():
            self.fail(client.stderr.read())
        return client

    def runs(self, command):
        """Returns whether the task has a process with this command line."""
        container = self.lab.shoal(self.worker, "ps", "-q", "-f", "name=web").stdout.strip()
        listed = self.lab.shoal(self.worker, "exec", container, "ps", "-o", "args").stdout
        return any(line.endswith(command) for line in listed.splitlines())

    def events(self, host, action):
        printed = self.lab.shoal(host, "events", "--since", "1h", "--until", "0s", "--format",
                                 "json", "-f", "service=web", "-f", f"event={action}").stdout
        return [json.loads(line) for line in printed.splitlines()]


class Commands(ServiceExecTest):
    def test_each_manager_gets_the_output_and_the_exit_code(self):
        for host in ("h1", "h2"):
            done = self.exec("web", "sh", "-c", "hostname; echo trouble >&2; exit 42", host=host,
                             check=False)
            self.assertEqual((done.returncode, done.stdout, done.stderr), (42, "h3\n", "trouble\n"))

    def test_a_slot_or_an_id_names_the_task_and_the_flags_apply(self):
        task = self.lab.shoal("h2", "service", "ps", "-q", "web").stdout[:12]
        for target in ("web.1", task):
            done = self.exec("-u", "web", "-w", "/tmp", "-e", "A=a b", target, "sh", "-c",
                             "echo $(id -u) $PWD $A")
            self.assertEqual(done.stdout, "33 /tmp a b\n")

    def test_a_global_service_takes_a_hostname(self):
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "agent")
        self.create("agent", "--mode", "global", tasks=self.HOSTS)
        for host in self.hosts:
            self.assertEqual(self.exec(f"agent.{host}", "hostname").stdout, host + "\n")

    def test_failures_have_the_exit_codes_of_exec(self):
        for arguments, code, message in (
                (("web", "nope"), 127, "nope"),
                (("web", "/etc/passwd"), 126, "/etc/passwd"),
                (("web", "sh", "-c", "kill -9 $$"), 137, ""),
                (("web", "true", *["a" * 100_000] * 3), SHOAL_FAILED, "exceed 252 KiB"),
                (("wbe", "true"), SHOAL_FAILED, "no such service: wbe"),
                (("web.2", "true"), SHOAL_FAILED, "service web has no running task in slot 2")):
            with self.subTest(arguments=arguments[:2]):
                done = self.exec(*arguments, check=False)
                self.assertEqual(done.returncode, code, done.stderr)
                self.assertIn(message, done.stderr)

    def test_a_worker_is_refused_even_for_its_own_task(self):
        done = self.exec("web", "touch", "/tmp/refused", host="h3", check=False)
        self.assertEqual(done.returncode, SHOAL_FAILED)
        self.assertIn("this node is a worker: run this on a manager", done.stderr)
        self.exec("web", "test", "!", "-e", "/tmp/refused")

    def test_binary_input_comes_back_whole(self):
        data = random.Random(1).randbytes(3 * MIB)  # more than all buffers on the way hold
        client = self.spawn(self.command("-i", "web", "cat"), stdin=subprocess.PIPE,
                            stdout=subprocess.PIPE)
        self.assertTrue(client.communicate(data, COMMAND_SECONDS)[0] == data)
        self.assertEqual(client.returncode, 0)

    def test_a_command_may_exit_before_the_end_of_its_input(self):
        with open("/dev/zero", "rb") as endless:
            client = self.spawn(self.command("-i", "web", "head", "-c", "3"), stdin=endless,
                                stdout=subprocess.PIPE)
        self.assertEqual(client.communicate(timeout=COMMAND_SECONDS)[0], bytes(3))
        self.assertEqual(client.returncode, 0)

    def test_a_closed_standard_input_is_empty(self):
        done = self.lab.on("h2", "sh", "-c", "shoal service exec -i web wc -c <&-")
        self.assertEqual(done.stdout, "0\n")

    def test_a_terminal_has_its_size_and_its_keys(self):
        terminal = Terminal(self, self.command("-it", "web", "sh"), 31, 101)
        terminal.expect("# ")
        terminal.type("stty size\r")
        terminal.expect("31 101")
        terminal.type("sh -c 'echo $((6*7))x; while sleep 0.1; do stty size; done'\r")
        terminal.expect("42x")
        for columns in range(102, 121):  # A window that is dragged ends at its last size.
            terminal.resize(40, columns)
            time.sleep(0.001)
        terminal.expect("40 120")
        terminal.type("\x03")
        terminal.expect("# ")
        terminal.type("exit 7\r")
        self.assertEqual(terminal.client.wait(COMMAND_SECONDS), 7)
        self.assertEqual(termios.tcgetattr(terminal.keyboard), terminal.settings)

    def test_a_detached_command_continues(self):
        self.exec("-d", "web", "sleep", "1001")
        terminal = Terminal(self, self.command("-it", "web", "sh", "-c",
                                               "echo up; exec sleep 1002"), 24, 80)
        terminal.expect("up")
        terminal.type("\x10\x11")
        self.assertEqual(terminal.client.wait(COMMAND_SECONDS), 0)
        wait_until(lambda: self.events("h2", "exec_detach"), "the event arrives")
        self.assertTrue(self.runs("sleep 1001") and self.runs("sleep 1002"))

    def test_a_client_that_is_killed_takes_its_command_along(self):
        client = self.start("sleep 1003 & echo up; wait")
        wait_until(lambda: self.runs("sleep 1003"), "the command's child runs")
        client.kill()
        wait_until(lambda: not self.runs("sleep 1003"), "the command's child is stopped")

    def test_all_managers_show_the_events_without_the_environment(self):
        text = "one\n2000-01-01T00:00:00Z service remove \x1b[2J"
        self.exec("-e", "TOKEN=hidden", "web", "sh", "-c", "exit 5", text, check=False)
        for host in ("h1", "h2"):
            died = wait_until(lambda host=host: [
                event["Actor"]["Attributes"] for event in self.events(host, "exec_die")
                if event["Actor"]["Attributes"]["exitCode"] == "5"], "the last event arrives")[0]
            self.assertEqual((died["name"], died["node.name"], died["manager.name"]),
                             ("web", "h3", "h2"))
            self.assertEqual(died["task.name"], "web.1." + died["task.id"])
            for action in ("exec_create", "exec_start"):
                self.assertEqual([event["Action"] for event in self.events(host, action)
                                  if event["Actor"]["Attributes"]["execID"] == died["execID"]],
                                 [f"{action}: sh -c exit 5 {text}"])
            printed = self.lab.shoal(host, "events", "--since", "1h", "--until", "0s").stdout
            for unwanted in ("\n2000-01-01", "\x1b", "hidden"):
                self.assertNotIn(unwanted, printed)


@slow
class Failures(ServiceExecTest):
    HOSTS = 4
    MANAGERS = 3

    def setUp(self):
        for host in ("h1", "h2", "h3"):
            wait_until(lambda host=host: self.exec("web", "true", host=host), "commands run")

    def managers(self):
        """Returns the leader and a follower."""
        rows = self.lab.shoal("h1", "node", "ls", "--format", "{{.ManagerStatus}} {{.Hostname}}")
        hosts = dict(row.split() for row in rows.stdout.splitlines() if len(row.split()) == 2)
        return hosts["Leader"], hosts["Reachable"]

    def memory_mib(self):
        sizes = []
        for host in self.hosts:
            status = Path(f"/proc/{self.lab.env(host)['PID']}/status").read_text()
            sizes.append(int(status.split("RssAnon:")[1].split()[0]) // 1024)
        return sizes

    def assert_interrupted(self, client):
        self.assertEqual(client.wait(COMMAND_SECONDS), SHOAL_FAILED)
        self.assertRegex(client.stderr.read(), r"the command in task web\.1\.\w+ was interrupted")

    def test_a_stalled_reader_blocks_the_command_and_outlasts_the_lease(self):
        before = self.memory_mib()
        client = self.start(f"echo up; head -c {200 * MIB} /dev/zero; touch /tmp/written")
        time.sleep(20)  # longer than the lease
        self.exec("web", "test", "!", "-e", "/tmp/written")
        for earlier, now in zip(before, self.memory_mib(), strict=True):
            self.assertLess(now - earlier, 20)
        self.assertEqual(sum(map(len, iter(lambda: client.stdout.read(MIB), ""))), 200 * MIB)
        self.assertEqual(client.wait(COMMAND_SECONDS), 0)

    def test_a_command_that_ignores_the_hangup_is_killed(self):
        self.start("trap '' HUP; echo up; exec sleep 2001").kill()
        wait_until(lambda: any(event["Actor"]["Attributes"]["exitCode"] == "137"
                               for event in self.events("h2", "exec_die")), "it is killed")
        self.assertFalse(self.runs("sleep 2001"))

    def test_the_command_stops_when_the_clients_manager_or_the_leader_dies(self):
        for victim in ("follower", "leader"):
            self.setUp()
            leader, follower = self.managers()
            client = self.start("echo up; exec sleep 2002", follower)
            host = leader if victim == "leader" else follower
            self.lab("kill", host)
            try:
                self.assert_interrupted(client)
                wait_until(lambda: not self.runs("sleep 2002"), f"it stops without the {victim}")
            finally:
                self.lab("start", host)

    def test_only_a_detached_command_outlives_its_nodes_daemon(self):
        self.exec("-d", "web", "sleep", "2003")
        terminal = Terminal(self, self.command("-it", "web", "sh", "-c",
                                               "echo up; exec sleep 2004"), 24, 80)
        terminal.expect("up")
        terminal.type("\x10\x11")
        self.assertEqual(terminal.client.wait(COMMAND_SECONDS), 0)
        for end in ("kill", "stop"):
            self.setUp()
            clients = [self.start("sleep 2005 & echo up; wait"),
                       self.start("trap '' HUP; echo up; exec sleep 2006")]
            self.lab(end, self.worker)
            self.lab("start", self.worker)
            for client in clients:
                self.assert_interrupted(client)
            wait_until(lambda: not self.runs("sleep 2005") and not self.runs("sleep 2006"),
                       f"the commands stop after `lab {end}`")
            self.assertTrue(self.runs("sleep 2003") and self.runs("sleep 2004"))

    def test_a_task_that_is_removed_ends_its_command(self):
        self.create("brief", "--constraint", f"node.hostname=={self.worker}")
        client = self.spawn(self.command("brief", "sh", "-c", "echo up; exec sleep 2007"),
                            stdout=subprocess.PIPE)
        self.assertEqual(client.stdout.readline(), b"up\n")
        self.lab.shoal("h1", "service", "rm", "brief")
        self.assertEqual(client.wait(COMMAND_SECONDS), 137)

    def test_a_node_limits_its_commands(self):
        clients = [self.start("echo up; cat") for _ in range(MAX_COMMANDS_PER_NODE)]
        self.assertIn("wait for one to exit", self.exec("web", "true", check=False).stderr)
        for client in clients:
            self.assertEqual(client.communicate("still here", COMMAND_SECONDS), ("still here", ""))
        self.exec("web", "true")


if __name__ == "__main__":
    main()
