#!/usr/bin/env python3
"""Types docs/guides/policy.md. Its label changes must replace no task."""
import re
import shutil

import search_path  # noqa: F401
import transcripts
from containers import main
from docker_api import DOCKER, DockerTest
from docker_shop_test import DEPLOY_SECONDS
from lab import SETTLE_SECONDS, SOURCE, wait_until
from stacks_test import FILE
from transcripts import TranscriptTest

PAGE = (SOURCE / "docs/guides/policy.md").read_text(encoding="utf-8")


class Guide(DockerTest, TranscriptTest):
    HOSTS = 2
    JOIN = True

    def tasks(self):
        listed = self.docker("stack", "ps", "-q", "--filter", "desired-state=running", "shop")
        return sorted(listed.stdout.split())

    def type_all(self, steps):
        for step in steps:
            # `why` fails, because it finds the connection blocked.
            self.type(step, check="shoal why" not in step.command)
        return True

    def follow(self, steps):
        """Every step can be repeated.

        A node records connections only once the label has reached it, and `stack deploy` does not
        wait for that. A look at the flows is therefore repeated together with the request.
        """
        for index, step in enumerate(steps):
            first = index - 1 if step.command == "shoal flows shop" else index
            wait_until(lambda: self.type_all(steps[first:index + 1]), step.command,
                       DEPLOY_SECONDS if "service ls" in step.command else SETTLE_SECONDS)

    def test_the_page(self):
        shop = shutil.copytree(SOURCE / "deploy/shop", self.files / "shop")
        for content, name in FILE.findall(PAGE):
            (shop / name).write_text(content)
        self.exports["h1"] = (f"export PATH={DOCKER.parent}:$PATH DOCKER_CONFIG={self.files}\n"
                              f"cd {shop}\n")
        before, after = re.split(r"^## Audit$", FILE.sub("", PAGE), flags=re.MULTILINE)
        self.follow(transcripts.parse(before))
        tasks = self.tasks()
        self.follow(transcripts.parse(after))
        self.assertEqual(self.tasks(), tasks)


if __name__ == "__main__":
    main()
