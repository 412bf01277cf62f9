"""The Docker API: the same client against Shoal and against dockerd, in turns."""

import json
import pathlib
import tempfile
import time

import boxes  # noqa: F401 (It adds the fixtures of tests/cluster to the search path.)
import docker_programs
from docker_api import Api
from dockerd import ADDRESS
from engines import all_engines, result_rows, table
from exec_cost import timed
from measure import Series, resident_mb, run, say, wait_until

SERVICES_IN_STACK = 10
LISTED = 300
LISTS_PER_ROUND = 3


class Client:
    def __init__(self, socket):
        self.socket, self.api = socket, Api(socket, version="1.44")

    def docker(self, *arguments):
        return run(docker_programs.client(), "-H", f"unix://{self.socket}", *arguments)

    def timed(self, *arguments):
        return timed((docker_programs.client(), "-H", f"unix://{self.socket}", *arguments), False)

    def deploy(self, file):
        """Returns the milliseconds until all tasks run, and removes the stack."""
        begun = time.monotonic()
        self.docker("stack", "deploy", "--resolve-image", "never", "-c", file, "bench")
        wait_until(lambda: sum(task["Status"]["State"] == "running"
                               for task in self.api("GET", "/tasks")) == SERVICES_IN_STACK,
                   120, "all tasks")
        took = (time.monotonic() - begun) * 1e3
        self.docker("stack", "rm", "bench")
        wait_until(lambda: not self.api("GET", "/containers/json", all=1) and
                   not self.api("GET", "/networks", filters={"name": ["bench"]}), 120, "removal")
        return took

    def fill(self):
        """Containers that are only created, and services without replicas, keep the CPUs idle."""
        for number in range(LISTED):
            self.api("POST", "/containers/create", {"Image": "box"})
            self.api("POST", "/services/create", {
                "Name": f"s{number}", "TaskTemplate": {"ContainerSpec": {"Image": "box"}},
                "Mode": {"Replicated": {"Replicas": 0}}})


def compare(what, bar, clients, rounds, sample):
    times = {name: Series("ms") for name in clients}
    names = list(clients)
    for number in range(rounds + 1):
        for name in names:
            took = sample(clients[name])
            if number > 0:  # The first round warms the caches.
                times[name].add(took)
        names.append(names.pop(0))
    say(f"{what}: done")
    return result_rows(what, times, bar)


def measure(options):
    """Returns the table of results."""
    with all_engines() as engines, tempfile.TemporaryDirectory() as directory:
        idle = resident_mb(engines["shoal"].daemon)
        clients = {name: Client(engine.docker_socket) for name, engine in engines.items()}
        clients["docker"].docker("swarm", "init", "--advertise-addr", ADDRESS)
        # With dnsrr, dockerd needs no IPVS.
        service = {"image": "box", "command": ["sleep", "1000"], "stop_grace_period": "1ms",
                   "deploy": {"endpoint_mode": "dnsrr"}}
        stack = pathlib.Path(directory, "stack.yml")
        stack.write_text(json.dumps({
            "version": "3.8", "services": {f"s{n}": service for n in range(SERVICES_IN_STACK)}}))

        rows = compare(f"a stack of {SERVICES_IN_STACK} services runs", 0.33, clients,
                       max(1, options.rounds // 3), lambda c: c.deploy(stack))
        for client in clients.values():
            client.docker("network", "create", "-d", "overlay", "--attachable", "net")
        rows += compare("`docker run --rm` on an overlay", 0.4, clients, options.rounds,
                        lambda c: c.timed("run", "--rm", "--network", "net", "box", "true"))
        for client in clients.values():
            client.fill()
        for command, bar in ((("ps", "-a"), 0.5), (("service", "ls"), 0.9)):
            rows += compare(f"`docker {' '.join(command)}` of {LISTED}", bar, clients,
                            options.rounds * LISTS_PER_ROUND, lambda c, w=command: c.timed(*w))
    return table(rows) + f"\nThe idle manager had {idle:.1f} MB resident.\n"
