"""The commands of deploy/vm. deploy/common/verbs.txt describes them."""
import os
import subprocess
import sys
from collections.abc import Callable
from functools import partial

import cuts
import faults
import impair
import power
import reports
import snapshots
import terminal
import transfer
import verbs
from arguments import number, split
from cluster import Cluster
from failure import Failure, Misuse
from forwards import LOOPBACK
from machine import Machine
from tools import SLOW_SECONDS, in_parallel
from up import up

HELP = """\
Runs a cluster of virtual machines. It works like deploy/lab, but each host has its own kernel.

usage: deploy/vm COMMAND
{verbs}environment:
  SHOAL_VM=NAME           Use a separate cluster with this name
  SHOAL_VM_BOOT=ARGUMENTS Further kernel arguments for this power-on, such as ipv6.disable=1
  SHOAL_BIN_DIR=DIR       Directory of shoald and shoal (default build/release/bin or build/dev/bin)

Without --systemd, the machines are light. They mount this host's /usr, deploy/, tests/, unpacked
test packages and programs read-only, and see a new build after the next power-on. Only /var/lib
and /root are on such a machine's disk, and the kernel's limits are its defaults.
See docs/guides/test-clusters.md."""
MAX_PORT = 65535


def one(cluster: Cluster, names: list[str]) -> Machine:
    if len(names) != 1:
        raise Misuse("expected one machine, such as h1")
    return cluster.machine(names[0])


def change(cluster: Cluster, names: list[str], work: Callable[[Machine], object]) -> None:
    with cluster.changing(names) as machines:
        in_parallel(work, machines)


def execute(cluster: Cluster, arguments: list[str]) -> None:
    if len(arguments) < 3 or arguments[1] != "--":
        raise Misuse("expected: exec hI -- CMD...")
    terminal.execute(cluster.machine(arguments[0]),
                     {"command": arguments[2:], "directory": os.getcwd()})


def load(cluster: Cluster, arguments: list[str]) -> None:
    if not split(arguments)[0]:
        raise Misuse("expected: load FILE [hI...]")
    path, *names = arguments
    if not os.path.isfile(path):
        raise Failure(f'cannot load "{path}": expected a file, as `docker save` writes it')

    def load_on(machine: Machine) -> None:
        with open(path, "rb") as file:
            printed = machine.must("sh", "-ec", 'shoal --timeout "$0" load; sync', SLOW_SECONDS,
                                   source=file, seconds=SLOW_SECONDS)
        sys.stdout.write("".join(f"{machine.name}: {line}\n" for line in printed.splitlines()))

    in_parallel(load_on, cluster.chosen(names or ["all"]))


def forwarded(cluster: Cluster) -> dict[int, tuple[Machine, int]]:
    return {outer: (machine, inner) for machine in cluster.machines()
            for outer, inner in machine.forwards.ports().items()}


def open_port(cluster: Cluster, name: str, ports: str) -> None:
    first, colon, second = ports.partition(":")
    inner = number(second if colon else first, MAX_PORT, "PORT")
    outer = number(first, MAX_PORT, "OUTER", least=0)
    with cluster.changing([cluster.machine(name).name]) as (machine,), cluster.network_lock():
        machine.require_power(if_paused=True)
        holder, target = forwarded(cluster).get(outer, (machine, inner))
        if (holder.name, target) != (name, inner):
            raise Failure(f"port {outer} already leads to port {target} of {holder.name}; close it "
                          f"first: {cluster.command} forward --rm {outer}")
        print(f"{LOOPBACK}:{machine.forwards.add(outer, inner)} -> {name}:{inner}")


def close_port(cluster: Cluster, outer: int) -> None:
    if outer in (known := forwarded(cluster)):
        with cluster.changing([known[outer][0].name]) as (machine,), cluster.network_lock():
            if outer in machine.forwards.ports():
                machine.forwards.remove(outer)
                return
    raise Failure(f"port {outer} is not forwarded; see: {cluster.command} forward")


def forward(cluster: Cluster, arguments: list[str]) -> None:
    words, options = split(arguments, valued=["--rm"])
    if not arguments:
        for outer, (machine, inner) in sorted(forwarded(cluster).items()):
            print(f"{LOOPBACK}:{outer} -> {machine.name}:{inner}" +
                  ("" if machine.forwards.is_open(outer) else " (closed)"))
    elif len(options) == 1 and not words:
        close_port(cluster, number(options[0][1], MAX_PORT, "--rm"))
    elif len(words) == 2 and not options:
        open_port(cluster, *words)
    else:
        raise Misuse("expected: forward hI [OUTER:]PORT, or forward --rm OUTER")


def environment(cluster: Cluster, arguments: list[str]) -> None:
    machine = one(cluster, arguments)
    pid = machine.daemon("pid") if machine.pid() and not machine.is_paused() else ""
    print(f"ADDRESS={machine.address}\nADDRESS6={machine.address6}\nSOCKET=/run/shoal/shoal.sock\n"
          f"STATE_DIR=/var/lib/shoal\nPID={pid}\nLOG={machine.log}\n"
          f"CONSOLE={machine.dir / 'console'}\nFABRIC={cluster.fabric.path}\n"
          f"OUTER_SOCKET={machine.dir / 'shoal.sock'}\n"
          f"OUTER_DOCKER_SOCKET={machine.dir / 'docker.sock'}")


def signal_daemon(verb: str, cluster: Cluster, arguments: list[str]) -> None:
    names, options = split(arguments, ["--daemon-only"])

    def end(machine: Machine) -> None:
        if machine.daemon(f"{verb} --daemon-only" if options else verb):
            raise Failure(f"{machine.name} cannot do --daemon-only, because an earlier release "
                          "created it")

    change(cluster, names, end)


def start_daemon(verb: str, cluster: Cluster, names: list[str]) -> None:
    change(cluster, names, lambda machine: machine.daemon(verb))


def switch_power(cluster: Cluster, arguments: list[str]) -> None:
    *names, state = arguments or [""]
    if state == "off":
        change(cluster, names, Machine.power_off)
    elif state == "on":
        with cluster.changing(names) as machines:
            power.boot(cluster, machines)
    else:
        raise Misuse("expected: power hI...|all off|on")


def shutdown(cluster: Cluster, names: list[str]) -> None:
    with cluster.changing(names or ["all"]) as machines:
        power.shut_down(cluster, machines)


def reboot(cluster: Cluster, names: list[str]) -> None:
    with cluster.changing(names) as machines:
        power.shut_down(cluster, machines)
        power.boot(cluster, machines)


def pause(cluster: Cluster, names: list[str]) -> None:
    with cluster.changing(names) as machines:
        for machine in machines:
            machine.require_power(if_paused=True)
        in_parallel(faults.pause, machines)


def cut(cluster: Cluster, arguments: list[str]) -> None:
    words, one_way = split(arguments, ["--one-way"])
    first, second = cuts.sides(words)
    with cluster.lock(shared=True):
        for name in first + second:
            cluster.machine(name)
        new = cuts.between(first, second, [each.name for each in cluster.machines()], bool(one_way))
        with cluster.network_lock():
            cluster.prepare_fabric()
            cluster.fabric.set_cuts(cluster.fabric.cuts() | new)


def impair_links(cluster: Cluster, arguments: list[str]) -> None:
    names, options = split(arguments, valued=impair.OPTIONS)
    netem = impair.netem_arguments(dict(options))
    change(cluster, names, lambda machine: faults.impair_link(machine, netem))


def heal(cluster: Cluster, names: list[str]) -> None:
    """It waits for another command on a machine only if that machine is impaired."""
    with cluster.lock(shared=True):
        machines = cluster.chosen(names or ["all"])
        with cluster.network_lock():
            if before := cluster.fabric.cuts():
                cluster.fabric.set_cuts(cuts.without(before, (each.name for each in machines)))
    if impaired := [each.name for each in machines if any(each.dir.glob(f"{faults.IMPAIRED}*"))]:
        change(cluster, impaired, lambda machine: faults.end(machine, faults.IMPAIRED))


def clock(cluster: Cluster, arguments: list[str]) -> None:
    *names, offset = arguments or [""]
    if not names or not offset:
        raise Misuse("expected: clock hI...|all OFFSET|reset")
    faults.offset_seconds(offset)
    change(cluster, names, lambda machine: faults.set_clock(machine, offset))


def disk(cluster: Cluster, arguments: list[str]) -> None:
    *names, action = arguments or [""]
    if action == "fill":
        change(cluster, names, faults.fill_disk)
    elif action == "free":
        change(cluster, names, lambda machine: faults.end(machine, faults.DISK_FULL))
    else:
        raise Misuse("expected: disk hI...|all fill|free")


def down(cluster: Cluster, names: list[str]) -> None:
    if names:  # `down h2` must not delete the other machines.
        raise Misuse("down removes all machines, and takes no arguments")
    with cluster.lock():
        cluster.down()


VERBS: dict[str, Callable[[Cluster, list[str]], None]] = {
    "up": up, "shell": lambda cluster, names: terminal.shell(one(cluster, names)), "exec": execute,
    "cp": transfer.copy, "load": load, "forward": forward, "env": environment,
    "shutdown": shutdown, "reboot": reboot, "power": switch_power, "cut": cut,
    "impair": impair_links, "heal": heal, "clock": clock, "disk": disk, "pause": pause,
    "resume": lambda cluster, names: change(cluster, names, faults.resume),
    **{verb: partial(signal_daemon, verb) for verb in ("kill", "stop")},
    **{verb: partial(start_daemon, verb) for verb in ("start", "restart")},
    "snapshot": snapshots.snapshot, "restore": snapshots.restore,
    "status": reports.status, "wait": reports.wait, "logs": reports.logs,
    "log": lambda cluster, names: print(one(cluster, names).log), "down": down}


def main() -> None:
    verb, *arguments = sys.argv[1:] or ["help"]
    if verb in ("help", "-h", "--help") or arguments in (["-h"], ["--help"]):
        print(HELP.format(verbs=verbs.usage()))
        return
    verbs.refuse_what_only_the_lab_does(verb, arguments)
    if verb not in VERBS:
        raise Misuse(f'unknown command "{verb}"')
    if os.geteuid():
        raise Failure(f"must be run as root to create network namespaces: sudo deploy/vm {verb}")
    os.umask(0o022)  # The owner of a machine's sockets must be able to reach them.
    os.environ["PATH"] = os.environ.get("PATH", os.defpath) + ":/usr/sbin:/sbin"
    VERBS[verb](Cluster(os.environ.get("SHOAL_VM", "")), arguments)


if __name__ == "__main__":
    try:
        main()
    except Misuse as error:
        print(f"vm: {error}\nSee deploy/vm --help.", file=sys.stderr)
        sys.exit(2)
    except (Failure, OSError, subprocess.SubprocessError) as error:
        print(f"vm: {error}", file=sys.stderr)
        sys.exit(1)
    except KeyboardInterrupt:
        print("vm: interrupted", file=sys.stderr)
        sys.exit(130)
