"""The commands that only look at the machines: `status`, `wait` and `logs`. They take no lock."""
import contextlib
import json
import shutil
import time
from pathlib import Path
from typing import Any

import cuts
import faults
from arguments import number, split
from cluster import Cluster
from failure import Failure, Misuse
from machine import Machine
from tools import SLOW_SECONDS, in_parallel

ANSWER_SECONDS = 120  # for a query in a busy machine
WAIT_SECONDS, MAX_WAIT_SECONDS = 300, 86400
STATES = {"off": "powered off", "unknown": "not responding"}  # in the table
SYSTEM_LOGS = {
    "kernel.log": "dmesg",
    "containerd.log": "cat /var/log/containerd.log 2>/dev/null || journalctl --unit containerd"}


def ask(machine: Machine, *words: str, seconds: int = ANSWER_SECONDS) -> Any:
    return json.loads(machine.must("shoal", "--timeout", seconds // 2, *words, "--json",
                                   seconds=seconds))


def role_of(machine: Machine) -> str:
    try:
        said = ask(machine, "status")
    except Failure:
        return ""
    return {"active": said.get("Role", ""), "pending": "pending"}.get(said["Membership"], "")


def host_status(machine: Machine) -> dict[str, Any]:
    state, pid = "off", ""
    if machine.pid() and faults.is_frozen(machine):
        state = "paused"
    elif machine.pid():
        try:
            pid = machine.daemon("pid", ANSWER_SECONDS)
            state = "running" if pid else "stopped"
        except Failure:
            state = "unknown" if machine.pid() else "off"
    return {"Name": machine.name, "Address": machine.address,
            "Role": role_of(machine) if pid else "", "State": state,
            "PID": int(pid) if pid else None}


def status(cluster: Cluster, arguments: list[str]) -> None:
    words, options = split(arguments, ["--json"])
    if words:
        raise Misuse(f'unexpected argument "{words[0]}"')
    machines = cluster.machines()
    hosts = in_parallel(host_status, machines)
    active = cuts.described(cluster.fabric.cuts())
    for machine, host in zip(machines, hosts):
        active += [(kind, machine.name, detail)
                   for kind, detail in faults.active(machine, host["State"] != "unknown")]
    if options:
        print(json.dumps({"Hosts": hosts, "Faults": [dict(zip(("Kind", "Host", "Detail"), fault))
                                                     for fault in active]}, indent=2))
    elif not machines:
        print(f"no virtual machines; try: {cluster.command} up 3")
    else:
        print(f"{'HOST':6}{'ADDRESS':17}{'ROLE':10}DAEMON")
        for host in hosts:
            print(f"{host['Name']:6}{host['Address']:17}{host['Role'] or '-':10}" +
                  STATES.get(host["State"], host["State"]) +
                  (f", pid {host['PID']}" if host["PID"] else ""))
        for kind, name, detail in active:
            print(f"{kind}: {name} {detail}".rstrip())


def unready(cluster: Cluster, machines: list[Machine], seconds: int) -> list[str]:
    """Returns a sentence for each machine that is not ready."""
    members: dict[str, Any] = {}

    def problem_of(machine: Machine) -> str:
        try:
            said = ask(machine, "status", seconds=seconds)
        except Failure as failure:
            return str(failure).splitlines()[0]
        if said["Membership"] == "inactive":
            return ""
        if said["Membership"] != "active":
            return f"{machine.name} is {said['Membership']}"
        if not any(manager["Connected"] for manager in said["Managers"]):
            return f"{machine.name} reaches no manager"
        members[machine.name] = said
        return ""

    if any(problems := in_parallel(problem_of, machines)):
        return list(filter(None, problems))
    # Machines of `up --no-join` can form several clusters, and `wait` may name no manager.
    managers = [name for name, said in members.items() if said["Role"] == "manager"]
    others = [machine.name for machine in cluster.machines() if machine.name not in members]
    ready: set[str] = set()
    for name in managers + others:
        if all(said["NodeID"] in ready for said in members.values()):
            break
        with contextlib.suppress(Failure):
            nodes = ask(cluster.machine(name), "node", "ls", seconds=seconds)
            ready |= {node["ID"] for node in nodes if node["Status"] == "Ready"}
    return [f"no manager reports {name} as ready" for name, said in sorted(members.items())
            if said["NodeID"] not in ready]


def wait(cluster: Cluster, arguments: list[str]) -> None:
    names, options = split(arguments, valued=["--timeout"])
    seconds = number(dict(options).get("--timeout", str(WAIT_SECONDS)), MAX_WAIT_SECONDS,
                     "--timeout", least=0)
    machines = cluster.chosen(names or ["all"])
    end = time.monotonic() + seconds
    while True:
        begun = time.monotonic()
        # Even a short wait gets one answer from a slow machine.
        patience = min(ANSWER_SECONDS, max(int(end - begun), ANSWER_SECONDS // 4))
        if not (problems := unready(cluster, machines, patience)):
            return
        if (now := time.monotonic()) >= end:
            raise Failure("\n  ".join([f"not all nodes are ready after {seconds} s:", *problems]))
        time.sleep(min(max(now - begun, 0.5), 3, end - now))  # Queries take the machines' CPU.


def collect(machine: Machine, target: Path) -> None:
    def save(path: Path, script: str, *arguments: str) -> None:
        with open(path, "wb") as file:
            machine.run("sh", "-c", f"exec 2>&1; {script}", *arguments, sink=file,
                        seconds=SLOW_SECONDS)

    (target / "containers").mkdir(parents=True, exist_ok=True)
    for source, name in (("log", "shoald.log"), ("console", "console.log")):
        if (machine.dir / source).exists():
            shutil.copyfile(machine.dir / source, target / name)
    if not machine.pid() or machine.is_paused():
        return
    for name, script in SYSTEM_LOGS.items():
        save(target / name, script)
    if machine.daemon("pid"):
        for name in machine.must("shoal", "--timeout", ANSWER_SECONDS, "ps", "--all", "--format",
                                 "{{.Names}}").split():
            save(target / "containers" / f"{Path(name).name}.log",
                 f'shoal --timeout {ANSWER_SECONDS} logs "$0"', name)


def logs(cluster: Cluster, arguments: list[str]) -> None:
    words, _ = split(arguments)
    if len(words) != 1 or not words[0]:
        raise Misuse("expected: logs DIR")
    in_parallel(lambda machine: collect(machine, Path(words[0], machine.name)),
                cluster.chosen(["all"]))
