"""The Debian root file systems of deploy/machines/roots.py, as the tests use them."""
import os
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "cluster"))

import search_path  # noqa: E402, F401
from lab import SKIPPED, SOURCE, run  # noqa: E402

sys.path.insert(0, str(SOURCE / "deploy/machines"))

from roots import CACHE, TO_BOOT, DebianRoot, debian12, mirror, mirrors  # noqa: E402, F401
from tools import SLOW_SECONDS  # noqa: E402


def debian13():
    return DebianRoot("trixie")


def main(lacking=None):
    """Installs the tools that only these tests need, and runs the cases of the started file."""
    if os.geteuid():
        lacking = "root to create namespaces"
    if lacking:
        print(f"SKIPPED: needs {lacking}", file=sys.stderr)
        sys.exit(SKIPPED)
    run(SOURCE / "deploy/install-packages", "systems", timeout=SLOW_SECONDS)
    unittest.main(verbosity=2)
