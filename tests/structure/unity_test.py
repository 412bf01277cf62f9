#!/usr/bin/env python3
"""Sources that cmake/unity.py joins must behave as they do when they are compiled one by one.

usage: unity_test.py CXX_COMPILER
"""
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "cmake/unity.py"
COMPILER = sys.argv.pop(1) if len(sys.argv) > 1 else "c++"
MAIN = """#include <cstdio>
int first();
int second();
int main() { std::printf("%d %d", first(), second()); }
"""


def local(text):
    return f"namespace {{\n{text}\n}}  // namespace\n"


class Unit(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = Path(directory.name)

    def join(self, first, second, **headers):
        files = {"first.cc": first, "second.cc": second, "main.cc": MAIN}
        sources = [str(self.root / name) for name in files]
        files.update({f"{name}.h": f"#pragma once\n{text}\n" for name, text in headers.items()})
        files["units.tsv"] = "\t".join([str(self.root / "unit.cxx"), *sources])
        for name, text in files.items():
            (self.root / name).write_text(text)
        self.write_units()

    def write_units(self):
        subprocess.run([sys.executable, "-B", SCRIPT, self.root, self.root / "units.tsv",
                        self.root / "units.d"], check=True, capture_output=True, text=True)

    def output(self):
        subprocess.run([COMPILER, "-I.", "unit.cxx"], cwd=self.root, check=True)
        return subprocess.check_output([self.root / "a.out"], text=True)

    def test_each_source_keeps_its_own_local_names(self):
        def source(name, number):
            return (local(f"constexpr int kBase = {number};\nstruct Box {{ int n = kBase; }};\n"
                          "template <typename T>\nT twice(T n) { return 2 * n; }")
                    + f"static int extra = {number};\n"
                    + f"int {name}() {{ return twice(Box().n) + extra; }}\n")
        self.join(source("first", 1), source("second", 2))
        self.assertEqual(self.output(), "3 6")

    def test_a_name_on_the_line_after_its_type_is_local_too(self):
        self.join(*(local(f"constexpr int\n    kWrapped{{{number}}};")
                    + f"int {name}() {{ return kWrapped; }}\n"
                    for name, number in (("first", 1), ("second", 2))))
        self.assertEqual(self.output(), "1 2")

    def test_a_local_function_does_not_capture_a_later_call(self):
        self.join(local("int pick(int) { return 1; }") + "int first() { return pick(0); }\n",
                  '#include "pick.h"\nint second() { return pick(0); }\n',
                  pick="inline int pick(long) { return 2; }")
        self.assertEqual(self.output(), "1 2")

    def test_a_header_keeps_a_name_that_a_source_defines_too(self):
        self.join('#include "box.h"\n' + local("constexpr int size = 1;")
                  + "int first() { return size; }\n",
                  '#include "box.h"\nint second() { int size = Box().size; return size; }\n',
                  box="struct Box {\n  int size = 2;\n};")
        self.assertEqual(self.output(), "1 2")

    def test_a_local_overload_stays_an_overload(self):
        self.join('#include "pick.h"\n' + local("int pick(double) { return 10; }")
                  + "int first() { return pick(0.5) + pick(0); }\n",
                  '#include "pick.h"\nint second() { return pick(0); }\n',
                  pick="inline int pick(int) { return 2; }")
        self.assertEqual(self.output(), "12 2")

    def test_a_macro_that_configures_a_header_is_not_lost(self):
        with self.assertRaises(subprocess.CalledProcessError) as refused:
            self.join("#define NDEBUG\n#include <cassert>\n", "")
        self.assertIn("first.cc defines a macro before it includes cassert",
                      refused.exception.stderr)

    def test_an_unchanged_unit_is_not_written_again(self):
        self.join("int first() { return 1; }\n", "int second() { return 2; }\n")
        written = (self.root / "unit.cxx").stat().st_mtime_ns
        self.join("int first() { return 3; }\n", "int second() { return 2; }\n")
        self.assertEqual((self.root / "unit.cxx").stat().st_mtime_ns, written)

    def test_an_edited_source_leaves_a_large_unit_until_it_is_committed(self):
        def commit():
            for command in ["init"], ["add", "*.cc"], ["commit", "-m", "sources"]:
                subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.org",
                                *command], cwd=self.root, check=True, capture_output=True)

        def members():
            self.write_units()
            return [re.findall(r'(\w+)\.cc"', (self.root / name).read_text())
                    for name in ("unit.cxx", "edited.cxx")]

        self.join("int first();\n", "int second();\n")
        manifest = self.root / "units.tsv"
        manifest.write_text(manifest.read_text().replace("\t", f"\t{self.root}/edited.cxx\t", 1))
        whole = [["first", "second", "main"], []]
        self.assertEqual(members(), whole, "outside a clone")
        commit()
        self.assertEqual(members(), whole)
        (self.root / "second.cc").write_text("long second();\n")
        self.assertEqual(members(), [["first", "main"], ["second"]])
        inputs = {Path(path): Path(path).read_bytes()
                  for path in (self.root / "units.d").read_text().split()[1:]}
        commit()
        self.assertTrue(any(path.read_bytes() != before for path, before in inputs.items()),
                        "the build would not notice the commit")
        self.assertEqual(members(), whole)


if __name__ == "__main__":
    unittest.main()
