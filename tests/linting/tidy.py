"""Runs clang-tidy on chosen files of a GCC unity build, and caches the results.

compile_commands.json names unity files, and its commands hold GCC's warning options and
precompiled headers. A source therefore gets only the definitions, include paths and language
standard of the unity file that includes it. A header is checked as part of a linted source that
includes it, or else alone. The chosen sources of one unity file are checked together, because
clang-tidy spends most of its time parsing the headers that they share. precompiled.py shares the
libraries' headers between the units too.

Clang would pick the standard library of the system's GCC, so it gets that of the build's compiler.

A result is cached under a hash of clang-tidy's version, its configuration, the flags, and the
content of the files and of every project header they include. No path of the checkout enters the
hash, so all checkouts share the cache.
"""
import contextlib
import functools
import hashlib
import json
import os
import re
import shlex
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from linting import precompiled
from linting.sources import LintError

CLANG_TIDY = "clang-tidy-22"
INCLUDE = re.compile(r'^\s*#\s*include\s*"([^"]+)"', re.MULTILINE)
DIAGNOSTIC = re.compile(r"^(?P<path>\S[^:\n]*):\d+:\d+: (?:warning|error): .*\[(?P<check>\S+)\]$",
                        re.MULTILINE)
COMPILE_ERROR = "clang-diagnostic-error"
HEADER_SUFFIXES = (".h", ".hpp")
CACHE_SECONDS = 30 * 24 * 3600  # an unused result is deleted after this time


def portable_flags(command):
    words = iter(shlex.split(command))
    flags = []
    for word in words:
        if word == "-isystem":
            flags.append(word + next(words))
        elif word.startswith(("-D", "-I", "-std=")):
            flags.append(word)
    return flags


@functools.cache
def library_flag(compiler: str) -> str:
    """Returns the flag that makes clang use this GCC's standard library."""
    try:
        libgcc = subprocess.check_output([compiler, "-print-libgcc-file-name"], text=True)
    except (OSError, subprocess.CalledProcessError) as error:
        raise LintError(f"cannot run the build's compiler: {error}: configure again") from error
    return f"--gcc-install-dir={Path(libgcc.strip()).parent.resolve()}"


def entries_by_source(build):
    database = build / "compile_commands.json"
    if not database.exists():
        raise LintError(f"{database} does not exist: configure and build first "
                        "(sudo tests/run --build-only), or pass --build")
    found = {}
    for entry in json.loads(database.read_text()):
        file = Path(entry["file"])
        files = INCLUDE.findall(file.read_text()) if file.parent.name == "Unity" else [file]
        for source in files:
            found.setdefault(Path(source).resolve(), entry)
    return found


class Tidy:
    def __init__(self, root, build, cache):
        self.root, self.build, self.cache = root, build, cache
        self.entries = entries_by_source(build)
        self.precompiled = precompiled.PrecompiledHeaders(root, build)
        self.direct_includes = {}
        version = subprocess.run([CLANG_TIDY, "--version"], capture_output=True, text=True,
                                 check=True).stdout
        self.tool = [re.findall(r"version \S+", version), (root / ".clang-tidy").read_text(),
                     Path(__file__).read_text(), Path(precompiled.__file__).read_text()]

    def findings(self, paths, jobs):
        """Yields each finding in one of these files once, and each compile error wherever it is,
        because clang does not check the code that it cannot parse."""
        files = [self.root / path for path in paths]
        sources = [file for file in files if file.suffix not in HEADER_SUFFIXES]
        covered = set().union(*map(self.closure, sources))
        groups = {}
        for file in sorted(sources) + [file for file in files if file not in covered]:
            groups.setdefault(self.entries.get(file, {"file": file})["file"], []).append(file)
        self.cache.mkdir(parents=True, exist_ok=True)
        seen = set()
        with ThreadPoolExecutor(jobs) as pool:
            for diagnostics in pool.map(self.diagnostics, groups.values()):
                for path, text in diagnostics:
                    if (path in paths or f"[{COMPILE_ERROR}]" in text) and text not in seen:
                        seen.add(text)
                        yield text
        for entry in self.cache.glob("*.json"):
            if entry.stat().st_mtime < time.time() - CACHE_SECONDS:
                entry.unlink(missing_ok=True)

    def includes(self, file):
        if file not in self.direct_includes:
            names = INCLUDE.findall(file.read_text(errors="replace"))
            self.direct_includes[file] = [
                (folder / name).resolve() for name in names
                for folder in (file.parent, self.root, self.build) if (folder / name).is_file()]
        return self.direct_includes[file]

    def closure(self, file):
        """Returns the file and all project and generated headers that it includes."""
        found, pending = set(), [file]
        while pending:
            if (current := pending.pop()) not in found:
                found.add(current)
                pending += self.includes(current)
        return found

    def command(self, file):
        """A file that the build does not compile borrows the command of a source that includes
        it, or else that of the nearest source."""
        def closeness(source):
            shared = len(Path(os.path.commonpath([source, file])).parts)
            return source.is_file() and file in self.closure(source), shared
        source = file if file in self.entries else max(sorted(self.entries), key=closeness)
        return self.entries[source]["command"]

    def relative(self, text):
        return str(text).replace(str(self.build), "<build>").replace(str(self.root), "<root>")

    def diagnostics(self, files):
        """Returns (path, text) of the findings in the files and in their headers."""
        command = self.command(files[0])
        flags = [library_flag(shlex.split(command)[0]), *portable_flags(command)]
        inputs = set().union(*map(self.closure, files))
        contents = sorted((self.relative(path), hashlib.sha256(path.read_bytes()).hexdigest())
                          for path in inputs)
        key = json.dumps([self.tool, self.relative(files), self.relative(flags), contents])
        entry = self.cache / f"{hashlib.sha256(key.encode()).hexdigest()}.json"
        if entry.exists():
            entry.touch()
            return json.loads(entry.read_text())
        with tempfile.NamedTemporaryFile("w", suffix=".cc") as unit:
            unit.write(self.unit_text(files))
            unit.flush()
            uses_generated = any(path.is_relative_to(self.build) for path in inputs)
            found = self.analyze_quickly(unit.name, files, flags,
                                         self.precompiled.flags(command, flags, uses_generated))
        with tempfile.NamedTemporaryFile("w", dir=self.cache, delete=False) as new:
            json.dump(found, new)
        os.replace(new.name, entry)
        return found

    def unit_text(self, files):
        """Returns their unity file, whose macros keep local names apart, without other sources."""
        if len(files) == 1:
            return f'#include "{files[0]}"\n'
        unity = Path(self.entries[files[0]]["file"]).read_text()
        return INCLUDE.sub(lambda line: line[0] if Path(line[1]).resolve() in files else "", unity)

    def analyze_quickly(self, unit, files, flags, precompiled_flags):
        """The precompiled header declares more than the unit includes, so names can clash. Only a
        run without it decides that the unit does not compile."""
        if precompiled_flags:
            with contextlib.suppress(LintError):
                found = self.analyze(unit, files, flags + precompiled_flags)
                if not any(f"[{COMPILE_ERROR}]" in text for _, text in found):
                    return found
        return self.analyze(unit, files, flags)

    def analyze(self, unit, files, flags):
        done = subprocess.run(
            ["nice", CLANG_TIDY, "--quiet", "--header-filter=.*",
             f"--config-file={self.root / '.clang-tidy'}", unit, "--", "-w", "-ferror-limit=0",
             *flags, f"-I{self.root}", f"-isystem{self.build}"],
            cwd=self.root, stdin=subprocess.DEVNULL, capture_output=True, text=True,
            errors="replace", check=False)
        output = done.stdout.replace(f"{self.root}/", "")
        matches = list(DIAGNOSTIC.finditer(output))
        errors = [match[0] for match in matches if match["check"] == COMPILE_ERROR]
        name = ", ".join(str(file.relative_to(self.root)) for file in files)
        if missing := [error for error in errors if "file not found" in error]:
            raise LintError(f"cannot lint {name}: {missing[0]}\n"
                            f"If the header is generated, build {self.build} first.")
        crashed = done.returncode and not (done.returncode == 1 and errors)
        if crashed or "Running without flags" in done.stderr:
            raise LintError(f"clang-tidy failed on {name} with exit code {done.returncode}:\n"
                            f"{output}{done.stderr}")
        ends = [match.start() for match in matches[1:]] + [len(output)]
        return [(os.path.normpath(match["path"]), output[match.start():end].rstrip())
                for match, end in zip(matches, ends)]
