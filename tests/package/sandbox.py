"""Runs a root file system as a host of its own, in namespaces and a cgroup, without an init system.

Its first process only waits for the end of its input, which is a pipe from the test. If the test
exits or is killed, the kernel therefore ends the sandbox's processes and releases its mounts.
"""
import os
import subprocess
from pathlib import Path

from debian_root import SLOW_SECONDS, run
from lab import wait_until

ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root"}
START = """
cd "$1"
hostname "$2"
mount --bind . .
cd "$PWD"
shift 2
while (($#)); do mount --mkdir --bind "$1" "$2"; shift 2; done
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 run run
mount -t tmpfs -o mode=755 dev dev
mkdir dev/pts dev/shm dev/net run/lock run/host
cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} dev/
mknod dev/net/tun c 10 200
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
pivot_root . run/host
hash -r
/run/host/usr/bin/busybox umount -l /run/host  # A minimal Debian has no umount.
# A cgroup can pass controllers on to its children only if it has no processes of its own.
mkdir /sys/fs/cgroup/main
echo $$ >/sys/fs/cgroup/main/cgroup.procs
echo ready
# bash reaps orphans while it waits for this command.
cat >/dev/null
:
"""


def join_cgroup(cgroup):
    """The start of a command line that runs the rest in a cgroup."""
    return ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', str(cgroup)]


def remove_cgroup(cgroup):
    wait_until(lambda: "populated 0" in (cgroup / "cgroup.events").read_text(),
               f"the processes in {cgroup} have exited")
    for directory, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(directory)


class Sandbox:
    def __init__(self, root, name, own_network, shared=()):
        """`shared` lists directories of the host, each with its relative path in the sandbox."""
        mounts = run("findmnt", "--types", "cgroup2", "--noheadings", "--output", "TARGET").stdout
        cgroups = Path(mounts.split()[0])
        for stale in cgroups.glob("shoal-sandbox-*"):  # A killed test leaves an empty cgroup.
            if not Path("/proc", stale.name.split("-")[2]).exists():
                remove_cgroup(stale)
        self.cgroup = cgroups / f"shoal-sandbox-{os.getpid()}-{name}"
        self.cgroup.mkdir()
        self.process = subprocess.Popen(
            [*join_cgroup(self.cgroup), "unshare", "--mount", "--uts", "--ipc", "--cgroup", "--pid",
             *(["--net"] if own_network else []), "--fork", "bash", "-ec", START, "init", root,
             name, *(path for pair in shared for path in pair)], env=ENVIRONMENT,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        if self.process.stdout.readline() != "ready\n":
            self.close()
            raise AssertionError(f"cannot start a sandbox in {root}")
        self.pid = int(run("pgrep", "--parent", self.process.pid).stdout)
        (self.cgroup / "main/cgroup.procs").write_text(str(self.process.pid))

    def command(self, *command):
        return [*join_cgroup(self.cgroup / "main"), "nsenter", "--all", f"--target={self.pid}",
                *map(str, command)]

    def run(self, *command, check=True, timeout=SLOW_SECONDS):
        return run(*self.command(*command), check=check, timeout=timeout, env=ENVIRONMENT)

    def close(self):
        self.process.communicate()
        remove_cgroup(self.cgroup)
