#!/usr/bin/env python3
"""A disk, a reader of the log or the main strand hangs in a real daemon."""
import contextlib
import os
import re
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import search_path  # noqa: F401
from lab import SETTLE_SECONDS, ClusterTest, main, wait_until
from suspension import suspended


class LeaderDisk(ClusterTest):
    HOSTS = 3
    MANAGERS = 3

    def leader(self, host):
        return self.lab.json(host, "raft", "status", "--json")["Leader"]

    def stall_warnings(self, host):
        return [warning["Cause"] for warning in self.lab.json(host, "status", "--json")["Health"]
                if warning["Code"] == "manager-stalled"]

    def test_another_manager_takes_over_and_serves_the_stalled_one(self):
        stalled = self.leader("h1")
        with suspended(self.lab.env(stalled)["PID"], "raft-log"):
            # A change that was in progress must take effect once, or the name would be in use.
            with ThreadPoolExecutor() as pool:
                list(pool.map(lambda host: self.network(f"during-{host}", host=host), self.hosts))
            self.assertNotEqual(self.leader(stalled), stalled)
            self.assertIn("during", self.lab.shoal(stalled, "network", "ls").stdout)
            self.assertIn(f"disk of manager {stalled}", " ".join(self.stall_warnings(stalled)))
        wait_until(lambda: not self.stall_warnings(stalled), "the warning clears")


class OwnDaemon(ClusterTest):
    HOSTS = 1
    JOIN = False

    def setUp(self):
        self.lab("stop", "h1")
        top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.journal, self.socket, self.text = top / "journal", top / "run/shoal.sock", ""
        os.mkfifo(self.journal)
        self.pipe = os.open(self.journal, os.O_RDWR | os.O_NONBLOCK)
        self.addCleanup(os.close, self.pipe)
        self.flags = ["--state-dir", top / "state", "--run-dir", top / "run"]
        self.addCleanup(self.lab.on, "h1", "shoald", "--cleanup", *self.flags)

    def start(self):
        self.daemon = self.lab.start("h1", "sh", "-c", f'exec "$@" 2>{self.journal}', "-", "shoald",
                                     "--metrics-addr", "127.0.0.1:9323", *self.flags)
        self.addCleanup(self.daemon.communicate)
        self.addCleanup(self.daemon.kill)
        wait_until(self.answers, "the daemon answers")

    def answers(self):
        return self.lab.shoal("h1", "--socket", self.socket, "status", check=False).returncode == 0

    def has_logged(self, text):
        with contextlib.suppress(BlockingIOError):
            self.text += os.read(self.pipe, 1 << 20).decode()
        return text in self.text

    def fill_journal(self):
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(self.pipe, b"\n")

    def test_a_stuck_journal_stops_neither_the_daemon_nor_its_exit(self):
        self.fill_journal()
        self.start()
        wait_until(lambda: self.has_logged("listening"), "the lines arrive afterwards")
        self.fill_journal()
        self.daemon.terminate()
        self.assertEqual(self.daemon.wait(SETTLE_SECONDS), 0)

    def test_a_stall_of_the_strand_is_logged_and_counted(self):
        self.start()
        wait_until(lambda: self.has_logged("listening") and self.answers(), "the start has ended")

        def stalled_seconds():
            with suspended(self.daemon.pid, "shoal-strand"):
                client = self.lab.start("h1", "shoal", "--socket", self.socket, "status")
                time.sleep(1.5)
            client.communicate()
            text = self.lab.on("h1", "curl", "-sSf", "http://127.0.0.1:9323/metrics").stdout
            return float(re.search(r"^shoal_strand_stall_seconds_total (\S+)", text, re.M)[1])
        wait_until(lambda: stalled_seconds() >= 0.5, "the stall is counted")
        wait_until(lambda: self.has_logged("the main strand stalled"), "the stall is logged")


if __name__ == "__main__":
    main()
