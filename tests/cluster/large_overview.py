"""Generates the overview of a cluster that is too large for a lab, as /api/overview sends it."""
import time

TEAMS = ("shop", "search", "billing", "media", "auth", "mail", "reports", "maps")
PARTS = ("web", "api", "worker", "cache", "db")
DOWN_NODE = 57
BROKEN_PATHS = ((4, 19, "one-way"), (11, 12, "both"))


def node_id(number):
    return f"n{number:024}"


def node(number):
    down = number == DOWN_NODE
    return {"id": node_id(number), "name": f"node-{number}", "leader": number == 1,
            "role": "manager" if number <= 3 else "worker", "state": "down" if down else "ready",
            "gossip": "failed" if down else "alive", "availability": "active",
            "message": "heartbeat failure" if down else "", "address": f"192.0.2.{number}",
            "version": "0.3.0", "labels": [], "warnings": []}


def network(number, name, used):
    return {"id": name, "name": name, "driver": "overlay", "ingress": name == "ingress",
            "internal": False, "encryption": "tunnel" if name in ("billing", "auth") else "",
            "labels": [], "subnets": [
                {"subnet": f"10.{number}.0.0/23", "size": 509, "used": used, "free": 509 - used}]}


def service(team, part, replicas):
    extra = {"web": ["ingress"], "api": ["auth"] if team != "auth" else []}.get(part, [])
    return {"id": f"{team}-{part}", "name": f"{team}-{part}", "mode": "replicated",
            "image": f"{team}/{part}:1", "wanted": replicas, "running": replicas, "completed": 0,
            "update": "", "ports": ["8080:80/tcp"] if part == "web" else [],
            "networkIds": [team, *extra], "addresses": [], "labels": []}


def large_overview():
    """Returns 100 nodes, of which one is down, with 40 services and 2,000 tasks."""
    now = int(time.time() * 1000)
    services = [service(team, part, 50) for team in TEAMS for part in PARTS]
    hosts = [number for number in range(1, 101) if number != DOWN_NODE]
    slots = [(each["id"], slot) for each in services for slot in range(1, 51)]
    tasks = [{"id": f"t{i:024}", "serviceId": owner, "nodeId": node_id(hosts[i % len(hosts)]),
              "slot": slot, "state": "running", "message": "", "since": now, "lastError": "",
              "addresses": [f"10.99.{i // 250}.{i % 250 + 1}/16"]}
             for i, (owner, slot) in enumerate(slots)]
    tasks[7].update(state="ready", lastError="the container exited with code 1")
    services[0]["running"] -= 1
    return {
        "clusterId": "c" * 25, "nodeId": node_id(1), "notices": [], "listsMissing": False,
        "nodes": [node(number) for number in range(1, 101)],
        "networks": [network(i, name, 255) for i, name in enumerate(("ingress", *TEAMS))],
        "services": services, "tasks": tasks, "endpoints": [],
        "paths": [{"fromId": node_id(a), "toId": node_id(b), "direction": direction,
                   "port": "4789/udp", "code": "path-broken", "detail": "probes are lost",
                   "since": now} for a, b, direction in BROKEN_PATHS],
        "events": [{"number": 1, "time": now, "type": "node", "action": "update",
                    "name": f"node-{DOWN_NODE}",
                    "attributes": [{"key": "state.new", "value": "down"},
                                   {"key": "state.old", "value": "ready"}]}]}
