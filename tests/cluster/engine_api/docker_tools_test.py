#!/usr/bin/env python3
"""Traefik and Prometheus discover workloads through the Docker socket."""
import json
import unittest
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import NEW_CLIENTS, PACKAGES, DockerTest
from lab import wait_until

PROMETHEUS = Path(NEW_CLIENTS or PACKAGES / "prometheus/usr/bin") / "prometheus"
DISCOVERY_SECONDS = 90  # Traefik backs off while the daemon is away.


def server(name):
    """The image and the command of a web server that answers with `name`."""
    return "busybox", "sh", "-c", f"echo {name} >/www/index.html; exec httpd -f -h /www"


class ToolTest(DockerTest):
    HOSTS = 2
    SOCKET = "/var/run/docker.sock"

    def service(self, name, *arguments):
        self.docker("service", "create", "-d", "--no-resolve-image", "--stop-grace-period", "1ms",
                    "--name", name, *arguments)

    def host_program(self, program):
        """The flags that make a program of this machine runnable in a container."""
        sources = {program: "/tool", "/usr/lib": "/lib"}
        if Path("/usr/lib64").exists():
            sources["/usr/lib64"] = "/lib64"
        return [f"--mount=type=bind,readonly,src={source},dst={target}"
                for source, target in sources.items()]

    def get(self, path, *flags):
        address = self.lab.env("h1")["ADDRESS"]
        return self.lab.on("h2", "curl", "-sS", "--max-time", 5, *flags,
                           f"http://{address}:{self.PORT}{path}").stdout


class Prometheus(ToolTest):
    PORT = 9090

    def targets(self, job):
        active = json.loads(self.get("/api/v1/targets", "--fail"))["data"]["activeTargets"]
        return [target for target in active if target["scrapePool"] == job]

    def test_dockerswarm_sd_discovers_and_scrapes_tasks(self):
        self.docker("network", "create", "-d", "overlay", "metrics")
        jobs = [{"job_name": role, "dockerswarm_sd_configs": [
            {"host": "unix:///var/run/docker.sock", "role": role, "refresh_interval": "1s"}]}
            for role in ("tasks", "services", "nodes")]
        jobs[0]["relabel_configs"] = [{
            "action": "keep", "regex": "app;running",
            "source_labels": ["__meta_dockerswarm_service_name",
                              "__meta_dockerswarm_task_desired_state"]}]
        self.docker("config", "create", "prometheus", "-", input=json.dumps(
            {"global": {"scrape_interval": "1s"}, "scrape_configs": jobs}))
        self.service("app", "--network", "metrics", "--replicas", 2, "--label", "team=fish",
                     "busybox", "sh", "-c", "echo fish 1 >/www/metrics; exec httpd -f -h /www")
        self.service("prometheus", "--network", "metrics", "-p", f"{self.PORT}:9090",
                     "--constraint", "node.role==manager", "--config", "prometheus",
                     "--mount", f"type=bind,src={self.SOCKET},dst=/var/run/docker.sock,ro",
                     *self.host_program(PROMETHEUS), "busybox", "/tool",
                     "--config.file=/prometheus", "--storage.tsdb.path=/tmp/data")

        wait_until(lambda: [target["health"] for target in self.targets("tasks")] == ["up"] * 2,
                   "both tasks are scraped", DISCOVERY_SECONDS)
        keys = ("node_hostname", "network_name", "service_label_team", "service_mode")
        self.assertEqual(
            sorted([target["discoveredLabels"]["__meta_dockerswarm_" + key] for key in keys]
                   for target in self.targets("tasks")),
            [[host, "metrics", "fish", "replicated"] for host in self.hosts])
        wait_until(lambda: len(self.targets("nodes")) == 2 and self.targets("services"),
                   "nodes and services are discovered")


@unittest.skipUnless(NEW_CLIENTS, "Debian has no Traefik: tests/run clients runs this")
class Traefik(ToolTest):
    PORT = 8080

    @staticmethod
    def labels(name):
        return ["--network", "edge", "--label", "traefik.enable=true",
                "--label", f"traefik.http.routers.{name}.rule=Host(`{name}`)",
                "--label", f"traefik.http.services.{name}.loadbalancer.server.port=80"]

    def wait_for_route(self, name, answer=None):
        wait_until(lambda: self.get("/", "-H", f"Host: {name}") == f"{answer or name}\n",
                   f"{name} answers {answer or name}", DISCOVERY_SECONDS)

    def traefik_task(self):
        return self.docker("ps", "-q", "--filter", "name=traefik").stdout

    def test_both_providers_follow_changes_across_restarts_of_the_daemon(self):
        self.docker("network", "create", "-d", "overlay", "--attachable", "edge")
        self.service("traefik", "--network", "edge", "-p", f"{self.PORT}:80",
                     "--constraint", "node.role==manager",
                     "--mount", f"type=bind,src={self.SOCKET},dst=/var/run/docker.sock,ro",
                     *self.host_program(Path(NEW_CLIENTS) / "traefik"), "busybox", "/tool",
                     "--global.checknewversion=false", "--global.sendanonymoususage=false",
                     "--entrypoints.web.address=:80", "--providers.providersthrottleduration=100ms",
                     "--providers.swarm.exposedbydefault=false",
                     "--providers.swarm.refreshseconds=1",
                     "--providers.docker.exposedbydefault=false")
        task = wait_until(self.traefik_task, "Traefik runs")
        for round_, ending in enumerate(("stop", "kill", None)):
            service, container = f"service{round_}", f"container{round_}"
            self.service(service, "--replicas", 2, *self.labels(service), *server(service))
            self.container(container, *self.labels(container), *server(container))
            self.wait_for_route(service)
            self.wait_for_route(container)
            if ending:
                self.lab(ending, "h1")
                self.lab("start", "h1")
                wait_until(lambda: self.docker("node", "ls"), "the manager is back")
        self.docker("service", "rm", "service0")
        self.docker("rm", "-f", "container0")
        for name in ("service0", "container0"):
            self.wait_for_route(name, "404 page not found")
        self.assertEqual(self.traefik_task(), task)


class PrometheusReadOnly(Prometheus):
    SOCKET = "/run/shoal/docker-readonly.sock"


class TraefikReadOnly(Traefik):
    SOCKET = "/run/shoal/docker-readonly.sock"


if __name__ == "__main__":
    main()
