"""All the virtual machines of one name, and what they leave on this one.

  ROOT/             /var/lib/shoal-vm/NAME
    initramfs kernel accelerator bin_dir    what they boot from and run
    hI/             disk (its /var/lib), log (of its daemon), console, pid (of its QEMU), joined

Every process of theirs has ROOT in its environment, so that `down` finds it whatever was killed;
taps go with the fabric's namespace, mounts with the namespace of machines/share.
"""
import contextlib
import fcntl
import os
import re
import select
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import initramfs
from fabric import Fabric
from failure import Failure
from machine import ACCELERATORS, KERNEL_ARGUMENTS, Machine

SOURCE = Path(__file__).parents[2]
BASE = Path("/var/lib/shoal-vm")
TEST_PACKAGES = Path("/var/cache/shoal-tests/packages")  # unpacked by deploy/install-packages
MAX_MACHINES = 9       # each takes half a gigabyte, and seconds of a processor to boot
END_SECONDS = 20       # for a killed process to be gone
PROBE_SECONDS = 20     # for a kernel to say a word; without emulation it takes one


class Cluster:
    def __init__(self, name):
        if not re.fullmatch(r"[a-z0-9]{0,12}", name):
            raise Failure(f'invalid SHOAL_VM "{name}": expected up to 12 lower-case letters and '
                          "digits")
        self.root = BASE / (name or "default")
        self.mark = f"SHOAL_VM_ROOT={self.root}"
        self.fabric = Fabric(f"shoalvm-{name + '-' if name else ''}fabric")

    # --- what is there ---

    def machines(self):
        names = [path.parent.name for path in self.root.glob("h*/ready")]
        return [Machine(self, name) for name in sorted(names, key=lambda name: int(name[1:]))]

    def machine(self, name):
        if not re.fullmatch(r"h[1-9]", name):
            raise Failure(f'invalid machine "{name}": expected h1 to h{MAX_MACHINES}')
        if not (self.root / name / "ready").exists():
            raise Failure(f"machine {name} does not exist; try: deploy/vm up {name[1:]}")
        return Machine(self, name)

    def bin_dir(self):
        """Where shoald and shoal are: as deploy/lab finds them."""
        chosen = os.environ.get("SHOAL_BIN_DIR")
        kept = self.root / "bin_dir"
        if chosen:
            places = [Path(chosen).resolve()]
        elif kept.exists():
            places = [Path(kept.read_text())]
        else:
            places = [SOURCE / "build/release/bin", SOURCE / "build/dev/bin"]
        for place in places:
            if os.access(place / "shoald", os.X_OK):
                return place
        raise Failure(f"no shoald in {' or '.join(map(str, places))}: build it, or set "
                      "SHOAL_BIN_DIR")

    def shared(self):
        """What the machines see of this one: programs, libraries, /etc, the build, its tests."""
        system = [Path("/", name) for name in ("usr", "etc", "bin", "sbin", "lib", "lib64")]
        paths = [path for path in (*system, TEST_PACKAGES)
                 if path.is_dir() and not path.is_symlink()]
        return map(str, paths + [SOURCE / "deploy", SOURCE / "tests", initramfs.KERNEL_DIR,
                                 self.bin_dir()])

    # --- processes ---

    def marked_environment(self):
        key, _, value = self.mark.partition("=")
        return {**os.environ, key: value}

    def owns(self, pid):
        try:
            return self.mark.encode() in Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
        except OSError:
            return False

    @staticmethod
    def kill(pids):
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
    def lock(self):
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

    def prepare(self, kvm):
        """The wire, and what all machines boot from; once."""
        (self.root / "bin_dir").write_text(str(self.bin_dir()))
        self.prepare_boot(kvm)

    def prepare_boot(self, kvm, init=initramfs.INIT):
        """Creates the fabric and the initramfs, with `init` as its first process."""
        if (self.root / "initramfs").exists():
            return
        image, version = initramfs.kernel()
        (self.root / "kernel").write_text(str(image))
        made = initramfs.build(version, init)
        (self.root / "accelerator").write_text("kvm" if kvm and works_with_kvm(image, made) else
                                               "tcg")
        self.fabric.remove()
        self.fabric.make()
        (self.root / "initramfs").write_bytes(made)

    def down(self):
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

    def delete(self, path):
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
