#!/usr/bin/env python3
"""Writes the files that compile several sources as one unit.

usage: unity.py ROOT MANIFEST DEPFILE

Each line of MANIFEST names a unit and its sources, separated by tabs. Sources that share a unit
also share their anonymous namespaces, so a macro renames each file-local name that another source
uses too. All headers are included first, where no macro can reach them. The scan relies on the
project's format, in which only declarations at namespace scope start in the first column.

A large unit's name is followed by that of a second unit. It takes the sources that have uncommitted
changes, so that a further edit recompiles only those. It is empty in a clean checkout.
"""
import os
import re
import shutil
import subprocess
import sys
from functools import cache
from pathlib import Path
from typing import NamedTuple

NOT_CODE = re.compile(r"""R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|(?<!\w)'(?:\\.|[^'\\\n])+'"""
                      r"|//[^\n]*|/\*.*?\*/", re.DOTALL)
DIRECTIVE = re.compile(r'^#\s*(if|endif|define|include)\w*\s*(?:[<"]([^>"\n]+)[>"])?', re.MULTILINE)
ANONYMOUS = re.compile(r"^namespace \{$.*?^\}  // namespace$|^static [^\n]*",
                       re.MULTILINE | re.DOTALL)
ALIAS = re.compile(r"^namespace (\w+) =", re.MULTILINE)
TYPE = re.compile(r"^(?:struct|class|union|enum class|enum|concept) (\w+)(?![\w:<]*::)|"
                  r"^using (\w+) =", re.MULTILINE)
TEMPLATE_ARGUMENTS = re.compile(r"<[^<>;{}\n]*>")
# A function or a variable. A member's definition has "::" before its name.
VALUE = re.compile(r"^(?!using |namespace |struct |class |union |enum |template |typedef )"
                   r"(?:\[\[\w+\]\] )?[A-Za-z_][\w:&* ]*?(?:[ &*]|(?<!:)\n {4})(\w+)"
                   r"(?:[({\[;]| =)", re.MULTILINE)
WORD = re.compile(r"(\.|->|::)?\s*\b([A-Za-z_]\w*)")


class Scan(NamedTuple):
    includes: list[str]  # those that no #if guards
    declared: set[str]  # at namespace scope
    local: set[str]
    unqualified: set[str]
    qualified: set[str]  # after ".", "->" or "::", where a macro would do harm


def declarations(text: str) -> set[str]:
    code = NOT_CODE.sub('""', text)
    names = {kind or alias for kind, alias in TYPE.findall(code)}
    count = 1
    while count:
        code, count = TEMPLATE_ARGUMENTS.subn("", code)
    return (names | set(VALUE.findall(code))) - {"operator"}


@cache
def scan(path: Path) -> Scan:
    text = path.read_text(encoding="utf-8")
    includes, depth, defines = [], 0, False
    for directive, name in DIRECTIVE.findall(text):
        depth += {"if": 1, "endif": -1}.get(directive, 0)
        defines |= directive == "define" and depth == 0 and path.suffix != ".h"
        if directive == "include" and depth == 0:
            if defines:
                sys.exit(f"{path} defines a macro before it includes {name}, which a unit includes "
                         "first: list the file after ALONE")
            includes.append(name)
    if path.suffix == ".h":
        return Scan(includes, declarations(text), set(), set(), set())
    local = declarations("\n".join(ANONYMOUS.findall(text))) | set(ALIAS.findall(text))
    words = set(WORD.findall(NOT_CODE.sub('""', text)))
    return Scan(includes, set(), local, {word for before, word in words if not before},
                {word for before, word in words if before})


@cache
def included(root: Path, path: Path) -> list[Path]:
    return [root / name for name in scan(path).includes if (root / name).is_file()]


def headers(root: Path, source: Path) -> set[Path]:
    """Returns the project's headers that the source includes, directly or not."""
    found: set[Path] = set()
    pending = list(included(root, source))
    while pending:
        if (header := pending.pop()) not in found:
            found.add(header)
            pending += included(root, header)
    return found


def unit_text(root: Path, sources: list[Path]) -> str:
    names = dict.fromkeys(name for source in sources for name in scan(source).includes)
    lines = [f"#include <{name}>" for name in names]
    if any(name.startswith("linux/netfilter") for name in names):
        # The kernel's headers give way to the C library's definitions only if these come first.
        lines[:0] = ["#include <netinet/in.h>", "#include <net/if.h>"]
    visible = [set().union(*(scan(header).declared for header in headers(root, source)))
               for source in sources]
    in_headers = set().union(*visible)
    last_use = {name: index for index, source in enumerate(sources)
                for name in scan(source).unqualified}
    earlier: set[str] = set()
    for index, source in enumerate(sources):
        own = scan(source)
        shared = {name for name in own.local
                  if last_use.get(name, 0) > index or name in earlier or name in in_headers}
        earlier |= own.local
        # A name that the source's own headers declare is an overload, and must stay one.
        renamed = sorted(shared - own.qualified - visible[index])
        lines += [f"#define {name} {name}_{index}" for name in renamed]
        lines.append(f'#include "{source}"')
        lines += [f"#undef {name}" for name in renamed]
    return "\n".join(lines) + "\n"


def git(root: Path, *arguments: str) -> str:
    """Returns nothing outside a clone. The clone may be another user's, so it is only read."""
    if not (root / ".git").exists() or not shutil.which("git"):
        return ""
    return os.fsdecode(subprocess.run(
        ["git", "--no-optional-locks", "-c", f"safe.directory={root}", "-C", str(root), *arguments],
        capture_output=True, check=False).stdout)


def write_unit(root: Path, unit: Path, sources: list[Path]) -> None:
    text = unit_text(root, sources)
    if not unit.exists() or unit.read_text(encoding="utf-8") != text:
        unit.parent.mkdir(parents=True, exist_ok=True)
        unit.write_text(text, encoding="utf-8")


def main() -> None:
    root, manifest, depfile = map(Path, sys.argv[1:])
    status = git(root, "status", "--porcelain", "-z", "--no-renames", "--untracked-files=all")
    edited = {root / entry[len("XY "):] for entry in status.split("\0")}
    # A commit changes this file. The units must then become those of a fresh clone again.
    reflog = root / git(root, "rev-parse", "--git-path", "logs/HEAD").strip()
    read = {reflog} if reflog.is_file() else set()
    for line in manifest.read_text(encoding="utf-8").splitlines():
        unit, *sources = map(Path, line.split("\t"))
        apart = []
        if sources[0].suffix == unit.suffix:
            second = sources.pop(0)
            apart = [source for source in sources if source in edited]
            write_unit(root, second, apart)
        write_unit(root, unit, [source for source in sources if source not in apart])
        read.update(sources, *(headers(root, source) for source in sources))
    target, *paths = (str(path).replace(" ", "\\ ")
                      for path in [depfile.with_suffix(".stamp"), *sorted(read)])
    depfile.write_text(f"{target}: {' '.join(paths)}\n", encoding="utf-8")
    depfile.with_suffix(".stamp").touch()


if __name__ == "__main__":
    main()
