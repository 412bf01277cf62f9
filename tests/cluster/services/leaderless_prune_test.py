#!/usr/bin/env python3
"""A prune without a leader succeeds through every door, keeps the named volumes, and warns."""
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import Api, DockerTest
from lab import wait_until

WARNING = "named volumes are kept"
COMMANDS = ("shoal volume prune -af", "echo y | shoal volume prune -a",
            "shoal system prune -f --volumes")


class LeaderlessPrune(DockerTest):
    """h1 is a manager without a quorum, and h3 is a worker."""
    HOSTS = 3
    MANAGERS = 2

    def check(self, host, prune):
        self.lab.shoal(host, "volume", "create", "--label", "com.docker.volume.anonymous=")
        self.assertIn(WARNING, prune())
        self.assertEqual(self.lab.shoal(host, "volume", "ls", "-q").stdout, "data\n")

    def check_every_door(self, host):
        def log_of_dockers_prune():
            log = Path(self.lab.env(host)["LOG"])
            earlier = len(log.read_text())
            self.docker("volume", "prune", "-f", "--filter", "all=true", host=host)
            return log.read_text()[earlier:]
        self.lab.shoal(host, "volume", "create", "data")
        for command in COMMANDS:
            with self.subTest(host=host, command=command):
                self.check(host, lambda line=command: self.lab.on(host, "sh", "-c", line).stderr)
        api = Api(self.sockets[host])
        self.check(host, lambda: api("POST", "/volumes/prune", filters={"all": ["1"]})["Warning"])
        self.check(host, log_of_dockers_prune)
        self.lab.shoal(host, "volume", "rm", "data")
        self.assertEqual(self.lab.shoal(host, "volume", "prune", "-af").stderr, "")

    def test_on_a_manager_and_on_a_worker(self):
        self.lab("kill", "h2")
        wait_until(lambda: self.lab.json("h1", "raft", "status", "--json")["QuorumLost"],
                   "h1 reports the lost quorum")
        self.check_every_door("h1")
        self.check_every_door("h3")


if __name__ == "__main__":
    main()
