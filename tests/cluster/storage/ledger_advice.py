"""Reads Shoal's advice as a hurried operator does, who takes the first remedy that is printed."""
import re

# Each pattern has at most one group, which is the remedy's argument.
REMEDIES = {
    "command": r"`((?:shoal|docker) (?!service (?:ps|logs)|deploy|project)[^`]+)`",
    "project": r"`shoal deploy -p (\w+)`",
    "move": r"deploy from the node that has the data",
    "prune": r"deploy with --prune",
    "activate": r"activate it\b|[Bb]ring the node back(?! and)",
    "constrain": r"node\.hostname==(\w+) to|change the constraint|change the service or the node",
    "wait": r"see --wait-timeout",
}
# The search reads neither a deployment's progress nor a remedy that says that it loses the data.
IGNORED = re.compile(r"^  \w+  .*|without (?:its|the|their)(?: local)? data.*", re.MULTILINE)


def first_remedy(text):
    """Returns the kind, the argument and the host that the advice names, or None."""
    text = IGNORED.sub("", text)
    found = [(kind == "wait", match.start(), kind, match) for kind, pattern in REMEDIES.items()
             if (match := re.search(pattern, text))]
    if not found:
        return None
    _, start, kind, match = min(found)
    there = re.search(r"on (h\d)\b[^\n`]*(?: there with `[^`]+`|`[^`]+` on this node)",
                      text[text.rfind("\n", 0, start) + 1:].splitlines()[0])
    return kind, match[1] if match.groups() else None, there and there[1]
