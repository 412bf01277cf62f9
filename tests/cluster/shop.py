"""Services made of the shop's image (deploy/shop), and a client outside who asks them."""
from containers import ContainerdTest
from lab import SOURCE, run, wait_until

# Answers with the client's address and who was asked.
WHO = r"""
mkdir -p /srv/cgi-bin
cat >/srv/cgi-bin/index.cgi <<'END'
#!/bin/sh
printf 'Content-Type: text/plain\r\n\r\n%s %s' "$REMOTE_ADDR" "$(hostname)"
END
chmod 755 /srv/cgi-bin/index.cgi
exec httpd -f -p '[::]:80' -h /srv
"""


def briefly_monitored(flags):
    """`service create` and `update` watch new tasks for 5 s, unless the flags name another time."""
    return flags if "--update-monitor" in flags else ("--update-monitor", "2s", *flags)


class ShopTest(ContainerdTest):
    HOSTS = 3

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        image = cls.files / "shop.tar"
        run(SOURCE / "deploy/shop/image", image)
        for host in cls.hosts:
            cls.lab.shoal(host, "import", "-c", 'ENTRYPOINT ["/shop/run"]', image, "shop")
        cls.fabric = cls.lab.env("h1")["NETNS"].removesuffix("h1") + "fabric"
        # A client outside the cluster: where the hosts' frames pass.
        cls.addresses = {host: cls.lab.env(host)["ADDRESS"] for host in cls.hosts}
        cls.client = cls.addresses["h1"].rsplit(".", 1)[0] + ".250"
        cls.outside("ip", "address", "add", f"{cls.client}/24", "dev", "fabric")

    @classmethod
    def outside(cls, *command, check=True):
        return run("nsenter", f"--net={cls.fabric}", *command, check=check)

    def setUp(self):
        # What the test before cut off or killed is back, but maybe not for the managers yet.
        wait_until(lambda: self.lab.shoal("h1", "node", "ls", "--format", "{{.Status}}").stdout
                   .split() == ["Ready"] * self.HOSTS, "all nodes are ready")

    def service(self, name, *flags, host="h1", command=()):
        """Makes a service that this test takes away again."""
        self.lab.shoal(host, "service", "create", "--name", name, *briefly_monitored(flags),
                       "shop", *command)
        self.addCleanup(self.lab.shoal, host, "service", "rm", name)

    def who(self, name, *flags):
        """A service that says by whom it was asked, and which task on which node answers."""
        self.lab.shoal("h1", "service", "create", "--name", name, "--entrypoint", "sh",
                       "--hostname", "{{.Node.Hostname}}-{{.Task.Slot}}",
                       *briefly_monitored(flags), "shop", "-c", WHO)
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", name, check=False)

    def asked(self, host, client=None):
        """The client's address, and the task that answers, for that service."""
        client, task = self.fetch(host, client=client).split()
        return client.removeprefix("[::ffff:").rstrip("]"), task

    def tasks(self, name):
        """State and node of each task that is to run."""
        rows = self.lab.shoal("h1", "service", "ps", name, "--filter", "desired-state=running",
                              "--format", "{{.CurrentState}} {{.Node}}").stdout
        return [(row.split()[0], row.split()[-1]) for row in rows.splitlines()]

    def running(self, name):
        return sorted(node for state, node in self.tasks(name) if state == "Running")

    def fetch(self, host, port=8080, path="/", client=None):
        return self.outside("curl", "-sS", "--fail", "--max-time", "10",
                            "--interface", client or self.client,
                            f"http://{self.addresses[host]}:{port}{path}").stdout
