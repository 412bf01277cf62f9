"""The base of the tests that install the package on virtual machines with systemd."""
import shlex
import shutil
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import debian_root
from debian_root import SLOW_SECONDS, SOURCE, run
from installed import (BUILD, CLIENT_ADDRESS, HOSTS, SETTLE_SECONDS, InstalledTest, add_image,
                       report)
from transcripts import readme_command

sys.path.insert(0, str(SOURCE / "tests/vm"))

import kernels  # noqa: E402
import machines  # noqa: E402
from cluster import Cluster  # noqa: E402
from machine import Machine  # noqa: E402
from settings import Settings  # noqa: E402
from systemd_root import make_bootable  # noqa: E402

KERNEL_STATE = r"""
ip -brief link | cut -d ' ' -f 1
ip -brief address
ip route show table all; ip -6 route show table all
ip rule; ip -6 rule
ip xfrm state; ip xfrm policy
tc qdisc | grep -E 'ingress|clsact'
ss -Hlntu | awk '{ print $1, $5 }' | grep -v '127\.0\.0\.1:' | sort
grep -E 'shoal|nsfs' /proc/self/mountinfo
echo "network namespaces in use: $(readlink /proc/[0-9]*/ns/net | sort -u | wc -l)"
find /sys/fs/cgroup -type d -path '*shoal*'
"""


def in_parallel(work):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(work, HOSTS))


def package_as_in_readme(*options):
    """Runs the README's command. Only a build outside build/release needs an added option."""
    command = shlex.split(readme_command("./deploy/package"))
    if BUILD.resolve() != (SOURCE / "build/release").resolve():
        command += ["--build-dir", BUILD]
    printed = run(*command, *options, cwd=SOURCE, timeout=SLOW_SECONDS).stdout
    return SOURCE / printed.splitlines()[-2]


class MachinesTest(InstalledTest):
    hosts = HOSTS
    system = staticmethod(debian_root.debian12)
    offered = ()  # These packages are in the machines' repository too.

    def setUp(self):
        self.lab = machines.Machines()
        self.lab.guard()
        self.addCleanup(self.lab.down)
        cluster = Cluster(self.lab.name)
        self.fabric = cluster.fabric
        self.machines = {host: Machine(cluster, host) for host in self.hosts}
        root = cluster.root / "root"
        debian = self.system()
        debian.unpack(root)
        old = self.package()
        self.add_packages(root, old)
        # The README's apt command runs in /srv, which stands for the source tree.
        folder = root / "srv/build/package"
        folder.mkdir(parents=True)
        shutil.copy(old, folder)
        self.old = f"/{folder.relative_to(root) / old.name}"
        debian.add_repository(root, old, *self.offered)
        add_image(root)
        make_bootable(root)
        cluster.try_kvm(kernels.find(""))
        cluster.prepare_fabric()
        self.accelerator = cluster.accelerator()
        run(*self.fabric.inside("ip", "address", "add", CLIENT_ADDRESS, "dev", "fabric"))
        for machine in self.machines.values():
            machine.make(Settings(systemd=True, disk=4096), root)
            (machine.dir / "ready").touch()
        shutil.rmtree(root)

    def package(self):
        return package_as_in_readme()

    def add_packages(self, root, old):
        """A test may put further packages on its machines."""

    def on(self, host, *command, check=True, timeout=SETTLE_SECONDS):
        return self.lab.on(host, *command, check=check, timeout=timeout)

    def unit(self, host, name):
        return self.on(host, "systemctl", "show", "--value", "--property", name,
                       "shoald.service").stdout.strip()

    def kernel_state(self, host):
        return self.on(host, "sh", "-c", KERNEL_STATE).stdout.splitlines()

    def task_processes(self, host):
        """The PID and start time of the service's server process on a host."""
        script = ("for pid in $(grep -lx nc /proc/[0-9]*/comm | cut -d / -f 3); do "
                  "cut -d ' ' -f 1,22 /proc/$pid/stat; done")
        processes = self.on(host, "sh", "-c", script).stdout.splitlines()
        self.assertEqual(len(processes), 1, host)
        return processes

    def data_plane(self, host):
        """The PIDs of shoal-dataplane on a host."""
        script = "grep -l '^Name:.shoal-dataplane' /proc/[0-9]*/status | cut -d / -f 3"
        return self.on(host, "sh", "-c", script).stdout.split()

    def running_tasks(self):
        rows = self.shoal("h1", "service", "ps", "--filter", "desired-state=running", "--format",
                          "{{.ID}} {{.CurrentState}}", "echo").splitlines()
        return sorted(row.split()[0] for row in rows if row.split()[1] == "Running")

    def wait_for_cluster(self):
        self.wait_until(lambda: self.lab.connected("h2"), "h2 is connected to the manager")
        self.wait_until(lambda: len(self.running_tasks()) == 2, "both tasks are running")

    def boot(self, host):
        self.machines[host].power_on()
        self.machines[host].call(SETTLE_SECONDS).close()
        state = self.on(host, "systemctl", "is-system-running", "--wait", check=False).stdout
        self.assertEqual(state, "running\n", self.on(host, "systemctl", "--failed").stdout)

    def install(self, host):
        if host == "h1":
            self.on(host, "env", "-C", "/srv", "DEBIAN_FRONTEND=noninteractive", "sh", "-c",
                    "echo y | " + readme_command("apt"), timeout=SLOW_SECONDS)
        else:  # Of the recommended packages, containers need only containerd.
            self.apt(host, "install", "--no-install-recommends", "containerd", self.old)
        self.assertEqual(self.unit(host, "ActiveState"), "active")
        self.assertEqual(self.unit(host, "Type"), "notify")

    def reboot(self, host):
        """Returns the seconds that the shutdown took."""
        begun = time.monotonic()
        self.on(host, "systemctl", "poweroff", check=False)
        self.wait_until(lambda: not self.machines[host].pid(), f"{host} has shut down")
        seconds = time.monotonic() - begun
        self.boot(host)
        return seconds

    def run_steps(self, *steps):
        try:
            for step in steps:
                report(step.__name__)
                step()
        except Exception:
            for host in self.hosts:
                journal = self.on(host, "journalctl", "--lines", "60", check=False)
                report(f"journal of {host}:\n{journal.stdout}{journal.stderr}")
            raise


def main():
    debian_root.main(machines.lacking())
