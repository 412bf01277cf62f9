"""Finds the dockerd that Shoal is compared with, and the cache of its recordings."""
import hashlib
import os
import sys
from pathlib import Path

from clusters import SKIPPED, SOURCE, containers, run


def find_programs(version: str, *suites: str) -> None:
    """Puts this version of dockerd and its client first in PATH, or skips the test."""
    lacking = containers.missing() + ([] if os.geteuid() == 0 else ["root"])
    if lacking:
        print("SKIPPED: needs " + ", ".join(lacking), file=sys.stderr)
        sys.exit(SKIPPED)
    fetched = run(SOURCE / "deploy/fetch-newer", "docker", version, *suites, check=False,
                  timeout=600)
    if fetched.returncode:
        print("SKIPPED: " * (fetched.returncode == SKIPPED) + fetched.stderr, file=sys.stderr)
        sys.exit(fetched.returncode)
    os.environ["PATH"] = fetched.stdout.strip() + os.pathsep + os.environ["PATH"]


def swarm_cache(workload: bytes) -> Path:
    """Returns the directory for recordings of this dockerd with this workload."""
    inputs = run("dockerd", "--version").stdout.encode() + workload
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    return cache / f"shoal/swarm-recordings-{hashlib.sha256(inputs).hexdigest()[:12]}"
