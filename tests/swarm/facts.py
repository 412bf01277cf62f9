"""Turns a recording into facts that two clusters must agree on.

The facts of a step are a dictionary. They leave out only what is arbitrary: IDs, addresses, the
values of times, which of several equal slots a step picked, and the scheduler's choice among equal
nodes. A key with a condition in brackets, such as `task[failed].Status.Err`, describes all tasks or
slots that meet the condition. Its value is a sorted list of the distinct values that they have.
"""
import json
import re
from collections import Counter, defaultdict
from datetime import datetime

TERMINAL = ("complete", "shutdown", "failed", "rejected", "orphaned", "remove")
TIME = re.compile(r"20\d\d-\d\d-\d\dT[\d:.]+Z")
JOURNAL_RESOLUTION = 0.02
RESTLESS = "never come to rest"
# A client's return and the exit of a task that stops faster than this come in either order.
SLOW_STOP_SECONDS = 8


def seconds_of(nanoseconds):
    return (nanoseconds or 0) / 1e9


def time_of(text):
    return datetime.fromisoformat(text).timestamp()


def variables_of(task):
    return dict(each.split("=", 1) for each in task["Spec"]["ContainerSpec"].get("Env", []))


def version_of(task):
    forced = task["Spec"].get("ForceUpdate")
    return f"v{variables_of(task)['VERSION']}" + (f"+{forced}" if forced else "")


def state_of(task):
    state, desired = task["Status"]["State"], task["DesiredState"]
    return state if state == desired else f"{state}, desired {desired}"


def is_live(task):
    return task["Status"]["State"] not in TERMINAL


def leaves(value, path=""):
    """Yields the path and value of each scalar, list of scalars and empty object. Skips nulls."""
    if isinstance(value, dict) and value:
        for key, member in value.items():
            yield from leaves(member, f"{path}.{key}")
    elif isinstance(value, list) and value and isinstance(value[0], dict):
        if path.endswith("PortStatus.Ports"):  # dockerd builds this list from a map.
            value = sorted(value, key=lambda port: port["TargetPort"])
        for index, member in enumerate(value):
            yield from leaves(member, f"{path}.{index}")
    elif value is not None:
        yield path, value


def most_at_once(intervals):
    return max(sum(begin <= moment < end for begin, end in intervals) for moment, _ in intervals)


class Run:
    """The parts of a recording that span its steps."""

    def __init__(self, recording):
        self.recording = recording
        self.nodes = recording["nodes"]
        self.journal = defaultdict(dict)
        for position, (task, word, time) in enumerate(recording["journal"]):
            # The position orders the entries that the clock cannot tell apart.
            self.journal[task][word] = time + position * 1e-6
        self.tasks = {task["ID"]: task for step in recording["steps"] for task in step["tasks"]}
        self.global_ids = {service["ID"] for step in recording["steps"]
                           for service in step["services"]
                           if {"Global", "GlobalJob"} & set(service["Spec"]["Mode"])}
        self.names = {recording["directory"]: "<directory>", recording["name"]: "<name>",
                      **dict.fromkeys(recording["service_names"], "<service>"),
                      **dict.fromkeys(self.nodes, "<node>"), **dict.fromkeys(self.tasks, "<task>")}

    def plain(self, text):
        for name, placeholder in self.names.items():
            text = text.replace(name, placeholder)
        text = re.sub(r"\btask [0-9a-z]{25}\b", "task <task>", text)  # It may be unlisted by now.
        text = re.sub(r"\b([0-9a-f]{64}|[0-9a-z]{25})\b", "<id>", text)
        return re.sub(r"\b10\.\d+\.\d+\.\d+", "<address>", text)

    def label(self, service_id):
        """Returns "" for the scenario's main service, and "NAME: " for another one."""
        name = self.recording["service_names"][service_id].partition("_")[2]
        return "" if name in ("", "app") else f"{name}: "

    def slot_of(self, task):
        place = task.get("Slot", 0) if task["ServiceID"] not in self.global_ids else \
            self.nodes.get(task.get("NodeID"))
        return self.label(task["ServiceID"]), place


class StepFacts:
    def __init__(self, run, step, before, after):
        self.run, self.step, self.before, self.after = run, step, before, after
        self.values, self.cases = {}, defaultdict(lambda: defaultdict(set))
        self.old = {task["ID"]: task for task in before["tasks"]}
        self.now = {task["ID"]: task for task in after["tasks"]}
        self.new = sorted((task for task in after["tasks"] if task["ID"] not in self.old),
                          key=lambda task: time_of(task["CreatedAt"]))
        self.slots = defaultdict(lambda: ([], []))  # the tasks from before the step, and new ones
        for task in sorted(self.old.values(), key=lambda task: time_of(task["CreatedAt"])):
            self.slots[run.slot_of(task)][0].append(task)
        for task in self.new:
            self.slots[run.slot_of(task)][1].append(task)
        self.spec = next((service["Spec"] for service in after["services"]
                          if not run.label(service["ID"])), None)

    def result(self):
        return self.values | {
            condition + path: sorted(map(json.loads, values), key=str)
            for condition, paths in self.cases.items() for path, values in paths.items()}

    def note(self, condition, value, path=""):
        self.cases[condition][path].add(json.dumps(value))

    def plain(self, path, value):
        """Replaces the arbitrary parts of a value in a document."""
        if isinstance(value, list):
            # The client sorts these lists, or builds them from a map.
            members = [self.plain(path, member) for member in value]
            return sorted(members) if path.endswith(".Env") else members
        if isinstance(value, str) and TIME.fullmatch(value):
            if path.startswith(".NetworksAttachments") or time_of(value) < self.after["begun"]:
                return "<earlier>"
            return "<in this step>" if time_of(value) <= self.after["ended"] else "<future>"
        if isinstance(value, str):
            return "<number>" if path.endswith(".vxlanid_list") else self.run.plain(value)
        allocated = path.endswith(".PublishedPort") and value >= 30000
        arbitrary = allocated or path.endswith((".Version.Index", ".PID"))
        return "<number>" if value and arbitrary else value

    def clients(self):
        for index, client in enumerate(self.after["clients"]):
            key = f"client {index + 1}" if index else "client"
            self.values[f"{key} exit code"] = \
                "keeps waiting" if client["code"] is None else client["code"]
            self.values[f"{key} stderr"] = sorted(self.run.plain(client["stderr"]).splitlines())
            # `service scale` has no --quiet, and its progress lines depend on when it looked.
            lines = self.run.plain(client["stdout"]).splitlines()
            self.values[f"{key} stdout"] = lines[:1] if self.step.title.startswith("scale") else \
                sorted(lines)
        last = self.after["clients"][-1:]
        if last and last[0]["code"] == 0 and "--detach" not in self.step.commands[-1]:
            self.values["after the client returned"] = self._later_than(last[0]["time"])

    def _later_than(self, moment):
        later = set()
        for task_id, task in (self.old | self.now).items():
            variables = variables_of(task)
            for word, time in self.run.journal[task_id].items():
                if not moment < time < self.after["ended"]:
                    continue
                if word == "start":
                    later.add("a task started")
                elif word == "ready" and "WARMUP" in variables:
                    later.add("a task became ready")
                elif word == "exit" and (int(variables.get("LINGER", 0)) >= SLOW_STOP_SECONDS or
                                         "WORK" in variables):
                    later.add("a task exited")
        return sorted(later)

    def services(self):
        versions = {each["ID"]: each["Version"] for each in self.before["services"]}
        self.values["services"] = sorted(
            ("old " if each["ID"] in versions else "new ") + self.run.plain(each["Spec"]["Name"])
            for each in self.after["services"])
        for listed, inspected in zip(self.after["services"], self.after["inspected"]):
            label = self.run.label(listed["ID"])
            values = {path: self.plain(path, value) for path, value in leaves(listed)}
            key = f"{label}service[{'old' if listed['ID'] in versions else 'new'}]"
            self.values |= {key + path: value for path, value in values.items()}
            self.values[f"{key} version changed"] = listed["Version"] != versions.get(listed["ID"])
            # `service inspect` asks for the document with Docker's defaults filled in.
            for path, value in leaves(inspected):
                if path.startswith(".Spec") and values.get(path) != self.plain(path, value):
                    self.values[f"{key} inspected{path}"] = self.plain(path, value)

    def tasks(self):
        """Notes the documents of the tasks that are live, or that the step has changed."""
        for task in self.now.values():
            if not is_live(task) and not self._changed(task):
                continue
            origin = "old" if task["ID"] in self.old else "new"
            if (origin, task["Status"]["State"]) == ("new", "shutdown") and \
                    self._rolled_back_by_itself():
                continue  # The rollback stopped it at an arbitrary point of its start.
            condition = f"{self.run.label(task['ServiceID'])}task[{origin} {version_of(task)} " \
                f"{task['Status']['State']}]"
            document = {key: value for key, value in task.items() if key != "Slot"}
            document["has a slot"] = "Slot" in task
            for path, value in leaves(document):
                self.note(condition, self.plain(path, value), path)

    def _changed(self, task):
        return task["ID"] not in self.old or state_of(task) != state_of(self.old[task["ID"]])

    def _rolled_back_by_itself(self):
        return self.step.title != "rollback" and any(
            "new=rollback_started" in event for event in self.values.get("service events", []))

    def replacements(self):
        """Notes what became of each slot. In a step on a node, the number of slots is arbitrary."""
        outcomes = Counter()
        for (label, place), (old, new) in self.slots.items():
            parts = []
            for task in old:
                now = self.now.get(task["ID"])
                if is_live(task) or (now and self._changed(now)):
                    fate = "is gone" if not now else \
                        f"is now {state_of(now)}" if self._changed(now) else "stays"
                    parts.append(f"{version_of(task)} {task['Status']['State']} {fate}")
            # An automatic rollback races with the failures and restarts of the rejected version.
            if new and self._rolled_back_by_itself():
                parts.append("an update was tried")
                new = list(filter(is_live, new))
            parts += [f"new {version_of(task)} {state_of(task)}" for task in new]
            if not parts:
                continue
            outcome = "; ".join(parts)
            if self.step.node and not isinstance(place, str):
                where = {self.run.nodes.get(task.get("NodeID")) for task in old if is_live(task)}
                where = f"on {self.step.node}" if self.step.node in where else \
                    "on another node" if where - {None} else "without a node"
                self.note(f"{label}slot[{where}]", outcome)
            else:
                outcomes[label + outcome] += 1
        self.values["slots"] = dict(sorted(outcomes.items()))
        self.values["live tasks"] = dict(sorted(Counter(
            f"{self.run.label(task['ServiceID'])}{version_of(task)} {state_of(task)}"
            for task in self.now.values() if is_live(task)).items()))

    def placement(self, unavailable):
        hosts = Counter(self.run.nodes.get(task.get("NodeID"), "no node")
                        for task in self.now.values() if is_live(task))
        if self.step.placed or (self.spec and "Global" in self.spec["Mode"]):
            self.values["live tasks by node"] = dict(sorted(hosts.items()))
        self.values["active nodes"] = len(self.run.nodes) - len(unavailable)
        self.values["new tasks on unavailable nodes"] = sum(
            self.run.nodes.get(task.get("NodeID")) in unavailable for task in self.new)
        if not self.old:
            self.values["slot numbers"] = sorted({task.get("Slot", 0) for task in self.new})

    def history(self):
        for (label, _), (old, new) in self.slots.items():
            kept = [task["ID"] in self.now for task in old]
            ended = sum(not is_live(task) for task in old)
            if not ended:
                continue
            live = any(is_live(self.now[task["ID"]])
                       for task in old + new if task["ID"] in self.now)
            condition = f"{label}history[{ended} ended and {len(old) - ended} live tasks, " \
                f"{len(new)} new, {'still' if live else 'not'} in use]"
            self.note(condition, f"lists {sum(kept) + len(new)}" +
                      ("" if kept == sorted(kept) else ", but dropped a newer task"))

    def _serves_since(self, task):
        """Returns when the task ran and was healthy, or when it completed."""
        reported = time_of(task["Status"]["Timestamp"])
        entries = self.run.journal[task["ID"]]
        if "WARMUP" in variables_of(task) and "ready" in entries:
            return entries["ready"]
        return min(reported, entries.get("start", reported))

    def order(self):
        """Notes the order of stops and starts in each slot, and the waits between them."""
        for (label, _), (old, new) in self.slots.items():
            tasks = [self.now.get(task["ID"], task) for task in old if is_live(task)] + new
            tasks = [task for task in tasks if "start" in self.run.journal[task["ID"]] and
                     self.run.journal[task["ID"]]["start"] < self.after["ended"]]
            for first, second in zip(tasks, tasks[1:]):
                if first["ServiceID"] != second["ServiceID"]:
                    continue
                ended, started = self.run.journal[first["ID"]], self.run.journal[second["ID"]]
                if ended.get("stop", self.after["ended"]) < self.after["ended"]:
                    if ended.get("exit", ended["stop"]) < started["start"]:
                        order = "old task exited, then new task started"
                    elif self._serves_since(second) <= ended["stop"] + JOURNAL_RESOLUTION:
                        order = "new task served, then old task was stopped"
                    else:
                        order = "new task started while old task was stopping"
                    self.note(f"{label}order[{self._configured_order()}]", order)
                elif first["Status"]["State"] in ("failed", "complete") and \
                        version_of(first) == version_of(second):
                    policy = first["Spec"].get("RestartPolicy", {})
                    waited = started["start"] - ended.get("exit", self.after["begun"])
                    self.note(f"{label}restart[after {first['Status']['State']}]",
                              "waited for the delay" if waited + JOURNAL_RESOLUTION >=
                              seconds_of(policy.get("Delay", 5e9)) else "came early")

    def _configured_order(self):
        orders = [(self.spec or {}).get(key, {}).get("Order", "stop-first")
                  for key in ("UpdateConfig", "RollbackConfig")]
        return f"updates {orders[0]}, rollbacks {orders[1]}"

    def pace(self):
        """Notes how many slots changed at a time, if the step gave each of them one good task."""
        intervals, serving, revived = [], [], False
        for (label, _), (old, new) in self.slots.items():
            if label or not new:
                continue
            if len(new) > 1 or new[0]["Status"]["State"] not in ("running", "complete"):
                return
            stops = [self.run.journal[task["ID"]].get("stop") for task in old if is_live(task)]
            begin = min([time_of(new[0]["CreatedAt"]), *filter(None, stops)])
            intervals.append((begin, time_of(new[0]["Status"]["Timestamp"])))
            if any(task["Status"]["State"] == "running" for task in old):
                serving.append(intervals[-1])
            elif old and "JobIteration" not in new[0]:
                revived = True
        if len(intervals) < 2 or self.step.node or self.step.signal:
            return
        if revived:
            self.values["slots at a time, with empty ones"] = most_at_once(intervals)
            self.values["serving slots at a time"] = serving and most_at_once(serving)
            return
        self.values["slots at a time"] = width = most_at_once(intervals)
        key = "RollbackConfig" if self.step.title == "rollback" else "UpdateConfig"
        delay = seconds_of(self.spec.get(key, {}).get("Delay"))
        begins, ends = (sorted(times) for times in zip(*intervals))
        if delay and len(intervals) > width:
            self.values["waited for the update delay"] = all(
                begin - end >= delay - JOURNAL_RESOLUTION
                for begin, end in zip(begins[width:], ends))

    def events(self):
        found = defaultdict(list)
        for _, event in self.run.recording["events"]:
            if event["Type"] == "container" or \
                    not self.after["begun"] <= event["timeNano"] / 1e9 < self.after["ended"]:
                continue
            attributes = event["Actor"]["Attributes"]
            text = self.run.plain(" ".join(
                [event["scope"], event["Action"],
                 *(f"{key}={value}" for key, value in sorted(attributes.items()))]))
            if event["Type"] == "service":
                found[f"{self.run.label(event['Actor']['ID'])}service events"].append(text)
            elif self.step.shared:
                found["node events"].append(text)
        self.values |= found

    def logs(self):
        """Notes each task's lines in `service logs`, and the events of its container."""
        client, = self.after["clients"]
        self.values["client exit code"] = \
            "keeps waiting" if client["code"] is None else client["code"]
        lines, others = defaultdict(list), set()
        for stream in ("stdout", "stderr"):
            for line in client[stream].splitlines():
                match = re.fullmatch(r"(\S+)\.(\w+)\.(\w{25})@(h\d) +\| (.*)", line)
                if match and match[3] in self.now and \
                        match[4] == self.run.nodes.get(self.now[match[3]].get("NodeID")):
                    lines[match[3]].append(f"{stream}: {match[5]}")
                else:
                    others.add(f"{stream}: {self.run.plain(line)}")
        self.values["other lines"] = sorted(others)
        events = defaultdict(list)
        for _, event in self.run.recording["events"]:
            if event["Type"] == "container" and not event["Action"].startswith("exec_"):
                events[event["Actor"]["Attributes"]["com.docker.swarm.task.id"]].append(event)
        for task in self.now.values():
            if self.run.label(task["ServiceID"]):
                continue
            entries = self.run.journal[task["ID"]]
            kind = f"{task['Status']['State']} after {', '.join(entries) or 'no start'}"
            self.note(f"logs[{kind}]", lines[task["ID"]])
            if "Healthcheck" in task["Spec"]["ContainerSpec"]:
                kind += f", check {task['Spec']['ContainerSpec']['Healthcheck']['Test'][-1]}"
            if task["Status"].get("ContainerStatus", {}).get("ExitCode"):
                kind += f", code {task['Status']['ContainerStatus']['ExitCode']}"
            self.note(f"container events[{kind}]", sorted(
                {" ".join([event["Action"], *(
                    f"{key}={value}" for key, value in event["Actor"]["Attributes"].items()
                    if key in ("exitCode", "signal"))]) for event in events[task["ID"]]}))


def facts_of(scenario, recording):
    """Returns one dictionary for each step."""
    run = Run(recording)
    before = {"services": [], "tasks": []}
    unavailable, result = set(), []
    for step, after in zip(scenario.steps, recording["steps"], strict=True):
        facts = StepFacts(run, step, before, after)
        if step.title.startswith(("drain", "pause")):
            unavailable.add(step.node)
        elif step.title.startswith("active"):
            unavailable.discard(step.node)
        if step is scenario.steps[-1]:
            facts.logs()
        elif not after["settled"]:
            facts.values["slots"] = RESTLESS
        else:
            for collect in (facts.clients, facts.services, facts.events, facts.tasks,
                            facts.replacements, facts.history, facts.order, facts.pace):
                collect()
            facts.placement(unavailable)
        result.append(facts.result())
        before = after
    return result
