"""The sessions of 1,000 simulated workers on three real managers, and a storm of reconnections."""

import json
import subprocess
import sys
import time

from measure import HERE, say
from scale_lab import Failure, ScaleLab, converge

WORKERS = 1000


def measure(managers, grace_seconds, logs):
    """Returns a paragraph of results."""
    with ScaleLab(logs=logs and logs / "storm").up(managers + 1) as lab:
        lab.form_cluster(managers)
        leader, clients = lab.leader(), lab.hosts[-1]
        survivor = next(host for host in lab.managers if host is not leader)
        before_mb = leader.private_mb()

        def not_ready():
            nodes = lab.nodes(survivor)
            return sum(nodes.get(f"w{number}", {}).get("Status") != "Ready"
                       for number in range(WORKERS))

        def no_leader():
            return lab.nodes(survivor)[leader.name]["ManagerStatus"] == "Leader"

        with subprocess.Popen(
                ["nsenter", f"--net={clients.env['NETNS']}", sys.executable, "-B",
                 HERE / "scale_workers.py", str(WORKERS),
                 leader.shoal("join-token", "worker", "-q").strip(),
                 f"{leader.env['STATE_DIR']}/root.crt",
                 *(f"{host.env['ADDRESS']}:2377" for host in lab.managers)],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as workers:
            try:
                begun, cpu = time.monotonic(), leader.cpu_seconds()
                say(f"[{begun:.1f}] {WORKERS} simulated workers join")
                converge("the simulated workers are ready", not_ready)
                signed = workers.stdout.readline()
                text = (f"{WORKERS:,} simulated workers join {managers} real managers in "
                        f"{time.monotonic() - begun:.1f} s, and the last one has its certificate "
                        f"after {float(signed):.1f} s. The leader uses "
                        f"{leader.cpu_seconds() - cpu:.1f} s of CPU and "
                        f"{1000 * (leader.private_mb() - before_mb) / WORKERS:.0f} kB for each.")
                say(f"[{time.monotonic():.1f}] {text}")
                begun = time.monotonic()
                lab("kill", leader)
                converge("another manager leads", no_leader)
                elected = time.monotonic() - begun
                converge("the simulated workers are ready again", not_ready)
                text += (f" After the leader is killed, another leads within {elected:.1f} s, and "
                         f"all workers have a session after {time.monotonic() - begun:.1f} s.")
                say(f"[{time.monotonic():.1f}] {text}")
                time.sleep(max(0, begun + grace_seconds - time.monotonic()))
                down = [line for line in survivor.shoal(
                    "events", "--since", "1h", "--until", "0s", "--format", "json").splitlines()
                    if '"state.new":"down"' in line and f'"name":"{leader}"' not in line]
                workers.stdin.close()
                ended = json.loads(workers.stdout.readline() or "null")
            finally:
                workers.kill()
        if down:
            raise Failure(f"{len(down)} healthy nodes were declared down, such as {down[0]}")
        if ended is None or sum(ended.values()) != WORKERS:
            raise Failure(f"each session should have ended once, with the leader: {ended}")
        return text + "\n"
