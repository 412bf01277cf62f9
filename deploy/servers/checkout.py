"""The clone that deploy/cluster runs in: its version and its files."""
from __future__ import annotations

import os
import re
import subprocess
import tarfile
from collections.abc import Iterator
from pathlib import Path

from .messages import Failure

DEPLOY = Path(__file__).resolve().parents[1]
SOURCE = DEPLOY.parent
PACKAGES = SOURCE / "build/package"


def git(*arguments: str) -> str:
    done = subprocess.run(["git", "--no-optional-locks", "-c", f"safe.directory={SOURCE}",
                           *arguments], cwd=SOURCE, capture_output=True, check=False)
    if done.returncode:
        raise Failure(f"git cannot read {SOURCE}: {os.fsdecode(done.stderr).strip()}")
    return os.fsdecode(done.stdout).rstrip("\n\0")


def commit() -> str:
    """The same name that cmake/ShoalVersion.cmake gives to a local build."""
    changes = git("status", "--porcelain", "--untracked-files=no")
    return git("rev-parse", "--short=8", "HEAD") + ("-dirty" if changes else "")


def release() -> str:
    found = re.search(rb"project\(shoal VERSION (\S+)", (SOURCE / "CMakeLists.txt").read_bytes())
    return found[1].decode() if found else ""


def version() -> str:
    """The version that a build will get. It is empty for an unpacked archive."""
    if not release() or not (SOURCE / ".git").exists():
        return ""
    return subprocess.check_output([str(DEPLOY / "packaging/version"), release(), commit()],
                                   text=True).strip()


def files() -> Iterator[tuple[tarfile.TarInfo, bytes]]:
    """The tracked files with their uncommitted changes. Other files could hold secrets."""
    for name in git("ls-files", "-z").split("\0"):
        path, entry = SOURCE / name, tarfile.TarInfo(name)
        if path.is_symlink():
            entry.type, entry.linkname = tarfile.SYMTYPE, os.readlink(path)
            yield entry, b""
        elif path.is_file():
            entry.mode = 0o755 if path.stat().st_mode & 0o100 else 0o644
            data = path.read_bytes()
            if name == "cmake/ShoalVersion.cmake":  # `git archive` does the same.
                data = data.replace(b"$Format:%h$", commit().encode())
            yield entry, data
