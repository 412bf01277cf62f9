"""Turns the arguments of `up` into the settings of the new machines. It changes nothing."""
import dataclasses
import os
import re
import uuid
from pathlib import Path
from typing import Any

from arguments import mebibytes, number, split
from cluster import MAX_MACHINES, Cluster
from failure import Failure, Misuse
from settings import SYSTEMD_DISK_MIB, Settings

SWITCHES = ("--no-join", "--kvm", "--systemd", "--internet",
            "--own-containerd", "--own-srv")  # Machines always have their own.
VALUED = ("--managers", "--cpus", "--memory", "--disk", "--kernel", "--package")
MAX_CPUS = 32
MIN_MEMORY_MIB = 512  # for a kernel, containerd and shoald
MIN_DISK_MIB, MIN_SYSTEMD_DISK_MIB, MAX_DISK_MIB = 512, 2048, 1 << 20


def kernel_choice(text: str) -> str:
    if "/" in text:
        if not Path(text).is_dir():
            raise Misuse(f'invalid --kernel "{text}": there is no such directory')
        return str(Path(text).resolve())
    if not re.fullmatch(r"[a-z]{1,20}(-[a-z]{1,20}){0,2}", text):
        raise Misuse(f'invalid --kernel "{text}": expected a Debian suite such as stable, or a '
                     "directory with a slash")
    return text


class Plan:
    def __init__(self, cluster: Cluster, arguments: list[str]) -> None:
        self.cluster = cluster
        words, pairs = split(arguments, SWITCHES, VALUED)
        options = dict(pairs)
        # Without a number, machines that the user has kept out of the cluster stay out.
        self.join = "--no-join" not in options and (bool(words) or "--managers" in options)
        if not words and cluster.machines():
            words = [str(cluster.machines()[-1].number)]
        count = number(" ".join(words), MAX_MACHINES, "up")
        self.names = [f"h{i}" for i in range(1, count + 1)]
        self.managers = number(options.get("--managers", "1"), count, "--managers")
        self.kvm, self.internet = "--kvm" in options, "--internet" in options
        self.package = Path(options["--package"]).resolve() if "--package" in options else None

        self.common: dict[str, Any] = {}
        if "--systemd" in options or self.package:
            self.common["systemd"] = True
        if "--cpus" in options:
            self.common["cpus"] = number(options["--cpus"], MAX_CPUS, "--cpus")
        if "--memory" in options:
            own = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") >> 20
            self.common["memory"] = mebibytes(options["--memory"], MIN_MEMORY_MIB, own, "--memory")
        if "--disk" in options:
            self.common["disk"] = mebibytes(options["--disk"], MIN_DISK_MIB, MAX_DISK_MIB, "--disk")
        self.kernels: dict[str, str] = {}
        for text in (value for option, value in pairs if option == "--kernel"):
            if not (found := re.fullmatch(r"(h\d+)=(.*)", text)):
                self.common["kernel"] = kernel_choice(text)
            elif found[1] in self.names:
                self.kernels[found[1]] = kernel_choice(found[2])
            else:
                raise Misuse(f'invalid --kernel "{text}": the last machine is {self.names[-1]}')

    def new_machines(self) -> dict[str, Settings]:
        """A new machine is like h1, except where an option says otherwise."""
        existing = {machine.name: machine.settings for machine in self.cluster.machines()}
        new = [name for name in self.names if name not in existing]
        for name in self.names:
            if name in existing:
                self._check_unchanged(name, existing[name], {} if new else self.common)
        if self.package and not new and not self.cluster.has_package(self.package):
            raise Failure("--package applies only to new machines: copy the package with "
                          f"{self.cluster.command} cp, and install it with apt")
        model = existing.get("h1", Settings())
        if self.common.get("systemd") and not model.systemd:
            model = dataclasses.replace(model, disk=max(model.disk, SYSTEMD_DISK_MIB))
        model = dataclasses.replace(model, owner=int(os.environ.get("SUDO_UID", model.owner)),
                                    **self.common)
        if model.systemd and model.disk < MIN_SYSTEMD_DISK_MIB:
            raise Misuse(f"--systemd needs a --disk of {MIN_SYSTEMD_DISK_MIB}M or more")
        return {name: dataclasses.replace(model, kernel=self.kernels.get(name, model.kernel),
                                          machine_id=uuid.uuid4().hex) for name in new}

    def _check_unchanged(self, name: str, settings: Settings, wanted: dict[str, Any]) -> None:
        if name in self.kernels:
            wanted = {**wanted, "kernel": self.kernels[name]}
        for key, value in wanted.items():
            if getattr(settings, key) != value:
                raise Failure(f"--{key} applies only to new machines, and {name} exists with "
                              "another setting: omit the option, or add a machine with a larger "
                              "number")
