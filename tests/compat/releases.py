"""Locates this build and each release's data and programs, and makes tests/cluster importable."""
import os
import re
import subprocess
import sys
import unittest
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
        """Returns the directory of the released programs.

        SHOAL_RELEASE_BIN_DIR lists such directories, separated by colons and in any order. If it
        is set, nothing is built, and the tests of a release that it lacks are skipped.
        """
        listed = os.environ.get("SHOAL_RELEASE_BIN_DIR")
        if not listed:
            return Path(subprocess.check_output(
                [SOURCE / "tests/compat/build-release", self.commit], stdin=subprocess.DEVNULL,
                text=True, timeout=BUILD_SECONDS).strip())
        found = {version_of(Path(each)): Path(each).resolve() for each in listed.split(":")}
        for version in found.keys() - {release.version for release in RELEASES}:
            raise ValueError(f"SHOAL_RELEASE_BIN_DIR lists {found[version]}, which is no release")
        if self.version not in found:
            raise unittest.SkipTest(f"SHOAL_RELEASE_BIN_DIR lists no programs of {self}")
        return found[self.version]


# The releases, oldest first.
RELEASES = [Release((0, 1, 0), "f928c5a"), Release((0, 2, 0), "f571269"),
            Release((0, 3, 0), "e4e11fe"), Release((0, 4, 0), "f126fb6"),
            Release((0, 5, 0), "2102b0a"), Release((0, 6, 0), "5a90a36")]


def for_each_release(template, releases=RELEASES):
    """Replaces a test class by one subclass for each release, such as Upgrade_0_2_0.

    Each subclass has the attribute RELEASE.
    """
    for release in releases:
        name = f"{template.__name__}_{str(release).replace('.', '_')}"
        members = {"RELEASE": release, "__module__": template.__module__}
        setattr(sys.modules[template.__module__], name, type(name, (template,), members))


def for_releases(since=RELEASES[0].version, until=RELEASES[-1].version):
    """Returns for_each_release() for a range of versions, which includes both ends."""
    chosen = [release for release in RELEASES if since <= release.version <= until]
    return lambda template: for_each_release(template, chosen)
