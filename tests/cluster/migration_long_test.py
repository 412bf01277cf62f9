#!/usr/bin/env python3
"""The guide to migrating from Swarm moves a busy PostgreSQL from a real Swarm on the same host."""
import os
import re
import sys

import dockerd
import postgres
from containers import ContainerdTest
from lab import SKIPPED, SOURCE, wait_until

START_SECONDS = 120  # initdb and a health check on a busy machine
STOP_SECONDS = 10  # longer than `docker service scale` waits
INSERT = """while read -r id </proc/sys/kernel/random/uuid; do
  echo "insert into receipts values ('$id') returning id;"; sleep 0.05
done | psql -h /tmp -qAt -v ON_ERROR_STOP=1 >>/witness/acknowledged"""


def blocks(heading):
    """Returns the shell blocks of one numbered section of the guide."""
    guide = (SOURCE / "docs/guides/migrating-from-swarm.md").read_text(encoding="utf-8")
    section = re.search(rf"^## (\d)\. {heading}.*?(?=^## )", guide, re.DOTALL | re.MULTILINE)
    return [(int(section[1]), block)
            for block in re.findall(r"```sh\n(.*?)```", section[0], re.DOTALL)]


class Migration(ContainerdTest):
    HOSTS = 1
    JOIN = False

    def setUp(self):
        self.docker = dockerd.LabDockerd(self.lab, "h1")
        self.addCleanup(self.docker.close)
        self.lab.environment.update(PATH=f"{dockerd.PACKAGE}/bin:{os.environ['PATH']}",
                                    DOCKER_CONFIG=str(self.files / "docker"),
                                    DOCKER_HOST="unix:///run/docker.sock")
        self.witness = postgres.Witness(self.files / "witness", "h1")
        (self.files / "db-password").write_text(postgres.PASSWORD)
        (self.files / "shop.yml").write_text(self.stack())
        self.archive = postgres.save_image(self.files)

    def stack(self):
        """Swarm's overlays need IPVS, which not every kernel has, so this uses the host network."""
        text = postgres.stack_of_the_manual()
        text = text.replace("environment:", f"environment:\n      STOP_SECONDS: {STOP_SECONDS}")
        text = text.replace("volumes: [", f'volumes: ["{self.witness.directory}:/witness", ')
        text = text.replace("deploy:", "networks: [host]\n    deploy:")
        return text + "networks:\n  host: {external: true}\n"

    def shell(self, script, check=True):
        return self.lab.on("h1", "bash", "-ec", f"cd {self.files}\n{script}", check=check,
                           timeout=START_SECONDS)

    def wait_for_server(self, client):
        return wait_until(
            lambda: self.shell(f"{client} ps -q -f name=shop_db -f health=healthy").stdout.strip(),
            f"the server runs under {client}", START_SECONDS)

    def start_in_swarm(self, address):
        self.docker("swarm", "init", "--advertise-addr", address)
        self.addCleanup(self.docker, "swarm", "leave", "--force")
        self.docker("load", "-i", self.archive)
        self.shell("docker secret create db-password db-password\n"
                   "docker stack deploy --resolve-image never -c shop.yml shop")
        writer = self.lab.start("h1", "docker", "exec", self.wait_for_server("docker"), "sh", "-c",
                                INSERT)
        self.addCleanup(writer.communicate)
        self.addCleanup(writer.kill)
        wait_until(self.witness.acknowledged, "the writer stores a row")

    def test_the_volume_is_copied_while_no_server_runs(self):
        address = self.lab.env("h1")["ADDRESS"]
        self.start_in_swarm(address)
        self.shell(f"shoal init --advertise-addr {address}:12377 --gossip-port 17946 "
                   "--data-path-port 14789\n"
                   "shoal secret create db-password db-password\n"
                   f"docker save {postgres.IMAGE} | shoal load")

        stop, copy = blocks("Stop the writers")
        deploy, = blocks("Deploy the stacks")
        self.assertLess(copy[0], deploy[0])
        self.assertIn("copied shop_data", self.shell(stop[1] + copy[1]).stdout)
        self.shell(deploy[1])
        server = self.wait_for_server("shoal")

        again = self.shell(copy[1], check=False)
        self.assertEqual((again.returncode, again.stderr), (1, "Shoal already has shop_data\n"))
        rows = self.lab.shoal("h1", "exec", server, "psql", "-h", "/tmp", "-Atc",
                              "select id from receipts").stdout.split()
        self.assertLessEqual(set(self.witness.acknowledged()), set(rows))
        self.witness.check()
        # A copy of a running server's directory would have needed crash recovery.
        self.assertEqual(self.witness.starts(), ["start", "start"])


if __name__ == "__main__":
    if dockerd.missing():
        print("SKIPPED: not installed: " + ", ".join(dockerd.missing()), file=sys.stderr)
        sys.exit(SKIPPED)
    postgres.main()
