"""Compares the facts of one run on Shoal with those of one or more runs on Swarm."""
import json
import re
from collections.abc import Callable
from dataclasses import dataclass, field

from facts import RESTLESS

ABSENT = "<absent>"


@dataclass
class Difference:
    scenario: str
    number: int  # of the step, from 1
    step: str
    key: str
    swarm: list  # each value that Swarm showed
    shoal: object
    context: dict  # all facts of Shoal in this step, and its "previous slots"

    def __str__(self):
        swarm = " or ".join(map(text_of, self.swarm))
        return f"{self.scenario}, step {self.number} ({self.step}): {self.key}\n" \
            f"    Swarm: {swarm}\n    Shoal: {text_of(self.shoal)}"


def text_of(value):
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)


def condition_of(key):
    return key[:key.index("]") + 1] if "]" in key else None


def differences(scenario, swarm_runs, shoal_run):
    """Yields each fact of Shoal that no run on Swarm showed.

    A fact with a condition is compared only with the runs in which something met that condition.
    The facts without a condition, such as `slots` and `live tasks`, say what must exist. If one
    side never comes to rest, only `slots` is compared, and the comparison ends there.
    """
    for index, (step, shoal) in enumerate(zip(scenario.steps, shoal_run, strict=True)):
        context = shoal | {"previous slots": shoal_run[index - 1]["slots"] if index else ""}
        slots = [run[index].get("slots") for run in swarm_runs]
        if shoal.get("slots") == RESTLESS or all(each == RESTLESS for each in slots):
            yield Difference(scenario.name, index + 1, step.title, "slots", slots, shoal["slots"],
                             context)
            return
        runs = [(run[index], set(map(condition_of, run[index]))) for run in swarm_runs]
        own_conditions = set(map(condition_of, shoal))
        for key in sorted(set(shoal).union(*(facts for facts, _ in runs))):
            condition = condition_of(key)
            if condition not in own_conditions:
                continue
            values = []
            for facts, conditions in runs:
                if condition in conditions and facts.get(key, ABSENT) not in values:
                    values.append(facts.get(key, ABSENT))
            value = shoal.get(key, ABSENT)
            if values and value not in values:
                yield Difference(scenario.name, index + 1, step.title, key, values, value, context)


@dataclass
class Rule:
    """Accepts a difference if each regular expression matches its whole field.

    `when` maps keys to regular expressions for other facts of Shoal in the same step. A rule with
    `edit` accepts nothing by itself. It removes a known difference from both values, which must
    then be equal.
    """
    key: str
    swarm: str = ".*"
    shoal: str = ".*"
    step: str = ".*"
    scenario: str = ".*"
    when: dict = field(default_factory=dict)
    test: Callable = lambda swarm, shoal: True
    edit: Callable | None = None

    def applies(self, difference, swarm):
        fields = [(self.key, difference.key), (self.swarm, swarm), (self.shoal, difference.shoal),
                  (self.step, difference.step), (self.scenario, difference.scenario),
                  *((text, difference.context.get(key, ABSENT)) for key, text in self.when.items())]
        return all(re.fullmatch(pattern, text_of(value)) for pattern, value in fields) and \
            self.test(swarm, difference.shoal)


def explanation(difference, entries):
    """Returns the entries whose rules together account for the difference, or an empty list."""
    for swarm in difference.swarm:
        values, used = (swarm, difference.shoal), []
        for entry in entries:
            for rule in entry.rules:
                if not rule.applies(difference, swarm):
                    continue
                if not rule.edit:
                    return [entry]
                edited = tuple(one if isinstance(one, str) else rule.edit(one) for one in values)
                if edited != values:
                    values, used = edited, used + [entry]
                if values[0] == values[1]:
                    return used
    return []
