#!/usr/bin/env python3
"""Saves the files of a two-host cluster as a fixture, and loads them into a new lab.

usage (as root): SHOAL_BIN_DIR=RELEASED_PROGRAMS fixture.py data/COMMIT

A loaded fixture looks like a cluster after a power failure, except that the attached namespaces
exist again and the claims to floating addresses are still in /run. Its keys and tokens were
generated for the fixture and protect nothing.
"""
import contextlib
import fcntl
import json
import re
import shutil
import struct
import sys
import tarfile
import tempfile
from pathlib import Path

from releases import BIN, version_of
from containers import Containerd
from lab import Lab
from scenario import Scenario

# The default lifetime of certificates would end the fixture after 90 days.
CERT_EXPIRY = f"{10 * 365 * 24}h"
# containerd stores the container records, the image and the containers' file systems here.
CONTAINERD_DIRECTORIES = ("io.containerd.metadata.v1.bolt", "io.containerd.content.v1.content",
                          "io.containerd.snapshotter.v1.overlayfs")
HOST_DIRECTORIES = ("state", "containers", "run/floating", "plugin-store", "project")
IDENTITY = struct.Struct(">QQ")  # An endpoint record names its namespace by device and inode.
# A record of one of these versions ends with another record, which begins at this offset.
NESTED_RECORDS = {b"SHLE\0\5": 10, b"SHLE\0\6": 18}


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def with_checksums(record):
    body = record[:-4]
    if offset := NESTED_RECORDS.get(record[:6]):
        body = body[:offset] + with_checksums(body[offset:])
    return body + crc32c(body).to_bytes(4, "big")


def relocate(file, identities):
    """Points the endpoint records in a file at the recreated namespaces.

    The kernel chooses inode numbers, so they are the only bytes, apart from checksums, that
    cannot stay as the release wrote them. The namespaces of containers are not recreated. They get
    inode numbers that the kernel never uses, so that they cannot match a new namespace by chance.
    """
    def replace(match):
        return identities.get(match[0], match[0][:12] + b"\x01" + match[0][13:])
    device = next(iter(identities))[:8]
    file.write_bytes(with_checksums(re.sub(re.escape(device) + b"\0\0\0\0\xf0...", replace,
                                           file.read_bytes(), flags=re.DOTALL)))


def replace_host_record(state, **values):
    """Replaces lines of the file in which a daemon records its machine and its boot."""
    file = state / "host"
    if file.exists():
        lines = (line.split(" ", 1) for line in file.read_text().splitlines())
        file.write_text("".join(f"{key} {values.get(key, value)}\n" for key, value in lines))


def this_machine():
    files = (Path("/etc/machine-id"), Path("/sys/class/dmi/id/product_uuid"))
    return "/".join(file.read_text().strip() if file.exists() else "" for file in files)


class FixtureLab(contextlib.ExitStack):
    """Hosts that are in no cluster, with their own containerd. Concurrent runs take turns."""
    hosts = ["h1", "h2"]
    # The lab's name determines the hosts' addresses and paths, which the stored files contain.
    LAB_NAME = "compatdata"
    CONFIG = None  # the daemons' daemon.json
    addCleanup = contextlib.ExitStack.callback

    def start(self, version, programs=BIN):
        lock = self.enter_context(open(f"/run/lock/shoal-{self.LAB_NAME}", "w"))
        fcntl.flock(lock, fcntl.LOCK_EX)
        self.lab = Lab(self.LAB_NAME)
        self.lab.down()  # A killed run may have left the lab behind.
        self.containerd = Containerd()
        self.callback(self.containerd.stop)
        self.lab.environment.update(SHOAL_BIN_DIR=str(programs),
                                    SHOAL_LAB_CONTAINERD=str(self.containerd.socket))
        if self.CONFIG:
            config = Path(self.enter_context(tempfile.TemporaryDirectory()), "daemon.json")
            config.write_text(json.dumps(self.CONFIG))
            self.lab.environment["SHOAL_LAB_CONFIG"] = str(config)
        self.callback(self.lab.down)
        self.lab.up(len(self.hosts), join=False)
        self.root = Path(self.lab.env("h1")["STATE_DIR"]).parents[1]
        self.prepare(version)

    def prepare(self, version):
        self.scenario = Scenario(self, version)

    def init(self):
        self.scenario.shoal("h1", f"init --cert-expiry {CERT_EXPIRY} --encrypt-by-default=false",
                            "--advertise-addr", self.scenario.addresses["h1"])

    def join(self):
        printed = self.scenario.shoal("h1", "join-token worker")
        self.scenario.shoal("h2", re.search(r"shoal (join .*)", printed)[1])

    def _directories(self):
        """Returns {name in the archive: path}."""
        found = {name: self.containerd.directory / "root" / name for name in CONTAINERD_DIRECTORIES}
        return found | {f"{host}/{part}": self.root / host / part
                        for host in self.hosts for part in HOST_DIRECTORIES}

    def _identities(self):
        return {each.name: IDENTITY.pack(*map(int, self.lab.on(
            each.host, "stat", "-c", "%d %i", each.netns).stdout.split()))
            for each in self.scenario.namespaces}

    @contextlib.contextmanager
    def _stopped(self):
        self.lab("stop", "all")
        self.containerd.end()
        try:
            yield
        finally:
            self.containerd.start()

    def save(self, release):
        scenario, shoal = self.scenario, self.scenario.shoal
        self.init()
        self.join()
        scenario.fill()
        scenario.check_traffic()
        scenario.check_endpoint_options()
        answers = {query: scenario.ask(query) for query in scenario.queries()}
        shoal("h1", "backup", release / "cluster.backup")
        # The worker stores a lease that it could not release because the manager was down.
        scenario.attach(scenario.local, "dual")
        self.lab("stop", "h1")
        shoal("h2", "detach --force dual local")
        self.save_files(release, answers)

    def save_files(self, release, answers):
        with self._stopped(), tarfile.open(release / "state.tar.xz", "w:xz") as tar:
            for host in self.hosts:
                replace_host_record(self.root / host / "state", machine="none", boot="earlier")
            for name, path in self._directories().items():
                if path.exists():
                    tar.add(path, name)
        (release / "namespaces.json").write_text(json.dumps(
            {name: identity.hex() for name, identity in self._identities().items()},
            indent=1) + "\n")
        lines = (f"{json.dumps(query)}: {json.dumps(answer)}" for query, answer in answers.items())
        (release / "answers.json").write_text("{" + ",\n".join(lines) + "}\n")

    def load(self, release):
        """Replaces the lab's files with the release's, and leaves the daemons stopped."""
        unpacked = Path(self.enter_context(tempfile.TemporaryDirectory()))
        with self._stopped(), tarfile.open(release / "state.tar.xz") as tar:
            tar.extractall(unpacked, numeric_owner=True)
            for name, path in self._directories().items():
                # The hosts have these directories mounted, so only their content is replaced.
                path.mkdir(exist_ok=True)
                for old in path.iterdir():
                    shutil.rmtree(old) if old.is_dir() else old.unlink()
                for new in unpacked.glob(f"{name}/*"):
                    shutil.move(new, path)
        # On another machine, the daemons would take their files for a copy and wait for the leader.
        for host in self.hosts:
            replace_host_record(self.root / host / "state", machine=this_machine())
        self.scenario.loaded = True
        saved = json.loads((release / "namespaces.json").read_text())
        identities = {bytes.fromhex(saved[name]): new for name, new in self._identities().items()}
        for pattern in ("attachments*", "*endpoints*/*"):
            for file in self.root.glob(f"h*/state/{pattern}"):
                relocate(file, identities)


def record(kind, target):
    target = target.resolve()
    if (target / "state.tar.xz").exists():
        sys.exit(f"{target} already has a fixture; a release's fixture must never be regenerated")
    target.mkdir(parents=True, exist_ok=True)
    with kind() as fixture:
        fixture.start(version_of(BIN))
        fixture.save(target)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    record(FixtureLab, Path(sys.argv[1]))
