"""The Docker that the benchmarks compare with: Debian 13's daemon and client, unpacked."""

import functools
import pathlib

from measure import REPO, run

VERSION = "26.1"


@functools.cache
def directory():
    """Returns the directory of dockerd and docker, which are downloaded on first use."""
    fetched = run(REPO / "deploy/fetch-newer", "docker", VERSION, "trixie", timeout=600)
    return pathlib.Path(fetched.strip())


def client():
    return str(directory() / "docker")
