"""The cost of `exec` and of a health check, against Docker and against the layers below both.

`ctr task exec` and `runc exec` enter Shoal's container, so they show how much of Shoal's time
belongs to containerd and to runc. `docker exec` also enters it, through Shoal's Docker API.
"""

import os
import pathlib
import pty
import subprocess
import time

import docker_programs
from engines import all_engines, detail_row, result_rows, table
from measure import Series, ratio, say, verdict_row, wait_until

TARGET = 0.7
CRUN_TARGET = 0.5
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


def other_clients(engine, container, pid):
    """Returns further commands that run `true` in Shoal's container."""
    words = pathlib.Path(f"/proc/{parent(pid)}/cmdline").read_text().split("\0")
    namespace = words[words.index("-namespace") + 1]
    return {
        "docker exec": (docker_programs.client(), "-H", f"unix://{engine.docker_socket}", "exec",
                        container, "true"),
        "ctr task exec": ("ctr", "-a", engine.containerd_socket, "-n", namespace, "task", "exec",
                          "--exec-id", "floor", container, "true"),
        "runc exec": ("runc", "--root", f"/run/containerd/runc/{namespace}", "exec",
                      container, "true"),
    }


def exec_rows(engines, rounds):
    started = {name: engine.start("target") for name, engine in engines.items()}
    rows = []
    for flags in ((), ("-i",), ("-t",), ("-it",)):
        commands = {name: (*engine.client, "exec", *flags, "target", "true")
                    for name, engine in engines.items()}
        others = {} if flags else other_clients(engines["shoal"], *started["shoal"])
        times = in_turns({**commands, **others}, rounds, terminal="t" in "".join(flags))
        what = "`" + " ".join(("exec", *flags, "CONTAINER", "true")) + "`"
        rows += result_rows(what, times, TARGET)
        rows.append(detail_row("with crun", times["crun"], times["docker"]))
        rows += [f"| (`{name}` in Shoal's container) | {times[name].text()} | "
                 f"| {ratio(times[name], times['docker'])[0]:.2f} | | |" for name in others]
        say(f"{what}: done")
    return rows


def health_usage(engine, pid):
    """Returns the checks so far, and the CPU time of the daemon, containerd and the shim."""
    checks = os.stat(f"/proc/{pid}/root/tmp/checks").st_size
    return checks, *map(cpu_ms, (engine.daemon, engine.containerd, parent(pid)))


def health_rows(engines):
    """All engines run their checks at the same time."""
    pids = {name: engine.start("checked", *HEALTH_FLAGS)[1] for name, engine in engines.items()}
    parts = ("in all", "the daemon", "containerd", "the shim, the runtime and the command")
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

    def shares(name):
        return [detail_row(*each) for each in zip(parts[1:], cpu[name][1:], cpu["docker"][1:])]

    whole = {name: series[0] for name, series in cpu.items()}
    with_runc, *baseline = result_rows("CPU time of a health check", whole, TARGET)
    return [with_runc, *shares("shoal"), *baseline,
            verdict_row("CPU time of a health check with crun", whole["crun"],
                        ("Docker with runc", whole["docker"]), CRUN_TARGET, at_least=False),
            *shares("crun")]


def measure(options):
    """Returns the table of results."""
    with all_engines(crun=True) as engines:
        return table(exec_rows(engines, options.rounds * EXECS_PER_ROUND) + health_rows(engines))
