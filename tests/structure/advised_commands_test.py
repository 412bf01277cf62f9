"""Checks that each `shoal ...` command in a message or in the manual exists, with its flags."""
import functools
import os
import re
import subprocess
import unittest
from collections.abc import Iterator
from pathlib import Path

import tree
from error_text import COMMENT, NOT_PRODUCT

ROOT = Path(__file__).resolve().parents[2]
SHOAL = Path(os.environ.get("SHOAL_BIN_DIR", ROOT / "build/release/bin")) / "shoal"
QUOTED_COMMAND = re.compile(r"`shoal ([^`;]*)`")
# What stands between two literals of one message: nothing, or an expression that is added.
BETWEEN_LITERALS = re.compile(r'"\s*"|"\s*(\+[^`]*?\+)\s*"')
LONG_FLAG = re.compile(r"(?<![^\s,\[])--[a-z][\w-]*")
WORD = re.compile(r"[a-z][a-z-]*")


@functools.cache
def help_of(*words: str) -> str:
    """Returns the help of a command, or nothing if it does not exist."""
    result = subprocess.run([SHOAL, *words, "--help"], stdin=subprocess.DEVNULL,
                            capture_output=True, text=True, timeout=60, check=False)
    usage = re.search(r"^Usage: shoal((?: [a-z-]+)*)", result.stdout, re.MULTILINE)
    return result.stdout if usage and len(usage[1].split()) == len(words) else ""


def mistakes(command: str) -> list[str]:
    """Returns the unknown words and long flags of a command, which is given without `shoal`."""
    words: list[str] = []
    for word in command.split():
        if not re.search(r"^[\w ]*[Cc]ommands:$", help_of(*words), re.MULTILINE):
            break
        if word.startswith("--") and word in LONG_FLAG.findall(help_of(*words)):
            continue
        if not WORD.fullmatch(word):
            return []  # The subcommand is computed, or is a placeholder.
        words.append(word)
        if not help_of(*words):
            return [word]
    if words == ["compose"]:
        return []  # Its arguments are those of Docker Compose.
    known = LONG_FLAG.findall(help_of() + help_of(*words))
    return [flag for flag in LONG_FLAG.findall(command) if flag not in known]


def commands_in(text: str, is_source: bool) -> Iterator[str]:
    if is_source:
        text = COMMENT.sub(lambda found: found[1] or "", text)
    for command in QUOTED_COMMAND.findall(text):
        if is_source:
            command = BETWEEN_LITERALS.sub(lambda found: "VALUE" if found[1] else "", command)
        yield " ".join(command.split())


class AdvisedCommands(unittest.TestCase):
    maxDiff = None

    def test_planted_mistakes_are_found(self) -> None:
        source = '''"run `shoal update "
                    "--cpus 1 " + quote(name) + " --memory 1g`"  // or `shoal nothing`
                    "or `shoal node erase " + id + "`, or `shoal node rm " + id + " --force`"'''
        self.assertEqual([mistakes(command) for command in commands_in(source, True)],
                         [["--cpus", "--memory"], ["erase"], []])

    def test_the_messages_and_the_manual(self) -> None:
        sources = tree.load(ROOT)
        paths = [path for path in sources.cpp() if not NOT_PRODUCT.match(path)]
        paths += [path for path in sources.files if re.fullmatch(r"(README|docs/.*)\.md", path)]
        commands = [(path, command) for path in paths
                    for command in commands_in(sources.text(path), not path.endswith(".md"))]
        self.assertGreater(len(commands), 500)
        self.assertEqual([f"{path}: `shoal {command}` has no {', '.join(wrong)}"
                          for path, command in commands if (wrong := mistakes(command))], [])


if __name__ == "__main__":
    unittest.main()
