"""Compares two recordings of a project, and knows which differences Shoal may report instead."""
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from generator import Project, Step

ABSENT = "<absent>"
TMPFS = "/mnt/memory"


@dataclass
class Difference:
    steps: list[Step]  # up to the one that shows it
    service: str
    fact: str
    docker: Any
    shoal: Any
    restarted: bool  # Shoal has started the service again since the first step.

    @property
    def step(self) -> Step:
        return self.steps[-1]

    @property
    def subject(self) -> str:
        """Returns the service that the fact is about."""
        return self.fact.partition(" of ")[2] or self.service

    @property
    def settings(self) -> dict:
        return self.step.model["services"].get(self.subject, {})

    def __str__(self) -> str:
        return f"step {len(self.steps)} ({self.step}): {self.service}: {self.fact}: " \
            f"Docker {self.docker!r}, Shoal {self.shoal!r}"


def was_restarted(service: str, recording: list[dict]) -> bool:
    """Whether the service started again between the first step's facts and the last step's."""
    return any(one["facts"].get(f"{service}: started") for one in recording[1:]) or \
        any(service in one.get("revived", ()) for one in recording[:-1])


def differences(project: Project, docker: list[dict], shoal: list[dict]) -> Iterator[Difference]:
    """If a service runs on only one side, the facts from inside it are left out."""
    for number, (theirs, ours) in enumerate(zip(docker, shoal), 1):
        sides = theirs["facts"], ours["facts"]
        for key in sorted({*sides[0], *sides[1]}):
            service, _, fact = key.rpartition(": ")
            values = [side.get(key, ABSENT) for side in sides]
            # runc gives a tmpfs the mode of its mount point, which exists from the second start on.
            if fact == f"mode {TMPFS}" and key in sides[0]:
                values[0] = docker[0]["facts"][key]
            # Where Compose keeps no order, any order is right.
            if fact.startswith("out of order") and values[0] is True:
                continue
            if values[0] != values[1] and not any(
                    key not in side and side.get(f"{service}: running") == 0 for side in sides):
                yield Difference(project.steps[:number], service, fact, *values,
                                 was_restarted(service, shoal[:number]))


def has_lost_its_layer(each: Difference) -> bool:
    """The container was restarted, and only the file that it had written is missing."""
    return each.fact.startswith("layer ") and each.restarted and \
        each.shoal in re.sub(r"by-\w+ ?", "", each.docker).split(" | ")


def is_server(each: Difference) -> bool:
    """Only a server gets a cluster's defaults. Ports stay closed on internal networks."""
    model = each.step.model
    publishes = "ports" in each.settings and not all(
        model["networks"][name].get("internal") for name in each.settings["networks"])
    return publishes or any(each.subject in other.get("depends_on", ())
                            for other in model["services"].values())


def is_restarted_without_policy(each: Difference) -> bool:
    if not is_server(each):
        return False
    crash = f"crash {each.subject} 3"
    if str(each.step) == crash:
        return not each.docker
    return each.fact == "started" and not each.shoal and crash in map(str, each.steps[-2:])


def is_stopped_as_unhealthy(each: Difference) -> bool:
    if str(each.step) != f"sicken {each.subject}" or not is_server(each):
        return False
    return each.fact == "started" or (each.settings.get("restart") == "no" and not each.shoal)


def is_replaced_for_a_file(each: Difference) -> bool:
    return each.step.detail == "file" and each.fact == "started" and bool(each.shoal)


def has_lost_its_tmpfs(each: Difference) -> bool:
    """The restart is a fact of its own."""
    return each.fact == f"files {TMPFS}" and each.restarted and not each.shoal


def file_of(each: Difference) -> dict:
    """Returns the settings of the secret or config that the fact is about."""
    for section in ("secrets", "configs"):
        for use in each.settings.get(section, ()):
            if each.fact.endswith(" " + use.get("target", f"/run/secrets/{use['source']}")):
                return use | each.step.model[section][use["source"]]
    return {}


def has_own_mode(each: Difference) -> bool:
    return {"file", "mode"} <= set(file_of(each)) and \
        (each.shoal == "440 33:33" or "Permission denied" in f"{each.docker}{each.shoal}")


def keeps_its_owner(each: Difference) -> bool:
    """Compose gives an inline file with a uid to the container's user."""
    settings = file_of(each)
    return "uid" in settings and "file" not in settings and "user" in each.settings and \
        (each.shoal == "440 33:33" or "Permission denied" in str(each.shoal))


# A deployment replaces these containers, which Compose leaves alone or only restarts.
REPLACED = r"update +service SERVICE: .*(secret|config|edited|restart after)s?\b"
# Each pair is a difference that may remain, and the line with which the plan must have named it.
REPORTS: list[tuple[Callable[[Difference], object], str]] = [
    (has_lost_its_layer, REPLACED),
    (is_stopped_as_unhealthy, "healthcheck: an unhealthy task is stopped.*SERVICE"),
    (is_replaced_for_a_file, REPLACED),
    (has_own_mode, "(secrets|configs): uid, gid and mode apply.*SERVICE"),
    (keeps_its_owner, "(secrets|configs): uid and gid apply even if .*SERVICE"),
    (lambda each: each.fact.startswith("writable ") and file_of(each) and not each.shoal,
     "(secrets|configs): they are read-only.*SERVICE"),
    (lambda each: each.fact == "host", "host-gateway is the node of each task.*SERVICE")]
# A plan mentions only the keys that the file has. Each triple is a difference, the keys that the
# service must lack, and the words with which the manual states that default.
DEFAULTS: list[tuple[Callable[[Difference], object], tuple[str, ...], str]] = [
    (is_restarted_without_policy, ("restart", "restart_policy"),
     "| Without `restart` | A task is restarted after a failure."),
    (lambda each: each.fact.startswith("addresses ") and each.shoal == "1", ("endpoint_mode",),
     "Aliases of one virtual IP")]


def is_stated_default(difference: Difference) -> bool:
    settings = difference.settings | difference.settings.get("deploy", {})
    return any(applies(difference) and not any(settings.get(key) for key in keys)
               for applies, keys, _ in DEFAULTS)


def is_reported(difference: Difference, shoal: list[dict]) -> bool:
    output = "".join(step["output"] for step in shoal[:len(difference.steps)])
    return any(applies(difference) and
               re.search(pattern.replace("SERVICE", rf"\b{difference.subject}\b"), output)
               for applies, pattern in REPORTS)


def unreported(project: Project, docker: list[dict], shoal: list[dict]) -> list[Difference]:
    return [each for each in differences(project, docker, shoal)
            if not is_reported(each, shoal) and not is_stated_default(each)
            and not has_lost_its_tmpfs(each)]
