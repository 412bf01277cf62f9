"""The sockets on the outer machine that lead into a machine. They are open while it is on.

  hI/shoal.sock hI/docker.sock   the daemon's sockets, for the user who created the machine
  hI/forwards/PORT               holds the machine's port to which 127.0.0.1:PORT leads
"""
import os
import socket
import sys
from pathlib import Path

from failure import Failure
from helper import Helper
from settings import Settings
from tools import say
from workspace import Workspace

SOCKETS = ("shoal.sock", "docker.sock")
LOOPBACK = "127.0.0.1"
MAX_PORTS = 32  # of one machine; each has a process


class Forwards:
    def __init__(self, workspace: Workspace, name: str) -> None:
        self.workspace, self.name = workspace, name
        self.home = workspace.root / name
        self.dir = self.home / "forwards"
        self.sockets = Helper(workspace, self.home / "sockets")

    def ports(self) -> dict[int, int]:
        """The machine's port for each port of the outer machine."""
        return dict(sorted((int(path.name), int(path.read_text()))
                           for path in self.dir.glob("*") if path.name.isdecimal()))

    def is_open(self, outer: int) -> bool:
        return bool(self._helper(outer).pid())

    def add(self, outer: int, inner: int) -> int:
        """Returns the outer port, which the kernel picks if `outer` is 0."""
        if outer not in self.ports() and len(self.ports()) >= MAX_PORTS:
            raise Failure(f"{self.name} already has {MAX_PORTS} forwarded ports: close one "
                          "with forward --rm")
        if self.is_open(outer):
            return outer
        try:
            listener = socket.create_server((LOOPBACK, outer), backlog=socket.SOMAXCONN)
        except OSError as error:
            raise Failure(f"cannot listen on {LOOPBACK}:{outer}: {os.strerror(error.errno or 0)}; "
                          f"let the kernel pick a port: {self.workspace.command} forward "
                          f"{self.name} 0:{inner}") from None
        with listener:
            outer = listener.getsockname()[1]
            self.dir.mkdir(exist_ok=True)
            (self.dir / "new").write_text(str(inner))
            (self.dir / "new").rename(self.dir / str(outer))
            self._relay(self._helper(outer), {listener: str(inner)})
        return outer

    def remove(self, outer: int) -> None:
        self._helper(outer).stop()
        (self.dir / str(outer)).unlink()

    def open(self) -> None:
        if not self.sockets.pid():
            routes = {self._listen(name): f"/run/shoal/{name}" for name in SOCKETS}
            self._relay(self.sockets, routes)
            for listener in routes:
                listener.close()
        for outer, inner in self.ports().items():
            try:
                self.add(outer, inner)
            except Failure as failure:  # A machine must boot even if its port is taken.
                say(f"vm: warning: {failure}")

    def close(self) -> None:
        for helper in (self.sockets, *map(self._helper, self.ports())):
            helper.stop()

    def _helper(self, outer: int) -> Helper:
        return Helper(self.workspace, self.dir / str(outer))

    def _listen(self, name: str) -> socket.socket:
        path = self.home / name
        path.unlink(missing_ok=True)
        listener = socket.socket(socket.AF_UNIX)
        os.fchmod(listener.fileno(), 0o600)  # The file is created with this mode.
        listener.bind(str(path))
        os.chown(path, Settings.read(self.home).owner, -1)
        listener.listen(socket.SOMAXCONN)
        return listener

    def _relay(self, helper: Helper, routes: dict[socket.socket, str]) -> None:
        helper.start([sys.executable, "-ESB", Path(__file__).with_name("relay.py"),
                      self.workspace.name, self.name,
                      *(f"{listener.fileno()}={target}" for listener, target in routes.items())],
                     [listener.fileno() for listener in routes])
