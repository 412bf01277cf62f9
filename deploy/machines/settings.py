"""How one machine was created. `up` writes this once, and each power-on reads it."""
import dataclasses
import json
from pathlib import Path

LIGHT_DISK_MIB, SYSTEMD_DISK_MIB = 2048, 8192  # Disks are sparse files.


@dataclasses.dataclass(frozen=True)
class Settings:
    systemd: bool = False
    cpus: int = 1
    memory: int = 1024  # in MiB; what a machine does not touch costs nothing
    disk: int = LIGHT_DISK_MIB
    kernel: str = ""  # a directory, a Debian suite, or nothing for build/vm-kernel
    owner: int = 0  # the user who may use the machine's sockets
    machine_id: str = ""

    @classmethod
    def read(cls, directory: Path) -> "Settings":
        try:
            return cls(**json.loads((directory / "settings").read_text()))
        except FileNotFoundError:
            # A machine of 0.5.0 had the outer machine's ID. With another, it looks like a clone.
            outer = Path("/etc/machine-id")
            return cls(machine_id=outer.read_text().strip() if outer.exists() else "")

    def write(self, directory: Path) -> None:
        (directory / "settings").write_text(json.dumps(dataclasses.asdict(self)))
