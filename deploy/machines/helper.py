"""A background process of a cluster on the outer machine, such as a relay."""
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from cluster import Cluster

VARIABLE = "SHOAL_VM_HELPER"


class Helper:
    """The process has the path of its PID file in its environment, because PIDs are reused."""

    def __init__(self, cluster: "Cluster", stem: Path) -> None:
        self.cluster = cluster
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
                env={**self.cluster.marked_environment(), VARIABLE: str(self.pid_file)},
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        self.pid_file.write_text(str(process.pid))

    def stop(self) -> None:
        if pid := self.pid():
            self.cluster.kill([pid])
        self.pid_file.unlink(missing_ok=True)
