#!/usr/bin/env python3
"""300 times, a busy daemon on a busy machine must obey SIGTERM.

The signal comes at a random time after the daemon's start, while clients change services, run
commands, and follow logs and events on every host.
"""
import os
import random
import signal
import statistics
import subprocess
import sys
import time

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import has_exited, wait_until

RESTARTS = 300
STOP_SECONDS = 15
SEED = 4
CLIENTS = ("service scale --detach web=$((RANDOM % 4 + 2)); sleep 3",
           "service logs --follow --tail 5 web", "service exec web sleep 5", "events",
           "run --rm --network net busybox wget -T 2 -qO- web; sleep 3")


class Restarts(ContainerdTest):
    HOSTS = 4
    MANAGERS = 3

    def keep_running(self, *command):
        process = self.enterContext(subprocess.Popen(
            command, env=self.lab.environment, process_group=0, stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.addCleanup(os.killpg, process.pid, signal.SIGKILL)

    def start_load(self):
        root_file_system(self.files / "busybox.tar")
        for host in self.hosts:
            self.lab.shoal(host, "import", self.files / "busybox.tar", "busybox")
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--opt",
                       "encrypted", "net")
        self.lab.shoal("h1", "service", "create", "--name", "web", "--network", "net", "-p",
                       "8080:80", "--stop-signal", "KILL", "busybox", "httpd", "-fvv", "-h", "/www")
        for host in self.hosts:
            for client in CLIENTS:
                self.keep_running(*self.lab.command(
                    host, "bash", "-c", f"while sleep 1; do shoal {client}; done"))
        for _ in os.sched_getaffinity(0):
            self.keep_running("timeout", "2400", "sh", "-c", "while :; do :; done")

    def test_every_daemon_stops(self):
        self.start_load()
        chance, times = random.Random(SEED), []
        for number in range(RESTARTS):
            host = chance.choice(self.hosts)
            pid = int(self.lab.env(host)["PID"])
            time.sleep(chance.choice((0, chance.random())))
            begun = time.monotonic()
            os.kill(pid, signal.SIGTERM)
            wait_until(lambda: has_exited(pid), f"{host} stops, in round {number}", STOP_SECONDS)
            times.append(time.monotonic() - begun)
            self.lab("start", host)
        logs = "".join(self.lab.log(host, sys.maxsize) for host in self.hosts)
        self.assertEqual(logs.count("stopping; containers and networks keep working"), RESTARTS)
        print(f"median {statistics.median(times):.2f} s, most {max(times):.2f} s", file=sys.stderr)
        wait_until(lambda: self.lab.on("h4", "curl", "-fsm5", "127.0.0.1:8080"), "web answers", 120)


if __name__ == "__main__":
    main()
