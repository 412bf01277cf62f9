#!/usr/bin/env python3
"""deploy/cluster over real SSH, on machines that have only systemd, sshd and sudo."""
import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from booted import MachinesTest, in_parallel, main
from debian_root import SLOW_SECONDS, SOURCE, TO_BOOT, DebianRoot, run
from guestbook import SESSION, save_images
from installed import ADDRESSES, HOSTS, SETTLE_SECONDS, make_package, report
from transcripts import readme_commands_over_ssh

sys.path.insert(0, str(SOURCE / "tests/compat"))

from releases import RELEASES  # noqa: E402

NOBODY = "192.168.90.99"
CONFIG = """Host {host}
  HostName {address}
  IdentityFile {files}/key
  UserKnownHostsFile {files}/known_hosts
  BatchMode yes
"""


class OverSsh(MachinesTest):
    suite = "bookworm"

    def setUp(self):
        self.files = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.current = make_package(self.files / "current")
        super().setUp()
        (self.files / "config").write_text("".join(
            CONFIG.format(host=host, address=address, files=self.files)
            for host, address in {**ADDRESSES, "nobody": NOBODY}.items()))
        for name in ("ssh", "scp"):
            (self.files / name).write_text(
                f'#!/bin/sh\nexec {shutil.which(name)} -F {self.files}/config "$@"\n')
            (self.files / name).chmod(0o755)
        run(*self.fabric.inside("ip", "link", "set", "lo", "up"))

    def system(self):
        return DebianRoot(self.suite, *TO_BOOT, "openssh-server", "sudo")

    def package(self):
        return self.current

    def add_packages(self, root, old):
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.files / "key")
        run("chroot", root, "useradd", "--create-home", "admin")
        for home in ("root", "home/admin"):
            run("install", "-D", "-m644", self.files / "key.pub",
                root / home / ".ssh/authorized_keys")
        self.host_key = (root / "etc/ssh/ssh_host_ed25519_key.pub").read_text()
        self.trust(*HOSTS)

    def trust(self, *hosts):
        (self.files / "known_hosts").write_text(
            "".join(f"{ADDRESSES[host]} {self.host_key}" for host in hosts))

    def start(self, command):
        """Starts a command on the user's own machine."""
        process = self.enterContext(subprocess.Popen(
            self.fabric.inside("sh", "-c", f"PATH={self.files}:$PATH; exec {command}"), cwd=SOURCE,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            start_new_session=True,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)))
        self.addCleanup(process.kill)
        report(f"$ {command}")
        return process

    def finish(self, process, code=0):
        output, _ = process.communicate(timeout=SLOW_SECONDS)
        report(output)
        self.assertEqual(process.returncode, code, output)
        return output

    def step_boot(self):
        in_parallel(self.boot)


class Upgrade(OverSsh):
    def package(self):
        build = RELEASES[-1].programs().parent
        run(build.parents[1] / "deploy/package", "--build-dir", build, "--version", RELEASES[-1],
            "--output", self.files / "released", timeout=SLOW_SECONDS)
        self.released, = self.files.glob("released/shoal_*.deb")
        return self.released

    def add_packages(self, root, old):
        super().add_packages(root, old)
        # Some providers' images have this setting. containerd must be installed in spite of it.
        (root / "etc/apt/apt.conf.d/lean").write_text('APT::Install-Recommends "false";\n')

    def cluster(self, action, package, more=""):
        return self.start(f"deploy/cluster {action} root@h1 admin@h2 {more} --package {package} "
                          f"--timeout {SETTLE_SECONDS}")

    def versions(self):
        return [json.loads(self.shoal(host, "status", "--json"))["Version"] for host in HOSTS]

    def step_refusals(self):
        self.trust("h2")
        output = self.finish(self.cluster("up", self.released, "root@nobody"), 1)
        for text in ("cannot reach root@h1 over SSH: Host key verification failed",
                     "admin@h2 cannot use sudo without a password",
                     "cannot reach root@nobody over SSH", "No host was changed."):
            self.assertIn(text, output)
        self.trust(*HOSTS)
        self.on("h2", "sh", "-c", "echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin")

    def step_interrupt(self):
        process = self.cluster("up", self.released)
        self.wait_until(lambda: self.on("h1", "sh", "-c", "sleep 3; test -e /usr/sbin/runc"),
                        "dpkg is unpacking")
        os.killpg(process.pid, signal.SIGINT)
        self.assertIn("interrupted. Run the command again", self.finish(process, 130))

    def step_up(self):
        self.assertIn("needs Compose 2", self.finish(self.cluster("up", self.released)))
        self.assertEqual(self.versions(), [str(RELEASES[-1])] * 2)
        for host in HOSTS:
            self.assertNotIn("SWMTKN", self.on(host, "journalctl", "--all").stdout)
            self.shoal(host, "import", "/srv/busybox.tar", "busybox")
        self.shoal("h1", "network", "create", "-d", "overlay", "net")
        self.publish_service()

    def step_upgrade(self):
        connections = self.connect_to_every_task()
        processes = in_parallel(self.task_processes)
        with ThreadPoolExecutor() as pool:
            working = pool.submit(self.finish, self.cluster("upgrade", self.current))
            done, longest = False, 0
            while not done:
                done = working.done()
                for path, echo in connections.items():
                    begun = time.monotonic()
                    self.assertTrue(echo.echoes(f"at {begun}"), path)
                    longest = max(longest, time.monotonic() - begun)
                time.sleep(0.5)
            self.assertRegex(working.result(), "(?s)root@h1: healthy.*admin@h2: installing")
        report(f"slowest echo on the open connections: {longest:.2f} s")
        for version in self.versions():
            self.assertTrue(self.current.name.startswith(f"shoal_{version}"), version)
        self.assertEqual(in_parallel(self.task_processes), processes)

    def step_repeat(self):
        daemons = [self.unit(host, "MainPID") for host in HOSTS]
        self.finish(self.cluster("up", self.released))
        self.finish(self.cluster("upgrade", self.current))
        self.assertIn("cannot return to", self.finish(self.cluster("upgrade", self.released), 1))
        self.assertEqual([self.unit(host, "MainPID") for host in HOSTS], daemons)

    def test_from_the_last_release(self):
        self.run_steps(self.step_boot, self.step_refusals, self.step_interrupt, self.step_up,
                       self.step_upgrade, self.step_repeat)


class Readme(OverSsh):
    suite = "trixie"
    offered = ("docker-cli", "docker-compose")

    def add_packages(self, root: Path, old: Path) -> None:
        super().add_packages(root, old)
        self.images = save_images(self.files)
        for archive in self.images:
            shutil.copy(archive, root / "srv")

    def fetch(self, *arguments):
        return self.wait_until(lambda: run(*self.fabric.inside(
            "curl", "--noproxy", "*", "-fsS", *arguments)).stdout, f"{arguments[-1]} answers")

    def step_commands(self):
        up, copy, deploy, psql = readme_commands_over_ssh()
        self.finish(self.start(f"{up} --package {self.current} --timeout {SETTLE_SECONDS}"))
        self.assertFalse(self.on("h1", "which", "dockerd", check=False).stdout)
        # There is no registry from which h1 could pull the public images.
        for archive in self.images:
            self.finish(self.start(f"ssh root@h1 shoal load -i /srv/{archive.name}"))
        self.finish(self.start(copy))
        self.assertIn("Deployed guestbook", self.finish(self.start(deploy)))
        self.assertIn("<li>Ada</li>", self.fetch("-d", "name=Ada", f"{ADDRESSES['h2']}:8080"))
        # script provides the user's terminal.
        (self.files / "typed").write_text(SESSION + "\n")
        self.assertIn("Ada", self.finish(self.start(
            f"script -qec {shlex.quote(psql)} /dev/null <{self.files}/typed")))

    def test_from_empty_servers_to_the_database(self):
        self.run_steps(self.step_boot, self.step_commands)


if __name__ == "__main__":
    main()
