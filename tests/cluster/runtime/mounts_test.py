"""Anonymous volumes, volumes with a device, bind mounts and tmpfs mounts."""
import io
import json
import subprocess
import tarfile
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system, saved_image
from lab import run, wait_until

SLEEP = ("sleep", "1000")


def add_data_directory(path):
    """Adds /data, which only the user "web" may enter, as a database's image has it."""
    with tarfile.open(path, "a") as tar:
        for name, kind, content in (("data", tarfile.DIRTYPE, b""),
                                    ("data/seed", tarfile.REGTYPE, b"seed\n")):
            entry = tarfile.TarInfo(name)
            entry.type, entry.size = kind, len(content)
            entry.mode, entry.uid, entry.gid = 0o700, 33, 33
            tar.addfile(entry, io.BytesIO(content))


class Mounts(ContainerdTest):
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root, image = cls.files / "root.tar", cls.files / "db.tar"
        root_file_system(root)
        cls.lab.shoal("h1", "import", "-c", 'CMD ["sh"]', root, "box")
        add_data_directory(root)
        saved_image(image, root, "db:latest", User="web", WorkingDir="/data", Env=["A=1", "B=2"],
                    Volumes={"/data": {}})
        cls.lab.shoal("h1", "load", "-i", image)

    def tearDown(self):
        for container in self.shoal("ps", "-a", "-q").split():
            self.shoal("rm", "-f", container)
        self.shoal("volume", "prune", "-af")

    def shoal(self, *words):
        return self.lab.shoal("h1", *words).stdout.strip()

    def refusal(self, *words):
        done = self.lab.shoal("h1", *words, check=False)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        return done.stderr

    def once(self, *words, image="box", script):
        return self.shoal("run", "--rm", "--network", "none", *words, image, "sh", "-c", script)

    def start(self, name, *words, image="box"):
        self.shoal("run", "-d", "--name", name, "--network", "none", "--stop-signal", "KILL",
                   *words, image, *SLEEP)

    def inspect(self, *words):
        return json.loads(self.shoal(*words))[0]

    def volumes(self):
        return self.shoal("volume", "ls", "-q").split()

    def is_mounted(self, volume):
        """This process shares its mount namespace with containerd."""
        path = self.inspect("volume", "inspect", volume)["Mountpoint"]
        return f" {path} " in Path("/proc/self/mountinfo").read_text()

    def directory(self, name, propagation=None):
        path = self.files / name
        path.mkdir(parents=True)
        if propagation:
            run("mount", "-t", "tmpfs", "-o", "size=1m", "test", path)
            self.addCleanup(run, "umount", "-l", path)
            run("mount", f"--make-{propagation}", path)
        return path

    def test_an_images_volume_is_filled_and_writable(self):
        self.assertEqual(
            self.once("--read-only", image="db", script="cp seed new; cat new; stat -c %u:%a ."),
            "seed\n33:700")
        wait_until(lambda: not self.volumes(), "--rm removes the volume")
        self.refusal("create", "--user", "nobody", "db")
        self.refusal("create", "-v", "/new", "--mount",
                     "dst=/bad,volume-opt=type=none,volume-opt=device=/", "db")
        self.assertEqual(self.volumes(), [])

    def test_inspect_merges_the_image(self):
        self.shoal("create", "--name", "db", "-e", "B=mine", "-v", "/more", "db")
        document = self.inspect("inspect", "db")
        self.assertEqual(
            [document["Config"].get(key) for key in ("Env", "User", "WorkingDir", "Volumes")],
            [["B=mine", "A=1"], "web", "/data", {"/data": {}, "/more": {}}])
        self.assertEqual(document["HostConfig"]["Binds"], [])
        mount, = [each for each in document["Mounts"] if each["Destination"] == "/data"]
        self.assertRegex(mount["Name"], "^[0-9a-f]{64}$")
        self.assertEqual((Path(mount["Source"]) / "seed").read_text(), "seed\n")

    def test_rm_removes_anonymous_volumes_only_when_asked(self):
        self.shoal("create", "--name", "kept", "db")
        self.shoal("rm", "kept")
        kept, = self.volumes()
        self.shoal("create", "--name", "db", "-v", "named:/a", "-v", f"{kept}:/b", "-v", "/c", "db")
        shared = self.inspect("inspect", "db")["Mounts"][2]["Name"]
        self.shoal("create", "-v", f"{shared}:/c", "box")
        self.lab("restart", "h1")
        self.assertEqual(len(self.volumes()), 4)
        self.shoal("rm", "-v", "db")
        self.assertCountEqual(self.volumes(), [kept, shared, "named"])

    def test_restored_files_are_adopted_and_get_none_of_the_images(self):
        self.shoal("volume", "create", "orders")
        data = Path(self.inspect("volume", "inspect", "orders")["Mountpoint"])
        self.shoal("volume", "rm", "orders")
        data.mkdir(parents=True)
        (data / "table").write_text("precious")
        self.assertEqual(self.once("-u", "root", "-v", "orders:/data", image="db",
                                   script="cat /data/*"), "precious")

    def test_rm_flag_covers_a_container_that_exits_without_a_daemon(self):
        self.start("job", "--rm", image="db")
        self.assertEqual(len(self.volumes()), 1)
        pid = self.inspect("inspect", "job")["State"]["Pid"]
        self.lab("kill", "h1")
        run("kill", "-KILL", pid)
        self.lab("start", "h1")
        wait_until(lambda: not self.volumes(), "the volume goes with the container")

    def test_a_task_that_opts_out_has_volumes_until_it_is_removed(self):
        device = self.directory("for-service")
        self.shoal("service", "create", "--name", "db", "--read-only", "--stop-signal", "KILL",
                   "--label", "shoal.stable=false",
                   "--mount", "dst=/out,volume-opt=type=none,volume-opt=o=bind,"
                   f"volume-opt=device={device}", "--user", "root", "db",
                   "sh", "-c", "cp seed new && cp new /out/ && exec sleep 1000")
        wait_until((device / "new").exists, "the task writes to both volumes")
        self.assertEqual(len(self.volumes()), 2)
        self.shoal("service", "rm", "db")
        wait_until(lambda: not self.volumes(), "the volumes go with the task")
        self.assertEqual((device / "new").read_text(), "seed\n")

    def test_a_device_is_mounted_while_it_is_used(self):
        self.shoal("volume", "create", "-o", "type=tmpfs", "-o", "device=tmpfs",
                   "-o", "o=size=1m,uid=33", "memory")
        self.assertEqual(self.inspect("volume", "inspect", "memory")["Options"]["type"], "tmpfs")
        self.assertFalse(self.is_mounted("memory"))
        self.start("first", "-v", "memory:/m")
        self.shoal("exec", "first", "touch", "/m/shared")
        self.lab("kill", "h1")
        self.lab("start", "h1")
        self.start("second", "-v", "memory:/m")
        self.shoal("stop", "first")
        self.assertEqual(self.once("-v", "memory:/m", script="ls /m; stat -c %u /m"), "shared\n33")
        pid = self.inspect("inspect", "second")["State"]["Pid"]
        self.lab("kill", "h1")
        run("kill", "-KILL", str(pid))
        self.lab("start", "h1")
        wait_until(lambda: not self.is_mounted("memory"), "the last user's exit unmounts it")
        self.shoal("start", "first")
        self.assertEqual(self.shoal("exec", "first", "ls", "/m"), "")

    def test_removing_a_volume_keeps_the_devices_files(self):
        device = self.directory("device")
        bind = ("-o", "type=none", "-o", f"device={device}")
        self.shoal("volume", "create", *bind, "-o", "o=bind", "disk")
        self.assertIn("other options",
                      self.refusal("volume", "create", *bind, "-o", "o=bind,ro", "disk"))
        self.shoal("volume", "create", *bind, "-o", "o=bind,ro", "view")
        self.start("db", "-v", "disk:/data", image="db")
        self.shoal("exec", "db", "touch", "new")
        self.assertIn("Read-only", self.once("-v", "view:/v", script="touch /v/x 2>&1 || :"))
        self.shoal("rm", "-f", "db")
        self.shoal("volume", "rm", "disk")
        self.assertEqual(sorted(each.name for each in device.iterdir()), ["new", "seed"])

    def test_a_device_that_cannot_be_mounted_stops_the_start(self):
        self.shoal("volume", "create", "-o", "type=nosuchfs", "-o", "device=x",
                   "-o", "o=password=sesame", "broken")
        error = self.refusal("run", "--network", "none", "-v", "broken:/b", "box", "true")
        self.assertIn("nosuchfs", error)
        self.assertNotIn("sesame", error)

    def test_prune_removes_only_what_it_listed(self):
        for name in ("listed", "taken", "replaced"):
            self.shoal("volume", "create", name)
        with subprocess.Popen(self.lab.command("h1", "shoal", "volume", "prune", "-a"), text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, env=self.lab.environment) as prune:
            prompt = ""
            while not prompt.endswith("[y/N]") and prune.poll() is None:
                prompt += prune.stderr.read(1)
            self.shoal("volume", "rm", "replaced")
            self.shoal("volume", "create", "replaced")
            self.shoal("volume", "create", "later")
            self.shoal("create", "-v", "taken:/t", "box")
            output, _ = prune.communicate("y\n", timeout=60)
        self.assertIn("\n  listed\n  replaced\n  taken\n", prompt)
        self.assertEqual((prune.returncode, output), (0, "Deleted Volumes:\nlisted\n"))
        self.assertEqual(self.volumes(), ["later", "replaced", "taken"])

    def test_prune_spares_named_volumes_without_all_and_copies_that_were_set_aside(self):
        anonymous = ("volume", "create", "--label", "com.docker.volume.anonymous=")
        self.shoal("volume", "create", "named")
        self.shoal(*anonymous, "rows.set-aside")
        self.addCleanup(self.shoal, "volume", "rm", "rows.set-aside")
        for force in (["-f"], []):
            self.shoal(*anonymous)
            run(*self.lab.command("h1", "shoal", "volume", "prune", *force),
                stdin=None, input="y\n", env=self.lab.environment)
            self.assertEqual(self.volumes(), ["named", "rows.set-aside"])
        self.shoal("volume", "prune", "--all", "-f")
        self.assertEqual(self.volumes(), ["rows.set-aside"])

    def test_prune_requires_the_plain_text_of_every_name_filter(self):
        filters = ("--filter", "name=old.", "--filter", "name=db")
        for force in (["-f"], []):
            for name in ("old.db", "old-db", "old.web", "new.db"):
                self.shoal("volume", "create", name)
            run(*self.lab.command("h1", "shoal", "volume", "prune", "-a", *force, *filters),
                stdin=None, input="y\n", env=self.lab.environment)
            self.assertEqual(self.volumes(), ["new.db", "old-db", "old.web"])

    def test_a_read_only_bind_covers_the_mounts_below_it(self):
        (self.directory("tree/disk", "private") / "file").touch()
        bind = f"type=bind,src={self.files}/tree,dst=/x"
        script = "touch /x/disk/file 2>/dev/null && echo writable; ls /x/disk"
        for words, expected in (
                (("-v", f"{self.files}/tree:/x:ro"), "file"),
                (("--mount", bind + ",ro,bind-recursive=readonly"), "file"),
                (("--mount", bind + ",ro,bind-recursive=writable"), "writable\nfile"),
                (("--mount", bind + ",ro,bind-recursive=disabled"), "")):
            with self.subTest(words=words):
                self.assertEqual(self.once(*words, script=script), expected)

    def test_a_bind_source_may_be_relative(self):
        (self.directory("site") / "page").write_text("here")
        done = self.lab.on("h1", "env", "-C", self.files, "shoal", "run", "--rm", "--network",
                           "none", "-v", "./site:/s", "box", "cat", "/s/page")
        self.assertEqual(done.stdout, "here")

    def test_mounts_propagate_in_the_requested_direction(self):
        shared = self.directory("shared", "shared")
        self.start("both", "--privileged", "-v", f"{shared}:/s:rshared")
        self.start("follower", "-v", f"{shared}:/s:rslave")
        self.start("alone", "-v", f"{shared}:/s")
        self.shoal("exec", "both", "sh", "-c", "mkdir /s/m; mount -t tmpfs t /s/m; touch /s/m/file")
        self.assertTrue((shared / "m/file").exists())
        self.assertEqual(self.shoal("exec", "follower", "ls", "/s/m"), "file")
        self.assertEqual(self.shoal("exec", "alone", "ls", "/s/m"), "")
        private = self.directory("private", "private")
        self.assertIn("not a shared mount",
                      self.refusal("create", "-v", f"{private}:/s:rshared", "box"))

    def test_tmpfs_flags_take_effect(self):
        script = ("for d in /a /www; do cp /bin/busybox $d/echo; $d/echo $d; done 2>/dev/null; "
                  "stat -c %u:%a /www")
        self.assertEqual(self.once("--tmpfs", "/a:rw,noexec,nosuid,size=1%", "--tmpfs",
                                   "/www:exec,uid=33,mode=710", script=script), "/www\n33:710")


if __name__ == "__main__":
    main()
