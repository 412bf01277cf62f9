"""The Docker that the benchmarks compare with: a daemon and a client from Debian, unpacked."""

import functools
import pathlib

from measure import REPO, run, say

# The first version that is available is used. Each is followed by the suites that may have it.
VERSIONS = (("28", "sid", "forky"), ("26.1", "trixie"))


@functools.cache
def directory():
    """Returns the directory of dockerd and docker, which are downloaded on first use."""
    for version in VERSIONS:
        fetched = run(REPO / "deploy/fetch-newer", "docker", *version, timeout=600, check=False)
        if fetched:
            found = pathlib.Path(fetched.strip())
            say(f"the peer is {run(found / 'dockerd', '--version').strip()}")
            return found
    raise SystemExit(f"no dockerd: see `deploy/fetch-newer docker {' '.join(VERSIONS[0])}`")


def client():
    return str(directory() / "docker")
