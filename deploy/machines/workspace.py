"""What a cluster has on the outer machine, apart from its machines: files, processes and locks.

  ROOT/             /var/lib/shoal-vm/NAME
    accelerator bin_dir shoal.deb    what the machines run on, and the Shoal that they run
    internet        exists if they have Internet access
    snapshots/      see snapshots.py
    hI/             settings, disk, log (of its daemon), console, joined, kernel and initramfs;
                    command, monitor.sock and pid of its QEMU; and the files of forwards.py,
                    sharing.py and faults.py

Every process has ROOT in its environment, so that `down` finds it whatever was killed. Taps go
with the fabric's namespace, and mounts with the namespace of machines/share.

A command takes its locks in this order: the cluster, machines by number, the network.
"""
import contextlib
import fcntl
import os
import re
import select
import shutil
import signal
import time
from collections.abc import Iterator
from pathlib import Path

from fabric import Fabric
from failure import Failure
from tools import SOURCE, locked

BASE = Path("/var/lib/shoal-vm")
TEST_PACKAGES = Path("/var/cache/shoal-tests/packages")  # unpacked by deploy/install-packages
END_SECONDS = 60  # for a killed process to be gone


def kill(pids: list[int]) -> None:
    """Returns when they have ended."""
    deadline = time.monotonic() + END_SECONDS
    for pid in pids:
        with contextlib.suppress(ProcessLookupError), open(os.pidfd_open(pid), "rb") as process:
            signal.pidfd_send_signal(process.fileno(), signal.SIGKILL)
            if not select.select([process], [], [], max(0, deadline - time.monotonic()))[0]:
                raise Failure(f"process {pid} is still running {END_SECONDS} s after SIGKILL")


class Workspace:
    BUILDS = [SOURCE / "build/release/bin", SOURCE / "build/dev/bin"]

    def __init__(self, name: str) -> None:
        if not re.fullmatch(r"[a-z0-9]{0,12}", name):
            raise Failure(f'invalid SHOAL_VM "{name}": expected up to 12 lower-case letters and '
                          "digits")
        self.name = name = "" if name == "default" else name  # Both have the same directory.
        self.command = f"sudo {'SHOAL_VM=' + name + ' ' if name else ''}deploy/vm"  # for remedies
        self.root = BASE / (name or "default")
        self.fabric = Fabric(f"shoalvm-{name + '-' if name else ''}fabric")
        self.package = self.root / "shoal.deb"  # Later machines with systemd get the same one.

    def accelerator(self) -> str:
        """KVM may be gone after a reboot of this machine."""
        kept = self.root / "accelerator"
        return kept.read_text() if kept.exists() and os.path.exists("/dev/kvm") else "tcg"

    def bin_places(self) -> list[Path]:
        chosen = os.environ.get("SHOAL_BIN_DIR")
        kept = self.root / "bin_dir"
        if chosen:
            return [Path(chosen).resolve()]
        return [Path(kept.read_text())] if kept.exists() else self.BUILDS

    def bin_dir(self) -> Path:
        """Where shoald and shoal are: as deploy/lab finds them."""
        places = self.bin_places()
        for place in places:
            if os.access(place / "shoald", os.X_OK):
                return place
        raise Failure(f"no shoald in {' or '.join(map(str, places))}: build it, or set "
                      "SHOAL_BIN_DIR")

    def shared(self) -> list[Path]:
        """What light machines see of this one: programs, libraries, the build, its tests."""
        system = [Path("/", name) for name in ("usr", "bin", "sbin", "lib", "lib64")]
        libraries = self.bin_dir().parent / "lib/shoal"  # shoald's private libraries
        paths = [path for path in (*system, TEST_PACKAGES, libraries, SOURCE / "tests")
                 if path.is_dir() and not path.is_symlink()]
        return paths + [SOURCE / "deploy", self.bin_dir()]

    def marked_environment(self) -> dict[str, str]:
        return {**os.environ, "SHOAL_VM_ROOT": str(self.root)}

    def owns(self, pid: int) -> bool:
        try:
            environment = Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
        except OSError:
            return False
        return f"SHOAL_VM_ROOT={self.root}".encode() in environment

    def delete(self, path: Path) -> None:
        if not path.is_relative_to(self.root):
            raise ValueError(path)
        shutil.rmtree(path, ignore_errors=False)

    @contextlib.contextmanager
    def lock(self, shared: bool = False) -> Iterator[None]:
        """A command that changes single machines shares this lock with others of its kind.

        The lock is the directory itself, so that no file stays behind. A command that waited for a
        directory that `down` has removed starts over with a new one.
        """
        while True:
            try:
                self.root.mkdir(parents=True, exist_ok=True)
                directory = os.open(self.root, os.O_RDONLY)
            except FileNotFoundError:  # The `down` of any cluster may remove the parent.
                continue
            try:
                fcntl.flock(directory, fcntl.LOCK_SH if shared else fcntl.LOCK_EX)
                if self._is_root(directory):
                    try:
                        yield
                    finally:
                        self._remove_if_empty(directory)
                    return
            finally:
                os.close(directory)

    def _is_root(self, directory: int) -> bool:
        try:
            return os.path.samestat(os.fstat(directory), os.stat(self.root))
        except FileNotFoundError:
            return False

    def _remove_if_empty(self, directory: int) -> None:
        with contextlib.suppress(OSError):
            if self._is_root(directory):
                self.root.rmdir()
            BASE.rmdir()

    def network_lock(self) -> contextlib.AbstractContextManager[None]:
        """Guards the fabric, the uplink and the forwarded ports. It is held only briefly."""
        (self.root / "network.lock").touch()
        return locked(self.root / "network.lock")
