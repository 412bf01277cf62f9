"""Gives each daemon of a lab a wall clock of its own. The machine's clock is never changed.

    clocks = Clocks(lab, hosts)     # before the daemons start; restart those that run already
    clocks.set(3 * DAY, "h2")       # steps the clock of h2's daemon, whether it runs or not
    clocks.close()                  # after the lab is down
"""
import os
import struct
import tempfile
from pathlib import Path

from lab import SOURCE

HOUR = 3600
DAY = 24 * HOUR
# The library is built from clock_shim.cc.
LIBRARY = Path(os.environ.get("SHOAL_BIN_DIR", SOURCE / "build/release/bin")) / "clock_shim.so"


class Clocks:
    def __init__(self, lab, hosts):
        assert LIBRARY.exists(), f"{LIBRARY} is not built"
        self.hosts = list(hosts)
        self.directory = tempfile.TemporaryDirectory(prefix="shoal-clocks-")
        for host in self.hosts:
            Path(self.directory.name, host).write_bytes(struct.pack("q", 0))
        lab.environment.update(
            LD_PRELOAD=str(LIBRARY.resolve()), SHOAL_CLOCK_DIR=self.directory.name,
            ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")

    def set(self, seconds, *hosts):
        """Puts the clocks of `hosts`, or of all hosts, so many seconds ahead of the real time."""
        for host in hosts or self.hosts:
            # The daemon maps the file, so it must be overwritten in place.
            with open(Path(self.directory.name, host), "r+b") as file:
                file.write(struct.pack("q", int(seconds)))

    def close(self):
        self.directory.cleanup()
