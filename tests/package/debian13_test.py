#!/usr/bin/env python3
"""The package, built on Debian 12, runs an overlay and a service on two clean Debian 13 hosts.

Each host is a root file system with only the essential packages and apt, in namespaces of its own.
There is no systemd, so the test starts Debian 13's containerd and shoald itself.
"""
import shutil
import time

import debian_root
import host_tools
from install_packages_test import ScratchTest
from installed import HOSTS, make_package, report
from private_apt import write_script
from sandboxed import SandboxesTest


class Debian13(SandboxesTest):
    system = staticmethod(debian_root.debian13)

    def install(self, host):
        self.apt(host, "install", f"/srv/{self.deb.name}")

    def start(self, host):
        for program, probe in (("containerd", "ctr version"), ("shoald", "shoal status")):
            self.on(host, "sh", "-c", f"setsid --fork {program} >/var/log/{program}.log 2>&1")
            self.wait_until(lambda: self.on(host, *probe.split()), f"{program} responds")

    def use_package(self):
        for host in HOSTS:
            self.assertRegex(self.on(host, "cat", "/etc/debian_version").stdout, r"^13\.")
            self.apt(host, "update")
        begun = time.monotonic()
        self.install("h1")
        installed = time.monotonic()
        self.start("h1")
        self.run_first_container()
        report(f"from apt install to a container on an overlay: {time.monotonic() - begun:.1f} s "
               f"(apt: {installed - begun:.1f} s)")
        report(self.on("h1", "dpkg-query", "-W", "shoal", "containerd", "runc", "libc6").stdout)
        self.install("h2")
        self.start("h2")
        self.join_and_use_overlay()
        self.publish_service()
        self.connect_to_every_task()

    def test_overlay_and_service(self):
        self.run_steps(self.use_package)


class BuildRoot(ScratchTest):
    """The Debian 12 root of deploy/package. remote_build_test.py compiles in such a root."""

    def package(self):
        done = self.run_in("/src/deploy/package", check=False)
        return done.stdout + done.stderr

    def test_the_root_needs_no_keyring_and_is_kept(self):
        self.start(debian_root.debian13(), host_tools.prefixes())
        self.assertIn("sudo deploy/toolchain install", self.package())
        self.assertFalse((self.root / "src/build").exists())
        host_tools.add_programs(self.root)
        (self.root / "src/deploy/packages").write_text("")
        write_script(self.root / "src/deploy/build",
                     "cut -d . -f 1 /etc/debian_version >>build/runs; exit 1")
        self.run_in("ln", "-s", "/srv", "/src/build")
        mocks = [self.root / "usr/sbin" / name for name in ("mmdebstrap", "mount")]
        for mock in mocks:
            write_script(mock, 'echo "$@"; exit 1')
        # Without package lists, apt knows no Debian mirror, as on Ubuntu.
        self.assertRegex(self.package(), "partial/root\n.*cannot make a Debian 12 root")
        self.run_in("apt-get", "update")
        self.assertIn(f"deb {debian_root.mirror()} bookworm main", self.package())
        for mock in mocks:
            mock.unlink()

        self.run_in("sh", "-ec", "mv /usr/share/keyrings /keys; rm -r /etc/apt/trusted.gpg.d/*; "
                    "sed -i s,/usr/share/keyrings,/keys, /etc/apt/sources.list")
        report(self.package())
        self.assertEqual(self.package(), "")
        self.assertEqual((self.root / "srv/debian12/build/runs").read_text(), "12\n12\n")
        self.assertNotIn("debian12", self.run_in("cat", "/proc/mounts").stdout)

        # This compiler needs a file that the root does not get.
        compiler = self.root / host_tools.PROGRAMS / "c++"
        compiler.rename(self.root / "srv/c++")
        write_script(compiler, 'exec /srv/c++ "$@"')
        self.assertRegex(self.package(), "(?s)does not run.*does not work in a Debian 12 root")


class VirtualMachines(ScratchTest):
    """deploy/vm on a Debian 13 that has only the essential packages and apt."""

    # Compiling would take an hour, and remote_build_test.py does that.
    BUILD = """apt-get -qy --no-install-recommends install /srv/shoal_*.deb
mkdir -p /src/build/release/bin
cp -a /usr/bin/shoal* /src/build/release/bin
mkdir /src/build/release/lib
cp -a /usr/lib/shoal /src/build/release/lib"""

    def test_up_installs_and_builds_what_it_needs(self):
        self.start(debian_root.debian13(), host_tools.prefixes())
        refused = self.run_in("/src/deploy/vm", "up", "2", check=False)
        self.assertIn("sudo deploy/toolchain install", refused.stderr)
        host_tools.add_programs(self.root)
        shutil.copy(make_package(self.root.parent / "package"), self.root / "srv")
        write_script(self.root / "src/deploy/build", self.BUILD)
        self.assertNotIn("python3", self.installed())

        def vm(*words):
            return self.run_in("/src/deploy/vm", *words).stdout

        self.assertIn("The cluster is ready", vm("up", "2"))
        report(vm("exec", "h1", "--", "sh", "-c", "uname -r; containerd --version"))
        vm("exec", "h1", "--", "sh", "-ec",
           "shoal network create -d overlay --attachable demo\n"
           "shoal run -d --name web --hostname hello --network demo busybox httpd -f -h /etc")
        self.assertEqual(vm("exec", "h2", "--", "shoal", "run", "--rm", "--network", "demo",
                            "busybox", "wget", "-qO-", "http://web/hostname"), "hello\n")
        vm("down")
        self.assertFalse((self.root / "var/lib/shoal-vm").exists())


if __name__ == "__main__":
    debian_root.main()
