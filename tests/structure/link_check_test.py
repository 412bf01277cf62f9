#!/usr/bin/env python3
"""A system whose static libraries do not link is refused before Shoal's code is compiled."""
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class LinkCheck(unittest.TestCase):
    def test_a_missing_library_stops_the_configuration_until_it_is_there(self):
        scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        pkg_config = scratch / "pkg-config"

        def configure(edit):
            pkg_config.write_text(f'#!/bin/sh\npkg-config "$@" | sed "{edit}"\n')
            pkg_config.chmod(0o755)
            return subprocess.run(["cmake", "-S", ROOT, "-B", scratch / "build", "-G", "Ninja",
                                   f"-DPKG_CONFIG_EXECUTABLE={pkg_config}"],
                                  capture_output=True, text=True, check=False)

        refused = configure("s/-labsl_strings //g")
        self.assertNotEqual(refused.returncode, 0)
        self.assertRegex(refused.stderr, r"static libraries do not link:\s+.*undefined.*absl::")
        accepted = configure("")
        self.assertEqual(accepted.returncode, 0, accepted.stderr)


if __name__ == "__main__":
    unittest.main()
