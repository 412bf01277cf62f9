"""Runs a command in a virtual machine from outside it: the other end of agent.py."""
import ctypes
import errno
import json
import os
import select
import signal
import socket
import threading
import time
from collections.abc import Callable
from pathlib import Path

from failure import Failure
from frames import CHUNK, Frames, frame

CLONE_NEWNET = 0x40000000
PORT = 1  # agent.py
# A machine that has crashed and booted again refuses the next probe. A busy one gets ten minutes.
KEEPALIVE = {socket.TCP_KEEPIDLE: 5, socket.TCP_KEEPINTVL: 5, socket.TCP_KEEPCNT: 120}
GONE = 255  # exit code of a command whose machine went off, as ssh's


def socket_in(netns: Path) -> socket.socket:
    """A TCP socket of another network namespace; this thread comes back from there."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open(netns, "rb") as there, open("/proc/thread-self/ns/net", "rb") as home:
        for where in (there, home):
            if libc.setns(where.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), f"setns {where.name}")
            if where is there:
                connection = socket.socket()
    return connection


class Call:
    """One command. `machine` is the process id of its QEMU: when that ends, so does the call."""

    def __init__(self, connection: socket.socket, machine: int) -> None:
        self.connection = connection
        self.machine = os.pidfd_open(machine)
        self.signals = None  # where the numbers of signals for the command come from
        self.lock = threading.Lock()

    def begin(self, request: dict[str, object]) -> None:
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option, value in KEEPALIVE.items():
            self.connection.setsockopt(socket.IPPROTO_TCP, option, value)
        self.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.send(b"r", json.dumps(request).encode())

    def send(self, kind, data=b""):
        with self.lock:
            self.connection.sendall(frame(kind, data))

    def forward(self, source: int) -> None:
        """Sends a file's content as the command's input, in the background, until it ends or nobody
        listens."""
        threading.Thread(target=self._forward, args=(source,), daemon=True).start()

    def _forward(self, source):
        try:
            while data := os.read(source, CHUNK):
                self.send(b"i", data)
            self.send(b"i")
        except OSError as error:
            if error.errno not in (errno.EPIPE, errno.ECONNRESET, errno.EBADF, errno.EIO):
                raise

    def pass_on(self, *signals: int) -> None:
        """From now on these are for the command, not for this process."""
        self.signals, arrive = os.pipe()
        os.set_blocking(arrive, False)
        signal.set_wakeup_fd(arrive)  # a handler could interrupt another, or a frame half sent
        for number in signals:
            signal.signal(number, lambda *_: None)

    def finish(self, take: Callable[[bytes, bytes], None], seconds: float | None = None) -> int:
        """Hands output to take(kind, data) as it comes; returns the exit code."""
        frames = Frames()
        poll = select.poll()
        poll.register(self.connection, select.POLLIN)
        poll.register(self.machine, select.POLLIN)
        if self.signals:
            poll.register(self.signals, select.POLLIN)
        end = seconds and time.monotonic() + seconds
        while True:
            ready = dict(poll.poll(end and max(0, end - time.monotonic()) * 1000))
            if not ready:
                raise Failure(f"a command did not finish within {seconds} s")
            if self.signals in ready:
                for number in os.read(self.signals, 64):
                    if number == signal.SIGWINCH:
                        self.send(b"w", b"%d %d" % tuple(os.get_terminal_size(0)))
                    else:
                        self.send(b"s", str(number).encode())
                continue
            if self.connection.fileno() not in ready:
                return GONE
            try:
                data = self.connection.recv(CHUNK)
            except (ConnectionError, TimeoutError):
                return GONE
            if not data:
                return GONE
            for kind, value in frames.feed(data):
                if kind == b"x":
                    return int(value)
                take(kind, value)

    def close(self) -> None:
        self.connection.close()
        os.close(self.machine)


def answer(call, request, seconds, source=None, sink=None):
    """Runs a command; returns (exit code, output, errors) as text. It reads the file `source`, if
    there is one, and its output goes to the file `sink` instead, if there is one."""
    taken = {b"o": bytearray(), b"e": bytearray()}
    takers = {b"o": sink.write if sink else taken[b"o"].extend, b"e": taken[b"e"].extend}
    try:
        call.begin(request)
        if source:
            call.forward(source.fileno())
        else:
            call.send(b"i")
        code = call.finish(lambda kind, data: takers[kind](data), seconds)
    finally:
        call.close()
    if code == GONE and not taken[b"e"]:
        raise Failure("the machine powered off during the command")
    return code, taken[b"o"].decode(errors="replace"), taken[b"e"].decode(errors="replace")
