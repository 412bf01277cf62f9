"""Starts and stops the server from which a light machine mounts files of the outer machine.

  hI/machine    the settings of this boot, which machines/share and the machine read
  hI/handles    the journal of file_server.py
"""
import json
import shlex
import socket
import stat
from pathlib import Path

from caller import socket_in
from file_server import File
from helper import Helper
from workspace import Workspace

NFS_PORT = 2049


class Sharing:
    def __init__(self, workspace: Workspace, directory: Path) -> None:
        self.fabric, self.dir = workspace.fabric, directory
        self.server = Helper(workspace, directory / "share")

    def prepare_boot(self, settings: dict[str, object]) -> None:
        self.server.stop()
        (self.dir / "handles").unlink(missing_ok=True)
        (self.dir / "machine").write_text(
            "".join(f"{key}={shlex.quote(str(value))}\n" for key, value in settings.items()))

    def changed_file(self) -> str | None:
        """A file that the running machine uses, and that a later server could not offer."""
        pid = self.server.pid()
        lines = (self.dir / "handles").read_text().split("\n")[:-1] if pid else []
        for file in {file.path: file for file in (File(*json.loads(x)) for x in lines)}.values():
            path = Path(f"/proc/{pid}/root{file.path}")
            if stat.S_ISREG(file.mode) and not (path.exists() and file.is_like(path.stat())):
                return file.path
        return None

    def start(self, wire: str, address: str) -> None:
        """Only the machine at the other end of `wire` can connect."""
        (self.dir / "shared").mkdir(exist_ok=True)
        with socket_in(self.fabric.path) as listener:
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, wire.encode())
            listener.bind((address, NFS_PORT))
            listener.listen()
            self.server.start_and_wait(
                f"the file server of {self.dir.name}",
                lambda ready: ["unshare", "--mount", "--propagation", "private",
                               Path(__file__).with_name("share"), self.dir, listener.fileno(),
                               ready], [listener.fileno()])
