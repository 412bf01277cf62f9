"""Finds the files that a linter can check, and tells their language."""
import os
import re

BPF, CPP, JAVASCRIPT, PYTHON, SHELL = "BPF", "C++", "JavaScript", "Python", "shell"
SUFFIXES = {".cc": CPP, ".cpp": CPP, ".h": CPP, ".hpp": CPP, ".py": PYTHON, ".sh": SHELL,
            ".bash": SHELL, ".js": JAVASCRIPT, ".c": BPF}
SHEBANGS = {PYTHON: re.compile(rb"#!.*\bpython[\d.]*(\s|$)"),
            SHELL: re.compile(rb"#!.*[/ ](ba|da|k)?sh(\s|$)")}
IGNORED_AT_ROOT = {"build", ".git"}


class LintError(Exception):
    """The linters cannot run. The message says what to do."""


def language(path):
    """Returns the language by suffix or shebang, or None for any other file."""
    if path.is_symlink() or not path.is_file():
        return None
    if path.suffix in SUFFIXES:
        return SUFFIXES[path.suffix]
    with path.open("rb") as file:
        first_line = file.readline(256)
    return next((name for name, shebang in SHEBANGS.items() if shebang.match(first_line)), None)


def lintable(root):
    """Returns the paths, relative to root, of all files that a linter checks. Needs no git."""
    found = set()
    for directory, folders, files in os.walk(root):
        if directory == str(root):
            folders[:] = set(folders) - IGNORED_AT_ROOT
        paths = (os.path.relpath(os.path.join(directory, name), root) for name in files)
        found.update(path for path in paths if language(root / path))
    return found
