"""What the tests of certificates and of the root CA share."""
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from clocks import Clocks
from demotion_test import CLIENT, field
from lab import ClusterTest, Lab, run, wait_until
from strangers_test import PYTHON

DATE = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ"
PEM = re.compile(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----\n", re.S)


class Pki:
    """A mixin for ClusterTest."""

    def state(self, host):
        return Path(self.lab.env(host)["STATE_DIR"])

    def port(self, host):
        return f"{self.lab.env(host)['ADDRESS']}:2377"

    def certificate(self, host):
        return (self.state(host) / "node.crt").read_text()

    def keep_identity(self, host):
        """Returns a directory with a copy of the host's certificate, key and roots."""
        kept = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("root.crt", "node.crt", "node.key"):
            shutil.copy(self.state(host) / name, kept)
        return kept

    def warnings(self, host):
        """Maps the codes of the host's warnings to their texts."""
        return {each["Code"]: f"{each['Cause']}: {each['Remedy']}"
                for each in self.lab.json(host, "status", "--json")["Health"]}

    def warning(self, host, code):
        return wait_until(lambda: self.warnings(host).get(code), f"{host} warns of {code}")

    def statuses(self, manager="h1"):
        rows = self.lab.json(manager, "node", "ls", "--json")
        return {row["Hostname"]: row["Status"] for row in rows}

    def wait_until_well(self, *hosts):
        for host in hosts or self.hosts:
            def well(host=host):
                status = self.lab.json(host, "status", "--json")
                return status["Membership"] == "active" and not status["Health"]
            wait_until(well, f"{host} has a session and no warning", deadline=60)

    def join(self, host, manager="h1", role="worker", check=True):
        token = self.lab.shoal(manager, "join-token", role, "-q").stdout.strip()
        return self.lab.shoal(host, "join", "--token", token, self.port(manager), check=check)

    def unlock(self, host, key):
        self.lab.on(host, "sh", "-c", f"echo '{key}' | shoal unlock")

    def open_call(self, manager, identity, method):
        """Starts a call on the manager's cluster port, with the files in `identity`."""
        command = self.lab.command(manager, PYTHON, "-B", CLIENT, self.port(manager), identity,
                                   method)
        client = self.enterContext(subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
            text=True, bufsize=1, env=self.lab.environment))
        self.addCleanup(client.kill)
        return client

    def call(self, manager, identity, method, request=b""):
        """Returns the status and the response of one call."""
        said = self.open_call(manager, identity, method).communicate(request.hex() + "\n")[0]
        *responses, status = said.split()
        return status, bytes.fromhex("".join(responses))


def recovery_request(identity):
    """Returns the first RecoverCertificateRequest for the certificate in `identity`."""
    csr = run("openssl", "req", "-new", "-key", identity / "node.key", "-subj", "/CN=x").stdout
    return field(1, (identity / "node.crt").read_bytes()) + field(2, csr.encode())


class ClockTest(Pki, ClusterTest):
    """A cluster whose daemons have clocks of their own."""

    @classmethod
    def setUpClass(cls):
        unittest.TestCase.setUpClass()
        cls.lab = Lab()
        cls.hosts = [f"h{i}" for i in range(1, cls.HOSTS + 1)]
        cls.clocks = Clocks(cls.lab, cls.hosts)
        cls.addClassCleanup(cls.clocks.close)
        cls.addClassCleanup(cls.lab.down)
        cls.lab.up(cls.HOSTS, cls.MANAGERS, cls.JOIN)
