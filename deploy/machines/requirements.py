"""What `up` needs on the outer machine: Debian's packages, and Shoal's programs or its package."""
import os
import platform
import shutil
import subprocess
import sys
from pathlib import Path

from cluster import Cluster
from failure import Failure
from tools import SOURCE, run, say

PROGRAMS = ("shoal", "shoald", "shoal-dataplane", "shoal-log")


def run_visibly(script: str, *arguments: object) -> None:
    """A build may take as long as it needs, and shows its own progress."""
    done = subprocess.run([SOURCE / script, *map(str, arguments)], stdin=subprocess.DEVNULL,
                          stdout=sys.stderr, check=False)
    if done.returncode:
        raise Failure(f"{script} failed with exit code {done.returncode}")


def install_packages(systemd: bool) -> None:
    if platform.machine() != "x86_64":
        raise Failure(f"the machines need an amd64 host, and this one is {platform.machine()}: "
                      "use deploy/lab")
    if shutil.which("dpkg-query"):  # On other systems, the user installs the equivalents.
        run_visibly("deploy/install-packages", "vm",
                    *(["systems", "package"] if systemd else ["run"]))


def must_build_programs(cluster: Cluster) -> bool:
    places = cluster.bin_places()
    # A build would not replace programs that the user has chosen.
    return not os.environ.get("SHOAL_BIN_DIR") and places[0] == cluster.BUILDS[0] and not any(
        all((place / name).exists() for name in PROGRAMS) for place in places)


def check_toolchain(cluster: Cluster, programs: bool, package: bool) -> None:
    """Fails if the programs or the package that `up` needs must be compiled, and cannot be."""
    if (programs and must_build_programs(cluster) or
            package and not os.environ.get("SHOAL_BIN_DIR")):
        done = subprocess.run([SOURCE / "deploy/toolchain", "path"], capture_output=True, text=True,
                              check=False)
        if done.returncode:
            raise Failure(done.stderr.strip())


def programs(cluster: Cluster) -> Path:
    """Returns the directory that light machines run. It builds Shoal if no build is complete."""
    if must_build_programs(cluster):
        say("Building Shoal. The first build can take 25 minutes on two cores.")
        run_visibly("deploy/build")
    directory = cluster.bin_dir()
    run(directory / "shoald", "--version")  # This names a missing library before anything boots.
    return directory


def check_package(deb: Path) -> None:
    try:
        fields = run("dpkg-deb", "--show", "--showformat=${Package} ${Architecture}", deb)
    except Failure:
        fields = ""
    if fields != "shoal amd64":
        raise Failure(f"{deb} is not a package of shoal for amd64: build one with deploy/package")


def make_package(output: Path) -> Path:
    if chosen := os.environ.get("SHOAL_BIN_DIR"):
        build = Path(chosen).resolve().parent
        if not ((build / "cmake_install.cmake").exists() and
                "VERSION_CODENAME=bookworm" in Path("/etc/os-release").read_text()):
            raise Failure(f"cannot package SHOAL_BIN_DIR={chosen}, because it is not part of a "
                          "build on Debian 12: pass --package FILE, or unset SHOAL_BIN_DIR")
        say("Packaging Shoal")
        run(SOURCE / "deploy/package", "--output", output, "--build-dir", build)
    else:
        say("Building Shoal's package. The first build can take 25 minutes on two cores.")
        run_visibly("deploy/package", "--output", output)
    deb, = output.glob("shoal_*.deb")
    return deb
