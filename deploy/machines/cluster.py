"""All the virtual machines of one name."""
import contextlib
import filecmp
import os
import re
from collections.abc import Iterator
from pathlib import Path

import initramfs
import qemu
from failure import Failure, Misuse
from kernels import Kernel
from machine import Machine
from tools import locked
from uplink import Uplink
from workspace import Workspace, kill

MAX_MACHINES = 9       # each takes half a gigabyte, and seconds of a processor to boot


class Cluster(Workspace):
    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.uplink = Uplink(self)

    def machines(self) -> list[Machine]:
        names = [path.parent.name for path in self.root.glob("h*/ready")]
        return [Machine(self, name) for name in sorted(names, key=lambda name: int(name[1:]))]

    def machine(self, name: str) -> Machine:
        if not re.fullmatch(r"h[1-9][0-9]{0,2}", name):
            raise Misuse(f'invalid machine "{name}": expected h1 to h{MAX_MACHINES}')
        if not (self.root / name / "ready").exists():
            remedy = f"; try: {self.command} up {name[1:]}" if int(name[1:]) <= MAX_MACHINES else ""
            raise Failure(f"machine {name} does not exist{remedy}")
        return Machine(self, name)

    def chosen(self, names: list[str]) -> list[Machine]:
        """The machines that a command names. There is at least one."""
        if not names:
            raise Misuse("expected machine names, or all")
        if names != ["all"]:
            return [self.machine(name) for name in dict.fromkeys(names)]
        if machines := self.machines():
            return machines
        raise Failure(f"there are no machines; try: {self.command} up 3")

    @contextlib.contextmanager
    def changing(self, names: list[str]) -> Iterator[list[Machine]]:
        """Yields the named machines, which no other command changes meanwhile."""
        with self.lock(shared=True), contextlib.ExitStack() as locks:
            machines = self.chosen(names)
            for directory in sorted(machine.dir for machine in machines):
                locks.enter_context(locked(directory))
            yield machines

    def has_package(self, deb: Path) -> bool:
        return self.package.exists() and deb.is_file() and filecmp.cmp(deb, self.package)

    def prepare_fabric(self) -> None:
        """Creates the wire, at first and after a reboot of this machine."""
        if self.fabric.is_made():
            return
        if running := " ".join(machine.name for machine in self.machines() if machine.pid()):
            raise Failure(f"the network namespace {self.fabric.path} of the running machines is "
                          f"gone; run this first: {self.command} power {running} off")
        self.uplink.router.stop()
        self.fabric.remove()
        self.fabric.make()

    def try_kvm(self, kernel: Kernel) -> str:
        """From now on, the machines use KVM if it works. Returns why it does not, or nothing."""
        problem = qemu.kvm_problem(kernel.image, initramfs.build(kernel), self.marked_environment())
        (self.root / "accelerator").write_text("tcg" if problem else "kvm")
        return problem

    def down(self) -> None:
        """The caller holds the lock."""
        family, pid = set(), os.getpid()
        while pid > 1:
            family.add(pid)
            pid = int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])
        while left := [int(path.name) for path in Path("/proc").glob("[0-9]*")
                       if int(path.name) not in family and self.owns(int(path.name))]:
            kill(left)
        self.fabric.remove()
        self.delete(self.root)
