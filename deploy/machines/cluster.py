"""All the virtual machines of one name, and what they leave on this one.

  ROOT/             /var/lib/shoal-vm/NAME
    accelerator bin_dir shoal.deb    what they run on, and the Shoal that they run
    internet        exists if they have Internet access
    hI/             settings, disk, log (of its daemon), console, pid (of its QEMU), joined,
                    kernel and initramfs, and the files of forwards.py

Every process of theirs has ROOT in its environment, so that `down` finds it whatever was killed;
taps go with the fabric's namespace, mounts with the namespace of machines/share.
"""
import contextlib
import fcntl
import filecmp
import os
import re
import select
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import initramfs
from fabric import Fabric
from failure import Failure
from kernels import Kernel
from machine import ACCELERATORS, KERNEL_ARGUMENTS, Machine
from uplink import Uplink

SOURCE = Path(__file__).parents[2]
BASE = Path("/var/lib/shoal-vm")
TEST_PACKAGES = Path("/var/cache/shoal-tests/packages")  # unpacked by deploy/install-packages
MAX_MACHINES = 9       # each takes half a gigabyte, and seconds of a processor to boot
END_SECONDS = 20       # for a killed process to be gone
PROBE_SECONDS = 20     # for a kernel to say a word; without emulation it takes one


class Cluster:
    BUILDS = [SOURCE / "build/release/bin", SOURCE / "build/dev/bin"]

    def __init__(self, name: str) -> None:
        if not re.fullmatch(r"[a-z0-9]{0,12}", name):
            raise Failure(f'invalid SHOAL_VM "{name}": expected up to 12 lower-case letters and '
                          "digits")
        self.name = name
        self.command = f"sudo {'SHOAL_VM=' + name + ' ' if name else ''}deploy/vm"  # for remedies
        self.root = BASE / (name or "default")
        self.mark = f"SHOAL_VM_ROOT={self.root}"
        self.fabric = Fabric(f"shoalvm-{name + '-' if name else ''}fabric")
        self.uplink = Uplink(self)
        self.package = self.root / "shoal.deb"  # Later machines with systemd get the same one.

    # --- what is there ---

    def machines(self) -> list[Machine]:
        names = [path.parent.name for path in self.root.glob("h*/ready")]
        return [Machine(self, name) for name in sorted(names, key=lambda name: int(name[1:]))]

    def machine(self, name: str) -> Machine:
        if not re.fullmatch(r"h[1-9]", name):
            raise Failure(f'invalid machine "{name}": expected h1 to h{MAX_MACHINES}')
        if not (self.root / name / "ready").exists():
            raise Failure(f"machine {name} does not exist; try: {self.command} up {name[1:]}")
        return Machine(self, name)

    def has_package(self, deb: Path) -> bool:
        return self.package.exists() and deb.is_file() and filecmp.cmp(deb, self.package)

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

    def shared(self):
        """What light machines see of this one: programs, libraries, the build, its tests."""
        system = [Path("/", name) for name in ("usr", "bin", "sbin", "lib", "lib64")]
        libraries = self.bin_dir().parent / "lib/shoal"  # shoald's private libraries
        paths = [path for path in (*system, TEST_PACKAGES, libraries, SOURCE / "tests")
                 if path.is_dir() and not path.is_symlink()]
        return paths + [SOURCE / "deploy", self.bin_dir()]

    # --- processes ---

    def marked_environment(self) -> dict[str, str]:
        key, _, value = self.mark.partition("=")
        return {**os.environ, key: value}

    def owns(self, pid):
        try:
            return self.mark.encode() in Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
        except OSError:
            return False

    @staticmethod
    def kill(pids: list[int]) -> None:
        """Returns when they have ended."""
        deadline = time.monotonic() + END_SECONDS
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                process = os.pidfd_open(pid)
                signal.pidfd_send_signal(process, signal.SIGKILL)
                left = max(0, deadline - time.monotonic())
                ended, _, _ = select.select([process], [], [], left)
                os.close(process)
                if not ended:
                    raise Failure(f"process {pid} is still running {END_SECONDS} s after SIGKILL")

    # --- up and down ---

    @contextlib.contextmanager
    def lock(self) -> Iterator[None]:
        """Up and down exclude each other. The lock is the directory itself, so that no file stays
        behind; whoever waited for one that `down` has removed starts over with the new one."""
        while True:
            self.root.mkdir(parents=True, exist_ok=True)
            directory = os.open(self.root, os.O_RDONLY)
            try:
                fcntl.flock(directory, fcntl.LOCK_EX)
                with contextlib.suppress(FileNotFoundError):
                    if os.path.samestat(os.fstat(directory), os.stat(self.root)):
                        yield
                        return
            finally:
                os.close(directory)

    def prepare_fabric(self) -> None:
        """Creates the wire, at first and after a reboot of this machine."""
        if self.fabric.is_made():
            return
        if running := " ".join(machine.name for machine in self.machines() if machine.pid()):
            raise Failure(f"the network namespace {self.fabric.path} of the running machines is "
                          f"gone; run this first: {self.command} power {running} off")
        self.uplink.router.stop()
        self.fabric.remove()
        self.fabric.make()

    def try_kvm(self, kernel: Kernel) -> bool:
        """From now on, the machines use KVM if it works."""
        works = works_with_kvm(kernel.image, initramfs.build(kernel))
        (self.root / "accelerator").write_text("kvm" if works else "tcg")
        return works

    def down(self) -> None:
        family, pid = set(), os.getpid()
        while pid > 1:
            family.add(pid)
            pid = int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])
        while left := [int(path.name) for path in Path("/proc").glob("[0-9]*")
                       if int(path.name) not in family and self.owns(int(path.name))]:
            self.kill(left)
        self.fabric.remove()
        self.delete(self.root)
        with contextlib.suppress(OSError):
            BASE.rmdir()  # unless others are there

    def delete(self, path: Path) -> None:
        if not path.is_relative_to(self.root):
            raise ValueError(path)
        shutil.rmtree(path, ignore_errors=False)


def works_with_kvm(image, made):
    """Whether a kernel comes up under KVM. That /dev/kvm is there says little: in some machines
    that are virtual themselves, whatever uses it hangs."""
    if not os.access("/dev/kvm", os.R_OK | os.W_OK):
        return False
    with tempfile.NamedTemporaryFile() as file:
        file.write(made)
        file.flush()
        probe = subprocess.Popen(
            ["qemu-system-x86_64", *ACCELERATORS["kvm"], "-m", "256M", "-nodefaults",
             "-no-user-config", "-display", "none", "-no-reboot", "-serial", "stdio",
             "-kernel", image, "-initrd", file.name,
             "-append", f"{KERNEL_ARGUMENTS} shoal.probe"],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        try:
            said, _ = probe.communicate(timeout=PROBE_SECONDS)
        except subprocess.TimeoutExpired:
            Cluster.kill([probe.pid])
            said, _ = probe.communicate()
    return b"shoal: alive" in said
