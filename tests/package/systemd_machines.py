"""Machines of deploy/machines that boot Debian 12 from their own disk, with systemd as PID 1.

They share no files with the host. Once they are up, `deploy/vm exec` and `deploy/vm down` work on
them. A machine that reboots stays powered off until power_on() is called.
"""
import shutil
import sys
from pathlib import Path

from debian_root import SLOW_SECONDS, SOURCE, run

sys.path.insert(0, str(SOURCE / "deploy/machines"))

import initramfs  # noqa: E402
from machine import KERNEL_ARGUMENTS, Machine  # noqa: E402

INIT = Path(__file__).with_name("systemd-init")
DISK = "4G"  # sparse
AGENT_UNIT = """\
[Service]
ExecStart=/usr/bin/python3 -ESB /opt/agent/agent.py eth1 {control}/30 --no-daemon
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
# These jobs would only compete with the test for the emulated CPU.
MASKED = ("apt-daily.timer", "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "e2scrub_all.timer",
          "e2scrub_reap.service", "fstrim.timer", "getty.target")


def make_bootable(root):
    """Adds the kernel's modules and the agent to a root file system."""
    _, version = initramfs.kernel()
    shutil.copytree(initramfs.KERNEL_DIR / "lib/modules" / version,
                    root / "usr/lib/modules" / version)
    (root / "opt/agent").mkdir()
    for name in ("agent.py", "frames.py"):
        shutil.copy(SOURCE / "deploy/machines" / name, root / "opt/agent")
    units = root / "etc/systemd/system"
    for name in MASKED:
        (units / name).symlink_to("/dev/null")
    (units / "multi-user.target.wants/agent.service").symlink_to("../agent.service")
    run("chroot", root, "systemctl", "enable", "systemd-networkd.service")
    (root / "etc/resolv.conf").write_text("# There is no name server on the fabric.\n")
    (root / "var/log/journal").mkdir(exist_ok=True)  # The journal outlives a reboot.
    (root / "etc/machine-id").write_text("")  # Each machine generates its own.


class SystemdMachine(Machine):
    def make_from(self, root):
        for path, text in {
                "etc/hostname": f"{self.name}\n",
                "etc/hosts": f"127.0.0.1 localhost\n{self.address} {self.name}\n",
                "etc/systemd/network/eth0.network": NETWORK.format(address=self.address),
                "etc/systemd/system/agent.service": AGENT_UNIT.format(control=self.control_address),
        }.items():
            (root / path).write_text(text)
        self.dir.mkdir()
        run("mkfs.ext4", "-q", "-d", root, self.dir / "disk", DISK, timeout=SLOW_SECONDS)
        self.make()
        (self.dir / "ready").touch()

    def _share(self):
        """There is nothing to share."""

    def _root_arguments(self):
        return ["-append", f"{KERNEL_ARGUMENTS} net.ifnames=0"]
