#!/usr/bin/env python3
"""deploy/quickstart, twice in a row: each step has a result and a time, the second keeps all; no
request of the client's fails while the shop is scaled, updated and moved, and when a host is lost
only those that it was answering."""
import re
import subprocess
import unittest

from lab import SOURCE, Lab, main, run

STEP = re.compile(r"^== (.+)\n((?:.*\n)*?)   done in \d+\.\d{3} s$", re.MULTILINE)
SECONDS = 1500  # it builds when SHOAL_BIN_DIR is not set


class Quickstart(unittest.TestCase):
    def quickstart(self):
        done = subprocess.run([SOURCE / "deploy/quickstart"], env=self.lab.environment, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=SECONDS)
        self.assertEqual(done.returncode, 0, done.stdout)
        steps = dict(STEP.findall(done.stdout))
        self.assertEqual(len(steps), done.stdout.count("\n== "), done.stdout)
        for title, result in steps.items():
            self.assertTrue(result.strip(), f"no result of {title}")
        return steps

    def test_twice(self):
        self.lab = Lab()
        self.addCleanup(run, SOURCE / "deploy/containerd", "down")
        self.addCleanup(self.lab.down)
        first, second = self.quickstart(), self.quickstart()
        self.assertEqual(list(first), list(second))
        for number, steps in enumerate((first, second), 1):
            page = steps["An order through h2, and the page through h3"]
            self.assertIn(f"Orders so far: {number}", page)
            self.assertRegex(page, r"You are [\d.]+\.250")
            watched = re.findall(r"meanwhile (\d+) requests, (\d+) of them failed",
                                 "".join(steps.values()))
            self.assertEqual(len(watched), 4)
            for (requests, failed), under_way in zip(watched, (0, 0, 0, 2)):
                self.assertGreater(int(requests), 10)
                self.assertLessEqual(int(failed), under_way, steps)
            self.assertRegex(steps["The cluster"], r"Leader[^§]*frontend[^§]*alive")
        self.assertIn("in a cluster already", second["h2: shoal join"])


if __name__ == "__main__":
    main()
