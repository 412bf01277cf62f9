"""The root file system of a machine with systemd. Such a machine shares no file with the host."""
import os
import re
import shutil
from pathlib import Path

import roots
from kernels import Kernel
from tools import run

HERE = Path(__file__).parent
AGENT_FILES = ("agent.py", "frames.py", "splice.py")
# What the package recommends, and what a person expects on a server.
PACKAGES = ("containerd", "buildah", "ca-certificates", "procps", "tini", "dbus", "nftables",
            "sudo")
AGENT_UNIT = """\
[Service]
ExecStart=/usr/bin/python3 -ESB /opt/agent/agent.py eth1 {control}/30 --systemd
Environment=HOME=/root
[Install]
WantedBy=multi-user.target
"""
NETWORK = """\
[Match]
Name=eth0
[Network]
Address={address}/24
"""
IPV6 = """\
[Address]
Address={address6}/64
DuplicateAddressDetection=none
"""
# These jobs would only compete with Shoal for the emulated CPU.
MASKED = ("apt-daily.timer", "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "e2scrub_all.timer",
          "e2scrub_reap.service", "fstrim.timer", "getty.target")
INSTALL = """
mount -t proc proc "$0/proc"
chroot "$0" apt-get -q update
exec chroot "$0" apt-get -q -y --no-install-recommends -oDpkg::Options::=--force-unsafe-io \\
  install "$@"
"""


def make_bootable(root: Path) -> None:
    """Adds the agent to a root file system, and removes what it has from the host's /etc."""
    (root / "opt/agent").mkdir()
    for name in AGENT_FILES:
        shutil.copy(HERE / name, root / "opt/agent")
    units = root / "etc/systemd/system"
    for name in MASKED:
        (units / name).symlink_to("/dev/null")
    (units / "multi-user.target.wants/agent.service").symlink_to("../agent.service")
    run("chroot", root, "systemctl", "enable", "systemd-networkd.service")
    (root / "etc/resolv.conf").write_text("# There is no name server on the fabric.\n")
    (root / "etc/apt/apt.conf.d/99mmdebstrap").unlink(missing_ok=True)  # A proxy's password.
    (root / "var/log/journal").mkdir(exist_ok=True)  # The journal outlives a reboot.
    (root / "etc/machine-id").write_text("")  # Each machine generates its own.
    (root / "var/lib/dbus/machine-id").unlink(missing_ok=True)


def make_server(root: Path, deb: Path) -> None:
    """Creates a Debian 12 with Shoal's package. The host installs it, without emulation."""
    debian = roots.debian12()
    debian.unpack(root)
    debian.add_repository(root, deb, *PACKAGES)
    shutil.copy(deb, root / roots.REPOSITORY / "shoal.deb")
    policy = root / "usr/sbin/policy-rc.d"  # No service starts on the host.
    policy.write_text("#!/bin/sh\nexit 101\n")
    policy.chmod(0o755)
    run("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "sh", "-ec", INSTALL,
        root, f"/{roots.REPOSITORY}/shoal.deb", *PACKAGES,
        env={"PATH": os.environ["PATH"], "DEBIAN_FRONTEND": "noninteractive"})
    policy.unlink()
    shutil.rmtree(root / roots.REPOSITORY)
    without_password = re.sub(r"//[^/ ]*@", "//", debian.source)
    (root / "etc/apt/sources.list").write_text(without_password + "\n")
    make_bootable(root)


def personalize(root: Path, kernel: Kernel, name: str, address: str, address6: str,
                control: str) -> None:
    """Gives a bootable root the kernel modules, name and addresses of one machine."""
    modules = root / "usr/lib/modules" / kernel.version
    if not modules.exists():
        shutil.rmtree(modules.parent, ignore_errors=True)
        shutil.copytree(kernel.modules, modules, symlinks=True)
    network = NETWORK.format(address=address) + IPV6.format(address6=address6)
    for path, text in {
            "etc/hostname": f"{name}\n",
            "etc/hosts": f"127.0.0.1 localhost\n::1 localhost\n{address} {name}\n",
            "etc/systemd/network/eth0.network": network,
            "etc/systemd/system/agent.service": AGENT_UNIT.format(control=control),
    }.items():
        (root / path).write_text(text)
