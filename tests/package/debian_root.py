"""Minimal Debian root file systems, and local apt repositories that complete them.

Both come from the mirror in the host's apt sources, and both are cached in build/systems. The
host's own apt state is not changed. Delete that directory to start from fresh ones.
"""
import fcntl
import os
import shutil
import sys
import unittest
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "cluster"))

import search_path  # noqa: E402, F401
from lab import SKIPPED, SOURCE, run  # noqa: E402

CACHE = SOURCE / "build/systems"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
SLOW_SECONDS = 3600  # for downloading or unpacking a few hundred packages on a busy machine
REPOSITORY = "srv/repository"
# A host that boots has systemd, udev and modprobe, and Python and `ip` for the VM's agent.
TO_BOOT = ("systemd-sysv", "udev", "kmod", "iproute2", "python3")


def mirrors(label):
    return run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Origin: Debian",
               f"Label: {label}").stdout.split()


def mirror():
    found = mirrors("Debian")
    if not found:
        raise AssertionError("apt knows no Debian archive: run apt-get update")
    return found[0]


def download_options():
    """The lines of the host's apt configuration that say how to reach the mirror."""
    return [line for line in run("apt-config", "dump").stdout.splitlines()
            if line.startswith(("Acquire::http", "Acquire::Check-")) and not line.endswith('"";')]


class DebianRoot:
    """The essential packages of a suite, apt, and the packages that are named."""

    def __init__(self, suite, *packages):
        self.suite, self.packages = suite, packages
        self.cache = CACHE / "-".join((suite, *packages))
        self.source = f"deb [signed-by={KEYRING}] {mirror()} {suite} main"

    @contextmanager
    def _lock(self):
        self.cache.mkdir(parents=True, exist_ok=True)
        with open(self.cache / "lock", "w", encoding="ascii") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            yield

    def _bootstrap(self):
        archive = self.cache / "root.tar"
        if archive.exists():
            return archive
        options = [f"--aptopt={line}" for line in download_options()]
        if self.packages:
            options.append(f"--include={','.join(self.packages)}")
        if self.suite == "bookworm":  # Without the hook, Perl is installed only to merge /usr.
            options.append("--hook-dir=/usr/share/mmdebstrap/hooks/merged-usr")
        partial = self.cache / "partial.tar"
        # The mount namespace keeps mmdebstrap's mounts off the host, even if it is killed.
        run("nice", "unshare", "--mount", "mmdebstrap", "--variant=apt", *options, self.suite,
            partial, self.source, timeout=SLOW_SECONDS)
        return partial.rename(archive)

    def unpack(self, root):
        """Creates a copy in the new directory `root`."""
        with self._lock():
            archive = self._bootstrap()
        root.mkdir(parents=True)
        run("tar", "--extract", "--numeric-owner", "--file", archive, "--directory", root,
            timeout=SLOW_SECONDS)

    def add_repository(self, root, deb, *others):
        """Replaces the apt sources of `root` by a directory with the dependencies of `deb`.

        Nothing is installed. The directory also has the recommended packages, and `others`.
        """
        state = self.cache / "apt"
        settings = {
            "Dir::Etc::SourceList": state / "sources.list", "Dir::Etc::SourceParts": state / "none",
            "Dir::Etc::Preferences": state / "none/file",
            "Dir::Etc::PreferencesParts": state / "none", "Dir::State": state,
            "Dir::State::Status": root / "var/lib/dpkg/status", "Dir::Cache": state,
            "Acquire::Languages": "none", "APT::Sandbox::User": "root",
            "APT::Install-Recommends": "true", "Debug::NoLocking": "true"}
        apt = ["nice", "apt-get", "-q", "-y", *(f"-o{k}={v}" for k, v in settings.items())]
        with self._lock():
            for directory in ("none", "lists/partial", "archives/partial"):
                (state / directory).mkdir(parents=True, exist_ok=True)
            (state / "sources.list").write_text(self.source + "\n")
            run(*apt, "update", "--error-on=any", timeout=SLOW_SECONDS)
            run(*apt, "install", "--download-only", os.path.abspath(deb), *others,
                timeout=SLOW_SECONDS)
            (root / REPOSITORY).mkdir(parents=True)
            for file in (state / "archives").glob("*.deb"):
                # The %3a after a version's epoch would be decoded in a file: address.
                shutil.copy(file, root / REPOSITORY / file.name.replace("%3a", "_"))
        index = run("dpkg-scanpackages", ".", cwd=root / REPOSITORY, timeout=SLOW_SECONDS).stdout
        (root / REPOSITORY / "Packages").write_text(index)
        (root / "etc/apt/sources.list").write_text(f"deb [trusted=yes] file:/{REPOSITORY} ./\n")


def debian12():
    return DebianRoot("bookworm", *TO_BOOT)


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
