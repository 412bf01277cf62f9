"""The accepted differences from Swarm. docs/reference/docker-differences.md has the same table.

A difference belongs here only if Shoal's result is better for the user. Each rule should pin what
Shoal shows, so that it does not also accept a later fault.
"""
import re
from dataclasses import dataclass

from compare import Rule


@dataclass
class Entry:
    swarm: str
    shoal: str
    why: str
    rules: list
    racy: bool = False  # Swarm does not show this behavior in every run.

    def row(self):
        return f"| {self.swarm} | {self.shoal} | {self.why} |"


def task(path):
    return rf"task\[.*\]\.{path}"


def without_bare_updates(events):
    return [event for event in events if not re.fullmatch(r"swarm update name=\S+", event)]


def only_fewer_bare_updates(swarm, shoal):
    return isinstance(swarm, list) and isinstance(shoal, list) and len(shoal) < len(swarm) and \
        without_bare_updates(swarm) == without_bare_updates(shoal)


def same_after_rpc_prefix(swarm, shoal):
    lines = [re.sub(r"rpc error: code = \w+ desc = ", "", line) for line in swarm]
    return len(lines) == len(shoal) and all(map(str.startswith, shoal, lines))


ENTRIES = [
    Entry("Errors begin with `rpc error: code = ... desc =`.",
          "They have only the message, which may end with a remedy.",
          "The prefix names an internal protocol and hides the cause.",
          [Rule(r"client( \d)? stderr", ".*rpc error.*", test=same_after_rpc_prefix)]),
    Entry("The error of a pending task names the kind of obstacle.",
          "It names the constraint, port or amount, and a remedy.",
          "The user does not have to search the spec for the cause.",
          [Rule(task(r"Status\.Err"), r'\["no suitable node \(.*',
                r'\["no suitable node \(.*\): .*')]),
    Entry("A service gets additional `update` events for the manager's own writes.",
          "One change gives one event.",
          "A proxy that watches events reloads once.",
          [Rule(r"(\w+: )?service events", test=only_fewer_bare_updates)]),
]


def entry_for(difference):
    return next((entry for entry in ENTRIES
                 if any(rule.accepts(difference) for rule in entry.rules)), None)
