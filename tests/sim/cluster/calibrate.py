#!/usr/bin/env python3
"""Compares the simulator's CPU time with that of real daemons, and fits new prices.

    sudo calibrate.py measure FILE   runs the workload on 8 and 25 lab hosts, and writes FILE
    calibrate.py compare FILE        prints the error of the prices in engine/costs.h
    calibrate.py fit FILE            prints the prices that fit FILE best, and their error

The workload is that of calibration.cc. SHOAL_BIN_DIR names the directory of the programs.
"""
import argparse
import csv
import json
import math
import os
import statistics
import subprocess
import sys
import time
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[3]
sys.path.append(str(SOURCE / "tests/cluster/fixtures"))
from containers import Containerd, root_file_system  # noqa: E402
from lab import Lab  # noqa: E402

SIZES = (8, 25)
# This keeps a price near its present value when the measurements say little about it.
INERTIA = 0.03


def phases(hosts):
    """Returns each phase's name, its seconds and the `shoal service` command that begins it."""
    create = ["create", "-d", "--no-resolve-image", "--network", "net", "--name"]
    return [
        ("empty", 15, None),
        ("create", 25, [*create, "web", "-p", "8080:80", "--replicas", hosts,
                        "--stop-grace-period", "1s", "web:1", "httpd", "-f", "-h", "/www"]),
        ("idle", 15, None),
        ("update", 30, ["update", "-d", "--no-resolve-image", "--force", "--update-parallelism", 4,
                        "web"]),
        ("pending", 15, [*create, "many", "--replicas", 20000,
                         "--constraint", "node.labels.missing==true", "web:1", "true"]),
        ("waiting", 15, None),
    ]


def cpu_nanoseconds(pid):
    # This is the clock that clock_getcpuclockid(3) returns. It includes threads that have exited.
    return time.clock_gettime_ns(~pid << 3 | 2)


def roles_in(lab):
    names = {"Leader": "leader", "Reachable": "follower", "": "worker"}
    listed = lab.shoal("h1", "node", "ls", "--format", "{{.Hostname}},{{.ManagerStatus}}").stdout
    return {host: names[status] for host, status in csv.reader(listed.splitlines())}


def measure(hosts):
    """Returns the mean CPU time of the daemons of each role, by "HOSTS PHASE ROLE"."""
    with ExitStack() as cleanup:
        containerd = Containerd()
        cleanup.callback(containerd.stop)
        os.environ["SHOAL_LAB_CONTAINERD"] = str(containerd.socket)
        lab = Lab()
        cleanup.callback(lab.down)
        lab.up(hosts, managers=3)
        roles = roles_in(lab)
        image = containerd.directory / "web.tar"
        root_file_system(image)
        for host in roles:
            lab.shoal(host, "import", image, "web:1")
        lab.shoal("h1", "network", "create", "-d", "overlay", "net")
        pids = {host: int(lab.env(host)["PID"]) for host in roles}
        leader = next(host for host, role in roles.items() if role == "leader")
        time.sleep(15)
        used = defaultdict(list)
        for name, seconds, command in phases(hosts):
            end = time.monotonic() + seconds
            before = {host: cpu_nanoseconds(pid) for host, pid in pids.items()}
            if command:
                lab.shoal(leader, "service", *command)
            time.sleep(max(0, end - time.monotonic()))
            for host, pid in pids.items():
                used[f"{hosts} {name} {roles[host]}"].append(cpu_nanoseconds(pid) - before[host])
        replicas = lab.shoal(leader, "service", "ls", "-f", "name=web", "--format", "{{.Replicas}}")
        if roles_in(lab) != roles or replicas.stdout.strip() != f"{hosts}/{hosts}":
            sys.exit("the leader changed or the service did not converge: use an idle machine")
    return {key: statistics.mean(values) for key, values in used.items()}


def simulate():
    """Returns the present prices, and the mean work by the keys of measure()."""
    program = Path(os.environ.get("SHOAL_BIN_DIR", SOURCE / "build/release/bin")) / "cluster_sim"
    rows = defaultdict(list)
    for hosts in SIZES:
        table = subprocess.run([program, "--calibrate", str(hosts)], capture_output=True, text=True,
                               check=True, timeout=600).stdout
        head, prices, *lines = (line.split("\t") for line in table.splitlines())
        for phase, role, *counts in lines:
            rows[f"{hosts} {phase} {role}"].append([int(count) for count in counts])
    work = {key: [statistics.mean(column) for column in zip(*each, strict=True)]
            for key, each in rows.items()}
    return dict(zip(head[2:], map(float, prices[2:]), strict=True)), work


def cost(prices, counts):
    return sum(price * count for price, count in zip(prices.values(), counts, strict=True))


def fit(present, work, real):
    """Minimizes the squared logarithms of the ratios, by changing one price at a time."""
    def loss(prices):
        errors = sum(math.log(cost(prices, work[key]) / real[key]) ** 2 for key in real)
        return errors + INERTIA * sum(math.log(prices[n] / present[n]) ** 2 for n in prices)

    best = present
    for step in (2, 1.3, 1.1, 1.03, 1.01):
        for _ in range(50):
            for name in present:
                best = min((best, {**best, name: best[name] * step},
                            {**best, name: best[name] / step}), key=loss)
    return best


def report(prices, work, real):
    print(f"{'hosts, phase, role':24}{'real ms':>10}{'simulated':>11}{'error':>8}")
    errors = defaultdict(list)
    for key, measured in real.items():
        simulated = cost(prices, work[key])
        error = simulated / measured - 1
        errors[key.split()[0]].append(abs(error))
        print(f"{key:24}{measured / 1e6:10.1f}{simulated / 1e6:11.1f}{error:+8.0%}")
    for hosts, each in errors.items():
        print(f"{hosts} hosts: median error {statistics.median(each):.0%}, largest {max(each):.0%}")


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("action", choices=["measure", "compare", "fit"])
    parser.add_argument("file", type=Path)
    arguments = parser.parse_args()
    if arguments.action == "measure":
        real = {key: value for hosts in SIZES for key, value in measure(hosts).items()}
        arguments.file.write_text(json.dumps(real, indent=1) + "\n")
        return
    real = json.loads(arguments.file.read_text())
    prices, work = simulate()
    if arguments.action == "fit":
        prices = fit(prices, work, real)
        for name, price in prices.items():
            print(f"{name:16}{price:14,.0f} ns")
    report(prices, work, real)


if __name__ == "__main__":
    main()
