"""Services that cost little, and requests to them from outside the cluster: cluster_web (web/).

An image of it is made of busybox and what the program is linked with. Clients are where the hosts'
frames pass, with an address of each family.
"""
import os
import re
import subprocess
import tarfile
import tempfile
from collections import namedtuple
from pathlib import Path

from containers import root_file_system
from lab import SOURCE, run

BIN = Path(os.environ.get("SHOAL_BIN_DIR", SOURCE / "build/release/bin"))
PROGRAM = BIN / "cluster_web"
IMAGE = "web"
TARGET = 80  # the service's port

# `at`: seconds of the monotonic clock; `took`: seconds; `task`: who answered, or "-".
Request = namedtuple("Request", "at took host outcome task")


def write_image(path):
    """A root file system whose /bin/web is the program."""
    root_file_system(path)
    linked = run("ldd", PROGRAM).stdout
    with tarfile.open(path, "a") as tar:
        tar.add(PROGRAM.resolve(), "bin/web")
        for library in re.findall(r"(/\S+) \(0x", linked):
            tar.add(Path(library).resolve(), library.lstrip("/"))


def import_image(lab, hosts, directory):
    path = Path(directory) / "web.tar"
    write_image(path)
    for host in hosts:
        lab.shoal(host, "import", "-c", 'ENTRYPOINT ["/bin/web"]', path, IMAGE)


class Outside:
    """A place outside the cluster, on the hosts' network."""

    def __init__(self, lab, hosts):
        self.lab = lab
        self.hosts = {host: lab.env(host) for host in hosts}
        first = next(iter(self.hosts.values()))
        self.enter = ["nsenter", "--net=" + re.sub(r"h\d+$", "fabric", first["NETNS"])]
        self.v4 = first["ADDRESS"].rsplit(".", 1)[0] + ".250"
        self.v6 = first["ADDRESS6"].rsplit("::", 1)[0] + "::fa"
        run(*self.enter, "ip", "address", "replace", f"{self.v4}/24", "dev", "fabric")
        run(*self.enter, "ip", "address", "replace", f"{self.v6}/64", "dev", "fabric", "nodad")

    def targets(self, hosts=None):
        """Each host by both of its addresses, as the program takes them."""
        return [f"{host}={env[family]}" for family in ("ADDRESS", "ADDRESS6")
                for host, env in self.hosts.items() if hosts is None or host in hosts]

    def ask(self, port, count, rate, protocol="tcp", targets=None):
        """So many requests; returns them."""
        done = run(*self.enter, PROGRAM, "ask", protocol, rate, count, port,
                   *(targets or self.targets()), timeout=60 + count / rate)
        return parse(done.stdout)


def parse(text):
    out = []
    for line in text.splitlines():
        at, took, host, outcome, task = line.split()
        out.append(Request(int(at) / 1000, int(took) / 1000, host, outcome, task))
    return out


class Visitors:
    """Requests at a steady pace from `with` to its end; then `requests` has them all."""

    def __init__(self, outside, port, rate, hosts=None):
        self.command = [*outside.enter, str(PROGRAM), "ask", "tcp", str(rate), "0", str(port),
                        *outside.targets(hosts)]
        self.requests = []

    def __enter__(self):
        self.said = tempfile.TemporaryFile("w+", encoding="ascii")
        self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=self.said)
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(timeout=30)
        self.said.seek(0)
        self.requests = parse(self.said.read())
        self.said.close()
