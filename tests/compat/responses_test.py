#!/usr/bin/env python3
"""The Docker API and both plugins still answer with the statuses and fields of every release."""
import unittest

from releases import RELEASES
import responses
import surface
from containers import main


class Responses(unittest.TestCase):
    maxDiff = None

    def test_statuses_and_fields_are_kept(self):
        current = responses.describe()
        for release in RELEASES[1:]:  # 0.1.0 has none of these interfaces.
            with self.subTest(release=str(release)):
                released = surface.parse((release.data / "responses.txt").read_text())
                self.assertIn("docker GET /containers/ID/json 200", released)
                self.assertEqual(surface.breaks(released, current), [])


if __name__ == "__main__":
    main()
