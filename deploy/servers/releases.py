"""Which releases may run in one cluster: a release and the one before it."""
from __future__ import annotations

import re

from .checkout import SOURCE
from .host import numbers
from .messages import Failure


def release_of(version: str) -> list[int]:
    """The major and minor number. A build between two releases counts as the later one."""
    return [*numbers(version.partition("~")[0]), 0, 0][:2]


def previous_release(release: list[int]) -> list[int]:
    major, minor = release
    if minor:
        return [major, minor - 1]
    listed = map(release_of, re.findall(r"(?m)^## (\d\S*)", changelog()))
    return max((each for each in listed if each < release), default=release)


def changelog() -> str:
    path = SOURCE / "CHANGELOG.md"
    return path.read_text(encoding="utf-8") if path.exists() else ""


def check_step(nodes: dict[str, str], target: str) -> None:
    """Refuses `target` unless it can run beside the nodes, which map their names to versions."""
    previous = previous_release(release_of(target))
    too_old = [f"{name} runs {version}." for name, version in sorted(nodes.items())
               if version and release_of(version) < previous]
    if not too_old:
        return
    step = f"{previous[0]}.{previous[1]}.0"
    commit = re.search(rf"(?m)^## {re.escape(step)}\b.*\s*.*?\b([0-9a-f]{{7,40}})\b", changelog())
    raise Failure("\n".join([
        f"{target} cannot run in one cluster with a release before {step}.", *too_old,
        f"Upgrade every node to {step} first, with the deploy/cluster of that release"
        + (f" (commit {commit[1]})." if commit else "."),
        "Or stop shoald on all nodes, and upgrade them together by hand: see docs/upgrade.md.",
        "If one of these nodes is gone for good, remove it with `shoal node rm`.",
        "No host was changed."]))
