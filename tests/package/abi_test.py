#!/usr/bin/python3 -B
"""Checks that the programs need only libraries and symbols that Ubuntu 22.04 ships.

The programs are those in SHOAL_BIN_DIR, or those in the .deb file that SHOAL_PACKAGE names, which
may be for another architecture.
"""
import functools
import os
import re
import subprocess
import tempfile
import unittest
from dataclasses import dataclass, field
from pathlib import Path

from built import BIN, BUILD, CXX_RUNTIME, PRIVATE_LIBRARY, PROGRAMS, ROOT, main, run

# Every symbol of these packages carries the version of the release that added it.
FULLY_VERSIONED = {"libc6", "libgcc-s1", "libstdc++6"}


@dataclass
class Library:
    package: str
    version: str
    newest: list
    symbols: set = field(default_factory=set)


@dataclass
class Imports:
    sonames: list
    symbols: list  # (name, symbol version, soname); the last two are None for unversioned symbols


def read_libraries():
    libraries = {}
    for line in Path(__file__).with_name("ubuntu-22.04.txt").read_text().splitlines():
        if line.startswith(" "):
            list(libraries.values())[-1].symbols.update(line.split())
        elif line and not line.startswith("#"):
            soname, package, version, *newest = line.split()
            libraries[soname] = Library(package, version, newest)
    return libraries


LIBRARIES = read_libraries()


def read_imports(program):
    text = run("readelf", "--wide", "--dynamic", "--dyn-syms", "--version-info", program)
    files, soname = {}, None
    for file, index in re.findall(r"File: (\S+)|Name: \S+ +Flags: \S+ +Version: (\d+)", text):
        soname = file or soname
        files[index] = soname
    # The loader tolerates a missing weak symbol, but not a missing version of one. Data symbols
    # are copied into the program, so they have an index of a needed version without being UND.
    versioned = re.findall(r" (\S+?)@(\S+) \((\d+)\)$", text, re.M)
    plain = re.findall(r" GLOBAL +DEFAULT (?:\[\w+\])? *UND ([^@\s]+)$", text, re.M)
    return Imports(re.findall(r"\(NEEDED\).*\[(.+)\]", text),
                   [(name, version, files[index]) for name, version, index in versioned]
                   + [(name, None, None) for name in plain])


def without_library(imports, library):
    """Removes the imports that a library in the package satisfies."""
    text = run("readelf", "--wide", "--dyn-syms", library)
    defined = set(re.findall(r" DEFAULT +(?:\[\w+\] +)?\d+ ([^@\s]+)(?:@+(\S+))?$", text, re.M))
    defined |= {(name, "") for name, _ in defined}  # An import without a version accepts any.
    return Imports([soname for soname in imports.sonames if soname != library.name],
                   [(name, version, soname) for name, version, soname in imports.symbols
                    if (name, version or "") not in defined])


@functools.cache
def at_most(left, right):
    return subprocess.run(["dpkg", "--compare-versions", left, "le", right]).returncode == 0


@functools.cache
def first_versions(package):
    """Maps each symbol of one of the host's packages to the release that added it."""
    native = run("dpkg", "--print-architecture").strip()
    text = run("dpkg-query", "--control-show", f"{package}:{native}", "symbols")
    found = {}
    for name, version in re.findall(r"^ (\S+)@\S+ (\S+)", text, re.M):
        # The Debian revision is dropped, because Ubuntu numbers its revisions differently.
        found.setdefault(name, []).append(version.split("-")[0])
    return found


def has_symbol(library, name):
    if library.symbols:
        return name in library.symbols
    return any(at_most(version, library.version)
               for version in first_versions(library.package).get(name, []))


def has_version(library, version):
    def split(text):
        prefix, _, numbers = text.partition("_")
        return prefix, [int(part) if part.isdigit() else 1 << 30
                        for part in re.split(r"[._]", numbers)]

    prefix, numbers = split(version)
    return any(prefix == known and numbers <= limit for known, limit in map(split, library.newest))


def missing_on_ubuntu(imports):
    if unknown := [soname for soname in imports.sonames if soname not in LIBRARIES]:
        return unknown
    missing = []
    for name, version, soname in imports.symbols:
        if version is None:
            found = any(has_symbol(LIBRARIES[each], name) for each in imports.sonames)
        else:
            library = LIBRARIES[soname]
            found = has_version(library, version) and (
                library.package in FULLY_VERSIONED or has_symbol(library, name))
        if not found:
            missing.append(f"{name}@{version}" if version else name)
    return missing


class Programs(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        directory = BIN
        private = Path(run("g++", f"-print-file-name={PRIVATE_LIBRARY}").strip())
        runtime = BUILD / "lib/shoal" / CXX_RUNTIME
        control = (ROOT / "deploy/packaging/debian/control").read_text()
        if package := os.environ.get("SHOAL_PACKAGE"):
            unpacked = cls.enterClassContext(tempfile.TemporaryDirectory())
            run("dpkg-deb", "--extract", package, unpacked)
            directory, control = Path(unpacked, "usr/bin"), run("dpkg-deb", "--field", package)
            private = Path(unpacked, "usr/lib/shoal", PRIVATE_LIBRARY)
            runtime = private.with_name(CXX_RUNTIME)
        cls.imports = {name: read_imports(directory / name) for name in PROGRAMS}
        for library in private, runtime:
            for name in ("shoald", "shoal-state"):
                cls.imports[name] = without_library(cls.imports[name], library)
            cls.imports[library.name] = read_imports(library)
        cls.depends = re.search(r"^Depends:(.*(\n .*)*)", control, re.M)[1]

    def test_the_daemons_imports_are_read(self):
        symbols = self.imports["shoald"].symbols
        self.assertIn(("EVP_CIPHER_CTX_new", "OPENSSL_3.0.0", "libcrypto.so.3"), symbols)
        self.assertIn(("sodium_init", None, None), symbols)

    def test_ubuntu_has_every_library_and_symbol(self):
        for name, imports in self.imports.items():
            with self.subTest(name):
                self.assertEqual(missing_on_ubuntu(imports), [])

    def test_the_package_depends_on_exactly_the_needed_libraries(self):
        needed = {LIBRARIES[soname].package: LIBRARIES[soname].version
                  for imports in self.imports.values() for soname in imports.sonames}
        declared = dict(re.findall(r"\b(z?lib\S+) \(>= (\S+)\)", self.depends))
        self.assertEqual(declared, needed)


class StaticPrograms(unittest.TestCase):
    def test_every_function_that_libstdcxx_calls_is_linked(self):
        """A weak reference that nothing defines links without an error, and crashes when called.

        GNU ld leaves such a reference out of the symbol table, so the test looks for definitions.
        """
        archive = run(os.environ.get("SHOAL_CXX", "g++"), "-print-file-name=libstdc++.a").strip()
        weak = set(re.findall(r" w (\S+)", run("nm", archive)))
        never_called = {name for name in weak if name.startswith(("_ITM_", "_ZGTt", "__cxa_pure_"))}
        for name in ("shoal", "shoal-cni", "shoal-log"):
            with self.subTest(name):
                missing = weak - set(run("nm", "--defined-only", BIN / name).split())
                self.assertIn("_ITM_RU1", missing)  # The search finds such symbols.
                self.assertEqual(missing - never_called, set())


class Checker(unittest.TestCase):
    """Imports that work on Debian 12 but not on Ubuntu 22.04 must be reported."""

    def test_a_release_specific_soname(self):
        self.assertEqual(missing_on_ubuntu(Imports(["libc.so.6", "libfmt.so.9"], [])),
                         ["libfmt.so.9"])

    def test_newer_symbols(self):
        for soname, name, version in [
                ("libc.so.6", "open_tree", "GLIBC_2.36"),
                ("libc.so.6", "__libc_fatal", "GLIBC_PRIVATE"),
                ("libcrypto.so.3", "OPENSSL_strcasecmp", "OPENSSL_3.0.3"),
                ("liblzma.so.5", "lzma_file_info_decoder", "XZ_5.4"),
                ("liblz4.so.1", "LZ4_decompress_safe_partial_usingDict", None),
                ("libzstd.so.1", "ZSTD_defaultCLevel", None)]:
            with self.subTest(name):
                imports = Imports([soname], [(name, version, soname if version else None)])
                self.assertEqual(len(missing_on_ubuntu(imports)), 1)


if __name__ == "__main__":
    main()
