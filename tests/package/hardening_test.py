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

    def test_every_source_of_the_programs_is_compiled_with_the_checks(self):
        commands = [command for command in
                    run("ninja", "-C", BUILD, "-t", "commands", "programs").splitlines()
                    if " -std=gnu++23 " in command]
        self.assertGreater(len(commands), 100)
        for command in commands:
            with self.subTest(command.split()[-1]):
                words = command.split()
                self.assertLessEqual({"-fstack-protector-strong", "-D_FORTIFY_SOURCE=2",
                                      "-D_GLIBCXX_ASSERTIONS"}, set(words))
                # The C library checks calls only in optimized code.
                self.assertIn([word for word in words if word.startswith("-O")][-1], ("-O1", "-O2"))

    def test_our_own_code_has_canaries_and_checked_calls(self):
        """The programs would pass with Debian's static libraries alone, so this reads ours."""
        for folder in ("base", "containers", "vxlan", "worker"):
            imports = set(run("nm", "--undefined-only", *(BUILD / folder).glob("*.a")).split())
            with self.subTest(folder):
                self.assertTrue("__stack_chk_fail" in imports)
                self.assertTrue(any("__glibcxx_assert_fail" in name for name in imports))
                # A call is checked only if the compiler knows the buffer's size and cannot prove
                # that it suffices. vxlan has no such call.
                self.assertTrue(folder == "vxlan" or any(name.endswith("_chk") for name in imports))


if __name__ == "__main__":
    main()
