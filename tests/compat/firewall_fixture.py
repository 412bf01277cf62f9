"""The fixture of a host with a port that an upgrade has kept open. side_fixtures.py records it."""
import releases  # noqa: F401 (puts tests/cluster on the module path)
from advice import remedy
from fixture import FixtureLab
from part import WITH_BUSYBOX, wait_for
from scenario import NO_PARTS, Scenario


class FirewallFixture(FixtureLab):
    """The input rules of h2 refuse two ports, and its file `firewall` keeps the first one open."""
    FOLDER, LAB_NAME = "firewall", "compatfilter"
    KEPT_PORT, CLOSED_PORT = 8081, 8082

    def prepare(self, version):
        self.scenario = Scenario(self, NO_PARTS)

    def load_rules(self):
        self.lab.on("h2", "nft", "table inet host { chain input { type filter hook input priority "
                    f"0; tcp dport {{ {self.KEPT_PORT}, {self.CLOSED_PORT} }} drop; }}; }}")

    def publish(self, port):
        self.scenario.shoal("h2", f"run -d --name on-{port} --restart always -p {port}:80 "
                                  f"{WITH_BUSYBOX} tiny:1 httpd -f -h /etc")
        wait_for(lambda: self.reaches("h2", port), True, f"h2 itself reaches port {port}")

    def reaches(self, client, port):
        url = f"http://{self.scenario.addresses['h2']}:{port}/hostname"
        return self.lab.on(client, "curl", "-sf", "--noproxy", "*", "-m", "2", url,
                           check=False).returncode == 0

    def expect_kept_port(self):
        remedy(self.lab, "h2", "port-kept-open")
        wait_for(lambda: self.reaches("h1", self.KEPT_PORT), True, "the kept port is open")

    def save(self, release):
        self.init()
        self.join()
        self.scenario.import_image(["h2"])
        self.publish(self.KEPT_PORT)
        # Without the file, the daemon takes its next start for the upgrade from 0.6.0.
        self.lab("stop", "h2")
        (self.root / "h2/state/firewall").unlink()
        self.load_rules()
        self.lab("start", "h2")
        self.expect_kept_port()
        self.save_files(release, {})
