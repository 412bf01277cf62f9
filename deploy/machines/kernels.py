"""The kernels that machines boot: Debian's packages, unpacked and never installed."""
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import roots
from failure import Failure
from tools import SOURCE, run, say

DEFAULT = (SOURCE / "build/vm-kernel").resolve()  # deploy/install-packages unpacks it.
SUITES = SOURCE / "build/vm-kernels"
PACKAGE = "linux-image-cloud-amd64"
# That package is empty. It depends on one with the kernel, which newer suites split further.
PARTS = re.compile(r"Depends: (linux-(?:image|binary|modules)-\d\S*)")


class Kernel:
    def __init__(self, directory: Path) -> None:
        images = {path.name.removeprefix("vmlinuz-"): path
                  for path in directory.glob("boot/vmlinuz-*")}
        images |= {path.parent.name: path for path in directory.glob("usr/lib/modules/*/vmlinuz*")}
        if len(images) != 1:
            raise Failure(f"{directory} has {len(images)} files boot/vmlinuz-VERSION, but one is "
                          "expected: unpack a kernel package with dpkg-deb --extract")
        (self.version, self.image), = images.items()
        places = [directory / lib / "modules" / self.version for lib in ("lib", "usr/lib")]
        found = [place.resolve() for place in places if place.is_dir()]
        if not found:
            raise Failure(f"the kernel's modules are missing: {places[0]} does not exist")
        self.modules = found[0]

    def index_modules(self) -> None:
        """A package has no index, because its installation writes one."""
        if (self.modules / "modules.dep").exists():
            return
        with tempfile.TemporaryDirectory() as base:
            for lib in ("lib", "usr/lib"):  # The place depends on the version of depmod.
                Path(base, lib).mkdir(parents=True)
                Path(base, lib, "modules").symlink_to(self.modules.parent)
            run("depmod", "--basedir", base, self.version)

    def module_files(self, names: tuple[str, ...]) -> list[Path]:
        """The files of these modules and of all that they need, in the order in which they load.

        A module without a file is built into the kernel.
        """
        needs = {}
        for line in (self.modules / "modules.dep").read_text().splitlines():
            file, _, others = line.partition(":")
            needs[Path(file).name.partition(".")[0]] = [*reversed(others.split()), file]
        return list(dict.fromkeys(self.modules / file for name in names
                                  for file in needs.get(name, [])))


def download(suite: str) -> None:
    say(f"Downloading the kernel of Debian {suite}")
    SUITES.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=SUITES, prefix=".partial.") as name:
        work = Path(name)
        source = roots.apt_source(suite)
        try:
            apt = roots.private_apt(work / "apt", source, Path(os.devnull))
        except Failure as failure:
            reason = re.search(r"^E: .*", str(failure), re.MULTILINE)
            raise Failure(f'cannot read the Debian suite "{suite}" ({reason and reason[0]}): name '
                          "a suite such as stable, or a directory with a slash") from None
        packages = PARTS.findall(run("apt-cache", *apt, "depends", PACKAGE, env={"LC_ALL": "C"}))
        if not packages:
            raise Failure(f"Debian {suite} has no package {PACKAGE}: choose another suite")
        packages += PARTS.findall(run("apt-cache", *apt, "depends", *packages, env={"LC_ALL": "C"}))
        run("apt-get", *apt, "download", *packages, cwd=work)
        for deb in work.glob("*.deb"):
            run("dpkg-deb", "--extract", deb, work / "root")
        Kernel(work / "root").index_modules()
        if not (SUITES / suite).exists():  # A concurrent run may have finished first.
            (work / "root").rename(SUITES / suite)


def find(choice: str) -> Kernel:
    """`choice` is a directory, a suite, or empty. A Debian kernel is downloaded on first use."""
    if "/" in choice:
        kernel = Kernel(Path(choice))
        kernel.index_modules()
        return kernel
    if choice:
        if not (SUITES / choice).exists():
            download(choice)
        return Kernel(SUITES / choice)
    if not DEFAULT.exists():
        subprocess.run([SOURCE / "deploy/install-packages", "kernel"], stdout=sys.stderr,
                       check=False)
    if not any(DEFAULT.glob("boot/vmlinuz-*")):
        raise Failure(f"no kernel in {DEFAULT}: remove that directory if it exists, and run "
                      "sudo deploy/install-packages kernel (amd64 only)")
    return Kernel(DEFAULT)
