"""Precompiles the library headers that many of clang-tidy's units share.

Each precompiled header holds what the build precompiles for the unit, and Protobuf's generated
headers if the unit uses any. Like clangd's preamble, it leaves out function bodies: no finding is
reported in them, and they need not be instantiated.
"""
import re
import subprocess
import tempfile
import threading
from pathlib import Path

CLANG = "clang++-22"
BUILD_HEADER = re.compile(r" -include (\S+/cmake_pch\.hxx)")
# Clang accepts a precompiled header although a unit has further definitions and include paths.
SHARED_FLAGS = ("--gcc-install-dir=", "-std=", "-D_GLIBCXX")


class PrecompiledHeaders:
    def __init__(self, root: Path, build: Path) -> None:
        self.search_path = [f"-I{root}", f"-isystem{build}"]
        self.generated = "".join(f"#include <{path.relative_to(build)}>\n"
                                 for path in sorted(build.glob("proto/*.pb.h")))
        self.folder = tempfile.TemporaryDirectory()
        self.lock = threading.Lock()
        self.compiled: dict[tuple[str, ...], list[str]] = {}

    def flags(self, command: str, unit_flags: list[str], uses_generated: bool) -> list[str]:
        """Returns the flags that load the header for this compile command, if there is one."""
        found = BUILD_HEADER.search(command)
        if not found or not Path(found[1]).exists():
            return []
        text = Path(found[1]).read_text() + (self.generated if uses_generated else "")
        shared = [flag for flag in unit_flags if flag.startswith(SHARED_FLAGS)]
        with self.lock:
            if (key := (text, *shared)) not in self.compiled:
                self.compiled[key] = self.compile(text, shared)
            return self.compiled[key]

    def compile(self, text: str, flags: list[str]) -> list[str]:
        header = Path(self.folder.name, f"{len(self.compiled)}.h")
        header.write_text(text)
        done = subprocess.run(
            ["nice", CLANG, "-x", "c++-header", header, "-o", f"{header}.pch", "-w", "-Xclang",
             "-skip-function-bodies", "-fpch-instantiate-templates", *flags, *self.search_path],
            stdin=subprocess.DEVNULL, capture_output=True, check=False)
        # After a failure, the units parse the headers themselves, and report the error.
        return [] if done.returncode else ["-include-pch", f"{header}.pch"]
