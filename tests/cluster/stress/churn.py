#!/usr/bin/env python3
"""Memory, threads and descriptors must level off while stacks, execs and followers come and go.

    python3 tests/cluster/stress/churn.py --seconds 3600

h1 is the leader, h2 a follower and h3 a worker. Each round deploys a stack with a new name, uses
it, updates it and removes it. The daemons are measured between rounds, and growth.py judges them.
"""
import argparse
import collections
import contextlib
import itertools
import json
import os
import random
import select
import subprocess
import sys
import time

import search_path  # noqa: F401
import growth
from containers import main
from docker_api import DOCKER, Api, DockerTest
from lab import COMMAND_SECONDS, run, wait_until

# Every container prints a line each second, so that a follower soon has something to read.
TALK = ["sh", "-c", "while echo line; do sleep 1; done"]
# This command shows that it has started, and then ends when its input does.
WAIT = ["sh", "-c", "echo started; exec cat"]
# The raft log, the event log and the record of handled requests are bounded by their numbers of
# entries. These cheap changes make them reach their bounds early in the run.
CONFIGS_PER_ROUND = 50
REPORT_SECONDS = 300


def of_stack(stack):
    return {"label": [f"com.docker.stack.namespace={stack}"]}


def stack_file(release):
    common = {"image": "busybox", "command": TALK, "stop_signal": "SIGKILL"}
    return json.dumps({
        "version": "3.9",
        "services": {
            "web": {**common, "ports": ["80"], "configs": ["page"], "secrets": ["key"],
                    "deploy": {"replicas": 2}},
            "api": {**common, "environment": {"RELEASE": str(release)},
                    "healthcheck": {"test": ["CMD", "true"], "interval": "1s"},
                    "deploy": {"update_config": {"monitor": "1s"}}}},
        "configs": {"page": {"file": "content"}},
        "secrets": {"key": {"file": "content"}}})


class Churn(DockerTest):
    HOSTS = 3
    MANAGERS = 2
    seconds = 3600
    round_seconds = 12
    seed = 1

    def setUp(self):
        self.random = random.Random(self.seed)
        self.counts = collections.Counter()
        self.shoal_sockets = {host: self.lab.env(host)["SOCKET"] for host in self.hosts}
        self.apis = {host: Api(path) for host, path in self.sockets.items()}
        self.program = self.lab.on("h1", "sh", "-c", "command -v shoal").stdout.strip()
        (self.files / "content").write_text("content\n")

    def manager(self):
        return self.random.choice(self.hosts[:self.MANAGERS])

    def shoal(self, host):
        """Returns the client's command. Entering the host would cost more than most commands."""
        return [self.program, "--socket", self.shoal_sockets[host]]

    def clients(self, host):
        return self.shoal(host), [DOCKER, "--host", f"unix://{self.sockets[host]}"]

    @contextlib.contextmanager
    def killed_afterwards(self, kind, *command):
        """Starts a client, and waits for its first output."""
        self.counts[kind] += 1
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, env=self.environment()) as client:
            try:
                self.assertTrue(select.select([client.stdout], [], [], COMMAND_SECONDS)[0],
                                f"{command} printed nothing")
                if not os.read(client.stdout.fileno(), 1):
                    self.fail(f"{command} ended: {client.stderr.read()}")
                yield
            finally:
                client.kill()

    def running_tasks(self, stack):
        tasks = self.api("GET", "/tasks", filters=of_stack(stack))
        return [task for task in tasks if task["Status"]["State"] == "running"]

    def deploy(self, stack, release):
        def converged():
            specs = [task["Spec"]["ContainerSpec"] for task in self.running_tasks(stack)]
            return len(specs) == 3 and any(f"RELEASE={release}" in (spec.get("Env") or [])
                                           for spec in specs)
        (self.files / "stack.yml").write_text(stack_file(release))
        self.docker("stack", "deploy", "--resolve-image", "never", "-c", self.files / "stack.yml",
                    stack, host=self.manager())
        wait_until(converged, f"{stack} runs release {release}", COMMAND_SECONDS)
        self.counts["stack deploy"] += 1

    def containers(self, stack):
        """Returns pairs of a host and a container's ID."""
        return [(host, row["Id"]) for host, api in self.apis.items()
                for row in api("GET", "/containers/json", filters=of_stack(stack))]

    def remove(self, stack):
        self.docker("stack", "rm", stack, host=self.manager())
        wait_until(lambda: not self.containers(stack), f"{stack} has stopped", COMMAND_SECONDS)
        self.counts["stack rm"] += 1

    def execute(self, kind, *command):
        self.assertEqual(run(*command, "echo", "done", env=self.environment()).stdout, "done\n")
        self.counts[kind] += 1

    def hold_streams(self, streams, host, container, service):
        """Opens every kind of stream. Closing `streams` kills their clients."""
        def hold(kind, *command):
            streams.enter_context(self.killed_afterwards(kind, *command))
        for client in self.clients(host):
            hold("abandoned exec", *client, "exec", "-i", container, *WAIT)
            hold("log follower", *client, "logs", "-f", "--tail", "5", container)
            hold("event follower", *client, "events", "--since", "1m")
        for client in self.clients(self.manager()):
            hold("service log follower", *client, "service", "logs", "-f", "--tail", "5", service)
        hold("abandoned service exec", *self.shoal(self.manager()), "service", "exec", "-i",
             service, *WAIT)

    def use(self, host, container, service):
        for client in self.clients(host):
            self.execute("exec", *client, "exec", container)
        self.execute("service exec", *self.shoal(self.manager()), "service", "exec", service)
        self.apis[host]("POST", f"/containers/{container}/exec", {"Cmd": ["true"]})
        self.counts["exec that is never started"] += 1

    def replace_configs(self, stack):
        api = self.apis[self.manager()]
        for number in range(CONFIGS_PER_ROUND):
            made = api("POST", "/configs/create", {"Name": f"{stack}-{number}", "Data": "YQ=="})
            api("DELETE", f"/configs/{made['ID']}")
        self.counts["config create and rm"] += CONFIGS_PER_ROUND

    def play_round(self, stack, steady):
        """`steady` uses a lasting container, because a removal would free what it collects."""
        self.replace_configs(stack)
        self.deploy(stack, 1)
        service = "steady" if steady else f"{stack}_web"
        target = (*self.random.choice(self.containers("steady" if steady else stack)), service)
        self.use(*target)
        with contextlib.ExitStack() as streams:
            self.hold_streams(streams, *target)
            self.deploy(stack, 2)
            if self.random.random() < 0.5:
                streams.close()  # Otherwise the clients outlive the stack.
            self.remove(stack)

    def processes(self):
        places = {host: self.lab.env(host) for host in self.hosts}
        return {f"{host} {program}": int(place[key]) for host, place in places.items()
                for program, key in (("shoald", "PID"), ("shoal-dataplane", "DATA_PLANE"))}

    def report(self, series, elapsed):
        print(f"\nafter {elapsed:.0f} s, {self.counts.total()} operations: {dict(self.counts)}",
              growth.table(series), sep="\n", file=sys.stderr)

    def test_resources_level_off(self):
        run(*self.shoal("h1"), "network", "create", "-d", "overlay", "--opt", "encrypted", "steady")
        run(*self.shoal("h1"), "service", "create", "--name", "steady", "--mode", "global",
            "--network", "steady", "--no-resolve-image", "--stop-signal", "KILL",
            "--container-label", "com.docker.stack.namespace=steady", "busybox", *TALK)
        processes = self.processes()
        series = collections.defaultdict(list)
        start = reported = time.monotonic()
        for number in itertools.count():
            for name, pid in processes.items():
                for quantity, value in growth.sample(pid).items():
                    series[name, quantity].append(value)
            begun = time.monotonic()
            if begun - start >= self.seconds and number >= growth.PARTS:
                break
            if begun - reported >= REPORT_SECONDS and number >= growth.PARTS:
                self.report(series, begun - start)
                reported = begun
            self.play_round(f"stack{number}", steady=number % 2)
            time.sleep(max(1, begun + self.round_seconds - time.monotonic()))
        self.report(series, time.monotonic() - start)
        for name, pid in processes.items():
            print(f"threads of {name}: {growth.thread_names(pid)}", file=sys.stderr)
        self.assertEqual(growth.still_growing(series), {}, "these still grow late in the run")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=Churn.seconds)
    parser.add_argument("--round-seconds", type=float, default=Churn.round_seconds,
                        help="the shortest time of a round")
    parser.add_argument("--seed", type=int, default=Churn.seed)
    options = parser.parse_args()
    Churn.seconds, Churn.round_seconds = options.seconds, options.round_seconds
    Churn.seed = options.seed
    del sys.argv[1:]
    main()
