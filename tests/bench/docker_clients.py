"""The Docker API: the same client against Shoal and against dockerd, in turns."""

import contextlib
import json
import pathlib
import tempfile
import time

import boxes
import docker_programs
from containers import root_file_system
from docker_api import Api
from dockerd import ADDRESS, Dockerd
from measure import Series, resident_mb, run, say, verdict_row, wait_until

SERVICES_IN_STACK = 10
LISTED = 300


class Engine:
    def __init__(self, socket):
        self.socket, self.api = socket, Api(socket, version="1.41")

    def docker(self, *arguments):
        return run(docker_programs.client(), "-H", f"unix://{self.socket}", *arguments)

    def timed(self, *arguments):
        begun = time.monotonic()
        self.docker(*arguments)
        return (time.monotonic() - begun) * 1e3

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


def compare(what, bar, engines, rounds, sample):
    ours, theirs = Series("ms"), Series("ms")
    for number in range(rounds + 1):
        for series, engine in zip((ours, theirs), engines):
            took = sample(engine)
            if number > 0:  # The first round warms the caches.
                series.add(took)
    say(f"{what}: done")
    return verdict_row(what, ours, ("dockerd", theirs), bar, at_least=False)


def measure(options):
    """Returns the table of results."""
    with contextlib.ExitStack() as stack:
        stack.enter_context(boxes.lab(1))
        host = boxes.environment(1)
        idle = resident_mb(host["PID"])
        files = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        dockerd = Dockerd(docker_programs.directory())
        stack.callback(dockerd.stop)
        dockerd.wait()
        engines = Engine(host["DOCKER_SOCKET"]), Engine(dockerd.socket)
        root_file_system(files / "root.tar")
        engines[1].docker("import", "-c", 'CMD ["sh"]', files / "root.tar", "box")
        engines[1].docker("swarm", "init", "--advertise-addr", ADDRESS)
        # With dnsrr, dockerd needs no IPVS.
        service = {"image": "box", "command": ["sleep", "1000"], "stop_grace_period": "1ms",
                   "deploy": {"endpoint_mode": "dnsrr"}}
        (files / "stack.yml").write_text(json.dumps({
            "version": "3.8", "services": {f"s{n}": service for n in range(SERVICES_IN_STACK)}}))

        rows = [compare(f"a stack of {SERVICES_IN_STACK} services runs", 0.33, engines,
                        max(1, options.rounds // 3), lambda e: e.deploy(files / "stack.yml"))]
        for engine in engines:
            engine.docker("network", "create", "-d", "overlay", "--attachable", "net")
        rows.append(compare("`docker run --rm` on an overlay", 0.4, engines, options.rounds,
                            lambda e: e.timed("run", "--rm", "--network", "net", "box", "true")))
        for engine in engines:
            engine.fill()
        for command in (("ps", "-a"), ("service", "ls")):
            rows.append(compare(f"`docker {' '.join(command)}` of {LISTED}", 0.5, engines,
                                options.rounds, lambda e, c=command: e.timed(*c)))
    return "\n".join(["| what | Shoal | peer | ratio | bar | |", "|---|---|---|---|---|---|", *rows,
                      "", f"The idle manager had {idle:.1f} MB resident."]) + "\n"
