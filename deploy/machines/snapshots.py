"""Saves a whole cluster with its memory, and returns to it.

  ROOT/snapshots/NAME/cuts         the cuts of the fabric
  ROOT/snapshots/NAME/hI/          the machine's files, and `memory` if the machine was on

All machines stop before the first one is saved, and all are loaded before the first one continues.
No node therefore meets a peer from its future, which would look like lost state or a clone. The
machines' monotonic clocks stand still in between, so no timeout expires either.
"""
import contextlib
import json
import re
from pathlib import Path

import faults
import power
from arguments import split
from cluster import Cluster
from failure import Failure, Misuse
from machine import Machine
from qemu import Monitor
from tools import exit_on_signals, in_parallel, run
from uplink import CONFIGURE

FILES = ("settings", "disk", "kernel", "initramfs", "command", "machine", "handles", "joined",
         *faults.FILES, "ready")


def directory_of(cluster: Cluster, name: str) -> Path:
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}", name):
        raise Misuse(f'invalid snapshot name "{name}": expected up to 64 letters, digits and _.-')
    return cluster.root / "snapshots" / name


def require(cluster: Cluster, saved: Path) -> None:
    if not saved.exists():
        raise Failure(f'snapshot "{saved.name}" does not exist; see: {cluster.command} snapshot')


def copy_files(source: Path, target: Path) -> None:
    target.mkdir(exist_ok=True)
    for name in FILES:
        if name != "ready":  # Commands without a lock must not miss the machine meanwhile.
            (target / name).unlink(missing_ok=True)
    run("cp", "--reflink=auto", "--sparse=always", "--preserve=mode,timestamps",
        *(source / name for name in FILES if (source / name).exists()), target)


def discard(cluster: Cluster, saved: Path | None = None) -> Path:
    """Removes a snapshot in one step, and what a killed command left. Returns the place of both."""
    partial = cluster.root / "snapshots/.partial"
    if partial.exists():
        cluster.delete(partial)
    if saved:
        cluster.delete(saved.rename(partial))
    return partial


def save(cluster: Cluster, saved: Path) -> None:
    machines = cluster.chosen(["all"])
    running = [machine for machine in machines if machine.pid()]
    if saved.exists():
        raise Failure(f'snapshot "{saved.name}" exists; to remove it, run: {cluster.command} '
                      f"snapshot --rm {saved.name}")
    for machine in running:
        machine.require_power()
        remedy = f"run this first: {cluster.command} reboot {machine.name}"
        if not machine.monitor.exists():
            raise Failure(f"an earlier release booted {machine.name}; {remedy}")
        if path := machine.sharing.changed_file():
            raise Failure(f"{path} has changed since {machine.name} booted; {remedy}")
    in_parallel(faults.resume, running)  # An earlier snapshot may have been killed.
    saved.parent.mkdir(mode=0o700, exist_ok=True)
    partial = discard(cluster)
    partial.mkdir()

    def save_one(machine: Machine) -> None:
        (partial / machine.name).mkdir()
        if machine in running:
            with contextlib.closing(Monitor(machine.name, machine.monitor)) as monitor:
                monitor.save(partial / machine.name / "memory")
        copy_files(machine.dir, partial / machine.name)

    try:
        in_parallel(faults.stop_time, running)
        in_parallel(save_one, machines)
        (partial / "cuts").write_text(json.dumps(sorted(cluster.fabric.cuts())))
        partial.rename(saved)
    finally:
        try:
            in_parallel(faults.resume, running)
        finally:
            discard(cluster)


def load(cluster: Cluster, saved: Path) -> None:
    require(cluster, saved)
    machines = [Machine(cluster, path.name) for path in sorted(saved.glob("h*"))]
    running = [machine for machine in machines if (saved / machine.name / "memory").exists()]
    in_parallel(Machine.power_off, cluster.machines())
    for machine in cluster.machines():
        if not (saved / machine.name).exists():
            machine.remove()
    in_parallel(lambda machine: copy_files(saved / machine.name, machine.dir), machines)
    power.prepare_network(cluster)
    cluster.fabric.set_cuts(map(tuple, json.loads((saved / "cuts").read_text())))

    def load_one(machine: Machine) -> None:
        machine.start_qemu("-S", "-incoming", "defer")
        try:
            with contextlib.closing(Monitor(machine.name, machine.monitor)) as monitor:
                monitor.load(saved / machine.name / "memory")
        except Failure as failure:
            raise Failure(f"{failure}; {machine.last_words()}") from None

    try:
        in_parallel(load_one, running)
    except BaseException as error:
        in_parallel(Machine.power_off, running)
        if not isinstance(error, Failure):
            raise
        raise Failure(f'{error}\nThe machines cannot continue from snapshot "{saved.name}", but '
                      f"they have its disks. To boot from those, run: {cluster.command} up"
                      ) from None
    in_parallel(faults.resume, running)
    for machine in running:
        machine.forwards.open()
    if cluster.uplink.is_wanted():
        in_parallel(lambda machine: machine.must("sh", "-ec", CONFIGURE), running)


def snapshot(cluster: Cluster, arguments: list[str]) -> None:
    words, options = split(arguments, valued=["--rm"])
    if not arguments:
        for path in sorted(cluster.root.glob("snapshots/[!.]*")):
            print(path.name)
        return
    if len(words) + len(options) != 1:
        raise Misuse("expected: snapshot [NAME], or snapshot --rm NAME")
    saved = directory_of(cluster, words[0] if words else options[0][1])
    exit_on_signals()
    with cluster.lock():
        if words:
            save(cluster, saved)
        else:
            require(cluster, saved)
            discard(cluster, saved)


def restore(cluster: Cluster, arguments: list[str]) -> None:
    if len(arguments) != 1:
        raise Misuse("expected: restore NAME")
    saved = directory_of(cluster, arguments[0])
    exit_on_signals()
    with cluster.lock():
        load(cluster, saved)
