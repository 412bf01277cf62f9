"""The folders of worker/ point one way, and so do those of containers/."""
import graphlib
import re
from collections.abc import Iterator

from tree import Tree, Violation

ROOTS = ("worker", "containers")
# A test may use the fakes of a higher folder.
TEST_CODE = re.compile(r"(_test\.cc|_fakes\.h|_fixture\.h)$")
WHY = "a folder that its own dependencies include cannot be understood or tested without them"


def _folder(path: str) -> str:
    """Returns the folder directly below the root. The root's own files form one more folder."""
    return "/".join(path.split("/")[:-1][:2])


def check(tree: Tree) -> Iterator[Violation]:
    for root in ROOTS:
        # For each folder, it has the first include of each other folder.
        includes: dict[str, dict[str, tuple[str, int]]] = {}
        for path in tree.cpp():
            if not path.startswith(f"{root}/") or TEST_CODE.search(path):
                continue
            for line, _, target in tree.includes(path):
                if target.startswith(f"{root}/") and _folder(target) != _folder(path):
                    includes.setdefault(_folder(path), {}).setdefault(_folder(target), (path, line))
        try:
            graphlib.TopologicalSorter(includes).prepare()
        except graphlib.CycleError as error:
            cycle = error.args[1][::-1]
            path, line = includes[cycle[0]][cycle[1]]
            yield Violation(path, line, f"is part of the cycle {' -> '.join(cycle)}", WHY)
