"""Three managers that run the manual's PostgreSQL stack: the server on h3, the writer on h2."""
import os
import signal
import tempfile
from pathlib import Path

import postgres
from containers import ContainerdTest
from docker_api import DOCKER
from lab import Lab, Refused, run, wait_until

SERVICE = "shop_db"
RECOVERY_SECONDS = 120  # an election, a restart delay, crash recovery and a health check
DISK = "192m"  # h3's state and volumes need about 60 MB
NEW_ROWS = 11  # A connection stores ten rows, so these need a new one.


class PostgresCluster(ContainerdTest):
    """Every test must leave all daemons running as managers, and the server running."""
    HOSTS = 3
    MANAGERS = 3

    @classmethod
    def setUpClass(cls):
        cls.create_small_disk()
        super().setUpClass()
        cls.lab.environment.update(PATH=f"{DOCKER.parent}:{os.environ['PATH']}",
                                   DOCKER_CONFIG=str(cls.files / "docker"))
        cls.witness = postgres.Witness(cls.files / "witness", "h2")
        archive = postgres.save_image(cls.files)
        for host in cls.hosts:
            cls.lab.shoal(host, "load", "-i", archive)
        (cls.files / "password").write_text(postgres.PASSWORD)
        cls.lab.shoal("h1", "secret", "create", "db-password", cls.files / "password")
        # No constraint holds the server on h3. The idle h1 is the scheduler's natural choice.
        cls.set_availability("pause", "h1", "h2")
        (cls.files / "shop.yml").write_text(cls.stack())
        cls.lab.shoal("h1", "stack", "deploy", "--resolve-image", "never", "-c",
                      cls.files / "shop.yml", "-c", cls.witness.stack, "shop")
        wait_until(lambda: cls.servers("h3"), "the server starts", RECOVERY_SECONDS)
        cls.set_availability("active", "h1", "h2")
        wait_until(cls.witness.acknowledged, "the writer stores a row", RECOVERY_SECONDS)
        cls.address = cls.address_of(cls.servers("h3")[0])
        cls.intact = True

    @classmethod
    def create_small_disk(cls):
        """Puts h3's state and volumes on a file system that a test can fill."""
        cls.disk = Path(tempfile.mkdtemp(prefix="shoal-disk-", dir="/var/lib"))
        cls.addClassCleanup(cls.disk.rmdir)
        run("mount", "-t", "tmpfs", "-o", f"size={DISK},mode=755", "shoal-disk", cls.disk)
        cls.addClassCleanup(run, "umount", "-l", cls.disk)
        host = Path("/var/lib/shoal-lab", Lab().name, "h3")
        host.mkdir(parents=True)
        for name in ("state", "containers"):
            (cls.disk / name).mkdir()
            (host / name).symlink_to(cls.disk / name)

    @classmethod
    def stack(cls, stable="true"):
        """A server keeps its address only with shoal.stable=true."""
        return postgres.stack_of_the_manual().replace(
            "  db:\n", f'  db:\n    deploy: {{labels: {{shoal.stable: "{stable}"}}}}\n', 1)

    def setUp(self):
        """Replaces the cluster after a failed test, so that the next one does not fail too."""
        if not self.intact:
            self.doClassCleanups()
            self.setUpClass()
        type(self).intact = False
        super().setUp()

    def run(self, result=None):
        problems = len(result.failures) + len(result.errors)
        done = super().run(result)
        type(self).intact = len(result.failures) + len(result.errors) == problems
        if not self.intact:
            print(self.lab.shoal("h1", "service", "ps", "--no-trunc", SERVICE, check=False).stdout,
                  *self.witness.errors()[-5:], sep="\n", flush=True)
        return done

    @classmethod
    def set_availability(cls, availability, *hosts):
        for host in hosts:
            cls.lab.shoal("h1", "node", "update", "--availability", availability, host)

    @classmethod
    def servers(cls, host):
        """Returns the `inspect` output of the host's running server containers."""
        ids = cls.lab.shoal(host, "ps", "-q", "--filter", f"name={SERVICE}").stdout.split()
        return cls.lab.json(host, "inspect", *ids) if ids else []

    @staticmethod
    def address_of(container):
        network, = container["NetworkSettings"]["Networks"].values()
        return network["IPAddress"]

    def nodes(self, column):
        listed = self.lab.shoal("h1", "node", "ls", "--format", f"{{{{.Hostname}}}} {column}")
        return sorted(line.strip() for line in listed.stdout.splitlines())

    def tasks(self, column):
        """Returns that column of `service ps`, for the history too."""
        return self.lab.shoal("h1", "service", "ps", "--no-trunc", "--format", column,
                              SERVICE).stdout.splitlines()

    def server_pid(self):
        server, = self.servers("h3")
        return server["State"]["Pid"]

    def crash_server(self):
        os.kill(self.server_pid(), signal.SIGKILL)

    def wait(self, condition, what):
        """Like wait_until(), but fails as soon as a server reports a violation."""
        return wait_until(lambda: self.witness.check() or condition(), what, RECOVERY_SECONDS)

    def wait_for_start(self, earlier):
        """Waits for a server after the `earlier` starts, and returns how it found the data."""
        return self.wait(lambda: self.witness.starts()[len(earlier):], "a new server starts")[0]

    def wait_for_cluster(self):
        def is_whole():
            members = self.lab.json("h1", "raft", "status", "--json")["Members"]
            voters = sorted(each["Hostname"] for each in members
                            if each["Voter"] and each["Answers"] and not each["Error"])
            nodes = self.nodes("{{.Status}}")
            if voters != self.hosts or nodes != [f"{host} Ready" for host in self.hosts]:
                raise Refused(f"{nodes} {members}")
            return self.lab.json("h3", "status", "--json")["Membership"] == "active"
        self.wait(is_whole, "all three hosts are ready managers")

    def assert_no_row_is_lost(self, host):
        """Returns the server's container, after it has accepted a new connection and new rows."""
        def stored():
            wanted = len(self.witness.acknowledged()) + NEW_ROWS
            self.wait(lambda: len(self.witness.acknowledged()) >= wanted, "new rows are accepted")
            acknowledged = set(self.witness.acknowledged())
            for server in self.servers(host):
                rows = self.lab.shoal(host, "exec", server["Id"], "psql", "-h", "/tmp", "-Atc",
                                      "select id from receipts").stdout.split()
                return server, acknowledged - set(rows)
            return None
        server, lost = self.wait(stored, f"the server on {host} lists its rows")
        self.assertEqual(len(lost), 0, f"acknowledged rows are lost, such as {sorted(lost)[:3]}")
        self.witness.check()
        return server

    def assert_safe(self):
        """No row is lost, one server runs at a time, and the slot has its node and its address."""
        self.wait_for_cluster()
        self.assertEqual(self.address_of(self.assert_no_row_is_lost("h3")), self.address)
        self.assertLessEqual(set(self.tasks("{{.Node}}")), {"h3", ""})
