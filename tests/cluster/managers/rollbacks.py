"""Restarts a manager of a lab from an older copy of its files."""
from pathlib import Path

from lab import run, wait_until


def copy_files(lab, host):
    """Returns a function that restarts the manager from its files as they are now."""
    state = Path(lab.env(host)["STATE_DIR"], "manager")
    copy = state.parent.with_name(state.parent.name + "-older-manager")
    lab("stop", host)
    run("cp", "-a", state, copy)
    lab("start", host)

    def roll_back():
        lab("stop", host)
        run("rm", "-r", state)
        run("mv", copy, state)
        lab("start", host)
    return roll_back


def warning_codes(lab, host):
    return [warning["Code"] for warning in lab.json(host, "status", "--json")["Health"]]


def wait_until_level(lab, host, voters):
    """Waits until all managers vote and have applied the same entries. Returns the leader."""
    def level():
        status = lab.json(host, "raft", "status", "--json")
        members = status["Members"]
        return (status["Voters"] == voters and not status["Missing"]
                and all(member["Heard"] and not member["Error"] for member in members)
                and len({member.get("AppliedIndex") for member in members}) == 1
                and status["LeaderID"] and status["Leader"])
    return wait_until(level, f"{voters} managers have applied the same entries")


def create_network(lab, host, name):
    # A retry finds the network if an earlier attempt's outcome was unknown.
    wait_until(lambda: lab.shoal(host, "network", "create", "-d", "overlay", name,
                                 check=False).returncode in (0, 4), f"{name} is created")
