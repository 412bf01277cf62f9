"""Runs in a virtual machine of deploy/vm: keeps its daemon, and runs commands that come by frames.

It listens on a wire of its own (the second network card), in a network namespace that no name
leads to. So what a test does to the machine's network does not cut it off, and neither the daemon
nor the test sees that wire.
"""
import ctypes
import errno
import fcntl
import glob
import json
import os
import select
import signal
import socket
import struct
import subprocess
import sys
import termios
import threading
import time

from frames import CHUNK, Frames, frame
from splice import splice

CLONE_NEWNET = 0x40000000
MNT_DETACH = 2
PORT = 1
DAEMON_SECONDS = 500  # for the daemon to listen, or to obey SIGTERM, on an emulated processor
LISTENS = " 00010000 "  # __SO_ACCEPTCON, in /proc/net/unix
SOCKET = "/run/shoal/shoal.sock"
CONTAINERD = "/run/containerd/containerd.sock"
CONNECT_SECONDS = 20
KILL_SETTING = "/run/systemd/system/shoald.service.d/deploy-vm.conf"
DATA_PLANE = "/run/shoal/dataplane.pid"


def socket_in(enter):
    """Returns a socket of the network namespace that enter(libc) leads to, and that namespace."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/self/ns/net", "rb") as home:
        if enter(libc):
            raise OSError(ctypes.get_errno(), "cannot enter the agent's network namespace")
        away = open("/proc/self/ns/net", "rb")
        server = socket.socket()
        if libc.setns(home.fileno(), CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "setns")
    return server, away


def take_card(card, address):
    """A socket in a new namespace that has the card; this process stays where it is."""
    server, away = socket_in(lambda libc: libc.unshare(CLONE_NEWNET))
    with away:
        there = f"/proc/{os.getpid()}/fd/{away.fileno()}"
        subprocess.run(["ip", "link", "set", card, "netns", there], check=True)
        subprocess.run(["nsenter", f"--net={there}", "ip", "-batch", "-"], check=True, text=True,
                       input=f"addr add {address} dev {card}\nlink set {card} up\n")
    return server


def take_namespace(path):
    """A socket in the namespace that a light machine's `init` has left. It then has no name."""
    with open(path, "rb") as there:
        server, away = socket_in(lambda libc: libc.setns(there.fileno(), CLONE_NEWNET))
        away.close()
    ctypes.CDLL(None).umount2(path.encode(), MNT_DETACH)
    os.unlink(path)
    return server


def kill_data_plane():
    """Returns when shoal-dataplane has released the lock on its PID file."""
    if not os.path.exists(DATA_PLANE):
        return
    with open(DATA_PLANE, "r+", encoding="ascii") as file:
        try:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.kill(int(file.read()), signal.SIGKILL)
            fcntl.lockf(file, fcntl.LOCK_EX)


class Daemon:
    def __init__(self, log):
        self.log = log
        self.process = None
        self.lock = threading.Lock()

    def pid(self):
        return self.process.pid if self.process and self.process.poll() is None else None

    def start(self):
        """Returns once it listens."""
        with self.lock:
            if not self.pid():
                self._await_containerd()
                self.process = subprocess.Popen(
                    ["shoald", "--state-dir", "/var/lib/shoal", "--socket", SOCKET], cwd="/",
                    stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log,
                    start_new_session=True)
            end = time.monotonic() + DAEMON_SECONDS
            while not self._listens(SOCKET):
                if not self.pid():
                    raise RuntimeError(f"shoald exited with code {self.process.returncode}")
                if time.monotonic() > end:
                    raise RuntimeError(f"shoald did not open its socket within {DAEMON_SECONDS} s")

    def end(self, number):
        with self.lock:
            if self.pid():
                self.process.send_signal(number)
                self.process.wait(DAEMON_SECONDS)

    def _await_containerd(self):
        end = time.monotonic() + DAEMON_SECONDS
        while not self._listens(CONTAINERD):
            if time.monotonic() > end:
                raise RuntimeError(f"containerd did not open its socket within {DAEMON_SECONDS} s: "
                                   "see /var/log/containerd.log in the machine")

    def power_off(self):
        """Does what the package's units do at a shutdown. init then ends the rest, and syncs."""
        subprocess.run(["shoald", "--stop-containers"], stdout=self.log, stderr=self.log)
        self.end(signal.SIGTERM)
        subprocess.run(["busybox", "poweroff"])

    @staticmethod
    def _listens(path):
        """Pauses before it says no, so that polling leaves a slow CPU to the awaited program."""
        begun = time.thread_time()
        with open("/proc/net/unix", encoding="ascii", errors="replace") as sockets:
            if any(LISTENS in line and line.rstrip().endswith(path) for line in sockets):
                return True
        time.sleep(min(max(0.1, 30 * (time.thread_time() - begun)), 1))
        return False

    def obey(self, verb):
        if verb in ("stop", "restart"):
            self.end(signal.SIGTERM)
        if verb == "kill":
            self.end(signal.SIGKILL)
        if verb in ("start", "restart"):
            self.start()
        if verb == "poweroff":
            self.power_off()
        return str(self.pid() or "")


class Unit:
    """The daemon of a machine with systemd. Its journal is copied to the log outside."""

    def __init__(self, log):
        self.journal = subprocess.Popen(
            ["journalctl", "--boot", "--follow", "--no-tail", "--output=cat", "--unit=shoald"],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    @staticmethod
    def systemctl(*words):
        done = subprocess.run(["systemctl", *words], capture_output=True, text=True)
        if done.returncode:
            raise RuntimeError(done.stderr)
        return done.stdout.strip()

    def pid(self):
        return int(self.systemctl("show", "--value", "--property=MainPID", "shoald"))

    def obey(self, verb):
        if verb == "poweroff":
            return self.systemctl("poweroff")
        if verb == "kill":
            # systemd would restart a daemon that dies before it is stopped. It kills this one.
            os.makedirs(os.path.dirname(KILL_SETTING), exist_ok=True)
            with open(KILL_SETTING, "w", encoding="ascii") as file:
                file.write("[Service]\nKillSignal=SIGKILL\n")
            try:
                self.systemctl("daemon-reload")
                self.systemctl("stop", "shoald")
            finally:
                os.unlink(KILL_SETTING)
                self.systemctl("daemon-reload")
        if verb in ("stop", "kill"):
            self.systemctl("stop", "shoald")
        if verb in ("start", "restart"):
            self.systemctl(verb, "shoald")
        return str(self.pid() or "")


class Command:
    """A command and its caller, until the command has ended; it dies with its caller."""

    def __init__(self, connection, frames, request):
        self.connection, self.frames = connection, frames
        directory = request["directory"]
        directory = directory if os.path.isdir(directory) else "/"
        self.has_terminal = "terminal" in request
        if self.has_terminal:
            self._start_on_terminal(request, directory)
        else:
            self.process = subprocess.Popen(
                request["command"], cwd=directory, bufsize=0, stdin=subprocess.PIPE,
                stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True)
            self.streams = (self.process.stdin, self.process.stdout, self.process.stderr)
        self.outputs = dict(zip((stream.fileno() for stream in self.streams[1:]), (b"o", b"e")))
        self.to_caller, self.to_command = bytearray(), bytearray()
        self.input_ends = False
        for stream in (connection, *self.streams):
            os.set_blocking(stream.fileno(), False)

    def _start_on_terminal(self, request, directory):
        ours, its = os.openpty()
        self.streams = (open(ours, "wb", buffering=0), open(os.dup(ours), "rb", buffering=0))
        self._resize(*request["terminal"])
        with open(its, "r+b", buffering=0) as terminal:
            self.process = subprocess.Popen(
                ["setsid", "--ctty", *request["command"]], cwd=directory, stdin=terminal,
                stdout=terminal, stderr=terminal)

    def _resize(self, columns, rows):
        fcntl.ioctl(self.streams[1], termios.TIOCSWINSZ, struct.pack("4H", rows, columns, 0, 0))

    def run(self):
        ended = os.pidfd_open(self.process.pid)
        try:
            self._obey(b"")  # what came together with the request
            self._feed()
            while not self._turn(ended):
                pass
            for output in list(self.outputs):  # what it left in the pipes; others may hold them
                while self._take(output):
                    pass
            code = self.process.wait()
            self.connection.setblocking(True)
            exit_code = code if code >= 0 else 128 - code
            self.connection.sendall(self.to_caller + frame(b"x", str(exit_code).encode()))
        except ConnectionError:
            # A shell passes a hangup on to its jobs, which are in other process groups.
            os.killpg(self.process.pid, signal.SIGHUP if self.has_terminal else signal.SIGKILL)
        finally:
            for stream in self.streams:
                stream.close()
            self.process.wait()
            os.close(ended)

    def _turn(self, ended):
        """Waits for whatever can go on, and does it; true when the command has ended."""
        caller, stdin = self.connection.fileno(), self.streams[0]
        poll = select.poll()
        poll.register(ended, select.POLLIN)
        poll.register(caller, (select.POLLIN if len(self.to_command) < CHUNK else 0) |
                      (select.POLLOUT if self.to_caller else 0))
        if len(self.to_caller) < CHUNK:
            for output in self.outputs:
                poll.register(output, select.POLLIN)
        if self.to_command:
            poll.register(stdin.fileno(), select.POLLOUT)
        ready = dict(poll.poll())
        if ready.get(caller, 0) & ~select.POLLOUT:
            self._hear()
        if ready.get(caller, 0) & select.POLLOUT:
            del self.to_caller[:self.connection.send(self.to_caller)]
        for output in [fd for fd in self.outputs if fd in ready]:
            self._take(output)
        if not stdin.closed:
            self._feed()
        return ended in ready

    def _hear(self):
        data = self.connection.recv(CHUNK)
        if not data:
            raise ConnectionResetError("the caller is gone")
        self._obey(data)

    def _obey(self, data):
        for kind, value in self.frames.feed(data):
            if kind == b"i":
                self.to_command += value
                self.input_ends = self.input_ends or not value
            elif kind == b"s":
                self.process.send_signal(int(value))
            elif kind == b"w":
                self._resize(*map(int, value.split()))

    def _take(self, output):
        """Takes some output of the command; false when there is none now."""
        try:
            data = os.read(output, CHUNK)
        except BlockingIOError:
            return False
        except OSError as error:
            if error.errno != errno.EIO:
                raise
            data = b""  # That is how a terminal ends.
        if data:
            self.to_caller += frame(self.outputs[output], data)
        else:
            del self.outputs[output]
        return bool(data)

    def _feed(self):
        stdin = self.streams[0]
        try:
            if self.to_command:
                del self.to_command[:os.write(stdin.fileno(), self.to_command)]
        except BlockingIOError:
            return
        except BrokenPipeError:  # it reads no more, which is its right
            self.to_command.clear()
            self.input_ends = True
        if self.input_ends and not self.to_command:
            stdin.close()


def connect(target, address):
    """A port can be open on the loopback address, or only on the machine's own."""
    if target.startswith("/"):
        inner = socket.socket(socket.AF_UNIX)
        inner.connect(target)
        return inner
    try:
        inner = socket.create_connection(("127.0.0.1", int(target)), CONNECT_SECONDS)
    except OSError:
        inner = socket.create_connection((address, int(target)), CONNECT_SECONDS)
    inner.settimeout(None)
    return inner


def forward(connection, request, early):
    try:
        with connect(request["connect"], request["address"]) as inner:
            inner.sendall(early)
            splice(connection, inner)
    except OSError:
        pass  # The client sees its connection end.


def serve(connection, daemon):
    frames = Frames()
    with connection:
        request = None
        while request is None:
            data = connection.recv(CHUNK)
            if not data:
                return
            request = next((json.loads(value) for _, value in frames.feed(data)), None)
        if "connect" in request:
            forward(connection, request, frames.rest)
            return
        try:
            if "daemon" in request:
                verb, _, option = request["daemon"].partition(" ")
                answer = daemon.obey(verb)
                if verb in ("stop", "kill") and option != "--daemon-only":
                    kill_data_plane()  # As in deploy/lab, the host then counts as failed.
                connection.sendall(frame(b"o", answer.encode()) + frame(b"x", b"0"))
            else:
                Command(connection, frames, request).run()
        except (OSError, RuntimeError, subprocess.TimeoutExpired) as error:
            code = b"127" if isinstance(error, FileNotFoundError) else b"126"
            connection.sendall(frame(b"e", f"{error}\n".encode()) + frame(b"x", code))


def log_of_the_daemon():
    """The port that leads to a file outside; the kernel makes it some time after its driver."""
    while not (ports := glob.glob("/dev/vport*")):
        time.sleep(0.05)
    return open(ports[0], "wb", buffering=0)


def main():
    if sys.argv[-1] == "--systemd":
        daemon, server = Unit(log_of_the_daemon()), take_card(*sys.argv[1:3])
    else:
        daemon, server = Daemon(log_of_the_daemon()), take_namespace(sys.argv[1])
        threading.Thread(target=daemon.obey, args=("start",), daemon=True).start()
    server.bind(("", PORT))
    server.listen(64)
    while True:
        connection, _ = server.accept()
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        threading.Thread(target=serve, args=(connection, daemon), daemon=True).start()


if __name__ == "__main__":
    main()
