#!/usr/bin/env python3
"""Tests deploy/install-packages in scratch Debian systems that use the host's mirror."""
import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

import debian_root
from debian_root import CACHE, SOURCE
from sandbox import ENVIRONMENT, Sandbox

INSTALL = "/src/deploy/install-packages"
# Maintainer scripts see a running systemd, but requests that would need one are only recorded.
SYSTEMCTL = """#!/bin/sh
case " $* " in
  *" is-enabled "* | *" preset "* | *" enable "* | *" disable "*)
    SYSTEMD_OFFLINE=1 exec /bin/systemctl.real "$@" ;;
  *start" "* | *" stop "*) echo "$*" >>/requests ;;
  *" is-active "*) exit 3 ;;
esac
"""


class ScratchTest(unittest.TestCase):
    def start(self, debian, shared=()):
        CACHE.mkdir(parents=True, exist_ok=True)
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(dir=CACHE))) / "root"
        debian.unpack(self.root)
        shutil.copytree(SOURCE / "deploy", self.root / "src/deploy")
        for name in ("etc/resolv.conf", "etc/hosts"):
            shutil.copy(Path("/", name), self.root / name)
        (self.root / "etc/dpkg/dpkg.cfg.d/scratch").write_text("force-unsafe-io\n")
        self.system = Sandbox(self.root, "scratch", own_network=False, shared=shared)
        self.addCleanup(self.system.close)
        self.run_in = self.system.run

    def installed(self):
        rows = self.run_in("dpkg-query", "-W", "-f", "${db:Status-Status} ${Package}\n").stdout
        return {row.split()[1] for row in rows.splitlines() if row.startswith("installed ")}


class Debian12(ScratchTest):
    def setUp(self):
        self.start(debian_root.debian12())
        self.run_in("dpkg-divert", "--rename", "--divert", "/bin/systemctl.real", "/bin/systemctl")
        (self.root / "usr/bin/systemctl").write_text(SYSTEMCTL)
        (self.root / "usr/bin/systemctl").chmod(0o755)
        self.run_in("mkdir", "-p", "/run/systemd/system")
        (self.root / "requests").touch()

    def services(self):
        """The requests to start or stop a service so far, and the links that enable one at boot."""
        etc = self.root / "etc"
        links = [*etc.glob("systemd/*/*.wants/*"), *etc.glob("systemd/*/*.requires/*"),
                 *etc.glob("rc?.d/S*"), *self.root.glob("usr/lib/systemd/system/*.wants/*")]
        return (self.root / "requests").read_text(), sorted(map(str, links))

    def assert_system_unchanged(self, services):
        self.assertEqual(self.services(), services)
        self.assertFalse(os.path.lexists(self.root / "usr/sbin/policy-rc.d"))
        self.assertEqual([*self.root.glob("boot/*"), *self.root.glob("usr/lib/modules/*")], [])
        self.assertEqual(self.run_in("dpkg", "--audit").stdout, "")

    def apt(self, *arguments):
        self.run_in("env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "-y",
                    "--no-install-recommends", *arguments)

    def test_the_packages_of_quickstart_and_of_the_tests(self):
        # The user's own service, which also shows that this test notices one.
        self.apt("update")
        self.apt("install", "cron")
        services = self.services()
        self.assertRegex(services[0], "start cron")
        self.assertIn("multi-user.target.wants/cron.service", " ".join(services[1]))

        self.run_in(INSTALL, "demo", "build")
        self.assert_system_unchanged(services)
        self.assertLessEqual({"libc6-dev", "containerd", "libboost1.81-dev"}, self.installed())
        self.assertEqual(self.installed() & {"libgtest-dev", "libldns-dev", "qemu-system-x86",
                                             "tshark", "docker-registry", "apparmor", "g++",
                                             "cmake"}, set())

        self.run_in(INSTALL)
        self.assert_system_unchanged(services)
        self.assertLessEqual({"docker-registry", "apparmor", "libgtest-dev"}, self.installed())
        self.assertEqual(self.installed() & {"nginx", "mmdebstrap", "qemu-user"}, set())
        for pattern in ("boot/vmlinuz-*", "lib/modules/*/modules.dep"):
            self.assertTrue(list((self.root / "src/build/vm-kernel").glob(pattern)), pattern)
        self.assertEqual(self.run_in(INSTALL).stdout, "")

        # The services stay disabled when the user upgrades their packages.
        self.apt("install", "--reinstall", "containerd", "docker-registry")
        self.assertEqual(self.services()[1], services[1])

    def test_an_interrupt_while_dpkg_runs(self):
        services = self.services()
        # The script gets its own process group, as in a terminal, and prints the group's ID.
        command = self.system.command("setsid", "--wait", "sh", "-c",
                                      f"echo $$; exec {INSTALL} demo")
        with subprocess.Popen(command, env=ENVIRONMENT, stdin=subprocess.DEVNULL, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as script:
            group = int(script.stdout.readline())
            self.assertTrue(any(line.startswith("Unpacking containerd") for line in script.stdout))
            self.run_in("bash", "-c", f"kill -INT -- -{group}")
            script.stdout.read()
        self.assertEqual(script.returncode, 128 + signal.SIGINT)
        self.assert_system_unchanged(services)
        self.assertIn("containerd", self.installed())
        self.assertEqual(list(self.root.glob("tmp/*")), [])


class Debian13(ScratchTest):
    def test_apt_can_install_every_listed_package(self):
        self.start(debian_root.debian13())
        self.run_in("apt-get", "update")
        listed = self.run_in(INSTALL, "--dry-run", "build", "run", "demo", "test", "package",
                             "vm", "systems", "cross", check=False)
        self.assertEqual(listed.returncode, 1, listed.stderr)
        names = listed.stdout.partition("to install:")[2].split()
        self.assertIn("libboost-dev", names)
        self.run_in("apt-get", "install", "--simulate", "--no-install-recommends", *names)


if __name__ == "__main__":
    debian_root.main()
