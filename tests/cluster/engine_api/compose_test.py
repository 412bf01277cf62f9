#!/usr/bin/env python3
"""Debian's Compose manages a project. docker_compose_test.py does so with the newest Compose."""
import json

import search_path  # noqa: F401
from docker_api import DockerTest
from lab import main, run, wait_until

# A missing program fails the test, so this file does not use the main() of containers.py.
COMPOSE = "/usr/bin/docker-compose"
SERVE = ("echo $$WORD >/data/word; echo serving $$WORD; trap 'exit 0' TERM; "
         "httpd -f -h /data & wait")
PROJECT = {
    "version": "2.4",
    "services": {
        "store": {"image": "busybox", "command": ["sh", "-c", SERVE], "networks": ["back"],
                  "environment": {"WORD": "fish"}, "volumes": ["data:/data"],
                  "healthcheck": {"test": ["CMD", "wget", "-qO-", "http://127.0.0.1/word"],
                                  "interval": "500ms", "retries": 100}},
        "web": {"image": "busybox", "networks": ["front", "back"], "ports": ["8080:80"],
                "command": ["sh", "-c", "trap 'exit 0' TERM; httpd -f -h /www & wait"],
                "depends_on": {"store": {"condition": "service_healthy"}}}},
    "networks": {"front": {}, "back": {"internal": True}},
    "volumes": {"data": {}}}


class DebianCompose(DockerTest):
    JOIN = False

    def compose(self, *arguments, **options):
        return run(COMPOSE, "-p", "shop", "-f", self.files / "compose.yml", *arguments,
                   env={**self.environment(), "COMPOSE_INTERACTIVE_NO_CLI": "1"}, **options)

    def processes(self):
        return {each["Id"]: self.api("GET", f"/containers/{each['Id']}/json")["State"]["Pid"]
                for each in self.api("GET", "/containers/json", all=1)}

    def objects(self):
        return [sorted(self.docker(*listing, "-q").stdout.split())
                for listing in (("ps", "-a"), ("network", "ls"), ("volume", "ls"))]

    def test_up_twice_exec_logs_and_down(self):
        before = self.objects()
        (self.files / "compose.yml").write_text(json.dumps(PROJECT))
        self.compose("up", "-d")
        self.assertEqual([len(now) - len(old) for now, old in zip(self.objects(), before)],
                         [2, 2, 1])
        url = f"http://{self.lab.env('h1')['ADDRESS']}:8080/"
        wait_until(lambda: self.lab.on("h1", "curl", "-sS", url).stdout == "the page\n",
                   "the published port answers")
        asked = self.compose("exec", "-T", "web", "sh", "-c", "wget -qO- http://store/word; exit 4",
                             check=False)
        self.assertEqual((asked.returncode, asked.stdout), (4, "fish\n"), asked.stderr)

        running = self.processes()
        self.compose("up", "-d")
        self.assertEqual(self.processes(), running)
        self.assertRegex(self.compose("logs", "--no-color").stdout, r"store.1 +\| serving fish\n")

        self.compose("down", "--volumes")
        self.assertEqual(self.objects(), before)


class SeveralHosts(DockerTest):
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "net")
        for host in cls.hosts:
            cls.lab.shoal(host, "run", "-d", "--name", f"client-{host}", "--network", "net",
                          "busybox", "sh", "-c", "trap 'exit 0' TERM; sleep 9999 & wait")

    def up(self, host, project, check=True, **settings):
        """Starts the service "api", whose page is the name of its host."""
        service = {"image": "busybox", "networks": ["net"], "environment": {"WORD": host},
                   "command": ["sh", "-c", "mkdir -p /data; " + SERVE], **settings}
        file = self.files / f"{project}-{host}.yml"
        file.write_text(json.dumps({"version": "2.4", "services": {"api": service},
                                    "networks": {"net": {"external": True}},
                                    "volumes": {"data": {}}}))
        command = (COMPOSE, "-p", project, "-f", file)
        self.addCleanup(run, *command, "down", "--volumes", env=self.environment(host))
        return run(*command, "up", "-d", env=self.environment(host), check=check)

    def page(self, host, name):
        return self.lab.shoal(host, "exec", f"client-{host}", "wget", "-qO-", f"http://{name}/word",
                              check=False).stdout.strip()

    def assert_both_answer(self):
        pages = set()
        wait_until(lambda: pages.add(self.page("h1", "api")) or {"h1", "h2"} <= pages,
                   "both hosts answer")

    def test_the_service_has_all_containers_and_a_generated_name_the_own(self):
        for host in self.hosts:
            self.up(host, "app")
        self.assert_both_answer()
        name = self.docker("ps", "-f", "name=app", "--format", "{{.Names}}").stdout.strip()
        for host in self.hosts:
            self.assertEqual({self.page(host, name) for _ in range(6)}, {host})
        self.docker("stop", name)
        self.assertEqual((self.page("h1", name), self.page("h1", "api")), ("", "h2"))

    def test_a_chosen_name_stays_unique(self):
        self.up("h1", "named", container_name="mine")
        refused = self.up("h2", "named", check=False, container_name="mine")
        self.assertIn("already exists on network", refused.stderr)

    def test_storage_needs_the_label(self):
        self.up("h1", "db", volumes=["data:/data"])
        refused = self.up("h2", "db", check=False, volumes=["data:/data"])
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("shoal.multi-host=true", refused.stderr)
        for host in self.hosts:
            self.up(host, "db", volumes=["data:/data"], labels={"shoal.multi-host": "true"})
        self.assert_both_answer()


if __name__ == "__main__":
    main()
