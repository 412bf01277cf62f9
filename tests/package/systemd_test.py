#!/usr/bin/env python3
"""The life of the package on two Debian 12 machines with systemd and default kernel limits.

The machines get nothing from the build but the .deb file. The steps depend on each other and
booting is slow, so they form one test case. `systemd_test.py Reboot` runs only the check of a
reboot, on one machine.
"""
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

from booted import MachinesTest, in_parallel, main, package_as_in_readme
from debian_root import run
from installed import HOSTS, report
from reboot import UNIT, RebootSteps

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
        # Both packages have the same programs, so the upgrade must keep shoal-dataplane running.
        new = package_as_in_readme("--output", root.parent / "new", "--version", self.new_version)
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
    main()
