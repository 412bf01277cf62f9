#!/usr/bin/python3 -B
"""Tests deploy/toolchain, and that every script which compiles runs it before it changes anything.

The unsuitable tools are wrappers around the real ones.
"""
import json
import os
import re
import shutil
import tempfile
import unittest
from pathlib import Path

from built import ROOT, attempt, run
from private_apt import write_script

REMEDY = "sudo deploy/toolchain install /path/to/micromamba"
AS_GCC = "-w -U__GNUC__ -D__GNUC__={}"
# It creates an environment whose programs are this machine's.
MICROMAMBA = """
while [ "$1" != --prefix ]; do shift; done
mkdir -p "$2/bin" "$2/conda-meta" "$2/lib/gcc/target/16"
touch "$2/lib/gcc/target/16/specs"
for name in cc gcc c++ g++; do ln -s "$REAL_CXX" "$2/bin/target-conda-linux-gnu-$name"; done
ln -s "$REAL_CMAKE" "$2/bin/cmake"
"""


class ToolchainTest(unittest.TestCase):
    def setUp(self):
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.bin = self.scratch / "bin"
        self.bin.mkdir()
        self.cxx = os.environ.get("SHOAL_CXX") or self.real("compiler").strip()
        self.cmake = shutil.which("cmake", path=self.real("path").strip())
        self.compiler()
        write_script(self.bin / "cc", f'exec {self.cxx} -x c "$@"')
        (self.bin / "cmake").symlink_to(self.cmake)
        self.environment = {
            "PATH": f"{self.bin}:/usr/bin:/bin", "SHOAL_TOOLCHAIN_DIR": str(self.scratch / "home"),
            "CXX": "", "CC": "", "SUDO_USER": "", "SHOAL_BIN_DIR": ""}

    def real(self, action):
        return run(ROOT / "deploy/toolchain", action)

    def compiler(self, flags="", name="c++", before=""):
        write_script(self.bin / name, f'{before}\nexec {self.cxx} "$@" {flags}')
        return self.bin / name

    def cross_compiler(self, major, name="aarch64-linux-gnu-g++"):
        self.compiler(name=name.replace("g++", "gcc"))
        return self.compiler(AS_GCC.format(major), name,
                             '[ "$1" != -dumpmachine ] || exec echo aarch64-linux-gnu')

    def use_cmake(self, version):
        (self.bin / "cmake").unlink()
        write_script(self.bin / "cmake", f"echo cmake version {version}")

    def toolchain(self, *arguments, code=0, **environment):
        done = attempt(ROOT / "deploy/toolchain", *arguments, env=self.environment | environment)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout


class Check(ToolchainTest):
    def test_suitable_tools_leave_the_path_unchanged(self):
        self.assertEqual(self.toolchain("path"), self.environment["PATH"] + "\n")
        self.compiler(AS_GCC.format(17))
        self.use_cmake("4.10.0")
        self.toolchain("path")

    def test_the_tools_of_debian_12_and_13_are_refused_together(self):
        for gcc, cmake in (12, "3.25.1"), (14, "3.31.6"), (15, "4.3.4"):
            self.compiler(AS_GCC.format(gcc))
            self.use_cmake(cmake)
            output = self.toolchain("path", code=1)
            for text in (f"c++ is GCC {gcc}.", f"cmake is CMake {cmake}.", REMEDY):
                self.assertIn(text, output)

    def test_other_unsuitable_compilers(self):
        for flags, problem in (("-D__clang__=1", "is not GCC"),
                               ("--no-such-option", "does not run"),
                               (f"--sysroot={self.scratch}", "has a sysroot of its own"),
                               ("-Wl,-rpath,/opt/lib", "adds a run path")):
            self.compiler(flags)
            self.assertIn(problem, self.toolchain("compiler", code=1))
        self.assertIn('CXX is "absent"', self.toolchain("path", code=1, CXX="absent"))

    def test_sudo_is_mentioned_only_under_sudo(self):
        self.use_cmake("3.25.1")
        self.assertNotIn("sudo env", self.toolchain("path", code=1))
        self.assertIn('sudo env "PATH=', self.toolchain("path", code=1, SUDO_USER="user"))

    def test_only_a_cross_compiler_may_be_gcc_15(self):
        named = self.cross_compiler(15, "named-g++")
        self.assertEqual(self.toolchain("compiler", "--cross", CXX=str(named)), f"{named}\n")
        found = self.cross_compiler(15)
        self.assertEqual(self.toolchain("compiler", "--cross", CXX=self.cxx), f"{found}\n")
        self.assertIn("is GCC 15", self.toolchain("compiler", code=1, CXX=str(found)))
        self.cross_compiler(14)
        self.assertRegex(self.toolchain("path", "--cross", code=1),
                         "(?s)is GCC 14.*install --cross")

    def test_a_build_root_cannot_use_the_systems_compiler(self):
        self.compiler(before='[ "$1" != -print-search-dirs ] || '
                             'exec echo install: /usr/lib/gcc/x86_64-linux-gnu/16/')
        self.assertIn("a Debian 12 root cannot use it", self.toolchain("files", code=1))

    def test_the_installed_tools_are_found_outside_the_path(self):
        self.compiler(AS_GCC.format(12))
        self.use_cmake("3.25.1")
        self.assertIn("give the path of micromamba", self.toolchain("install", "absent", code=1))
        write_script(self.bin / "micromamba", MICROMAMBA)
        for _ in range(2):
            self.toolchain("install", "micromamba", REAL_CXX=self.cxx, REAL_CMAKE=self.cmake)
        home = self.scratch / "home"
        self.assertEqual(self.toolchain("path"), f"{home}/bin:{self.environment['PATH']}\n")
        self.assertEqual(sorted(os.listdir(home)), ["bin", "cmake", "gcc"])
        self.assertEqual(list(home.glob("gcc/**/specs")), [])

    def test_cmakes_files_name_the_same_version(self):
        version = re.search(r"kCmake=(\S+)", (ROOT / "deploy/toolchain").read_text())[1]
        self.assertIn(f"cmake_minimum_required(VERSION {version})",
                      (ROOT / "CMakeLists.txt").read_text())
        presets = json.loads((ROOT / "CMakePresets.json").read_text())
        self.assertEqual("{major}.{minor}".format(**presets["cmakeMinimumRequired"]), version)

    def test_cmake_refuses_gcc_12(self):
        self.compiler(AS_GCC.format(12))
        done = attempt(self.cmake, "-S", ROOT, "-B", self.scratch / "build", "-G", "Ninja",
                       "-DCMAKE_C_COMPILER_FORCED=ON", "-DCMAKE_CXX_COMPILER_FORCED=ON",
                       env=self.environment)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertRegex(done.stdout, f"(?s)is GCC 12.*{REMEDY}.*delete")


class Scripts(ToolchainTest):
    """In this copy of the scripts, the first step that would change the machine only prints."""

    def setUp(self):
        super().setUp()
        self.source = self.scratch / "source"
        shutil.copytree(ROOT / "deploy", self.source / "deploy")
        (self.source / "tests/fuzz").mkdir(parents=True)
        for name in ("run", "sanitize", "fuzz/run", "fuzz/CMakeLists.txt"):
            shutil.copy(ROOT / "tests" / name, self.source / "tests" / name)
        for name in ("install-packages", "packaging/in-debian12", "lab"):
            write_script(self.source / "deploy" / name, "echo changes the machine; exit 1")
        self.compiler(AS_GCC.format(12))
        self.use_cmake("3.25.1")

    def script(self, command, **environment):
        program, *arguments = command.split()
        done = attempt(self.source / program, *arguments, cwd=self.source,
                       env=self.environment | {"SHOAL_VM": f"t{os.getpid()}"} | environment)
        self.assertEqual(done.returncode, 1, done.stdout)
        return done.stdout

    def assert_refused(self, *commands):
        for command in commands:
            with self.subTest(command):
                output = self.script(command)
                self.assertRegex(output, "(?s)is CMake 3.25.1.*deploy/toolchain install")
                self.assertNotIn("changes the machine", output)
                self.assertEqual(sorted(os.listdir(self.source)), ["deploy", "tests"])

    def test_each_script_stops_before_its_first_change(self):
        self.assert_refused("deploy/build", "deploy/package", "deploy/package --in-root",
                            "deploy/package --arch arm64", "deploy/cross-build arm64",
                            "deploy/release --arch arm64", "tests/sanitize", "tests/fuzz/run")

    @unittest.skipIf(os.geteuid(), "these scripts need root")
    def test_the_scripts_for_root_stop_too(self):
        self.assert_refused("deploy/quickstart", "tests/run", "tests/run arm64")
        if os.uname().machine == "x86_64":
            self.assert_refused("deploy/vm up 1", "deploy/vm up 1 --systemd")

    @unittest.skipIf(os.geteuid(), "these scripts need root")
    def test_given_programs_need_no_toolchain(self):
        for command in "deploy/quickstart", "deploy/vm up 1":
            self.assertNotIn("deploy/toolchain", self.script(command, SHOAL_BIN_DIR=str(self.bin)))
        self.assertIn("build the target programs first",
                      self.script(f"deploy/package --build-dir {self.scratch}"))

    def test_a_release_without_a_cross_compiler_says_what_it_leaves_out(self):
        write_script(self.source / "deploy/package",
                     'mkdir -p "$4"; touch "$4/$2.deb" "$4/a.tar.gz"')
        self.use_cmake("4.4.0")
        for major, left_out in (14, True), (15, False):
            self.cross_compiler(major)
            output = run(self.source / "deploy/release", env=self.environment)
            self.assertIn("amd64.deb", output)
            self.assertEqual(("for arm64 were left out" in output, "arm64.deb" not in output),
                             (left_out, left_out))


if __name__ == "__main__":
    unittest.main(verbosity=2)
