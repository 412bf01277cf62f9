"""Reads Shoal's advice as a hurried operator does, who takes the first remedy that is printed."""
import re

# Each pattern has at most one group, which is the remedy's argument.
REMEDIES = {
    "command": r"`((?:shoal|docker) (?!service (?:ps|logs)|volume ls|status|deploy|project)[^`]+)`",
    "project": r"`shoal deploy -p (\w+)`",
    "move": r"deploy from the node that has the data",
    "prune": r"deploy with --prune",
    "activate": r"activate it\b|[Bb]ring the node back(?! and)",
    "constrain": r"node\.hostname==(\w+) to|change the constraint|change the service or the node",
    "wait": r"see --wait-timeout",
}
WITHOUT_DATA = r"without (?:(?:its|the|their)(?: local)? data|it)\b"
# first_remedy() reads neither a deployment's progress nor a remedy that gives up the data.
IGNORED = re.compile(rf"^  \w+  .*|{WITHOUT_DATA}.*", re.MULTILINE)
EMPTY_WITH_YES = "with --yes, the deployment starts a service without its data"
USE_COPY = r"`(shoal service use-copy \w+ (h\d))`"


def empty_start_remedy(text):
    """Returns the command that is said to start the service without its data, or None."""
    match = re.search(rf"{WITHOUT_DATA} with `([^`]+)`", text)
    return match and match[1]


def other_copy_remedy(text):
    """Returns the command that is said to start from another copy and that copy's host, or None."""
    match = re.search(rf"to start from the \w+ copy on node h\d, run {USE_COPY}", text)
    return match and match.groups()


def first_remedy(text, holder=None):
    """Returns the kind, the argument and the host that the advice names, or None.

    Of the copies that are offered, the operator takes only the one on the host `holder`.
    """
    text = IGNORED.sub("", text)
    if holder:
        text = re.sub(USE_COPY, lambda match: match[0] if match[2] == holder else "", text)
    found = [(kind == "wait", match.start(), kind, match) for kind, pattern in REMEDIES.items()
             if (match := re.search(pattern, text))]
    if not found:
        return None
    _, start, kind, match = min(found)
    there = re.search(r"on (h\d)\b[^\n`]*(?: there with `[^`]+`|`[^`]+` on this node)",
                      text[text.rfind("\n", 0, start) + 1:].splitlines()[0])
    return kind, match[1] if match.groups() else None, there and there[1]
