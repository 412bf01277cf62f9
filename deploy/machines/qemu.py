"""QEMU itself: the CPUs that it offers, the probe for KVM, and its monitor (QMP)."""
import json
import os
import socket
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

from failure import Failure

PROGRAM = ["qemu-system-x86_64", "-nodefaults", "-no-user-config", "-display", "none"]
# What the levels of the x86-64 psABI add to qemu64. Current images need at least v2.
X86_64_V2 = ("popcnt", "sse4.1", "sse4.2", "ssse3")
X86_64_V3 = ("abm", "avx", "avx2", "bmi1", "bmi2", "f16c", "fma", "movbe", "xsave",
             "xsaveopt")  # Without it, QEMU 7.2 hangs when the kernel enables XSAVE.
ACCELERATORS = {
    "tcg": ["-accel", "tcg,tb-size=256", "-cpu", ",+".join(("qemu64", *X86_64_V2, *X86_64_V3))],
    "kvm": ["-accel", "kvm", "-cpu", "host"]}
# norandmaps: QEMU finds what it has translated by its address, so that a program which lies
# elsewhere at each start would be translated again each time.
KERNEL_ARGUMENTS = "console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests norandmaps"
KVM = Path("/dev/kvm")
PROBE_SECONDS = 20  # for a kernel to say a word; without emulation it takes one
MONITOR_SECONDS = 600  # for an answer, and for writing or reading a machine's memory


def kvm_problem(kernel: Path, initramfs: bytes, environment: dict[str, str]) -> str:
    """Returns why a kernel does not boot with KVM, or nothing if it does.

    That /dev/kvm exists says little: in some virtual machines, whatever uses it hangs.
    """
    try:
        os.close(os.open(KVM, os.O_RDWR))
    except FileNotFoundError:
        return (f"{KVM} does not exist; enable virtualization in the firmware, or nested "
                "virtualization in the hypervisor")
    except OSError as error:
        return f"cannot open {KVM}: {error.strerror}"
    with tempfile.NamedTemporaryFile() as file:
        file.write(initramfs)
        file.flush()
        try:
            done = subprocess.run(
                [*PROGRAM, *ACCELERATORS["kvm"], "-m", "256M", "-no-reboot", "-serial", "stdio",
                 "-kernel", kernel, "-initrd", file.name,
                 "-append", f"{KERNEL_ARGUMENTS} shoal.probe"], env=environment, check=False,
                stdin=subprocess.DEVNULL, capture_output=True, timeout=PROBE_SECONDS)
            console, errors = done.stdout, done.stderr
            problem = (f"QEMU exited with code {done.returncode}" if done.returncode else
                       "the test kernel crashed")
        except subprocess.TimeoutExpired as late:
            console, errors = late.stdout or b"", late.stderr or b""
            problem = f"the test kernel did not boot within {PROBE_SECONDS} s"
    if b"shoal: alive" in console:
        return ""
    # QEMU names the cause first and then dumps registers. A kernel names it last.
    lines = (errors.decode(errors="replace").splitlines()[:3] +
             console.decode(errors="replace").splitlines()[-3:])
    return "\n  ".join([problem, *lines])


class Monitor:
    """A connection to the monitor of one machine's QEMU."""

    def __init__(self, name: str, path: Path) -> None:
        self.name = name
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(MONITOR_SECONDS)
        self.lines = self.socket.makefile("rb")
        self.event_times: dict[str, float] = {}  # by the outer machine's wall clock
        try:
            self.socket.connect(str(path))
        except OSError as error:
            self.close()
            raise Failure(f"{name}: cannot reach the monitor of QEMU: {error}") from None
        self.ask("qmp_capabilities")

    def close(self) -> None:
        self.lines.close()
        self.socket.close()

    def ask(self, command: str, arguments: dict[str, object] | None = None,
            descriptor: int | None = None) -> Any:
        request = json.dumps({"execute": command, "arguments": arguments or {}}).encode()
        try:
            if descriptor is None:
                self.socket.sendall(request)
            else:
                socket.send_fds(self.socket, [request], [descriptor])
            for message in map(json.loads, self.lines):
                if "return" in message:
                    return message["return"]
                if "error" in message:
                    raise Failure(f"{self.name}: QEMU cannot {command}: {message['error']['desc']}")
                if stamp := message.get("timestamp"):
                    self.event_times[message["event"]] = (stamp["seconds"] +
                                                          stamp["microseconds"] / 1e6)
        except OSError as error:
            raise Failure(f"{self.name}: lost the monitor of QEMU: {error}") from None
        raise Failure(f"{self.name}: QEMU has exited")

    def stop(self) -> float:
        """Stops the machine and its clocks. Returns the time at which that happened."""
        self.ask("stop")
        return self.event_times.get("STOP", time.time())

    def resume(self) -> float:
        """Returns the time at which the machine continued."""
        self.ask("cont")
        return self.event_times.get("RESUME", time.time())

    def save(self, path: Path) -> None:
        """Writes the memory and the devices of a stopped machine to a file."""
        self.ask("migrate-set-parameters", {"max-bandwidth": 1 << 40})
        with open(path, "wb") as file:
            self.ask("getfd", {"fdname": "memory"}, file.fileno())
        self.ask("migrate", {"uri": "fd:memory"})
        self._await_migration()

    def load(self, path: Path) -> None:
        """Reads such a file into a QEMU that was started with `-S -incoming defer`."""
        with open(path, "rb") as file:
            self.ask("getfd", {"fdname": "memory"}, file.fileno())
        self.ask("migrate-incoming", {"uri": "fd:memory"})
        self._await_migration()

    def _await_migration(self) -> None:
        end = time.monotonic() + MONITOR_SECONDS
        while (state := self.ask("query-migrate")).get("status") != "completed":
            if state.get("status") == "failed" or time.monotonic() > end:
                reason = state.get("error-desc", f"it did not finish in {MONITOR_SECONDS} s")
                raise Failure(f"{self.name}: QEMU cannot copy the machine's memory: {reason}")
            time.sleep(0.05)
        while self.ask("query-status")["status"] in ("finish-migrate", "inmigrate"):
            time.sleep(0.01)  # The machine's own state follows in a moment.
