"""Checks the cluster version that `shoal status` shows on a manager that runs this build."""
from releases import BIN, PREVIOUS, version_of
from part import wait_for


def expect_cluster_version(lab, manager, waits_for=()):
    """The nodes in `waits_for` have not reported this build's version, and so hold it back."""
    def shown():
        status = lab.on(manager, BIN / "shoal", "status", check=False).stdout
        return [" ".join(line.split()) for line in status.splitlines()
                if line.strip().startswith("Cluster version:")]
    current = ".".join(map(str, version_of(BIN)))
    held = f"{PREVIOUS} ({current} waits for {', '.join(sorted(waits_for))})"
    wait_for(shown, [f"Cluster version: {held if waits_for else current}"],
             f"{manager} shows the cluster version")
