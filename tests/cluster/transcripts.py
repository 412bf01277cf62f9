"""Reads the commands in a Markdown page, and types them on the hosts of a lab.

A page may have two kinds of code block. Any other kind is an error, so no command goes unnoticed.

    sh        Each line is a command for the machine with the source tree.
    console   "h1$ COMMAND" is typed on that host, and the lines below it are its output. "..."
              matches any text. A command continues on the next line after a backslash.

192.0.2.N stands for the address of host hN, and SWMTKN-1-... for the token that `init` printed.
"""
import doctest
import re
import shlex
from dataclasses import dataclass

from lab import SOURCE, ClusterTest, Refused, wait_until

PROMPT = re.compile(r"(h\d+)\$ (.*)")
# An indented or quoted line, a fence of tildes and these tags can all be rendered as code.
OTHER_CODE = re.compile(r"( {4}|\t|\s*>)\s*\S|.*(```|~~~|<pre\b|<code\b)")
EXAMPLE_ADDRESS = re.compile(r"\b192\.0\.2\.(\d+)\b")
EXAMPLE_TOKEN = "SWMTKN-1-..."
# The test types faster than a person, so it repeats these queries until the cluster has caught up.
QUERY = re.compile(r"\b(curl|wget|ls|ps|services|inspect|logs)\b")
# Tests run as root already, and the real sudo would drop the lab's environment.
SUDO = 'sudo() { "$@"; }\n'


@dataclass
class Step:
    host: str | None  # None in a block of the kind sh
    command: str
    output: str = ""


def parse(text):
    """Returns the steps of all code blocks, or raises ValueError."""
    steps, kind, first = [], None, 0
    for line in text.splitlines():
        if kind is None:
            if line in ("```sh", "```console"):
                kind, first = line[3:], len(steps)
            elif OTHER_CODE.match(line):
                raise ValueError(f"code must be in a block of the kind sh or console: {line!r}")
        elif line == "```":
            kind = None
        elif len(steps) > first and steps[-1].command.endswith("\\"):
            steps[-1].command += "\n" + line
        elif kind == "sh":
            if command := re.sub(r"(^|\s+)#.*", "", line).strip():
                steps.append(Step(None, command))
        elif prompt := PROMPT.fullmatch(line):
            steps.append(Step(prompt[1], prompt[2]))
        elif len(steps) > first:
            steps[-1].output += line + "\n"
        else:
            raise ValueError(f"a console block must start with a prompt such as h1$: {line!r}")
    if kind:
        raise ValueError("the last code block is not closed")
    return steps


def read(page):
    return parse((SOURCE / page).read_text(encoding="utf-8"))


def readme_command(program):
    """Returns the README's command for a program, without sudo, for the test that runs it."""
    command, = (step.command for step in read("README.md")
                if shlex.split(step.command)[:2] == ["sudo", program] and step.host is None)
    return command.removeprefix("sudo ")


class TranscriptTest(ClusterTest):
    JOIN = False
    token = None

    def setUp(self):
        super().setUp()
        self.exports = dict.fromkeys(self.hosts, "")  # Each step runs in a shell of its own.

    def fill_in(self, text):
        return EXAMPLE_ADDRESS.sub(lambda match: self.lab.env(f"h{match[1]}")["ADDRESS"], text)

    def type(self, step, check=True):
        """Runs a step and compares its output. With `check`, it must also exit with 0."""
        self.assertIn(step.host, self.hosts, step.command)
        command, expected = self.fill_in(step.command), self.fill_in(step.output)
        expected = re.sub(r"\A\.\.\.\n", "...", expected)  # It may stand for no line at all.
        if EXAMPLE_TOKEN in command:
            command = command.replace(EXAMPLE_TOKEN, self.token)
        if command.startswith("export "):
            self.exports[step.host] += command + "\n"
            return
        if command.endswith(" &"):
            started = self.lab.start(step.host, "sh", "-c", "exec " + command.removesuffix(" &"))
            self.addCleanup(started.communicate)
            self.addCleanup(started.kill)
            return
        done = self.lab.on(step.host, "bash", "-o", "pipefail", "-c",
                           f"exec 2>&1\n{SUDO}{self.exports[step.host]}{command}", check=check)
        if not doctest.OutputChecker().check_output(
                expected, done.stdout, doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE):
            raise Refused(f"{step.host}$ {command}\nprinted\n{done.stdout}\ninstead of\n{expected}")
        if token := re.search(r"SWMTKN-\S+", done.stdout):
            self.token = token[0]

    def follow(self, steps):
        """Types the steps as a reader would. Every command must succeed."""
        for step in steps:
            if QUERY.search(step.command):
                wait_until(lambda: self.type(step) or True, step.command)
            else:
                self.type(step)
