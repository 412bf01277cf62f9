"""One virtual machine: its files, its processes (QEMU and machines/share), its power."""
import json
import os
import select
import shutil
import socket
import subprocess
import time
from pathlib import Path
from typing import IO

import initramfs
import kernels
import qemu
import systemd_root
from caller import PORT, Call, answer, socket_in
from fabric import OUTER_MAC
from failure import Failure
from forwards import Forwards
from settings import Settings
from sharing import Sharing
from tools import run
from uplink import GATEWAY, NAME_SERVER, Uplink
from workspace import Workspace, kill

HERE = Path(__file__).parent
COMMAND_SECONDS = 600    # for a command of deploy/vm's own, and for a shutdown
BOOT_SECONDS = 600    # for the agent to answer; emulation on a busy host can take minutes


class Machine:
    def __init__(self, workspace: Workspace, name: str) -> None:
        self.workspace, self.name = workspace, name
        self.number = int(name[1:])
        self.dir: Path = workspace.root / name
        self.address = f"192.168.90.{10 + self.number}"
        self.address6 = f"fd90::{10 + self.number}"
        self.wire = f"control{self.number}"
        self.caller_address = f"169.254.{self.number}.1"
        self.control_address = f"169.254.{self.number}.2"
        self.log = self.dir / "log"
        self.forwards = Forwards(workspace, name)
        self.sharing = Sharing(workspace, self.dir)
        self.monitor = self.dir / "monitor.sock"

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
        has_our_disk = f"={self.dir}/disk,".encode() in command
        return pid if has_our_disk and self.workspace.owns(pid) else None

    def is_paused(self) -> bool:
        try:
            return "State:\tT" in Path(f"/proc/{self.pid()}/status").read_text()
        except OSError:
            return False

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
        self.workspace.fabric.unplug(self)
        self.workspace.delete(self.dir)

    # --- power ---

    def power_on(self) -> None:
        """Starts it; call() returns when it answers."""
        if not self.pid():
            if not self.settings.systemd:
                kernel = kernels.find(self.settings.kernel)
                self._copy_kernel(kernel, initramfs.INIT)
                self.sharing.prepare_boot(self._settings(kernel))
            (self.dir / "command").write_text(json.dumps(list(map(str, self._qemu()))))
            self.start_qemu()
        self.forwards.open()

    def start_qemu(self, *options: str) -> None:
        """Starts the processes that the files `command`, `machine` and `handles` describe."""
        fabric = self.workspace.fabric
        fabric.plug(self)
        if not self.settings.systemd:
            self.sharing.start(self.wire, self.caller_address)
        command = json.loads((self.dir / "command").read_text())
        self.monitor.unlink(missing_ok=True)
        with open(self.dir / "qemu.log", "ab") as errors, socket.socket(socket.AF_UNIX) as monitor:
            os.fchmod(monitor.fileno(), 0o600)
            monitor.bind(str(self.monitor))
            monitor.listen()
            process = subprocess.Popen(
                fabric.inside(*command, *options, "-mon", "monitor,mode=control", "-chardev",
                              f"socket,id=monitor,fd={monitor.fileno()},server=on,wait=off"),
                env=self.workspace.marked_environment(), pass_fds=[monitor.fileno()],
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
            kill([pid])
        (self.dir / "pid").unlink(missing_ok=True)
        self.forwards.close()
        self.sharing.server.stop()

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
                                  f"{self.workspace.command} power {self.name} off")
        self.power_off()
        with open(self.dir / "disk", "rb") as disk:
            os.fsync(disk.fileno())

    def _settings(self, kernel):
        values = {
            "HOST": self.name, "ADDRESS": f"{self.address}/24", "ADDRESS6": f"{self.address6}/64",
            "HERE": HERE, "BIN": self.workspace.bin_dir(),
            "SHARED": "\n".join(map(str, [*self.workspace.shared(), kernel.modules])),
            "MODULES": kernel.modules, "MACHINE_ID": self.settings.machine_id}
        if Uplink(self.workspace).is_wanted():
            values.update(GATEWAY=GATEWAY, NAME_SERVER=NAME_SERVER)
        return values

    def _root_arguments(self):
        """The arguments of QEMU that depend on where the root file system comes from."""
        extra = os.environ.get("SHOAL_VM_BOOT", "")
        if self.settings.systemd:  # It can reboot by itself, and a panic stays on its console.
            return ["-append", f"{qemu.KERNEL_ARGUMENTS} panic=0 net.ifnames=0 {extra}"]
        control = f"shoal_control=169.254.{self.number} shoal_outer_mac={OUTER_MAC}"
        return ["-append", f"{qemu.KERNEL_ARGUMENTS} {control} {extra}", "-no-reboot"]

    def _qemu(self):
        settings = self.settings
        # What a light machine wrote outlives its power, not that of the machine it runs on.
        cache = "writeback" if settings.systemd else "unsafe"
        command = [
            *qemu.PROGRAM, *qemu.ACCELERATORS[self.workspace.accelerator()], "-machine", "q35",
            "-smp", settings.cpus, "-m", f"{settings.memory}M",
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

    def require_power(self, if_paused: bool = False) -> int:
        """Returns the PID of its QEMU."""
        if not (pid := self.pid()):
            raise Failure(f"{self.name} is powered off; try: {self.workspace.command} power "
                          f"{self.name} on")
        if not if_paused and self.is_paused():
            raise Failure(f"{self.name} is paused; try: {self.workspace.command} resume "
                          f"{self.name}")
        return pid

    def call(self, timeout: float | None = None, if_paused: bool = False) -> Call:
        """A connection to its agent, once that answers."""
        pid = self.require_power(if_paused)
        timeout = timeout or BOOT_SECONDS
        end = time.monotonic() + timeout
        while True:
            connection = socket_in(self.workspace.fabric.path)
            connection.settimeout(0.3)
            try:
                connection.connect((self.control_address, PORT))
                connection.settimeout(None)
                return Call(connection, pid)
            except OSError as error:
                connection.close()
                if not self.pid():
                    raise Failure(f"{self.name} powered off; {self.last_words()}") from None
                if time.monotonic() > end:
                    raise Failure(f"{self.name} did not respond within {timeout} s: {error}; "
                                  f"{self.last_words()}") from None
                if not isinstance(error, socket.timeout):
                    time.sleep(0.05)

    def _answer(self, request, seconds=COMMAND_SECONDS, **files):
        call = self.call(min(seconds, BOOT_SECONDS))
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

    def daemon(self, verb: str, seconds: int = COMMAND_SECONDS) -> str:
        """start, stop, kill, restart: returns when done, with the daemon's process id there.
        poweroff returns when the machine has begun to shut down."""
        code, output, errors = self._answer({"daemon": verb}, seconds)
        if code:
            raise Failure(f"{self.name}: {errors.strip()}\n{self.log_end()}")
        return output

    def log_end(self, lines: int = 20) -> str:
        try:
            return "\n".join(self.log.read_text(errors="replace").splitlines()[-lines:])
        except FileNotFoundError:
            return ""

    def last_words(self) -> str:
        words = ""
        for name in ("console", "qemu.log", "share.log"):
            path = self.dir / name
            if path.exists():
                words += path.read_text(errors="replace")[-1500:]
        return f"the last output of its console, QEMU and file server:\n{words}"
