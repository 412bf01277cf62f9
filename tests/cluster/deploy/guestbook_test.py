#!/usr/bin/env python3
"""Deploys the README's example in a lab, with the commands that the README sends over SSH."""
import json
import shlex
import shutil
import tempfile
from pathlib import Path

import search_path  # noqa: F401
import guestbook
from debian_images import CLIENT, POSTGRES_BIN
from docker_api import DOCKER, NEW_CLIENTS
from lab import run, wait_until
from postgres import main
from transcripts import Step, TranscriptTest, readme_commands_over_ssh

RECORDED_MODEL = Path(__file__).with_name("guestbook_model.json")
# It is no valid plugin of the Docker client, so `shoal deploy` runs it as docker-compose.
MOCK_COMPOSE = """#!/bin/sh
case "$*" in
  "version --short") echo 5.0.0 ;;
  *"config --format json") cat "$(dirname "$0")/model.json" ;;
  *"build --build-arg=SHOAL_DEPLOYED_PROJECT=guestbook -- migrate web")
    docker build -t guestbook-migrate -t guestbook-web guestbook/app ;;
  *) exit 1 ;;
esac
"""
GUEST = "Zoë O'Neil <&>"


class Guestbook(TranscriptTest):
    JOIN = True
    OWN_CONTAINERD = True
    COMMAND_SECONDS = 600

    def setUp(self) -> None:
        super().setUp()
        home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for archive in guestbook.save_images(home):
            self.lab.on("h1", "shoal", "load", "-i", archive, timeout=self.COMMAND_SECONDS)
        project = shutil.copytree(guestbook.PROJECT, home / "guestbook")
        self.install_compose(home / "cli-plugins/docker-compose", project)
        self.exports["h1"] = (f"cd {home}; export DOCKER_CONFIG={home} "
                              f"PATH={DOCKER.parent}:{home}/cli-plugins:$PATH\n")

    def install_compose(self, program: Path, project: Path) -> None:
        """Installs the real Compose if the long tier has one, and otherwise its mock."""
        program.parent.mkdir()
        model = RECORDED_MODEL.read_text().replace("/project", str(project))
        if NEW_CLIENTS:
            program.symlink_to(DOCKER.with_name("docker-compose"))
            real = run(program, "config", "--format=json", cwd=project)
            self.assertEqual(json.loads(real.stdout)["services"], json.loads(model)["services"])
        else:
            program.with_name("model.json").write_text(model)
            program.write_text(MOCK_COMPOSE)
            program.chmod(0o755)

    def sign(self, name: str, answer: str) -> None:
        form = shlex.quote(f"name={name}")
        self.type(Step("h1", f"curl -sSi --data-urlencode {form} 192.0.2.2:8080", answer))

    def check_forwarded_port(self) -> None:
        self.type(Step("h1", "shoal port-forward guestbook_db 5432 &"))
        query = Step("h1", f"PGPASSWORD=$(cat guestbook/db-password) {CLIENT / POSTGRES_BIN}/psql "
                           f"-h 127.0.0.1 -U postgres -XAtc '{guestbook.QUERY}'", GUEST)
        wait_until(lambda: self.type(query) or True, "psql reads through the forwarded port")

    def test_psql_reads_what_the_page_has_stored(self) -> None:
        deploy, psql = (command.split("root@h1 ")[1] for command in readme_commands_over_ssh()[2:])
        self.type(Step("h1", deploy, "...stays on h1, with volume guestbook_data...start-first..."
                                     "Deployed guestbook: web http://192.0.2.1:8080..."))
        self.follow(Step(host, "curl -sS 192.0.2.2:8080", "<h1>Guestbook</h1>...<ul></ul>")
                    for host in self.hosts)
        self.sign(GUEST, "...200 OK...<ul><li>Zoë O'Neil &lt;&amp;&gt;</li></ul>")
        for name in ("", "x" * 81):
            self.sign(name, "...400 Bad Request...")
        # script provides the terminal, as `ssh -t` does.
        self.type(Step("h1", f"echo {shlex.quote(guestbook.SESSION)} | "
                             f"script -qec {shlex.quote(psql)} /dev/null",
                       "...O'Neil...(1 row)..."))
        self.check_forwarded_port()
        self.follow([Step("h1", "docker -H unix:///run/shoal/docker.sock service ps guestbook_web "
                                "--format '{{.Node}} {{.DesiredState}}' | sort",
                          "h1 Running\nh2 Running")])
        # The worker has a task and an ingress endpoint, and neither requires --force.
        self.lab.shoal("h2", "leave")


if __name__ == "__main__":
    main()
