"""The commands `up` and `upgrade`."""
from __future__ import annotations

import argparse
import json

from . import addresses, apt
from .host import Host, check_all
from .messages import Failure, Transient, retry, say
from .packages import Supply

# `shoal join` would show the token in the list of processes and in sudo's log.
JOIN = ("curl -sS --noproxy '*' --unix-socket /run/shoal/docker.sock -w '%{http_code}' "
        "-H 'Content-Type: application/json' --data-binary @- http://shoal/swarm/join")
CURL_LOST_THE_DAEMON = (7, 52, 55, 56)
TIMED_OUT_OR_UNAVAILABLE = ("500", "503")
# These do not say that a node's upgrade has broken something.
HARMLESS_WARNINGS = {"other-nodes", "port-kept-open"}


def check_health(host: Host, manager: Host, known: set[str] | None = None) -> None:
    """With `known`, a warning with any other code is a failure."""
    host.status = json.loads(host.shoal("status", "--json"))
    if host.status["Membership"] == "locked":
        raise Failure(f"{host.name} is locked: run `shoal unlock` there")
    listed = [(node["Status"], node["EngineVersion"]) for node in manager.nodes()
              if node["ID"] == host.status["NodeID"] and node["ManagerStatus"] != "Unreachable"]
    if listed != [("Ready", host.status["Version"])] or not any(
            each["Connected"] for each in host.status["Managers"]):
        raise Transient(f"{host.name} is not ready: see `shoal status` there")
    for warning in host.status["Health"]:
        if known is not None and warning["Code"] not in known:
            raise Transient(f"{host.name} has a new warning: {warning['Cause']} "
                            f"[{warning['Code']}]")


def init(host: Host, interface: str) -> None:
    known = interface or addresses.is_usable(host.address)
    flags = ["--advertise-addr", interface or host.address] if known else []
    say(f"{host.name}: creating the cluster")
    host.shoal("init", *flags)


def join(host: Host, manager: Host, role: str, interface: str) -> None:
    # An attempt whose answer was lost may have succeeded.
    host.read_facts()
    if host.is_member:
        return
    token, address = manager.shoal("join-token", role).split()[-2:]
    reply = host.run(JOIN, transient=CURL_LOST_THE_DAEMON, data=json.dumps(
        {"JoinToken": token, "RemoteAddrs": [address], "AdvertiseAddr": interface}).encode())
    body, status = reply[:-3], reply[-3:]
    if status != "200":
        raise (Transient if status in TIMED_OUT_OR_UNAVAILABLE else Failure)(
            f"{host.name} cannot join: {json.loads(body)['message']}")


def node_versions(manager: Host) -> dict[str, str]:
    """The version that each node of the cluster has last reported, also if it is down."""
    nodes = manager.nodes() if manager.is_member else []
    return {f"Node {node['Hostname']} ({node['ID']})": node["EngineVersion"] for node in nodes}


def up(hosts: list[Host], supply: Supply, options: argparse.Namespace) -> None:
    first = hosts[0]
    check_all((host for host in hosts if not host.is_member),
              lambda host: addresses.advertised(host, options.interface))
    managers = sum(node["Role"] == "manager" for node in first.nodes()) if first.is_member else 0
    packages = supply.prepare([host for host in hosts if not host.status], node_versions(first))
    for host in hosts:
        if host.is_member:
            say(f"{host.name}: already a {host.status['Role']}")
            continue
        if host in packages:
            packages[host].install(host)
        role = "manager" if managers < options.managers else "worker"
        if role == "manager":
            managers += 1
            host.run(apt.CLIENTS, seconds=apt.SECONDS)
        if host is first:
            init(host, options.interface)
        else:
            say(f"{host.name}: joining as a {role}")
            retry(lambda: join(host, first, role, options.interface), options.timeout)
        retry(lambda: check_health(host, first), options.timeout)
    if managers < options.managers:
        say(f"Members keep their roles, so only {managers} of {options.managers} managers exist. "
            "`shoal node promote` adds one.")
    for host in hosts:
        if host.status["Role"] == "manager" and host.attempt(apt.HAS_COMPOSE)[0]:
            say(f"{host.name}: `shoal deploy` needs Compose 2 or later. Docker's repository has it "
                "without a daemon, as docker-ce-cli and docker-compose-plugin: see "
                "https://docs.docker.com/engine/install/, but do not remove containerd.")


def check_managers(manager: Host) -> None:
    for node in manager.nodes():
        if node["ManagerStatus"] == "Unreachable":
            raise Failure(f"manager {node['Hostname']} is unreachable: bring it back first")


def upgrade(hosts: list[Host], supply: Supply, options: argparse.Namespace) -> None:
    first = hosts[0]
    for host in hosts:
        if not host.is_member or not host.facts["package"]:
            raise Failure(f"{host.name} is no member that runs Shoal's package: leave it out")
        retry(lambda: check_health(host, first), options.timeout)
    if not all(map(supply.is_current, hosts)):
        check_managers(first)
    packages = supply.prepare(hosts, node_versions(first))
    check_all(packages, lambda host: packages[host].check_config(host))
    # The leader follows the other managers, so that the upgrade causes only one election.
    ranks = {node["ID"]: (node["Role"], node["ManagerStatus"] == "Leader")
             for node in first.nodes()}
    for host in sorted(hosts, key=lambda each: ranks[each.status["NodeID"]]):
        if host not in packages:
            say(f"{host.name}: already has {host.version}")
            continue
        check_managers(first)
        known = HARMLESS_WARNINGS | {
            each["Code"] for node in hosts for each in node.status["Health"]
            if node is host or node.status["Role"] == "manager"}
        packages[host].install(host)
        try:
            retry(lambda: check_health(host, first, known), options.timeout)
            if host.status["Version"] not in host.run("shoald --version"):
                raise Failure(f"{host.name} still runs the old shoald: restart it")
        except Failure as failure:
            raise Failure(f"{failure}\nThe upgrade has stopped at this node.") from None
        say(f"{host.name}: healthy")
    named = {host.status["NodeID"] for host in hosts}
    for node in first.nodes():
        if node["ID"] not in named:
            say(f"Node {node['Hostname']} was not named, and runs {node['EngineVersion']}.")
