"""A background process of a cluster on the outer machine, such as a relay."""
import os
import select
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path

from failure import Failure
from workspace import Workspace, kill

VARIABLE = "SHOAL_VM_HELPER"
START_SECONDS = 180


class Helper:
    """The process has the path of its PID file in its environment, because PIDs are reused."""

    def __init__(self, workspace: Workspace, stem: Path) -> None:
        self.workspace = workspace
        self.pid_file, self.log = stem.with_suffix(".pid"), stem.with_suffix(".log")

    def pid(self) -> int | None:
        try:
            pid = int(self.pid_file.read_text())
            environment = Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
        except (OSError, ValueError):
            return None
        return pid if f"{VARIABLE}={self.pid_file}".encode() in environment else None

    def start(self, command: Sequence[object], descriptors: Sequence[int]) -> None:
        with open(self.log, "wb") as log:
            process = subprocess.Popen(
                [str(word) for word in command], pass_fds=descriptors, cwd="/",
                env={**self.workspace.marked_environment(), VARIABLE: str(self.pid_file)},
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        self.pid_file.write_text(str(process.pid))

    def start_and_wait(self, what: str, command: Callable[[int], Sequence[object]],
                       descriptors: Sequence[int] = ()) -> None:
        """`command` is given a descriptor, to which the process writes once it is ready."""
        ready, report = os.pipe()
        with open(ready, "rb", buffering=0) as pipe:
            with open(report, "wb"):
                self.start(command(report), [report, *descriptors])
            if not (select.select([pipe], [], [], START_SECONDS)[0] and pipe.read(1)):
                self.stop()
                raise Failure(f"cannot start {what}: {self.log.read_text().strip()}")

    def stop(self) -> None:
        if pid := self.pid():
            kill([pid])
        self.pid_file.unlink(missing_ok=True)
