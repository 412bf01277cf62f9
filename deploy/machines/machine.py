"""One virtual machine: its files, its two processes (QEMU and machines/share), its power."""
import os
import select
import shlex
import shutil
import socket
import subprocess
import time
from pathlib import Path
from typing import IO, TYPE_CHECKING

import initramfs
import kernels
import systemd_root
from caller import PORT, Call, answer, socket_in
from failure import Failure
from forwards import Forwards
from settings import Settings
from tools import run
from uplink import GATEWAY, NAME_SERVER

if TYPE_CHECKING:
    from cluster import Cluster

HERE = Path(__file__).parent
COMMAND_SECONDS = 600    # for a command of deploy/vm's own, and for a shutdown
BOOT_SECONDS = 180    # three seconds when nothing else runs, with emulated processors
SYSTEMD_BOOT_SECONDS = 600
ACCELERATORS = {"tcg": ["-accel", "tcg,tb-size=256", "-cpu", "qemu64"],
                "kvm": ["-accel", "kvm", "-cpu", "host"]}
# norandmaps: QEMU finds what it has translated by its address, so that a program which lies
# elsewhere at each start would be translated anew each time.
KERNEL_ARGUMENTS = "console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests norandmaps"


class Machine:
    def __init__(self, cluster: "Cluster", name: str) -> None:
        self.cluster, self.name = cluster, name
        self.number = int(name[1:])
        self.dir: Path = cluster.root / name
        self.address = f"192.168.90.{10 + self.number}"
        self.address6 = f"fd90::{10 + self.number}"
        self.wire = f"control{self.number}"
        self.caller_address = f"169.254.{self.number}.1"
        self.control_address = f"169.254.{self.number}.2"
        self.log = self.dir / "log"
        self.forwards = Forwards(self)

    @property
    def settings(self) -> Settings:
        return Settings.read(self.dir)

    def mac(self, card):
        return f"52:54:00:90:{card:02x}:{self.number:02x}"

    def pid(self) -> int | None:
        """That of its QEMU; None when it is off. A number that is another process's is not it."""
        try:
            pid = int((self.dir / "pid").read_text())
            command = Path(f"/proc/{pid}/cmdline").read_bytes()
        except (OSError, ValueError):
            return None
        # After a reboot of the outer machine, the number can be that of another of our processes.
        return pid if self.cluster.owns(pid) and f"={self.dir}/disk,".encode() in command else None

    def make(self, settings: Settings, root: Path | None = None) -> None:
        """A machine with systemd gets a copy of `root` on its disk."""
        if self.dir.exists():  # An earlier `up` was killed before the machine was ready.
            self.remove()
        self.dir.mkdir()
        settings.write(self.dir)
        if root:
            kernel = kernels.find(settings.kernel)
            systemd_root.personalize(root, kernel, self.name, self.address, self.address6,
                                     self.control_address)
            self._copy_kernel(kernel, initramfs.SYSTEMD_INIT)  # It must fit the disk's modules.
        (self.dir / "disk").touch(0o600)
        run("mkfs.ext4", "-q", "-F", *(["-d", root] if root else []), self.dir / "disk",
            f"{settings.disk}M")

    def _copy_kernel(self, kernel, init):
        shutil.copyfile(kernel.image, self.dir / "kernel")
        (self.dir / "initramfs").write_bytes(initramfs.build(kernel, init))

    def remove(self) -> None:
        self.power_off()
        self.cluster.fabric.unplug(self)
        self.cluster.delete(self.dir)

    # --- power ---

    def power_on(self) -> None:
        """Starts it; call() returns when it answers."""
        if not self.pid():
            self._start_qemu()
        self.forwards.open()

    def _start_qemu(self):
        self.cluster.fabric.plug(self)
        (self.dir / "impaired").unlink(missing_ok=True)
        if not self.settings.systemd:
            kernel = kernels.find(self.settings.kernel)
            self._copy_kernel(kernel, initramfs.INIT)
            self._share(kernel)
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

    def power_off(self) -> None:
        """At once, as when the plug is pulled."""
        pid = self.pid()
        if pid:
            self.cluster.kill([pid])
        (self.dir / "pid").unlink(missing_ok=True)
        self.forwards.close()

    def shut_down(self) -> None:
        """Returns when its containers and daemons have stopped, and its disk is written."""
        if pid := self.pid():
            with open(os.pidfd_open(pid), "rb", buffering=0) as process:
                try:
                    self.daemon("poweroff")
                    reason = f"it is still on after {COMMAND_SECONDS} s"
                    patience = COMMAND_SECONDS
                except Failure as failure:  # It may have gone off before it could answer.
                    reason, patience = str(failure).strip(), 30
                if not select.select([process], [], [], patience)[0]:
                    raise Failure(f"cannot shut down {self.name}: {reason}\nTo cut its power, run: "
                                  f"{self.cluster.command} power {self.name} off")
        self.power_off()
        with open(self.dir / "disk", "rb") as disk:
            os.fsync(disk.fileno())

    def _settings(self, kernel):
        values = {
            "HOST": self.name, "ADDRESS": f"{self.address}/24", "ADDRESS6": f"{self.address6}/64",
            "CONTROL": f"{self.control_address}/30", "HERE": HERE, "BIN": self.cluster.bin_dir(),
            "SHARED": "\n".join(map(str, [*self.cluster.shared(), kernel.modules])),
            "MODULES": kernel.modules, "MACHINE_ID": self.settings.machine_id}
        if self.cluster.uplink.is_wanted():
            values.update(GATEWAY=GATEWAY, NAME_SERVER=NAME_SERVER)
        return "".join(f"{key}={shlex.quote(str(value))}\n" for key, value in values.items())

    def _share(self, kernel):
        (self.dir / "shared").mkdir(exist_ok=True)
        served = self.dir / "shared.sock"
        served.unlink(missing_ok=True)
        (self.dir / "machine").write_text(self._settings(kernel))
        log = self.dir / "share.log"
        with open(log, "wb") as errors:
            process = subprocess.Popen(
                ["unshare", "--mount", "--propagation", "private", HERE / "share", self.dir],
                env=self.cluster.marked_environment(), stdin=subprocess.DEVNULL, stdout=errors,
                stderr=errors, start_new_session=True)
        end = time.monotonic() + BOOT_SECONDS
        while not served.exists():
            if process.poll() is not None or time.monotonic() > end:
                raise Failure(f"cannot start virtiofsd for {self.name}: {log.read_text()}")
            time.sleep(0.01)

    def _root_arguments(self):
        """The arguments of QEMU that depend on where the root file system comes from."""
        extra = os.environ.get("SHOAL_VM_BOOT", "")
        if self.settings.systemd:  # It can reboot by itself, and a panic stays on its console.
            return ["-append", f"{KERNEL_ARGUMENTS} panic=0 net.ifnames=0 {extra}"]
        return ["-append", f"{KERNEL_ARGUMENTS} {extra}", "-no-reboot",
                "-chardev", f"socket,id=shared,path={self.dir}/shared.sock",
                "-device", "vhost-user-fs-pci,chardev=shared,tag=shared"]

    def _qemu(self):
        settings = self.settings
        # What a light machine wrote outlives its power, not that of the machine it runs on.
        cache = "writeback" if settings.systemd else "unsafe"
        command = [
            "qemu-system-x86_64", *ACCELERATORS[self.cluster.accelerator()], "-smp", settings.cpus,
            "-m", f"{settings.memory}M", "-nodefaults", "-no-user-config", "-display", "none",
            "-object", f"memory-backend-memfd,id=memory,size={settings.memory}M,share=on",
            "-machine", "q35,memory-backend=memory",
            "-kernel", self.dir / "kernel", "-initrd", self.dir / "initramfs",
            *self._root_arguments(),
            "-chardev", f"file,id=console,path={self.dir}/console", "-serial", "chardev:console",
            "-drive", f"file={self.dir}/disk,if=none,id=disk,format=raw,cache={cache}",
            "-device", "virtio-blk-pci,drive=disk", "-device", "virtio-rng-pci",
            "-device", "virtio-serial-pci",
            "-chardev", f"file,id=log,path={self.log},append=on",
            "-device", "virtserialport,chardev=log"]
        for card, tap in enumerate((self.name, self.wire)):
            command += ["-netdev", f"tap,ifname={tap},script=no,downscript=no,id=net{card}",
                        "-device", f"virtio-net-pci,netdev=net{card},mac={self.mac(card)},romfile="]
        return command

    # --- commands ---

    def require_power(self) -> int:
        if pid := self.pid():
            return pid
        raise Failure(f"{self.name} is powered off; try: {self.cluster.command} power "
                      f"{self.name} on")

    def call(self, timeout: int | None = None) -> Call:
        """A connection to its agent, once that answers."""
        pid = self.require_power()
        timeout = timeout or (SYSTEMD_BOOT_SECONDS if self.settings.systemd else BOOT_SECONDS)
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

    def _answer(self, request, seconds=COMMAND_SECONDS, **files):
        call = self.call()
        try:
            return answer(call, request, seconds, **files)
        except (Failure, ConnectionError) as error:
            raise Failure(f"{self.name}: {error}") from None

    def run(self, *command: object, **options: IO[bytes] | int | None) -> tuple[int, str, str]:
        """The options are those of caller.answer()."""
        return self._answer({"command": list(map(str, command)), "directory": "/"}, **options)

    def must(self, *command: object, **options: IO[bytes] | int | None) -> str:
        """Returns the output of a command that must succeed."""
        code, output, errors = self.run(*command, **options)
        if code:
            raise Failure(f"{self.name}: {errors.strip() or f'{command[0]} exited with {code}'}")
        return output

    def daemon(self, verb: str) -> str:
        """start, stop, kill, restart: returns when done, with the daemon's process id there.
        poweroff returns when the machine has begun to shut down."""
        code, output, errors = self._answer({"daemon": verb})
        if code:
            raise Failure(f"{self.name}: {errors.strip()}\n{self.log_end()}")
        return output

    def log_end(self, lines: int = 20) -> str:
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
