"""Rules on the text of files: lengths, words, READMEs, format. Exceptions: ratchet.json."""
import collections
import concurrent.futures
import hashlib
import os
import re
import subprocess
import zlib
from pathlib import Path

from tree import Violation

CLANG_FORMAT = "clang-format-22"  # Other versions lay out the same code differently.
MAX_LINE = 100
MAX_FILE = 500
MAX_README, MIN_README = 25, 10
SOURCE = {".h", ".cc", ".c", ".py", ".sh", ".proto", ".cmake"}

# (hints, pattern, why). Every match contains one of the hints, in any case; they are much faster to
# search for than the pattern. This folder is left out, as it has to name them.
WORDS = [
    (["/work/"], r"/work/", "paths of the machine it was written on mean nothing elsewhere"),
    (["issue ", "issues "], r"(?i)\bissues? #?\d+",
     "the code speaks of itself; such numbers are for commit messages"),
    ([" session", "assistant", "chatbot", "llm"],
     r"(?i)\b(this|previous|earlier|next|last) session\b|\bassistant\b|\bchatbot\b|\bLLM\b",
     "the code speaks of itself, not of how it was written"),
    (["todo", "fixme", "xxx", "hack"], r"\b(TODO|FIXME|XXX|HACK)\b", "do it, or leave it out"),
    (["testing", "under_test", "test_mode"],
     r"(?i)if ?\(?!?\(?(\w+[.:]+)?(is_)?(testing|under_test|test_mode)\b",
     "production code does not know that it is tested: give it a port and a fake"),
]


def is_script(tree, path):
    return "." not in os.path.basename(path) and tree.text(path).startswith("#!")


def check(tree, ratchet):
    used = {"file_length": set(), "readme": set()}
    for path in tree.files:
        suffix = Path(path).suffix
        if suffix in SOURCE or is_script(tree, path):
            yield from _check_lengths(tree, path, suffix, ratchet, used)
        if not path.startswith("tests/structure/") and (
                suffix in SOURCE | {".md", ".txt"} or is_script(tree, path)):
            yield from _check_words(tree, path)
    yield from _check_readmes(tree, ratchet, used)
    for kind, names in used.items():
        for name in sorted(set(ratchet.get(kind, [])) - names):
            yield Violation("tests/structure/ratchet.json", 1, f'"{kind}" need not name {name}',
                            "the ratchet only shrinks: remove this exception, the rule is kept")


def _check_lengths(tree, path, suffix, ratchet, used):
    lines = tree.lines(path)
    bound = ratchet.get("file_length", {}).get(path, MAX_FILE)
    if len(lines) > MAX_FILE and path in ratchet.get("file_length", {}):
        used["file_length"].add(path)
    if len(lines) > bound + 1:
        yield Violation(path, bound, f"{len(lines) - 1} lines, at most {bound}",
                        "a file is read in one sitting: split it by concern")
    if suffix in (".proto", ".cmake"):
        return
    for number, line in enumerate(lines, 1):
        if len(line) > MAX_LINE:
            yield Violation(path, number, f"{len(line)} columns, at most {MAX_LINE}",
                            "two files are read side by side")


def _check_words(tree, path):
    text = tree.text(path)
    lower = text.lower()
    for hints, pattern, why in WORDS:
        if not any(hint in lower for hint in hints):
            continue
        for match in re.finditer(pattern, text):
            line = text.count("\n", 0, match.start()) + 1
            yield Violation(path, line, f'"{match[0]}"', why)


def _check_readmes(tree, ratchet, used):
    tops = {path.split("/")[0] for path in tree.files
            if "/" in path and Path(path).suffix in {".h", ".cc", ".py", ".proto"}}
    existing = set(tree.files)
    for path in tree.files:
        if path.count("/") > 1 and Path(path).stem.upper() == "README":
            yield Violation(path, 1, "a README below a top-level folder",
                            "such files drift: use the folder's README, a header comment or docs/")
    for top in sorted(tops):
        readme = f"{top}/README.md"
        if readme not in existing:
            if top in ratchet.get("readme", []):
                used["readme"].add(top)
                continue
            yield Violation(readme, 1, "missing", "a reader enters a folder by its README")
        else:
            count = len(tree.lines(readme)) - 1
            if not MIN_README <= count <= MAX_README:
                yield Violation(readme, 1, f"{count} lines, not {MIN_README} to {MAX_README}",
                                "purpose, who may use it, in what order to read it: no more")


def check_format(tree, ratchet, cache, shard=0, shards=1):
    """clang-format of what has changed since it was last seen right; `cache`: a file, or None.

    Files that are exempt from the linters keep the layout of an earlier clang-format. The ratchet
    bounds the number of places in which each of them differs, so the rest is still checked.
    """
    style = tree.text(".clang-format") if ".clang-format" in tree.files else ""
    bounds = ratchet.get("format", {})
    # A file stays in its shard when others are added, so the shard's cache stays useful.
    in_shard = lambda path: zlib.crc32(path.encode()) % shards == shard
    files = list(filter(in_shard, tree.cpp()))
    digest = {p: hashlib.sha256((CLANG_FORMAT + style + tree.text(p)).encode()).hexdigest()
              for p in files}
    known = set()
    if cache and os.path.exists(cache):
        known = set(Path(cache).read_text(encoding="ascii").split())
    changed = [p for p in files if digest[p] not in known]

    def misformatted(paths):
        done = subprocess.run([CLANG_FORMAT, "--style=file", "--dry-run", *paths],
                              cwd=tree.root, capture_output=True, text=True, check=True)
        return re.findall(r"^(\S+?):\d+:\d+: warning: .*-Wclang-format", done.stderr, re.MULTILINE)

    workers = os.cpu_count() or 1
    chunks = [chunk for chunk in (changed[i::workers] for i in range(workers)) if chunk]
    with concurrent.futures.ThreadPoolExecutor(workers) as pool:
        bad = collections.Counter(p for paths in pool.map(misformatted, chunks) for p in paths)
    if cache:
        good = sorted({digest[p] for p in files if p not in bad})
        Path(cache).write_text("\n".join(good), encoding="ascii")
    for path in sorted(bad.keys() | filter(in_shard, bounds)):
        if path not in bounds:
            yield Violation(path, 1, "not formatted", f"run: {CLANG_FORMAT} -i {path}")
        elif bad[path] > bounds[path]:
            yield Violation(path, 1, f"not formatted in {bad[path]} places, at most {bounds[path]}",
                            f"format what you changed: {CLANG_FORMAT} -i --lines=FROM:TO {path}")
        elif bad[path] < bounds[path]:
            yield Violation("tests/structure/ratchet.json", 1,
                            f'"format" allows {bounds[path]} places in {path}, not {bad[path]}',
                            "the ratchet only shrinks: lower the number, or remove it at 0")
