#!/usr/bin/env python3
"""Checks that all.py can load every case. It boots nothing, so the default tier can run it."""
import unittest
from pathlib import Path

import machines


class Discovery(unittest.TestCase):
    def test_every_module_loads_from_this_folder(self):
        loader = unittest.TestLoader()
        cases = loader.discover(str(Path(machines.__file__).parent), "*_test.py")
        self.assertEqual(loader.errors, [])
        self.assertGreater(cases.countTestCases(), 0)


if __name__ == "__main__":
    unittest.main()
