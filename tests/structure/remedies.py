"""Checks that tests/remedies.md lists every remedy that deletes, forces or opens something.

A row is | remedy | `phrase`, ... | `file`, ... | `Suite.Test`, ... |. RISKY finds such advice in
the product's string literals and in the manual. Each finding needs a row that names its file, and
has its words as a phrase. Advice to remove a flag or an option is not risky.
"""
import re

import named_tests
from tree import Violation

PAGE = "tests/remedies.md"
# These describe commands, tests, internals or Shoal's own actions, and give no advice.
NOT_ADVICE = re.compile("|".join([
    r"tests/", r".*_(test\.cc|fakes\.h|fixture\.h)$", r"cli/commands/",
    r"node/(state_tool/inspect|process/options)\.",
    r"docs/(adr/|internals/|protocol/|reference/|TESTING|ARCHITECTURE)",
    r"model/settings/\w+_table\.cc",
    r"vxlan/(netlink/xfrm|plan/explain|filter/elements)",
    r"worker/(kernel/docker_forward|service/ingress/gate_routes)",
]))
IMPERATIVE = r"(?:^|(?<=[:;,.|] )|(?<=\bor )|(?<=\bthen )|(?<=, and ))"
THINGS = (r"(?:files?|directory|state|\w+\.key|containers?|volumes?|images?|networks?|endpoints"
          r"|nodes?|managers?|services?|route|rule|obstacle)\b")
RISKY = re.compile("|".join([
    r"(?:shoal|swarm) leave\b(?: --force)?", r"--force(?!-rm)(?:-new-cluster)?", r"force remove",
    r"shoal (?:\w+ )?(?:rm|rmi|prune|restore)\b(?: --force)?", r"shoald --cleanup",
    r"shoal raft yield", r"shoal-state reset-manager", r"shoal\.release=", r"move without its data",
    r"\brm -[rf]+", r"(?<=`)mv\b", r"backup, or remove", r"remove it, then",
    IMPERATIVE + r"(?:delete|erase|wipe|empty (?:its|the))\b",
    IMPERATIVE + r"remove (?:[\w']+ ){0,3}?" + THINGS,
    IMPERATIVE + r"(?:allow\b(?! more time| [\d,]{5})|admit\b|open (?=the port|these|them|\d))",
    r"-j ACCEPT", r"ufw (?:\w+ )?allow", r"firewall-cmd", r"nft (?:add|insert) rule",
    r"to insecure-registries", r"ip_forward=1", r"usermod",
    r"if the connection should be allowed",
]), re.IGNORECASE)
# Adjacent literals are one message. Comments and characters match only so that they are skipped.
LITERAL = r'"(?:[^"\\\n]|\\.)*"'
TOKENS = re.compile(rf"//[^\n]*|'(?:[^'\\\n]|\\.)'|({LITERAL}(?:\s*{LITERAL})*)")
PARAGRAPH = re.compile(r"^\|.*|(?:^[^|\n].*\n?)+", re.MULTILINE)
QUOTED = re.compile(r"`([^`]+)`")


def passages(tree, path):
    """Yields the offset and the text of each message, paragraph or table row."""
    text = tree.text(path)
    if path.endswith(".md"):
        for found in PARAGRAPH.finditer(text):
            yield found.start(), " ".join(found[0].split())
        return
    for found in TOKENS.finditer(text):
        if found[1] and " " in found[1]:
            yield found.start(), re.sub(r'"\s*"', "", found[1][1:-1])


def findings(tree):
    """Yields the file, the line and the lower-case words of each risky remedy."""
    for path in tree.files:
        is_manual = path == "README.md" or path.startswith("docs/") and path.endswith(".md")
        if NOT_ADVICE.match(path) or not (is_manual or path.endswith((".cc", ".h"))):
            continue
        for offset, passage in passages(tree, path):
            for found in RISKY.finditer(passage):
                yield path, tree.text(path).count("\n", 0, offset) + 1, found[0].lower().strip()


def check(tree):
    if PAGE not in tree.files:
        if "tests/structure/remedies.py" in tree.files:
            yield Violation(PAGE, 1, "missing", "if the table has moved, update remedies.py")
        return
    known = named_tests.existing(tree)
    found = list(findings(tree))
    listed = set()
    for number, line in enumerate(tree.lines(PAGE), 1):
        cells = named_tests.CELLS.split(line)[1:-1]
        if len(cells) != 4 or not QUOTED.search(cells[1]):
            continue
        phrases, files, tests = (QUOTED.findall(cell) for cell in cells[1:])
        for path in files:
            here = {each for each in found if each[0] == path and each[2] in phrases}
            listed |= here
            if not here:
                yield Violation(PAGE, number, f"{path} does not have this remedy",
                                "remove the file from the row, or update the row's phrases")
        for test in tests:
            if test not in known:
                yield Violation(PAGE, number, f"no test {test}",
                                "name the test that follows the remedy now")
        if not tests and not cells[3].strip().startswith("None: "):
            yield Violation(PAGE, number, "a remedy without a test",
                            'name a test that follows it, or write "None: " and the reason')
    for path, line, phrase in sorted(set(found) - listed):
        yield Violation(path, line, f"the remedy `{phrase}` is not in {PAGE}",
                        "advice that deletes, forces or opens something needs a test that follows "
                        "it literally")
