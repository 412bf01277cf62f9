"""A node, and the checks that come before any change to it."""
from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable
from typing import Any

from . import apt
from .messages import Failure
from .ssh import Connection

UNAVAILABLE_OR_TIMED_OUT = (9, 10)  # exit codes of shoal
INSTALL_MEGABYTES, UPGRADE_MEGABYTES = 500, 150

# It changes nothing.
FACTS = apt.AWAIT_INSTALLATION + r"""
echo "machine=$(cat /proc/sys/kernel/random/boot_id)$(readlink /proc/self/ns/net)"
echo "kernel=$(uname -r)"
echo "libc=$(getconf GNU_LIBC_VERSION)"
echo "arch=$(dpkg --print-architecture)"
echo "package=$(dpkg-query -Wf '${db:Status-Status} ${Version}' shoal)"
echo "symbols=$(dpkg-query -Wf '${Version}' shoal-dbgsym)"
echo "held=$(dpkg-query -Wf '${db:Status-Want}:${Package} ' shoal shoal-dbgsym)"
echo "disk=$(df -Pm /usr | awk 'NR == 2 { print $4 }')"
echo "systemd=$(ls -d /run/systemd/system)"
echo "state=$(ls /var/lib/shoal/node.state)"
echo "interfaces=$(awk -F: 'NR > 2 { printf " %s", $1 }' /proc/net/dev)"
printf 'addresses=%s\n' "$(PATH=$PATH:/sbin ip -json address)"
printf 'status=%s\n' "$(shoal status --format json | tr -d '\n')"
"""


def numbers(version: str) -> list[int]:
    return [int(part) for part in re.findall(r"\d+", version)]


class Host(Connection):
    facts: dict[str, str]
    status: dict[str, Any]

    def shoal(self, *arguments: str) -> str:
        return self.run('shoal "$@"', *arguments, transient=UNAVAILABLE_OR_TIMED_OUT)

    def nodes(self) -> list[dict[str, Any]]:
        return list(json.loads(self.shoal("node", "ls", "--json")))

    def read_facts(self) -> None:
        self.facts = self.read_values(FACTS, seconds=apt.SECONDS)
        self.status = json.loads(self.facts["status"] or "{}")

    @property
    def version(self) -> str:
        state, _, version = self.facts["package"].partition(" ")
        return version if state == "installed" else ""

    @property
    def is_member(self) -> bool:
        return bool(self.status.get("Membership", "inactive") != "inactive")

    def check(self) -> None:
        self.log_in()
        self.read_facts()
        if not self.facts["systemd"] or self.facts["arch"] not in ("amd64", "arm64"):
            raise Failure(f"{self.name} needs Debian or Ubuntu with systemd, on amd64 or arm64")
        if numbers(self.facts["kernel"]) < [5, 15]:
            raise Failure(f"{self.name} has Linux {self.facts['kernel']}, but Shoal needs 5.15")
        if not self.status and (self.version or self.facts["state"]):
            raise Failure(f"shoald does not answer on {self.name}, so its cluster is unknown: see "
                          "`systemctl status shoald` there")
        if self.status.get("Membership") == "locked":
            raise Failure(f"{self.name} is locked: run `shoal unlock` there")

    def check_installable(self) -> None:
        if numbers(self.facts["libc"]) < [2, 35]:
            raise Failure(f"{self.name} has {self.facts['libc']}, but the package needs 2.35: use "
                          "Debian 12, Ubuntu 22.04 or a later release")
        needed = UPGRADE_MEGABYTES if self.version else INSTALL_MEGABYTES
        if int(self.facts["disk"]) < needed:
            raise Failure(f"{self.name} has {self.facts['disk']} MB free in /usr, but the "
                          f"installation needs {needed} MB: free some space")
        if held := " ".join(re.findall(r"hold:(\S+)", self.facts["held"])):
            raise Failure(f"{self.name} has {held} on hold: run `apt-mark unhold {held}` there")
        code, _, errors = self.attempt(apt.CHECK, seconds=apt.SECONDS)
        if code:
            raise Failure(f"apt cannot install anything on {self.name}:\n{errors}")


def check_all(hosts: Iterable[Host], check: Callable[[Host], object]) -> None:
    """Reports the problems of all hosts together."""
    problems = []
    for host in hosts:
        try:
            check(host)
        except Failure as failure:
            problems.append(str(failure))
    if problems:
        raise Failure("\n".join([*problems, "No host was changed."]))


def check_hosts(hosts: list[Host]) -> None:
    first, machines = hosts[0], set()

    def check_membership(host: Host) -> None:
        if host.facts["machine"] in machines:
            raise Failure(f"{host.name} is named twice")
        machines.add(host.facts["machine"])
        if host.is_member and host.status["ClusterID"] != first.status.get("ClusterID"):
            raise Failure(f"{host.name} belongs to another cluster than {first.name}: leave it "
                          "out, or name a manager of its cluster first")
        if host is first and host.is_member and host.status["Role"] != "manager":
            raise Failure(f"{host.name} is a worker: name a manager first")

    check_all(hosts, Host.check)
    check_all(hosts, check_membership)
