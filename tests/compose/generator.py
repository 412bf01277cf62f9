"""Generates a small Compose project from a seed, and the steps of its life.

Under Compose, no outcome may depend on a race. For example, a service exits for lack of its
dependency only if that dependency must be healthy, or if a restart policy tries again.
"""
import copy
import hashlib
import random
from dataclasses import dataclass

from traits import TRAITS, Draft

KEYS = ("db", "cache", "api_v2", "web")
# Projects whose seeds differ by a multiple of this number publish the same ports.
PORT_BLOCKS = 1000
POLICIES = (None, None, "no", "always", "unless-stopped", "unless-stopped", "on-failure",
            "on-failure:20")


@dataclass
class Step:
    action: str  # up, stop, start, restart, crash or sicken
    target: str  # a service, or "" for all
    detail: str  # the kind of an edit, or the exit code of a crash
    model: dict  # the Compose file
    files: dict  # (text, mode, owner) by path

    def __str__(self) -> str:
        return " ".join(filter(None, (self.action, self.target, self.detail)))


@dataclass
class Project:
    name: str
    steps: list[Step]

    def fingerprint(self) -> str:
        return hashlib.sha256(repr(self).encode()).hexdigest()[:12]


def exits(service: dict) -> bool:
    return "EXIT" in service["environment"]


def add_health_check(draft: Draft) -> None:
    own = [draft.key] if draft.chance(0.3) and "network_mode" not in draft.service else []
    draft.service["healthcheck"] = {
        "test": ["CMD", "/app.sh", "check", *own],
        **draft.pick({"interval": "5s", "retries": 3, "start_period": "1m"}, {"interval": "1m"},
                     {"interval": "1h", "start_period": "2m", "start_interval": "2s"})}


def add_dependency(draft: Draft, key: str, is_last: bool) -> None:
    service, other = draft.service, draft.model["services"][key]
    condition = "service_started"
    if exits(other) and draft.chance(0.8):
        condition = "service_completed_successfully"
    elif "start_period" in other.get("healthcheck", {}) and draft.chance(0.7):
        condition = "service_healthy"
    service.setdefault("depends_on", {})[key] = {
        "condition": condition, "restart": not exits(other) and draft.chance(0.25)}
    if exits(other) or not set(service.get("networks", ())) & set(other.get("networks", ())):
        return
    retries = is_last and service.get("restart", "no") != "no"
    variable = "NEEDS" if condition == "service_healthy" or retries else "AWAITS"
    draft.environment[variable] = f"{draft.environment.get(variable, '')} {key}".strip()
    if draft.chance(0.2):
        service.setdefault("links", []).append(f"{key}:linked-{key}")


def add_service(draft: Draft, is_last: bool) -> None:
    earlier = list(draft.model["services"])
    service = draft.model["services"][draft.key] = {
        "image": draft.pick("app:1", "app:1", "app:1", "app:volume"), "pull_policy": "never",
        "labels": {"test.project": draft.model["name"], "test.service": draft.key},
        "environment": {"NAME": draft.key, "WARMUP": draft.pick("0", "0", "2", "8")}}
    if draft.chance(0.08):
        service["network_mode"] = "host"
        draft.environment["PORT"] = str(draft.port)
    else:
        names = list(draft.model["networks"])
        service["networks"] = {name: {} for name in draft.pick(names, names[:1], names[-1:])}
    if earlier and draft.chance(0.3):
        draft.environment.update(EXIT="0", WARMUP="1")
        policy = draft.pick(None, "no", "on-failure")
    else:
        policy = draft.pick(*POLICIES)
        if draft.chance(0.55):
            add_health_check(draft)
        if "networks" in service and draft.chance(0.15):
            service["scale"] = 2
    if policy:
        service["restart"] = policy
    for key in earlier:
        if draft.chance(0.6):
            add_dependency(draft, key, is_last)
    for trait, probability in TRAITS:
        if draft.chance(probability):
            trait(draft)


def edit(draft: Draft) -> str:
    """Changes the service or one of its files, and returns the kind of the change."""
    service = draft.service
    files = [path for path in draft.files if path.startswith(draft.key + "/")]
    kinds = ["variable", "label"] + ["image"] * (service["image"] == "app:1") + \
        ["file"] * 2 * bool(files) + ["scale"] * 2 * ("scale" in service)
    kind = draft.pick(*kinds)
    if kind == "variable":
        draft.environment["RELEASE"] = "2"
    elif kind == "label":
        service["labels"]["edited"] = "yes"
    elif kind == "image":
        service["image"] = "app:2"
    elif kind == "scale":
        service["scale"] = draft.pick(1, 3)
    else:
        path = draft.pick(*files)
        text, mode, owner = draft.files[path]
        draft.files[path] = (text + "EDITED=yes\n", mode, owner)
    return kind


def life(draft: Draft) -> list[Step]:
    """Each episode ends with all servers running, so that a difference does not spread."""
    services = draft.model["services"]
    servers = [key for key, service in services.items() if not exits(service)]
    steps = []

    def add(action: str, target: str = "", detail: str = "") -> None:
        steps.append(Step(action, target, detail, copy.deepcopy(draft.model), dict(draft.files)))

    add("up")
    episodes = ["edit", "crash", "stop", draft.pick("restart", "sicken")]
    draft.random.shuffle(episodes)
    for episode in episodes:
        draft.key = draft.pick(*servers)
        checked = [key for key in servers if "retries" in services[key].get("healthcheck", {})]
        if episode == "edit":
            add("up", draft.key, edit(draft))
        elif episode == "crash":
            add("crash", draft.key, draft.pick("3", "3", "0"))
            add("up")
        elif episode == "stop":
            add("stop", draft.pick("", draft.key))
            add(draft.pick("start", "up"))
        elif episode == "sicken" and checked:
            add("sicken", draft.pick(*checked))
        else:
            add("restart", draft.key)
    return steps


def generate(seed: int) -> Project:
    draft = Draft(random.Random(seed), {"services": {}}, {})
    draft.model["name"] = f"seed{seed}" + draft.pick(
        "", "", "", "_shop", "-with-a-name-as-long-as-those-that-a-pipeline-gives-a-branch")
    draft.model["networks"] = draft.pick(
        {"default": {}}, {"default": {}}, {"default": {}, "back": {"internal": draft.chance(0.5)}})
    keys = KEYS[:draft.pick(2, 3, 3, 4)]
    for index, key in enumerate(keys):
        draft.key, draft.port = key, 10000 + seed % PORT_BLOCKS * len(KEYS) + index
        add_service(draft, key == keys[-1])
    return Project(draft.model["name"], life(draft))
