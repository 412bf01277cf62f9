"""The operations that scenarios consist of.

Services are described by options, such as `replicas=3` or `order="start-first"`, which become flags
of `docker service` or fields of a stack file. In a command, @name stands for the scenario's name
and @dir for its directory.
"""
import hashlib
import json
from dataclasses import asdict, dataclass, field

# option: (flag, path in a stack file)
OPTIONS = {
    "mode": ("--mode", "deploy.mode"),
    "replicas": ("--replicas", "deploy.replicas"),
    "per_node": ("--replicas-max-per-node", "deploy.placement.max_replicas_per_node"),
    "order": ("--update-order", "deploy.update_config.order"),
    "parallelism": ("--update-parallelism", "deploy.update_config.parallelism"),
    "delay": ("--update-delay", "deploy.update_config.delay"),
    "monitor": ("--update-monitor", "deploy.update_config.monitor"),
    "on_failure": ("--update-failure-action", "deploy.update_config.failure_action"),
    "ratio": ("--update-max-failure-ratio", "deploy.update_config.max_failure_ratio"),
    "rollback_order": ("--rollback-order", "deploy.rollback_config.order"),
    "rollback_parallelism": ("--rollback-parallelism", "deploy.rollback_config.parallelism"),
    "rollback_delay": ("--rollback-delay", "deploy.rollback_config.delay"),
    "rollback_monitor": ("--rollback-monitor", "deploy.rollback_config.monitor"),
    "restart": ("--restart-condition", "deploy.restart_policy.condition"),
    "restart_delay": ("--restart-delay", "deploy.restart_policy.delay"),
    "attempts": ("--restart-max-attempts", "deploy.restart_policy.max_attempts"),
    "window": ("--restart-window", "deploy.restart_policy.window"),
    "grace": ("--stop-grace-period", "stop_grace_period"),
    "endpoint": ("--endpoint-mode", "deploy.endpoint_mode"),
}
# These options are environment variables of task.sh. `version` only tells tasks apart.
VARIABLES = ("version", "warmup", "linger", "work", "fail")
# The health check of `health=True`. Swarm 26.1 ignores the start interval, so it equals the other.
HEALTH = {"interval": "3s", "start_period": "1h", "start_interval": "3s"}
PROBE = "test -e /tmp/ready"
# A delay that no scenario outlasts. It turns a passing state into one that can be compared.
FOREVER = "1h"


@dataclass
class Step:
    title: str
    commands: list = field(default_factory=list)  # Each is a list of the client's arguments.
    stack_file: dict | None = None
    signal: str = ""       # The step sends this signal to one running task, or to all.
    all_tasks: bool = False
    node: str = ""         # The step affects the tasks that happen to be on this node.
    shared: bool = False   # The step changes a node, so it affects all scenarios of a batch.
    placed: bool = False   # The scheduler has no choice, so the nodes of tasks are compared.


@dataclass
class Scenario:
    name: str
    steps: list

    def __post_init__(self):
        self.steps = [*self.steps, Step("logs", [["service", "logs", "--no-trunc", self.main()]])]

    def main(self):
        return "@name_app" if any(step.stack_file for step in self.steps) else "@name"

    def schedule(self):
        """Scenarios with equal schedules can run on one cluster at the same time."""
        return tuple(step.title for step in self.steps if step.shared)

    def fingerprint(self):
        """Changes when a recording of this scenario becomes outdated."""
        return hashlib.sha256(json.dumps(asdict(self)).encode()).hexdigest()[:12]


def _title(verb, words, options):
    return " ".join([verb, *words, *(f"{key}={value}" for key, value in options.items())])


def _flags(options, suffix):
    flags = []
    for key, value in options.items():
        if key in VARIABLES:
            flags.append(f"--env{suffix}={key.upper()}={value}")
        elif key == "constraint":
            flags.append(f"--constraint{suffix}={value}")
        elif key == "health" and not value:
            flags.append("--no-healthcheck")
        elif key == "health":
            flags += [f"--health-{name.replace('_', '-')}={setting}"
                      for name, setting in {"cmd": PROBE, **HEALTH}.items()]
        else:
            flags.append(f"{OPTIONS[key][0]}={value}")
    return flags


def _with_defaults(options):
    """Short periods keep the run short. An option that is None keeps Docker's default."""
    defaults = {"version": 1, "restart_delay": "1s"}
    if options.get("mode", "").endswith("-job"):
        defaults["work"] = 0
    else:
        defaults |= {"monitor": "2s", "rollback_monitor": "2s"}
    return {key: value for key, value in (defaults | options).items() if value is not None}


def create(*flags, network="host", placed=False, **options):
    """The network `host` is the default because its tasks are the cheapest to start."""
    return Step(_title("create", flags, options), [[
        "service", "create", "--quiet", "--no-resolve-image", "--name=@name",
        *([f"--network={network}"] if network else []), "--env=TASK={{.Task.ID}}",
        "--mount=type=bind,src=@dir,dst=/scenario", *_flags(_with_defaults(options), ""), *flags,
        "box:1", "sh", "/task.sh"]], placed=placed)


def update(*flags, node="", placed=False, **options):
    return Step(_title("update", flags, options), [[
        "service", "update", "--quiet", "--no-resolve-image", *_flags(options, "-add"), *flags,
        "@name"]], node=node, placed=placed)


def force():
    return update("--force")


def scale(replicas, placed=False):
    return Step(f"scale {replicas}", [["service", "scale", f"@name={replicas}"]], placed=placed)


def rollback(*command):
    return Step("rollback", [["service", *(command or ["rollback"]), "--quiet", "@name"]])


def remove():
    return Step("remove", [["service", "rm", "@name"]])


def crash(how="KILL", all_tasks=False):
    """`how` is KILL, USR1 for the exit code 3, or USR2 for the exit code 0."""
    return Step(f"crash {'all' if all_tasks else 'one'} {how}", signal=how, all_tasks=all_tasks)


def availability(value, node="h2"):
    return Step(f"{value} {node}", [["node", "update", f"--availability={value}", node]],
                node=node, shared=True)


def node_label(flag, node="h2"):
    return Step(f"label {flag} {node}", [["node", "update", flag, node]], node=node, shared=True)


def _stack_service(options, overlay):
    service = {"image": "box:1", "command": ["sh", "/task.sh"], "volumes": ["@dir:/scenario"],
               "environment": {"TASK": "{{.Task.ID}}"}}
    if not overlay:
        service["networks"] = ["host"]
    for key, value in _with_defaults(options).items():
        if key in VARIABLES:
            service["environment"][key.upper()] = str(value)
        elif key == "health":
            service["healthcheck"] = {"test": PROBE, **HEALTH} if value else {"disable": True}
        else:
            path, value = ("deploy.placement.constraints", [value]) if key == "constraint" else \
                (OPTIONS[key][1], value)
            *parents, last = path.split(".")
            place = service
            for parent in parents:
                place = place.setdefault(parent, {})
            place[last] = value
    return service


def deploy(*flags, others=None, overlay=False, **options):
    """Deploys a stack with the service `app`. `others` maps more services to their options."""
    services = {"app": options, **(others or {})}
    file = {"version": "3.12",
            "services": {name: _stack_service(own, overlay) for name, own in services.items()}}
    if not overlay:
        file["networks"] = {"host": {"external": True}}
    return Step(_title("deploy", [*flags, *(others or {})], options), [[
        "stack", "deploy", "--quiet", "--detach=false", "--resolve-image=never",
        "--compose-file=@dir/stack.json", *flags, "@name"]], stack_file=file)


def in_stack(step):
    """Applies a step of `docker service` to the stack's service `app`."""
    step.commands = [[word.replace("@name", "@name_app") for word in command]
                     for command in step.commands]
    return step


def stack_rm(*flags):
    return Step(_title("stack rm", flags, {}), [["stack", "rm", *flags, "@name"]])


def at_once(first, second):
    """Runs the second step's command as soon as the first one's has returned."""
    return Step(f"{first.title}, then {second.title}", first.commands + second.commands,
                second.stack_file)
