#!/usr/bin/env python3
"""Lists the interfaces of a build that can be read without a daemon.

These are the commands, flags, RPCs, proto fields and enum values, the Docker API's routes and the
names that it reads from requests, the metrics, the codes of warnings and findings, and CNI's
versions and error codes. responses.py lists what needs a daemon.

usage: surface.py BIN_DIR SOURCE_DIR > data/COMMIT/surface.txt

Each line is "OWNER: ITEM ITEM...", and a later build must keep every item:

    shoal network create: $1 --scope={local,swarm} --subnet=... --internal
    message shoal.common.Node: id=1:string networks=4:string[]

"$1" is the first positional argument, "=" takes a value, "..." can be repeated, and "{a,b}" lists
the choices. The item "!NAME" means that NAME is required.
"""
import json
import re
import subprocess
import sys
from pathlib import Path

PROGRAMS = ("shoal", "shoald", "shoal-state")
FOREIGN_PROTOS = {"containerd.proto"}  # This file follows containerd's API, not ours.
# An entry of a help text is indented by two spaces and ends where its description begins.
HELP_ENTRY = re.compile(r"  (\S+)(.*?)(?:  .*)?")
CHOICES = re.compile(r"\{(.*?)\}")
CODE = re.compile(r"`([^`]+)`")


def output(*command, stdin=b""):
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, check=True,
                          timeout=60).stdout


def flag_items(names, kind):
    suffix = "=" if re.match(r" [A-Z]{3}", kind) else ""
    if choices := CHOICES.search(kind):
        suffix += choices[0]
    if " ..." in kind:
        suffix += "..."
    required = ["!" + names[0]] if "REQUIRED" in kind else []
    return [name.split("{")[0] + suffix for name in names] + required


def commands(bin_dir, words):
    """Yields the command with its flags, and then its subcommands."""
    section, arguments, items, subcommands = "", 0, [], []
    for line in output(bin_dir / words[0], *words[1:], "--help").decode().splitlines():
        entry = HELP_ENTRY.fullmatch(line)
        if not entry:
            section = line if re.fullmatch(r"\w.*:", line) else section
        elif section.lower().endswith("commands:"):
            subcommands.append(entry[1].rstrip(","))
        elif section == "Positionals:":
            arguments += 1
            items += flag_items([f"${arguments}"], entry[2])
        elif entry[1].startswith("-"):
            items += flag_items(entry[1].split(","), entry[2])
    yield " ".join(words), items
    for subcommand in subcommands:
        yield from commands(bin_dir, [*words, subcommand])


def parse_text_proto(lines):
    """Reads a message in protobuf's text format as {field name: [values]}."""
    message = {}
    for line in map(str.strip, lines):
        if line == "}":
            break
        if line.endswith(" {"):
            name, value = line[:-2], parse_text_proto(lines)
        else:
            name, value = line.split(": ", 1)
            value = value.strip('"')
        message.setdefault(name, []).append(value)
    return message


def field_item(field, message, package):
    kind = field.get("type_name", [field["type"][0].removeprefix("TYPE_").lower()])[0]
    item = f"{field['name'][0]}={field['number'][0]}:{kind.removeprefix(f'.{package}.')}"
    if field["label"] == ["LABEL_REPEATED"]:
        return item + "[]"
    if "proto3_optional" in field:
        return item + "?"
    if "oneof_index" in field:
        return item + "@" + message["oneof_decl"][int(field["oneof_index"][0])]["name"][0]
    return item


def method_item(method, package):
    def side(kind, streaming):
        name = method[kind][0].removeprefix(f".{package}.")
        return name + ("*" if method.get(streaming) == ["true"] else "")
    return (f"{method['name'][0]}({side('input_type', 'client_streaming')})"
            f"{side('output_type', 'server_streaming')}")


def declarations(scope, prefix, package):
    for service in scope.get("service", []):
        yield (f"service {prefix}.{service['name'][0]}",
               [method_item(method, package) for method in service["method"]])
    for enum in scope.get("enum_type", []):
        yield (f"enum {prefix}.{enum['name'][0]}",
               [f"{value['name'][0]}={value['number'][0]}" for value in enum["value"]])
    for message in scope.get("message_type", []) + scope.get("nested_type", []):
        name = f"{prefix}.{message['name'][0]}"
        yield (f"message {name}",
               [field_item(field, message, package) for field in message.get("field", [])])
        yield from declarations(message, name, package)


def protos(source_dir):
    files = sorted(path for path in (source_dir / "proto").glob("*.proto")
                   if path.name not in FOREIGN_PROTOS)
    descriptors = output("protoc", "-I", source_dir, "-o", "/dev/stdout", *files)
    text = output("protoc", "--decode=google.protobuf.FileDescriptorSet",
                  "google/protobuf/descriptor.proto", stdin=descriptors)
    for file in parse_text_proto(iter(text.decode().splitlines()))["file"]:
        yield from declarations(file, file["package"][0], file["package"][0])


def table_rows(page, start="", end=None):
    """Returns the cells of the table rows that begin with code, between two marks of a page."""
    text = page.read_text(encoding="utf-8")
    text = text[text.index(start):text.index(end) if end else None]
    return [line.split("|")[1:] for line in text.splitlines() if line.startswith("| `")]


def sources(folder):
    return "".join(path.read_text(encoding="utf-8") for path in sorted(folder.rglob("*.cc"))
                   if not path.name.endswith("_test.cc"))


def docker_api(source_dir):
    """api/docker/routes_test.cc checks that the reference lists exactly the router's routes."""
    routes = {}
    page = source_dir / "docs/reference/docker-api.md"
    for cells in table_rows(page, "## Routes", "| Not offered"):
        for method, path in map(str.split, CODE.findall(cells[0])):
            routes.setdefault(f"docker route {path}", []).append(method)
    yield from sorted(routes.items())
    text = sources(source_dir / "api/docker")
    yield "docker query parameters", sorted(set(re.findall(r'query\w*\(\s*"(\w+)"', text)))
    tables = sources(source_dir / "model/settings")
    fields = re.findall(r'[]\w)]\["([A-Z]\w*)"\]', text + tables)
    for path in re.findall(r'json = "([\w.]+)"', tables):
        fields += path.split(".")
    yield "docker request fields", sorted(set(fields))
    shapes = (source_dir / "model/settings/service_shapes.h").read_text(encoding="utf-8")
    fields = re.findall(r'\{"([A-Z]\w*)"', shapes)
    for path in re.findall(r'service_json = "([\w.]+)"', tables):
        fields += path.split(".")
    yield "docker service fields", sorted(set(fields))


def metrics(source_dir):
    """The cluster suite `metrics` checks that the reference lists exactly what is exported."""
    text = sources(source_dir / "diagnose/observe/metrics")
    kinds = {name: kind for kind, name in re.findall(
        r'\b(gauge|counter|histogram)\(\s*"(\w+)"', text)}
    for names, labels, *_ in table_rows(source_dir / "docs/reference/metrics.md"):
        for name in filter(kinds.__contains__, CODE.findall(names)):
            yield f"metric {name}", [f"type={kinds[name]}", *re.findall(r"\w+", labels)]


def health_codes(source_dir):
    """tests/structure/health_codes.py checks that the page lists exactly the codes in use."""
    rows = table_rows(source_dir / "docs/troubleshooting.md", "## Codes")
    yield "health codes", sorted(code for cells in rows for code in CODE.findall(cells[0]))


def cni(bin_dir, source_dir):
    answer = output("env", "CNI_COMMAND=VERSION", bin_dir / "shoal-cni")
    yield "cni versions", json.loads(answer)["supportedVersions"]
    header = (source_dir / "cni/protocol.h").read_text(encoding="utf-8")
    codes = re.search(r"enum class Code\b.*?\}", header, re.DOTALL)[0]
    yield "cni error codes", [f"{name}={number}"
                              for name, number in re.findall(r"k(\w+) = (\d+)", codes)]


def describe(bin_dir, source_dir):
    """Returns {owner: items} for the programs and their sources."""
    surface = dict(protos(source_dir))
    for program in PROGRAMS:
        surface.update(commands(bin_dir, [program]))
    for listed in (docker_api(source_dir), metrics(source_dir), health_codes(source_dir),
                   cni(bin_dir, source_dir)):
        surface.update(listed)
    return surface


def parse(listing):
    lines = (line.partition(":") for line in listing.splitlines())
    return {owner: items.split() for owner, _, items in lines}


def bare_name(item):
    """A flag with choices takes a value, even if its help names no type, unless it is a switch."""
    return CHOICES.sub("=", item.replace("{true,false}", "")).replace("==", "=").removesuffix("...")


def covers(new, old):
    """A flag may gain choices, stop listing them, or become repeatable. A field cannot change."""
    if not old.startswith(("-", "$")):
        return new == old
    new_name, old_name = (bare_name(item) for item in (new, old))
    if new_name != old_name or (old.endswith("...") and not new.endswith("...")):
        return False
    new_choices, old_choices = CHOICES.search(new), CHOICES.search(old)
    return not (new_choices and old_choices) or (
        set(old_choices[1].split(",")) <= set(new_choices[1].split(",")))


def breaks(released, current):
    """Returns a sentence for each part of the released surface that `current` does not keep."""
    found = []
    for owner, items in released.items():
        if owner not in current:
            found.append(f"{owner} was removed")
            continue
        found += [f"{owner}: {old} was removed or changed" for old in items
                  if old[0] != "!" and not any(covers(new, old) for new in current[owner])]
        found += [f"{owner}: {new[1:]} is now required" for new in current[owner]
                  if new[0] == "!" and new not in items]
    return found


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    for owner, items in describe(*(Path(path).resolve() for path in sys.argv[1:])).items():
        print(f"{owner}:", *items)
