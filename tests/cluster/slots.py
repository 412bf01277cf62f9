"""A stand-in for a database: one replica with a local volume that is slow to shut down. It records
in a shared file when it opens and closes its data."""
import re
import shlex
import tempfile
from pathlib import Path

from docker_api import DockerTest
from lab import wait_until

SERVER = ('trap "sleep $LINGER; echo $NODE-closes >>/shared/journal; exit" TERM; '
          "echo $NODE-opens >>/shared/journal; sleep 999 & wait")
CODES = ("slot-waiting", "volume-left-behind")


class SlotsTest(DockerTest):
    HOSTS = 2

    def shoal(self, *arguments):
        return self.lab.shoal("h1", *arguments).stdout

    def availability(self, node, value):
        self.shoal("node", "update", "--availability", value, node)
        if value != "active":
            self.addCleanup(self.lab.shoal, "h1", "node", "update", "--availability", "active",
                            node, check=False)

    def database(self, *flags, linger=2):
        """Starts the service db on h2, and returns its task's address."""
        for host in self.hosts:  # The slot would return to the data of an earlier test.
            if "data" in self.volumes(host):
                wait_until(lambda: self.lab.shoal(host, "volume", "rm", "data"), "data is removed")
        self.shared = Path(tempfile.mkdtemp(dir=self.files))
        self.shoal("network", "create", "-d", "overlay", "--attachable", "back")
        self.addCleanup(wait_until, lambda: self.shoal("network", "rm", "back"), "back is removed")
        self.availability("h1", "pause")
        self.shoal("service", "create", "-d", "--no-resolve-image", "--name", "db", "--network",
                   "back", "--restart-delay", "0s", "--update-monitor", "300ms",
                   "--stop-grace-period", "30s", "-e", "NODE={{.Node.Hostname}}",
                   "-e", f"LINGER={linger}", "--mount", "type=volume,src=data,dst=/data",
                   "--mount", f"type=bind,src={self.shared},dst=/shared", *flags,
                   "busybox", "sh", "-c", SERVER)
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "db", check=False)
        self.wait_for_journal("h2-opens")
        self.availability("h1", "active")
        return self.address()

    def volumes(self, host):
        return self.lab.shoal(host, "volume", "ls", "-q").stdout.split()

    def prune(self, flag=""):
        """Runs `volume prune` on h2, and confirms its question."""
        return self.lab.on("h2", "sh", "-c", f"echo y | shoal volume prune {flag}", check=False)

    def idle_database(self, source="data"):
        """Creates the stable service db without a running task, or scales it to zero."""
        if "db" not in self.shoal("service", "ls", "--format", "{{.Name}}").split():
            self.shoal("service", "create", "-d", "--no-resolve-image", "--name", "db",
                       "--replicas", "0", "--label", "shoal.stable=true",
                       "--stop-grace-period", "1s", "--mount", f"src={source},dst=/data",
                       "busybox", "sleep", "999")
        self.shoal("service", "scale", "-d", "db=0")
        wait_until(lambda: not self.lab.shoal("h2", "ps", "-aq").stdout, "h2 has no container")

    def journal(self):
        path = self.shared / "journal"
        return " ".join(path.read_text().split()) if path.exists() else ""

    def wait_for_journal(self, expected):
        wait_until(lambda: len(self.journal().split()) >= len(expected.split()), expected,
                   deadline=60)
        self.assertEqual(self.journal(), expected)

    def address(self):
        def look():
            tasks = self.api("GET", "/tasks",
                             filters={"service": ["db"], "desired-state": ["running"]})
            return [task["NetworksAttachments"][0]["Addresses"][0].split("/")[0]
                    for task in tasks if task["Status"]["State"] == "running"]
        return wait_until(look, "db runs")[0]

    def reachable_address(self):
        """Returns the task's address, once a container on h1 reaches it."""
        address = self.address()
        wait_until(lambda: self.shoal("run", "--rm", "--network", "back", "busybox",
                                      "ping", "-c", "1", "-W", "1", address), "db answers")
        return address

    def error(self):
        """Returns the current task's ERROR column, which both clients must show."""
        command = ("service", "ps", "--no-trunc", "--filter", "desired-state=running",
                   "--format", "{{.Error}}", "db")

        def look():
            ours = self.shoal(*command).strip()
            return [ours] if self.docker(*command).stdout.strip().strip('"') == ours else None
        return wait_until(look, "both clients show the same error")[0]

    def warnings(self):
        return {warning["Code"]: warning["Remedy"]
                for warning in self.lab.json("h1", "status", "--json")["Health"]}

    def warning(self, code):
        """Waits for the warning, and returns its remedy."""
        return wait_until(lambda: self.warnings().get(code), f"the leader warns of {code}")

    def wait_for_no_warning(self):
        wait_until(lambda: self.warnings().keys().isdisjoint(CODES), "the warning has cleared")

    def follow(self, message):
        """Runs the command that a message names."""
        self.lab.on("h1", *shlex.split(re.search("`(.*)`", message).group(1)))
