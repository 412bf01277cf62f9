"""Runs a cluster of virtual machines. It works like deploy/lab, but each host has its own kernel.

usage: deploy/vm COMMAND
  up [N] [OPTION]...      Create or boot machines h1..hN (at most 9); without N, only boot.
                          It installs missing packages, and builds Shoal if there is no build.
    --managers M          h1 runs `shoal init` and the others join; the first M are managers
    --no-join             Create no cluster
    --kvm                 Use KVM if it works on this host; by default, the CPUs are emulated
    --internet            Let all machines reach what this host reaches, except its loopback
                          The other options describe new machines, which by default are like h1:
    --systemd             Boot Debian 12 with systemd and Shoal's package from a persistent disk
    --package FILE        As --systemd, but install this package instead of building one
    --cpus N  --memory SIZE  --disk SIZE
                          The defaults are 1, 1G, and 2G (with systemd 8G)
    --kernel [hI=]SUITE|DIR
                          Boot the kernel of a Debian suite, or a kernel package unpacked in DIR
  shell hI                Open a root shell on machine hI
  exec hI -- CMD...       Run CMD on machine hI
  cp [hI:]PATH [hI:]PATH  Copy a file or a directory to or from a machine
  load FILE [hI...]       Load an image archive on all machines, or on the named ones
  forward hI [OUTER:]PORT Open a machine's TCP port on 127.0.0.1:OUTER; 0 picks a free port
  forward [--rm OUTER]    List the forwarded ports, or close one
  env hI                  Print shell assignments: ADDRESS, SOCKET, PID and others for use in the
                          machine; LOG, CONSOLE, FABRIC, OUTER_SOCKET and OUTER_DOCKER_SOCKET for
                          use outside it
  kill|stop hI...|all     Send SIGKILL or SIGTERM to the daemon; its state is kept
  start|restart hI...|all Start or restart the daemon
  shutdown [hI...|all]    Shut down cleanly and keep the disks (default: all); `up` boots again
  reboot hI...|all        Shut down cleanly, and boot again
  power hI...|all off|on  Cut the power, or boot again from the same disk
  cut hI [hJ...]          Drop all underlay traffic of hI, or only that between hI and each hJ
  impair hI...|all [--delay 100ms] [--loss 5%] [--rate 10mbit]
                          Degrade a machine's link in each direction, until `heal` or its next boot
  heal                    Undo every cut and impairment
  status                  List the machines with their roles and daemons
  log hI                  Print the path of the daemon's log
  down                    Remove the machines and everything created for them
environment:
  SHOAL_VM=NAME           Use a separate cluster with this name
  SHOAL_VM_BOOT=ARGUMENTS Further kernel arguments for this power-on, such as ipv6.disable=1
  SHOAL_BIN_DIR=DIR       Directory of shoald and shoal (default build/release/bin or build/dev/bin)

Without --systemd, the machines are light. They mount this host's /usr, deploy/, tests/, unpacked
test packages and programs read-only, and see a new build after the next power-on. Only /var/lib is
on such a machine's disk and survives a power cut, and the kernel's limits are its defaults.
See docs/guides/test-clusters.md.
"""
import os
import sys
from collections.abc import Callable

import impair
import power
import terminal
import transfer
from arguments import number, split
from cluster import Cluster
from failure import Failure, Misuse
from forwards import LOOPBACK
from machine import Machine
from tools import SLOW_SECONDS, in_parallel
from up import up

MAX_PORT = 65535
DAEMON_VERBS = ("kill", "stop", "start", "restart")


def one(cluster: Cluster, names: list[str]) -> Machine:
    if len(names) != 1:
        raise Misuse("expected one machine, such as h1")
    return cluster.machine(names[0])


def chosen(cluster: Cluster, names: list[str]) -> list[Machine]:
    if not names:
        raise Misuse("expected machine names, or all")
    if names == ["all"]:
        return cluster.machines()
    return [cluster.machine(name) for name in dict.fromkeys(names)]


def at_least_one(cluster: Cluster, names: list[str]) -> list[Machine]:
    if machines := chosen(cluster, names):
        return machines
    raise Failure(f"there are no machines; try: {cluster.command} up 3")


def execute(cluster: Cluster, arguments: list[str]) -> None:
    if len(arguments) < 3 or arguments[1] != "--":
        raise Misuse("expected: exec hI -- CMD...")
    terminal.execute(cluster.machine(arguments[0]),
                     {"command": arguments[2:], "directory": os.getcwd()})


def load(cluster: Cluster, arguments: list[str]) -> None:
    if not arguments:
        raise Misuse("expected: load FILE [hI...]")
    path, *names = arguments
    if not os.path.isfile(path):
        raise Failure(f'cannot load "{path}": expected a file, as `docker save` writes it')

    def load_on(machine: Machine) -> None:
        with open(path, "rb") as file:
            printed = machine.must("sh", "-ec", 'shoal --timeout "$0" load; sync', SLOW_SECONDS,
                                   source=file, seconds=SLOW_SECONDS)
        sys.stdout.write("".join(f"{machine.name}: {line}\n" for line in printed.splitlines()))

    in_parallel(load_on, at_least_one(cluster, names or ["all"]))


def forward(cluster: Cluster, arguments: list[str]) -> None:
    words, options = split(arguments, valued=["--rm"])
    known = {outer: (machine, inner) for machine in cluster.machines()
             for outer, inner in machine.forwards.ports().items()}
    if not arguments:
        for outer, (machine, inner) in sorted(known.items()):
            print(f"{LOOPBACK}:{outer} -> {machine.name}:{inner}" +
                  ("" if machine.forwards.is_open(outer) else " (closed)"))
    elif len(options) == 1 and not words:
        outer = number(options[0][1], MAX_PORT, "--rm")
        if outer not in known:
            raise Failure(f"port {outer} is not forwarded; see: {cluster.command} forward")
        with cluster.lock():
            known[outer][0].forwards.remove(outer)
    elif len(words) == 2 and not options:
        first, colon, second = words[1].partition(":")
        inner = number(second if colon else first, MAX_PORT, "PORT")
        outer = number(first, MAX_PORT, "OUTER", least=0)
        machine = cluster.machine(words[0])
        machine.require_power()
        if outer in known and (known[outer][0].name, known[outer][1]) != (machine.name, inner):
            raise Failure(f"port {outer} already leads to port {known[outer][1]} of "
                          f"{known[outer][0].name}; close it first: {cluster.command} forward "
                          f"--rm {outer}")
        with cluster.lock():
            print(f"{LOOPBACK}:{machine.forwards.add(outer, inner)} -> {machine.name}:{inner}")
    else:
        raise Misuse("expected: forward hI [OUTER:]PORT, or forward --rm OUTER")


def environment(cluster: Cluster, arguments: list[str]) -> None:
    machine = one(cluster, arguments)
    pid = machine.daemon("pid") if machine.pid() else ""
    print(f"ADDRESS={machine.address}\nADDRESS6={machine.address6}\nSOCKET=/run/shoal/shoal.sock\n"
          f"STATE_DIR=/var/lib/shoal\nPID={pid}\nLOG={machine.log}\n"
          f"CONSOLE={machine.dir / 'console'}\nFABRIC={cluster.fabric.path}\n"
          f"OUTER_SOCKET={machine.dir / 'shoal.sock'}\n"
          f"OUTER_DOCKER_SOCKET={machine.dir / 'docker.sock'}")


def switch_power(cluster: Cluster, arguments: list[str]) -> None:
    *names, state = arguments or [""]
    if state not in ("on", "off"):
        raise Misuse("expected: power hI...|all off|on")
    if state == "off":
        in_parallel(Machine.power_off, chosen(cluster, names))
    else:
        power.boot(cluster, chosen(cluster, names))


def shutdown(cluster: Cluster, arguments: list[str]) -> None:
    power.shut_down(cluster, at_least_one(cluster, arguments or ["all"]))


def reboot(cluster: Cluster, arguments: list[str]) -> None:
    machines = at_least_one(cluster, arguments)
    power.shut_down(cluster, machines)
    power.boot(cluster, machines)


def cut(cluster: Cluster, arguments: list[str]) -> None:
    machine, *others = at_least_one(cluster, arguments)
    with cluster.lock():
        cluster.prepare_fabric()
    cluster.fabric.cut(machine.name, [other.name for other in others])


def impair_links(cluster: Cluster, arguments: list[str]) -> None:
    names, options = split(arguments, valued=impair.OPTIONS)
    netem = impair.netem_arguments(dict(options))
    in_parallel(lambda machine: impair.impair(machine, netem), at_least_one(cluster, names))


def heal(cluster: Cluster, _: list[str]) -> None:
    machines = at_least_one(cluster, ["all"])
    if cluster.fabric.path.exists():
        cluster.fabric.heal()
    in_parallel(impair.heal, machines)


def status(cluster: Cluster, _: list[str]) -> None:
    def line(machine: Machine) -> tuple[str, str]:
        if not machine.pid():
            return "-", "powered off"
        pid = machine.daemon("pid")
        code, said, _ = machine.run("shoal", "--timeout", "5", "status", "--format",
                                    "{{.Membership}} {{.Role}}")
        membership, _, role = said.strip().partition(" ")
        role = {"active": role, "pending": "pending"}.get(membership, "-") if not code else "-"
        return role, f"running, pid {pid}" if pid else "stopped"

    machines = cluster.machines()
    if not machines:
        print("no virtual machines; try: deploy/vm up 3")
        return
    print(f"{'HOST':6}{'ADDRESS':17}{'ROLE':10}DAEMON")
    for machine, (role, daemon) in zip(machines, in_parallel(line, machines)):
        print(f"{machine.name:6}{machine.address:17}{role:10}{daemon}")


def down(cluster: Cluster, names: list[str]) -> None:
    if names:  # `down h2` must not delete the other machines.
        raise Misuse("down removes all machines, and takes no arguments")
    with cluster.lock():
        cluster.down()


VERBS: dict[str, Callable[[Cluster, list[str]], None]] = {
    "up": up, "shell": lambda cluster, names: terminal.shell(one(cluster, names)), "exec": execute,
    "cp": transfer.copy, "load": load, "forward": forward, "env": environment,
    "shutdown": shutdown, "reboot": reboot, "power": switch_power, "cut": cut,
    "impair": impair_links, "heal": heal, "status": status,
    "log": lambda cluster, names: print(one(cluster, names).log), "down": down}


def main() -> None:
    verb, *arguments = sys.argv[1:] or ["help"]
    if verb in ("help", "-h", "--help") or arguments in (["-h"], ["--help"]):
        print(str(__doc__).strip())
        return
    if verb not in VERBS and verb not in DAEMON_VERBS:
        raise Misuse(f'unknown command "{verb}"')
    if os.geteuid():
        raise Failure(f"must be run as root to create network namespaces: sudo deploy/vm {verb}")
    os.umask(0o022)  # The owner of a machine's sockets must be able to reach them.
    os.environ["PATH"] = os.environ.get("PATH", os.defpath) + ":/usr/sbin:/sbin"
    cluster = Cluster(os.environ.get("SHOAL_VM", ""))
    if verb in DAEMON_VERBS:
        in_parallel(lambda machine: machine.daemon(verb), chosen(cluster, arguments))
    else:
        VERBS[verb](cluster, arguments)


if __name__ == "__main__":
    try:
        main()
    except Misuse as error:
        print(f"vm: {error}\nSee deploy/vm --help.", file=sys.stderr)
        sys.exit(2)
    except (Failure, OSError) as error:
        print(f"vm: {error}", file=sys.stderr)
        sys.exit(1)
    except KeyboardInterrupt:
        print("vm: interrupted", file=sys.stderr)
        sys.exit(130)
