#!/usr/bin/env python3
"""A real Swarm on three lab hosts, whose Shoal daemons are in no cluster yet.

To try `shoal migrate` by hand, run this file as root. It deploys the stack `shop`, prints how to
enter a host, and removes everything on SIGINT or SIGTERM. With --join, it also creates the Shoal
cluster. Swarm's virtual IPs and routing mesh need IPVS, which not every kernel has, so the services
use the endpoint mode dnsrr and publish their ports in host mode.

With SHOAL_SWARM_DOCKER=28, the hosts run that version of dockerd, and all three are managers.
"""
import json
import os
import shlex
import signal
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import search_path  # noqa: F401
import dockerd
from containers import ContainerdTest
from docker_api import Api
from lab import SKIPPED, run, wait_until
from registry import PASSWORD, USER, Registry
from swarm_shop import START_SECONDS, Shop

INSECURE = {"insecure-registries": ["192.168.0.0/16"]}  # The lab's subnet depends on its name.
NEWER_DOCKER = os.environ.get("SHOAL_SWARM_DOCKER")


def newer_programs():
    if not NEWER_DOCKER:
        return None
    fetched = run(Path(__file__).resolve().parents[3] / "deploy/fetch-newer", "docker",
                  NEWER_DOCKER, "sid", "forky", check=False, timeout=600)
    if fetched.returncode == SKIPPED:
        raise unittest.SkipTest(fetched.stderr)
    assert fetched.returncode == 0, fetched.stderr
    return fetched.stdout.splitlines()[-1]


def box(volume=None, **deploy):
    """Returns a service whose tasks append their slot to /data/starts."""
    return {"image": "box", "stop_signal": "SIGKILL", "environment": {"SLOT": "{{.Task.Slot}}"},
            "command": ["sh", "-c", "mkdir -p /data; echo $$SLOT >>/data/starts; sleep 100000"],
            "volumes": [f"{volume}:/data"] if volume else [],
            "deploy": {"endpoint_mode": "dnsrr", **deploy}}


class Cluster:
    """Swarm or Shoal, through its Docker API. `socket` is the API's path inside a host."""

    def __init__(self, lab, socket, apis):
        self.lab, self.socket, self.apis = lab, socket, apis
        self.api = apis["h1"]

    def docker(self, *words, host="h1", stdin="", check=True):
        command = self.lab.command(host, "docker", "--host", f"unix://{self.socket}", *words)
        return run(*command, stdin=None, input=stdin, check=check, timeout=START_SECONDS,
                   env=self.lab.environment)

    def specs(self, prefix=""):
        return {service["Spec"]["Name"]: service["Spec"] for service in self.api("GET", "/services")
                if service["Spec"]["Name"].startswith(prefix)}

    def node_id(self, host):
        return self.apis[host]("GET", "/info")["Swarm"]["NodeID"]

    def tasks(self, prefix=""):
        """Returns the running tasks by (service, slot, host). A global task has the slot 0."""
        tasks = self.api("GET", "/tasks")
        hosts = {node["ID"]: node["Description"]["Hostname"] for node in self.api("GET", "/nodes")}
        names = {service["ID"]: service["Spec"]["Name"] for service in self.api("GET", "/services")
                 if service["Spec"]["Name"].startswith(prefix)}
        return {(names[task["ServiceID"]], task.get("Slot", 0), hosts[task["NodeID"]]): task
                for task in tasks if task["ServiceID"] in names
                and task["Status"]["State"] == task["DesiredState"] == "running"}

    def task_ids(self, prefix=""):
        return {place: task["ID"] for place, task in self.tasks(prefix).items()}

    def wait_for_tasks(self, prefix, count):
        wait_until(lambda: len(self.tasks(prefix)) == count, f"{count} tasks of {prefix}* run",
                   START_SECONDS)
        return self.task_ids(prefix)

    def containers(self, prefix=""):
        """Returns the names of the running containers on all hosts."""
        names = [container["Names"][0].lstrip("/") for api in self.apis.values()
                 for container in api("GET", "/containers/json")]
        return sorted(name for name in names if name.startswith(prefix))

    def execute(self, service, *command):
        """Runs a command in each task of a service, and returns the output by slot."""
        return {slot: self.docker("exec", task["Status"]["ContainerStatus"]["ContainerID"],
                                  *command, host=host).stdout
                for (name, slot, host), task in self.tasks(service).items() if name == service}

    def volume(self, host, name):
        """Returns a volume's directory, as a path that is valid outside the host."""
        mountpoint = self.apis[host]("GET", f"/volumes/{name}")["Mountpoint"]
        return Path(f"/proc/{self.lab.env(host)['PID']}/root{mountpoint}")

    def inventory(self):
        """Returns all that a command which changes nothing must leave as it is."""
        found = {kind: {each["ID"]: each["Spec"] for each in self.api("GET", f"/{kind}")}
                 for kind in ("services", "secrets", "configs", "nodes")}
        found["tasks"] = sorted(task["ID"] for task in self.api("GET", "/tasks"))
        found["running"] = self.task_ids(), self.containers()
        for host, api in self.apis.items():
            found[host] = (
                sorted(network["Name"] for network in api("GET", "/networks")),
                sorted(volume["Name"] for volume in api("GET", "/volumes")["Volumes"] or []),
                {image["Id"]: image["RepoTags"] for image in api("GET", "/images/json")})
        return found


class LiveSwarm(ContainerdTest):
    """h1 is a Swarm manager and runs a private registry. Every dockerd has the image `box`."""
    HOSTS = 3
    JOIN = False

    @classmethod
    def setUpClass(cls):
        cls.programs = newer_programs()
        config = tempfile.NamedTemporaryFile("w", suffix=".json")
        cls.addClassCleanup(config.close)
        json.dump(INSECURE, config)
        config.flush()
        os.environ["SHOAL_LAB_CONFIG"] = config.name
        super().setUpClass()
        for name in ("home", "tmp"):
            (cls.files / name).mkdir()
        cls.lab.environment.pop("DOCKER_HOST", None)
        cls.lab.environment.update(
            PATH=f"{dockerd.PACKAGE}/bin:{os.environ['PATH']}", HOME=str(cls.files / "home"),
            TMPDIR=str(cls.files / "tmp"), DOCKER_CONFIG=str(cls.files / "home/.docker"))
        cls.addresses = {host: cls.lab.env(host)["ADDRESS"] for host in cls.hosts}
        cls.shoal = Cluster(cls.lab, "/run/shoal/docker.sock",
                            {host: Api(cls.lab.env(host)["DOCKER_SOCKET"]) for host in cls.hosts})
        cls.joined = False
        cls.start_swarm()
        cls.registry = Registry(cls.lab, "h1", cls.addClassCleanup, cls.addresses["h1"],
                                password=True)
        cls.swarm.docker("login", "--username", USER, "--password-stdin", cls.registry.address,
                         stdin=PASSWORD)

    @classmethod
    def on_all(cls, work):
        with ThreadPoolExecutor(cls.HOSTS) as pool:
            list(pool.map(work, cls.hosts))

    @classmethod
    def start_swarm(cls):
        def start(host):
            cls.dockerds[host] = dockerd.LabDockerd(cls.lab, host, settings=INSECURE,
                                                    programs=cls.programs)
            # dockerd sets this policy on a real host, where it is the first to enable forwarding.
            cls.lab.on(host, "iptables", "-P", "FORWARD", "DROP")

        cls.dockerds = {}
        cls.addClassCleanup(cls.remove_docker)
        cls.on_all(start)
        cls.swarm = Cluster(cls.lab, "/run/docker.sock", {
            host: Api(f"/proc/{daemon.process.pid}/root/run/docker.sock", version="1.41")
            for host, daemon in cls.dockerds.items()})
        cls.swarm.docker("swarm", "init", "--advertise-addr", cls.addresses["h1"])
        assert cls.swarm.api("GET", "/version")["Version"].startswith(NEWER_DOCKER or "")
        role = "manager" if NEWER_DOCKER else "worker"
        token = cls.swarm.docker("swarm", "join-token", "-q", role).stdout.strip()
        for host in cls.hosts[1:]:
            cls.swarm.docker("swarm", "join", "--token", token, f"{cls.addresses['h1']}:2377",
                             host=host)

    @classmethod
    def remove_docker(cls):
        """Dissolves the Swarm, stops every dockerd and deletes its directory."""
        def remove(host):
            if daemon := cls.dockerds.pop(host, None):
                daemon("swarm", "leave", "--force", check=False, timeout=START_SECONDS)
                daemon.close()

        cls.on_all(remove)

    @classmethod
    def create_cluster(cls):
        """Runs `shoal init`, and on the other hosts the command that it prints."""
        if cls.joined:
            return
        printed = cls.lab.shoal("h1", "init").stdout
        join, = [line for line in printed.splitlines() if line.strip().startswith("shoal join ")]
        for host in cls.hosts[1:]:
            cls.lab.on(host, *shlex.split(join))
        wait_until(lambda: [node["Status"]["State"] for node in cls.shoal.api("GET", "/nodes")]
                   == ["ready"] * cls.HOSTS, "all nodes are ready")
        if NEWER_DOCKER:
            cls.lab.shoal("h1", "node", "promote", *cls.hosts[1:])
        cls.joined = True


def main():
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit())
    try:
        LiveSwarm.setUpClass()
        shop = Shop(LiveSwarm)
        shop.start()
        if "--join" in sys.argv:
            LiveSwarm.create_cluster()
        lab = LiveSwarm.lab
        print(f"The Swarm runs {shop.file}. Stop it with `kill {os.getpid()}`. Enter a host with:\n"
              f"  SHOAL_LAB={lab.name} DOCKER_CONFIG={lab.environment['DOCKER_CONFIG']} "
              f"PATH={dockerd.PACKAGE}/bin:$PATH {lab.PROGRAM} exec h1 -- bash", flush=True)
        signal.pause()
    finally:
        LiveSwarm.doClassCleanups()


if __name__ == "__main__":
    main()
