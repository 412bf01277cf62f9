#!/usr/bin/env python3
"""Services while their cluster is disturbed at random (chaos.py), briefly."""
import os
import subprocess
import sys
import unittest
from pathlib import Path

import search_path  # noqa: F401
from containers import missing
from lab import SKIPPED, main

SECONDS = 20
SEED = 3
MOST = 800  # with what it takes to settle, on a busy machine


class ShortChaos(unittest.TestCase):
    def test_in_the_end_there_is_what_is_wanted(self):
        program = Path(__file__).with_name("chaos.py")
        done = subprocess.run([sys.executable, "-B", program, "--seconds", str(SECONDS), "--seed",
                               str(SEED)], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=MOST, env=os.environ)
        self.assertEqual(done.returncode, 0, done.stdout)


if __name__ == "__main__":
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    main()
