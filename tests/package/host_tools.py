"""This machine's compiler and CMake, for the sandboxes that build."""
import os
import shutil
from pathlib import Path

from debian_root import SOURCE, run

PROGRAMS = "opt/shoal-toolchain/bin"


def listed():
    lines = run(SOURCE / "deploy/toolchain", "files").stdout.splitlines()
    return [line.split(" ", 1) for line in lines]


def prefixes():
    """The directories that a Sandbox must share. They alone do not make the tools available."""
    return [(path, path.lstrip("/")) for kind, path in listed() if kind == "prefix"]


def add_programs(root):
    """Puts the programs where `deploy/toolchain install` would."""
    (root / PROGRAMS).mkdir(parents=True)
    shared = [path for path, _ in prefixes()]
    for kind, path in listed():
        if name := {"CXX": "c++", "CC": "cc", "cmake": "cmake"}.get(kind):
            file = Path(path).resolve()
            inside = any(file.is_relative_to(prefix) for prefix in shared)
            (os.symlink if inside else shutil.copy)(file, root / PROGRAMS / name)
