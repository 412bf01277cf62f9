#!/usr/bin/python3 -B
"""Checks that every program is built with the flags of cmake/ShoalHardening.cmake."""
import unittest

from built import BIN, BUILD, PROGRAMS, main, run


class Hardening(unittest.TestCase):
    def test_programs_are_position_independent_with_full_relro(self):
        for name in (*PROGRAMS, "shoal-cni"):
            with self.subTest(name):
                text = run("readelf", "--wide", "--file-header", "--segments", "--dynamic",
                           BIN / name)
                for wanted in (r"Type: +DYN", "GNU_RELRO", r"FLAGS.*NOW", r"GNU_STACK.* RW "):
                    self.assertRegex(text, wanted)

    def test_our_own_code_has_canaries_and_checked_calls(self):
        """The programs would pass with Debian's static libraries alone, so this reads ours."""
        for folder in ("base", "vxlan", "worker"):
            imports = set(run("nm", "--undefined-only", *(BUILD / folder).glob("*.a")).split())
            with self.subTest(folder):
                self.assertTrue("__stack_chk_fail" in imports)
                self.assertTrue(any(name.endswith("_chk") for name in imports))
                self.assertTrue(any("__glibcxx_assert_fail" in name for name in imports))


if __name__ == "__main__":
    main()
