"""Locates this build and the data of each release, and makes tests/cluster importable."""
import os
import sys
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
BIN = Path(os.environ.get("SHOAL_BIN_DIR", SOURCE / "build/release/bin")).resolve()
DATA = SOURCE / "tests/compat/data"
# The releases, oldest first. Each directory is named after the release's commit.
RELEASES = [DATA / "f928c5a"]

sys.path.append(str(SOURCE / "tests/cluster"))
