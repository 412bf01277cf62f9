"""A large lab, with ways to run commands on all its hosts that cost little CPU."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import socket
import statistics
import time

from gossip import inside
from lab_hosts import shoal_binary
from measure import CLEAR_CLUSTER, LAB, run

WIDTH = 8  # commands at a time; more would only take CPU from the daemons
CONVERGE_SECONDS = 90


class Failure(RuntimeError):
    """The cluster did not do what the scenario requires."""


def each(work, items, width=WIDTH):
    with concurrent.futures.ThreadPoolExecutor(width) as pool:
        return list(pool.map(work, items))


def converge(what, problem, seconds=CONVERGE_SECONDS):
    """Waits until problem() returns nothing. A command that fails counts as a problem."""
    deadline = time.monotonic() + seconds
    while True:
        begun = time.monotonic()
        try:
            last = problem()
        except RuntimeError as error:
            last = error
        if not last:
            return
        if time.monotonic() > deadline:
            raise Failure(f"gave up after {seconds} s waiting until {what}: {str(last)[:2000]}")
        time.sleep(max(0.2, min(time.monotonic() - begun, 2)))


def converge_each(what, hosts, problem, seconds=CONVERGE_SECONDS):
    """Waits until problem(host) has returned nothing for each host."""
    left = list(hosts)

    def problems():
        found = {host: text for host, text in zip(left, each(problem, left)) if text}
        left[:] = found
        return found

    converge(what, problems, seconds)


class Host:
    def __init__(self, lab, number):
        self.lab, self.name = lab, f"h{number}"
        self.read_env()
        self.log = pathlib.Path(self.env["LOG"])
        self.pid = int(self.env["PID"])

    def read_env(self):
        self.env = dict(re.findall(r"^(\w+)=(.*)$", self.lab("env", self.name), re.M))

    def __repr__(self):
        return self.name

    def run(self, *command, **options):
        return run("nsenter", f"--mount={self.env['MNTNS']}", f"--net={self.env['NETNS']}",
                   *command, **options)

    def shoal(self, *words):
        return run(self.lab.shoal, "--socket", self.env["SOCKET"], *words)

    def json(self, *words):
        return json.loads(self.shoal(*words))

    def status(self):
        return self.json("status", "--format", "json")

    def proc(self, path):
        return pathlib.Path(f"/proc/{self.pid}/{path}")

    def page(self, port):
        """Returns the body that the host's own port serves, or the error."""
        try:
            with inside(self.env["NETNS"]):
                client = socket.socket()
            with client, client.makefile("rb") as reply:
                client.settimeout(3)
                client.connect((self.env["ADDRESS"], port))
                client.sendall(b"GET / HTTP/1.0\r\n\r\n")
                return reply.read().partition(b"\r\n\r\n")[2].decode().strip()
        except OSError as error:
            return str(error)

    def cpu_seconds(self):
        return time.clock_gettime(~self.pid << 3 | 2)

    def private_mb(self):
        """All daemons share the program's pages, so only anonymous memory counts."""
        return int(re.search(r"RssAnon:\s+(\d+)", self.proc("status").read_text())[1]) / 1000

    def sent_bytes(self):
        return int(re.search(r" eth0:(.*)", self.proc("net/dev").read_text())[1].split()[8])


class ScaleLab:
    """Hosts whose daemons run with the default settings. They have not joined a cluster yet."""

    def __init__(self, containerd=None, logs=None, environment=None):
        self.environment = {"SHOAL_LAB": "scale", **os.environ, **(environment or {})}
        programs = self.environment.get("SHOAL_BIN_DIR")
        self.shoal, self.logs = f"{programs}/shoal" if programs else shoal_binary(), logs
        if containerd:
            self.environment["SHOAL_LAB_CONTAINERD"] = str(containerd)
        self.hosts, self.managers = [], []

    def __call__(self, *words):
        return run(LAB, *words, env=self.environment, timeout=600)

    @contextlib.contextmanager
    def up(self, count):
        self("down")
        try:
            self("up", count, "--no-join")
            self.hosts = each(lambda number: Host(self, number), range(1, count + 1))
            yield self
        finally:
            try:
                for host in self.hosts if self.logs else ():
                    self.logs.mkdir(parents=True, exist_ok=True)
                    shutil.copy(host.log, self.logs / f"{host.name}.log")
            finally:
                self("down")

    @property
    def workers(self):
        return [host for host in self.hosts if host not in self.managers]

    def form_cluster(self, managers):
        self.managers = self.hosts[:managers]
        self.hosts[0].shoal("init", CLEAR_CLUSTER, "--advertise-addr", self.hosts[0].env["ADDRESS"])
        for host in self.managers[1:]:
            self.join("manager", [host])

    def join(self, role, hosts):
        """All these hosts join concurrently."""
        token = self.hosts[0].shoal("join-token", role, "-q").strip()
        address = f"{self.hosts[0].env['ADDRESS']}:2377"
        each(lambda host: host.shoal("join", "--token", token, address), hosts, width=len(hosts))

    def start(self, hosts):
        self("start", *hosts)
        for host in hosts:
            host.pid = int(host.log.with_name("pid").read_text())

    def nodes(self, manager=None):
        rows = (manager or self.managers[0]).json("node", "ls", "--json")
        return {row["Hostname"]: row for row in rows}

    def leader(self):
        nodes = self.nodes()
        for host in self.managers:
            if nodes[host.name]["ManagerStatus"] == "Leader":
                return host
        raise Failure("the cluster has no leader")

    def wait_ready(self, hosts, manager=None, seconds=CONVERGE_SECONDS):
        """A leader shows a node as ready only after the node has registered with that leader."""
        def not_ready():
            nodes = self.nodes(manager)
            return [host for host in hosts if nodes.get(host.name, {}).get("Status") != "Ready"]

        converge("the nodes are ready", not_ready, seconds)

    def wait_members(self, hosts, seconds=CONVERGE_SECONDS):
        """Waits until gossip on each of the hosts shows exactly these hosts as alive."""
        def differences(host):
            alive = {row["Hostname"] for row in host.status()["Members"] if row["State"] == "alive"}
            return sorted((alive | {host.name}) ^ {other.name for other in hosts})[:5]

        converge_each("gossip agrees on the members", hosts, differences, seconds)


class Meter:
    """Measures what the daemons use from now on. A restarted daemon counts from its start."""

    def __init__(self, lab):
        self.lab, self.begun = lab, time.monotonic()
        self.cpu = {host.pid: host.cpu_seconds() for host in lab.hosts}
        self.sent = {host: host.sent_bytes() for host in lab.hosts}

    def read(self):
        """Returns the seconds, and the figures of the leader and of the median worker."""
        seconds = time.monotonic() - self.begun
        used = {host: {"cpu": host.cpu_seconds() - self.cpu.get(host.pid, 0),
                       "sent": host.sent_bytes() - self.sent[host],
                       "mb": host.private_mb(),
                       "fds": len(os.listdir(host.proc("fd"))),
                       "threads": len(os.listdir(host.proc("task")))} for host in self.lab.hosts}
        leader = used[self.lab.leader()]
        worker = {key: statistics.median(used[host][key] for host in self.lab.workers)
                  for key in leader}
        return seconds, leader, worker
