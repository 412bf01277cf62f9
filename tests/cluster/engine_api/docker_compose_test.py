#!/usr/bin/env python3
"""Compose 2 or later manages a project. compose_test.py runs the older Compose of Debian."""
import json
import unittest
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import NEW_CLIENTS, DockerTest
from lab import run, wait_until

SERVE = "echo $${WORD:-} >/www/word; trap 'exit 0' TERM; httpd -f -h /www & wait"


def project(word):
    common = {"image": "busybox", "pull_policy": "never", "command": ["sh", "-c", SERVE]}
    services = {
        "store": {**common, "networks": ["back"], "volumes": ["data:/data"], "healthcheck": {
            "test": ["CMD", "wget", "-qO-", "http://127.0.0.1/"], "interval": "200ms",
            "retries": 100}},
        "web": {**common, "networks": ["front", "back"], "environment": {"WORD": word},
                "ports": ["8080:80"], "depends_on": {"store": {"condition": "service_healthy"}}}}
    return {"services": services, "networks": {"front": {}, "back": {"internal": True}},
            "volumes": {"data": {}}}


@unittest.skipUnless(NEW_CLIENTS, "tests/run clients runs this")
class Compose(DockerTest):
    JOIN = False

    def compose(self, *arguments, **options):
        # With the prefix that Compose adds while it replaces a container, names exceed 63 bytes.
        return run(Path(NEW_CLIENTS) / "docker-compose", "-p", "p" * 50, "-f",
                   self.files / "compose.yml", *arguments, env=self.environment(), **options)

    def up(self, word):
        (self.files / "compose.yml").write_text(json.dumps(project(word)))
        self.compose("up", "--wait")
        url = f"http://{self.lab.env('h1')['ADDRESS']}:8080/word"
        wait_until(lambda: self.lab.on("h1", "curl", "-sS", url).stdout == f"{word}\n", word)
        return [self.compose("ps", "-q", name).stdout for name in ("store", "web")]

    def test_up_change_run_and_down(self):
        store, web = self.up("one")
        self.assertEqual(self.up("one"), [store, web])
        after = self.up("two")
        self.assertEqual(after[0], store)
        self.assertNotEqual(after[1], web)
        asked = self.compose("run", "--rm", "-T", "store", "sh", "-c",
                             f"wget -qO- http://{'p' * 50}-web-1/word; exit 4", check=False)
        self.assertEqual((asked.returncode, asked.stdout), (4, "two\n"), asked.stderr)
        self.compose("down", "--volumes")
        for listing in (("ps", "-a"), ("network", "ls"), ("volume", "ls")):
            self.assertEqual(self.docker(*listing, "-q", "--filter",
                                         "label=com.docker.compose.project").stdout, "")


if __name__ == "__main__":
    main()
