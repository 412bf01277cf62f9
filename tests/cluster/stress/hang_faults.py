"""Faults that leave a daemon alive, but make it or what it needs slow or silent."""
import contextlib
import os
import signal
import tempfile
import threading
from pathlib import Path

from clocks import LIBRARY
from lab import run

CGROUPS = Path("/sys/fs/cgroup")
PERIOD_US = 1_000_000
QUOTAS_US = (2_000, 10_000, 50_000)
# The library is built from stall_shim.cc.
STALL_LIBRARY = LIBRARY.with_name("stall_shim.so")


def cpu_cgroup_of(pid):
    """Returns the directory of the process's cgroup that has the CPU controller."""
    lines = [line.split(":", 2) for line in Path(f"/proc/{pid}/cgroup").read_text().splitlines()]
    for _, controllers, path in lines:
        if "cpu" in controllers.split(","):
            return CGROUPS / "cpu" / path.lstrip("/")
    return CGROUPS / lines[-1][2].lstrip("/")


class HangFaults:
    """Create it before the daemons start, and call close() before the lab goes down."""

    def __init__(self, lab, containerd, random):
        assert STALL_LIBRARY.exists(), f"{STALL_LIBRARY} is not built"
        self.lab, self.containerd, self.random = lab, containerd, random
        self.stalls = tempfile.TemporaryDirectory(prefix="shoal-stalls-")
        self.undo = {}  # by host
        self.thaw = None
        preloaded = lab.environment.get("LD_PRELOAD", "")
        lab.environment.update(LD_PRELOAD=f"{preloaded} {STALL_LIBRARY.resolve()}".strip(),
                               SHOAL_STALL_DIR=self.stalls.name)

    def pause(self, host):
        pid = int(self.lab.env(host)["PID"])
        os.kill(pid, signal.SIGSTOP)
        self.undo[host] = lambda: os.kill(pid, signal.SIGCONT)

    def starve(self, host):
        pid = self.lab.env(host)["PID"]
        home, quota = cpu_cgroup_of(pid), self.random.choice(QUOTAS_US)
        name = f"shoal-{self.lab.name}-{host}"
        if (CGROUPS / "cgroup.controllers").exists():
            group = CGROUPS / name
            (CGROUPS / "cgroup.subtree_control").write_text("+cpu")
            group.mkdir()
            (group / "cpu.max").write_text(f"{quota} {PERIOD_US}")
        else:
            group = home / name
            group.mkdir()
            (group / "cpu.cfs_period_us").write_text(str(PERIOD_US))
            (group / "cpu.cfs_quota_us").write_text(str(quota))

        def release():
            # The daemon's new children are in the group too.
            while members := (group / "cgroup.procs").read_text().split():
                for member in members:
                    with contextlib.suppress(ProcessLookupError):
                        (home / "cgroup.procs").write_text(member)
            group.rmdir()
        self.undo[host] = release
        # A quota does not apply to real-time threads, and cgroup v1 may refuse them.
        run("chrt", "--all-tasks", "--other", "--pid", 0, pid)
        (group / "cgroup.procs").write_text(pid)

    def stall_disk(self, host):
        marker = Path(self.stalls.name, host)
        marker.touch()
        self.undo[host] = marker.unlink

    def end(self, host):
        self.undo.pop(host)()

    def hang_containerd(self, seconds):
        """The hosts share one containerd, so this affects them all. It ends by itself."""
        if self.thaw is not None and self.thaw.is_alive():
            return
        process = self.containerd.process
        process.send_signal(signal.SIGSTOP)
        self.thaw = threading.Timer(seconds, process.send_signal, [signal.SIGCONT])
        self.thaw.start()

    def end_all(self):
        for host in list(self.undo):
            self.end(host)
        if self.thaw is not None:
            self.thaw.cancel()
            self.containerd.process.send_signal(signal.SIGCONT)

    def close(self):
        self.end_all()
        self.stalls.cleanup()
