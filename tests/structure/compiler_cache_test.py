#!/usr/bin/env python3
"""Checkouts share the compiler cache, even if `c++` is a script that runs the real compiler.

usage: compiler_cache_test.py CXX_COMPILER
"""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COMPILER = (sys.argv + [""])[1]
PROJECT = f"""
cmake_minimum_required(VERSION 3.25)
set(CMAKE_CXX_COMPILER_WORKS TRUE)
project(sample LANGUAGES CXX)
include("{ROOT}/cmake/ShoalToolchain.cmake")
add_library(sample OBJECT sample.cc)
target_precompile_headers(sample PRIVATE <cstdint>)
target_compile_options(sample PRIVATE $<$<CXX_COMPILER_ID:GNU>:-fpch-preprocess>)
"""


class CompilerCache(unittest.TestCase):
    def setUp(self):
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.script("c++", f'exec "{self.scratch}/installed" "$@"')
        self.install_compiler("1")
        self.assertEqual(self.compiled_in("first"), 2)  # the header and the source

    def script(self, name, text):
        (self.scratch / name).write_text(f"#!/bin/sh\n{text}\n")
        (self.scratch / name).chmod(0o755)

    def install_compiler(self, revision):
        self.script("installed", f'[ "$1" != --version ] || echo "revision {revision}"\n'
                                 f'exec "{COMPILER}" "$@"')

    def run_tool(self, *command):
        done = subprocess.run(command, capture_output=True, text=True, check=False,
                              env={**os.environ, "CCACHE_DIR": str(self.scratch / "cache")})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def compiled_in(self, name):
        """Builds a new checkout, and returns the number of files that missed the cache."""
        checkout = self.scratch / name
        checkout.mkdir()
        (checkout / "CMakeLists.txt").write_text(PROJECT)
        (checkout / "sample.cc").write_text("std::int32_t sample() { return 1; }\n")
        self.run_tool("cmake", "-G", "Ninja", "-S", checkout, "-B", checkout / "build",
                      f"-DCMAKE_CXX_COMPILER={self.scratch}/c++")
        self.run_tool("ccache", "--zero-stats")
        self.run_tool("cmake", "--build", checkout / "build")
        counts = dict(map(str.split, self.run_tool("ccache", "--print-stats").splitlines()))
        outcomes = ("cache_miss", "direct_cache_hit", "preprocessed_cache_hit")
        self.assertEqual(sum(int(counts[outcome]) for outcome in outcomes), 2, counts)
        return int(counts["cache_miss"])

    def test_a_second_checkout_compiles_nothing(self):
        self.assertEqual(self.compiled_in("second"), 0)

    def test_an_upgrade_behind_the_script_compiles_everything(self):
        self.install_compiler("2")
        self.assertEqual(self.compiled_in("second"), 2)


if __name__ == "__main__":
    if not shutil.which("ccache"):
        print("SKIPPED: ccache is not installed", file=sys.stderr)
        sys.exit(77)
    unittest.main(argv=sys.argv[:1])
