"""The fixture of a forced cluster that still waits for a node. side_fixtures.py records it."""
import re

import releases  # noqa: F401 (puts tests/cluster on the module path)
from advice import warnings
from fixture import FixtureLab
from lab import wait_until
from part import WITH_BUSYBOX, wait_for
from scenario import NO_PARTS, Scenario, address


class RecoveryFixture(FixtureLab):
    """The cluster was forced while h3 was down. h2 has reported to it, and runs the stable `db`.

    An operator has released the endpoint of h3 by force.
    """
    FOLDER, LAB_NAME = "recovery", "compatforced"
    hosts = ["h1", "h2", "h3"]

    def prepare(self, version):
        self.scenario = Scenario(self, NO_PARTS)

    def starts(self):
        """Returns the number of tasks that have run with the volume on h2."""
        file = self.root / "h2/containers/volumes/rows/_data/starts"
        return len(file.read_text().split()) if file.exists() else 0

    def expect_wait_for_h3(self):
        def awaited():
            cause = warnings(self.lab, "h1").get("recovery-waiting", {}).get("Cause", "")
            return re.findall(r"\bh\d\b", cause)
        wait_for(awaited, ["h3"], "the leader waits only for h3")

    def save(self, release):
        scenario, shoal = self.scenario, self.scenario.shoal
        self.init()
        shoal("h1", "update --dispatcher-heartbeat 2s")
        token = shoal("h1", "join-token worker -q").strip()
        for host in ("h2", "h3"):
            shoal(host, f"join --token {token} {scenario.addresses['h1']}:2377")
        shoal("h1", "network create -d overlay --attachable --subnet 10.20.0.0/24 plain")
        for host, end in scenario.ends.items():
            scenario.attach(end, "plain", f"--ip {address('plain', host)}")
        scenario.import_image(["h2"])
        shoal("h1", "service create -q --no-resolve-image --name db -l shoal.stable=true "
                    "--constraint node.hostname==h2 --mount source=rows,target=/www "
                    f"--restart-delay 100ms --update-monitor 100ms {WITH_BUSYBOX} tiny:1 sh -c",
              "echo started >>/www/starts; exec httpd -f -h /www")
        self.lab("kill", "h3")
        shoal("h1", "init --force-new-cluster")
        self.expect_wait_for_h3()
        wait_until(lambda: self.lab.shoal("h1", *"network disconnect -f plain end-h3".split()),
                   "h3 is down, and its endpoint is released", 90)
        self.save_files(release, {query: scenario.ask(query) for query in (
            "h1 service inspect db", "h1 network inspect plain")})
