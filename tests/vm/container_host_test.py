"""Containers under AppArmor and with NFS and CIFS volumes, which not every kernel has.

The file servers run inside the machine and are reached on its loopback. deploy/packages does not
list them, because only these two cases use them.
"""
import shutil
import unittest
from pathlib import Path

from machines import COMMAND_SECONDS, MachineTest, main
from lab import wait_until

CLUSTER_TESTS = Path(__file__).resolve().parents[1] / "cluster/fixtures"
MAKE_IMAGE = f"""
mountpoint -q /sys/kernel/security || mount -t securityfs securityfs /sys/kernel/security
cd {CLUSTER_TESTS}
python3 -B -c 'import containers; containers.root_file_system("/tmp/root.tar")'
"""
START_NFS = """
modprobe nfsd
mount -t nfsd nfsd /proc/fs/nfsd
mkdir -p /var/lib/nfs/v4recovery /var/lib/export
touch /var/lib/nfs/etab
exportfs -i -o rw,no_root_squash,no_subtree_check,fsid=0 127.0.0.1:/var/lib/export
setsid rpc.mountd --foreground -N 2 -N 3 >/dev/null 2>&1 </dev/null &
echo $! >/tmp/mountd.pid
rpc.nfsd -N 3 --grace-time 10 --lease-time 10 1
"""
STOP_NFS = "rpc.nfsd 0; exportfs -ua; kill $(cat /tmp/mountd.pid); umount /proc/fs/nfsd"
START_CIFS = """
mkdir -p /var/lib/share /var/lib/samba/private /var/log/samba /var/cache/samba /run/samba
mkdir -p /etc/samba
printf '[global]\\ninterfaces = lo\\nbind interfaces only = yes\\n' >/etc/samba/smb.conf
printf '[shop]\\npath = /var/lib/share\\nread only = no\\n' >>/etc/samba/smb.conf
printf 'sesame\\nsesame\\n' | smbpasswd -s -a root
smbd >/dev/null 2>&1 </dev/null
"""


class Containers(MachineTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.sh(MAKE_IMAGE)
        wait_until(lambda: cls.shoal("import", "/tmp/root.tar", "box"), "containerd answers",
                   COMMAND_SECONDS)

    @classmethod
    def sh(cls, script):
        return cls.lab.on("h1", "sh", "-ec", script).stdout.strip()

    @classmethod
    def shoal(cls, *words):
        return cls.lab.shoal("h1", *words).stdout.strip()

    def once(self, *words, script):
        return self.shoal("run", "--rm", "--network", "none", *words, "box", "sh", "-c", script)

    def check_volume(self, directory, kind, device, options):
        self.shoal("volume", "create", "-o", f"type={kind}", "-o", f"device={device}",
                   "-o", f"o={options}", kind)
        script = "cp /www/index.html /www/copy; awk '$2 == \"/www\" {print $3}' /proc/mounts"
        self.assertRegex(self.once("-v", f"{kind}:/www", script=script), f"^{kind}")
        wait_until(lambda: "/_data" not in self.sh("cat /proc/mounts"), "it is unmounted",
                   COMMAND_SECONDS)
        wait_until(lambda: self.shoal("volume", "rm", kind), "it is removed", COMMAND_SECONDS)
        self.assertEqual(self.sh(f"cat {directory}/copy"), "the page")

    @unittest.skipUnless(shutil.which("apparmor_parser"), "needs the package apparmor")
    def test_the_default_apparmor_profile_is_enforced(self):
        script = "cat /proc/self/attr/current; mount -t tmpfs t /tmp 2>/dev/null && echo mounted; :"
        admin = ("--cap-add", "SYS_ADMIN")
        self.assertEqual(self.once(*admin, "--security-opt", "apparmor=unconfined", script=script),
                         "unconfined\nmounted")
        self.shoal("run", "-d", "--name", "confined", "--network", "none", "--init", *admin, "box",
                   "sleep", "1000")
        self.addCleanup(self.shoal, "rm", "-f", "confined")
        self.lab("restart", "h1")
        self.assertEqual(self.shoal("exec", "confined", "sh", "-c", script),
                         "shoal-default (enforce)")
        # The profile lets the runtime signal the init, and the init signal its child.
        self.shoal("stop", "-t", "100", "confined")
        self.assertEqual(self.shoal("wait", "confined"), "143")

    @unittest.skipUnless(shutil.which("rpc.nfsd"), "needs the package nfs-kernel-server")
    def test_an_nfs_volume(self):
        self.sh(START_NFS)
        self.addCleanup(self.sh, STOP_NFS)
        self.check_volume("/var/lib/export", "nfs", ":/", "addr=localhost,nfsvers=4,rw")

    @unittest.skipUnless(shutil.which("smbd"), "needs the package samba")
    def test_a_cifs_volume(self):
        self.sh(START_CIFS)
        self.addCleanup(self.sh, "kill $(cat /run/samba/smbd.pid)")
        wait_until(lambda: self.sh("ss -Hltn sport = 445"), "smbd listens", COMMAND_SECONDS)
        self.check_volume("/var/lib/share", "cifs", "//localhost/shop",
                          "username=root,password=sesame")


if __name__ == "__main__":
    main()
