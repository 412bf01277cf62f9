"""The base of the tests whose two hosts are root file systems in namespaces, without systemd."""
import shutil
import sys

from debian_root import SOURCE, run
from installed import (ADDRESSES, CLIENT_ADDRESS, HOSTS, SETTLE_SECONDS, InstalledTest, add_image,
                       make_package, report)
from sandbox import Sandbox

sys.path.insert(0, str(SOURCE / "tests/vm"))

from cluster import Cluster  # noqa: E402
from machines import Machines  # noqa: E402


class SandboxesTest(InstalledTest):
    """A subclass implements system(), which returns a DebianRoot."""

    def setUp(self):
        # deploy/vm provides the fabric and a directory, and removes both even after a SIGKILL.
        lab = Machines()
        lab.guard()
        self.addCleanup(lab.down)
        cluster = Cluster(lab.name)
        self.directory, self.fabric = cluster.root, cluster.fabric
        self.directory.mkdir(parents=True)
        self.fabric.make()
        run(*self.fabric.inside("ip", "address", "add", CLIENT_ADDRESS, "dev", "fabric"))
        self.deb = make_package(self.directory / "package")
        debian = self.system()
        root = self.directory / "h1"
        debian.unpack(root)
        debian.add_repository(root, self.deb)
        shutil.copy(self.deb, root / "srv")
        add_image(root)
        (root / "etc/resolv.conf").write_text("# There is no name server on the fabric.\n")
        run("cp", "-a", root, self.directory / "h2", timeout=SETTLE_SECONDS)
        self.hosts = {host: self.make_host(host) for host in HOSTS}

    def make_host(self, host):
        sandbox = Sandbox(self.directory / host, host, own_network=True)
        self.addCleanup(sandbox.close)
        run(*self.fabric.inside("ip", "link", "add", host, "master", "fabric", "up", "type", "veth",
                                "peer", "eth0", "netns", sandbox.pid))
        for words in ("link set lo up", "link set eth0 up",
                      f"address add {ADDRESSES[host]}/24 dev eth0"):
            run("nsenter", "--net", f"--target={sandbox.pid}", "ip", *words.split())
        return sandbox

    def on(self, host, *command, check=True, timeout=SETTLE_SECONDS):
        return self.hosts[host].run(*command, check=check, timeout=timeout)

    def run_steps(self, *steps):
        try:
            for step in steps:
                report(step.__name__)
                step()
        except Exception:
            for host in HOSTS:
                logs = self.on(host, "tail", "-n", "30", "/var/log/containerd.log",
                               "/var/log/shoald.log", check=False)
                report(f"logs of {host}:\n{logs.stdout}")
            raise
