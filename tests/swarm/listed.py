"""The accepted differences from Swarm. differences.md has the same table.

A difference belongs here only if Shoal's result is better for the user. Each rule should pin what
Shoal shows, so that it does not also accept a later fault.
"""
import re
from collections import Counter
from dataclasses import dataclass

from compare import ABSENT, Rule, explanation, text_of
from facts import RESTLESS
from sequences import ANY_LINUX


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


def service(path):
    return rf"(\w+: )?service\[\w+\]\.{path}"


def one_of(*keys):
    return "|".join(keys)


def in_slots(pattern, replacement=""):
    """Returns an edit of the facts `slots` and `slot[...]` that rewrites each slot's outcome."""
    def rewrite(outcome):
        parts = (re.sub(f"^(?:{pattern})$", replacement, part) for part in outcome.split("; "))
        return "; ".join(filter(None, parts))

    def edit(slots):
        if isinstance(slots, list):
            return sorted(set(map(rewrite, slots)))
        counts = Counter()
        for outcome, count in slots.items():
            counts[rewrite(outcome)] += count
        return {outcome: count for outcome, count in counts.items() if outcome}
    return edit


def without_bare_updates(events):
    return [event for event in events if not re.fullmatch(r"swarm update name=\S+", event)]


def same_after_rpc_prefix(swarm, shoal):
    lines = [re.sub(r"rpc error: code = \w+ desc = ", "", line) for line in swarm]
    return len(lines) == len(shoal) and all(map(str.startswith, shoal, lines))


def continues_each(swarm, shoal):
    return ABSENT not in (swarm, shoal) and len(swarm) == len(shoal) and \
        all(ours.startswith(theirs + ": ") for theirs, ours in zip(swarm, shoal))


def listed_tasks(history):
    return max(int(re.match(r"lists (\d+)", each)[1]) for each in history)


SLOTS = r"slots|slot\[.*"
PACE = r"(serving )?slots at a time.*|waited for the update delay"
CLIENT = r"client (exit code|stderr)|after the client returned"
STATUS = one_of(service(r"UpdateStatus\..*"), "service events")
TASKS = one_of(SLOTS, "live tasks.*", service(r"ServiceStatus\..*"))
UPDATE_STATE = "service[old].UpdateStatus.State"
UPDATE_MESSAGE = "service[old].UpdateStatus.Message"
WITH_ATTEMPTS = {"service[old].Spec.TaskTemplate.RestartPolicy.MaxAttempts": "[1-9]"}
IS_GLOBAL = {"service[old].Spec.Mode.Global": "{}"}
IS_JOB = {"service[old].JobStatus.LastExecution": "<(earlier|in this step)>"}
OLD_TASK_OUTLIVES_FAILURE = r'.*"v\S+ running stays; new v\S+ failed, desired shutdown": \d.*'
ON_ALL_NODES = one_of(ABSENT, re.escape(text_of([ANY_LINUX])))
ONLY_RUNNING = r'\{("v\S+ running": \d(, )?)+\}'

UPDATES = [
    Entry("A start-first update waits forever if the old task's host port or place is in the way.",
          "It falls back to stop-first, and its message says so.",
          "The update completes without an operator.",
          [Rule(one_of(CLIENT, STATUS, TASKS), scenario="start-first-(host-port|one-place)", when={
              "client exit code": "0", "live tasks": '{"v2 running": 1}',
              UPDATE_MESSAGE: "update completed; start-first fell back to stop-first .*"})]),
    Entry("A pending replica blocks the update of the others.",
          "The others are updated, and the message names the task that the update waits for.",
          "A fix reaches the running tasks, and the user sees what is missing.",
          [Rule(one_of(TASKS, service(r"UpdateStatus\.Message"), r"task\[old v1 shutdown\].*"),
                scenario="update-with-pending-replica", when={
                    "live tasks": '{"v2 pending, desired running": 1, "v2 running": 1}',
                    UPDATE_MESSAGE: "update in progress; waiting for task .*"})]),
    Entry("Under start-first with the failure action `continue`, a failed replacement stops the "
          "old task, and the update ends as completed.",
          "The old task keeps running. The update waits and says why, or pauses if the restart "
          "policy allows no further attempt.",
          "The service stays up, and the client does not report a broken update as a success.",
          [Rule(one_of(CLIENT, STATUS, TASKS), when={
              "slots": OLD_TASK_OUTLIVES_FAILURE, "live tasks": ONLY_RUNNING,
              UPDATE_STATE: "updating|paused",
              "service[old].Spec.UpdateConfig.FailureAction": "continue"}),
           Rule(one_of(SLOTS, PACE, "service events", r"order\[.*"), when={
               "previous slots": OLD_TASK_OUTLIVES_FAILURE, UPDATE_STATE: ".*completed",
               "service[old].PreviousSpec.UpdateConfig.FailureAction": "continue"})]),
    Entry("A paused start-first update keeps restarting its failed replacement.",
          "The old task is the slot's only task until the update continues.",
          "A version that has failed gets no traffic while the update is paused.",
          [Rule("slots", edit=in_slots(r"new v\S+ ready|v\S+ ready stays"),
                when={"slots": OLD_TASK_OUTLIVES_FAILURE}),
           Rule("live tasks", shoal=ONLY_RUNNING, when={"slots": OLD_TASK_OUTLIVES_FAILURE},
                edit=lambda live: {key: n for key, n in live.items() if "ready" not in key}),
           Rule("live tasks by node", shoal=r'{("h\d": 1(, )?)+}',
                when=IS_GLOBAL | {"slots": OLD_TASK_OUTLIVES_FAILURE}),
           Rule("slots", edit=in_slots(r"v\S+ ready is (now shutdown|gone)"),
                when={"previous slots": OLD_TASK_OUTLIVES_FAILURE})]),
    Entry("An automatic rollback can end with the state `completed`.",
          "It ends with `rollback_completed`.",
          "A script can tell that the new version is not running.",
          [Rule(service(r"UpdateStatus\.State"), "completed", "rollback_completed"),
           Rule(service(r"UpdateStatus\.Message"), "update completed", "rollback completed"),
           Rule("service events", ".*new=completed updatestate.old=rollback_completed.*",
                edit=lambda events: [each for each in events if "new=completed" not in each])],
          racy=True),
    Entry("An update fills slots without a running task at the pace of `--update-parallelism`.",
          "It fills them immediately. The limit applies to slots that serve.",
          "A service that is down recovers sooner.",
          [Rule("slots at a time, with empty ones", r"\d", r"\d",
                test=lambda swarm, shoal: shoal > swarm)]),
    Entry("A task that survives a placement change shows the old placement.",
          "It shows the new placement.",
          "The task's document has the rules that apply to it.",
          [Rule(r"task\[old .*\]\.Spec\.Placement.*")]),
    Entry("A constraint that removes a task of a global service leaves no update status.",
          "The removal is an update, which completes when the task has stopped.",
          "The user sees when the node is free of the service.",
          [Rule(STATUS, scenario="global-constraint", when={UPDATE_STATE: ".*completed"})]),
    Entry("A paused rollback has the message `update paused due to ...`.",
          "The message is `rollback paused due to ...`.",
          "The message names the operation that failed.",
          [Rule(one_of("client stderr", service(r"UpdateStatus\.Message")), step="rollback",
                test=lambda swarm, shoal: text_of(shoal) == text_of(swarm).replace(
                    "update paused due", "rollback paused due"))]),
    Entry("After a node rejects a task, the next one is tried before the restart delay has passed.",
          "The next task is created after the delay.",
          "An image that is pushed during the delay is found, and no attempt is wasted.",
          [Rule("slots", scenario="missing-image",
                edit=in_slots("new v1 rejected, desired ready|v1 rejected is now rejected, .*")),
           Rule(task("DesiredState"), r'\["ready", "shutdown"\]', r'\["shutdown"\]',
                scenario="missing-image")]),
    Entry("A stop-first update stops the old task even if its replacement has no image.",
          "The old task runs until its replacement has its image and its container.",
          "A mistyped image causes no downtime.",
          [Rule(one_of(TASKS, PACE), scenario="missing-image", step="update .*", when={
              "live tasks": '{"v1 running": 1}', UPDATE_STATE: "paused"}),
           Rule(one_of(TASKS, PACE, STATUS), scenario="missing-image", step="rollback", when={
               "slots": '{"v1 running stays": 1}', UPDATE_STATE: "rollback_completed"})]),
    Entry("An update goes on as soon as a new task runs.",
          "It watches its first batch for the monitor period.",
          "A release that crashes after a few seconds costs one batch, and not every replica.",
          [Rule(one_of(TASKS, PACE), scenario="exit-in-first-batch", step="update .*", when={
              "live tasks": '{"v1 running": 2, "v2 ready": 1}', UPDATE_STATE: "paused"})]),
]

NODES = [
    Entry("A drain stops a task before it starts the replacement.",
          "It follows the service's update order.",
          "A start-first service loses no request.",
          [Rule(r"order\[updates start-first, .*", step="drain .*",
                shoal=r'\["new task served, then old task was stopped"\]')]),
    Entry("When a paused node becomes active, its outdated global task is replaced start-first and "
          "without an update status.", "The replacement is an update with the service's settings.",
          "Under stop-first, two tasks never run together, and a failure is noticed.",
          [Rule(STATUS, step="active .*", when=IS_GLOBAL | {UPDATE_STATE: ".*completed",
                                                            "slots": ".*is now shutdown; new.*"}),
           Rule(r"order\[updates stop-first, .*", step="active .*", when=IS_GLOBAL,
                shoal=r'\["old task exited, then new task started"\]')]),
    Entry("A task whose node loses a required label ends as `rejected`.",
          "It ends as `shutdown`.",
          "An orderly stop does not look like a failure.",
          [Rule(SLOTS, step="label .*", edit=in_slots("v1 running is now rejected, .*",
                                                      "v1 running is now shutdown"))]),
]

JOBS = [
    Entry("A global job, or a job with several replicas, can ignore `--restart-max-attempts` and "
          "restart forever.", "Each slot stops after its attempts.",
          "A failing migration does not run without end.",
          [Rule("slots", RESTLESS,
                r'{"new (v.) failed, desired shutdown; new \1 failed, desired shutdown": .}',
                scenario="global-job-fails|job-fails-after-update")]),
    Entry("A drain leaves a job's running task on the node.",
          "The task is stopped, and runs again on another node.",
          "The job completes even if the node is switched off.",
          [Rule(r"slot\[on h2\]", step="drain h2", when=IS_JOB,
                shoal=r'\["v1 running is now shutdown; new v1 running, desired complete"\]')]),
    Entry("A global job skips a node that was drained or paused when the job ran.",
          "It runs there when the node becomes active.",
          "A job that prepares each node reaches every node.",
          [Rule(one_of("slots", service(r"ServiceStatus\.CompletedTasks")), step="active .*",
                when=IS_JOB | {"slots": r'{"new v\S+ complete": 1}'}),
           Rule(service(r"ServiceStatus\.CompletedTasks"), "2", "3",
                when=IS_JOB | {"previous slots": r'{"new v\S+ complete": 1}', "slots": "{}"})]),
    Entry("A new run of a job can start before the previous run's task has been stopped.",
          "The new task starts after the previous task of its slot has exited.",
          "A job with one task, such as a migration, does not overlap its previous run.",
          [Rule(r"order\[updates stop-first, .*", when=IS_JOB,
                shoal=r'\["old task exited, then new task started"\]'),
           # The previous run's task then also outlives the client that waited for the new run.
           Rule("after the client returned", r'\["a task exited"\]', r"\[\]",
                scenario="job-updated-while-running")],
          racy=True),
    Entry("The rollback of a job stays in the state `rollback_started`.",
          "It ends with `rollback_completed`.",
          "A script that waits for the end of the rollback returns.",
          [Rule(STATUS, step="rollback", when=IS_JOB | {UPDATE_STATE: "rollback_completed"})]),
]

HISTORY = [
    Entry("With `--restart-max-attempts N`, a slot lists N + 1 tasks, and not always the newest.",
          "It lists the newest tasks, up to the cluster's task history limit.",
          "The logs of recent failures stay, and the operator's limit holds.",
          [Rule(r"history\[.*", when=WITH_ATTEMPTS,
                shoal=r'\["lists [1-5]"\]'),
           Rule("slots", scenario="always-failing", step="create .*",
                shoal='{"(new v1 failed, desired shutdown(; )?){5}": 1}'),
           Rule("slots", when=WITH_ATTEMPTS, swarm=r".*is gone.*",
                edit=in_slots(r"(v\S+ \w+) is (gone|now shutdown)", r"\1 has ended")),
           Rule("slots", when=WITH_ATTEMPTS, swarm="(?!.*failed).*",
                edit=in_slots(r"new v\S+ failed, desired shutdown"))]),
    Entry("A new run of a job deletes the previous run's tasks, or keeps them without limit.",
          "They stay, up to the task history limit.",
          "The log of a failed migration survives the next run, and old containers do not pile up.",
          [Rule(r"history\[.*", shoal=r'\["lists [1-5]"\]', when=IS_JOB,
                test=lambda swarm, shoal: listed_tasks(shoal) in (5, listed_tasks(swarm) + 1))]),
    Entry("A replaced task that never had a node stays in the history, and makes `service logs` "
          "exit with 1.", "The task is deleted, and `service logs` skips pending tasks.",
          "The logs are complete, and an outdated error does not push real tasks out of the "
          "history.",
          [Rule(SLOTS, edit=in_slots(r"(v\S+) pending is now shutdown", r"\1 pending is gone")),
           Rule("other lines", ".*has not been scheduled.*", r"\[\]"),
           Rule("client exit code", "1", "0", step="logs", when={"other lines": r"\[\]"},
                scenario="no-suitable-node|too-much-memory|update-with-pending-replica")]),
    Entry("Scaling down deletes a slot's last task and leaves its older ones.",
          "It deletes all tasks of the slot.",
          "`service ps` lists only slots that exist, and no container is left behind.",
          [Rule(r"history\[.* 0 new, not in use\]", shoal=r'\["lists 0"\]',
                when={"slots": ".*is gone.*"})]),
]

DOCUMENTS = [
    Entry("Errors begin with `rpc error: code = ... desc =`.",
          "They have only the message, which may end with a remedy.",
          "The prefix names an internal protocol and hides the cause.",
          [Rule(r"client( \d)? stderr", ".*rpc error.*", test=same_after_rpc_prefix)]),
    Entry("The error of a pending task names the kind of obstacle.",
          "It names the constraint, port or amount, and a remedy.",
          "The user does not have to search the spec for the cause.",
          [Rule(task(r"Status\.Err"), r'\["no suitable node \(.*',
                r'\["no suitable node \(.*\): .*')]),
    Entry("The error of a failed task names the exit code or the missing image.",
          "The same text continues with the cause or the next step.",
          "The user sees where to look.",
          [Rule(task(r"Status\.Err"), test=continues_each)]),
    Entry("The error of a command that cannot start names each layer of the runtime.",
          "It has only the cause.", "The cause fits into the column of `service ps`.",
          [Rule(task(r"Status\.Err"), ".*OCI runtime create failed.*",
                r'\["starting container failed: exec: .*: no such file or directory"\]')]),
    Entry("An unhealthy task that exits with 0 when it is stopped ends as `complete`.",
          "It ends as `failed`.", "The failure is visible, and `on-failure` restarts the task.",
          [Rule("slots", scenario="unhealthy",
                shoal='{"new v1 failed, desired shutdown; new v1 ready": 1}')]),
    Entry("`stack deploy` fails right after `stack rm`, because the old network is still listed.",
          "It creates a new network and succeeds.", "A script needs no retry loop.",
          [Rule(".*", scenario="stack-rm-and-redeploy-overlay", step="stack rm, .*",
                when={"client 2 exit code": "0", "live tasks": '{"v2 running": 1}'}),
           Rule("client exit code|other lines", shoal=r"0|\[\]", step="logs",
                scenario="stack-rm-and-redeploy-overlay")]),
    Entry("A service gets additional `update` events for the manager's own writes.",
          "One change gives one event, and each new update state gives one more.",
          "A proxy that watches events reloads less often.",
          [Rule(r"(\w+: )?service events", edit=without_bare_updates,
                test=lambda swarm, shoal: len(shoal) < len(swarm) and shoal != ABSENT)]),
    Entry("A global service's desired count omits nodes whose task has failed, as in `2/2`.",
          "It counts every eligible node, as in `2/3`.",
          "`service ls` shows that a task is missing.",
          [Rule(service(r"ServiceStatus\.DesiredTasks"), "[0-2]", count, when={
              f"service[{age}].Spec.Mode.{mode}": "{}", "active nodes": count,
              f"service[{age}].Spec.TaskTemplate.Placement.Constraints": ON_ALL_NODES})
           for age in ("old", "new") for mode in ("Global", "GlobalJob") for count in "23"]),
    Entry("A task that has ended still shows its addresses.", "It shows none.",
          "The addresses are released, and may belong to another task.",
          [Rule(r"task\[.* (shutdown|failed|complete)\]\.NetworksAttachments\.\d\.Addresses",
                shoal=ABSENT)]),
    Entry("A service on the network `host` has a virtual IP without an address.",
          "It has no virtual IP.",
          "A client that parses each address does not fail on an empty one.",
          [Rule(service(r"Endpoint\.VirtualIPs\.0\.NetworkID"), "<id>", ABSENT,
                when={f"service[{age}].Endpoint.VirtualIPs.0.Addr": ABSENT})
           for age in ("old", "new")]),
    Entry("Documents can omit `Endpoint.Spec.Mode`, a network's default IPAM driver, and the "
          "`JobIteration.Index` of a first run.", "These fields are always present.",
          "A script can read the value in effect without a special case.",
          [Rule(service(r"Endpoint\.Spec"), "{}", ABSENT),
           Rule(service(r"Endpoint\.Spec\.Mode"), ABSENT, "vip|dnsrr"),
           Rule(task(r".*\.Spec\.IPAMOptions\.Driver\.Name"), ABSENT, r'\["default"\]'),
           Rule(r".*\.JobIteration", r"\[?{}\]?", ABSENT),
           Rule(r".*\.JobIteration\.Index", ABSENT, r"\[?0\]?")]),
    Entry("A task lists a host-mode port twice, with no hint of the difference.",
          "An entry that is bound to one address has the field `Address`.",
          "The user sees where the port answers.",
          [Rule(task(r"Status\.PortStatus\.Ports\.\d\.Address"), ABSENT, r'\["::1"\]')]),
]

ENTRIES = UPDATES + NODES + JOBS + HISTORY + DOCUMENTS


def entries_for(difference):
    return explanation(difference, ENTRIES)
