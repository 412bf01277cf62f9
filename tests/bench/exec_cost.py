"""The cost of `exec` and of a health check, against Docker and against the layers below both.

`ctr task exec` and `runc exec` enter Shoal's container, so they show how much of Shoal's time
belongs to containerd and to runc. `docker exec` also enters it, through Shoal's Docker API.
"""

import contextlib
import json
import os
import pathlib
import pty
import subprocess
import tempfile
import time

import boxes
import docker_programs
from containers import root_file_system
from dockerd import Dockerd
from measure import Series, program, ratio, run, say, verdict_row, wait_until

TARGET = 0.7
EXECS_PER_ROUND = 3
HEALTH_ROUNDS, HEALTH_SECONDS = 5, 2
TICK_MS = 1000 / os.sysconf("SC_CLK_TCK")
# Each check appends one byte, so the size of the file counts the checks.
HEALTH_FLAGS = ("--health-cmd", "echo >>/tmp/checks", "--health-interval", "50ms")


def stat_fields(pid):
    """Returns the fields of /proc/PID/stat, starting with the state."""
    return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()


def parent(pid):
    return int(stat_fields(pid)[1])


def cpu_ms(pid):
    """Returns the CPU time of a process and of the children that it has reaped."""
    clock = (~pid << 3) | 2  # This is what clock_getcpuclockid(3) returns.
    return time.clock_gettime(clock) * 1e3 + sum(map(int, stat_fields(pid)[13:15])) * TICK_MS


class Engine:
    """A command line, with the daemon and the containerd behind it."""

    def __init__(self, client, daemon, containerd):
        self.client, self.daemon, self.containerd = client, daemon, containerd

    def start(self, name, *flags):
        """Starts a container, and returns its ID and its process ID."""
        run(*self.client, "run", "-d", "--name", name, *flags, "box", "sleep", "1000000")
        container = json.loads(run(*self.client, "inspect", name))[0]
        return container["Id"], container["State"]["Pid"]

    def remove(self, name):
        run(*self.client, "rm", "-f", name, check=False)


def timed(command, terminal):
    """Returns a command's wall time in milliseconds. Its input stays open and empty."""
    our_end, their_end = pty.openpty() if terminal else reversed(os.pipe())
    output = their_end if terminal else subprocess.PIPE
    try:
        begun = time.monotonic()
        # A timeout would make Python poll for the exit, which rounds the time up.
        subprocess.run(list(map(str, command)), stdin=their_end, stdout=output, stderr=output,
                       check=True)
        return (time.monotonic() - begun) * 1e3
    finally:
        os.close(our_end)
        os.close(their_end)


def in_turns(commands, rounds, terminal=False):
    """Returns the times of each command. The order rotates, and the first round only warms up."""
    times = {name: Series("ms") for name in commands}
    names = list(commands)
    for number in range(rounds + 1):
        for name in names:
            took = timed(commands[name], terminal)
            if number > 0:
                times[name].add(took)
        names.append(names.pop(0))
    return times


def other_clients(socket, container, pid):
    """Returns further commands that run `true` in Shoal's container."""
    words = pathlib.Path(f"/proc/{parent(pid)}/cmdline").read_text().split("\0")
    namespace = words[words.index("-namespace") + 1]
    return {
        "docker exec": (docker_programs.client(), "-H",
                        f"unix://{boxes.environment(1)['DOCKER_SOCKET']}", "exec", container,
                        "true"),
        "ctr task exec": ("ctr", "-a", socket, "-n", namespace, "task", "exec",
                          "--exec-id", "floor", container, "true"),
        "runc exec": ("runc", "--root", f"/run/containerd/runc/{namespace}", "exec",
                      container, "true"),
    }


def exec_rows(engines, socket, rounds):
    container, pid = engines["shoal"].start("target")
    engines["docker"].start("target")
    rows = []
    for flags in ((), ("-i",), ("-t",), ("-it",)):
        commands = {name: (*engine.client, "exec", *flags, "target", "true")
                    for name, engine in engines.items()}
        others = {} if flags else other_clients(socket, container, pid)
        times = in_turns({**commands, **others}, rounds, terminal="t" in "".join(flags))
        what = "`" + " ".join(("exec", *flags, "CONTAINER", "true")) + "`"
        rows.append(verdict_row(what, times["shoal"], ("Docker", times["docker"]), TARGET,
                                at_least=False))
        rows += [f"| (`{name}` in Shoal's container) | {times[name].text()} | "
                 f"| {ratio(times[name], times['docker'])[0]:.2f} | | |" for name in others]
        say(f"{what}: done")
    return rows


def health_usage(engine, pid):
    """Returns the checks so far, and the CPU time of the daemon, containerd and the shim."""
    checks = os.stat(f"/proc/{pid}/root/tmp/checks").st_size
    return checks, *map(cpu_ms, (engine.daemon, engine.containerd, parent(pid)))


def health_rows(engines):
    """Both engines run their checks at the same time."""
    pids = {name: engine.start("checked", *HEALTH_FLAGS)[1] for name, engine in engines.items()}
    parts = ("in all", "the daemon", "containerd", "the shim, runc and the command")
    cpu = {name: [Series("ms") for _ in parts] for name in engines}

    def usage():
        return {name: health_usage(engine, pids[name]) for name, engine in engines.items()}

    wait_until(usage, 60, "the first health checks")
    for _ in range(HEALTH_ROUNDS):
        before = usage()
        time.sleep(HEALTH_SECONDS)
        wait_until(lambda b=before: all(now[0] >= b[name][0] + 10 for name, now in usage().items()),
                   120, "ten health checks")
        for name, after in usage().items():
            checks, *used = (a - b for a, b in zip(after, before[name]))
            for series, value in zip(cpu[name], (sum(used), *used)):
                series.add(value / checks)
    whole, *shares = zip(parts, cpu["shoal"], cpu["docker"])
    return [verdict_row("CPU time of a health check", whole[1], ("Docker", whole[2]), TARGET,
                        at_least=False),
            *(f"| ({part}) | {ours.text()} | Docker {theirs.text()} "
              f"| {ratio(ours, theirs)[0]:.2f} | | |" for part, ours, theirs in shares)]


@contextlib.contextmanager
def both_engines():
    """Yields the engines by name, and the socket of Shoal's containerd."""
    with contextlib.ExitStack() as stack:
        socket = stack.enter_context(boxes.lab(1))
        host = boxes.environment(1)
        dockerd = Dockerd(docker_programs.directory())
        stack.callback(dockerd.stop)
        dockerd.wait()
        files = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        docker = (docker_programs.client(), "--config", files, "-H", f"unix://{dockerd.socket}")
        root_file_system(files / "root.tar")
        run(*docker, "import", files / "root.tar", "box")
        engines = {
            "shoal": Engine((program("shoal"), "--socket", host["SOCKET"]), int(host["PID"]),
                            int(run("pgrep", "-f", f"^containerd .*{socket}"))),
            "docker": Engine(docker, dockerd.process.pid,
                             int(run("pgrep", "-P", dockerd.process.pid, "containerd"))),
        }
        for engine in engines.values():
            for name in ("target", "checked"):
                stack.callback(engine.remove, name)
        yield engines, socket


def measure(options):
    """Returns the table of results."""
    with both_engines() as (engines, socket):
        rows = exec_rows(engines, socket, options.rounds * EXECS_PER_ROUND) + health_rows(engines)
    return "\n".join(["| what | Shoal | peer | ratio | bar | |", "|---|---|---|---|---|---|",
                      *rows]) + "\n"
