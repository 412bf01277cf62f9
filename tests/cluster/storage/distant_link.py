"""Times bulk transfers between the manager h1 and the worker h2, which is 40 ms away.

The test bulk_data and the benchmark `streams` compare these times with that of plain TCP.
"""
import itertools
import os
import re
import subprocess
import time

from containers import root_file_system
from lab import SOURCE, run, wait_until

ROUND_TRIP_SECONDS = 0.04
SIZE = 32 << 20
PORT = 8080
TIMEOUT_SECONDS = 120
LOG_LINE = 1024


class DistantLink:
    def __init__(self, lab, hosts, files, stack):
        """`files` is a directory that all hosts see. `stack` ends what this object starts."""
        self.lab, self.dump = lab, files / "dump"
        self.numbers = itertools.count()
        self.dump.write_bytes(os.urandom(SIZE))
        root_file_system(files / "root.tar")
        for host in hosts:
            lab.shoal(host, "import", files / "root.tar", "box")
        self.create("web", "h2", "--mount", f"type=bind,readonly,src={files},dst=/www", "-p",
                    f"published={PORT},target=80,mode=host", "--log-driver", "json-file",
                    "--log-opt", "max-size=100m", "box", "sh", "-c",
                    f"yes {'x' * (LOG_LINE - 1)} | head -c {SIZE}; exec httpd -f -h /www")
        self.container = lab.shoal("h2", "ps", "-q").stdout.strip()
        self.address = lab.env("h2")["ADDRESS"]
        forwarder = stack.enter_context(lab.start("h1", "shoal", "port-forward", "web", "0:80"))
        stack.callback(forwarder.kill)
        self.forwarded = re.search(r"127\.0\.0\.1:\d+", forwarder.stdout.readline())[0]
        self.delay(stack)
        wait_until(self.plain_tcp, "the server answers over the distant link")

    def delay(self, stack):
        fabric = self.lab.in_fabric()[:2]
        run(*fabric, "sh", "-ec", "ip link add near up master fabric type veth peer name far; "
            "ip link set far up; ethtool -K near tx off")
        # The relay forwards plain frames, so the senders must checksum and segment them.
        self.lab.on("h2", "ethtool", "-K", "eth0", "tx", "off")
        relay = stack.enter_context(subprocess.Popen(
            self.lab.in_fabric(SOURCE / "tests/cluster/programs/slow_link.py", "h2", "far",
                               ROUND_TRIP_SECONDS / 2),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        relay.stdout.readline()
        run(*fabric, "ip", "link", "set", "h2", "nomaster")

    def create(self, name, host, *arguments):
        self.allow(name, host)
        self.lab.shoal("h1", "service", "create", "--name", name, "--no-resolve-image",
                       "--stop-signal", "KILL", "--update-monitor", "1ms", "--constraint",
                       f"node.labels.{name}==true", *arguments)

    def allow(self, name, host):
        self.lab.shoal("h1", "node", "update", "--label-add", f"{name}=true", host)

    def timed(self, script, output):
        """Returns the seconds that a shell script takes on h1."""
        begun = time.monotonic()
        done = self.lab.on("h1", "bash", "-eo", "pipefail", "-c", script, timeout=TIMEOUT_SECONDS)
        seconds = time.monotonic() - begun
        if output is not None and done.stdout.strip() != str(output):
            raise AssertionError(f"`{script}` printed {done.stdout!r}, and not {output!r}")
        return seconds

    def download(self, command):
        return self.timed(f"{command} | cmp - {self.dump}", "")

    def plain_tcp(self):
        return self.download(f"curl -fsS --noproxy '*' http://{self.address}:{PORT}/dump")

    def port_forward(self):
        return self.download(f"curl -fsS --noproxy '*' http://{self.forwarded}/dump")

    def exec_output(self):
        return self.download("shoal service exec web cat /www/dump")

    def exec_input(self):
        return self.timed(f"shoal service exec -i web cmp - /www/dump <{self.dump}", "")

    def container_logs(self):
        return self.timed(f"shoal logs --node h2 {self.container} | wc -c", SIZE)

    def service_logs(self):
        return self.timed("shoal service logs --raw web | wc -c", SIZE)

    def volume(self, host, size, target):
        """Creates a service with that much data, which may move to `target`. Returns its name."""
        name = f"data{next(self.numbers)}"
        self.create(name, host, "--mount", f"type=volume,src={name},dst=/data", "box",
                    "sleep", "9999")
        self.timed(f"head -c {size} {self.dump} | shoal service exec -i {name} "
                   "sh -c 'cat >/data/dump'", "")
        self.allow(name, target)
        return name

    def expect_dump(self, name, host):
        self.download(f"shoal service exec {name} cat /data/dump")
        if not self.lab.shoal(host, "ps", "-q", "-f", f"name={name}.").stdout:
            raise AssertionError(f"{name} does not run on {host}")

    def move(self):
        """Returns the seconds that the data adds to a move."""
        small, large = (self.volume("h1", size, "h2") for size in (1, SIZE))
        fixed, whole = (self.timed(f"shoal service move {name} h2", None)
                        for name in (small, large))
        self.expect_dump(large, "h2")
        return whole - fixed
