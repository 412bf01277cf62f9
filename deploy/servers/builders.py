"""Runs deploy/package, on this machine or on a server. Both write to build/package."""
from __future__ import annotations

import io
import os
import shutil
import subprocess
import tarfile

from . import apt, checkout
from .checkout import DEPLOY, PACKAGES
from .host import numbers
from .messages import Failure, say
from .ssh import Connection, archive

BUILD_SECONDS = 6 * 3600
DIRECTORY = "/var/cache/shoal-build"
MEMORY_MEGABYTES = 1500  # An idle server with 2 GB has more than this available.
DISK_MEGABYTES = 4000
DURATION = "That can take half an hour on two cores."
TOOL_VARIABLES = ("CXX", "CC", "SHOAL_TOOLCHAIN_DIR")
OTHER_WAYS = "build on a server with --build-on USER@HOST, or name a package with --package"

# The space of a directory that an earlier build left behind becomes free.
FACTS = """
echo "arch=$(dpkg --print-architecture)"
echo "libc=$(getconf GNU_LIBC_VERSION)"
echo "memory=$(awk '$1 == "MemAvailable:" { print int($2 / 1024) }' /proc/meminfo)"
echo "disk=$(df -Pm "${1%/*}" | awk 'NR == 2 { print $4 }')"
echo "left=$(du -sxm "$1" | cut -f 1)"
echo "namespaces=$(unshare --pid --fork --mount-proc true 2>&1)"
"""


def can_build(machine: str, archs: list[str]) -> bool:
    return machine == "amd64" or archs == [machine]


def cross_option(machine: str, arch: str) -> list[str]:
    return [] if arch == machine else ["--cross"]


class LocalBuilder:
    def check(self, archs: list[str]) -> None:
        if not shutil.which("apt-get") or not os.path.exists("/etc/debian_version"):
            raise Failure(f"the package is built on Debian: {OTHER_WAYS}")
        machine = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
        if not can_build(machine, archs):
            raise Failure(f"this {machine} machine cannot build for {archs[0]}: {OTHER_WAYS}")
        if os.geteuid() and not shutil.which("sudo"):
            raise Failure(f"a build on this machine needs root or sudo: {OTHER_WAYS}")
        for arch in archs:
            done = subprocess.run([str(DEPLOY / "toolchain"), "path", *cross_option(machine, arch)],
                                  capture_output=True, text=True, check=False)
            if done.returncode:
                raise Failure(f"{done.stderr}No host was changed. You can also {OTHER_WAYS}.")

    def build(self, arch: str) -> None:
        say(f"Building the package for {arch}. {DURATION}")
        # sudo would drop the variables by which the check has found the tools.
        kept = [f"PATH={os.environ['PATH']}:/usr/sbin:/sbin",
                *(f"{name}={os.environ[name]}" for name in TOOL_VARIABLES if name in os.environ)]
        sudo = ["sudo", "env", *kept] if os.geteuid() else []
        if subprocess.call([*sudo, str(DEPLOY / "package"), "--arch", arch]):
            raise Failure(f"the build failed with the error above. You can also {OTHER_WAYS}.")


class RemoteBuilder(Connection):
    def check(self, archs: list[str]) -> None:
        if not checkout.version():
            raise Failure(f"--build-on needs a git clone, and {checkout.SOURCE} is none")
        existing = next(path for path in (PACKAGES, *PACKAGES.parents) if path.exists())
        if not os.access(existing, os.W_OK):
            raise Failure(f"cannot save the package in {existing}: make yourself its owner")
        self.log_in()
        facts = self.read_values(FACTS, DIRECTORY)
        if problems := self._problems(facts, archs) or self._lacking_tools(facts["arch"], archs):
            raise Failure("\n".join([*(f"{self.name} {problem}" for problem in problems),
                                     "No host was changed. --build-on can name another server."]))

    def _lacking_tools(self, machine: str, archs: list[str]) -> list[str]:
        for arch in archs:
            # The user's own PATH is not that of a command over SSH, so the hint on sudo is wrong.
            code, _, errors = self.attempt(
                'unset SUDO_USER; exec bash -c "$@"', (DEPLOY / "toolchain").read_text(),
                "deploy/toolchain", "files", *cross_option(machine, arch))
            if code:
                return [f"cannot build the package. {errors}\nRun that on {self.name}, with a copy "
                        "of deploy/toolchain, which needs no other file."]
        return []

    @staticmethod
    def _problems(facts: dict[str, str], archs: list[str]) -> list[str]:
        if not facts["arch"] or numbers(facts["libc"]) < [2, 35]:
            return ["needs Debian 12, Ubuntu 22.04 or a later release to build the package"]
        problems = []
        if not can_build(facts["arch"], archs):
            problems.append(f"is an {facts['arch']} machine, and cannot build for {archs[0]}")
        if int(facts["memory"]) < MEMORY_MEGABYTES:
            problems.append(f"has {facts['memory']} MB of memory available, but the build needs "
                            f"{MEMORY_MEGABYTES} MB")
        if int(facts["disk"]) + int(facts["left"] or 0) < DISK_MEGABYTES:
            problems.append(f"has {facts['disk']} MB free for {DIRECTORY}, but the build needs "
                            f"{DISK_MEGABYTES} MB")
        if facts["namespaces"]:
            problems.append(f"cannot create the build's namespaces ({facts['namespaces']})")
        return problems

    def build(self, arch: str) -> None:
        version, sources = checkout.version(), archive(checkout.files())
        say(f"{self.name}: building {version} for {arch}. {DURATION}")
        self.run(apt.BOOTSTRAP_TOOLS, seconds=apt.SECONDS)
        code, output, _ = self.attempt(
            'exec bash -c "$@"', (DEPLOY / "servers/remote-build").read_text(), "remote-build",
            DIRECTORY, str(len(sources)), "--arch", arch, "--version", version, data=sources,
            seconds=BUILD_SECONDS, attended=True)
        if code:
            raise Failure(f"the build on {self.name} failed with the error above")
        try:
            save(output, version, arch)
        except (tarfile.TarError, EOFError, KeyError) as error:
            raise Failure(f"{self.name} sent incomplete packages: {error}") from None


def save(packages: bytes, version: str, arch: str) -> None:
    """Replaces older files, as deploy/package does. The main package appears last."""
    PACKAGES.mkdir(parents=True, exist_ok=True)
    with tarfile.open(fileobj=io.BytesIO(packages)) as tar:
        for pattern in (f"shoal-dbgsym_*_{arch}.deb", "shoal-docker_*_all.deb",
                        f"shoal_*_{arch}.tar.gz", f"shoal_*_{arch}.deb"):
            name = pattern.replace("*", version)
            content = tar.extractfile(f"./{name}")
            if not content:
                raise KeyError(name)
            partial = PACKAGES / f".{name}.partial"
            partial.write_bytes(content.read())
            for older in PACKAGES.glob(pattern):
                older.unlink()
            partial.rename(PACKAGES / name)
