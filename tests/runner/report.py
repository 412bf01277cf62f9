#!/usr/bin/env python3
"""Prints the summary of tests/run and writes the time of every test to times.tsv.

usage: report.py DIRECTORY

DIRECTORY holds steps.tsv (name, exit code, milliseconds) and, for each step that ran ctest, the
JUnit file NAME.xml. "Passed" and "failed" count ctest tests. "Skipped" counts the ctest tests that
were skipped whole, plus the GoogleTest and unittest cases that were skipped inside the others.
"""
import re
import sys
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

SLOWEST = 10
NO_REASON = "no reason printed"
GTEST_SUITE, GTEST_RUN = "[----------] ", "[ RUN      ] "
GTEST_REASON = re.compile(r":\d+: Skipped\n(.*)")
GTEST_SKIP = re.compile(r"^\[  SKIPPED \] ([^\s,]+).* \(\d+ ms\)$", re.MULTILINE)
GTEST_DISABLED = re.compile(r"^\[ DISABLED \] (\S+)", re.MULTILINE)
UNITTEST_NAME = re.compile(r"^ *\w+ \((?:__main__\.)?([\w.]+)\)", re.MULTILINE)
UNITTEST_SKIP = re.compile(r"(?:^|\.\.\. )skipped (['\"])(.*)\1$", re.MULTILINE)
UNITTEST_TOTAL = re.compile(r"^(?:OK|FAILED) \(.*\bskipped=(\d+)", re.MULTILINE)
WHOLE_REASON = re.compile(r"^SKIPPED: (.*)", re.MULTILINE)


class Result(NamedTuple):
    step: str
    name: str
    seconds: float
    status: str  # passed, failed or skipped
    output: str


def last(pattern, text, end):
    found = pattern.findall(text, 0, end)
    return found[-1] if found else None


def gtest_reason(text):
    return " ".join(" ".join(GTEST_REASON.findall(text)).split())


def gtest_skips(output):
    for skip in GTEST_SKIP.finditer(output):
        before = output[:skip.start()]
        own = before.rpartition(GTEST_RUN)[2]
        # A skip in SetUpTestSuite prints its reason once, before the first case of the suite.
        suite = before.rpartition(GTEST_SUITE)[2].partition(GTEST_RUN)[0]
        yield skip[1], gtest_reason(own) or gtest_reason(suite) or NO_REASON
    for name in GTEST_DISABLED.findall(output):
        yield name, "disabled"


def unittest_skips(output):
    named = [(last(UNITTEST_NAME, output, skip.start()) or "a case", skip[2])
             for skip in UNITTEST_SKIP.finditer(output)]
    # Without --verbose, unittest prints only the number.
    unnamed = sum(map(int, UNITTEST_TOTAL.findall(output))) - len(named)
    return named + [("a case", NO_REASON)] * unnamed


def skips(result):
    """Returns (name, reason) of everything that was skipped in one ctest test."""
    if result.status == "skipped":
        return [(result.name, last(WHOLE_REASON, result.output, len(result.output)) or NO_REASON)]
    return [(f"{result.name} {case}", reason)
            for case, reason in (*gtest_skips(result.output), *unittest_skips(result.output))]


def status_of(case):
    if case.get("status") == "run":
        return "passed"
    # ctest also writes <skipped> for a test whose program is missing. That is a failure.
    skipped = case.find("skipped")
    on_purpose = skipped is not None and skipped.get("message", "").startswith("SKIP_")
    return "skipped" if on_purpose or case.get("status") == "disabled" else "failed"


def read_results(directory, step):
    file = directory / f"{step}.xml"
    cases = ElementTree.parse(file).iter("testcase") if file.exists() else []
    return [Result(step, case.get("name"), float(case.get("time")), status_of(case),
                   case.findtext("system-out", "")) for case in cases]


def print_section(title, lines):
    if lines:
        print(f"\n{title}:", *lines, sep="\n  ")


def main(directory):
    results, failures, steps = [], [], []
    for line in (directory / "steps.tsv").read_text().splitlines():
        step, code, milliseconds = line.split("\t")
        own = read_results(directory, step)
        results += own
        failed = [f"{result.name} ({step})" for result in own if result.status == "failed"]
        # A step that fails without a failed test, such as the build, counts as one failure.
        failures += failed or ([f"step {step}"] if int(code) else [])
        verdict = f"failed, exit code {code}" if int(code) else "ok"
        steps.append(f"{int(milliseconds) / 1000:8.1f} s  {step:18} {verdict}")
    results.sort(key=lambda result: -result.seconds)
    skipped = sorted(f"{name}: {reason}" for result in results for name, reason in skips(result))
    times = directory / "times.tsv"
    times.write_text("seconds\tstatus\tstep\ttest\n" + "".join(
        f"{r.seconds:.2f}\t{r.status}\t{r.step}\t{r.name}\n" for r in results))

    print_section("Skipped tests and cases", skipped)
    print_section(f"Slowest tests (all times are in {times})",
                  [f"{r.seconds:8.1f} s  {r.name} ({r.step})" for r in results[:SLOWEST]])
    print_section("Steps", steps)
    print_section(f"Failed (logs are in {directory})", failures)
    if results or failures:
        passed = sum(result.status == "passed" for result in results)
        print(f"\n{passed} passed, {len(failures)} failed"
              + (f", {len(skipped)} skipped" if skipped else ""))
    return int(bool(failures))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(Path(sys.argv[1])))
