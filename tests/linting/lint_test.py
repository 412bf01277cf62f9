#!/usr/bin/env python3
"""Plants lint errors in a small repository and checks that tests/lint reports them."""
import json
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
COMPILER = os.environ.get("CXX", "g++")
NPM_CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "shoal/npm"
LIST = "tests/linting/exempt.txt"
BAD_CPP = "inline int* {name}() {{ return 0; }}\n"
GOOD_CPP = "inline int* {name}() {{ return nullptr; }}\n"
BAD_PYTHON = "import os\n"
BAD_SHELL = "#!/bin/sh\nrm $1\n"
UNTYPED = "def double(number):\n    return 2 * number\n"


class Repository(unittest.TestCase):
    """A released commit whose files all have lint errors, and a commit that exempts them."""

    def setUp(self):
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.root = self.scratch / "repository"
        self.environment = {**os.environ, "XDG_CACHE_HOME": str(self.scratch / "cache"),
                            "GIT_CONFIG_GLOBAL": os.devnull}
        # The cases share the installed JavaScript linters, and no other cache.
        NPM_CACHE.mkdir(parents=True, exist_ok=True)
        (self.scratch / "cache/shoal").mkdir(parents=True)
        (self.scratch / "cache/shoal/npm").symlink_to(NPM_CACHE)
        for name in (".clang-tidy", ".flake8", ".gitignore"):
            self.write(name, (SOURCE / name).read_text())
        self.write("base/old.h", "#pragma once\n" + BAD_CPP.format(name="old"))
        self.write("deploy/old.py", BAD_PYTHON + UNTYPED)
        self.write("deploy/old", BAD_SHELL)
        self.git("init")
        self.commit()
        self.release = self.git("rev-parse", "HEAD").strip()
        (self.root / LIST).parent.mkdir(parents=True)
        self.lint(0, "--update-exempt")
        self.commit()
        self.configure()

    def configure(self, compiler=COMPILER):
        """Writes what CMake writes for a unity build with a precompiled header."""
        unity = self.write("build/release/Unity/unity_0_cxx.cxx",
                           f'#include "{self.root}/base/new.cc"\n')
        command = (f"{compiler} -DPLANTED=0 -I{self.root} -Werror -Wno-maybe-uninitialized "
                   f"-std=gnu++23 -Winvalid-pch -include {self.root}/build/cmake_pch.hxx "
                   f"-c {unity}")
        self.write("build/release/compile_commands.json",
                   json.dumps([{"file": str(unity), "command": command}]))

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def git(self, *arguments):
        return subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com",
                               *arguments], cwd=self.root, env=self.environment, check=True,
                              capture_output=True, text=True).stdout

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "-m", "change")

    def lint(self, code, *arguments):
        done = subprocess.run(
            [SOURCE / "tests/lint", "--root", self.root, "--release", self.release, *arguments],
            cwd=self.root, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def listed(self):
        return [line for line in (self.root / LIST).read_text().splitlines() if line[0] != "#"]

    def set_listed(self, *paths):
        self.write(LIST, "".join(f"{path}\n" for path in paths))


class Linters(Repository):
    def test_a_planted_error_fails_in_every_kind_of_new_file(self):
        planted = {
            "base/new.cc": (BAD_CPP.format(name="f"), "modernize-use-nullptr"),
            "base/alone.h": (BAD_CPP.format(name="g"), "modernize-use-nullptr"),
            "tests/new_test.cc": (BAD_CPP.format(name="h"), "modernize-use-nullptr"),
            "vxlan/new.c": ("#define TWICE(x) x * 2\n", "bugprone-macro-parentheses"),
            "tests/new.py": (BAD_PYTHON, "F401"),
            "tests/python-script": ("#!/usr/bin/python3 -B\n" + BAD_PYTHON, "F401"),
            "deploy/new.py": (UNTYPED, "no-untyped-def"),
            "deploy/python-script": ("#!/usr/bin/env python3\n" + UNTYPED, "no-untyped-def"),
            "deploy/new.sh": (BAD_SHELL, "SC2086"),
            "api/new.js": ("document.body.innerHTML = 'a';\n", "no-restricted-properties"),
            "api/style.js": ("export const a = 1\n", "@stylistic/semi"),
            "api/unused.js": ("const a = 1;\n", "no-unused-vars"),
            ".ci/shell-script": ("#!/usr/bin/env bash\nrm $1\n", "SC2086"),
        }
        for name, (text, finding) in planted.items():
            with self.subTest(name):
                path = self.write(name, text)
                self.addCleanup(path.unlink, missing_ok=True)
                self.assertRegex(self.lint(1), rf"(?m)^{name}:\d+:.*{finding}")
                path.unlink()

    def test_javascript_must_agree_with_its_types(self):
        self.write("api/new.js", "/** @type {number} */\nexport const count = 'a';\n")
        self.assertRegex(self.lint(1), r"(?m)^api/new.js\(2,\d+\): error TS2322")

    def test_javascript_needs_a_current_node(self):
        self.write("api/new.js", "export const count = 1;\n")
        self.lint(0)
        programs = self.write("build/path/npm", "#!/bin/sh\n").parent
        (programs / "npm").chmod(0o755)
        self.environment["PATH"] = str(programs)
        self.assertRegex(self.lint(2), "need Node.js 26 .* PATH has no node:")
        self.write("build/path/node", "#!/bin/sh\necho v24.1.0\n").chmod(0o755)
        self.assertRegex(self.lint(2), 'need Node.js 26 .* has version "v24.1.0"')

    def test_a_missing_clang_tidy_is_an_error(self):
        self.write("base/new.cc", GOOD_CPP.format(name="f"))
        self.environment["PATH"] = str(self.root)
        self.assertIn("clang-tidy-22, clang++-22 not found", self.lint(2))

    def test_the_lock_file_names_no_registry(self):
        self.assertNotIn('"resolved"', (SOURCE / "tests/linting/package-lock.json").read_text())

    def test_clean_new_files_pass_although_they_use_exempt_ones(self):
        self.write("base/new.cc", '#include "base/old.h"\n' + GOOD_CPP.format(name="f"))
        self.write("deploy/new.py", "import old\n\nprint(old.__name__)\n")
        self.write("tests/untyped.py", UNTYPED)
        self.write("deploy/new", '#!/bin/sh\nrm "$1"\n')
        self.assertIn("4 files linted: no findings", self.lint(0))

    def test_an_exempt_file_is_linted_when_it_is_named(self):
        self.assertIn("modernize-use-nullptr", self.lint(1, "base/old.h"))
        self.assertIn("is not a file", self.lint(2, "base/absent.h"))

    def test_a_source_gets_the_definitions_of_its_unity_file(self):
        self.write("base/new.cc", "#ifdef PLANTED\n" + BAD_CPP.format(name="f") + "#endif\n")
        self.assertIn("modernize-use-nullptr", self.lint(1))

    def test_sources_that_are_checked_together_keep_their_findings_and_their_local_names(self):
        for name in ("new", "other"):
            self.write(f"base/{name}.cc", BAD_CPP.format(name="f"))
        self.write("build/release/Unity/unity_0_cxx.cxx", "".join(
            f'#undef f\n#define f f_{name}\n#include "{self.root}/base/{name}.cc"\n'
            for name in ("new", "unchosen", "other")))
        output = self.lint(1)
        for name in ("new", "other"):
            self.assertRegex(output, rf"(?m)^base/{name}.cc:1:.*modernize-use-nullptr")

    def test_the_standard_library_is_that_of_the_builds_compiler(self):
        gcc = "build/lib/gcc/x86_64-linux-gnu/99"
        self.write(f"{gcc}/crtbegin.o", "")
        self.write(f"{gcc}/include/c++/version", "#define _GLIBCXX_RELEASE 99\n")
        compiler = self.write("build/g++", f"#!/bin/sh\necho {self.root}/{gcc}/libgcc.a\n")
        compiler.chmod(0o755)
        self.configure(compiler)
        self.write("base/new.cc", "#include <version>\nstatic_assert(_GLIBCXX_RELEASE == 99);\n")
        self.lint(0)
        compiler.unlink()
        self.assertIn("cannot run the build's compiler", self.lint(2))

    def test_code_that_clang_cannot_parse_is_a_finding(self):
        self.write("base/old.h", "int f() { return undeclared; }\n")
        self.write("base/new.cc", '#include "base/old.h"\n')
        self.assertRegex(self.lint(1), r"(?m)^base/old.h:1:.*clang-diagnostic-error")

    def test_comparisons_and_callbacks_are_no_findings(self):
        self.write("base/new.cc", """#include <compare>
struct Key { int a; friend auto operator<=>(const Key&, const Key&) = default; };
bool less(Key a, Key b) { return (a <=> b) < 0; }
struct Big { Big(const Big&); int size() const; };
template <typename Callback> int call(Callback callback) { return callback(); }
int size(const Big& big) { return call([big] { return big.size(); }); }
""")
        self.lint(0)

    def test_a_source_gets_the_precompiled_header_of_the_build(self):
        self.write("build/cmake_pch.hxx", "int precompiled();\n")
        self.write("build/release/proto/a.pb.h", "#pragma once\nint a();\n")
        self.write("base/new.cc", '#include "proto/a.pb.h"\nint sum = precompiled() + a();\n')
        self.lint(0)

    def test_a_clash_with_the_precompiled_header_is_no_finding_and_hides_none(self):
        self.write("build/cmake_pch.hxx", "")
        self.write("build/release/proto/a.pb.h", "#pragma once\n")
        self.write("build/release/proto/b.pb.h", "namespace f {}\n")
        self.write("base/new.cc", '#include "proto/a.pb.h"\n' + BAD_CPP.format(name="f"))
        output = self.lint(1)
        self.assertIn("modernize-use-nullptr", output)
        self.assertNotIn("clang-diagnostic-error", output)

    def test_code_that_uses_system_headers_is_checked(self):
        self.write("build/cmake_pch.hxx", "#include <gtest/gtest.h>\n#include <algorithm>\n")
        self.write("base/new.cc", """#include <gtest/gtest.h>
#include <algorithm>
TEST(Macro, Body) { int* pointer = 0; }
template <> struct std::hash<testing::Test> { int* f() { return 0; } };
void g(int* all) { std::for_each(all, all + 1, [](auto) { int* pointer = 0; }); }
size_t h(std::string copied) { return copied.size(); }
""")
        output = self.lint(1)
        for line in (3, 4, 5):
            self.assertRegex(output, rf"(?m)^base/new.cc:{line}:.*modernize-use-nullptr")
        self.assertRegex(output, r"(?m)^base/new.cc:6:.*performance-unnecessary-value-param")

    def test_a_missing_header_is_an_error(self):
        self.write("base/new.cc", '#include "proto/absent.pb.h"\n')
        self.assertIn("cannot lint base/new.cc", self.lint(2))

    def test_the_cache_hides_no_change_of_a_header(self):
        self.write("base/new.cc", '#include "base/new.h"\n')
        self.write("base/new.h", GOOD_CPP.format(name="f"))
        self.lint(0)
        self.write("base/new.h", BAD_CPP.format(name="f"))
        for _ in range(2):
            self.assertRegex(self.lint(1), r"(?m)^base/new.h:1:.*modernize-use-nullptr")

    def test_a_second_checkout_uses_the_cache(self):
        self.write("base/new.cc", '#include "base/old.h"\n')
        self.lint(0)
        entries = sorted(self.scratch.glob("cache/shoal/clang-tidy/*.json"))
        self.assertEqual(len(entries), 1)
        self.root = shutil.copytree(self.root, self.scratch / "second")
        self.configure()
        self.lint(0)
        self.assertEqual(sorted(self.scratch.glob("cache/shoal/clang-tidy/*.json")), entries)


class ExemptList(Repository):
    def test_it_follows_moves_and_deletions(self):
        self.git("mv", "deploy/old.py", "deploy/moved.py")
        self.commit()
        self.write("deploy/moved.py", "import sys  # nothing of the old text is left\n")
        self.commit()
        self.git("mv", "deploy/moved.py", "base/twice.py")
        self.git("rm", "deploy/old")
        self.write("deploy/new", '#!/bin/sh\nrm "$1"\n')
        self.assertIn("deploy/old.py does not exist", self.lint(1, "--check-exempt"))
        self.assertIn("--update-exempt", self.lint(2))
        self.lint(0, "--update-exempt")
        self.assertEqual(self.listed(), ["base/old.h", "base/twice.py"])
        self.lint(0, "--check-exempt")
        self.lint(0)

    def test_a_new_file_cannot_be_added(self):
        self.write("deploy/new.py", BAD_PYTHON)
        self.set_listed(*self.listed(), "deploy/new.py")
        self.commit()
        self.assertIn("deploy/new.py may not be exempt", self.lint(1, "--check-exempt"))

    def test_a_file_that_was_taken_off_cannot_return(self):
        everything = self.listed()
        self.set_listed("base/old.h", "deploy/old.py")
        self.lint(0, "--update-exempt")
        self.assertNotIn("deploy/old", self.listed())
        self.commit()
        self.lint(0, "--check-exempt")
        self.set_listed(*everything)
        self.commit()
        self.assertIn("deploy/old may not be exempt", self.lint(1, "--check-exempt"))

    def test_a_new_file_does_not_inherit_the_exemption_of_a_deleted_one(self):
        self.git("rm", "deploy/old.py")
        self.commit()
        self.write("deploy/old.py", BAD_PYTHON)
        self.commit()
        self.assertIn("deploy/old.py may not be exempt", self.lint(1, "--check-exempt"))

    def test_without_history_files_are_linted_and_the_list_is_kept(self):
        self.git("clone", "--depth=1", self.root.as_uri(), self.scratch / "shallow")
        shutil.copytree(self.root, self.scratch / "tarball", ignore=shutil.ignore_patterns(".git"))
        everything = self.listed()
        for name in ("shallow", "tarball"):
            with self.subTest(name):
                self.root = self.scratch / name
                self.assertIn("SKIPPED", self.lint(77, "--check-exempt"))
                self.assertIn("use a full clone", self.lint(2, "--update-exempt"))
                self.assertEqual(self.listed(), everything)
                self.lint(0)
                self.write("deploy/new", BAD_SHELL)
                self.assertIn("SC2086", self.lint(1))
                (self.root / "deploy/old").unlink()
                self.assertIn("does not exist", self.lint(1, "--check-exempt"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
