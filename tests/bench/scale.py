#!/usr/bin/env python3
"""Takes up to 200 real daemons on one machine through the events that strain a large cluster.

Every run begins with three managers, all workers joining concurrently, and a clear overlay with a
bare namespace on every host. The chosen scenarios follow, and the overlay is removed last.

  names      the time until a new name resolves on all hosts, against a lab of 25 hosts
  service    a global service of real containers on the clear overlay, without and with a port
  encrypted  an encrypted overlay on all hosts
  leader     the leader is killed and restarted
  loss       a tenth of the hosts is lost without a sign, and returns
  single     the only manager is killed and restarted
  storm      in a lab of its own, 1,000 simulated workers join real managers and lose the leader

With --rollout, the cluster only starts and updates a global service with a published port.

The command fails if a scenario does not converge, if the managers or gossip declare a healthy node
down at any time, or if anything is leaked. All daemons share this machine's CPUs, so the times are
upper bounds for separate hosts. The lab is named by SHOAL_LAB, or else `scale`.
"""

import argparse
import contextlib
import pathlib
import resource
import signal
import socket
import statistics
import subprocess
import sys
import time

import scale_rollout
import scale_storm
from measure import REPO, run, say
from scale_checks import DownWatch, Inventory
from scale_lab import Failure, Meter, ScaleLab, converge, converge_each, each
from scale_overlay import Endpoint, Overlay, resolve, wait_for_name

sys.path.append(str(REPO / "tests/cluster"))
import search_path  # noqa: E402, F401
import containers  # noqa: E402

SCENARIOS = ("names", "service", "encrypted", "leader", "loss", "single", "storm")
HOSTS, SMALL_HOSTS, MANAGERS = 200, 25, 3
NAMES, NAMES_TARGET = 9, 3
PORT_TARGET = 1.5  # a service's start with a published port, against the start without one
FEW_PEERS = 8  # for each endpoint, where traffic only shows that the overlay still works
IDLE_SECONDS = 10  # two heartbeat periods
# A new leader gives the nodes six heartbeat periods to register, so a verdict can take this long.
GRACE_SECONDS = 32


class Bench:
    def __init__(self, lab, containerd, peers):
        self.lab, self.containerd, self.peers = lab, containerd, peers
        self.watch, self.overlay = DownWatch(lab), None
        self.rows, self.idle_rows, self.failures, self.name_ms = [], [], [], []
        self.comparisons = []

    @contextlib.contextmanager
    def step(self, what):
        """Adds a row to the table. The body may append notes to the list that it gets."""
        meter, notes = Meter(self.lab), []
        say(f"[{meter.begun:.1f}] {what}")
        yield notes
        seconds, leader, worker = meter.read()
        self.rows.append(f"| {what} | {seconds:.1f} | {leader['cpu']:.2f} | {leader['mb']:.0f} "
                         f"| {worker['cpu']:.2f} | {worker['mb']:.0f} | {'; '.join(notes)} |")
        say(f"[{time.monotonic():.1f}] {self.rows[-1]}")

    def idle(self, what):
        time.sleep(IDLE_SECONDS / 2)
        meter = Meter(self.lab)
        say(f"[{meter.begun:.1f}] idle, {what}")
        time.sleep(IDLE_SECONDS)
        seconds, leader, worker = meter.read()
        for role, used in (("leader", leader), ("worker", worker)):
            self.idle_rows.append(
                f"| {what} | {role} | {100 * used['cpu'] / seconds:.2f} "
                f"| {used['sent'] / seconds / 1000:.2f} | {used['mb']:.0f} | {used['fds']:.0f} "
                f"| {used['threads']:.0f} |")
            say(f"[{time.monotonic():.1f}] {self.idle_rows[-1]}")

    def verify(self, scenario, *checks):
        """A failed check fails the command, but the later scenarios still run."""
        for check in checks:
            try:
                check()
            except Failure as failure:
                self.failures.append(f"{scenario}: {failure}")
                say(f"FAILED {self.failures[-1]}")

    def run(self, scenarios):
        self.join()
        self.idle("no network")
        each(self.warm_up, self.lab.hosts)
        empty = Inventory(self.lab)
        self.overlay = self.spread("clear", "10.200.0.0/20")
        self.idle("one overlay")
        self.verify("join and overlay", self.overlay.wait_exact, self.watch.check)
        for scenario in scenarios:
            before = Inventory(self.lab)
            getattr(self, scenario)()
            self.verify(scenario, self.overlay.wait_exact, before.check, self.watch.check)
        with self.step("remove the clear overlay"):
            self.overlay.remove()
        self.verify("the end", empty.check, self.watch.check)

    def warm_up(self, host):
        """A daemon keeps some descriptors from its first endpoint on. They are not a leak."""
        manager, name = self.lab.managers[0], f"own-{host}"
        manager.shoal("network", "create", "-d", "overlay", "--attachable", "--opt", "encrypted",
                      name)
        Endpoint(host, name).attach(name).remove(name)
        manager.shoal("network", "rm", name)

    def join(self):
        lab = self.lab
        lab.form_cluster(MANAGERS)
        with self.step(f"{len(lab.workers)} workers join concurrently") as notes:
            begun = time.monotonic()
            lab.join("worker", lab.workers)
            lab.wait_ready(lab.hosts)
            notes.append(f"all ready after {time.monotonic() - begun:.1f} s")
            lab.wait_members(lab.hosts)

    def spread(self, name, subnet, *flags):
        with self.step(f"attach every host to the {name} overlay"):
            overlay = Overlay(self.lab, name, subnet, *flags)
            wait_for_name(overlay.endpoints, overlay.endpoints[-1].name)
        with self.step(f"traffic on the {name} overlay") as notes:
            notes.append(f"UDP between {overlay.exchange(self.peers):,} pairs")
            overlay.transfer()
            notes.append(f"TCP between {len(overlay.endpoints)}")
        return overlay

    def names(self):
        """Each time begins with the start of `shoal attach`."""
        overlay, workers, sweeps = self.overlay, self.lab.workers, []
        with self.step(f"{NAMES} new names, one at a time") as notes:
            for number in range(NAMES):
                endpoint = Endpoint(workers[number * len(workers) // NAMES], f"new{number}")
                time.sleep(1)
                begun = time.monotonic()
                with subprocess.Popen(
                        ["nsenter", f"--mount={endpoint.host.env['MNTNS']}", self.lab.shoal,
                         "attach", overlay.name, "--netns", endpoint.netns, "--name",
                         endpoint.name], stdout=subprocess.DEVNULL):
                    known = wait_for_name(overlay.endpoints, endpoint.name)
                self.name_ms.append(1000 * (known - begun))
                time.sleep(0.5)
                begun = time.monotonic()
                sweeps.append(1000 * (wait_for_name(overlay.endpoints, endpoint.name) - begun))
                endpoint.remove(overlay.name)
                wait_for_name(overlay.endpoints, endpoint.name, exists=False)
            notes.append(f"on all hosts after {statistics.median(self.name_ms):.0f} ms "
                         f"({min(self.name_ms):.0f} to {max(self.name_ms):.0f}); querying all "
                         f"hosts once takes {statistics.median(sweeps):.0f} ms")

    def encrypted(self):
        overlay = self.spread("encrypted", "10.201.0.0/20", "--opt", "encrypted")
        self.idle("a clear and an encrypted overlay")
        with self.step("remove the encrypted overlay"):
            overlay.remove()

    def service(self):
        archive = self.containerd.directory / "root.tar"
        containers.root_file_system(archive)
        each(lambda host: host.shoal("import", archive, "box"), self.lab.hosts, width=2)
        plain = self.run_service("without a port")
        ratio = self.run_service("with a published port", "--publish", "8080:80") / plain
        self.comparisons.append(
            f"With a published port, the global service takes {ratio:.2f} times as long to start; "
            f"the target of {PORT_TARGET} is {'met' if ratio <= PORT_TARGET else 'MISSED'}.")

    def run_service(self, kind, *ports):
        """Returns the seconds until the service answered on every host, and removes it."""
        lab, manager, count = self.lab, self.lab.managers[0], len(self.lab.hosts)

        def replicas():
            shown = manager.shoal("service", "ls", "--format", "{{.Replicas}}").strip()
            return shown != f"{count}/{count}" and shown

        def fetch(endpoint, address):
            try:
                with endpoint.socket(socket.SOCK_STREAM) as client:
                    client.settimeout(3)
                    client.connect(address)
                    client.sendall(b"GET / HTTP/1.0\r\n\r\n")
                    with client.makefile("rb") as reply:
                        return not reply.read().endswith(b"the page\n") and "a wrong page"
            except OSError as error:
                return f"{address}: {error}"

        with self.step(f"start a global service of {count} containers {kind}") as notes:
            begun = time.monotonic()
            manager.shoal("service", "create", "--detach", "--name", "web", "--mode", "global",
                          "--network", self.overlay.name, *ports, "--init",
                          "--no-resolve-image", "box", "httpd", "-f", "-h", "/www")
            converge("all tasks run", replicas, seconds=600)
            notes.append(f"all running after {time.monotonic() - begun:.1f} s")
            wait_for_name(self.overlay.endpoints, "web")
            vips = manager.json("service", "inspect", "web")[0]["Endpoint"]["VirtualIPs"]
            vip = next(row["Addr"] for row in vips if row["NetworkID"] == self.overlay.id)
            converge_each("the VIP answers", self.overlay.endpoints,
                          lambda endpoint: fetch(endpoint, (vip.split("/")[0], 80)))
            converge_each("the published port answers", self.overlay.endpoints if ports else [],
                          lambda endpoint: fetch(endpoint, (endpoint.host.env["ADDRESS"], 8080)))
            seconds = time.monotonic() - begun
        self.idle(f"one overlay and the service {kind}")
        with self.step(f"remove the service {kind}"):
            manager.shoal("service", "rm", "web")
            tasks = self.containerd.directory / "state/io.containerd.runtime.v2.task"
            converge("containerd runs no task", lambda: len(list(tasks.glob("*/*"))), seconds=300)
            converge_each("the containers are gone", lab.hosts,
                          lambda host: host.shoal("ps", "-aq"))
            if ports:
                converge("the ingress network is removed",
                         lambda: manager.shoal("network", "rm", "ingress") and None)
        return seconds

    def kill_leader(self, what):
        lab, leader = self.lab, self.lab.leader()
        others = [host for host in lab.managers if host is not leader]
        self.watch.read_events()
        with self.step(what) as notes:
            begun = time.monotonic()  # The workers can have new sessions before `kill` returns.
            lab("kill", leader)
            if not others:
                lab.start([leader])
            lab.wait_ready(lab.workers, (others or [leader])[0])
            notes.append(f"all workers have a session after {time.monotonic() - begun:.1f} s")
            lab.start([leader])
            lab.wait_ready(lab.hosts)
            lab.wait_members(lab.hosts)
        self.overlay.exchange(FEW_PEERS)
        time.sleep(max(0, begun + GRACE_SECONDS - time.monotonic()))
        self.verify(what, lambda: self.watch.check(lost=[leader]))

    def leader(self):
        self.kill_leader("kill and restart the leader")

    def single(self):
        lab, leader = self.lab, self.lab.leader()
        self.watch.read_events()
        for host in lab.managers:
            if host is not leader:
                leader.shoal("node", "demote", host)
                converge(f"{host} is a worker", lambda: host.status()["Role"] != "worker")
        lab.managers = [leader]
        self.kill_leader("kill and restart the only manager")

    def loss(self):
        lab = self.lab
        lost = lab.workers[-max(1, len(lab.hosts) // 10):]
        rest = [host for host in lab.hosts if host not in lost]
        survivors = self.overlay.on(rest)

        def not_down():
            nodes = lab.nodes()
            return [host for host in lost if nodes[host.name]["Status"] != "Down"]

        def wrong_names(exists):
            return sum(list(resolve((asker, endpoint.name) for asker in survivors).values())
                       .count(exists) != len(survivors) for endpoint in self.overlay.on(lost))

        with self.step(f"lose {len(lost)} hosts, and get them back") as notes:
            begun = time.monotonic()
            # The cut comes first, so that no reset or ICMP error reveals the loss.
            each(lambda host: lab("cut", host), lost, width=len(lost))
            lab("kill", *lost)
            converge("the names of the lost hosts are gone", lambda: wrong_names(False))
            notes.append(f"their names are gone everywhere after {time.monotonic() - begun:.1f} s")
            converge("the managers mark the lost hosts as down", not_down)
            notes.append(f"down after {time.monotonic() - begun:.1f} s")
            lab.wait_members(rest)
            self.watch.require_seen(lost)
            self.overlay.exchange(FEW_PEERS, rest)
            begun = time.monotonic()
            lab("heal")
            lab.start(lost)
            lab.wait_ready(lab.hosts)
            converge("the names of the lost hosts are back", lambda: wrong_names(True))
            notes.append(f"ready and resolving {time.monotonic() - begun:.1f} s after the return")
            lab.wait_members(lab.hosts)
        self.overlay.exchange(FEW_PEERS)
        self.verify("loss", lambda: self.watch.check(lost))

    def table(self):
        return "\n".join([
            f"{len(self.lab.hosts)} hosts. The worker is the median one. Memory is anonymous.", "",
            "| Step | Seconds | Leader CPU s | Leader MB | Worker CPU s | Worker MB | Notes |",
            "|---|---|---|---|---|---|---|", *self.rows, "",
            "| Idle with | Node | % of a core | Sent kB/s | MB | Descriptors | Threads |",
            "|---|---|---|---|---|---|---|", *self.idle_rows, "",
            f"Gossip logged {self.watch.suspicions} suspicions, including those of killed hosts.",
            *self.comparisons, ""])


def names_in_small_lab():
    """Returns the median time in milliseconds."""
    with ScaleLab().up(SMALL_HOSTS) as lab:
        bench = Bench(lab, None, FEW_PEERS)
        bench.join()
        bench.overlay = bench.spread("clear", "10.200.0.0/20")
        time.sleep(IDLE_SECONDS / 2)
        bench.names()
        bench.watch.check()
        return statistics.median(bench.name_ms)


def in_large_lab(hosts, scenarios, peers, logs):
    """Returns the tables and the failures."""
    small_ms = names_in_small_lab() if "names" in scenarios and hosts > SMALL_HOSTS else None
    with contextlib.ExitStack() as stack:
        containerd = containers.Containerd() if "service" in scenarios else None
        if containerd:
            stack.callback(containerd.stop)
            # It does the work of every host's containerd, so it needs the CPU time of many hosts.
            run(REPO / "deploy/namespaces/prioritize", containerd.process.pid, -20)
        lab = stack.enter_context(ScaleLab(containerd and containerd.socket, logs).up(hosts))
        bench = Bench(lab, containerd, peers)
        try:
            bench.run(scenarios)
        except (RuntimeError, OSError, subprocess.TimeoutExpired) as error:
            bench.failures.append(f"stopped: {error!r}")
            bench.verify("stopped", bench.watch.check)
        text = bench.table()
    if small_ms and bench.name_ms:
        ratio = statistics.median(bench.name_ms) / small_ms
        text += (f"A new name resolves on all of {SMALL_HOSTS} hosts after {small_ms:.0f} ms. "
                 f"{hosts} hosts take {ratio:.1f} times as long; the target of {NAMES_TARGET} is "
                 f"{'met' if ratio <= NAMES_TARGET else 'MISSED'}.\n")
    return text, bench.failures


def measure(_options=None, hosts=HOSTS, scenarios=SCENARIOS, peers=HOSTS, logs=None):
    """Returns the tables. After a failure it prints them, and exits with the reasons."""
    if "service" in scenarios and containers.missing():
        raise SystemExit(f"the service scenario needs {', '.join(containers.missing())}")
    # This process holds four sockets for each host.
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    text, failures = "", []
    if set(scenarios) != {"storm"}:
        chosen = [name for name in SCENARIOS if name in scenarios and name != "storm"]
        text, failures = in_large_lab(hosts, chosen, peers, logs)
    if "storm" in scenarios:
        try:
            text += scale_storm.measure(MANAGERS, GRACE_SECONDS, logs)
        except RuntimeError as error:
            failures.append(f"storm: {error}")
    if failures:
        print(text)
        raise SystemExit("\n".join(f"FAILED {failure}" for failure in failures))
    return text + "Every scenario converged. No healthy node was declared down. Nothing leaked.\n"


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hosts", type=int, default=HOSTS, help="4 to 200 (default 200)")
    parser.add_argument("--scenarios", nargs="*", choices=SCENARIOS, default=SCENARIOS)
    parser.add_argument("--peers", type=int, default=HOSTS,
                        help="endpoints to which each endpoint sends (default: all)")
    parser.add_argument("--logs", type=pathlib.Path, help="keep the daemons' logs there")
    parser.add_argument("--rollout", action="store_true",
                        help="instead of the scenarios, start and update a global service")
    parser.add_argument("--deadline", type=int, default=600,
                        help="seconds after which --rollout removes the lab (default 600)")
    parser.add_argument("--profile", type=pathlib.Path,
                        help="with --rollout, perf records the service's start in this file")
    options = parser.parse_args()
    if options.profile and not options.rollout:
        parser.error("--profile needs --rollout")
    if not MANAGERS < options.hosts <= HOSTS:
        parser.error(f"--hosts must be from {MANAGERS + 1} to {HOSTS}, not {options.hosts}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))  # This removes the lab.
    if options.rollout:
        print(scale_rollout.measure(options.hosts, MANAGERS, options.deadline, options.logs,
                                    options.profile))
        return
    print(measure(None, options.hosts, options.scenarios, options.peers, options.logs))


if __name__ == "__main__":
    main()
