"""Checks that docs/troubleshooting.md lists exactly the codes of warnings and findings.

Programs match on the codes, so a rename must not go unnoticed.
"""
import re

from tree import Violation

PAGE = "docs/troubleshooting.md"
CODE = r"([a-z][a-z0-9]*(?:-[a-z0-9]+)+)"
# A code is the first member of a warning, an argument of a helper that makes one, or a constant.
# The first item of a JSON array is none of these.
RAISED = re.compile(rf'(?:(?<!Value::array\()\{{\s*|add_each\(out, |Code\[\] = )"{CODE}"')
# A finding's code is the first argument of its builder, which may be chosen first and named `make`.
FOUND = re.compile(rf'(?:_finding|\bmake)\(\s*"{CODE}"')
LISTED = re.compile(f"`{CODE}`")
WHY = "programs match on health codes, so each is listed and none changes"


def check(tree):
    if PAGE not in tree.files:
        return
    listed = {code: number for number, line in enumerate(tree.lines(PAGE), 1)
              if line.startswith("|") for code in LISTED.findall(line.split("|")[1])}
    raised = set()
    for path in tree.cpp():
        text = tree.text(path)
        if path.startswith("tests/") or path.endswith("_test.cc"):
            continue
        warns = re.search(r"Health(?!check)|health[_.:]|warning_\.|Code\[\]", text)
        for found in [*(RAISED.finditer(text) if warns else ()),
                      *(FOUND.finditer(text) if "_finding" in text else ())]:
            raised.add(found[1])
            if found[1] not in listed:
                yield Violation(path, text.count("\n", 0, found.end()) + 1,
                                f"the health code {found[1]} is not in {PAGE}", WHY)
    for code in sorted(listed.keys() - raised):
        yield Violation(PAGE, listed[code], f"nothing raises the health code {code}", WHY)
