"""Locates this build, each release's data, and the previous release's programs.

Importing this module makes tests/cluster importable.
"""
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
BIN = Path(os.environ.get("SHOAL_BIN_DIR", SOURCE / "build/release/bin")).resolve()
DATA = SOURCE / "tests/compat/data"
BUILD_SECONDS = 2 * 3600  # A release's build takes about 45 CPU-minutes without a compiler cache.

sys.path.append(str(SOURCE / "tests/cluster"))
import search_path  # noqa: E402, F401


def version_of(bin_dir):
    """Returns the version of the programs in a directory, such as (0, 2, 0)."""
    printed = subprocess.check_output([bin_dir / "shoald", "--version"], text=True, timeout=60)
    return tuple(map(int, re.match(r"shoald (\d+)\.(\d+)\.(\d+)", printed).groups()))


@dataclass(frozen=True)
class Release:
    version: tuple
    commit: str

    def __str__(self):
        return ".".join(map(str, self.version))

    @property
    def data(self):
        return DATA / self.commit

    def programs(self):
        """Returns SHOAL_RELEASE_BIN_DIR if it is set, and otherwise builds the release."""
        given = os.environ.get("SHOAL_RELEASE_BIN_DIR")
        if not given:
            return Path(subprocess.check_output(
                [SOURCE / "tests/compat/build-release", self.commit], stdin=subprocess.DEVNULL,
                text=True, timeout=BUILD_SECONDS).strip())
        if version_of(Path(given)) != self.version:
            raise ValueError(f"SHOAL_RELEASE_BIN_DIR={given} does not have the programs of {self}")
        return Path(given).resolve()


# The releases, oldest first.
RELEASES = [Release((0, 1, 0), "f928c5a"), Release((0, 2, 0), "f571269"),
            Release((0, 3, 0), "e4e11fe"), Release((0, 4, 0), "f126fb6"),
            Release((0, 5, 0), "2102b0a"), Release((0, 6, 0), "5a90a36")]
# Only this release's programs share a cluster with this build. The others are tested by their data.
PREVIOUS = RELEASES[-1]


def for_releases(since=RELEASES[0].version, until=PREVIOUS.version):
    """Replaces a test class by one subclass for each release, such as StoredData_0_2_0.

    The range includes both ends. Each subclass has the attribute RELEASE.
    """
    def replace(template):
        for release in RELEASES:
            if since <= release.version <= until:
                name = f"{template.__name__}_{str(release).replace('.', '_')}"
                members = {"RELEASE": release, "__module__": template.__module__}
                setattr(sys.modules[template.__module__], name, type(name, (template,), members))
    return replace
