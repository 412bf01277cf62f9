#!/usr/bin/env python3
"""Checks the rules of the source tree and prints every violation with its reason.

usage: check.py [--root DIR] [--cache FILE]   exit code 1 if a rule is broken
       check.py [--root DIR] --no-format      check everything but the format
       check.py [--root DIR] [--cache FILE] --format-shard I N   check only the format, of share I
                                                                 (from 0) of N shares of the files
       check.py [--root DIR] --lone-headers   list the headers that the build must compile alone
"""
import argparse
import json
import shutil
import sys
import time
from pathlib import Path

import child_processes
import elapsed_time
import error_text
import folder_cycles
import health_codes
import layering
import links
import named_tests
import remedies
import single_copy
import status_text
import text_rules
import tree as source_tree


def read_ratchet(root: str | Path) -> dict:
    ratchet_file = Path(root) / "tests/structure/ratchet.json"
    return json.loads(ratchet_file.read_text()) if ratchet_file.exists() else {}


def violations(root, cache=None, formatting=True):
    tree = source_tree.load(root)
    ratchet = read_ratchet(root)
    return [*layering.check(tree), *folder_cycles.check(tree), *text_rules.check(tree, ratchet),
            *(text_rules.check_format(tree, ratchet, cache) if formatting else ()),
            *named_tests.check(tree), *links.check(tree), *health_codes.check(tree),
            *remedies.check(tree), *error_text.check(tree), *child_processes.check(tree),
            *single_copy.check(tree), *elapsed_time.check(tree), *status_text.check(tree)]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--root", default=Path(__file__).resolve().parents[2])
    parser.add_argument("--cache")
    parser.add_argument("--lone-headers", action="store_true")
    parser.add_argument("--no-format", action="store_true")
    parser.add_argument("--format-shard", type=int, nargs=2)
    arguments = parser.parse_args()
    if arguments.lone_headers:
        print("\n".join(layering.lone_headers(source_tree.load(arguments.root))))
        return 0
    begun = time.monotonic()
    if not arguments.no_format and not shutil.which(text_rules.CLANG_FORMAT):
        sys.exit(f"{text_rules.CLANG_FORMAT} not found: run sudo deploy/install-packages test")
    if arguments.format_shard:
        found = list(text_rules.check_format(source_tree.load(arguments.root),
                                             read_ratchet(arguments.root), arguments.cache,
                                             *arguments.format_shard))
    else:
        found = violations(arguments.root, arguments.cache, not arguments.no_format)
    for violation in found:
        print(violation)
    print(f"{len(found)} violations, {time.monotonic() - begun:.2f} s")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
