"""Seeded random sequences of operations on one service.

A sequence consists of episodes. Each episode leaves all slots alike, so the arbitrary choices of
one episode, such as the slot at which an update paused, do not change the result of the next one.
Twenty consecutive seeds share one schedule of node changes, so that they can run together.
"""
import random

import steps
from steps import FOREVER, Scenario

BATCH = 20
ANY_LINUX = "node.platform.os==linux"
RESTART_POLICIES = [
    {"restart": "any", "restart_delay": "0s"}, {"restart": "any", "restart_delay": "2s"},
    {"restart": "on-failure"}]
# These policies leave a slot without a running task. In a drain, the scheduler would pick the slot.
LOSING_POLICIES = [{"restart": "none"}, {"attempts": 1}, {"restart_delay": FOREVER}]


def schedule(batch):
    """Returns the node changes of a batch. Even batches have none."""
    if batch % 2 == 0:
        return []
    rng = random.Random(f"batch {batch}")
    node = rng.choice(("h1", "h2", "h3"))
    first = ["drain"] if batch % 4 == 1 else ["pause", "drain"]
    return [steps.availability(value, node) for value in (*first, "active")]


class Sequence:
    """`spec` and `previous` hold the options that the service has now and had before."""

    def __init__(self, seed):
        self.rng = rng = random.Random(seed)
        self.steps, self.versions, self.previous = [], 1, None
        self.changes = schedule(seed // BATCH)
        self.stack = rng.random() < 0.3
        mode, = rng.choices(("replicated", "global", "replicated-job", "global-job"), (6, 2, 1, 1))
        self.job, self.replicated = mode.endswith("-job"), mode.startswith("replicated")
        self.spec = {"mode": mode, "version": 1}
        if self.replicated:
            self.spec["replicas"] = rng.randint(1, 3)
        if not self.job:
            losing = [] if self.changes else LOSING_POLICIES
            self.spec |= self._update_settings() | rng.choice(RESTART_POLICIES + losing)
            self.spec |= rng.choice([{}, {}, {}, {"linger": 2}, {"health": True, "warmup": 1}])

    def generate(self):
        self._create()
        for change in self.changes:
            if self.rng.random() < 0.7:
                self._episode()
            self.steps.append(change)
        for _ in range(1 if self.changes else 3):
            self._episode()
        return self.steps

    def _episode(self):
        episodes = [self._update, self._force, self._rollback, self._same_tasks, self._recreate]
        if self.replicated:
            episodes.append(self._scale)
        episodes += [self._failing_job] if self.job else [self._crash, self._failing_update] * 2
        self.rng.choice(episodes)()

    def _update_settings(self):
        choose = self.rng.choice
        return {"order": choose(("stop-first", "start-first")), "parallelism": choose((1, 1, 2, 0)),
                "rollback_order": choose(("stop-first", "start-first"))}

    def _service_step(self, step):
        self.steps.append(steps.in_stack(step) if self.stack else step)

    def _create(self):
        self.previous = None
        self.steps.append(steps.deploy(**self.spec) if self.stack else steps.create(**self.spec))

    def _change(self, **options):
        self.previous, self.spec = self.spec, self.spec | options
        self.steps.append(steps.deploy(**self.spec) if self.stack else steps.update(**options))

    def _release(self, **options):
        self.versions += 1
        self._change(version=self.versions, **options)

    def _update(self):
        self._release(**({} if self.job or self.rng.random() < 0.5 else self._update_settings()))

    def _force(self):
        self.previous = self.spec
        self._service_step(steps.force())

    def _scale(self):
        replicas = self.rng.choice([n for n in range(1, 5) if n != self.spec["replicas"]])
        self.previous, self.spec = self.spec, self.spec | {"replicas": replicas}
        self._service_step(steps.scale(replicas))

    def _rollback(self):
        if self.previous and self.previous.get("fail"):
            self._update()
        if self.previous:
            self.previous, self.spec = self.spec, self.previous
        self._service_step(steps.rollback())

    def _same_tasks(self):
        """A change that leaves every task valid, or a redeploy without a change."""
        self._change(**self.rng.choice([{}, {"constraint": ANY_LINUX}]))

    def _recreate(self):
        self.steps.append(steps.stack_rm() if self.stack else steps.remove())
        self._create()

    def _crash(self):
        how = self.rng.choice(("KILL", "USR1", "USR2"))
        limited = "attempts" in self.spec
        for _ in range(2 if limited else 1):
            self.steps.append(steps.crash(how, all_tasks=limited or self.rng.random() < 0.3))
        restart = self.spec.get("restart")
        if limited or restart == "none" or (restart == "on-failure" and how == "USR2") or \
                self.spec.get("restart_delay") == FOREVER:
            self.rng.choice((self._update, self._force))()

    def _failing_update(self):
        good = self.spec
        action = self.rng.choice(("pause", "rollback", "continue"))
        self._release(fail=4, health=True, delay="2s", on_failure=action,
                      restart_delay="5s" if action == "rollback" else FOREVER)
        if action == "rollback":
            self.previous, self.spec = None, good
        elif self.rng.random() < 0.5:
            self.previous, self.spec = self.spec, good
            self._service_step(steps.rollback())
        else:
            self._release(fail=0, delay="0s", health=good.get("health", False),
                          restart_delay=good.get("restart_delay", "1s"))

    def _failing_job(self):
        self._release(fail=4, restart_delay=FOREVER)
        self._release(fail=0, restart_delay="1s")


def sequence(seed):
    return Scenario(f"seed-{seed}", Sequence(seed).generate())
