"""Reads a host's warnings, and follows printed advice literally."""
import re

from lab import wait_until


def warnings(lab, host):
    health = lab.json(host, "status", "--json").get("Health") or []
    return {each["Code"]: each for each in health}


def remedy(lab, host, code):
    """Waits for the warning `code`, and returns its remedy."""
    return wait_until(lambda: warnings(lab, host).get(code), f"{host} warns of {code}")["Remedy"]


def follow(lab, host, advice, check=True):
    """Runs the one command that `advice` has in backticks."""
    (command,) = re.findall(r"`([^`]+)`", advice)
    return lab.on(host, "sh", "-c", command, check=check)
