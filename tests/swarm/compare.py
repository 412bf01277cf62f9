"""Compares the facts of one run on Shoal with those of one or more runs on Swarm."""
import json
import re
from collections.abc import Callable
from dataclasses import dataclass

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
        slots = [run[index].get("slots") for run in swarm_runs]
        if shoal.get("slots") == RESTLESS or all(each == RESTLESS for each in slots):
            yield Difference(scenario.name, index + 1, step.title, "slots", slots, shoal["slots"])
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
                yield Difference(scenario.name, index + 1, step.title, key, values, value)


@dataclass
class Rule:
    """Accepts a difference if each regular expression matches its whole field, and `test` holds."""
    key: str
    swarm: str = ".*"
    shoal: str = ".*"
    step: str = ".*"
    scenario: str = ".*"
    test: Callable = lambda swarm, shoal: True

    def accepts(self, difference):
        return all(re.fullmatch(pattern, text) for pattern, text in (
            (self.key, difference.key), (self.shoal, text_of(difference.shoal)),
            (self.step, difference.step), (self.scenario, difference.scenario))) and \
            any(re.fullmatch(self.swarm, text_of(value)) and self.test(value, difference.shoal)
                for value in difference.swarm)
