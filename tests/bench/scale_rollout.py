"""Starts and updates a global service with a published port, and does nothing else."""

import collections
import contextlib
import os
import pathlib
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator

from measure import REPO, run, say
from scale_checks import DownWatch
from scale_lab import ScaleLab, converge, converge_each, each

sys.path.append(str(REPO / "tests/cluster"))
import search_path  # noqa: E402, F401
import containers  # noqa: E402

PORT = 8080
# On a slow machine, the hosts cannot all join within the command's timeout.
JOIN_BATCH = 10
IDLE_SECONDS = 10  # two heartbeat periods
# The tasks serve the value of SAY, so a request shows which version has answered.
WEB = ("--init", "--no-resolve-image", "box", "sh", "-c",
       "echo $SAY >/www/index.html; exec httpd -f -h /www")


class Overdue(Exception):
    """It is no RuntimeError, so that no wait takes it for a command that may be repeated."""


@contextlib.contextmanager
def deadline(seconds):
    def expire(*_):
        raise Overdue("the deadline has passed")

    signal.signal(signal.SIGALRM, expire)
    signal.alarm(seconds)
    try:
        yield
    finally:
        signal.alarm(0)


@contextlib.contextmanager
def own_containerd():
    """Yields a containerd, and the archive of an image's root file system."""
    if containers.missing():
        raise SystemExit(f"this benchmark needs {', '.join(containers.missing())}")
    containerd = containers.Containerd()
    try:
        containers.root_file_system(containerd.directory / "root.tar")
        yield containerd, containerd.directory / "root.tar"
    finally:
        containerd.stop()


@contextlib.contextmanager
def prioritized() -> Iterator[None]:
    """The commands of all hosts otherwise share the CPU time of a single host."""
    nice = os.getpriority(os.PRIO_PROCESS, 0)
    run(REPO / "deploy/namespaces/prioritize", os.getpid(), -15)
    try:
        yield
    finally:
        run(REPO / "deploy/namespaces/prioritize", os.getpid(), nice)


@contextlib.contextmanager
def profiled(path: pathlib.Path | None) -> Iterator[None]:
    """Samples all CPUs, because the kernel's threads and containerd work for the hosts too."""
    if path is None:
        yield
        return
    with subprocess.Popen(["perf", "record", "--quiet", "--all-cpus", "-g", "--freq", "99",
                           "--no-buildid-cache", "--mmap-pages", "2048", "--output", path]) as perf:
        try:
            yield
        finally:
            perf.terminate()


def machine_cpu_seconds():
    user, nice, system, _, _, irq, softirq = map(
        int, pathlib.Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK")


def update_state(manager, service):
    return (manager.json("service", "inspect", service)[0].get("UpdateStatus") or {}).get("State")


class Rollout:
    def __init__(self, lab, seconds):
        self.lab, self.seconds, self.leader = lab, seconds, lab.hosts[0]
        self.watch, self.rows, self.failures, self.progress = DownWatch(lab), [], [], None

    @contextlib.contextmanager
    def step(self, what):
        """Adds a row to the table, also if the step does not end."""
        hosts, begun, machine = self.lab.hosts, time.monotonic(), machine_cpu_seconds()
        before, name = {host: host.cpu_seconds() for host in hosts}, f"{what} (unfinished)"
        try:
            yield
            name = what
        finally:
            used = {host: host.cpu_seconds() - before[host] for host in hosts}
            self.rows.append(
                f"| {name} | {time.monotonic() - begun:.1f} | {used[self.leader]:.2f} "
                f"| {statistics.median(used[host] for host in self.lab.workers):.2f} "
                f"| {sum(used.values()):.1f} | {machine_cpu_seconds() - machine:.1f} |")
            say(self.rows[-1])

    def wait(self, what, problem):
        def remembered():
            self.progress = problem()
            if self.progress:
                time.sleep(0.3)  # Each request takes the leader's CPU time.
            return self.progress

        converge(what, remembered, self.seconds)

    def wait_served(self, page):
        def replicas():
            shown = self.leader.shoal("service", "ls", "--format", "{{.Replicas}}").strip()
            return shown != "{0}/{0}".format(len(self.lab.hosts)) and f"{shown} tasks run"

        self.wait("all tasks run", replicas)
        self.progress = "the port does not answer on every host"
        converge_each("the published port answers", self.lab.hosts,
                      lambda host: (got := host.page(PORT)) != page and repr(got), self.seconds)

    def verify(self, revisions):
        """Each host must have had exactly one task of each revision."""
        nodes = collections.Counter(self.leader.shoal(
            "service", "ps", "--format", "{{.Node}}", "web").split())
        wrong = [host for host in self.lab.hosts if nodes[host.name] != revisions]
        if wrong:
            self.failures.append(f"{len(wrong)} hosts have not had exactly {revisions} tasks: "
                                 f"{ {host: nodes[host.name] for host in wrong[:10]} }")
        self.check_nodes()

    def check_nodes(self):
        try:
            self.watch.check()
        except (RuntimeError, subprocess.TimeoutExpired) as failure:
            self.failures.append(str(failure))

    def term(self) -> int:
        return max(host.status()["Raft"]["Term"] for host in self.lab.managers)

    def run(self, managers, archive, profile):
        lab = self.lab
        lab.managers = lab.hosts[:managers]
        with self.step("import the image"):
            each(lambda host: host.shoal("import", archive, "box"), lab.hosts, width=4)
        with self.step("form the cluster"):
            lab.form_cluster(managers)
            for first in range(0, len(lab.workers), JOIN_BATCH):
                lab.join("worker", lab.workers[first:first + JOIN_BATCH])
            lab.wait_ready(lab.hosts, seconds=self.seconds)
            lab.wait_members(lab.hosts, self.seconds)
        self.leader = lab.leader()
        with self.step("idle"):
            time.sleep(IDLE_SECONDS)
        term = self.term()
        with profiled(profile), self.step("start"):
            self.leader.shoal("service", "create", "--detach", "--name", "web", "--mode", "global",
                              "--publish", f"{PORT}:80", "--env", "SAY=one",
                              "--update-parallelism", max(2, len(lab.hosts) // 10), *WEB)
            self.wait_served("one")
        say(f"{self.term() - term} elections during the start")
        self.verify(1)
        with self.step("update"):
            self.leader.shoal("service", "update", "--detach", "--no-resolve-image", "--env-add",
                              "SAY=two", "web")
            self.wait("the update is complete",
                      lambda: (state := update_state(self.leader, "web")) != "completed"
                      and f"the update's state is {state}")
            self.wait_served("two")
        self.verify(2)
        if elections := self.term() - term:
            self.failures.append(f"the managers have held {elections} elections")

    def table(self):
        return "\n".join([
            f"{len(self.lab.hosts)} hosts with {os.path.dirname(self.lab.shoal)}. The last four "
            "columns are CPU seconds. The worker is the median one.", "",
            "| Step | Seconds | Leader | Worker | All shoald | Whole machine |",
            "|---|---|---|---|---|---|", *self.rows, ""])


def measure(hosts, managers, seconds, logs, profile=None):
    """Returns the table. After a failure it prints the table, and exits with the reasons."""
    begun = time.monotonic()
    with own_containerd() as (containerd, archive):
        # It does the work of every host's containerd, so it needs the CPU time of many hosts.
        run(REPO / "deploy/namespaces/prioritize", containerd.process.pid, -20)
        with ScaleLab(containerd.socket, logs).up(hosts) as lab, prioritized():
            set_up = time.monotonic() - begun
            say(f"the hosts are up after {set_up:.0f} s")
            rollout = Rollout(lab, seconds)
            try:
                with deadline(max(1, seconds - int(set_up))):
                    rollout.run(managers, archive, profile)
            except (Overdue, RuntimeError, OSError, subprocess.TimeoutExpired) as error:
                rollout.failures.append(f"stopped: {error}; last seen: {rollout.progress}")
                # The daemons of an overloaded lab leave no CPU time for questions or its removal.
                for host in lab.hosts:
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(int(host.env["PID"]), signal.SIGKILL)
            begun = time.monotonic()
    say(f"the lab is removed after {time.monotonic() - begun:.0f} s")
    if rollout.failures:
        print(rollout.table())
        raise SystemExit("\n".join(f"FAILED {failure}" for failure in rollout.failures))
    return rollout.table() + ("\nThe port answers on every host. No healthy node was declared "
                              "down, and no healthy task was replaced.\n")
