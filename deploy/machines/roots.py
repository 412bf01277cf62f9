"""Minimal Debian root file systems, and local apt repositories that complete them.

Both come from the mirror in the host's apt sources, and both are cached in build/systems. The
host's own apt state is not changed. Delete that directory to start from fresh ones.
"""
import fcntl
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from failure import Failure
from tools import SOURCE, run

CACHE = SOURCE / "build/systems"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
REPOSITORY = "srv/repository"
# A host that boots has systemd, udev and modprobe, and Python and `ip` for the VM's agent.
TO_BOOT = ("systemd-sysv", "udev", "kmod", "iproute2", "python3")


def mirrors(label: str) -> list[str]:
    return run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Origin: Debian",
               f"Label: {label}").split()


def mirror() -> str:
    found = mirrors("Debian")
    if not found:
        raise Failure("apt knows no Debian archive: run sudo apt-get update")
    return found[0]


def apt_source(suite: str) -> str:
    return f"deb [signed-by={KEYRING}] {mirror()} {suite} main"


def download_options() -> list[str]:
    """The lines of the host's apt configuration that say how to reach the mirror."""
    return [line for line in run("apt-config", "dump").splitlines()
            if line.startswith(("Acquire::http", "Acquire::Check-")) and not line.endswith('"";')]


def private_apt(state: Path, source: str, status: Path) -> list[str]:
    """Reads the lists of one source into `state`. Returns the options of apt that use them."""
    settings = {
        "Dir::Etc::SourceList": state / "sources.list", "Dir::Etc::SourceParts": state / "none",
        "Dir::Etc::Preferences": state / "none/file",
        "Dir::Etc::PreferencesParts": state / "none", "Dir::State": state,
        "Dir::State::Status": status, "Dir::Cache": state,
        "Acquire::Languages": "none", "APT::Sandbox::User": "root",
        "APT::Install-Recommends": "true", "Debug::NoLocking": "true"}
    options = ["-q", *(f"-o{key}={value}" for key, value in settings.items())]
    for directory in ("none", "lists/partial", "archives/partial"):
        (state / directory).mkdir(parents=True, exist_ok=True)
    (state / "sources.list").write_text(source + "\n")
    run("nice", "apt-get", *options, "update", "--error-on=any")
    return options


class DebianRoot:
    """The essential packages of a suite, apt, and the packages that are named."""

    def __init__(self, suite: str, *packages: str) -> None:
        self.suite, self.packages = suite, packages
        self.cache = CACHE / "-".join((suite, *packages))
        self.source = apt_source(suite)

    @contextmanager
    def _lock(self) -> Iterator[None]:
        self.cache.mkdir(parents=True, exist_ok=True)
        with open(self.cache / "lock", "w", encoding="ascii") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            yield

    def _bootstrap(self) -> Path:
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
            partial, self.source)
        return partial.rename(archive)

    def unpack(self, root: Path) -> None:
        """Creates a copy in the new directory `root`."""
        with self._lock():
            archive = self._bootstrap()
        root.mkdir(parents=True)
        run("tar", "--extract", "--numeric-owner", "--file", archive, "--directory", root)

    def add_repository(self, root: Path, deb: Path, *others: str) -> None:
        """Replaces the apt sources of `root` by a directory with the dependencies of `deb`.

        Nothing is installed. The directory also has the recommended packages, and `others`.
        """
        state = self.cache / "apt"
        with self._lock():
            options = private_apt(state, self.source, root / "var/lib/dpkg/status")
            run("nice", "apt-get", *options, "-y", "install", "--download-only",
                os.path.abspath(deb), *others)
            (root / REPOSITORY).mkdir(parents=True)
            for file in (state / "archives").glob("*.deb"):
                # The %3a after a version's epoch would be decoded in a file: address.
                shutil.copy(file, root / REPOSITORY / file.name.replace("%3a", "_"))
        index = run("dpkg-scanpackages", ".", cwd=root / REPOSITORY)
        (root / REPOSITORY / "Packages").write_text(index)
        (root / "etc/apt/sources.list").write_text(f"deb [trusted=yes] file:/{REPOSITORY} ./\n")


def debian12() -> DebianRoot:
    return DebianRoot("bookworm", *TO_BOOT)
