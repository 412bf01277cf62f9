"""Checks the table of codes against docs/troubleshooting.md and against the sources.

Programs match on the codes, so a rename must not go unnoticed.
"""
import re
from collections.abc import Iterator

from tree import Tree, Violation

PAGE = "docs/troubleshooting.md"
TABLE = "base/types/codes.h"
ROW = re.compile(r'X\((k\w+), "([a-z0-9-]+)"')
LISTED = re.compile(r"`([a-z][a-z0-9]*(?:-[a-z0-9]+)+)`")
SEARCHED = re.compile(r"\bcode(\(\)|\.name\(\))?\.(starts_with|ends_with|r?find|substr)\(")
# These files use a code's name for something else: a condition of `wait`, and a subscriber.
NAMESAKES = {("api/docker/streams/wait.cc", "not-running"),
             ("worker/assembly/routing_mesh.cc", "routing-mesh")}
WHY = "programs match on health codes, so each is listed and none changes"
TYPED = f"a code is a row of {TABLE}, which also has its category and severity"


def check(tree: Tree) -> Iterator[Violation]:
    if PAGE not in tree.files or TABLE not in tree.files:
        return
    listed = {code: number for number, line in enumerate(tree.lines(PAGE), 1)
              if line.startswith("|") for code in LISTED.findall(line.split("|")[1])}
    rows = {row[2]: (row[1], number) for number, line in enumerate(tree.lines(TABLE), 1)
            if (row := ROW.search(line))}
    used: set[str] = set()
    for path in tree.cpp():
        if path == TABLE or path.startswith("tests/") or path.endswith(("_test.cc", "fixture.h")):
            continue
        text = tree.text(path)
        used.update(re.findall(r"\bCode::(k\w+)", text))
        for found in re.finditer(r'"([a-z0-9-]+)"', text):
            if found[1] in rows and (path, found[1]) not in NAMESAKES:
                yield Violation(path, text.count("\n", 0, found.end()) + 1,
                                f"has the code {found[1]} as a bare string", TYPED)
        for found in SEARCHED.finditer(text):
            yield Violation(path, text.count("\n", 0, found.end()) + 1,
                            "searches the text of a code", TYPED)
    for code, (name, number) in rows.items():
        if code not in listed:
            yield Violation(TABLE, number, f"the health code {code} is not in {PAGE}", WHY)
        if name not in used:
            yield Violation(TABLE, number, f"nothing raises the health code {code}", WHY)
    for code in sorted(listed.keys() - rows.keys()):
        yield Violation(PAGE, listed[code], f"the health code {code} is not in {TABLE}", WHY)
