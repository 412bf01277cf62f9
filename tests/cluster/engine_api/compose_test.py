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


if __name__ == "__main__":
    main()
