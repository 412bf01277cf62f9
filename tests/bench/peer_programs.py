"""The newest etcd, Nebula and wireguard-go that Debian has, unpacked beside the host's packages.

A program is downloaded on first use. To get a later version, remove ~/.cache/shoal/NAME-any.
"""

import functools
import pathlib

from measure import REPO, run

SUITES = ("sid", "forky", "trixie")  # newest first


@functools.cache
def directory(name: str) -> pathlib.Path:
    return pathlib.Path(run(REPO / "deploy/fetch-newer", name, "any", *SUITES, timeout=600).strip())


def versions(*names: str) -> str:
    """Returns the sentence that follows a table of results."""
    found = (f"{name} {(directory(name) / 'version').read_text().strip()}" for name in names)
    return f"Compared with Debian's {' and '.join(found)}."
