#!/usr/bin/env python3
"""Runs tests/run on a small CMake project that has one instant test per label."""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
DEFAULT = {"style", "unit", "netns", "smoke"}
EXTENDED = {"package", "cluster", "vm-short", "lint"}
LONG = {"headers", "slow", "mutants", "containerd", "vm", "upgrade", "systemd", "debian13",
        "install-packages", "clients", "lan", "data", "density", "arm64", "faults", "calm", "churn",
        "soak", "chaos", "load", "swarm", "tsan-daemon", "ssh", "restarts"}
PROJECT = """cmake_minimum_required(VERSION 4.4)
project(sample NONE)
enable_testing()
add_custom_target(programs ALL COMMAND touch programs.built)
add_custom_target(shoald COMMAND touch shoald.built)
add_custom_target(mutants COMMAND touch mutants.built)
add_custom_target(benchmarks COMMAND touch benchmarks.built)
function(sample name label)
  add_test(NAME ${name} COMMAND ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS ${label} SKIP_RETURN_CODE 77)
endfunction()
"""
# The output of GoogleTest 1.12, after more text than ctest keeps by default.
GTEST_OUTPUT = "filler\n" * 1000 + """\
[----------] 3 tests from Esp
[ RUN      ] Esp.Carries
esp_test.cc:197: Skipped
the kernel has no ESP
[  SKIPPED ] Esp.Carries (0 ms)
[ RUN      ] Esp.Silent
esp_test.cc:205: Skipped

[  SKIPPED ] Esp.Silent (0 ms)
[ RUN      ] Esp.Works
[       OK ] Esp.Works (0 ms)
[----------] 1 test from Tasks
tasks_test.cc:63: Skipped
needs runc
[ RUN      ] Tasks.Start
tasks_test.cc:82: Skipped

[  SKIPPED ] Tasks.Start (0 ms)
[ DISABLED ] Tasks.DISABLED_Stop
[==========] 4 tests from 2 test suites ran. (0 ms total)
[  PASSED  ] 1 test.
[  SKIPPED ] 3 tests, listed below:
[  SKIPPED ] Esp.Carries
[  SKIPPED ] Esp.Silent
[  SKIPPED ] Tasks.Start
"""
UNITTEST = """import unittest
class Sample(unittest.TestCase):
    def test_runs(self):
        pass
    def test_skips(self):
        "A docstring moves the verdict to the next line."
        self.skipTest("no registry")
unittest.main()
"""


class Run(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("tests/run", "tests/sanitize", "tests/tsan.supp", "tests/runner/report.py",
                     ".ci/run", "CMakePresets.json"):
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(SOURCE / name, self.root / name)
        (self.root / "deploy").mkdir()
        for name in ("install-packages", "lab", "package"):
            (self.root / "deploy" / name).symlink_to(shutil.which("true"))
        toolchain = self.root / "deploy/toolchain"
        toolchain.write_text('#!/bin/sh\n[ -e "refuses$2" ] && exit 1\necho "$PATH"\n')
        toolchain.chmod(0o755)
        cross_build = self.root / "deploy/cross-build"
        cross_build.write_text("#!/bin/sh\ncmake --preset release -B build/arm64\n")
        cross_build.chmod(0o755)
        (self.root / "CMakeLists.txt").write_text(PROJECT)
        for label in sorted(DEFAULT | EXTENDED | LONG):
            self.add(f"sample({label} {label} true)")
        self.add("set_property(TEST smoke APPEND PROPERTY LABELS cluster)")

    def add(self, line):
        with (self.root / "CMakeLists.txt").open("a") as file:
            print(line, file=file)

    def run_script(self, code, *arguments, script="tests/run"):
        done = subprocess.run([self.root / script, *arguments], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False,
                              start_new_session=True,
                              env={**os.environ, "XDG_CACHE_HOME": str(self.root / "cache")})
        self.assertEqual(done.returncode, code, done.stdout)
        self.last_line = done.stdout.splitlines()[-1]
        return done.stdout

    def times(self):
        lines = (self.root / "build/test-results/times.tsv").read_text().splitlines()
        return [line.split("\t") for line in lines[1:]]

    def ran(self):
        return {row[3] for row in self.times()}

    def built(self):
        return {f"{path.parent.name}/{path.stem}" for path in self.root.glob("build/*/*.built")}

    def test_the_default_tier(self):
        self.run_script(0)
        self.assertEqual(self.ran(), DEFAULT)
        self.assertEqual(self.built(), {"release/programs"})
        self.assertEqual(self.last_line, "4 passed, 0 failed")

    def test_ci_runs_each_test_of_the_default_and_extended_tiers_once(self):
        self.run_script(0, script=".ci/run")
        self.assertEqual(self.ran(), DEFAULT | EXTENDED)
        self.assertEqual(self.last_line, "8 passed, 0 failed")

    def test_the_long_tier(self):
        output = self.run_script(0, "long")
        self.assertEqual(self.ran(), (DEFAULT | EXTENDED | LONG) - {"vm-short"})
        self.assertEqual(self.built(), {"release/programs", "release/mutants", "release/benchmarks",
                                        "asan/programs", "tsan/programs", "tsan/shoald"})
        self.assertEqual(self.last_line, "35 passed, 0 failed")  # unit and netns run three times
        slowest = output.split("Slowest tests")[1].split("\n\n")[0].splitlines()[1:]
        self.assertEqual([line.split()[2] for line in slowest], [r[3] for r in self.times()[:10]])

    def test_the_long_tier_resumes_on_the_same_commit(self):
        def commit():
            subprocess.run("git init -q && git add . && git -c user.name=test -c user.email=test "
                           "commit -q --allow-empty -m test", shell=True, cwd=self.root, check=True)
            return subprocess.check_output(["git", "rev-parse", "--short=12", "HEAD"],
                                           cwd=self.root, text=True).strip()

        (self.root / ".gitignore").write_text("build\ncache\n")
        (self.root / "once").write_text('mkdir "$1" || exit 0\neval "$2"\n')
        self.add(f"sample(fails lan sh {self.root}/once failed false)")
        self.add(f'sample(skips swarm sh {self.root}/once skipped "exit 77")')
        self.add(f'sample(interrupts load sh {self.root}/once killed "kill $(ps -o sid= $PPID)")')
        first = commit()
        self.run_script(130, "long")
        status = " ".join(self.run_script(0, "--status").split())
        for line in (f"smoke {first} passed", f"lan {first} failed", f"load {first} interrupted",
                     f"swarm {first} passed, but", "asan - not run"):
            self.assertIn(line, status)
        self.assertRegex(self.run_script(0, "long"), f"soak +{first} +passed")
        self.assertEqual({row[2] for row in self.times()},
                         {"swarm", "lan", "load", "restarts", "asan", "tsan", "tsan-daemon"})
        self.assertIn("already passed", self.run_script(0, "long"))
        self.add("# a change")
        for change in (lambda: None, commit):
            change()
            self.run_script(0, "long")
            self.assertEqual(self.last_line, "38 passed, 0 failed")

    def test_the_linters_start_during_the_other_parts_and_end_before_their_own(self):
        linter = self.root / "tests/lint"
        linter.write_text("#!/bin/sh\nchrt --pid $$ >begun\nsleep 1\ntouch ended\n")
        linter.chmod(0o755)
        self.add("sample(sees_the_start unit timeout 60 sh -c "
                 f'"until test -s {self.root}/begun\\ndo sleep 0.1\\ndone")')
        self.add(f"sample(sees_the_end lint test -e {self.root}/ended)")
        self.run_script(0, "unit", "lint")
        self.assertIn("SCHED_IDLE", (self.root / "begun").read_text())

    def test_parts_run_by_name(self):
        self.run_script(0, "tsan")
        self.assertEqual((self.ran(), self.built()), ({"unit", "netns"}, {"tsan/programs"}))
        self.run_script(0, "vm", "unit", "soak")
        self.assertEqual(self.ran(), {"vm", "unit", "soak"})
        self.assertIn('unknown part "unit netns"', self.run_script(2, "unit netns"))

    def test_arm64_is_skipped_without_a_cross_compiler(self):
        (self.root / "refuses--cross").touch()
        self.assertIn("arm64: needs a cross compiler", self.run_script(0, "arm64", "unit"))
        self.assertEqual(self.last_line, "1 passed, 0 failed, 1 skipped")

    def test_a_report_of_the_sanitized_daemon_fails_its_test(self):
        # The stand-in needs the other build's program beside it, and writes like the sanitizer.
        daemon = ('#!/bin/sh\n"${0%/*}/shoal-log" || exit\n'
                  '[ "$1" = clean ] || echo "data race" >"${TSAN_OPTIONS##*log_path=}.$$"\n')
        for name, text in (("tsan/bin/shoald", daemon), ("release/bin/shoal-log", "#!/bin/sh\n"),
                           ("release/bin/shoald", "#!/bin/sh\nexit 1\n")):
            program = self.root / "build" / name
            program.parent.mkdir(parents=True, exist_ok=True)
            program.write_text(text)
            program.chmod(0o755)
        for name in ("clean", "racing"):
            self.add(f"sample({name} tsan-daemon {self.root}/tests/sanitize --with-tsan-daemon "
                     f'sh -c "$SHOAL_BIN_DIR/shoald {name}")')
        self.assertIn("data race", self.run_script(1, "tsan-daemon"))
        self.assertEqual([row[3] for row in self.times() if row[1] == "failed"], ["racing"])
        self.assertEqual(self.built(), {"release/programs", "tsan/shoald"})

    def test_building_and_testing_separately(self):
        self.assertIn("needs a build", self.run_script(2, "--no-build"))
        self.run_script(0, "--build-only")
        self.assertEqual(self.ran(), set())
        (self.root / "build/release/programs.built").unlink()
        (self.root / "refuses").touch()  # Without a build, the compiler does not matter.
        self.run_script(0, "--no-build")
        self.assertEqual((self.ran(), self.built()), (DEFAULT, set()))

    def test_a_fresh_clone_starts_the_slowest_test_first(self):
        self.add("sample(sleeper cluster sleep 0.5)")
        self.run_script(0, "cluster")
        self.assertEqual(self.times()[0][3], "sleeper")
        shutil.rmtree(self.root / "build")
        self.assertRegex(self.run_script(0, "cluster"), r"Test project .*\n +Start +\d+: sleeper")

    def test_failed_and_missing_programs_fail_and_later_parts_still_run(self):
        self.add("sample(broken unit false)")
        self.add("sample(missing unit ./absent)")
        self.run_script(1)
        self.assertEqual(self.last_line, "4 passed, 2 failed")

    def test_a_failed_build_fails(self):
        self.add("add_custom_target(broken ALL COMMAND false)")
        self.run_script(1)
        self.assertEqual(self.last_line, "0 passed, 1 failed")

    def test_a_part_without_tests_fails(self):
        self.add("set_tests_properties(upgrade PROPERTIES LABELS unit)")
        self.run_script(1, "upgrade")
        self.assertEqual(self.last_line, "0 passed, 1 failed")

    def test_a_test_that_belongs_to_no_part_fails(self):
        self.add("sample(forgotten typo true)")
        self.assertRegex(self.run_script(1, "unit"), r"forgotten\n.*belong to no part")

    def test_skips_are_counted_and_printed_with_their_reasons(self):
        (self.root / "gtest.txt").write_text(GTEST_OUTPUT)
        (self.root / "cases.py").write_text(UNITTEST)
        self.add(f"sample(google unit cat {self.root}/gtest.txt)")
        self.add(f"sample(verbose unit {sys.executable} {self.root}/cases.py -v)")
        self.add(f"sample(quiet unit {sys.executable} {self.root}/cases.py)")
        self.add('sample(whole unit sh -c "echo SKIPPED: needs QEMU && exit 77")')
        output = self.run_script(0, "unit")
        self.assertEqual(output.split("and cases:\n  ")[1].split("\n\n")[0].split("\n  "), [
            "google Esp.Carries: the kernel has no ESP",
            "google Esp.Silent: no reason printed",
            "google Tasks.DISABLED_Stop: disabled",
            "google Tasks.Start: needs runc",
            "quiet a case: no reason printed",
            "verbose Sample.test_skips: no registry",
            "whole: needs QEMU"])
        self.assertEqual(self.last_line, "4 passed, 0 failed, 7 skipped")


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("SKIPPED: needs root, because tests/run does", file=sys.stderr)
        sys.exit(77)
    unittest.main(verbosity=2)
