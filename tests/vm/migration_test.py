#!/usr/bin/env python3
"""`shoal migrate` takes over a port of Swarm's routing mesh, and a rollback hands it back.

The mesh needs IPVS, which not every kernel has. On each machine, dockerd and shoald share one
containerd, as they do after both were installed from packages.
"""
import shlex
import sys
import unittest
from pathlib import Path

from machines import Machines, main
from lab import SKIPPED, ClusterTest, run, wait_until
from dockerd import PACKAGE

SECONDS = 900  # for what takes Docker half a minute in a machine on a quiet host
PORT = 8080
CLIENT = "192.168.90.250"
WITH_DOCKER = f"export PATH=$PATH:{PACKAGE}/sbin:{PACKAGE}/bin\n"
START_DOCKER = f"""
GOGC=400 setsid dockerd --containerd /run/containerd/containerd.sock \\
  >/var/log/dockerd.log 2>&1 </dev/null &
cd {Path(__file__).resolve().parents[1] / "cluster/fixtures"}
python3 -B -c 'import containers; containers.root_file_system("/tmp/root.tar")'
"""
# Until this namespace exists, a task with a port may fail to start.
WAIT_FOR_INGRESS = "until [ -e /run/docker/netns/ingress_sbox ]; do sleep 1; done"
# Each container has another host name, so the page shows which one answers.
CREATE_SERVICE = f"""
docker service create --detach --name web --no-resolve-image --publish {PORT}:80 \\
  --constraint node.hostname==h2 --stop-signal SIGKILL \\
  box sh -c 'hostname >/www/index.html; exec httpd -f -h /www'
"""


class RoutingMesh(ClusterTest):
    @classmethod
    def setUpClass(cls):
        cls.lab, cls.hosts = Machines(), ["h1", "h2"]
        cls.lab.guard()
        cls.addClassCleanup(cls.lab.down)
        cls.lab.up(len(cls.hosts), join=False)
        cls.addresses = {host: cls.lab.env(host)["ADDRESS"] for host in cls.hosts}
        cls.outside = ["nsenter", f"--net={cls.lab.env('h1')['FABRIC']}"]
        run(*cls.outside, "ip", "address", "add", f"{CLIENT}/24", "dev", "fabric")

    def sh(self, host, script):
        return self.lab.on(host, "sh", "-ec", WITH_DOCKER + script, timeout=SECONDS).stdout.strip()

    def start_swarm(self):
        for host in self.hosts:
            self.sh(host, START_DOCKER)
        for host in self.hosts:
            wait_until(lambda: self.sh(host, "docker version"), "dockerd answers", SECONDS)
        self.sh("h1", f"docker swarm init --advertise-addr {self.addresses['h1']}")
        token = self.sh("h1", "docker swarm join-token -q worker")
        self.sh("h2", f"docker swarm join --token {token} {self.addresses['h1']}:2377\n"
                      "docker import /tmp/root.tar box")
        for host in self.hosts:
            self.sh(host, WAIT_FOR_INGRESS)
        self.sh("h1", CREATE_SERVICE)

    def create_cluster(self):
        # A machine has a second address, for deploy/vm's commands.
        printed = self.lab.shoal("h1", "init", "--advertise-addr", self.addresses["h1"]).stdout
        join, = [line for line in printed.splitlines() if line.strip().startswith("shoal join ")]
        self.lab.shoal("h2", *shlex.split(join)[1:])
        wait_until(lambda: self.lab.connected("h2"), "h2 has a manager", SECONDS)

    def page(self, host):
        return run(*self.outside, "curl", "-sS", "--noproxy", "*", "--max-time", 20,
                   f"http://{self.addresses[host]}:{PORT}/").stdout.strip()

    def assert_served_by(self, client):
        """Only h2 has a task, so h1 must forward to it. `client` is docker or shoal."""
        container = wait_until(lambda: self.sh("h2", f"{client} ps -q --filter name=web"),
                               f"{client} lists the task", SECONDS)
        name = self.sh("h2", f"{client} inspect -f '{{{{.Config.Hostname}}}}' {container}")
        for host in self.hosts:
            wait_until(lambda: self.page(host), f"{client}'s task answers through {host}",
                       self.lab.COMMAND_SECONDS)
            self.assertEqual([self.page(host) for _ in range(5)], [name] * 5)

    def test_a_port_is_handed_over_and_back(self):
        self.start_swarm()
        self.assert_served_by("docker")
        self.create_cluster()
        self.assert_served_by("docker")

        print(self.sh("h1", "shoal migrate run --yes 2>&1"), flush=True)
        self.assert_served_by("shoal")
        self.assertEqual(self.sh("h2", "docker ps -q"), "")

        print(self.sh("h1", "shoal migrate rollback --yes 2>&1"), flush=True)
        self.assert_served_by("docker")
        self.assertEqual(self.sh("h2", "shoal ps -q"), "")


def load_tests(_, tests, pattern):
    """Hides this case from all.py, whose machines are in a cluster and must stay free of Docker."""
    return unittest.TestSuite() if pattern else tests


if __name__ == "__main__":
    if not (PACKAGE / "sbin/dockerd").exists():
        print("SKIPPED: run sudo deploy/install-packages image", file=sys.stderr)
        sys.exit(SKIPPED)
    main()
