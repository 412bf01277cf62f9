#!/usr/bin/python3 -B
"""Generates the command reference and the man pages from the programs' --help.

To update the committed reference:

    deploy/packaging/manual.py build/release/bin --reference docs/reference
"""
import argparse
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path

SECTIONS = {"shoal": 1, "shoald": 8, "shoal-state": 8}
SHELLS = ("bash", "fish", "zsh")
DESCRIPTION_COLUMN = 30  # CLI11 starts every description in this column.
FILES = {
    "shoald": {"/etc/shoal/shoald.toml": "The configuration. Its comments describe every key.",
               "/var/lib/shoal": "The node's state, keys and volumes.",
               "/run/shoal/shoal.sock": "The control socket. Access to it is equivalent to root."}}


class ManualError(Exception):
    """A program did not run, or its help has an unknown layout."""


@dataclass(frozen=True)
class Option:
    """A flag or a positional argument."""
    synopsis: str
    text: str


@dataclass
class Command:
    name: str  # with its parents, as in "shoal network ls"
    summary: str
    usage: str
    options: list[Option]
    aliases: list[str] = field(default_factory=list)
    children: list["Command"] = field(default_factory=list)

    def walk(self) -> Iterator["Command"]:
        yield self
        for child in self.children:
            yield from child.walk()


@dataclass
class Programs:
    directory: Path
    emulator: list[str]

    def run(self, program: str, *arguments: str) -> str:
        command = [*self.emulator, str(self.directory / program), *arguments]
        try:
            return subprocess.run(command, check=True, stdout=subprocess.PIPE, encoding="utf-8",
                                  stdin=subprocess.DEVNULL, timeout=60).stdout
        except (OSError, subprocess.SubprocessError) as error:
            raise ManualError(f"cannot run {' '.join(command)}: {error}") from error


def parse_entries(body: str) -> dict[str, list[tuple[str, str]]]:
    """Returns the names and descriptions under each heading of a help text."""
    sections: dict[str, list[tuple[str, str]]] = {}
    entry = rf"^  (\S.*)((?:\n {{{DESCRIPTION_COLUMN}}}.*)*)"
    for heading, lines in re.findall(r"^(\w[\w ]*):\n((?:  .*\n)+)", body, re.M):
        for first, more in re.findall(entry, lines, re.M):
            left, right = first[:DESCRIPTION_COLUMN - 2], first[DESCRIPTION_COLUMN - 2:]
            # A name that reaches the column has its description on the next line.
            if not left.endswith("  " if more else " "):
                left, right = first, ""
            sections.setdefault(heading.lower(), []).append(
                (left.strip(), " ".join((right + more).split())))
    return sections


def parse_option(left: str, text: str) -> Option:
    """Rewrites CLI11's notation, such as `--pull TEXT:{always,never}=always REQUIRED`."""
    names, _, kind = left.partition(" ")
    synopsis = re.sub(r"\{\w*\}", "", names).replace(",", ", ")
    value = re.match(r"(?!Needs:|Excludes:)[^\s:=]+", kind)
    notes = []
    if value and names.startswith("-"):
        choices = re.search(r"[: ]\{(.*?)\}", kind)
        generic = {"TEXT": "VALUE", "INT": "N", "UINT": "N", "NUMBER": "N"}
        synopsis += "=" + (choices[1].replace(",", "|") if choices
                           else generic.get(value[0], value[0]))
    if bounds := re.search(r"in \[(\S+) - (\S+)\]", kind):
        notes.append(f"{bounds[1]} to {bounds[2]}")
    # CLI11 writes a default as TYPE=VALUE up to version 2.1, and as TYPE [VALUE] since then.
    if (default := re.search(r"=(\S+)| \[([^ \]]+)\]", kind)) and "default" not in text:
        notes.append(f"default {default[1] or default[2]}")
    if "REQUIRED" in kind and names.startswith("-"):
        notes.append("required")
    return Option(synopsis, f"{text} ({'; '.join(notes)})" if notes else text)


def read_command(programs: Programs, name: str) -> Command:
    """Reads a command and its subcommands. The result has the name that its usage line shows."""
    text = programs.run(*name.split(), "--help")
    match = re.fullmatch(r"(.*?)^Usage: ((?:[a-z][a-z-]* ?)+)([^\n]*)(.*)", text, re.S | re.M)
    if not match:
        raise ManualError(f"{name} --help has no usage line")
    summary = " ".join(match[1].split()).removeprefix(f"{name}: ").rstrip(".")
    usage = match[3].strip()
    sections = parse_entries(match[4])
    children = [entry for heading in list(sections) if heading.endswith("commands")
                for entry in sections.pop(heading)]
    sections.pop("examples", None)
    options = [parse_option(*entry) for entries in sections.values() for entry in entries]
    options = [option for option in options if not option.synopsis.endswith("--help")]
    if not any(option.synopsis.startswith("-") for option in options):
        usage = usage.replace("[OPTIONS]", "").strip()
    command = Command(match[2].strip(), summary[:1].upper() + summary[1:], usage, options)
    for names, _ in children:
        spellings = [f"{name} {each}" for each in names.split(", ")]
        child = read_command(programs, spellings[0])
        child.aliases = [each for each in spellings if each != child.name]
        command.children.append(child)
    return command


def read_program(programs: Programs, name: str) -> Command:
    """Keeps each command once: `shoal container ls` becomes an alias of `shoal ps`."""
    root = read_command(programs, name)
    originals = {child.name: child for parent in root.walk() for child in parent.children
                 if child.name.rpartition(" ")[0] == parent.name}
    for parent in list(root.walk()):
        for child in [each for each in parent.children if originals[each.name] is not each]:
            originals[child.name].aliases += child.aliases
            parent.children.remove(child)
    return root


def roff(text: str) -> str:
    text = re.sub(r"[\\'`^~\"-]", lambda match: {
        "\\": r"\e", "'": r"\(aq", "`": r"\(ga", "^": r"\(ha", "~": r"\(ti", '"': r"\(dq",
        "-": r"\-"}[match[0]], text)
    text = re.sub(r"[^\x00-\x7f]", lambda match: f"\\[u{ord(match[0]):04X}]", text)
    return r"\&" + text if text.startswith(".") else text


def page_name(command: Command) -> str:
    return command.name.replace(" ", "-")


def man_page(command: Command, root: Command, version: str) -> str:
    section = SECTIONS[root.name]
    lines = [f'.TH {roff(page_name(command).upper())} {section} "" "Shoal {version}" '
             '"Shoal Manual"', ".ad l", ".nh",
             ".SH NAME", rf"{roff(page_name(command))} \- {roff(command.summary)}",
             ".SH SYNOPSIS", rf"\fB{roff(command.name)}\fR {roff(command.usage)}".strip()]
    if command.aliases:
        lines += [".SH ALIASES", roff(", ".join(command.aliases))]
    spelled = {alias: each for each in root.walk() for alias in [each.name, *each.aliases]
               if alias.rpartition(" ")[0] == command.name}
    tables = {
        "OPTIONS": {option.synopsis: option.text for option in command.options},
        "COMMANDS": {name.rpartition(" ")[2]: f"{each.summary}. See {page_name(each)}({section})."
                     for name, each in spelled.items()},
        "FILES": FILES.get(command.name, {})}
    for heading, table in tables.items():
        lines += [f".SH {heading}"] if table else []
        for term, text in table.items():
            lines += [".TP", rf"\fB{roff(term)}\fR", roff(text) or r"\&"]
    others = [f"{name}({number})" for name, number in SECTIONS.items() if name != command.name]
    return "\n".join([*lines, ".SH SEE ALSO", roff(", ".join(others)), ""])


def write_share(programs: Programs, roots: list[Command], directory: Path) -> None:
    version = programs.run("shoal", "--version").splitlines()[0].removeprefix("shoal version ")
    for root in roots:
        section = SECTIONS[root.name]
        (directory / f"man{section}").mkdir(parents=True, exist_ok=True)
        for command in root.walk():
            page = directory / f"man{section}" / f"{page_name(command)}.{section}"
            page.write_text(man_page(command, root, roff(version)), encoding="ascii")
    for shell in SHELLS:
        script = programs.run("shoal", "completion", shell)
        (directory / f"shoal.{shell}").write_text(script, encoding="utf-8")


def markdown(text: str) -> str:
    """Escapes everything outside the `code spans` that a help text may contain."""
    parts = re.split(r"(`[^`]+`)", text)
    parts[::2] = [re.sub(r"[\\`*_\[\]<>&~$]", r"\\\g<0>", part) for part in parts[::2]]
    return "".join(parts)


def option_list(options: list[Option]) -> str:
    return "\n".join(f"- `{option.synopsis}`: {markdown(option.text)}" for option in options)


def shared_options(commands: list[Command]) -> dict[Option, Command]:
    """Maps each flag that several commands have to the first of them, which describes it."""
    counts = Counter(option for command in commands for option in command.options)
    owners: dict[Option, Command] = {}
    for command in commands:
        for option in command.options:
            if counts[option] > 1 and option.synopsis.startswith("-"):
                owners.setdefault(option, command)
    return owners


def title(command: Command) -> str:
    return command.name.removeprefix("shoal ")


def link(command: Command) -> str:
    return f"[{title(command)}](#{title(command).replace(' ', '-')})"


def condensed(option: Option) -> Option:
    """Leaves out what the synopsis shows, and the example that differs for each `--format`."""
    synopsis, text = option.synopsis, re.sub(r" such as '\{\{.*?'", "", option.text)
    if "; repeatable" in text:
        synopsis, text = synopsis + "...", text.replace("; repeatable", "")
    *first, last = synopsis.partition("=")[2].split("|")
    if first:
        text = text.replace(f": {', '.join(first)} or {last}", "")
    return Option(synopsis, text)


def without_repeats(options: list[Option]) -> list[Option]:
    """Refers to --update-NAME from each --rollback-NAME that has the same text."""
    texts = {option.text for option in options}
    return [Option(option.synopsis,
                   f"Like `{flag_name(option).replace('rollback', 'update')}`")
            if option.synopsis.startswith("--rollback-")
            and option.text.replace("a rollback", "an update") in texts - {option.text}
            else option for option in options]


def only_names_an_object(argument: Option) -> bool:
    """Whether the description of a positional argument says no more than its placeholder."""
    kind = re.escape(argument.synopsis)
    pattern = rf"{kind} name( or ID)?|name( or ID)? of the {kind}"
    return re.fullmatch(pattern, argument.text, re.IGNORECASE) is not None


def irregular_aliases(command: Command) -> list[str]:
    """Returns the aliases that the rule in the introduction does not cover."""
    aliases = [alias.partition(" ")[2] for alias in command.aliases]
    name = command.name.partition(" ")[2]
    names = {name, *(f"{group} {name}" for group in ("container", "image", "swarm"))}
    spelled_out = {re.sub(r" rm$", " remove", re.sub(r" ls$", " list", each))
                   for each in [*names, *aliases] if each.endswith((" ls", " rm"))}
    return [alias for alias in aliases if alias not in names | spelled_out]


def flag_name(option: Option) -> str:
    return re.sub(r"^-\w, |(, --|=).*", "", option.synopsis)


def same_flags_as(command: Command, earlier: list[Command]) -> str:
    """Returns one sentence if an earlier command has the same long list of flags and one more."""
    own = set(command.options)
    for other in earlier:
        more = set(other.options) - own
        if len(own) > 20 and len(more) == 1 and own <= set(other.options):
            return f"It has the flags of {link(other)}, except `{flag_name(more.pop())}`."
    return ""


def owner_of(option: Option, command: Command, owners: dict[Option, Command],
             earlier: list[Command]) -> Command:
    """A flag --NAME-add is described by the first command that has --NAME with the same text."""
    plain = flag_name(option).removesuffix("-add")
    if option in owners or plain == flag_name(option):
        return owners.get(option, command)
    return next((other for other in earlier for each in other.options
                 if (flag_name(each), each.text) == (plain, option.text)), command)


def reference_section(command: Command, owners: dict[Option, Command], earlier: list[Command],
                      arguments: dict[str, str]) -> list[str]:
    """`arguments` holds the latest description of each positional argument, and is updated."""
    heading = "#" * min(command.name.count(" ") + 2, 3)
    syntax = command.usage.removeprefix("[OPTIONS]").strip()
    usage = f"`{syntax}`: " if syntax else ""
    aliases = ", ".join(f"`{alias}`" for alias in irregular_aliases(command))
    summary = markdown(command.summary.replace("one or more ", ""))
    blocks = [f"{heading} {title(command)}",
              f"{usage}{summary}." + (f" Also {aliases}." if aliases else "")]
    if sentence := same_flags_as(command, earlier):
        return [*blocks, sentence]
    own, borrowed = [], dict[str, list[str]]()
    for option in command.options:
        owner = owner_of(option, command, owners, earlier)
        if not option.synopsis.startswith("-"):
            if arguments.get(option.synopsis) != option.text and not only_names_an_object(option):
                own.append(option)
            arguments[option.synopsis] = option.text
        elif owner is command:
            own.append(option)
        else:
            borrowed.setdefault(link(owner), []).append(flag_name(option))
    lines = [option_list(own)] if own else []
    shared = [f"`{'`, `'.join(flags)}` ({owner})" for owner, flags in borrowed.items()]
    lines += ["- " + ", ".join(shared)] if shared else []
    return blocks + (["\n".join(lines)] if lines else [])


def reference(blocks: list[str], roots: list[Command]) -> str:
    """Returns a page that begins with `blocks`."""
    arguments: dict[str, str] = {}
    for root in roots:
        # A group of commands needs no entry, because each of its commands has one.
        commands = [each for each in root.walk()
                    if each is root or not each.usage.endswith("COMMAND")]
        commands = [replace(each, options=without_repeats(list(map(condensed, each.options))))
                    for each in commands]
        owners = shared_options(commands)
        for index, command in enumerate(commands):
            blocks += reference_section(command, owners, commands[:index], arguments)
    return "\n\n".join(blocks) + "\n"


def write_reference(roots: list[Command], directory: Path) -> None:
    client, *others = roots
    source = "This page is generated from `--help` by `deploy/packaging/manual.py`."
    pages = {
        "cli.md": reference(
            ["# Command reference",
             f"{source} Each entry starts with the command's arguments. An argument without a "
             "description is an object's name or ID, or is described above. A shared flag links "
             "to the command that describes it, `--NAME-add` takes the values of `--NAME`, and "
             "`...` means that a flag may be repeated. Every command takes `--help`. As in Docker, "
             "`ls` is also `list`, `rm` is also `remove`, and the top-level commands for "
             "containers, images and the cluster also exist under `container`, `image` and "
             "`swarm`. `shoald` and `shoal-state` have [their own page](shoald.md)."], [client]),
        "shoald.md": reference(
            ["# The daemon and its state tool",
             f"{source} It has the notation of the [command reference](cli.md)."], others)}
    for name, text in pages.items():
        (directory / name).write_text(text, encoding="utf-8")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("directory", type=Path, help="the directory of the built programs")
    output = parser.add_mutually_exclusive_group(required=True)
    output.add_argument("--reference", type=Path, metavar="DIR",
                        help="write the pages of the command reference here")
    output.add_argument("--share", type=Path, metavar="DIR",
                        help="write man pages and completions here")
    parser.add_argument("--emulator", default="", metavar="WORD;WORD",
                        help="the command that runs cross-built programs, as a CMake list")
    options = parser.parse_args()
    programs = Programs(options.directory.resolve(), [*filter(None, options.emulator.split(";"))])
    roots = [read_program(programs, name) for name in SECTIONS]
    if options.share:
        write_share(programs, roots, options.share)
    else:
        write_reference(roots, options.reference)


if __name__ == "__main__":
    try:
        main()
    except ManualError as error:
        sys.exit(f"manual.py: {error}")
