#!/usr/bin/env python3
"""Requests while their service changes, and nodes and daemons go (load.py), on three hosts, each
kind of event once."""
import os
import subprocess
import sys
import unittest
from pathlib import Path

import search_path  # noqa: F401
from containers import missing
from lab import SKIPPED, main

RATE = 100
MOST = 600  # seconds, on a busy machine


class ShortLoad(unittest.TestCase):
    def test_no_request_is_lost(self):
        program = Path(__file__).with_name("load.py")
        done = subprocess.run([sys.executable, "-B", program, "--brief", "--rate", str(RATE)],
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=MOST, env=os.environ)
        print(done.stdout if done.returncode == 0 else "", file=sys.stderr)
        self.assertEqual(done.returncode, 0, done.stdout)


if __name__ == "__main__":
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    main()
