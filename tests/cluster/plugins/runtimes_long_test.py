#!/usr/bin/env python3
"""Podman and dockerd start and remove containers while the daemons are killed at random.

SHOAL_STARTS sets the number of starts for each runtime, and SHOAL_SEED the random seed.
"""
import os
import random
import re
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import search_path  # noqa: F401
from kernel import inside, overlays
from lab import wait_until
from others import alike
from runtimes import NETWORK, SERVE, RuntimesTest, main

STARTS = int(os.environ.get("SHOAL_STARTS", "200"))
SEED = int(os.environ.get("SHOAL_SEED", "1"))
SECONDS_BETWEEN_KILLS = (2, 10)
SECONDS_DOWN = (0, 1.5)
SETTLE_SECONDS = 180
# Links, addresses, forwarding entries and rules, without the numbers that count or that a restart
# may change.
PICTURE = """
ip -br link | cut -d' ' -f1 | cut -d@ -f1
ip -o address | awk '{print $2, $4}'
ip neigh show nud permanent
ip rule
bridge fdb | grep -E 'static|dst '
nft -s list ruleset
"""
# A killed dockerd can lose track of a veth that it created for docker_gwbridge. No link of
# Shoal's has such a name, and Shoal must not remove one.
DOCKERS_VETH = re.compile(r"h3 /proc/self/ns/net: veth[0-9a-f]{7}( |$)")


def without_dockers_leaks(before, after):
    known = set(before.splitlines())
    return "\n".join(line for line in after.splitlines()
                     if line in known or not DOCKERS_VETH.match(line))


class Churn(RuntimesTest):
    def picture(self):
        lines = self.lab.endpoint_names("h1", NETWORK)
        for host in self.hosts:
            for path in ("/proc/self/ns/net", *overlays(self.lab, host)):
                shown = inside(self.lab, host, path, "sh", "-c", PICTURE)
                # The order of set elements, and so the places of line breaks, may change.
                items = re.split(r"\s*[,\n{}]\s*", shown)
                lines += sorted(f"{host} {path}: {item}" for item in items if item)
            state = Path(self.lab.env(host)["STATE_DIR"])
            lines += sorted(map(str, state.glob("**/*endpoints/*")))
        return "\n".join(lines)

    def start_and_remove(self, prefix, runtime):
        """Returns the number of starts that failed, as they may while a daemon is down."""
        started = failed = 0
        while started < STARTS:
            name = f"{prefix}-{started + failed}"
            # Podman's ports are Shoal's rules. dockerd publishes ports by itself.
            publish = ("-p", f"{20000 + started + failed}:80") if prefix == "pod" else ()
            done = runtime("run", "-d", "--name", name, "--network", NETWORK, *publish, "box",
                           *SERVE, check=False)
            if done.returncode == 0:
                started += 1
            else:
                failed += 1
                self.assertLess(failed, 2 * STARTS, done.stderr)
                time.sleep(0.5)
            wait_until(lambda: self.remove(runtime, name), f"{name} is removed", SETTLE_SECONDS)
        return failed

    @staticmethod
    def remove(runtime, name):
        runtime("kill", name, check=False)
        runtime("rm", "-f", name, check=False)
        return name not in runtime("ps", "-a", "--format", "{{.Names}}").stdout.split()

    def kill_daemons(self, finished):
        chance, kills = random.Random(SEED), []
        while not finished.wait(chance.uniform(*SECONDS_BETWEEN_KILLS)):
            victim = chance.choice(["h1", "h2", "h2", "h3", "h3", "dockerd", "dockerd"])
            pause = chance.uniform(*SECONDS_DOWN)
            kills.append(victim)
            if victim == "dockerd":
                self.docker.kill(signal.SIGKILL)
                time.sleep(pause)
                self.docker.start()
            else:
                self.lab("kill", victim)
                time.sleep(pause)
                self.lab("start", victim)
        return kills

    def test_nothing_is_leaked(self):
        self.wait_until_all_reach_each_other()
        before = self.picture()
        finished = threading.Event()
        with ThreadPoolExecutor() as pool:
            killer = pool.submit(self.kill_daemons, finished)
            try:
                failed = list(pool.map(self.start_and_remove, self.runtimes,
                                       self.runtimes.values()))
            finally:
                finished.set()
        kills = killer.result()
        print(f"{STARTS} starts each, {failed} failed starts, {len(kills)} kills")
        self.assertEqual(set(kills), {"h1", "h2", "h3", "dockerd"})
        wait_until(lambda: alike(before, without_dockers_leaks(before, self.picture()),
                                 "the hosts"), "nothing is left", SETTLE_SECONDS)
        self.wait_until_all_reach_each_other()


if __name__ == "__main__":
    main()
