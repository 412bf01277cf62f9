"""A node's CPU time for the rolling update of a service that its containers never use.

Each build has a lab of two hosts. h1 runs the service `web`, which has a published port. h2 runs 16
containers on the same overlay. They have connections of their own, but none to `web`. The labs take
turns, and each lab's idle CPU time is measured while the other one is updated.
"""

import contextlib
import os
import statistics
import time

from measure import say
from scale_lab import ScaleLab, converge, each
from scale_rollout import WEB, own_containerd, update_state

CONTAINERS, STEPS, ROUNDS = 16, 4, 3
TARGET = 0.1
# A task's conntrack entries are deleted some seconds after the task has stopped.
AFTERMATH_SECONDS = 4
# Each container connects to its own service every five seconds, so it always has conntrack entries.
ACTIVE = ("--init", "--no-resolve-image", "box", "sh", "-c",
          "httpd -h /www; while :; do wget -qO /dev/null http://other/ && touch /tmp/active; "
          "sleep 5; done")


class Build:
    def __init__(self, name, lab):
        self.name, self.lab, (self.manager, self.bystander) = name, lab, lab.hosts
        self.updates, self.idle = [], []  # Each holds pairs of CPU seconds and elapsed seconds.

    def create(self, name, replicas, host, *words):
        self.manager.shoal("service", "create", "--detach", "--name", name, "--network", "net",
                           "--replicas", replicas, "--constraint", f"node.hostname=={host}", *words)

    def set_up(self, archive):
        for host in self.lab.hosts:
            host.shoal("import", archive, "box")
        self.lab.form_cluster(1)
        self.lab.join("worker", [self.bystander])
        self.manager.shoal("network", "create", "-d", "overlay", "net")
        self.create("other", CONTAINERS, self.bystander, "--publish", "8081:80", *ACTIVE)
        self.create("web", STEPS, self.manager, "--publish", "8080:80", "--env", "SAY=first",
                    "--update-delay", "2s", "--update-monitor", "1s", *WEB)
        wanted = [f"{CONTAINERS}/{CONTAINERS}", f"{STEPS}/{STEPS}"]
        converge("all tasks run", lambda: wanted != self.manager.shoal(
            "service", "ls", "--format", "{{.Replicas}}").split())
        for container in self.bystander.shoal("ps", "-q").split():
            converge(f"{container} has reached its own service",
                     lambda: self.bystander.shoal("exec", container, "cat", "/tmp/active"))
        self.bystander.read_env()  # The data plane process runs by now.

    def cpu_seconds(self):
        """It includes the data plane process, which serves the containers' DNS."""
        process = int(self.bystander.env["DATA_PLANE"])
        return self.bystander.cpu_seconds() + time.clock_gettime(~process << 3 | 2)

    @contextlib.contextmanager
    def record(self, samples):
        cpu, begun = self.cpu_seconds(), time.monotonic()
        yield
        samples.append((self.cpu_seconds() - cpu, time.monotonic() - begun))

    def update(self, page):
        self.manager.shoal("service", "update", "--detach", "--no-resolve-image", "--env-add",
                           f"SAY={page}", "web")
        time.sleep(STEPS)
        converge("the update is complete",
                 lambda: update_state(self.manager, "web") != "completed")
        time.sleep(AFTERMATH_SECONDS)

    def idle_share(self):
        return sum(cpu for cpu, _ in self.idle) / sum(seconds for _, seconds in self.idle)

    def step_ms(self, idle_share):
        return [1000 * (cpu - idle_share * seconds) / STEPS for cpu, seconds in self.updates]

    def row(self):
        net, gross = self.step_ms(self.idle_share()), self.step_ms(0)
        return (f"| {self.name} | {statistics.median(net):.1f} ({min(net):.1f} to {max(net):.1f}) "
                f"| {statistics.median(gross):.1f} | {1000 * self.idle_share():.1f} |")


def measure(_options=None):
    baseline = os.environ.get("SHOAL_BASELINE_BIN_DIR")
    if not baseline:
        raise SystemExit("set SHOAL_BASELINE_BIN_DIR to the programs of the build to compare with")
    name = os.environ.get("SHOAL_LAB", "bystander")[:11]
    environments = {"this build": {"SHOAL_LAB": f"{name}1"},
                    "baseline": {"SHOAL_LAB": f"{name}2", "SHOAL_BIN_DIR": baseline}}
    with contextlib.ExitStack() as stack:
        containerd, archive = stack.enter_context(own_containerd())
        builds = [Build(what, stack.enter_context(ScaleLab(containerd.socket, None, own).up(2)))
                  for what, own in environments.items()]
        each(lambda build: build.set_up(archive), builds)
        time.sleep(AFTERMATH_SECONDS)
        for number in range(ROUNDS):
            for build, other in (builds, builds[::-1]):
                with build.record(build.updates), other.record(other.idle):
                    build.update(f"round{number}")
                converge("the new tasks answer through the bystander",
                         lambda: build.bystander.page(8080) != f"round{number}", seconds=5)
                say(f"{build.name}: {build.step_ms(0)[-1]:.1f} ms for each step, with idle time")
    ours, theirs = (statistics.median(build.step_ms(build.idle_share())) for build in builds)
    gross = statistics.median(builds[0].step_ms(0)) / statistics.median(builds[1].step_ms(0))
    return "\n".join([
        f"CPU time of a node with {CONTAINERS} active containers, in ms. Each build has {ROUNDS} "
        f"updates of {STEPS} steps.", "",
        "| Build | A step | A step with idle time | An idle second |", "|---|---|---|---|",
        *(build.row() for build in builds), "",
        f"The ratio is {ours / theirs:.3f}, or {gross:.3f} with idle time. The target of {TARGET} "
        f"is {'met' if ours / theirs <= TARGET else 'MISSED'}.", ""])
