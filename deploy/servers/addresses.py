"""Predicts the address that a host will advertise, before Shoal is installed there."""
from __future__ import annotations

import contextlib
import json
import re
from ipaddress import ip_address

from .host import Host
from .messages import Failure


def is_usable(address: str) -> bool:
    try:
        parsed = ip_address(address)
    except ValueError:  # sshd reports UNKNOWN for a connection that is not TCP.
        return False
    return not parsed.is_loopback and not parsed.is_link_local


def candidates(host: Host, interface: str) -> list[str]:
    """Like shoald, it prefers IPv4. Without an interface, all interfaces count."""
    found = [each["local"] for link in json.loads(host.facts["addresses"] or "[]")
             if interface in ("", link["ifname"])
             for each in link["addr_info"] if is_usable(each["local"])]
    return [address for address in found if ":" not in address] or found


def advertised(host: Host, interface: str) -> list[str]:
    """The list is empty if the address is unknown."""
    if not interface:
        return [host.address] if is_usable(host.address) else candidates(host, "")
    # The value goes to --advertise-addr, which also takes a port, an address or a DNS name.
    name = re.sub(r":\d+$", "", interface)
    for text in (interface, name.strip("[]")):
        with contextlib.suppress(ValueError):
            return [str(ip_address(text))]
    names = host.facts["interfaces"].split()
    if name.partition(":")[0] not in names:
        if re.search(r"\.[A-Za-z][^.]*$", name):
            return []
        raise Failure(f'{host.name} has no interface "{name}": give --interface one of '
                      + ", ".join(each for each in names if each != "lo"))
    found = candidates(host, name)
    if host.facts["addresses"] and name in names and len(found) != 1:
        raise Failure(f"{name} on {host.name} needs exactly one address that other hosts can "
                      f"reach, but has {', '.join(found) or 'none'}: choose another --interface")
    return found
