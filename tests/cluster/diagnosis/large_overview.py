"""Generates overviews of clusters that are too large for a lab, as /api/overview sends them."""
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
            "version": "0.3.0", "labels": [], "warnings": [], "behindNat": False,
            "publicAddress": ""}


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
            "networkIds": [team, *extra], "addresses": [], "labels": [], "stack": team,
            "problems": [], "floatingIps": [], "nextRun": ""}


def large_overview():
    """Returns 100 nodes, of which one is down, with 40 services and 2,000 tasks."""
    now = int(time.time() * 1000)
    services = [service(team, part, 50) for team in TEAMS for part in PARTS]
    hosts = [number for number in range(1, 101) if number != DOWN_NODE]
    slots = [(each["id"], slot) for each in services for slot in range(1, 51)]
    tasks = [{"id": f"t{i:024}", "serviceId": owner, "nodeId": node_id(hosts[i % len(hosts)]),
              "slot": slot, "state": "running", "message": "", "since": now, "lastError": "",
              "looping": False, "addresses": [f"10.99.{i // 250}.{i % 250 + 1}/16"]}
             for i, (owner, slot) in enumerate(slots)]
    tasks[7].update(state="ready", lastError="the container exited with code 1")
    services[0]["running"] -= 1
    return {
        "clusterId": "c" * 25, "nodeId": node_id(1), "notices": [], "listsMissing": False,
        "now": now,
        "nodes": [node(number) for number in range(1, 101)],
        "networks": [network(i, name, 255) for i, name in enumerate(("ingress", *TEAMS))],
        "services": services, "tasks": tasks, "endpoints": [], "routes": [], "flows": [],
        "paths": [{"fromId": node_id(a), "toId": node_id(b), "direction": direction,
                   "port": "4789/udp", "code": "path-broken", "detail": "probes are lost",
                   "since": now} for a, b, direction in BROKEN_PATHS],
        "events": [{"number": 1, "time": now, "type": "node", "action": "update",
                    "name": f"node-{DOWN_NODE}",
                    "attributes": [{"key": "state.new", "value": "down"},
                                   {"key": "state.old", "value": "ready"}]}]}


def stack_name(number):
    return TEAMS[number % len(TEAMS)] + (str(number // len(TEAMS)) if number >= len(TEAMS) else "")


def stacked_overview(service_count, node_count, per_stack):
    """Returns stacks of services with two replicas.

    The last service has no running task, and the one before it is in a slow crash loop. The last
    node has a full disk. The last two nodes are behind NAT, and node-1 relays between them.
    """
    nodes = [node(number) | {"state": "ready", "gossip": "alive", "message": ""}
             for number in range(1, node_count + 1)]
    for each in nodes[-2:]:
        each.update(behindNat=True, publicAddress="198.51.100.7")
    nodes[-1]["warnings"] = [{
        "code": "disk-full", "remedy": "remove files that are no longer needed",
        "cause": "the disk of the state directory (/var/lib/shoal) has little or no free space"}]
    services, tasks = [], []
    for number in range(service_count):
        stack, place = stack_name(number // per_stack), number % per_stack
        part = PARTS[place % len(PARTS)] + (str(place) if place >= len(PARTS) else "")
        name = f"{stack}_{part}"
        services.append(service(stack, part, 2) | {"id": name, "name": name})
        tasks += [{"id": f"{name}{slot}", "serviceId": name, "slot": slot, "state": "running",
                   "nodeId": node_id((2 * number + slot) % node_count + 1), "message": "",
                   "since": 1, "lastError": "", "looping": False, "addresses": []}
                  for slot in (1, 2)]
    for each, running, severity in ((services[-1], 0, "error"), (services[-2], 2, "warning")):
        each.update(running=running, problems=[{
            "code": "task-failing", "severity": severity,
            "cause": f'Tasks of service "{each["name"]}" fail ({running} of 2 running). A task '
                     "failed: the container exited with code 1.",
            "remedy": f"See `shoal service ps --no-trunc {each['name']}`."}])
    for task in tasks[-2:]:
        task.update(state="ready", lastError="the container exited with code 1")
    tasks[-3].update(looping=True)
    last = node_count
    routes = [(last - 1, last, 1, 24_000),
              *((1, peer, 0, 400 * peer) for peer in range(2, last + 1))]
    stacks = dict.fromkeys(each["stack"] for each in services)
    return large_overview() | {
        "nodes": nodes, "services": services, "tasks": tasks, "paths": [], "events": [],
        "networks": [network(i, name, 20) for i, name in enumerate(("ingress", *stacks))],
        "routes": [{"fromId": node_id(a), "toId": node_id(b), "transport": "tunnel",
                    "relayed": bool(relay), "relayId": node_id(relay) if relay else "",
                    "roundTripUs": round_trip, "lossPercent": 0}
                   for a, b, relay, round_trip in routes]}


def recorded_flow(client, server, port, last, verdict="allowed"):
    return {"client": client["name"], "clientId": client["id"], "server": server["name"],
            "serverId": server["id"], "port": f"{port}/tcp", "direction": "in",
            "verdict": verdict, "count": 3, "last": last}


def traffic_overview(service_count):
    """Returns stacks of five services with six flows each, of which the last is two hours old.

    The first three stacks call each other, and the first has a floating IP and a denial.
    """
    overview = stacked_overview(service_count, 3, 5)
    services, now = overview["services"], overview["now"]
    services[0]["floatingIps"] = ["192.0.2.200"]
    flows = [recorded_flow(services[0], services[4], 5432, now, "denied")]
    for first in range(0, service_count - 4, 5):
        web, api, worker, cache, db = services[first:first + 5]
        flows += [recorded_flow(*each, now) for each in (
            (web, api, 8000), (api, worker, 9000), (api, cache, 6379), (api, db, 5432),
            (worker, db, 5432))]
        flows.append(recorded_flow(worker, cache, 6379, now - 7_200_000))
        if 0 < first < 15:
            flows.append(recorded_flow(services[0], api, 8000, now))
    return overview | {"flows": flows}
