#!/usr/bin/env python3
"""Fixtures that need another cluster than the scenario's, such as one with NAT or a Swarm.

usage (as root): SHOAL_BIN_DIR=RELEASED_PROGRAMS side_fixtures.py data/COMMIT
"""
import contextlib
import json
import signal
import sys
from pathlib import Path

import releases  # noqa: F401 (puts tests/cluster on the module path)
from dockerd import LabDockerd
from fingerprints import fingerprint, identity
from firewall_fixture import FirewallFixture
from fixture import CERT_EXPIRY, FixtureLab, record
from lab import wait_until
from locked_fixture import LockedFixture
from outage_fixture import OutageFixture
from part import ECHO_PORT, WITH_BUSYBOX, wait_for
from recovery_fixture import RecoveryFixture
from scenario import NO_PARTS, Scenario, address

MIGRATE_SECONDS = 600


class NatFixture(FixtureLab):
    """h2 is behind NAT and has given a task its GPU. The cluster is in its second generation."""
    FOLDER = "nat"
    CONFIG = {"labels": ["disk=ssd"], "node-generic-resources": ["gpu=GPU-a"]}

    def prepare(self, version):
        self.lab("site", "h2")
        self.scenario = Scenario(self, NO_PARTS)

    def create(self):
        scenario, shoal = self.scenario, self.scenario.shoal
        self.init()
        shoal("h1", "init --force-new-cluster")
        self.join()
        shoal("h1", "node update --label-add shoal.relay=true h1")
        shoal("h1", "network create -d overlay --attachable --subnet 10.21.0.0/24 -o encrypted "
                    "encrypted")
        for host, end in scenario.ends.items():
            scenario.attach(end, "encrypted", f"--ip {address('encrypted', host)}")
        scenario.import_image(["h2"])
        shoal("h1", "service create -q --no-resolve-image --name train --network encrypted "
                    "--generic-resource gpu=1 --constraint engine.labels.disk==ssd --constraint "
                    f"node.hostname==h2 --restart-delay 100ms {WITH_BUSYBOX} tiny:1 sh -c",
              "echo $DOCKER_RESOURCE_GPU >/www/gpu; exec httpd -f -h /www")
        self.check_traffic()

    def virtual_address(self, host):
        links = json.loads(self.lab.on(host, *"ip -j -4 address show shoal_nat".split()).stdout)
        return links[0]["addr_info"][0]["local"] if links else None

    def check_traffic(self):
        for end, peer in self.scenario.ring():
            end.wait_for_name(f"end-{peer}", [address("encrypted", peer)])
            wait_for(lambda: end.probe(address("encrypted", peer), ECHO_PORT), "open",
                     f"{peer} answers through the router")
        wait_for(lambda: self.scenario.ends["h1"].run(
            "curl", "-sSf", "--noproxy", "*", "-m", "2", "train/gpu").stdout, "GPU-a\n",
            "the task behind NAT has its GPU")

    def save(self, release):
        self.create()
        self.save_files(release, {query: self.scenario.ask(query) for query in (
            "h1 node inspect h1", "h1 node inspect h2", "h1 service inspect train",
            "h2 endpoint inspect --network encrypted end-h2")})


class MigrationFixture(FixtureLab):
    """A Swarm whose service `moved` runs in Shoal, and whose service `halfway` runs nowhere.

    The command that moved `halfway` was killed before it had copied the volume. Each task appends
    its secret to its service's volume on h2. The archive also has the Swarm's state and volumes.
    """
    FOLDER = "migration"
    SERVICES = ("moved", "halfway")

    def prepare(self, version):
        self.scenario = Scenario(self, NO_PARTS)
        self.scenario.import_image([])
        self.dockers = {}
        for host in self.hosts:
            docker = self.dockers[host] = LabDockerd(self.lab, host)
            self.callback(docker.close)
            self.callback(docker, "swarm", "leave", "--force", check=False)
            docker("rmi", "box")

    def _directories(self):
        return super()._directories() | {
            f"{host}/docker/{part}": docker.directory / "lib" / part
            for host, docker in self.dockers.items()
            for part in ("swarm", "volumes", "image", "overlay2", "containers")}

    @contextlib.contextmanager
    def _stopped(self):
        for docker in reversed(self.dockers.values()):
            docker.kill(signal.SIGTERM)
        with super()._stopped():
            yield
        for docker in self.dockers.values():
            docker.start()

    def migrate(self, *words):
        return self.lab.on("h1", "shoal", "migrate", *words, "--yes", timeout=MIGRATE_SECONDS)

    def _volume(self, service, in_shoal):
        engine = self.root / "h2" / ("containers" if in_shoal else "docker/lib")
        return engine / "volumes" / service / "_data"

    def starts(self, service, in_shoal):
        """Returns one word for each task that has run on that engine's copy of the volume."""
        file = self._volume(service, in_shoal) / "starts"
        return file.read_text().split() if file.exists() else []

    def _create_swarm(self):
        manager, worker = self.dockers.values()
        ip, files = self.scenario.addresses["h1"], self.scenario.directory
        manager("swarm", "init", "--advertise-addr", ip, "--cert-expiry", CERT_EXPIRY)
        # The first certificate may have the default lifetime.
        manager("swarm", "ca", "--rotate", "--quiet", "--cert-expiry", CERT_EXPIRY)
        token = manager("swarm", "join-token", "-q", "worker").stdout.strip()
        worker("swarm", "join", "--token", token, f"{ip}:2377")
        worker("import", files / "image.tar", "tiny:1")
        (files / "word").write_text("sesame\n")
        manager("secret", "create", "word", files / "word")
        for name in self.SERVICES:
            manager("network", "create", "-d", "overlay", f"{name}-net")
            manager(*f"service create -d --no-resolve-image --name {name} --network {name}-net "
                     "--endpoint-mode dnsrr --secret word --constraint node.hostname==h2 "
                     f"--restart-delay 100ms --mount source={name},target=/www {WITH_BUSYBOX} "
                     "tiny:1 sh -c".split(), "cat /run/secrets/word >>/www/starts; exec httpd -f")
            wait_until(lambda: self.starts(name, False), f"{name} runs in Swarm")

    def _interrupt_move(self, name):
        """dockerd on h2 is suspended, so the command cannot get past stopping the service."""
        manager, worker = self.dockers.values()
        with self.lab.start("h1", "shoal", "migrate", "run", name, "--yes") as command:
            try:
                next(line for line in command.stdout if line.startswith("Stopping"))
                worker.process.send_signal(signal.SIGSTOP)
                wait_until(lambda: "shoal.migration" in manager("service", "inspect", name).stdout,
                           f"the migration has stopped {name}")
            finally:
                command.kill()
                worker.process.send_signal(signal.SIGCONT)
        wait_until(lambda: not worker("ps", "-aq").stdout, "Swarm's tasks are removed")

    def _relocated(self, copies):
        """Returns a record of fingerprints for the present inodes, which no archive can restore.

        Shoal's copy keeps its stored fingerprint, because a task has changed that copy since.
        """
        text = copies.read_text()
        stored = json.loads(text)
        docker, shoal = (self._volume(copies.stem, in_shoal) for in_shoal in (False, True))
        return (text.replace(stored["Docker"]["Identity"], identity(docker))
                .replace(stored["Docker"]["Fingerprint"], fingerprint(docker))
                .replace(stored["Shoal"]["Identity"], identity(shoal)))

    def save(self, release):
        self._create_swarm()
        self.init()
        self.join()
        self.migrate("run", "moved")
        wait_for(lambda: len(self.starts("moved", True)), 2, "the task in Shoal has written")
        self._interrupt_move("halfway")
        copies = self.root / "h2/state/migration/moved.copies"
        wait_for(lambda: self._relocated(copies), copies.read_text(),
                 "fingerprints.py computes what the release has stored")
        self.save_files(release, {query: self.scenario.ask(query) for query in (
            "h1 service inspect moved", "h1 secret inspect word", "h1 network inspect moved-net",
            "h2 volume inspect moved")})

    def load(self, release):
        super().load(release)
        # An archive cannot restore inode change times. A state was newer than Docker's files.
        for state in self.root.glob("h*/state/migration/*"):
            state.chmod(state.stat().st_mode)
        for copies in self.root.glob("h2/state/migration/*.copies"):
            copies.write_text(self._relocated(copies))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    for kind in (NatFixture, MigrationFixture, OutageFixture, LockedFixture, RecoveryFixture,
                 FirewallFixture):
        record(kind, Path(sys.argv[1], kind.FOLDER))
