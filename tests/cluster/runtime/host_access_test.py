"""--device, --group-add, --security-opt and --pid, and Docker's other spellings of flags."""
import json
import os

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import run, wait_until


class HostAccess(ContainerdTest):
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "root.tar")
        cls.lab.shoal("h1", "import", "-c", 'CMD ["sh"]', cls.files / "root.tar", "box")

    def shoal(self, *words):
        return self.lab.shoal("h1", *words).stdout.strip()

    def refusal(self, *words):
        done = self.lab.shoal("h1", *words, check=False)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        return done.stderr

    def once(self, *words, script):
        return self.shoal("run", "--rm", "--network", "none", *words, "box", "sh", "-c", script)

    def create(self, name, *words, command=("sleep", "1000")):
        self.shoal("create", "--name", name, "--stop-signal", "KILL", *words, "box", *command)
        self.addCleanup(self.shoal, "rm", "-f", name)

    def test_a_device_has_the_requested_permissions(self):
        disk = self.files / "disk"
        disk.write_bytes(b"data".ljust(4096))
        attached = run("losetup", "--find", "--show", disk, check=False)
        if attached.returncode != 0:
            self.skipTest("needs a loop device")
        loop = attached.stdout.strip()
        self.addCleanup(run, "losetup", "--detach", loop)
        script = "head -c 4 /dev/d; echo -n data 2>/dev/null >/dev/d && echo ' written'; :"
        self.assertEqual(self.once("--device", f"{loop}:/dev/d:r", script=script), "data")
        self.assertEqual(self.once("--device", f"{loop}:/dev/d", script=script), "data written")

    def test_a_device_may_be_a_link_or_a_directory(self):
        directory = self.files / "devices"
        directory.mkdir()
        os.mknod(directory / "zero", 0o20666, os.makedev(1, 5))
        (self.files / "link").symlink_to(directory / "zero")
        self.assertEqual(self.once("--device", f"{directory}:/dev/all", "--device",
                                   f"{self.files}/link:/dev/one",
                                   script="stat -c %t:%T /dev/all/zero /dev/one"), "1:5\n1:5")
        self.assertIn("neither a device",
                      self.refusal("run", "--rm", "--device", self.files / "root.tar", "box"))

    def test_exec_keeps_groups_and_restrictions_after_a_restart(self):
        self.create("kept", "--group-add", "44", "--security-opt", "no-new-privileges:true")
        self.shoal("start", "kept")
        self.lab("restart", "h1")
        script = "id -G; awk '/NoNewPrivs/ {print $2}' /proc/self/status"
        self.assertEqual(self.shoal("exec", "kept", "sh", "-c", script), "0 44\n1")
        self.assertEqual(self.shoal("exec", "-u", "web", "kept", "sh", "-c", script), "33 44\n1")
        self.assertIn("unable to find group", self.refusal("create", "--group-add", "no", "box"))

    def test_seccomp_profiles(self):
        mode = "awk '/^Seccomp:/ {print $2}' /proc/1/status"
        self.assertEqual(self.once(script=mode), "2")
        self.assertEqual(self.once("--security-opt", "seccomp=unconfined", script=mode), "0")
        profile = self.files / "profile.json"
        profile.write_text(json.dumps({"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [
            {"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO",
             "excludes": {"caps": ["CAP_NET_ADMIN"]}}]}))
        option = ("--security-opt", f"seccomp={profile}")
        script = "mkdir /tmp/new 2>&1 && echo made; :"
        self.assertIn("not permitted", self.once(*option, script=script))
        self.assertEqual(self.once(*option, "--cap-add", "NET_ADMIN", script=script), "made")
        profile.write_text('{"defaultAktion": "SCMP_ACT_ALLOW"}')
        self.assertIn("defaultAktion", self.refusal("create", *option, "box"))

    def test_other_security_options(self):
        script = "grep -c ' /proc/sys ' /proc/mounts; :"
        self.assertEqual(self.once(script=script), "1")
        self.assertEqual(self.once("--security-opt", "systempaths=unconfined", "--security-opt",
                                   "apparmor=unconfined", script=script), "0")
        self.assertIn('"missing"',
                      self.refusal("create", "--security-opt", "apparmor=missing", "box"))

    def test_pid_namespaces(self):
        link = "readlink /proc/self/ns/pid"
        self.assertEqual(self.once("--pid", "host", script=link), os.readlink("/proc/self/ns/pid"))
        self.create("main")
        self.create("side", "--pid", "container:main", "--init", command=("sleep", "999"))
        self.assertIn("not running", self.refusal("start", "side"))
        for _ in range(2):
            self.shoal("start", "main", "side")
            self.assertEqual(self.shoal("exec", "side", "sh", "-c", link),
                             self.shoal("exec", "main", "sh", "-c", link))
            self.shoal("stop", "side")
            wait_until(lambda: "999" not in self.shoal("exec", "main", "ps"), "all of side ends")
            self.shoal("stop", "main")
        self.assertIn("No such container", self.refusal("create", "--pid", "container:no", "box"))

    def test_a_read_only_container_cannot_change_its_hosts_file(self):
        self.assertIn("Read-only", self.once("--read-only", script="touch /etc/hosts 2>&1; :"))

    def test_dockers_other_spellings(self):
        self.network("shop")
        self.create("named", "-h", "till", "--net", "shop", "--net-alias", "www")
        document = json.loads(self.shoal("inspect", "named"))[0]
        self.assertEqual(document["Config"]["Hostname"], "till")
        self.assertEqual(document["NetworkSettings"]["Networks"]["shop"]["Aliases"], ["www"])

    def test_endpoint_flags_are_refused_without_a_network(self):
        for flag in ("--ip6=fd00::1", "--link=db", "--link-local-ip=169.254.0.1", "--ifname=a",
                     "--driver-opt=a=b", "--gw-priority=1"):
            with self.subTest(flag=flag):
                self.assertIn(flag.split("=")[0],
                              self.refusal("create", "--network", "none", flag, "box"))


if __name__ == "__main__":
    main()
