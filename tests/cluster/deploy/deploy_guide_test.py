#!/usr/bin/env python3
"""Types docs/guides/deploy.md with real Compose, while customers place orders through every host.

Each host has its own containerd. Only h1 has the project's directory and the images.
"""
import re
import sys
import tempfile
from pathlib import Path

import search_path  # noqa: F401
import debian_images
import shop_project
import transcripts
from containers import main
from customers import Customers, join_fabric
from docker_api import DOCKER, NEW_CLIENTS
from lab import SKIPPED, SOURCE, run
from transcripts import Step, TranscriptTest

PAGE = (SOURCE / "docs/guides/deploy.md").read_text(encoding="utf-8")
# The first line of such a block names the file that the reader saves it in.
FILE = re.compile(r"```(?:yaml|nginx)\n(# (\S+)\n.*?)```\n", re.DOTALL)
SECTIONS = {section.splitlines()[0].lstrip("# "): transcripts.parse(section)
            for section in re.split(r"^(?=## )", FILE.sub("", PAGE), flags=re.MULTILINE)}
PROJECT = "/srv/shop"


class Buyers(Customers):
    def visit(self, address):
        self.pages.append(self.request(address, "/"))
        self.orders.append(int(self.request(address, f"/?{next(self.numbers)}")))


class Compose5(TranscriptTest):
    HOSTS = 3
    JOIN = True
    OWN_CONTAINERD = True
    COMMAND_SECONDS = 600
    COMPOSE = "docker-compose"

    def setUp(self):
        super().setUp()
        self.sections = dict(SECTIONS)
        files = Path(self.enterContext(tempfile.TemporaryDirectory()))
        sources = shop_project.write_images(files, Path(NEW_CLIENTS) / "traefik")
        for name, source in sources.items():
            archive = files / "archive.tar"
            run("skopeo", "--insecure-policy", "copy", "-q", source,
                f"docker-archive:{archive}:{name}", timeout=self.COMMAND_SECONDS)
            self.lab.on("h1", "shoal", "load", "-i", archive, timeout=self.COMMAND_SECONDS)
            archive.unlink()
        self.lab.on("h1", "mount", "-t", "tmpfs", "project", Path(PROJECT).parent)
        project = Path(f"/proc/{self.lab.env('h1')['PID']}/root{PROJECT}")
        shop_project.write_application(project / "app")
        for content, name in FILE.findall(PAGE):
            (project / name).write_text(content)
        (files / "bin").mkdir()
        (files / "bin/docker").symlink_to(DOCKER)
        (files / "cli-plugins").mkdir()
        (files / "cli-plugins/docker-compose").symlink_to(Path(NEW_CLIENTS) / self.COMPOSE)
        self.exports["h1"] = f"export PATH={files}/bin:$PATH DOCKER_CONFIG={files}\ncd {PROJECT}\n"
        self.lab.on("h2", "test", "!", "-e", PROJECT)

    def read(self, title):
        self.follow(self.sections.pop(title))

    def tasks(self, service, field="ID"):
        return sorted(self.lab.shoal("h1", "service", "ps", "--filter", "desired-state=running",
                                     "--format", "{{." + field + "}}", service).stdout.split())

    def image(self):
        return self.lab.json("h1", "service", "inspect", "shop_app")[0][
            "Spec"]["TaskTemplate"]["ContainerSpec"]["Image"]

    def check_releases(self):
        first = self.image()
        kept = self.tasks("shop_db") + self.tasks("shop_web")
        app = self.tasks("shop_app")
        self.follow([Step("h1", "shoal deploy >/dev/null")])
        self.assertEqual(self.tasks("shop_app"), app, "an unchanged project replaced tasks")
        self.read("Release a new version")
        self.assertNotEqual(self.image(), first)
        # The first release has lost its tag, and only the rollback still needs it.
        self.lab.shoal("h1", "image", "prune", "--cluster", "--force")
        self.read("Go back to an earlier release")
        self.assertEqual(self.image(), first)
        app = self.tasks("shop_app")
        self.read("When a release is broken")
        self.assertEqual((self.image(), self.tasks("shop_app")), (first, app))
        self.assertEqual(self.tasks("shop_db") + self.tasks("shop_web"), kept)

    def test_the_page(self):
        addresses = [self.lab.env(host)["ADDRESS"] for host in self.hosts]
        self.read("Deploy it")
        self.assertGreater(len(set(self.tasks("shop_app", "Node"))), 1)
        self.lab.on("h1", "busybox", "nc", "-w", 5, "127.0.0.1", 5432, "-e", "true")
        from_lan = self.lab.on("h2", "busybox", "nc", "-w", 5, addresses[0], 5432, "-e", "true",
                               check=False)
        self.assertNotEqual(from_lan.returncode, 0)

        buyers = Buyers(join_fabric(self.lab), addresses)
        self.addCleanup(buyers.pool.shutdown)
        with buyers:
            self.check_releases()
        self.assertEqual(buyers.failures, [])
        self.assertEqual(set(buyers.pages), {"1", "2"})
        orders = "".join(f"{number}\n" for number in sorted(buyers.orders))
        self.assertEqual(buyers.get("/?all"), [orders.strip()] * len(addresses))

        self.read("Add HTTPS with Traefik")
        self.read("Remove it")
        self.assertEqual([title for title, steps in self.sections.items() if steps], [])
        self.follow([Step("h1", "shoal deploy >/dev/null"),
                     Step("h1", "curl -sS 'http://192.0.2.2:8080/?all'", orders)])


class Compose2(Compose5):
    COMPOSE = "../compose-2/bin/docker-compose"


if __name__ == "__main__":
    if not NEW_CLIENTS or debian_images.missing():
        print("SKIPPED: this test needs with-new-clients, and `deploy/install-packages image`",
              file=sys.stderr)
        sys.exit(SKIPPED)
    main()
