#!/usr/bin/env python3
"""Attach, exec, logs, wait and resize through the Docker API."""
import hashlib
import json
import os
import socket
import struct
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from idle_clock import IdleClock, daemons, stat_of
from lab import COMMAND_SECONDS, slow, wait_until

STREAM_BYTES = int(os.environ.get("SHOAL_STREAM_BYTES", 128 << 20))
# This output fits into no client's buffers, and the process exits while most of it is unread.
NUMBERS = "".join(f"{i}\n" for i in range(1, 300001)).encode()
PRINT_NUMBERS = "seq 300000"


class Stream:
    """A hijacked connection."""

    def __init__(self, path, route, body=None, upgrade=True):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(COMMAND_SECONDS)
        self.socket.connect(path)
        data = json.dumps(body).encode() if body is not None else b""
        headers = "Connection: Upgrade\r\nUpgrade: tcp\r\n" if upgrade else ""
        self.socket.sendall(
            f"POST /v1.44{route} HTTP/1.1\r\nHost: docker\r\n{headers}Content-Type: "
            f"application/json\r\nContent-Length: {len(data)}\r\n\r\n".encode() + data)
        self.file = self.socket.makefile("rb")
        self.status = int(self.file.readline().split()[1])
        self.headers = b"".join(iter(self.file.readline, b"\r\n")).decode()

    def close(self):
        self.file.close()
        self.socket.close()

    def send(self, data, end=False):
        self.socket.sendall(data)
        if end:
            self.socket.shutdown(socket.SHUT_WR)

    def read_until(self, text):
        seen = b""
        while text not in seen:
            more = self.file.read1()
            if not more:
                raise AssertionError(f"the stream ended without {text!r}: {seen!r}")
            seen += more
        return seen

    def output(self):
        return split_frames(self.file.read())


def split_frames(data):
    """Returns the stdout and the stderr of a multiplexed stream."""
    parts, at = {1: [], 2: []}, 0
    while at < len(data):
        stream, size = struct.unpack_from(">BxxxI", data, at)
        parts[stream].append(data[at + 8:at + 8 + size])
        at += 8 + size
    return b"".join(parts[1]), b"".join(parts[2])


def peak_memory(pid):
    status = Path(f"/proc/{pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) << 10


def loggers_of(container):
    found = subprocess.run(["pgrep", "-f", f"shoal-log .*{container}"], capture_output=True)
    return [int(pid) for pid in found.stdout.split()]


class Streams(DockerTest):
    def create(self, script, host_config=None, **config):
        command = ["sh", "-c", script] if isinstance(script, str) else script
        container = self.api("POST", "/containers/create", {
            "Image": "busybox", "Cmd": command, **config,
            "HostConfig": {"NetworkMode": "none", **(host_config or {})}})["Id"]
        self.addCleanup(self.api.request, "DELETE", f"/containers/{container}", force=1)
        return container

    def start(self, container):
        self.api("POST", f"/containers/{container}/start")
        return container

    def stream(self, route, body=None, **options):
        stream = Stream(self.sockets["h1"], route, body, **options)
        self.addCleanup(stream.close)
        return stream

    def attach(self, container, query="", **options):
        return self.stream(f"/containers/{container}/attach?stream=1&stdout=1&stderr=1&{query}",
                           **options)

    def begin_wait(self, container, condition):
        return self.enterContext(
            self.api.open("POST", f"/containers/{container}/wait", condition=condition))

    def wait(self, container):
        return self.api("POST", f"/containers/{container}/wait")["StatusCode"]

    def logs(self, container, **query):
        response = self.api.request("GET", f"/containers/{container}/logs",
                                    **{"stdout": 1, "stderr": 1, **query})
        self.assertEqual(response.status, 200, response.body)
        return response.body

    def create_exec(self, container, script, **config):
        command = ["sh", "-c", script] if isinstance(script, str) else script
        return self.api("POST", f"/containers/{container}/exec", {
            "Cmd": command, "AttachStdout": True, "AttachStderr": True, **config})["Id"]

    def start_exec(self, exec_id, **body):
        return self.stream(f"/exec/{exec_id}/start", body)

    def inspect_exec(self, exec_id):
        return self.api("GET", f"/exec/{exec_id}/json")

    def wait_until_blocked(self, container):
        """Waits until the log stops growing, because a client does not read."""
        sizes = [0]

        def has_stopped():
            sizes.append(len(self.logs(container)))
            return len(sizes) > 3 and 0 < sizes[-3] == sizes[-1]
        wait_until(has_stopped, "the container waits for its client")

    def actions(self, container):
        events = self.api.request("GET", "/events", since=1, until=f"{time.time():.9f}",
                                  filters={"container": [container]})
        return [json.loads(line)["Action"] for line in events.body.splitlines()]

    def assert_error(self, status, words, method, route, body=None, **query):
        response = self.api.request(method, route, body, **query)
        self.assertEqual(response.status, status, response.body)
        self.assertIn(words, response.json()["message"])

    def test_a_large_stream_passes_intact_in_constant_memory(self):
        daemon = self.lab.env("h1")["PID"]
        Path(f"/proc/{daemon}/clear_refs").write_text("5")  # This resets the peak.
        before = peak_memory(daemon)
        client = self.start_docker("run", "--rm", "-i", "--name", "large", "--network", "none",
                                   "busybox", "cat")
        block, sent, received = os.urandom(1 << 20), hashlib.md5(), hashlib.md5()
        blocks = STREAM_BYTES >> 20

        def send():
            for number in range(blocks):
                data = struct.pack(">Q", number) + block[8:]
                sent.update(data)
                client.stdin.write(data)
            client.stdin.flush()
        with ThreadPoolExecutor() as pool:
            sending = pool.submit(send)
            for _ in range(blocks):
                received.update(client.stdout.read(1 << 20))
            sending.result()
        self.assertEqual(received.hexdigest(), sent.hexdigest())
        [logger] = loggers_of(self.api("GET", "/containers/large/json")["Id"])
        maps = Path(f"/proc/{daemon}/maps").read_text()
        if "libasan" not in maps and "libtsan" not in maps:
            self.assertLess(peak_memory(logger), 16 << 20)
            self.assertLess(peak_memory(daemon) - before, 24 << 20)
        self.assertEqual(client.communicate(timeout=COMMAND_SECONDS), (b"", b""))
        self.assertEqual(client.returncode, 0)

    def test_clients_that_attach_before_the_start_and_the_log_get_every_byte(self):
        for config in ({}, {"OpenStdin": True}, {"Tty": True}):
            with self.subTest(**config):
                container = self.create(f"{PRINT_NUMBERS}; echo -n end >&2", **config)
                clients = [self.attach(container), self.attach(container, upgrade=False)]
                self.assertEqual([client.status for client in clients], [101, 200])
                self.start(container)
                self.wait_until_blocked(container)
                with ThreadPoolExecutor() as pool:
                    outputs = list(pool.map(lambda client: client.file.read(), clients))
                self.assertEqual(self.wait(container), 0)
                for output in (*outputs, self.logs(container)):
                    if "Tty" in config:
                        self.assertTrue(output == NUMBERS.replace(b"\n", b"\r\n") + b"end")
                    else:
                        self.assertTrue(split_frames(output) == (NUMBERS, b"end"))
                wait_until(lambda: not loggers_of(container), "shoal-log has exited")

    def test_a_stalled_client_delays_no_removal_and_loses_nothing(self):
        for config in ({}, {"OpenStdin": True}):
            with self.subTest(**config):
                container = self.create(["seq", "300000"], **config)
                client = self.attach(container)
                self.start(container)
                self.wait_until_blocked(container)
                shim = int(stat_of(loggers_of(container)[0])[1])
                with IdleClock([shim, *daemons(self.lab, "h1")]) as clock:
                    self.api("POST", f"/containers/{container}/kill")
                    logged = split_frames(self.logs(container))[0]
                    self.api("DELETE", f"/containers/{container}")
                # The shim would wait for 12 seconds for a logger that is blocked.
                self.assertLess(clock.seconds(), 8)
                self.assertTrue(NUMBERS.startswith(logged) and len(logged) < len(NUMBERS))
                self.assertTrue(client.output()[0] == logged)

    def test_a_client_that_vanishes_does_not_block_the_process(self):
        container = self.create(PRINT_NUMBERS)
        client = self.attach(container)
        self.start(container)
        self.wait_until_blocked(container)
        client.close()
        self.assertEqual(self.wait(container), 0)

        exec_id = self.create_exec(self.start(self.create("sleep 600")), PRINT_NUMBERS)
        self.start_exec(exec_id).close()
        wait_until(lambda: self.inspect_exec(exec_id)["ExitCode"] == 0, "the exec has finished")

    def test_input_that_ends_before_the_start_arrives_in_every_run(self):
        container = self.create("cat; echo done", OpenStdin=True, StdinOnce=True)
        for text in (b"first ", b"second "):
            client = self.attach(container, "stdin=1")
            client.send(text, end=True)
            self.start(container)
            self.assertEqual(client.output(), (text + b"done\n", b""))
            self.wait(container)
        again = self.docker("start", "-ai", container, input="third ")
        self.assertEqual(again.stdout, "third done\n")

    def test_a_process_that_closed_its_output_still_gets_its_input(self):
        script = 'exec >/dev/null 2>&1; test "$(wc -c)" = 3000000'
        self.docker("run", "--rm", "-i", "--network", "none", "busybox", "sh", "-c", script,
                    input="x" * 3000000)
        container = self.start(self.create("sleep 600"))
        self.docker("exec", "-i", container, "sh", "-c", script, input="x" * 3000000)

    def test_an_open_input_outlives_its_clients_and_the_daemon(self):
        container = self.start(self.create(["cat"], OpenStdin=True))
        for word in (b"one\n", b"two\n"):
            client = self.attach(container, "stdin=1")
            client.send(word)
            client.read_until(word)
            if word == b"one\n":
                self.lab("restart", "h1")
            else:
                client.send(b"", end=True)
            self.assertEqual(client.file.read(), b"")
        self.assertTrue(self.api("GET", f"/containers/{container}/json")["State"]["Running"])
        replay = self.stream(f"/containers/{container}/attach?logs=1&stdout=1")
        self.assertEqual(replay.output(), (b"one\ntwo\n", b""))

    def test_a_terminal_has_its_size_and_detach_keys(self):
        container = self.create("while stty size; do read line; done", {"ConsoleSize": [30, 90]},
                                Tty=True, OpenStdin=True, StdinOnce=True)
        self.assert_error(409, "is not running", "POST", f"/containers/{container}/resize",
                          h=1, w=1)
        client = self.attach(container, "stdin=1&detachKeys=ctrl-a,x")
        self.assertIn("application/vnd.docker.raw-stream", client.headers)
        self.start(container)
        client.read_until(b"30 90")
        self.api("POST", f"/containers/{container}/resize", h=40, w=100)
        client.send(b"\n")
        client.read_until(b"40 100\r\n")
        client.send(b"\x01x")
        self.assertEqual(client.file.read(), b"")
        wait_until(lambda: "detach" in self.actions(container), "the detach is reported")
        self.assertEqual(self.actions(container), ["create", "attach", "start", "resize", "detach"])

        exec_id = self.create_exec(container, "stty size; read line; stty size; cat", Tty=True,
                                   AttachStdin=True, ConsoleSize=[11, 22])
        session = self.start_exec(exec_id, Tty=True)
        session.read_until(b"11 22")
        self.api("POST", f"/exec/{exec_id}/resize", h=33, w=44)
        session.send(b"\n")
        session.read_until(b"33 44\r\n")
        session.send(b"\x10\x11")
        self.assertEqual(session.file.read(), b"")
        self.assertTrue(self.inspect_exec(exec_id)["Running"])

    def outcome(self, container):
        state = self.api("GET", f"/containers/{container}/json")["State"]
        return state["Status"], state["ExitCode"]

    def test_the_exit_code_is_known_when_an_attach_ends(self):
        for script in ("echo out; exit 3", "exec <&- >&- 2>&-; sleep 0.5; exit 3"):
            for config in ({}, {"Tty": True}, {"OpenStdin": True}):
                with self.subTest(script=script, **config):
                    container = self.create(script, **config)
                    stream = self.attach(container)
                    stream.send(b"", end=True)
                    self.start(container)
                    stream.file.read()
                    self.assertEqual(self.outcome(container), ("exited", 3))

    @slow
    def test_the_exit_code_is_known_when_other_calls_end(self):
        for client in (self.docker, lambda *words, **more: self.lab.shoal("h1", *words, **more)):
            for *words, code in (("logs", "-f", 3), ("wait", 3), ("attach", 3), ("kill", 137),
                                 ("stop", "-t", "0", 137)):
                container = self.start(self.create(f"sleep {2 if code == 3 else 600}; exit 3"))
                client(*words, container, check=False)
                self.assertEqual(self.outcome(container), ("exited", code), words)
        container = self.create("exit 3")
        with self.api.open("GET", "/events",
                           filters={"container": [container], "event": ["die"]}) as events:
            self.start(container)
            events.readline()
            self.assertEqual(self.outcome(container), ("exited", 3))
        exec_id = self.create_exec(self.start(self.create("sleep 600")),
                                   "exec >&- 2>&-; sleep 0.5; exit 3")
        self.start_exec(exec_id).output()
        self.assertEqual(self.inspect_exec(exec_id)["ExitCode"], 3)

    def test_shoal_attach_returns_the_exit_code_of_a_removed_container(self):
        container = self.container("brief", "--rm", "-i", "--network=none", "busybox", "sh", "-c",
                                   "read line; seq 20000; exit 42")
        # The client's output blocks until the container is gone.
        with subprocess.Popen(self.lab.command("h1", "shoal", "attach", "brief"), bufsize=0,
                              env=self.lab.environment, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as client:
            removal = self.begin_wait(container, "removed")
            client.stdin.write(b"go\n")
            removal.read()
            client.stdout.read()
            self.assertEqual(client.wait(COMMAND_SECONDS), 42)

    def test_wait_conditions(self):
        container = self.create("exit 3")
        self.assertEqual(self.wait(container), 0)
        exits, removed = (self.begin_wait(container, each) for each in ("next-exit", "removed"))
        self.start(container)
        self.assertEqual(json.load(exits), {"StatusCode": 3})
        never_exits = self.begin_wait(container, "next-exit")
        self.api("DELETE", f"/containers/{container}")
        for response in (removed, never_exits):
            self.assertEqual(json.load(response), {"StatusCode": 3})
        self.assert_error(404, "No such container", "POST", f"/containers/{container}/wait")
        self.assert_error(400, "invalid condition", "POST", "/containers/x/wait", condition="soon")

    def test_a_failed_start_ends_waits_and_attachments(self):
        for config in ({}, {"OpenStdin": True}, {"Tty": True}):
            with self.subTest(**config):
                container = self.create(["missing"], {"AutoRemove": True}, **config)
                client = self.attach(container)
                waits = [self.begin_wait(container, each) for each in ("next-exit", "removed")]
                self.assert_error(400, "not found", "POST", f"/containers/{container}/start")
                self.assertEqual([json.load(wait)["StatusCode"] for wait in waits], [127, 127])
                self.assertEqual(client.file.read(), b"")
                wait_until(lambda: not loggers_of(container), "shoal-log has exited")

    def test_options_of_logs(self):
        container = self.start(self.create("echo a; read x; echo b >&2; read x; echo c",
                                           OpenStdin=True))
        follower = self.enterContext(self.api.open(
            "GET", f"/containers/{container}/logs", follow=1, stdout=1, stderr=1))
        client = self.attach(container, "stdin=1")
        for expected in ((b"a\n", b""), (b"", b"b\n")):
            self.assertEqual(split_frames(follower.read(10)), expected)
            between = f"{time.time():.9f}"
            client.send(b"\n")
        self.assertEqual(split_frames(follower.read()), (b"c\n", b""))
        for query, expected in (({"tail": 2}, (b"c\n", b"b\n")), ({"tail": 0}, (b"", b"")),
                                ({"tail": "all", "stderr": 0}, (b"a\nc\n", b"")),
                                ({"since": between}, (b"c\n", b"")),
                                ({"until": between, "stdout": 0}, (b"", b"b\n"))):
            self.assertEqual(split_frames(self.logs(container, **query)), expected, query)
        self.assertRegex(self.docker("logs", "-t", "--tail", 1, container).stdout,
                         r"^\d{4}-\d\d-\d\dT[\d:]{8}\.\d{9}Z c\n$")
        self.assert_error(400, "at least one stream", "GET", f"/containers/{container}/logs")
        self.assert_error(404, "No such container", "GET", "/containers/nothing/logs", stdout=1)

    def test_without_a_log_the_output_reaches_only_the_client(self):
        container = self.create("echo unlogged", {"LogConfig": {"Type": "none"}})
        self.assertEqual(self.docker("start", "-a", container).stdout, "unlogged\n")
        self.assert_error(501, "does not support reading", "GET", f"/containers/{container}/logs",
                          stdout=1)

    def test_the_life_of_an_exec(self):
        container = self.create("sleep 600")
        self.assert_error(409, "is not running", "POST", f"/containers/{container}/exec",
                          {"Cmd": ["true"]})
        self.start(container)
        exec_id = self.create_exec(container, "echo $(cat) $A $(id -u) $PWD; echo e >&2; exit 5",
                                   AttachStdin=True, Env=["A=b"], User="web", WorkingDir="/www")
        self.assertRegex(exec_id, "^[0-9a-f]{64}$")
        created = self.inspect_exec(exec_id)
        self.assertEqual((created["Running"], created["ExitCode"], created["ContainerID"]),
                         (False, None, container))
        self.assertEqual(self.api("GET", f"/containers/{container}/json")["ExecIDs"], [exec_id])
        # An exec holds nothing of the run in which it was created.
        self.api("POST", f"/containers/{container}/restart", t=0)
        session = self.start_exec(exec_id)
        self.assertTrue(self.inspect_exec(exec_id)["Running"])
        session.send(b"in", end=True)
        self.assertEqual(session.output(), (b"in b 33 /www\n", b"e\n"))
        ended = self.inspect_exec(exec_id)
        self.assertEqual((ended["Running"], ended["ExitCode"]), (False, 5))
        self.assertGreater(ended["Pid"], 0)
        self.assert_error(409, "has already run", "POST", f"/exec/{exec_id}/start", {})
        self.assertEqual([action.split(":")[0] for action in self.actions(container)
                          if action.startswith("exec")], ["exec_create", "exec_start", "exec_die"])

        detached = self.create_exec(container, f"{PRINT_NUMBERS}; exit 6")
        self.api("POST", f"/exec/{detached}/start", {"Detach": True})
        wait_until(lambda: self.inspect_exec(detached)["ExitCode"] == 6, "it has ended")
        self.api("DELETE", f"/containers/{container}", force=1)
        self.assert_error(404, "No such exec instance", "GET", f"/exec/{exec_id}/json")

    def test_term_of_an_exec(self):
        for config, tty, expected in (({"Tty": True}, False, b"[]"), ({}, True, b"[xterm]"),
                                      ({"Env": ["TERM=vt100"]}, True, b"[vt100]")):
            with self.subTest(config=config, tty=tty):
                container = self.start(self.create("sleep 600", **config))
                exec_id = self.create_exec(container, 'echo "[$TERM]"', Tty=tty)
                self.assertIn(expected, self.start_exec(exec_id, Tty=True).file.read())

    def test_an_exec_that_exits_before_its_client_reads_loses_nothing(self):
        container = self.start(self.create("sleep 600"))
        # One of these sizes fills all buffers without blocking the process.
        sizes = range(120_000, 560_000, 40_000)
        ids = [self.create_exec(container, f"head -c {size} /dev/zero") for size in sizes]
        sessions = [self.start_exec(exec_id) for exec_id in ids]
        wait_until(lambda: self.inspect_exec(ids[0])["ExitCode"] == 0, "the first has exited")
        time.sleep(2.5)  # The shim abandons a blocked copy two seconds after the exit.
        self.assertEqual([len(session.output()[0]) for session in sessions], list(sizes))

    def test_an_exec_that_cannot_start(self):
        container = self.start(self.create("sleep 600"))
        for command, config, reason in ((["missing"], {}, b"executable file not found"),
                                        (["true"], {"User": "nobody2"}, b"nobody2")):
            exec_id = self.create_exec(container, command, **config)
            session = self.start_exec(exec_id)
            self.assertEqual(session.status, 101)
            self.assertIn(reason, session.output()[0])
            self.assertEqual(self.inspect_exec(exec_id)["ExitCode"], 126)
        route = f"/containers/{container}/exec"
        self.assert_error(400, "No exec command", "POST", route, {})
        self.assert_error(400, "detach keys", "POST", route, {"Cmd": ["sh"], "DetachKeys": "ab"})
        self.api("POST", f"/containers/{container}/pause")
        self.assert_error(409, "is paused", "POST", route, {"Cmd": ["sh"]})
        self.assert_error(409, "is paused", "POST", f"/containers/{container}/attach")
        self.assert_error(409, "is paused", "POST", f"/exec/{exec_id}/resize", h=1, w=1)

    def test_shoal_run_with_input_is_logged_and_does_not_deadlock(self):
        self.addCleanup(self.lab.shoal, "h1", "rm", "-f", "native")
        command = self.lab.command("h1", "shoal", "run", "-i", "--name", "native", "--network",
                                   "none", "busybox", "sed", "p;p;p")
        lines = NUMBERS.splitlines(keepends=True)[:60000]
        done = subprocess.run(command, input=b"".join(lines), capture_output=True,
                              env=self.lab.environment, timeout=COMMAND_SECONDS)
        self.assertEqual((done.returncode, done.stderr), (0, b""))
        self.assertTrue(done.stdout == b"".join(line * 4 for line in lines))
        self.assertEqual(self.lab.shoal("h1", "logs", "--tail", "1", "native").stdout, "60000\n")


if __name__ == "__main__":
    main()
