"""The hosts of the default lab, and bare namespaces on them."""

import contextlib
import json
import os
import re

from measure import LAB, REPO, Place, run


def host(number, *command, **options):
    return run(LAB, "exec", f"h{number}", "--", *command, **options)


def endpoint(number, name, network="shop"):
    """A namespace on a lab host, attached; its place, with the IPv4 address it was given."""
    host(number, "ip", "netns", "add", name)
    made = json.loads(
        host(
            number,
            "shoal",
            "attach",
            network,
            "--netns",
            f"/run/netns/{name}",
            "--name",
            name,
            "--json",
        )
    )
    address = next(a for a in made["Addresses"] if ":" not in a).split("/")[0]
    return Place([LAB, "exec", f"h{number}", "--", "nsenter", f"--net=/run/netns/{name}"], address)


def endpoint_pair(network: str) -> list[Place]:
    """Attaches a namespace on h1 and one on h2. Their places are quick to enter, and do not depend
    on SHOAL_LAB, but have none of their hosts' mounts."""
    places = []
    for number in (1, 2):
        name = f"{network}{number}"
        address = endpoint(number, name, network).address
        root = f"/proc/{read_env(number)['PID']}/root"
        places.append(Place(["nsenter", f"--net={root}/run/netns/{name}"], address))
    return places


def host_place(number: int) -> Place:
    environment = read_env(number)
    return Place(["nsenter", f"--net={environment['NETNS']}"], environment["ADDRESS"])


@contextlib.contextmanager
def lab(hosts, *flags):
    run(LAB, "down", check=False)
    try:
        run(LAB, "up", hosts, *flags)
        if not flags:
            host(1, "shoal", "network", "create", "-d", "overlay", "--attachable", "shop")
        yield
    finally:
        run(LAB, "down", check=False)


def entry(number):
    """As `lab exec`, without the time that takes."""
    environment = read_env(number)
    return [
        "nsenter",
        f"--mount=/proc/{environment['PID']}/ns/mnt",
        f"--net={environment['NETNS']}",
    ]


def read_env(number):
    return dict(re.findall(r"^(\w+)=(.*)$", run(LAB, "env", f"h{number}"), re.M))


def shoal_binary():
    for candidate in (
        os.environ.get("SHOAL_BIN_DIR", ""),
        REPO / "build/release/bin",
        REPO / "build/dev/bin",
    ):
        if candidate and os.access(os.path.join(candidate, "shoal"), os.X_OK):
            return os.path.join(candidate, "shoal")
    raise SystemExit("no shoal binary: build first")
