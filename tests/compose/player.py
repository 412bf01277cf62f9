"""Takes a project through its steps on one engine, and records the facts after each step.

A fact's key is "SERVICE: FACT", or "command".
"""
import json
import os
import time
from collections import defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait

from engines import Engine, Event
from generator import Project, Step, exits
from probes import MARK, Container, port_of, survey
from search import INTERRUPTED

SETTLE_SECONDS = 90
# A project is at rest once no container has started or exited for this long.
QUIET_SECONDS, QUIET_SECONDS_AFTER_FAULT = 2, 8
# A cluster may lag by this much. It is more than any warm-up, and less than a rare check's period.
LAG_SECONDS = 30


def event_facts(step: Step, events: list[Event]) -> dict:
    def times(key: str, action: str) -> list[float]:
        return [each.time for each in events if (each.service, each.action) == (key, action)]

    facts: dict = {}
    for key, service in step.model["services"].items():
        codes = [each.exit_code for each in events if (each.service, each.action) == (key, "die")]
        starts = times(key, "start")
        facts[f"{key}: started"] = bool(starts)
        if exits(service):
            facts[f"{key}: completed runs"] = codes.count("0")
        elif step.action == "stop":
            facts[f"{key}: exit codes"] = sorted(codes)
        for peer, dependency in service.get("depends_on", {}).items():
            if step.action == "stop":
                first, then = times(key, "die"), times(peer, "die")
            else:
                completes = dependency["condition"] == "service_completed_successfully"
                first, then = times(peer, "die" if completes else "start"), starts
            facts[f"{key}: out of order with {peer}"] = \
                bool(first and then) and min(then) < min(first)
    return facts


class Player:
    def __init__(self, engine: Engine, project: Project) -> None:
        self.engine, self.project = engine, project
        self.events = engine.events[project.name]
        self.recording: list[dict] = []

    def play(self, is_final: Callable[[list[dict]], bool]) -> list[dict]:
        """A step is observed again, for up to LAG_SECONDS, until is_final(recording) holds."""
        try:
            for step in self.project.steps:
                self._play_step(step, is_final)
                if self.recording[-1]["facts"]["command"] == "fails":
                    break
        finally:
            self.engine.compose(self.project.name, "down")
        return self.recording

    def _play_step(self, step: Step, is_final: Callable[[list[dict]], bool]) -> None:
        first_event = len(self.events)
        with ThreadPoolExecutor(1) as pool:
            acting = pool.submit(self._act, step)
            outages = self._watch_ports(step, lambda: bool(wait([acting], 2).done))
        code, output = acting.result()
        self.recording.append({"output": output})
        end = time.monotonic() + LAG_SECONDS
        while True:
            is_last = time.monotonic() > end
            self.recording[-1]["facts"] = {
                "command": "fails" if code else "succeeds", **outages, **self._observe(step),
                **event_facts(step, self.events[first_event:])}
            if is_last or is_final(self.recording):
                break
            self._pause(LAG_SECONDS / 3)
        if step is self.project.steps[0]:
            self._order("", MARK)
        if step.action == "sicken":
            self.recording[-1]["revived"] = self._heal(step.target)

    def _heal(self, key: str) -> list[str]:
        """Makes a service healthy again, and returns the services that this had to start."""
        first_event = len(self.events)
        bystanders = {each.service for each in self._running()} - {key}
        self._order(key, "rm -f $state/sick")
        self._wait(lambda: {each.health for each in self._running(key)} <= {"healthy"})
        if not self._running(key):
            self.engine.compose(self.project.name, "up")
        self._settle(QUIET_SECONDS)
        started = {each.service for each in self.events[first_event:] if each.action == "start"}
        return sorted(started - bystanders)

    def _act(self, step: Step) -> tuple[int, str]:
        if step.action == "crash":
            self._order(step.target, f"exit {step.detail}")
        elif step.action == "sicken":
            self._order(step.target, "touch $state/sick")
            self._wait(lambda: not any(each.health == "healthy" and
                                       os.path.exists(each.state / "sick")
                                       for each in self._running(step.target)))
        else:
            self._write_files(step)
            done = self.engine.compose(self.project.name, step.action, *step.target.split())
            self._settle(QUIET_SECONDS)
            return done.returncode, done.stdout + done.stderr
        self._settle(QUIET_SECONDS_AFTER_FAULT)
        return 0, ""

    def _write_files(self, step: Step) -> None:
        files = {"compose.yaml": (json.dumps(step.model, indent=1), 0o644, 0), **step.files}
        for name, (text, mode, owner) in files.items():
            path = self.engine.srv / self.project.name / name
            path.parent.mkdir(parents=True, exist_ok=True)
            if not path.exists() or path.read_text() != text:
                path.write_text(text)
                path.chmod(mode)
                os.chown(path, owner, owner)

    def _running(self, key: str = "") -> list[Container]:
        answers = [api.request("GET", f"/containers/{each['Id']}/json")
                   for api, each in self.engine.containers(self.project.name)
                   if key in ("", each["Labels"]["test.service"])]
        return [Container(answer.json()) for answer in answers if answer.status == 200]

    def _order(self, key: str, script: str) -> None:
        for container in self._running(key):
            container.order(script)

    def _pause(self, seconds: float) -> None:
        if INTERRUPTED.wait(seconds):
            raise InterruptedError

    def _wait(self, condition: Callable[[], bool]) -> None:
        """A timeout is no error, because the facts then show what is missing."""
        end = time.monotonic() + SETTLE_SECONDS
        while not condition() and time.monotonic() < end:
            self._pause(2)

    def _settle(self, quiet: float) -> None:
        def is_quiet() -> bool:
            return not self.events or time.time() - self.events[-1].time > quiet

        self._pause(quiet)
        self._wait(lambda: is_quiet() and all(map(Container.is_ready, self._running())) and
                   is_quiet())

    def _watch_ports(self, step: Step, is_over: Callable[[], bool]) -> dict:
        """Finds the servers that listen for a long time before a client gets their answer."""
        ports = {key: port_of(service) for key, service in step.model["services"].items()
                 if port_of(service)}
        since: dict[str, float] = {}
        late = set()
        while not is_over():
            for key, port in ports.items():
                now = time.monotonic()
                if self.engine.get("127.0.0.1", port):
                    if now - since.pop(key, now) > LAG_SECONDS:
                        late.add(key)
                elif key not in since and self._has_just_started(key) and \
                        any(map(Container.is_ready, self._running(key))):
                    since[key] = now
        return {f"{key}: kept from clients": key in late for key in ports}

    def _has_just_started(self, key: str) -> bool:
        return any((each.service, each.action) == (key, "start") and
                   time.time() - each.time < LAG_SECONDS for each in self.events)

    def _observe(self, step: Step) -> dict:
        running = self._running()
        seen = defaultdict(set)
        for container in running:
            for line in container.order(survey(step.model, container.service)).splitlines():
                fact, _, value = line.partition("=")
                seen[f"{container.service}: {fact}"].add(value)
        facts: dict = {key: " | ".join(sorted(values)) for key, values in seen.items()}
        for key, service in step.model["services"].items():
            facts[f"{key}: running"] = sum(each.service == key for each in running)
            if port := port_of(service):
                facts[f"{key}: port on loopback"] = self.engine.get("127.0.0.1", port)
                facts[f"{key}: port on the host"] = self.engine.get(self.engine.address, port)
        if step.action == "stop" or step is self.project.steps[0]:
            facts |= self._command_facts(list(step.model["services"]))
        return facts

    def _command_facts(self, keys: list[str]) -> dict:
        def output(*words: str) -> str:
            return self.engine.compose(self.project.name, *words).stdout

        rows = list(map(json.loads, output("ps", "-a", "--format", "json").splitlines()))
        logs = output("logs")
        facts: dict = {f"{keys[0]}: exec": output("exec", "-T", keys[0], "sh", "-c", "id; pwd")}
        for key in keys:
            facts[f"{key}: ps"] = sorted(row["State"] for row in rows if row["Service"] == key)
            facts[f"{key}: logs"] = f"{key} has started" in logs
        return facts
