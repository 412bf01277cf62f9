"""The build that the tests of the package check: the parent of SHOAL_BIN_DIR."""
import os
import subprocess
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BIN = Path(os.environ.get("SHOAL_BIN_DIR", ROOT / "build/release/bin")).resolve()
BUILD = BIN.parent
PROGRAMS = ("shoal", "shoald", "shoal-dataplane", "shoal-log", "shoal-state")
CNI_PLUGIN = "lib/cni/shoal-cni"  # relative to the prefix
# shoald loads these libraries from lib/shoal.
PRIVATE_LIBRARY = "libprometheus-cpp-core.so.1.0"
CXX_RUNTIME = "libstdc++.so.6"


def attempt(*command, env=None, **options):
    """Runs a command. The result's stdout includes its errors."""
    return subprocess.run(command, env={**os.environ, "LC_ALL": "C.UTF-8", **(env or {})},
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, encoding="utf-8", timeout=600, **options)


def run(*command, **options):
    """Returns the output of a command that must succeed."""
    done = attempt(*command, **options)
    if done.returncode:
        raise AssertionError(f"{command} exited with {done.returncode}:\n{done.stdout}")
    return done.stdout


def oldest_python():
    """Python 3.9, which macOS has, if this machine has it too. Otherwise this interpreter."""
    done = attempt("env", "PYENV_VERSION=3.9", "python3.9", "-c",
                   "import sys; print(sys.executable)")
    return sys.executable if done.returncode else done.stdout.strip()


def main():
    if "VERSION_CODENAME=bookworm" not in Path("/etc/os-release").read_text():
        print("SKIPPED: packages are built on Debian 12")
        sys.exit(77)
    unittest.main(verbosity=2)
