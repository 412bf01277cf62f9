"""The settings that a generated service may have. Every mount is below /mnt or /run/secrets."""
from dataclasses import dataclass
from random import Random
from typing import Any

HOST_NAME = "host.docker.internal"


@dataclass
class Draft:
    """A project during its generation. `key` and `port` belong to the current service."""
    random: Random
    model: dict
    files: dict
    key: str = ""
    port: int = 0

    @property
    def service(self) -> dict:
        return self.model["services"][self.key]

    @property
    def environment(self) -> dict:
        return self.service["environment"]

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def pick(self, *choices: Any) -> Any:
        return self.random.choice(choices)

    def append(self, setting: str, item: Any) -> None:
        self.service.setdefault(setting, []).append(item)

    def file(self, name: str) -> str:
        """Adds a file to the project, and returns its path."""
        text = self.pick(*[f"FILE={name}\n"] * 5, "")
        self.files[f"{self.key}/{name}"] = (text, self.pick(0o644, 0o600, 0o755), self.pick(0, 33))
        return f"./{self.key}/{name}"


def publish(draft: Draft) -> None:
    if "networks" in draft.service and "scale" not in draft.service:
        draft.append("ports", f"{draft.pick('', '', '0.0.0.0:', '127.0.0.1:')}{draft.port}:80")


def own_name(draft: Draft) -> None:
    service = draft.service
    if "networks" not in service:
        return
    kind = draft.pick("alias", "hostname", "container_name")
    if kind == "alias" or "scale" in service:
        draft.pick(*service["networks"].values())["aliases"] = [f"{draft.key}.shop.test"]
    else:
        service[kind] = f"{kind[:4]}-{draft.port}"


def listen_on_name(draft: Draft) -> None:
    if len(draft.service.get("networks", ())) == 1 and "scale" not in draft.service:
        draft.environment["LISTEN"] = draft.service.get("hostname", draft.key)


def use_host(draft: Draft) -> None:
    draft.append("extra_hosts", f"{HOST_NAME}:host-gateway")


def volume(draft: Draft) -> None:
    name = draft.pick(draft.key, "shared")
    draft.model.setdefault("volumes", {})[name] = {}
    draft.append("volumes", f"{name}:/mnt/filled{draft.pick('', '', ':ro')}")


def scratch_space(draft: Draft) -> None:
    draft.append(*draft.pick(("volumes", "/mnt/anonymous"), ("tmpfs", "/mnt/memory"),
                             ("tmpfs", "/mnt/memory:mode=770,uid=33,exec"),
                             ("volumes", "./created:/mnt/created")))


def bind(draft: Draft) -> None:
    path = draft.file("site/page")
    source = draft.pick(path, path, path.removesuffix("/page"))
    draft.append("volumes", f"{source}:/mnt/bound{draft.pick('', ':ro', ':ro')}")


def secret_or_config(draft: Draft) -> None:
    section = draft.pick("secrets", "configs")
    name = f"{draft.key}-{len(draft.service.get(section, ()))}"
    source = draft.pick("file", "file", "environment" if section == "secrets" else "content")
    if source == "file":
        value = draft.file(f"{section}-{name}")
    else:
        draft.files[".env"] = ("TOKEN='a $ecret {{.Node.ID}}'\n", 0o600, 0)
        value = "TOKEN" if source == "environment" else "token=${TOKEN}"
    draft.model.setdefault(section, {})[name] = {source: value}
    use = {"source": name, **draft.pick({}, {}, {}, {"uid": "33", "gid": "33", "mode": 0o440})}
    if section == "configs" or draft.chance(0.3):
        use["target"] = f"/mnt/{section}-{name}"
    draft.append(section, use)


def variables(draft: Draft) -> None:
    draft.environment.update(draft.pick({"FROM_IMAGE": None}, {"FROM_IMAGE": ""},
                                        {"ODD": "a=b $$HOME {{.Task.ID}} 'é'"}))
    if draft.chance(0.4):
        draft.append("env_file", draft.file("env"))


def command(draft: Draft) -> None:
    draft.service.update(draft.pick(
        {"command": "one 'two words' {{three}}"}, {"command": []}, {"entrypoint": ["/app.sh"]},
        {"entrypoint": [], "command": ["/app.sh", "alone"]}))


def process(draft: Draft) -> None:
    draft.service.update(draft.pick(
        {"init": True}, {"working_dir": "/new/place"}, {"group_add": ["44"]}, {"tty": True},
        {"cap_drop": ["ALL"], "cap_add": ["CHOWN"]}, {"ulimits": {"nofile": 512}},
        {"shm_size": "8m"}, {"security_opt": ["no-new-privileges"]}))


def user(draft: Draft) -> None:
    draft.service["user"] = draft.pick("web", "33:44", "1000")


def stopping(draft: Draft) -> None:
    settings, linger = draft.pick(({}, "2"), ({"stop_signal": "SIGHUP"}, "0"),
                                  ({"stop_grace_period": "1500ms"}, "60"))
    draft.service.update(settings)
    draft.environment["LINGER"] = linger


TRAITS = ((publish, 0.6), (own_name, 0.4), (listen_on_name, 0.15), (use_host, 0.2), (volume, 0.3),
          (scratch_space, 0.2), (bind, 0.25), (secret_or_config, 0.3), (secret_or_config, 0.2),
          (variables, 0.3), (command, 0.25), (process, 0.4), (user, 0.25), (stopping, 0.3))
