"""The faults of a single machine: an impaired link, a wrong clock, a full disk and a pause.

  hI/impaired hI/clock hI/disk-full   exist while the fault is active, and hold its details
  hI/FILE.ended                       the machine could not run at the time, and must still end it
  hI/boot                             the boot in which a machine with systemd got its faults
  hI/stopped                          the time at which a snapshot stopped the machine's clocks
"""
import contextlib
import os
import re
import signal
import time
from pathlib import Path

import impair
from failure import Failure, Misuse
from machine import Machine
from qemu import Monitor

IMPAIRED, CLOCK, DISK_FULL = "impaired", "clock", "disk-full"
KINDS = {IMPAIRED: "impair", CLOCK: "clock", DISK_FULL: "disk-full"}  # as `status` calls them
FILES = (*KINDS, *(f"{name}.ended" for name in KINDS), "boot", "stopped")
UNITS = {"s": 1, "m": 60, "h": 3600, "d": 86400}
MAX_OFFSET_DAYS = 3650
PAUSE_SECONDS = 120  # for the threads of QEMU to finish their writes
FILLER = "/var/lib/deploy-vm-filler"
# Allocated blocks need no space on the outer disk. As root, this takes the reserved blocks too.
FILL = f"""
sync
touch {FILLER}
for step in 1099511627776 1048576 4096; do
  while fallocate --offset "$(stat -c %s {FILLER})" --length $step {FILLER} 2>/dev/null; do :; done
done
sync
[ "$(stat -f -c %a {FILLER})" = 0 ] || {{ echo "the disk still has free blocks" >&2; exit 1; }}
"""
ENDINGS = {IMPAIRED: impair.HEAL, DISK_FULL: f"rm -f {FILLER}; sync"}


def offset_seconds(text: str) -> int:
    if text in ("reset", ""):
        return 0
    found = re.fullmatch(r"([+-][0-9]{1,9})([smhd])", text)
    if not found or abs(seconds := int(found[1]) * UNITS[found[2]]) > MAX_OFFSET_DAYS * UNITS["d"]:
        raise Misuse(f'invalid offset "{text}": expected reset, or a sign and up to '
                     f"{MAX_OFFSET_DAYS} days in s, m, h or d, such as +90s")
    return seconds


def forget_those_of_the_last_boot(machine: Machine) -> None:
    for name in (IMPAIRED, CLOCK, "boot", "stopped"):
        (machine.dir / name).unlink(missing_ok=True)


def _boot(machine: Machine) -> str:
    return machine.must("cat", "/proc/sys/kernel/random/boot_id")


def _has_rebooted(machine: Machine) -> bool:
    """A machine with systemd can reboot without a command of deploy/vm."""
    known = machine.dir / "boot"
    return known.exists() and known.read_text() != _boot(machine)


def _begin(machine: Machine) -> None:
    machine.require_power()
    if machine.settings.systemd:
        if _has_rebooted(machine):
            forget_those_of_the_last_boot(machine)
        (machine.dir / "boot").write_text(_boot(machine))


def _detail(machine: Machine, name: str) -> str | None:
    try:
        return (machine.dir / name).read_text()
    except FileNotFoundError:
        return None


def active(machine: Machine, answers: bool) -> list[tuple[str, str]]:
    """The kind and the details of each fault."""
    found, names = [], list(KINDS)
    if not machine.pid():
        found, names = [("power-off", "")], [DISK_FULL]
    elif is_frozen(machine):
        found = [("pause", "")]
    elif answers and _has_rebooted(machine):
        names = [DISK_FULL]
    return found + [(KINDS[name], detail) for name in names
                    if (detail := _detail(machine, name)) is not None]


def end(machine: Machine, name: str) -> None:
    """Ends an impairment or a full disk. A machine that cannot run does so once it can."""
    with contextlib.suppress(FileNotFoundError):
        (machine.dir / name).rename(machine.dir / f"{name}.ended")
    if machine.pid() and not machine.is_paused():
        catch_up(machine)


def catch_up(machine: Machine) -> None:
    for name, script in ENDINGS.items():
        if (marker := machine.dir / f"{name}.ended").exists():
            machine.must("sh", "-ec", script)
            marker.unlink()


def _inject(machine: Machine, name: str, detail: str, script: str, *arguments: str) -> None:
    (machine.dir / name).write_text(detail)
    try:
        machine.must("sh", "-ec", script, "sh", *arguments)
    except Failure:
        end(machine, name)
        raise


def impair_link(machine: Machine, netem: list[str]) -> None:
    """Replaces an earlier impairment."""
    _begin(machine)
    end(machine, IMPAIRED)
    _inject(machine, IMPAIRED, " ".join(netem), impair.IMPAIR, *netem)


def fill_disk(machine: Machine) -> None:
    machine.require_power()
    catch_up(machine)
    _inject(machine, DISK_FULL, "", FILL)


def _step_clock(machine: Machine, seconds: float) -> None:
    """A relative step is exact however long the command takes to arrive."""
    machine.must("date", "--utc", "--set", f"{seconds:+.3f} seconds")


def set_clock(machine: Machine, offset: str) -> None:
    """Replaces an earlier offset."""
    if offset == "reset" and not (machine.pid() and (machine.dir / CLOCK).exists()):
        return
    _begin(machine)
    _step_clock(machine, offset_seconds(offset) - offset_seconds(_detail(machine, CLOCK) or ""))
    if offset_seconds(offset):
        (machine.dir / CLOCK).write_text(offset)
    else:
        (machine.dir / CLOCK).unlink(missing_ok=True)


def is_frozen(machine: Machine) -> bool:
    return machine.is_paused() or (machine.dir / "stopped").exists()


def pause(machine: Machine) -> None:
    """Time goes on, and the machine sees it jump when it resumes, as a frozen process does."""
    pid = machine.require_power(if_paused=True)
    os.kill(pid, signal.SIGSTOP)
    deadline = time.monotonic() + PAUSE_SECONDS
    while not all(map(_has_stopped, Path(f"/proc/{pid}/task").iterdir())):
        if time.monotonic() > deadline:
            raise Failure(f"the QEMU of {machine.name} did not stop within {PAUSE_SECONDS} s")
        time.sleep(0.01)


def _has_stopped(thread: Path) -> bool:
    try:
        return bool(re.search(r"^State:\t[TZ]", (thread / "status").read_text(), re.MULTILINE))
    except OSError:
        return True


def stop_time(machine: Machine) -> None:
    """Unlike a pause, the machine does not notice this. Only its wall clock is corrected later."""
    marker = machine.dir / "stopped"
    with contextlib.closing(Monitor(machine.name, machine.monitor)) as monitor:
        marker.write_text(str(time.time()))  # `resume` works even if this command is killed.
        marker.write_text(str(monitor.stop()))


def resume(machine: Machine) -> None:
    """Ends a pause and stop_time()."""
    if not (pid := machine.pid()):
        return
    os.kill(pid, signal.SIGCONT)
    if since := _detail(machine, "stopped"):
        with contextlib.closing(Monitor(machine.name, machine.monitor)) as monitor:
            now = monitor.resume()
        (machine.dir / "stopped").unlink()
        _step_clock(machine, now - float(since))
    catch_up(machine)
