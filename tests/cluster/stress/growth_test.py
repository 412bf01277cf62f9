#!/usr/bin/env python3
"""Tests the verdict of growth.py on made-up series, and its measurement on this process."""
import os
import threading
import unittest

import search_path  # noqa: F401
import growth

SAMPLES = range(240)


def verdict(quantity, level):
    return growth.still_growing({("daemon", quantity): [level(i) for i in SAMPLES]})


class Verdict(unittest.TestCase):
    def test_growth_that_ends_early_passes(self):
        self.assertEqual(verdict("anonymous", lambda i: 15 + min(i, 100) / 5), {})

    def test_a_steady_leak_fails_with_its_growth_over_a_third_of_the_run(self):
        self.assertEqual(verdict("anonymous", lambda i: 15 + i / 16), {("daemon", "anonymous"): 5})

    def test_one_leak_in_twenty_rounds_fails(self):
        for quantity in growth.TOLERANCES:
            self.assertTrue(verdict(quantity, lambda i: 50 + i // 20), quantity)

    def test_a_leak_that_begins_late_fails(self):
        self.assertTrue(verdict("threads", lambda i: 50 + max(0, i - 190)))

    def test_a_buffer_that_fills_and_is_emptied_passes(self):
        self.assertEqual(verdict("anonymous", lambda i: 20 + i % 120 / 10), {})

    def test_such_a_buffer_does_not_hide_a_leak(self):
        self.assertTrue(verdict("anonymous", lambda i: 20 + i % 120 / 10 + i / 30))

    def test_single_peaks_neither_fail_nor_hide_a_leak(self):
        self.assertEqual(verdict("threads", lambda i: 500 if i > 235 else 50), {})
        self.assertTrue(verdict("threads", lambda i: 500 if i < 5 else 50 + i // 10))

    def test_too_few_samples_give_no_verdict(self):
        with self.assertRaisesRegex(ValueError, "5 samples are too few"):
            growth.late_growth([1] * 5)


class Measurement(unittest.TestCase):
    def test_a_sample_shows_new_memory_threads_and_descriptors(self):
        before = growth.sample(os.getpid())
        memory = b"x" * 20_000_000
        done = threading.Event()
        self.addCleanup(done.set)
        threading.Thread(target=done.wait).start()
        with open(os.devnull, "rb"):
            after = growth.sample(os.getpid())
        self.assertEqual(after["threads"], before["threads"] + 1)
        self.assertEqual(after["descriptors"], before["descriptors"] + 1)
        for quantity in ("anonymous", "resident"):
            self.assertAlmostEqual(after[quantity] - before[quantity], len(memory) / 1e6, delta=5)


if __name__ == "__main__":
    unittest.main()
