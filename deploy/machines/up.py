"""`deploy/vm up`: from a fresh clone, or from stopped machines, to a running cluster."""
import os
import shutil
import tempfile
import time
from pathlib import Path

import kernels
import power
import requirements
import systemd_root
from cluster import Cluster
from failure import Failure
from machine import Machine
from plan import Plan
from settings import Settings
from tools import SOURCE, exit_on_signals, in_parallel, locked, run, say

JOIN_SECONDS = 180
TRY_AGAIN = (9, 10)  # exit codes of shoal: unavailable, deadline exceeded


def names(machines: list[Machine]) -> str:
    return ", ".join(machine.name for machine in machines)


def has_joined(machine: Machine) -> bool:
    return bool((machine.dir / "joined").exists())


def join(machine: Machine, role: str, *command: str) -> None:
    """Makes a machine part of the cluster by `shoal COMMAND`. The daemon gives up, and leaves
    nothing, when that takes long, as it may with emulated processors: then it is tried again."""
    end = time.monotonic() + JOIN_SECONDS
    while not has_joined(machine):
        code, _, errors = machine.run("shoal", "--timeout", JOIN_SECONDS, *command)
        # A member refuses: of this cluster, when an earlier `up` was killed before it noted that.
        _, state, _ = machine.run("shoal", "status", "--format", "{{.Membership}}")
        if state.strip() == "active":
            (machine.dir / "joined").write_text(role)
        elif code not in TRY_AGAIN or time.monotonic() > end:
            raise Failure(f"{machine.name}: shoal {command[0]} failed with exit code {code}: "
                          f"{errors}{machine.log_end()}")


def join_all(machines: list[Machine], managers: int) -> None:
    first, *others = machines

    def join_as(role: str, machine: Machine) -> None:
        if not has_joined(machine):
            token = first.must("shoal", "--timeout", JOIN_SECONDS, "join-token", role, "-q")
            join(machine, role, "join", "--token", token.strip(), f"{first.address}:2377")

    if outside := [machine for machine in machines if not has_joined(machine)]:
        say(f"Joining {names(outside)} to the cluster")
    join(first, "manager", "init", "--advertise-addr", first.address)
    # Managers one after the other: each changes the members of the quorum that accepts the next.
    for machine in others[:managers - 1]:
        join_as("manager", machine)
        if ((machine.dir / "joined").read_text() == "worker" and
                machine.must("shoal", "status", "--format", "{{.Role}}").strip() == "worker"):
            say(f"{machine.name} has joined as a worker, and keeps its role. To change that, run: "
                f"{first.workspace.command} exec h1 -- shoal node promote {machine.name}")
    in_parallel(lambda machine: join_as("worker", machine), others[managers - 1:])


def create(cluster: Cluster, new: dict[str, Settings], package: Path | None) -> None:
    work = cluster.root / "work"
    if work.exists():  # An earlier `up` was killed.
        cluster.delete(work)
    if any(settings.systemd for settings in new.values()):
        say("Installing Debian 12 and Shoal's package for the machines")
        work.mkdir(mode=0o700)  # The root has setuid programs.
        systemd_root.make_server(work / "root", package or cluster.package)
        if package:
            shutil.copy(package, work / "shoal.deb")
            (work / "shoal.deb").rename(cluster.package)
    for name, settings in new.items():
        Machine(cluster, name).make(settings, work / "root" if settings.systemd else None)
    if work.exists():
        cluster.delete(work)


def import_busybox(machine: Machine, image: Path) -> None:
    with open(image, "rb") as file:
        machine.must("sh", "-ec", """shoal --timeout "$0" import -c 'CMD ["sh"]' - busybox; sync""",
                     JOIN_SECONDS, source=file)


def start(cluster: Cluster, plan: Plan, new: list[Machine], scratch: Path) -> None:
    machines = [Machine(cluster, name) for name in plan.names]
    if off := [machine for machine in machines if not machine.pid()]:
        say(f"Booting {names(off)}")
    power.switch_on(cluster, machines)
    power.await_boot(cluster, [machine for machine in cluster.machines() + new
                               if machine.name in plan.names or (plan.internet and machine.pid())])
    if new:
        say("Importing the image busybox")
        run(SOURCE / "deploy/shop/image", scratch / "busybox.tar")
        in_parallel(lambda machine: import_busybox(machine, scratch / "busybox.tar"), new)
    for machine in new:
        (machine.dir / "ready").touch()
    if plan.join:
        join_all(machines, plan.managers)


def choose_accelerator(cluster: Cluster, plan: Plan, settings: Settings) -> None:
    if plan.kvm and cluster.accelerator() != "kvm":
        say("Checking whether KVM works")
        if problem := cluster.try_kvm(kernels.find(settings.kernel)):
            say(f"The CPUs are emulated, because KVM does not work: {problem}")
        elif any(machine.pid() for machine in cluster.machines()):
            say(f"The running machines use KVM after: {cluster.command} reboot all")
    elif not (cluster.root / "accelerator").exists() and os.access("/dev/kvm", os.R_OK | os.W_OK):
        say("The CPUs are emulated. This machine has /dev/kvm, so --kvm may be much faster.")


def print_next_steps(cluster: Cluster) -> None:
    vm, directory = cluster.command, Machine(cluster, "h1").dir
    joined = has_joined(Machine(cluster, "h1"))
    print("\nThe cluster is ready." if joined else "\nThe machines are ready.",
          "Try these commands:\n")
    for command in (f"{vm} shell h1",
                    f"{vm} exec h1 -- shoal run --rm busybox echo hello",
                    f"docker -H unix://{directory}/docker.sock {'node ls' if joined else 'ps'}",
                    f"{vm} shutdown"):
        print(f"    {command}")
    print("\nThe guide is docs/guides/test-clusters.md.")
    if not cluster.uplink.is_wanted():
        print(f"To let the machines pull images, run: {vm} up --internet")


def up(cluster: Cluster, arguments: list[str]) -> None:
    plan = Plan(cluster, arguments)
    exit_on_signals()
    # Downloads and builds come before the lock, so that they never hold up `down`.
    new = plan.new_machines()
    wanted = [new.get(name) or Machine(cluster, name).settings for name in plan.names]
    new_servers = any(settings.systemd for settings in new.values())
    needs_programs = not all(settings.systemd for settings in wanted)
    needs_package = new_servers and not plan.package and not cluster.package.exists()
    requirements.check_toolchain(cluster, needs_programs, needs_package)
    if plan.package:
        requirements.check_package(plan.package)
    with locked(SOURCE / "deploy/machines"):  # All clusters share the packages and the build.
        if any(settings.systemd for settings in wanted):
            requirements.install_packages(systemd=True)
        if needs_programs:
            requirements.install_packages(systemd=False)
        for settings in new.values():
            kernels.find(settings.kernel)
        programs = requirements.programs(cluster) if needs_programs else None
    with tempfile.TemporaryDirectory() as name:
        scratch, package = Path(name), plan.package
        if needs_package:
            with locked(SOURCE / "deploy/machines"):
                package = requirements.make_package(scratch)
        with cluster.lock():
            there, made = cluster.machines(), []
            try:
                new = plan.new_machines()
                made = [Machine(cluster, name) for name in new]
                if programs:
                    (cluster.root / "bin_dir").write_text(str(programs))
                if plan.internet:
                    cluster.prepare_fabric()
                    cluster.uplink.start()
                    cluster.uplink.marker.touch()
                choose_accelerator(cluster, plan, wanted[0])
                create(cluster, new, package)
                start(cluster, plan, made, scratch)
            except BaseException:  # also an exit by a signal: no machine of a failed run stays
                if there:
                    in_parallel(Machine.remove, [each for each in made if each.dir.exists()])
                else:
                    cluster.down()
                raise
    print_next_steps(cluster)
