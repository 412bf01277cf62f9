"""Chooses, checks and installs the package of each host."""
from __future__ import annotations

import re
from pathlib import Path
from tarfile import TarInfo

from . import apt, checkout
from .builders import LocalBuilder, RemoteBuilder
from .host import Host, check_all
from .messages import Failure, say
from .releases import check_step
from .ssh import archive


class Package:
    def __init__(self, path: Path) -> None:
        self.data = path.read_bytes()
        name = re.fullmatch(r"shoal_([^_]+)_(\w+)\.deb", path.name)
        if not name or not self.data.startswith(b"!<arch>\ndebian-binary"):
            raise Failure(f"{path} is not a package of deploy/package: shoal_VERSION_ARCH.deb")
        self.version, self.arch = name.groups()
        self.symbols = path.with_name(f"shoal-dbgsym_{self.version}_{self.arch}.deb")

    def check_config(self, host: Host) -> None:
        code, _, errors = host.attempt(apt.CHECK_CONFIG, data=self.data, seconds=apt.SECONDS)
        if code:
            raise Failure(f"{host.name} is not ready for {self.version}:\n{errors.rstrip()}")

    def install(self, host: Host) -> None:
        files = [(TarInfo("shoal.deb"), self.data)]
        if host.facts["symbols"]:  # They depend on the exact version of the programs.
            files.append((TarInfo("shoal-dbgsym.deb"), self.symbols.read_bytes()))
        say(f"{host.name}: installing {self.version}")
        code, _, errors = host.attempt(apt.INSTALL, data=archive(files), seconds=apt.SECONDS)
        if code:
            raise Failure(f"apt could not install the package on {host.name}:\n{errors}")


class Supply:
    """The packages that the user has named, or else those of this checkout."""

    def __init__(self, paths: list[Path], builder: LocalBuilder | RemoteBuilder) -> None:
        self.by_arch = {package.arch: package for package in map(Package, paths)}
        self.builder = None if paths else builder

    def _version_for(self, host: Host) -> str:
        arch = host.facts["arch"]
        if arch in self.by_arch:
            return self.by_arch[arch].version
        if not self.builder:
            raise Failure(f"{host.name} needs a package for {arch}: add another --package")
        return checkout.version()

    def is_current(self, host: Host) -> bool:
        return bool(host.version) and host.version == self._version_for(host)

    def _check(self, host: Host) -> None:
        if self.is_current(host):
            return
        version = self._version_for(host)
        if version and not host.attempt('dpkg --compare-versions "$1" gt "$2"', host.version,
                                        version)[0]:
            raise Failure(f"{host.name} has {host.version}, and cannot return to {version}: use a "
                          "newer commit, or give --package a newer file")
        package = self.by_arch.get(host.facts["arch"])
        if package and host.facts["symbols"] and not package.symbols.is_file():
            raise Failure(f"{host.name} has shoal-dbgsym, which must match the programs: provide "
                          f"{package.symbols}, or run `apt-get remove shoal-dbgsym` there")
        host.check_installable()

    def _reuse_earlier_builds(self, hosts: list[Host]) -> None:
        version = checkout.version()
        for arch in sorted({host.facts["arch"] for host in hosts}):
            path = checkout.PACKAGES / f"shoal_{version}_{arch}.deb"
            if path.exists() and not version.endswith(".dirty"):
                say(f"Using {path}")
                self.by_arch[arch] = Package(path)

    def prepare(self, hosts: list[Host], nodes: dict[str, str]) -> dict[Host, Package]:
        """Returns a package for each host that needs one. The checks come before the builds.

        `nodes` has the versions of the cluster's nodes, by their names.
        """
        if self.builder and hosts:
            self._reuse_earlier_builds(hosts)
        check_all(hosts, self._check)
        for version in {self._version_for(host) for host in hosts if not self.is_current(host)}:
            check_step(nodes, version or checkout.release())
        missing = sorted({host.facts["arch"] for host in hosts if not self.is_current(host)}
                         - set(self.by_arch))
        if self.builder and missing:
            self.builder.check(missing)
            for arch in missing:
                self.builder.build(arch)
                self.by_arch[arch] = Package(next(checkout.PACKAGES.glob(f"shoal_*_{arch}.deb")))
            check_all(hosts, self._check)  # Without git, the version is known only now.
        return {host: self.by_arch[host.facts["arch"]] for host in hosts
                if not self.is_current(host)}
