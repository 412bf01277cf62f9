"""Runs in a virtual machine of deploy/vm: keeps its daemon, and runs commands that come by frames.

It listens on a wire of its own (the second network card), in a network namespace that no name
leads to. So what a test does to the machine's network does not cut it off, and neither the daemon
nor the test sees that wire.
"""
import ctypes
import fcntl
import glob
import json
import os
import select
import signal
import socket
import subprocess
import sys
import threading
import time

from frames import CHUNK, Frames, frame

CLONE_NEWNET = 0x40000000
PORT = 1
DAEMON_SECONDS = 120  # for the daemon to listen, or to obey SIGTERM, on an emulated processor
LISTENS = " 00010000 "  # __SO_ACCEPTCON, in /proc/net/unix
SOCKET = "/run/shoal/shoal.sock"
DATA_PLANE = "/run/shoal/dataplane.pid"


def listen(card, address):
    """A listening socket in a new namespace that has the card; this process stays where it is."""
    libc = ctypes.CDLL(None, use_errno=True)
    home = os.open("/proc/self/ns/net", os.O_RDONLY)
    if libc.unshare(CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "unshare")
    away = os.open("/proc/self/ns/net", os.O_RDONLY)
    server = socket.socket()
    if libc.setns(home, CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "setns")
    there = f"/proc/{os.getpid()}/fd/{away}"
    subprocess.run(["ip", "link", "set", card, "netns", there], check=True)
    subprocess.run(["nsenter", f"--net={there}", "ip", "-batch", "-"], check=True, text=True,
                   input=f"addr add {address} dev {card}\nlink set {card} up\n")
    server.bind(("", PORT))
    server.listen(64)
    os.close(home)
    os.close(away)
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
                self.process = subprocess.Popen(
                    ["shoald", "--state-dir", "/var/lib/shoal", "--socket", SOCKET], cwd="/",
                    stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log,
                    start_new_session=True)
            end = time.monotonic() + DAEMON_SECONDS
            while not self._listens():
                if not self.pid():
                    raise RuntimeError(f"shoald exited with code {self.process.returncode}")
                if time.monotonic() > end:
                    raise RuntimeError(f"shoald did not open its socket within {DAEMON_SECONDS} s")
                time.sleep(0.05)

    def end(self, number):
        with self.lock:
            if self.pid():
                self.process.send_signal(number)
                self.process.wait(DAEMON_SECONDS)

    @staticmethod
    def _listens():
        with open("/proc/net/unix", encoding="ascii", errors="replace") as sockets:
            return any(LISTENS in line and line.rstrip().endswith(SOCKET) for line in sockets)

    def obey(self, verb):
        if verb in ("stop", "restart"):
            self.end(signal.SIGTERM)
        if verb == "kill":
            self.end(signal.SIGKILL)
        if verb in ("stop", "kill"):  # As in deploy/lab, the host then counts as failed.
            kill_data_plane()
        if verb in ("start", "restart"):
            self.start()
        return str(self.pid() or "")


class Command:
    """A command and its caller, until the command has ended; it dies with its caller."""

    def __init__(self, connection, frames, request):
        self.connection, self.frames = connection, frames
        directory = request["directory"]
        self.process = subprocess.Popen(
            request["command"], cwd=directory if os.path.isdir(directory) else "/", bufsize=0,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            start_new_session=True)
        self.outputs = {self.process.stdout.fileno(): b"o", self.process.stderr.fileno(): b"e"}
        self.to_caller, self.to_command = bytearray(), bytearray()
        self.input_ends = False
        for stream in (connection, self.process.stdin, self.process.stdout, self.process.stderr):
            os.set_blocking(stream.fileno(), False)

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
            os.killpg(self.process.pid, signal.SIGKILL)
        finally:
            self.process.wait()
            os.close(ended)
            for stream in (self.process.stdin, self.process.stdout, self.process.stderr):
                stream.close()

    def _turn(self, ended):
        """Waits for whatever can go on, and does it; true when the command has ended."""
        caller, stdin = self.connection.fileno(), self.process.stdin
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

    def _take(self, output):
        """Takes some output of the command; false when there is none now."""
        try:
            data = os.read(output, CHUNK)
        except BlockingIOError:
            return False
        if data:
            self.to_caller += frame(self.outputs[output], data)
        else:
            del self.outputs[output]
        return bool(data)

    def _feed(self):
        stdin = self.process.stdin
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


def serve(connection, daemon):
    frames = Frames()
    with connection:
        request = None
        while request is None:
            data = connection.recv(CHUNK)
            if not data:
                return
            request = next((json.loads(value) for _, value in frames.feed(data)), None)
        try:
            if "daemon" in request:
                answer = daemon.obey(request["daemon"])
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
    card, address, *options = sys.argv[1:]
    daemon = Daemon(log_of_the_daemon())
    server = listen(card, address)
    if "--no-daemon" not in options:  # On some machines, systemd runs shoald.
        threading.Thread(target=daemon.obey, args=("start",), daemon=True).start()
    while True:
        connection, _ = server.accept()
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        threading.Thread(target=serve, args=(connection, daemon), daemon=True).start()


if __name__ == "__main__":
    main()
