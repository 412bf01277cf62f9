#!/usr/bin/env python3
"""Sends the same requests to Debian's dockerd and to Shoal, and compares statuses and JSON shapes.

Every difference must be in the last table of docs/reference/docker-api.md, and every entry of that
table must still be a difference. Fields that only Shoal has do not count, as clients ignore them.
"""
import fnmatch
import json
import re

import search_path  # noqa: F401
import docker_requests
from containers import main
from docker_api import Api, DockerTest
from dockerd import ADDRESS, Dockerd
from lab import SOURCE

REFERENCE = SOURCE / "docs/reference/docker-api.md"
# The keys of these objects are data rather than field names.
MAPS = {"Labels", "Options", "Networks", "Ports", "ExposedPorts", "PortBindings", "Containers",
        "Attributes", "Services", "DriverState", "Runtimes", "IndexConfigs", "Details", "networks",
        "stats", "Data"}


def shape(value, path=""):
    """Returns the pairs of a path and a JSON type in `value`. null agrees with every type."""
    kind = "number" if type(value) in (int, float) else type(value).__name__
    pairs = {(path, kind)}
    if isinstance(value, list):
        for item in value:
            pairs |= shape(item, path)
        pairs = {(at, "item " + k if at == path and k != "list" else k) for at, k in pairs}
    elif isinstance(value, dict):
        for key, item in value.items():
            name = "KEY" if path.rpartition(".")[2] in MAPS else key
            pairs |= shape(item, f"{path}.{name}".lstrip("."))
    return pairs


def differences(theirs, ours):
    """Returns the outermost paths that `ours` lacks or has with another type."""
    theirs, ours = shape(theirs), shape(ours)
    present = {path for path, _ in ours}
    paths = {path for path, kind in theirs - ours if kind != "NoneType" or path not in present}
    return {path or "body" for path in paths
            if not any(path.startswith(outer + ".") for outer in paths)}


def listed_differences():
    """Returns pairs of patterns, for the name of a request and for a path or two statuses."""
    table = REFERENCE.read_text(encoding="utf-8").partition("## Compared with dockerd")[2]
    rows = [[re.findall("`([^`]+)`", cell) for cell in line.split("|")[1:3]]
            for line in table.splitlines() if line.startswith("| `")]
    return [[(request, path) for request in requests] for requests, paths in rows for path in paths]


class Recorder:
    """Keeps each response under the route that it came from, with the objects' names left out."""

    def __init__(self, api, address, image):
        self.api, self.address, self.image = api, address, image
        self.responses = []

    def __call__(self, method, route, body=None, at="", headers=None, **query):
        """`at` replaces ID in the route. Returns the JSON of the response, if there is any."""
        response = self.api.request(method, route.replace("ID", at), body, headers, **query)
        document = None
        if response.headers.get_content_type() == "application/json" and response.body:
            lines = response.body.splitlines()
            document = json.loads(lines[0]) if len(lines) == 1 else list(map(json.loads, lines))
        self.responses.append((f"{method} {route}", (at, query, body), response.status, document))
        return document


class Differential(DockerTest):
    JOIN = False
    maxDiff = None

    def test_shapes_tell_missing_fields_and_other_types(self):
        theirs = {"A": {"B": 1}, "C": [{"D": ""}], "E": None, "F": None, "Labels": {"x": ""}}
        ours = {"C": [{"D": 0}], "E": [], "G": 1, "Labels": {"y": ""}}
        self.assertEqual(differences(theirs, ours), {"A", "C.D", "F"})

    def test_every_difference_is_in_the_reference(self):
        dockerd = Dockerd()
        self.addCleanup(dockerd.stop)
        dockerd.wait()
        image = (self.files / "busybox.tar").read_bytes()
        self.lab.shoal("h1", "rmi", "busybox")
        theirs = Recorder(dockerd.api, ADDRESS, image)
        ours = Recorder(Api(self.sockets["h1"], dockerd.api.version),
                        self.lab.env("h1")["ADDRESS"], image)
        for recorder in (theirs, ours):
            docker_requests.send_all(recorder)

        found = {}
        for (route, request, *expected), (*_, status, document) in zip(
                theirs.responses, ours.responses, strict=True):
            if status != expected[0]:
                detail = f"{request!s:.150}: {expected[1]!s:.150} / {document!s:.150}"
                found[route, f"{expected[0]}/{status}"] = detail
            else:
                found.update({(route, path): "" for path in differences(expected[1], document)})
        print(f"{len(ours.responses)} requests, {len(found)} differences")

        def matching(patterns):
            return {(route, path) for route, path in found for pattern in patterns
                    if route == pattern[0] and fnmatch.fnmatchcase(path, pattern[1])}

        listed = listed_differences()
        unlisted = sorted(found.keys() - set().union(*map(matching, listed)))
        self.assertEqual("".join(f"{route}: {path} {found[route, path]}\n"
                                 for route, path in unlisted), "")
        self.assertEqual([patterns for patterns in listed if not matching(patterns)], [])


if __name__ == "__main__":
    main()
