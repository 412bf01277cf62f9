#!/usr/bin/env python3
"""The life of the package on two Debian 12 machines with systemd and default kernel limits.

The machines get nothing from the build but the .deb file. The steps depend on each other and
booting is slow, so they form one test case. `systemd_test.py Reboot` runs only the check of a
reboot, on one machine.
"""
import shlex
import shutil
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import debian_root
from debian_root import SLOW_SECONDS, SOURCE, run
from installed import (BUILD, CLIENT_ADDRESS, HOSTS, SETTLE_SECONDS, InstalledTest, add_image,
                       make_package, report)
from reboot import UNIT, RebootSteps
from systemd_machines import INIT, SystemdMachine, make_bootable
from transcripts import readme_command

sys.path.insert(0, str(SOURCE / "tests/vm"))

import machines  # noqa: E402
from cluster import Cluster  # noqa: E402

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
# Prints the names of the nftables tables. The package does not depend on the program nft.
NFTABLES = """
import socket, struct
NETFILTER, GET_TABLE, DUMP, DONE = 12, 0xa01, 0x301, 3
kernel = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETFILTER)
kernel.send(struct.pack("IHHIII", 20, GET_TABLE, DUMP, 0, 0, 0))
data = b""
while True:
    data = data or kernel.recv(65536)
    size, kind = struct.unpack_from("IH", data)
    if kind == DONE:
        break
    print(data[24:data.index(0, 24)].decode())
    data = data[size:]
"""


def in_parallel(work):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(work, HOSTS))


def package_as_in_readme():
    """Runs the README's command. Only a build outside build/release needs an added option."""
    command = shlex.split(readme_command("./deploy/package"))
    if BUILD.resolve() != (SOURCE / "build/release").resolve():
        command += ["--build-dir", BUILD]
    printed = run(*command, cwd=SOURCE, timeout=SLOW_SECONDS).stdout
    return SOURCE / printed.splitlines()[-2]


class MachinesTest(InstalledTest):
    hosts = HOSTS

    def setUp(self):
        self.lab = machines.Machines()
        self.lab.guard()
        self.addCleanup(self.lab.down)
        cluster = Cluster(self.lab.name)
        self.fabric = cluster.fabric
        self.machines = {host: SystemdMachine(cluster, host) for host in self.hosts}
        root = cluster.root / "root"
        debian = debian_root.debian12()
        debian.unpack(root)
        old = package_as_in_readme()
        self.add_packages(root, old)
        # The README's apt command runs in /srv, which stands for the source tree.
        folder = root / "srv" / old.parent.relative_to(SOURCE)
        folder.mkdir(parents=True)
        shutil.copy(old, folder)
        self.old = f"/{folder.relative_to(root) / old.name}"
        debian.add_repository(root, old)
        add_image(root)
        make_bootable(root)
        cluster.prepare_boot(kvm=True, init=INIT)
        self.accelerator = (cluster.root / "accelerator").read_text()
        run(*self.fabric.inside("ip", "address", "add", CLIENT_ADDRESS, "dev", "fabric"))
        for machine in self.machines.values():
            machine.make_from(root)
        shutil.rmtree(root)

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
        self.on(host, "systemctl", "reboot", check=False)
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


class Reboot(MachinesTest, RebootSteps):
    hosts = ("h1",)

    def step_install(self):
        self.boot("h1")
        self.apt("h1", "update")
        self.apt("h1", "install", "--no-install-recommends", "containerd", self.old)
        self.assertEqual(self.on("h1", "systemctl", "is-active", UNIT).stdout, "active\n")
        self.run_first_container()

    def test_reboot(self):
        self.run_steps(self.step_install, self.step_containers, self.step_restart_daemons,
                       self.step_reboot, self.step_containers_are_back)


class Systemd(MachinesTest):
    def add_packages(self, root, old):
        self.new_version = run("dpkg-deb", "--field", old, "Version").stdout.strip() + "+1"
        new = make_package(root.parent / "new", "--version", self.new_version)
        self.new = f"/srv/{new.name}"
        shutil.copy(new, root / "srv")

    def step_boot(self):
        in_parallel(self.boot)
        for host in HOSTS:
            self.assertEqual(self.on(host, "cat", "/proc/1/comm").stdout, "systemd\n")
            self.assertFalse(self.on(host, "which", "containerd", "shoald", check=False).stdout)
            self.apt(host, "update")
        self.clean_state = {host: self.kernel_state(host) for host in HOSTS}

    def step_install(self):
        begun = time.monotonic()
        in_parallel(self.install)
        installed = time.monotonic()
        self.run_first_container()
        report(f"from apt install to a container on an overlay: {time.monotonic() - begun:.0f} s "
               f"(apt: {installed - begun:.0f} s; QEMU accelerator: {self.accelerator})")

    def step_join_and_publish(self):
        self.join_and_use_overlay()
        self.publish_service()
        self.connect_to_every_task()

    def step_socket_group(self):
        self.on("h1", "useradd", "--groups", "shoal", "member")
        self.on("h1", "useradd", "outsider")
        command = ("--", "shoal", "node", "ls")
        self.assertIn("h2", self.on("h1", "runuser", "-u", "member", *command).stdout)
        denied = self.on("h1", "runuser", "-u", "outsider", *command, check=False)
        self.assertNotEqual(denied.returncode, 0)
        self.assertRegex(denied.stderr, "(?i)permission denied")

    def step_reboot(self):
        in_parallel(self.reboot)
        self.connect_to_every_task()
        self.wait_for_cluster()

    def restart_without_interruption(self, restart, hosts):
        """Runs restart(host, pid) for each host, while connections to all tasks carry traffic."""
        connections = self.connect_to_every_task()
        tasks, processes = self.running_tasks(), in_parallel(self.task_processes)
        data_planes = in_parallel(self.data_plane)
        self.assertEqual([len(pids) for pids in data_planes], [1] * len(HOSTS))

        def work():
            for host in hosts:
                pid = self.unit(host, "MainPID")
                restart(host, pid)
                self.assertEqual(self.unit(host, "ActiveState"), "active")
                self.assertNotIn(self.unit(host, "MainPID"), (pid, "0"))
                self.wait_for_cluster()

        with ThreadPoolExecutor() as pool:
            working, done, longest = pool.submit(work), False, 0
            while not done:
                done = working.done()
                for path, echo in connections.items():
                    begun = time.monotonic()
                    self.assertTrue(echo.echoes(f"at {begun}"), path)
                    longest = max(longest, time.monotonic() - begun)
                time.sleep(0.5)
            working.result()
        report(f"slowest echo on the open connections: {longest:.2f} s")
        self.assertEqual(self.running_tasks(), tasks)
        self.assertEqual(in_parallel(self.task_processes), processes)
        self.assertEqual(in_parallel(self.data_plane), data_planes)
        self.connect_to_every_task()

    def step_upgrade(self):
        def upgrade(host, _):
            self.apt(host, "install", "--no-install-recommends", self.new)
            self.assertEqual(self.on(host, "dpkg-query", "-W", "-f", "${Version}", "shoal").stdout,
                             self.new_version)
            # The link of a program that dpkg has replaced ends in "(deleted)".
            program = self.on(host, "readlink", f"/proc/{self.unit(host, 'MainPID')}/exe").stdout
            self.assertRegex(program, "/shoald\n")

        self.restart_without_interruption(upgrade, HOSTS)

    def step_watchdog(self):
        def freeze(host, pid):
            self.assertEqual(self.unit(host, "NRestarts"), "0")
            self.on(host, "sh", "-c", f"kill -STOP {pid}")
            self.wait_until(lambda: self.unit(host, "NRestarts") == "1" and
                            self.unit(host, "ActiveState") == "active", "systemd restarts shoald")
            self.assertIn("Watchdog timeout", self.on(host, "journalctl", "-b", "-u",
                                                      "shoald.service").stdout)

        self.restart_without_interruption(freeze, HOSTS)

    def step_daemon_down(self):
        def stop_and_follow_remedy(host, _):
            self.on(host, "systemctl", "stop", "shoald")
            remedy = f"Run `systemctl restart shoald` on {host}"
            self.wait_until(lambda: remedy in " ".join(
                self.on("h1", "shoal", "doctor", check=False).stdout.split()), "doctor names it")
            self.on(host, "systemctl", "restart", "shoald")

        self.restart_without_interruption(stop_and_follow_remedy, ["h2"])

    def step_protection(self):
        """The daemons outweigh the containers, which are in another subtree of the same parent."""
        def top_cgroup(pid):
            path = self.on("h2", "cat", f"/proc/{pid}/cgroup").stdout.strip().removeprefix("0::")
            top = "/sys/fs/cgroup/" + path.split("/")[1]
            return self.on("h2", "cat", f"{top}/cpu.weight", f"{top}/memory.low").stdout.split()

        for pid in (self.unit("h2", "MainPID"), *self.data_plane("h2")):
            self.assertEqual(top_cgroup(pid), ["1000", str(256 << 20)])
        task = self.task_processes("h2")[0].split()[0]
        self.assertEqual(top_cgroup(task), ["100", "0"])
        self.assertEqual(self.on("h2", "cat", f"/proc/{task}/oom_score_adj").stdout, "0\n")

    def step_remove(self):
        def remove(host):
            self.assertNotEqual(self.kernel_state(host), self.clean_state[host])
            self.assertIn("shoal", self.on(host, "python3", "-c", NFTABLES).stdout)
            self.apt(host, "remove", "shoal")
            self.assertEqual(self.on(host, "python3", "-c", NFTABLES).stdout, "")
            self.assertFalse(self.on(host, "which", "shoal", "shoald", check=False).stdout)
            self.assertEqual(self.unit(host, "MainPID"), "0")
            self.assertEqual(self.data_plane(host), [])
            self.assertEqual(self.kernel_state(host), self.clean_state[host])

        self.maxDiff = None
        in_parallel(remove)

    def step_reinstall(self):
        """The state was kept if the cluster and its service come back without any command."""
        in_parallel(self.install)
        self.connect_to_every_task()

    def test_life_cycle(self):
        self.run_steps(self.step_boot, self.step_install, self.step_join_and_publish,
                       self.step_socket_group, self.step_protection, self.step_reboot,
                       self.step_upgrade, self.step_watchdog, self.step_daemon_down,
                       self.step_remove, self.step_reinstall)


if __name__ == "__main__":
    debian_root.main(machines.lacking())
