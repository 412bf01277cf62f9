"""Installs ESLint and TypeScript from npm, and runs them.

The packages go into the cache, under a hash of the files that define them, so that checkouts share
them and the source tree stays clean.
"""
import fcntl
import hashlib
import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from linting.sources import LintError

HERE = Path(__file__).resolve().parent
CONFIG = "eslint.config.mjs"
INSTALLED_FILES = ("package.json", "package-lock.json", CONFIG)


def run(folder: Path, *command: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, check=False)


def require_node() -> None:
    engine = json.loads((HERE / "package.json").read_text())["engines"]["node"]
    needed = int(engine.removeprefix(">="))
    if missing := [tool for tool in ("node", "npm") if not shutil.which(tool)]:
        problem = f"PATH has no {' and no '.join(missing)}"
    else:
        version = run(HERE, "node", "--version").stdout.strip()
        if (major := re.match(r"v(\d+)\.", version)) and int(major[1]) >= needed:
            return
        problem = f'{shutil.which("node")} has version "{version}"'
    raise LintError(f"the JavaScript linters need Node.js {needed} or newer, but {problem}: "
                    "install it from nodejs.org or conda-forge, and put it first in PATH")


def install(cache: Path) -> Path:
    """Returns the folder that holds node_modules and ESLint's configuration."""
    require_node()
    digest = hashlib.sha256(b"".join((HERE / name).read_bytes() for name in INSTALLED_FILES))
    folder = cache / digest.hexdigest()[:16]
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # The linters and their own test run at the same time.
        if not (folder / "complete").exists():
            for name in INSTALLED_FILES:
                shutil.copy(HERE / name, folder)
            done = run(folder, "npm", "ci", "--include=dev", "--ignore-scripts", "--no-audit",
                       "--no-fund", "--no-update-notifier", "--prefer-offline")
            if done.returncode:
                raise LintError(f"npm could not install ESLint and TypeScript into {folder}:\n"
                                f"{done.stdout}{done.stderr}")
            (folder / "complete").touch()
    return folder


def findings(root: Path, paths: list[str], cache: Path) -> Iterator[str]:
    folder = install(cache)
    programs = folder / "node_modules/.bin"
    done = run(root, programs / "eslint", "--format=json", "--config", folder / CONFIG, "--",
               *paths)
    if done.returncode not in (0, 1) or not done.stdout:
        raise LintError(f"eslint failed with exit code {done.returncode}:\n{done.stderr}")
    for file in json.loads(done.stdout):
        for found in file["messages"]:
            yield (f"{os.path.relpath(file['filePath'], root)}:{found.get('line', 1)}:"
                   f"{found.get('column', 1)}: {found['message']} [{found['ruleId'] or 'eslint'}]")
    done = run(root, programs / "tsc", "--allowJs", "--checkJs", "--noEmit", "--strict",
               "--skipLibCheck", "--target", "es2022", "--lib", "es2022,dom", *paths)
    if done.returncode:
        yield f"{done.stdout}{done.stderr}tsc failed"
