"""Runs scenarios on a cluster, and records everything that a user could see after each step.

A recording is plain JSON, and holds the documents as the daemon sent them. facts.py interprets it.
"""
import json
import os
import subprocess
import threading
import time
import traceback
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from facts import TERMINAL, seconds_of, variables_of, version_of

# A step has ended when nothing has changed for a time that depends on what may still happen.
AT_REST_SECONDS = 1.5
WAITING_SECONDS = 4   # in addition to the service's delays and monitoring period
IN_TRANSIT_SECONDS = 25
STEP_SECONDS = 240
LONGEST_DELAY_SECONDS = 30  # Longer delays are not waited for.
ENDLESS_RESTARTS = 8  # A step that gives one slot more tasks than this never comes to rest.


def slowdown():
    """Returns the factor by which the daemons react later because the CPUs are busy."""
    return min(2.5, max(1, os.getloadavg()[0] / (8 * os.cpu_count())))


def in_transit(task):
    state, desired = task["Status"]["State"], task["DesiredState"]
    if state in TERMINAL:
        return desired == "remove"
    if state == "pending" and task["Status"].get("Err"):
        return False
    if state == "running" and desired == "complete":
        return int(variables_of(task)["WORK"]) <= LONGEST_DELAY_SECONDS
    return state != desired


def quiet_seconds(services, tasks, client_runs):
    if any(map(in_transit, tasks)):
        return IN_TRANSIT_SECONDS
    states = {service.get("UpdateStatus", {}).get("State") for service in services}
    if not (client_runs or states & {"updating", "rollback_started"} or
            any(task["DesiredState"] == "ready" for task in tasks)):
        return AT_REST_SECONDS
    longest = 0
    for service in services:
        spec = service["Spec"]
        for key in ("UpdateConfig", "RollbackConfig"):
            config = spec.get(key, {})
            periods = (seconds_of(config.get("Monitor")) or 5, seconds_of(config.get("Delay")),
                       seconds_of(spec["TaskTemplate"].get("RestartPolicy", {}).get("Delay", 5e9)))
            longest = max(longest, sum(each for each in periods if each <= LONGEST_DELAY_SECONDS))
    return WAITING_SECONDS + longest


class Client(threading.Thread):
    """Runs commands of the stock client one after the other, in the background."""

    def __init__(self, commands, environment):
        super().__init__(daemon=True)
        self.commands, self.environment = commands, environment
        self.results, self.process, self.abandoned = [], None, False
        self.start()

    def run(self):
        for words in self.commands:
            self.process = subprocess.Popen(
                ["docker", *words], env=self.environment, stdin=subprocess.DEVNULL, text=True,
                stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            stdout, stderr = self.process.communicate()
            self.results.append({"code": None if self.abandoned else self.process.returncode,
                                 "stdout": stdout, "stderr": stderr, "time": time.time()})
            if self.abandoned:
                return

    def abandon(self):
        self.abandoned = True
        while self.is_alive():
            if self.process:
                self.process.kill()
            self.join(0.1)


class Recorder:
    """Runs one scenario. Shared steps wait at `barrier` for the other scenarios of the batch."""

    def __init__(self, cluster, scenario, name, barrier):
        self.cluster, self.scenario, self.name, self.barrier = cluster, scenario, name, barrier
        self.directory = cluster.scenarios / name
        self.service_names = {}  # by ID, also of removed services
        self.services, self.tasks = [], []

    def run(self):
        self.directory.mkdir()
        (self.directory / "journal").touch()
        first_event = len(self.cluster.events)
        steps = [self._step(step) for step in self.scenario.steps]
        boot = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)
        lines = map(str.split, (self.directory / "journal").read_text().splitlines())
        return {"name": self.name, "directory": str(self.directory), "nodes": self.cluster.nodes,
                "service_names": self.service_names, "steps": steps,
                "journal": [(task, word, boot + float(uptime)) for task, word, uptime in lines],
                "events": [(host, event) for host, event in self.cluster.events[first_event:]
                           if self._concerns(event)]}

    def clean_up(self):
        api = self.cluster.apis["h1"]
        for service in self.services:
            api.request("DELETE", f"/services/{service['ID']}")

    def _concerns(self, event):
        actor = event["Actor"]
        return event["Type"] == "node" or actor["ID"] in self.service_names or \
            actor["Attributes"].get("com.docker.swarm.service.id") in self.service_names

    def _expand(self, text):
        return text.replace("@name", self.name).replace("@dir", str(self.directory))

    def _step(self, step):
        if step.stack_file:
            (self.directory / "stack.json").write_text(self._expand(json.dumps(step.stack_file)))
        commands = [list(map(self._expand, words)) for words in step.commands]
        if step.shared:
            self.barrier.wait()
        begun = time.time()
        if step.shared:
            if self.barrier.wait() == 0:
                self.cluster.docker(*commands[0])
            self.barrier.wait()
            commands = []
        if step.signal:
            self._signal(step)
        client = Client(commands, self.cluster.environment())
        try:
            settled = self._settle(client, reads_only=step is self.scenario.steps[-1])
        finally:
            client.abandon()
        api = self.cluster.apis["h1"]
        return {"begun": begun, "ended": time.time(), "settled": settled,
                "clients": client.results, "services": self.services, "tasks": self.tasks,
                "inspected": [api("GET", f"/services/{service['ID']}", insertDefaults="true")
                              for service in self.services]}

    def _signal(self, step):
        """One task is the newest of the newest version, so that repeated crashes hit one slot."""
        running = [task for task in self.tasks if task["Status"]["State"] == "running"]
        running.sort(key=lambda task: (
            version_of(task), task["CreatedAt"] if "Slot" in task else
            self.cluster.nodes[task["NodeID"]]))
        for task in running if step.all_tasks else running[-1:]:
            container = task["Status"]["ContainerStatus"]["ContainerID"]
            self.cluster.apis[self.cluster.nodes[task["NodeID"]]](
                "POST", f"/containers/{container}/kill", signal=step.signal)
            self._wait_for_end(task["ID"])

    def _wait_for_end(self, task_id):
        deadline = time.time() + IN_TRANSIT_SECONDS * slowdown()
        while time.time() < deadline and any(
                task["ID"] == task_id and task["Status"]["State"] == "running"
                for task in self.cluster.view_after(time.time()).tasks):
            pass

    def _settle(self, client, reads_only):
        """Returns whether the services came to rest. A client may still be waiting then."""
        if reads_only:
            client.join(IN_TRANSIT_SECONDS * slowdown())
            return True
        client.join(1)
        begun = now = since = time.time()
        last, old = None, {task["ID"] for task in self.tasks}
        versions = [service["Version"] for service in self.services]
        while now - begun < STEP_SECONDS:
            view = self.cluster.view_after(now)
            now = view.time
            self.services = [service for service in view.services
                             if service["Spec"]["Name"].split("_")[0] == self.name]
            self.service_names |= {each["ID"]: each["Spec"]["Name"] for each in self.services}
            self.tasks = [task for task in view.tasks if task["ServiceID"] in self.service_names]
            new = Counter(task.get("Slot") or task.get("NodeID")
                          for task in self.tasks if task["ID"] not in old)
            if max(new.values(), default=0) > ENDLESS_RESTARTS:
                break
            # A removed service's tasks may be unlisted while they stop; the journal shows them.
            state = ({each["ID"]: (each["Version"], each.get("UpdateStatus"))
                      for each in self.services},
                     {task["ID"]: (task["Status"]["State"], task["DesiredState"])
                      for task in self.tasks},
                     (self.directory / "journal").stat().st_size, client.is_alive())
            # The client's return does not restart the wait if the services were at rest before.
            if last is None or state[:3] != last[:3] or (state != last and not self.tasks):
                since = now
            last = state
            if state[3] and versions == [service["Version"] for service in self.services]:
                continue  # On a busy machine, the client may not have sent its request yet.
            if now - since >= slowdown() * max(
                    quiet_seconds(self.services, self.tasks, state[3]), self._lingering()):
                if state[3] or not client.results or client.results[-1]["time"] < now:
                    return True
        return False

    def _lingering(self):
        """Returns how long to wait for a task that was asked to stop and is no longer listed."""
        last_words = dict(line.split()[:2]
                          for line in (self.directory / "journal").read_text().splitlines())
        listed = {task["ID"] for task in self.tasks}
        stopping = any(word == "stop" and task not in listed for task, word in last_words.items())
        return IN_TRANSIT_SECONDS if stopping else 0


def batches(scenarios):
    """Groups the scenarios by their schedules of node changes."""
    groups = {}
    for scenario in scenarios:
        groups.setdefault(scenario.schedule(), []).append(scenario)
    return groups.values()


def record(cluster, scenarios, jobs, done):
    """Calls done(scenario, recording) for each scenario. A failed run has the key `error`."""
    def run(scenario, barrier):
        # The suffix keeps a name such as `job` from matching a word in a message.
        recorder = Recorder(cluster, scenario, f"{scenario.name}-x", barrier)
        try:
            recording = recorder.run()
        except Exception:
            barrier.abort()
            recording = {"error": traceback.format_exc()}
        recorder.clean_up()
        done(scenario, recording)

    for batch in batches(scenarios):
        barrier = threading.Barrier(len(batch))
        # The scenarios of a schedule wait for each other. The longest of the others begin first.
        batch.sort(key=lambda scenario: -len(scenario.steps))
        with ThreadPoolExecutor(len(batch) if batch[0].schedule() else jobs) as pool:
            runs = []
            for scenario in batch:
                runs.append(pool.submit(run, scenario, barrier))
                time.sleep(0.3 if len(runs) < jobs else 0)  # Spreads the first burst of tasks.
            try:
                for each in runs:
                    each.result()
            except KeyboardInterrupt:
                pool.shutdown(wait=False, cancel_futures=True)
                barrier.abort()
                cluster.closing.set()
                raise
        if batch[0].schedule():
            reset_nodes(cluster)


def reset_nodes(cluster):
    api = cluster.apis["h1"]
    for node in api("GET", "/nodes"):
        spec = node["Spec"] | {"Availability": "active", "Labels": {}}
        if spec != node["Spec"]:
            api("POST", f"/nodes/{node['ID']}/update", spec, version=node["Version"]["Index"])
