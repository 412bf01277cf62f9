"""One virtual machine: its files, its two processes (QEMU and machines/share), its power."""
import os
import shlex
import socket
import subprocess
import time
from pathlib import Path

from caller import PORT, Call, answer, socket_in
from failure import Failure
from initramfs import KERNEL_DIR

HERE = Path(__file__).parent
MEMORY = 1024    # MiB at most; what a machine does not touch costs nothing
DISK = "2G"      # sparse
BOOT_SECONDS = 180    # three seconds when nothing else runs, with emulated processors
ACCELERATORS = {"tcg": ["-accel", "tcg,tb-size=256", "-cpu", "qemu64"],
                "kvm": ["-accel", "kvm", "-cpu", "host"]}
# norandmaps: QEMU finds what it has translated by its address, so that a program which lies
# elsewhere at each start would be translated anew each time.
KERNEL_ARGUMENTS = "console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests norandmaps"


class Machine:
    def __init__(self, cluster, name):
        self.cluster, self.name = cluster, name
        self.number = int(name[1:])
        self.dir = cluster.root / name
        self.address = f"192.168.90.{10 + self.number}"
        self.address6 = f"fd90::{10 + self.number}"
        self.wire = f"control{self.number}"
        self.caller_address = f"169.254.{self.number}.1"
        self.control_address = f"169.254.{self.number}.2"
        self.log = self.dir / "log"

    def mac(self, card):
        return f"52:54:00:90:{card:02x}:{self.number:02x}"

    def pid(self):
        """That of its QEMU; None when it is off. A number that is another process's is not it."""
        try:
            pid = int((self.dir / "pid").read_text())
        except (FileNotFoundError, ValueError):
            return None
        return pid if self.cluster.owns(pid) else None

    def make(self):
        self.dir.mkdir(exist_ok=True)
        (self.dir / "shared").mkdir(exist_ok=True)
        disk = self.dir / "disk"
        if not disk.exists():
            new = self.dir / "disk.new"
            with open(new, "wb") as file:
                file.truncate(0)
            subprocess.run(["mkfs.ext4", "-q", "-F", new, DISK], check=True)
            new.rename(disk)
        self.cluster.fabric.unplug(self)
        self.cluster.fabric.plug(self)

    def remove(self):
        self.power_off()
        self.cluster.fabric.unplug(self)
        self.cluster.delete(self.dir)

    # --- power ---

    def power_on(self):
        """Starts it; wait() returns when it answers."""
        if self.pid():
            return
        self._share()
        with open(self.dir / "qemu.log", "ab") as errors:
            process = subprocess.Popen(
                self.cluster.fabric.inside(*self._qemu()), env=self.cluster.marked_environment(),
                stdin=subprocess.DEVNULL, stdout=errors, stderr=errors, start_new_session=True)
        (self.dir / "pid").write_text(str(process.pid))
        # While a program takes the place of another the process has no environment, by which
        # pid() knows it.
        name = Path(f"/proc/{process.pid}/comm")
        while process.poll() is None and not (name.read_text().startswith("qemu") and self.pid()):
            time.sleep(0.01)

    def power_off(self):
        """At once, as when the plug is pulled."""
        pid = self.pid()
        if pid:
            self.cluster.kill([pid])
        (self.dir / "pid").unlink(missing_ok=True)

    def _settings(self):
        values = {
            "HOST": self.name, "ADDRESS": f"{self.address}/24", "ADDRESS6": f"{self.address6}/64",
            "CONTROL": f"{self.control_address}/30", "AGENT": HERE / "agent.py",
            "BIN": self.cluster.bin_dir(), "SHARED": " ".join(self.cluster.shared()),
            "KERNEL": KERNEL_DIR}
        return "".join(f"{key}={shlex.quote(str(value))}\n" for key, value in values.items())

    def _share(self):
        served = self.dir / "shared.sock"
        served.unlink(missing_ok=True)
        (self.dir / "machine").write_text(self._settings())
        log = self.dir / "share.log"
        with open(log, "wb") as errors:
            process = subprocess.Popen(
                ["unshare", "--mount", "--propagation", "private", HERE / "share", self.dir],
                env=self.cluster.marked_environment(), stdin=subprocess.DEVNULL, stdout=errors,
                stderr=errors, start_new_session=True)
        while not served.exists():
            if process.poll() is not None:
                raise Failure(f"cannot start virtiofsd for {self.name}: {log.read_text()}")
            time.sleep(0.01)

    def _root_arguments(self):
        """The arguments of QEMU that depend on where the root file system comes from."""
        extra = os.environ.get("SHOAL_VM_BOOT", "")
        return ["-append", f"{KERNEL_ARGUMENTS} {extra}",
                "-chardev", f"socket,id=shared,path={self.dir}/shared.sock",
                "-device", "vhost-user-fs-pci,chardev=shared,tag=shared"]

    def _qemu(self):
        kernel = (self.cluster.root / "kernel").read_text()
        accelerator = (self.cluster.root / "accelerator").read_text()
        command = [
            "qemu-system-x86_64", *ACCELERATORS[accelerator], "-smp", "1", "-m", f"{MEMORY}M",
            "-nodefaults", "-no-user-config", "-display", "none", "-no-reboot",
            "-object", f"memory-backend-memfd,id=memory,size={MEMORY}M,share=on",
            "-machine", "q35,memory-backend=memory",
            "-kernel", kernel, "-initrd", self.cluster.root / "initramfs",
            *self._root_arguments(),
            "-chardev", f"file,id=console,path={self.dir}/console", "-serial", "chardev:console",
            # What was written outlives the machine's power, not that of the machine it runs on.
            "-drive", f"file={self.dir}/disk,if=none,id=disk,format=raw,cache=unsafe",
            "-device", "virtio-blk-pci,drive=disk", "-device", "virtio-rng-pci",
            "-device", "virtio-serial-pci",
            "-chardev", f"file,id=log,path={self.log},append=on",
            "-device", "virtserialport,chardev=log"]
        for card, tap in enumerate((self.name, self.wire)):
            command += ["-netdev", f"tap,ifname={tap},script=no,downscript=no,id=net{card}",
                        "-device", f"virtio-net-pci,netdev=net{card},mac={self.mac(card)},romfile="]
        return command

    # --- commands ---

    def call(self, timeout=BOOT_SECONDS):
        """A connection to its agent, once that answers."""
        pid = self.pid()
        if not pid:
            raise Failure(f"{self.name} is powered off; try: deploy/vm power {self.name} on")
        end = time.monotonic() + timeout
        while True:
            connection = socket_in(self.cluster.fabric.path)
            connection.settimeout(0.3)
            try:
                connection.connect((self.control_address, PORT))
                connection.settimeout(None)
                return Call(connection, pid)
            except OSError as error:
                connection.close()
                if not self.pid():
                    raise Failure(f"{self.name} powered off; {self._last_words()}") from None
                if time.monotonic() > end:
                    raise Failure(f"{self.name} did not respond within {timeout} s: {error}; "
                                  f"{self._last_words()}") from None
                if not isinstance(error, socket.timeout):
                    time.sleep(0.05)

    def run(self, *command):
        return answer(self.call(), {"command": list(map(str, command)), "directory": "/"})

    def daemon(self, verb):
        """start, stop, kill, restart: returns when done, with the daemon's process id there."""
        code, output, errors = answer(self.call(), {"daemon": verb})
        if code:
            raise Failure(f"{self.name}: {errors.strip()}\n{self.log_end()}")
        return output

    def log_end(self, lines=20):
        try:
            return "\n".join(self.log.read_text(errors="replace").splitlines()[-lines:])
        except FileNotFoundError:
            return ""

    def _last_words(self):
        words = ""
        for name in ("console", "qemu.log", "share.log"):
            path = self.dir / name
            if path.exists():
                words += path.read_text(errors="replace")[-1500:]
        return f"the last output of its console, QEMU and virtiofsd:\n{words}"
