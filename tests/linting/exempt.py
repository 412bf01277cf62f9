"""The list of files that are older than the linters and exempt from them.

A file may be on the list if it existed at RELEASE, under any name, and was never taken off the
list. Git's rename detection, applied commit by commit, decides whether a file is still the same.
"""
import subprocess

from linting.sources import LintError, language

RELEASE = "f928c5a769900b5719b6a4ddaa3007217b23bb64"
LIST = "tests/linting/exempt.txt"
HEADER = """\
# These files are older than the linters, so tests/lint skips them. The list only shrinks.
# Delete a line once its file passes. After git mv or git rm, run tests/lint --update-exempt.
"""


class NoHistory(LintError):
    """The tree is a tarball or a shallow clone, so the origin of its files is unknown."""


def git(root, *arguments, check=True):
    command = ["git", "-C", root, "-c", "core.quotePath=false", *arguments]
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              check=False)
    except FileNotFoundError as error:
        raise LintError("git not found: run sudo deploy/install-packages test") from error
    if done.returncode and check:
        raise LintError(f"git {' '.join(arguments)} failed: {done.stderr.strip()}")
    return None if done.returncode else done.stdout


def parse(text):
    return {line for line in text.splitlines() if line and not line.startswith("#")}


def read(root):
    return parse((root / LIST).read_text()) if (root / LIST).exists() else set()


def list_at(root, commit):
    return parse(git(root, "show", f"{commit}:{LIST}", check=False) or "")


def follow(paths, changes):
    """Applies the renames and deletions of one `git diff --name-status` to a set of paths."""
    rows = [line.split("\t") for line in changes.splitlines()]
    gone = {row[1] for row in rows if row[0].startswith(("R", "D"))}
    renamed = {row[2] for row in rows if row[0].startswith("R") and row[1] in paths}
    return (paths - gone) | renamed


def allowed(root, release):
    """Returns the present paths of the files that may be on the list."""
    if git(root, "merge-base", "--is-ancestor", release, "HEAD", check=False) is None:
        raise NoHistory(f"the exempt list is compared with commit {release[:7]}, which git does "
                        "not find in this tree's history: use a full clone (git fetch --unshallow)")
    paths = set(git(root, "ls-tree", "-r", "--name-only", release).splitlines())
    diff = ("--name-status", "--find-renames", "-l0")
    log = git(root, "log", "--reverse", "--topo-order", "--no-merges", "--format=%x00%H", *diff,
              f"{release}..HEAD")
    for entry in log.split("\0")[1:]:
        commit, _, changes = entry.partition("\n")
        paths = follow(paths, changes)
        if f"M\t{LIST}" in changes.splitlines():
            paths -= list_at(root, f"{commit}^") - list_at(root, commit)
    paths = follow(paths, git(root, "diff", *diff, "HEAD", "--"))
    if (root / LIST).exists():
        paths -= list_at(root, "HEAD") - read(root)
    return {path for path in paths if language(root / path)}


def stale_entries(root):
    return [f"{LIST}: {path} does not exist: run tests/lint --update-exempt"
            for path in sorted(read(root)) if not (root / path).is_file()]


def added_entries(root, release):
    return [f"{LIST}: {path} may not be exempt, because it is new or was taken off the list: "
            "delete the line and fix the findings"
            for path in sorted(read(root) - allowed(root, release))]


def update(root, release):
    """Rewrites the list, which also resolves a merge conflict in it. Returns its length."""
    paths = sorted(allowed(root, release))
    (root / LIST).write_text(HEADER + "".join(f"{path}\n" for path in paths))
    return len(paths)
