"""The fixture of a cluster whose manager has autolock. side_fixtures.py records it."""
import releases  # noqa: F401 (puts tests/cluster on the module path)
from fixture import FixtureLab
from part import HTTPD, WITH_BUSYBOX, wait_for
from scenario import NO_PARTS, SECRET, Scenario, address


class LockedFixture(FixtureLab):
    """Each host has a container with a restart policy on an overlay, and h2 runs a service.

    The file unlock-key opens the manager's state and cluster.backup. It protects nothing.
    """
    FOLDER, LAB_NAME = "locked", "compatlocked"

    def prepare(self, version):
        self.scenario = Scenario(self, NO_PARTS)

    def check_traffic(self):
        def fetch(host, url):
            return self.scenario.ends[host].run("curl", "-sSf", "--noproxy", "*", "-m", "2", url)
        wait_for(lambda: fetch("h1", "vault/word").stdout, SECRET, "the task has its secret")
        for end, peer in self.scenario.ring():
            wait_for(lambda: fetch(end.host, f"box-{peer}/hostname").stdout, f"on-{peer}\n",
                     f"the container on {peer} answers")

    def save(self, release):
        scenario, shoal = self.scenario, self.scenario.shoal
        self.init()
        self.join()
        shoal("h1", "update --autolock=true")
        scenario.import_image(self.hosts)
        (scenario.directory / "word").write_text(SECRET)
        shoal("h1", "secret create word", scenario.directory / "word")
        shoal("h1", "network create -d overlay --attachable --subnet 10.20.0.0/24 plain")
        shoal("h1", "service create -q --no-resolve-image --name vault --network plain "
                    "--secret source=word,target=/www/word --constraint node.hostname==h2 "
                    f"--restart-delay 100ms --update-monitor 100ms {WITH_BUSYBOX} {HTTPD}")
        for host, end in scenario.ends.items():
            scenario.attach(end, "plain", f"--ip {address('plain', host)}")
            shoal(host, f"run -d --name box-{host} --hostname on-{host} --network plain "
                        f"--restart always {WITH_BUSYBOX} tiny:1 httpd -f -h /etc")
        self.check_traffic()
        (release / "unlock-key").write_text(shoal("h1", "unlock-key -q"))
        shoal("h1", "backup", release / "cluster.backup")
        self.save_files(release, {query: scenario.ask(query) for query in (
            "h1 service inspect vault", "h1 secret inspect word", "h1 network inspect plain",
            "h1 unlock-key -q")})
