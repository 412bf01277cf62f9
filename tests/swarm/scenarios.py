"""The written scenarios. Each one ends with `docker service logs`.

Swarm updates slots in a random order, and notices a failure only after it may have begun the next
slot. The scenarios therefore keep slots alike, and give failing updates a delay.
"""
from steps import (FOREVER, Scenario, at_once, availability, crash, create, deploy, force,
                   in_stack, node_label, remove, rollback, scale, stack_rm, update)

# The new task exits before it is healthy, and its successor waits for the rest of the scenario.
BROKEN = {"version": 2, "fail": 4, "health": True, "delay": "2s", "restart_delay": FOREVER}
# Swarm may apply the broken spec's restart delay to a task of the restored spec.
ROLLED_BACK = BROKEN | {"restart_delay": "5s"}
MISSING_IMAGE = "127.0.0.1:1/box"
REPAIRED = {"version": 3, "fail": 0, "health": False}
SLOW_START = {"health": True, "warmup": 2}
# facts.py compares whether the client returns before a task that lingers this long has exited.
SLOW_STOP = {"linger": 9, "grace": "20s"}
JOB, GLOBAL_JOB = {"mode": "replicated-job"}, {"mode": "global-job"}
ON_H2 = "node.hostname==h2"
DRAIN, PAUSE, ACTIVE = availability("drain"), availability("pause"), availability("active")
LABEL, UNLABEL = node_label("--label-add=disk=ssd"), node_label("--label-rm=disk")


def port(number):
    return f"--publish=mode=host,published={number},target=80"


CREATE = {
    "defaults": [create(monitor=None, rollback_monitor=None, restart_delay=None, network=None),
                 update(version=2), crash()],
    "spread": [create(replicas=3, placed=True), scale(6, placed=True), scale(3, placed=True)],
    "zero-replicas": [create(replicas=0), update(version=2), scale(1), scale(0), rollback()],
    "global": [create(mode="global"), scale(2), update(version=2), remove()],
    "name-taken": [create(), create(version=2)],
    "missing-service": [update(version=2), scale(2), rollback(), remove()],
    "no-suitable-node": [create(replicas=2, constraint="node.labels.disk==tape"),
                         update("--constraint-rm=node.labels.disk==tape")],
    "global-on-no-node": [create(mode="global", constraint="node.labels.disk==tape"),
                          update("--constraint-rm=node.labels.disk==tape")],
    "too-much-memory": [create("--reserve-memory=4096G"), update("--reserve-memory=8M")],
    "more-replicas-than-places": [create(replicas=4, per_node=1, placed=True),
                                  scale(3, placed=True)],
    "host-port": [create(port(8001), replicas=4, network=None, endpoint="dnsrr", placed=True),
                  scale(3), update(version=2, placed=True)],
    "allocated-host-port": [create("--publish=mode=host,target=80", mode="global", network=None,
                                   endpoint="dnsrr")],
    "missing-bind-source": [create("--mount=type=bind,src=/missing,dst=/m", attempts=1)],
    "missing-command": [create("--entrypoint=/missing", attempts=1)],
    "missing-image": [create(), update(f"--image={MISSING_IMAGE}", restart_delay=FOREVER,
                                       monitor="10s"), rollback()],
    "remove-slow-stop": [create(replicas=2, **SLOW_STOP), remove()],
    "remove-and-create": [create(replicas=2), at_once(remove(), create(version=2))],
}

UPDATE = {
    "stop-first": [create(replicas=3), update(version=2), force()],
    "start-first": [create(replicas=2, order="start-first", **SLOW_START), update(version=2)],
    "two-at-a-time": [create(replicas=4, parallelism=2, delay="3s"), update(version=2)],
    "all-at-once": [create(replicas=3, parallelism=0), update("--image=box:2")],
    "stop-first-slow-stop": [create(**SLOW_STOP), update(version=2)],
    "start-first-slow-stop": [create(order="start-first", **SLOW_STOP), update(version=2)],
    "killed-after-grace": [create(linger=60, grace="2s"), update(version=2, linger=0)],
    "global-slow-stop": [create(mode="global", linger=5), update(version=2, linger=0)],
    "global-slow-start": [create(mode="global", **SLOW_START), update(version=2)],
    "global-start-first": [create(mode="global", order="start-first", parallelism=2), force()],
    "no-change": [create(), update(), update("--label-add=a=b"), update(parallelism=2),
                  rollback()],
    "status-after-scale": [create(), update(version=2), scale(2), update("--label-add=a=b")],
    "container-label": [create(), update("--container-label-add=a=b"), update(restart_delay="2s"),
                        update("--limit-memory=64M")],
    "update-and-scale": [create(replicas=2), update(version=2, replicas=3),
                         update(version=3, replicas=1)],
    "scale-down-slow-stop": [create(replicas=2, **SLOW_STOP), scale(1)],
    "change-host-port": [create(port(8002), network=None, endpoint="dnsrr"),
                         update("--publish-add=mode=host,published=8003,target=81")],
    "update-during-update": [create(replicas=3, delay=FOREVER), update(version=2),
                             update(version=3, delay="0s")],
    "revert-during-update": [create(replicas=3, delay=FOREVER), update(version=2),
                             update(version=1)],
    "scale-during-update": [create(replicas=3, delay=FOREVER), update(version=2), scale(4)],
    "remove-during-update": [create(replicas=2, delay=FOREVER), update(version=2), remove()],
    "history-limit": [create(monitor="1s"), *(update(version=n) for n in range(2, 8))],
    "start-first-host-port": [
        create(port(8004), network=None, endpoint="dnsrr", constraint=ON_H2, order="start-first"),
        update(version=2)],
    "start-first-one-place": [create(per_node=1, constraint=ON_H2, order="start-first"),
                              update(version=2)],
    "update-with-pending-replica": [create(replicas=2, per_node=1, constraint=ON_H2),
                                    update(version=2)],
}

PLACEMENT = {
    "placement-still-met": [create(replicas=3), update(constraint="node.platform.os==linux"),
                            update("--placement-pref-add=spread=node.labels.zone"),
                            update(per_node=2), rollback()],
    "constraint-excludes-node": [create(replicas=3), update(constraint="node.hostname!=h2"),
                                 update("--constraint-rm=node.hostname!=h2")],
    "constraint-pins-tasks": [create(replicas=3), update(constraint=ON_H2, placed=True)],
    "global-constraint": [create(mode="global"), update(constraint="node.role==worker"),
                          rollback()],
    "lower-maximum-per-node": [create(replicas=2, constraint=ON_H2), update(per_node=1)],
    "crash-after-placement": [create(), update(constraint="node.platform.os==linux"), crash()],
}

FAILURE = {
    "pause-and-repair": [create(replicas=3), update(**BROKEN), update(**REPAIRED)],
    "pause-and-roll-back": [create(replicas=3), update(**BROKEN), rollback()],
    "pause-and-scale": [create(replicas=3), update(**BROKEN), scale(4)],
    "pause-start-first": [create(replicas=2, order="start-first"), update(**BROKEN), rollback()],
    "pause-global": [create(mode="global"), update(**BROKEN), rollback()],
    "continue": [create(replicas=2, on_failure="continue"), update(**BROKEN)],
    "failure-ratio": [create(replicas=4, ratio=0.3), update(**BROKEN)],
    "automatic-rollback": [create(replicas=2, on_failure="rollback"), update(**ROLLED_BACK),
                           rollback()],
    "automatic-rollback-start-first": [
        create(replicas=2, on_failure="rollback", order="start-first"), update(**ROLLED_BACK)],
    "automatic-rollback-global": [create(mode="global", on_failure="rollback"),
                                  update(**ROLLED_BACK)],
    "exit-while-monitored": [create(monitor="10s", restart_delay=FOREVER),
                             update(version=2, work=2)],
    "exit-in-first-batch": [create(replicas=3, monitor="20s", restart_delay=FOREVER),
                            update(version=2, work=12)],
    "exit-after-monitoring": [create(monitor="1s", restart_delay=FOREVER),
                              update(version=2), crash("USR1")],
    "rollback-twice": [create(replicas=2), rollback(), update(version=2), rollback(), rollback()],
    "rollback-settings": [create(replicas=3, rollback_parallelism=0, rollback_order="start-first"),
                          update(version=2), rollback()],
    "rollback-of-scale": [create(), scale(3), rollback()],
    "rollback-during-update": [create(replicas=3, delay=FOREVER), update(version=2), rollback()],
    "rollback-fails": [create(fail=4, health=True, restart_delay=FOREVER),
                       update(**REPAIRED), rollback()],
    "update-with-rollback-flag": [create(), update(version=2), rollback("update", "--rollback")],
}

RESTART = {
    "restart-any": [create(replicas=2, restart_delay="3s"), crash(), crash("USR1"), crash("USR2")],
    "restart-on-failure": [create(replicas=2, restart="on-failure"), crash("USR1"), crash("USR2"),
                           force()],
    "restart-none": [create(replicas=2, restart="none"), crash(), scale(3), update(version=2)],
    "restart-global": [create(mode="global"), crash(), crash("USR2", all_tasks=True)],
    "restart-none-global": [create(mode="global", restart="none"), crash(),
                            update("--label-add=a=b"), force()],
    "restart-waits": [create(restart_delay=FOREVER), crash(), update(version=2)],
    "scale-down-while-waiting": [create(replicas=2, restart_delay=FOREVER), crash(), scale(1)],
    "attempts": [create(attempts=1), crash(), crash(), force(), crash()],
    "attempts-after-scale": [create(attempts=1), crash(), update("--label-add=a=b"), crash()],
    "attempts-in-window": [create(attempts=1, window="1s", restart_delay="2s"), crash(), crash()],
    "always-failing": [create(fail=4, health=True, attempts=6), update(**REPAIRED)],
    "always-failing-global": [create(mode="global", fail=4, health=True, attempts=1)],
    "unhealthy": [create("--health-cmd=false", "--health-interval=1s", "--health-retries=1",
                         restart_delay=FOREVER)],
}

JOBS = {
    "job": [create(**JOB), force(), update(version=2), update("--label-add=a=b")],
    "job-concurrency": [create("--max-concurrent=2", replicas=4, work=1, **JOB)],
    "job-scale": [create(replicas=2, **JOB), scale(3), scale(1)],
    "job-fails": [create(fail=4, attempts=2, **JOB), update(version=2, fail=0)],
    "job-fails-after-update": [create(replicas=2, **JOB), update(version=2, fail=4, attempts=1)],
    "job-without-restart": [create(fail=4, restart="none", **JOB)],
    "job-rollback": [create(**JOB), update(version=2), rollback()],
    "job-updated-while-running": [create("--detach", work=3600, **JOB), update(version=2, work=0)],
    "job-crash": [create("--detach", work=3600, **JOB), crash(), crash("USR2")],
    "job-with-update-settings": [create(parallelism=2, **JOB)],
    "global-job": [create(**GLOBAL_JOB), force(), remove()],
    "global-job-constraint": [create(constraint=ON_H2, **GLOBAL_JOB),
                              update(f"--constraint-rm={ON_H2}")],
    "global-job-fails": [create(fail=4, attempts=1, **GLOBAL_JOB)],
}

OVERLAY = {"overlay": True, "endpoint": "dnsrr"}
STACKS = {
    "redeploy": [deploy(replicas=2), deploy(replicas=2), deploy(replicas=2, version=2),
                 in_stack(rollback()), stack_rm()],
    "redeploy-after-changes": [deploy(), in_stack(scale(2)), in_stack(force()), deploy()],
    "redeploy-job": [deploy(**JOB), deploy(**JOB)],
    "redeploy-global-job": [deploy(**GLOBAL_JOB), deploy(**GLOBAL_JOB)],
    "redeploy-other-mode": [deploy(), deploy(mode="global")],
    "redeploy-broken-twice": [deploy(on_failure="rollback"),
                              deploy(on_failure="rollback", **ROLLED_BACK),
                              deploy(on_failure="rollback", **ROLLED_BACK)],
    "redeploy-paused": [deploy(replicas=3), deploy(replicas=3, **BROKEN), deploy(replicas=3)],
    "prune": [deploy(others={"old": {}}), deploy(), deploy("--prune")],
    "stack-overlay": [deploy(replicas=2, **OVERLAY), deploy(replicas=2, version=2, **OVERLAY),
                      stack_rm()],
    "stack-rm-waits": [deploy(**SLOW_STOP), stack_rm("--detach=false")],
    "stack-rm-and-redeploy": [deploy(replicas=2), at_once(stack_rm(), deploy(replicas=2))],
    "stack-rm-and-redeploy-overlay": [deploy(**SLOW_STOP, **OVERLAY),
                                      at_once(stack_rm(), deploy(version=2, **OVERLAY))],
}

NODES = {
    "drain": [create(replicas=3), DRAIN, ACTIVE, force()],
    "drain-slow-stop": [create(replicas=3, linger=4), DRAIN, ACTIVE],
    "drain-start-first": [create(replicas=3, order="start-first", **SLOW_START), DRAIN, ACTIVE],
    "drain-global": [create(mode="global"), DRAIN, update(version=2), ACTIVE],
    "drain-only-node": [create(constraint=ON_H2), DRAIN, ACTIVE],
    "drain-one-per-node": [create(replicas=3, per_node=1), DRAIN, ACTIVE],
    "drain-restart-none": [create(replicas=3, restart="none"), DRAIN, ACTIVE],
    "drain-restart-none-global": [create(mode="global", restart="none"), DRAIN, ACTIVE],
    "drain-restart-delay": [create(replicas=3, restart_delay=FOREVER), DRAIN, ACTIVE],
    "drain-after-attempts": [create(constraint=ON_H2, attempts=1), crash(), DRAIN, ACTIVE],
    "drain-running-job": [create("--detach", replicas=3, work=3600, **JOB), DRAIN, ACTIVE],
    "drain-global-job": [DRAIN, create(**GLOBAL_JOB), ACTIVE],
    "drain-finished-global-job": [create(**GLOBAL_JOB), DRAIN, ACTIVE],
    "pause-node": [create(replicas=3), PAUSE, update(version=2), ACTIVE],
    "pause-node-global": [create(mode="global"), PAUSE, update(version=2), ACTIVE],
    "pause-node-create-global": [PAUSE, create(mode="global"), ACTIVE],
    "pause-node-crash-global": [create(mode="global"), PAUSE, crash(all_tasks=True), ACTIVE],
    "pause-only-node": [create(constraint=ON_H2), PAUSE, crash(), ACTIVE],
    "node-label": [create(constraint="node.labels.disk==ssd"), LABEL, UNLABEL],
    "node-label-global": [create(mode="global", constraint="node.labels.disk==ssd"), LABEL,
                          UNLABEL],
}

WRITTEN = [Scenario(name, steps)
           for group in (CREATE, UPDATE, PLACEMENT, FAILURE, RESTART, JOBS, STACKS, NODES)
           for name, steps in group.items()]
