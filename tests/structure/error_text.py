"""Checks that no product code searches, compares or cuts up an error's message.

Code tells errors apart by class and reason (base/types/error_reason.h). The rule also follows a
message into a variable of the same function, but not into another function's parameter.
"""
import re

from tree import Violation

# The functions that may read the text, and the sender that offers nothing else.
EDGES = {
    "with_grpc_reason": "gRPC",
    "is_loss": "gRPC",
    "connection_error": "gRPC",
    "error_of": "gRPC",
    "start_error": "runc",
    "blames_command": "runc",
    "failed_outside_container": "containerd and runc",
    "host_shortage": "containerd and runc",
    "Registries::skopeo": "skopeo",
    "check_here_documents": "buildah",
    "explain_newer_syntax": "buildah",
    "says_that_volume_is_missing": "volume plugins",
    "name_docker_login": "none: the reason chooses the error, and only a remedy is reworded",
}
NOT_PRODUCT = re.compile(r"tests/|.*_(test\.cc|fakes\.h|fixture\.h)$")
# The status of a node or a task has a message too, which status_text.py checks.
MESSAGE = r"(?:(?<!status)(?:\.|->)message\b(?!\()|\berror_message\(\))"
COPY = re.compile(
    rf"\b(?:auto|string|string_view)&? (\w+)(?: =|[({{])\s*[\w.()>-]*{MESSAGE}[)}}]?;")
CONSTANT = r'(?:"|k[A-Z])'
COMMENT = re.compile(r'("(?:[^"\\\n]|\\.)*")|//[^\n]*')
# clang-format puts the closing brace of a function or a class in the first column.
DEFINITION_END = "\n}"
NAME = re.compile(r"^(?=\w)[^(\n]*?([\w:]+)\(", re.MULTILINE)
WHY = "give the error a reason where it is made (base/types/error_reason.h), and test the reason"


def readings(text):
    """Returns a pattern for the expressions that look inside `text`, which is a pattern too."""
    return re.compile("|".join([
        rf"{text}\)?\s*\.(?:r?find\w*|starts_with|ends_with|contains|compare|substr(?!\(0,))\(",
        rf"{text}\s*[!=]=\s*{CONSTANT}",
        rf'"\s*[!=]=\s*[\w.()>-]*{text}',
        rf"\b(?:regex_\w+|\w+Match|strstr|search)\(\s*[\w.()>-]*{text}",
    ]))


def lines_that_read(definition):
    """Returns the lines that read a message, counted from 0."""
    code = COMMENT.sub(lambda found: found[1] or "", definition)
    if EDGES.keys() & set(NAME.findall(code)[-1:]):
        return []
    texts = [MESSAGE, *(rf"\b{name}\b" for name in COPY.findall(code))]
    pattern = readings(f"(?:{'|'.join(texts)})")
    return sorted({code.count("\n", 0, found.start()) for found in pattern.finditer(code)})


def check(tree):
    for path in tree.cpp():
        if NOT_PRODUCT.match(path):
            continue
        line = 1
        for definition in tree.text(path).split(DEFINITION_END):
            for offset in lines_that_read(definition) if "message" in definition else ():
                yield Violation(path, line + offset, "reads the text of an error's message", WHY)
            line += definition.count("\n") + 1
