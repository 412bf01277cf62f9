"""Debian's Podman with its CNI backend, or Podman 5 with netavark, on a host of the lab.

Podman runs in a mount namespace of its own, where it and shoal-cni appear installed in /usr and
where /etc and /var/lib are private. It therefore uses its default paths and leaves nothing on this
machine. /run is the lab host's, so shoald sees the containers' network namespaces.
"""
import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from containers import BUSYBOX, root_file_system
from docker_api import PACKAGES
from lab import COMMAND_SECONDS, SOURCE, Refused

PODMAN = PACKAGES / "podman/usr"
PLUGINS = PACKAGES / "containernetworking-plugins/usr"
CAPABILITIES = dict.fromkeys(("aliases", "ips", "mac", "portMappings"), True)
SETTINGS = """[containers]
cgroups = "no-conmon"
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
lock_type = "file"
runtime = "runc"
"""
# The long tier names a directory that holds Podman 5 (with-new-podman).
NEW_PODMAN = os.environ.get("SHOAL_PODMAN")
# The process keeps the mount namespace until its standard input closes.
MOUNTS = f"""set -e
cd "$1"
ln -s "$(dirname "$(command -v shoal)")/shoal-cni" usr/lib/cni/shoal-cni
mount -t overlay overlay -o "lowerdir=$1/usr:{PODMAN}:{PLUGINS}:/usr" /usr
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$1/etc,workdir=$1/work" /etc
mount --bind net.d /etc/cni/net.d
mount --bind lib /var/lib
echo ready
exec cat
"""
SHARE_NETNS = """mount --make-rshared /run/netns || mount --rbind /run/netns /run/netns
mount --make-rshared /run/netns"""


def missing():
    """Returns the programs that Podman needs and that are not installed."""
    files = (PODMAN / "bin/podman", PLUGINS / "lib/cni/bridge", BUSYBOX)
    return [str(file) for file in files if not file.exists()] + \
        [name for name in ("conmon", "runc", "iptables") if not shutil.which(name)]


class Podman:
    """Call it like the command: podman("run", "-d", "--network", "blue", "box", "sleep", "60")."""
    BACKEND = '[network]\nnetwork_backend = "cni"\n'

    def __init__(self, lab, host):
        self.lab, self.host = lab, host
        self.directory = Path(tempfile.mkdtemp(prefix="shoal-podman-", dir="/var/tmp"))
        self.holder = None
        try:
            self._install()
            root_file_system(self.directory / "box.tar")
            self("import", "-q", "--change", "CMD=/bin/sh", self.directory / "box.tar", "box")
        except BaseException:
            self._uninstall()
            raise

    def _install(self):
        for name in ("usr/lib/cni", "usr/share/shoal/cni", "etc/containers", "etc/cni/net.d",
                     "net.d", "work", "lib"):
            (self.directory / name).mkdir(parents=True)
        for example in (SOURCE / "deploy/packaging").glob("*.conflist"):
            shutil.copy(example, self.directory / "usr/share/shoal/cni")
        (self.directory / "etc/containers/containers.conf").write_text(SETTINGS + self.BACKEND)
        # Without a name server, Podman would give its containers public ones.
        address = self.lab.env(self.host)["ADDRESS"]
        (self.directory / "etc/resolv.conf").write_text(f"nameserver {address}\n")
        self.lab.on(self.host, "sh", "-ec", SHARE_NETNS)
        self.holder = subprocess.Popen(
            self.lab.command(self.host, "unshare", "--mount", "--propagation", "unchanged",
                             "sh", "-c", MOUNTS, "sh", self.directory),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            env=self.lab.environment)
        if (line := self.holder.stdout.readline()) != "ready\n":
            raise Refused(f"cannot mount Podman's directories: {line}")

    def _uninstall(self):
        if self.holder:
            self.holder.communicate()
        shutil.rmtree(self.directory)

    def inside(self, *command):
        """Returns the arguments for lab.on or lab.start that run a command beside Podman."""
        return ["nsenter", f"--mount=/proc/{self.holder.pid}/ns/mnt", "--", *command]

    def __call__(self, *arguments, check=True, timeout=COMMAND_SECONDS):
        return self.lab.on(self.host, *self.inside("podman", *arguments), check=check,
                           timeout=timeout)

    def add_network(self, name, network=None):
        """Makes a network of Shoal known to Podman, by default under the same name."""
        plugin = {"type": "shoal-cni", "network": network or name, "capabilities": CAPABILITIES}
        (self.directory / f"net.d/{name}.conflist").write_text(
            json.dumps({"cniVersion": "1.0.0", "name": name, "plugins": [plugin]}))

    def close(self):
        """Call it before the lab goes down."""
        try:
            self("pod", "rm", "--all", "--force", "--time", "0", check=False)
            self("rm", "--all", "--force", "--time", "0", check=False)
        finally:
            self._uninstall()


class NewPodman(Podman):
    """Podman 5, which finds the netavark plugin where the package installs it."""
    BACKEND = f"""conmon_path = ["{NEW_PODMAN}/bin/conmon"]
helper_binaries_dir = ["{NEW_PODMAN}/lib/podman", "{NEW_PODMAN}/libexec/podman"]
[network]
firewall_driver = "nftables"
network_config_dir = "/etc/containers/networks"
"""

    def _install(self):
        for link, target in (("usr/bin/podman", f"{NEW_PODMAN}/bin/podman"),
                             ("usr/lib/netavark/shoal", "../cni/shoal-cni")):
            (self.directory / link).parent.mkdir(parents=True)
            (self.directory / link).symlink_to(target)
        # conda-forge's Podman would read the configuration in its prefix.
        self.lab.environment.update(CONTAINERS_CONF="/etc/containers/containers.conf",
                                    PODMAN_IGNORE_CGROUPSV1_WARNING="1")
        super()._install()

    def add_network(self, name, network=None):
        self("network", "create", "-d", "shoal", "-o", f"network={network or name}", name)
