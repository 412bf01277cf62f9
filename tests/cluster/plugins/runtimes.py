"""A lab with Podman on h2, dockerd on h3 and a Shoal service on h1, on one encrypted overlay."""
import sys

import containers
import dockerd
import lab
import podman
from containers import ContainerdTest, root_file_system
from lab import wait_until

NETWORK = "mixed"
PAGE = "the page\n"
SERVE = ("httpd", "-f", "-h", "/www")
# Starts the web server, and an echo server on port 7.
SERVE_AND_ECHO = ("sh", "-c", "nc -ll -p 7 -e cat & exec httpd -f -h /www")


def main():
    absent = podman.missing() or dockerd.missing()
    if absent:
        print(f"SKIPPED: {absent}", file=sys.stderr)
        sys.exit(lab.SKIPPED)
    containers.main()


class RuntimesTest(ContainerdTest):
    """The service is `web`, Podman's container is `pod`, and dockerd's is `dock`."""
    HOSTS = 3

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "root.tar")
        cls.lab.shoal("h1", "import", cls.files / "root.tar", "box")
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--opt",
                      "encrypted", NETWORK)
        cls.lab.shoal("h1", "service", "create", "--name", "web", "--network", NETWORK,
                      "--constraint", "node.hostname==h1", "box", *SERVE_AND_ECHO)
        cls.podman = podman.Podman(cls.lab, "h2")
        cls.addClassCleanup(cls.podman.close)
        cls.podman.add_network(NETWORK)
        cls.docker = dockerd.LabDockerd(cls.lab, "h3", live_restore=True)
        cls.addClassCleanup(cls.docker.close)
        cls.docker("network", "create", "-d", "shoal", "--ipam-driver", "shoal", NETWORK)
        cls.runtimes = {"pod": cls.podman, "dock": cls.docker}
        for name, runtime in cls.runtimes.items():
            runtime("run", "-d", "--name", name, "--network", NETWORK, "box", *SERVE_AND_ECHO)
        cls.task = cls.lab.shoal("h1", "ps", "-q").stdout.strip()

    def inside(self, name, *command, check=True):
        if name == "web":
            return self.lab.shoal("h1", "exec", self.task, *command, check=check)
        return self.runtimes[name]("exec", name, *command, check=check)

    def fetch(self, name, target):
        return self.inside(name, "timeout", "5", "wget", "-qO-", f"http://{target}/").stdout

    def wait_until_all_reach_each_other(self):
        for name in ("web", "pod", "dock"):
            for target in ("web", "pod", "dock"):
                wait_until(lambda: self.fetch(name, target) == PAGE, f"{name} reaches {target}")
