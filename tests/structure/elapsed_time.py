"""Checks that no test asserts an upper bound on the difference of two readings of a real clock.

The rule sees such a difference in the assertion itself, or in a variable that the assertion names.
"""
import re

from tree import Violation

EXEMPT = {
    "tests/cluster/managers/failover_test.py": "it measures a target, alone, in the long tier",
}
ELAPSED = (r"(?:(?:_clock|\bClock)::now|std::clock|time\.(?:monotonic|time|perf_counter))"
           r"\(\)\s+-\s+[a-z_]")
VARIABLE = re.compile(rf"(\w+) =\s+[^;\n]*{ELAPSED}")
SMALLER = r"(?:(?:EXPECT|ASSERT)_L[TE]|assertLess(?:Equal)?)\([^,]*?"


def check(tree):
    for path in tree.files:
        if not path.endswith(("_test.cc", "_test.py")) or path in EXEMPT:
            continue
        text = tree.text(path)
        if "() -" not in text:
            continue
        times = "|".join([ELAPSED, *(rf"\b{name}\b(?!\()" for name in VARIABLE.findall(text))])
        for bound in re.finditer(f"{SMALLER}(?:{times})", text):
            yield Violation(path, text.count("\n", 0, bound.start()) + 1, "bounds elapsed time",
                            "a busy machine fails the test: count work, or use virtual time, "
                            "tests/fakes/counted_pauses.h or tests/cluster/fixtures/idle_clock.py")
