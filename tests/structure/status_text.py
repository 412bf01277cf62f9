"""Checks that only one decoder reads the message of a node's or a task's status.

No product code may search such a message, or compare it with a constant. The code that schedules
and evicts may not compare any message with anything. Like error_text.py, the rule follows a message
into a variable of the same function.
"""
import re
from collections.abc import Iterator

from error_text import COMMENT, DEFINITION_END, NOT_PRODUCT, readings
from tree import Tree, Violation

DECODER = "model/released_sentences.cc"
DECIDES = re.compile(r"manager/(dispatcher|liveness|orchestrator|scheduler|store)/|"
                     r"manager/control/rebalance|model/node_conditions|worker/tasks/(hang|host)_")
STATUS_MESSAGE = r"status(?:\(\))?(?:\.|->)message\b(?:\(\))?"
ANY_MESSAGE = r"message\b(?:\(\))?"
OWNER = r"[\w.()>*-]*"
WHY = "decide by a type from model/node_conditions.h or model/task_conditions.h"


def lines_that_read(definition: str, decides: bool) -> list[int]:
    """Returns the lines that read a message, counted from 0."""
    code = COMMENT.sub(lambda found: found[1] or "", definition)
    message = ANY_MESSAGE if decides else STATUS_MESSAGE
    if not re.search(message, code):
        return []
    copy = rf"\b(?:auto|string|string_view)&? (\w+)(?: =|[({{])\s*{OWNER}{message}[)}}]?;"
    names = [message, *(rf"\b{name}\b" for name in re.findall(copy, code))]
    text = f"(?:{'|'.join(names)})"
    pattern = readings(text).pattern
    if decides:
        pattern += rf"|{text}\s*(?:[!=]=|\[)|[!=]=\s*{OWNER}{text}(?![.(-])"
    return sorted({code.count("\n", 0, found.start()) for found in re.finditer(pattern, code)})


def check(tree: Tree) -> Iterator[Violation]:
    for path in tree.cpp():
        if NOT_PRODUCT.match(path) or path == DECODER:
            continue
        decides = bool(DECIDES.match(path))
        line = 1
        for definition in tree.text(path).split(DEFINITION_END):
            for offset in lines_that_read(definition, decides) if "message" in definition else ():
                yield Violation(path, line + offset, "reads the text of a status message", WHY)
            line += definition.count("\n") + 1
