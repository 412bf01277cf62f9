#!/usr/bin/python3 -B
"""Tests deploy/package itself, and the packages that need no real programs."""
import json
import os
import re
import shutil
import socket
import tempfile
import unittest
from pathlib import Path

from built import PROGRAMS, ROOT, attempt, main, run
from private_apt import write_script


# Relative to the prefix.

class FakeBuild(unittest.TestCase):
    """deploy/package in a repository of its own, on a build that installs almost nothing."""

    def setUp(self):
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "deploy/packaging", self.scratch / "deploy/packaging")
        shutil.copy(ROOT / "deploy/package", self.scratch / "deploy")
        shutil.copy(ROOT / "CHANGELOG.md", self.scratch)
        self.build = self.scratch / "tree"
        (self.build / "bin").mkdir(parents=True)
        for name in (*PROGRAMS, "shoal-cni"):
            shutil.copy("/bin/true", self.build / "bin" / name)
        (self.build / "cmake_install.cmake").write_text(
            "file(MAKE_DIRECTORY $ENV{DESTDIR}/usr/share/man $ENV{DESTDIR}/etc)\n")
        self.git("init")
        self.commit()

    def git(self, *arguments):
        return run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", *arguments,
                   cwd=self.scratch, env={"GIT_CONFIG_GLOBAL": os.devnull})

    def commit(self):
        self.git("commit", "--allow-empty", "-m", "empty")
        run("cmake", f"-DSOURCE_DIR={self.scratch}", "-DVERSION=0.3.0",
            f"-DOUTPUT={self.build}/base/version.cc", "-P", ROOT / "cmake/ShoalVersion.cmake")

    def package(self, *arguments):
        return attempt(self.scratch / "deploy/package", "--build-dir", self.build, *arguments)


class Relations(FakeBuild):
    """apt's own resolver, on a package database that has only the package and containerd."""

    def removed_with(self, package):
        done = self.package()
        self.assertEqual(done.returncode, 0, done.stdout)
        [deb] = self.scratch.glob("build/package/shoal_*.deb")
        installed = "Status: install ok installed"
        entries = [f"{run('dpkg-deb', '--field', deb)}{installed}\n"]
        for name in re.findall(r"(?:^|, )([^ ,]+)", run("dpkg-deb", "--field", deb, "Depends")):
            if name != "containerd":
                entries.append(f"Package: {name}\nVersion: 9:9\nArchitecture: all\n{installed}\n")
        entries.append(f"Package: containerd\nVersion: 1.6.20\nArchitecture: all\n{installed}\n")
        (self.scratch / "status").write_text("\n".join(entries))
        settings = {"State::status": self.scratch / "status", "State::lists": self.scratch,
                    "State::extended_states": os.devnull, "Etc::sourcelist": os.devnull,
                    "Etc::sourceparts": os.devnull, "Cache::pkgcache": "", "Cache::srcpkgcache": ""}
        plan = run("apt-get", *(f"-oDir::{key}={value}" for key, value in settings.items()),
                   "--simulate", "remove", package)
        return re.findall(r"^Remv (\S+)", plan, re.M)

    def test_dockers_instructions_remove_containerd_but_not_the_package(self):
        self.assertEqual(self.removed_with("containerd"), ["containerd"])

    def test_the_tarball_names_containerd(self):
        self.assertEqual(self.package().returncode, 0)
        [tarball] = self.scratch.glob("build/package/shoal_*.tar.gz")
        self.assertIn("  - containerd (>= 1.6) | containerd.io (>= 1.6)\n  - passwd\n",
                      run("tar", "-xOf", tarball, "--wildcards", "*/INSTALL.txt"))


class DockerPackage(FakeBuild):
    def setUp(self):
        super().setUp()
        done = self.package()
        self.assertEqual(done.returncode, 0, done.stdout)
        [self.deb] = self.scratch.glob("build/package/shoal-docker_*_all.deb")
        self.root = self.scratch / "root"
        run("dpkg-deb", "--raw-extract", self.deb, self.root)
        (self.root / "run").mkdir()
        self.link = self.root / "run/docker.sock"

    def script(self, name, action):
        return run(self.root / "DEBIAN" / name, action, env={"DPKG_ROOT": str(self.root)})

    def boot(self):
        run("systemd-tmpfiles", "--create", f"--root={self.root}")

    def test_it_can_be_installed_beside_any_docker_package(self):
        run("lintian", "--allow-root", "--fail-on", "error", self.deb)
        self.assertEqual(run("dpkg-deb", "--field", self.deb, "Conflicts", "Breaks", "Replaces",
                             "Provides"), "")
        self.assertRegex(run("dpkg-deb", "--field", self.deb, "Depends"), r"^shoal \(>= 0\.3\.0")

    def test_the_link_comes_and_goes_with_the_package(self):
        for _ in range(2):
            self.assertEqual(self.script("postinst", "configure"), "")
            self.script("postrm", "upgrade")
            self.assertEqual(os.readlink(self.link), "shoal/docker.sock")
        self.script("postrm", "remove")
        self.assertFalse(self.link.is_symlink())

    def test_an_upgrade_makes_the_link_relative(self):
        self.link.symlink_to("/run/shoal/docker.sock")
        self.assertEqual(self.script("postinst", "configure"), "")
        self.assertEqual(os.readlink(self.link), "shoal/docker.sock")

    def test_the_socket_of_docker_is_left_alone(self):
        self.enterContext(socket.socket(socket.AF_UNIX)).bind(str(self.link))
        self.assertIn("left alone", self.script("postinst", "configure"))
        self.script("postrm", "remove")
        self.assertTrue(self.link.is_socket())

    @unittest.skipUnless(shutil.which("systemd-tmpfiles"), "systemd-tmpfiles is not installed")
    def test_a_boot_creates_the_link_but_replaces_nothing(self):
        self.boot()
        self.assertEqual(os.readlink(self.link), "shoal/docker.sock")
        self.link.unlink()
        self.enterContext(socket.socket(socket.AF_UNIX)).bind(str(self.link))
        self.boot()
        self.assertTrue(self.link.is_socket())


class DebugPackage(FakeBuild):
    def test_it_keeps_the_line_numbers(self):
        (self.scratch / "program.cc").write_text("\n\nint main() {}\n")
        program = self.scratch / "program"
        run("g++", "-g1", "-Wl,--build-id", "-o", program, "program.cc", cwd=self.scratch)
        for path in (self.build / "bin").iterdir():
            shutil.copy(program, path)
        address = re.search(r"(?m)^(\w+) T main$", run("nm", program))[1]
        done = self.package()
        self.assertEqual(done.returncode, 0, done.stdout)
        [deb] = self.scratch.glob("build/package/shoal-dbgsym_*.deb")
        run("lintian", "--allow-root", "--fail-on", "error", deb)
        run("dpkg-deb", "--extract", deb, self.scratch / "root")
        head, rest = re.search(r"Build ID: (\w\w)(\w+)", run("readelf", "-n", program)).groups()
        symbols = self.scratch / f"root/usr/lib/debug/.build-id/{head}/{rest}.debug"
        self.assertRegex(run("addr2line", "-e", symbols, address), r"/program\.cc:3$")

    def test_only_the_build_for_releases_has_debug_information(self):
        for preset, expected in ("dist", True), ("release", False):
            build = self.scratch / preset
            run("cmake", "-S", ROOT, "--preset", preset, "-B", build, "-DSHOAL_TESTS=OFF")
            commands = json.loads((build / "compile_commands.json").read_text())
            self.assertEqual({" -g1 " in each["command"] for each in commands
                              if not each["file"].endswith(".c")}, {expected}, preset)


class Script(FakeBuild):
    def version(self):
        done = self.package()
        self.assertEqual(done.returncode, 0, done.stdout)
        [deb] = self.scratch.glob("build/package/shoal_*.deb")
        self.assertEqual(len(list(self.scratch.glob("build/package/*.deb"))), 3)
        return run("dpkg-deb", "--field", deb, "Version").strip()

    def test_versions_sort_in_commit_order_and_below_the_release(self):
        first = self.version()
        self.commit()
        second = self.version()
        self.git("tag", "v0.3.0")
        self.assertEqual(self.version(), "0.3.0")
        self.assertRegex(f"{first} {second}", r"^0\.3\.0~git1\.\w+ 0\.3\.0~git2\.\w+$")
        for lower, higher in [("0.2.0", first), (first, second), (second, "0.3.0")]:
            run("dpkg", "--compare-versions", lower, "lt", higher)

    def test_only_a_release_has_a_build_of_its_own(self):
        deploy = self.scratch / "deploy"
        shutil.copy(ROOT / "deploy/release", deploy)
        write_script(deploy / "install-packages", "")
        write_script(deploy / "toolchain", 'echo "$PATH"')
        for name in ("build", "cross-build", "cmake"):
            write_script(deploy / name, f'echo {name} "$@"; exit 1')
        path = {"PATH": f"{deploy}:{os.environ['PATH']}"}
        arch = run("dpkg", "--print-architecture").strip()
        self.assertEqual(attempt(deploy / "package", env=path).stdout, "build\n")
        self.assertIn("--preset dist", attempt(deploy / "release", "--arch", arch, env=path).stdout)
        if arch == "amd64":
            for script, preset in ("package", "arm64"), ("release", "dist-arm64"):
                self.assertEqual(attempt(deploy / script, "--arch", "arm64").stdout,
                                 f"cross-build {preset} programs\n")

    def test_bad_arguments(self):
        other = "arm64" if run("dpkg", "--print-architecture") == "amd64\n" else "amd64"
        for arguments, code, message in [
                (["--arch", "mips"], 2, 'unsupported architecture "mips"'),
                (["--arch", other], 2, f"not for {other}"),
                (["--version", "v1/2"], 2, 'invalid version "v1/2"'),
                (["--output"], 2, "--output needs a value"),
                (["--line-numbers"], 2, "--build-dir builds nothing"),
                (["--fast"], 2, 'unknown argument "--fast"'),
                (["--build-dir", self.scratch], 1, "build the target programs first")]:
            with self.subTest(message):
                done = self.package(*arguments)
                self.assertEqual(done.returncode, code)
                self.assertIn(message, done.stdout)


if __name__ == "__main__":
    main()
