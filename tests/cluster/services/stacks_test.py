#!/usr/bin/env python3
"""Types docs/guides/stacks.md on two hosts, and compares the output.

Clients load the stack's page from its deployment until its removal, and no request may fail.
"""
import re

import search_path  # noqa: F401
import transcripts
from containers import main
from customers import Readers, join_fabric
from docker_api import DOCKER, NEW_CLIENTS, DockerTest
from lab import SOURCE, slow, wait_until
from transcripts import TranscriptTest

PAGE = (SOURCE / "docs/guides/stacks.md").read_text(encoding="utf-8")
# The first line of a YAML block names the file that the reader saves it in.
FILE = re.compile(r"```yaml\n(# (\S+)\n.*?)```\n", re.DOTALL)
SECTIONS = {section.splitlines()[0].lstrip("# "): transcripts.parse(section)
            for section in re.split(r"^(?=## )", FILE.sub("", PAGE), flags=re.MULTILINE)}
DEPLOY, REMOVE = "Deploy a stack", "Remove a stack"


class GuideTest(DockerTest, TranscriptTest):
    HOSTS = 2
    JOIN = True

    def follow_sections(self, titles):
        for content, name in FILE.findall(PAGE):
            (self.files / name).write_text(content)
        self.exports["h1"] = (f"export PATH={DOCKER.parent}:$PATH DOCKER_CONFIG={self.files}\n"
                              f"cd {self.files}\n")
        steps = [SECTIONS[title] for title in titles]
        first, last = titles.index(DEPLOY) + 1, titles.index(REMOVE)

        # This config only looks like a part of the stack, so it must outlast the stack.
        self.docker("config", "create", "shop_other", "-", input="other")
        self.follow(sum(steps[:first], []))
        with Readers(join_fabric(self.lab), [self.lab.env("h1")["ADDRESS"]]) as readers:
            self.follow(sum(steps[first:last], []))
        self.assertEqual(readers.failures, [])
        self.assertEqual(set(readers.pages), {"Open", "Closed for lunch"})
        self.follow(sum(steps[last:], []))
        self.assertEqual(self.docker("service", "ls", "-q").stdout, "")
        self.assertEqual(self.docker("config", "ls", "--format", "{{.Name}}").stdout,
                         "shop_other\n")
        for host in self.hosts:
            wait_until(lambda: not self.docker("ps", "-aq", host=host).stdout,
                       f"{host} has no container")


class Excerpt(GuideTest):
    def test_deploy_change_and_remove_a_stack(self):
        self.follow_sections([DEPLOY, "Change a config or a secret", "Run a command in a task",
                              REMOVE])


class SuggestedPolicy(DockerTest):
    def shell(self, script):
        return self.lab.on("h1", "bash", "-ec", f"export PATH={DOCKER.parent}:$PATH "
                           f"DOCKER_CONFIG={self.files}; cd {self.files}; {script}").stdout

    def test_it_deploys_with_a_file_of_any_version(self):
        deploy = "shoal stack deploy --resolve-image never"
        files = {"version: '3.8'": "-c stack.yml -c policy.yml",
                 "version: '3.9'": "-c - -c policy.yml <stack.yml",
                 "version: '3'": "-c stack.yml -c <(cat policy.yml)"}
        if NEW_CLIENTS:  # Debian 12's client needs a version.
            files[""] = "-c stack.yml,policy.yml"
        self.addCleanup(self.docker, "stack", "rm", "shop")
        for version, flags in files.items():
            with self.subTest(version):
                (self.files / "stack.yml").write_text(
                    version + "\nservices: {db: {image: busybox, command: sleep 600, "
                    "stop_grace_period: 0s, deploy: {labels: [shoal.policy=audit]}}}\n")
                self.shell(f"{deploy} -c stack.yml shop")
                wait_until(lambda: "shoal.allow.in" in self.shell(
                    "shoal flows shop --suggest | tee policy.yml"), "a suggestion")
                self.shell(f"{deploy} {flags} shop")
                labels = self.api("GET", "/services/shop_db")["Spec"]["Labels"]
                self.assertEqual(labels["shoal.policy"], "enforce")


@slow
class WholePage(GuideTest):
    def test_every_section(self):
        titles = list(SECTIONS)
        if not NEW_CLIENTS:
            # Debian 12's client rejects jobs in stack files. `tests/run clients` runs this section.
            titles.remove("Run a migration on each deployment")
        self.follow_sections(titles)


if __name__ == "__main__":
    main()
