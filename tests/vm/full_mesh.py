"""full_mesh.py NETWORK COUNT: runs in a machine. Each of COUNT endpoints sends one datagram to each
of the others. Prints how many arrived, and the daemon's status with and without a raised limit."""
import contextlib
import ctypes
import itertools
import json
import select
import socket
import subprocess
import sys
import time
from pathlib import Path

PORT, PATIENCE_SECONDS = 7000, 30
LIMIT = Path("/proc/sys/net/ipv4/neigh/default/gc_thresh3")


def run(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def enter(file):
    if ctypes.CDLL(None).setns(file.fileno(), 0):
        sys.exit(f"cannot enter {file.name}")


def attach(network, name, cleanup):
    """Returns the address of a new endpoint, and a socket in its namespace."""
    run("ip", "netns", "add", name)
    cleanup.callback(run, "ip", "netns", "del", name)
    answer = run("shoal", "attach", network, "--netns", f"/run/netns/{name}", "--name", name,
                 "--json")
    cleanup.callback(run, "shoal", "detach", network, name)
    with open("/proc/self/ns/net") as home, open(f"/run/netns/{name}") as inside:
        enter(inside)
        udp = cleanup.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        enter(home)
    udp.bind(("", PORT))
    return json.loads(answer)["Addresses"][0].split("/")[0], udp


def count_arrivals(endpoints):
    received = 0
    for (_, sender), (address, receiver) in itertools.permutations(endpoints, 2):
        try:
            sender.sendto(b"x", (address, PORT))
        except OSError:
            break
        if not select.select([receiver], [], [], PATIENCE_SECONDS)[0]:
            break
        received += len(receiver.recv(1))
    return received


def status_with_default_limit(cleanup):
    cleanup.callback(LIMIT.write_text, LIMIT.read_text())
    LIMIT.write_text("1024")
    end = time.monotonic() + PATIENCE_SECONDS
    while "neighbor table" not in (status := run("shoal", "status")) and time.monotonic() < end:
        time.sleep(0.5)
    return status


def main():
    with contextlib.ExitStack() as cleanup:
        endpoints = [attach(sys.argv[1], f"mesh{i}", cleanup) for i in range(int(sys.argv[2]))]
        print(json.dumps({"received": count_arrivals(endpoints), "status": run("shoal", "status"),
                          "status_with_default_limit": status_with_default_limit(cleanup)}))


if __name__ == "__main__":
    main()
