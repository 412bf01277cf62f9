"""Reads deploy/common/verbs.txt, the table of verbs that deploy/lab follows too."""
import re

from failure import Failure
from tools import SOURCE

TABLE = SOURCE / "deploy/common/verbs.txt"
ENTRY = re.compile(r"(both|lab |vm  ) (?:([a-z|]+)|  (--[a-z-]+))")


def usage() -> str:
    return "".join(f"  {line[5:]}\n" for line in TABLE.read_text().splitlines()
                   if line.startswith(("both", "vm")))


def refuse_what_only_the_lab_does(verb: str, arguments: list[str]) -> None:
    verbs: list[str] = []
    for found in filter(None, map(ENTRY.match, TABLE.read_text().splitlines())):
        verbs = found[2].split("|") if found[2] else verbs
        if found[1] == "lab " and verb in verbs and (found[2] or found[3] in arguments):
            raise Failure(f'only deploy/lab can do "{verb}{" " + found[3] if found[3] else ""}"')
