#!/usr/bin/env python3
"""What monitoring agents and sidecars need of their host: Docker's directory, IPC and hosts."""
import json
import os
import re
import shutil
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from lab import slow, wait_until

ROOT = "/var/lib/docker"
# Runs a command with an empty /var/lib, apart from the two directories in $1 and $2.
PRIVATE_VAR_LIB = """set -e
exec 3<"$1" 4<"$2"
mount -t tmpfs none /var/lib
mkdir -p "$1" "$2"
mount --no-canonicalize --bind /proc/self/fd/3 "$1"
mount --no-canonicalize --bind /proc/self/fd/4 "$2"
mount --make-rshared /
shift 2
exec "$@" 3<&- 4<&-"""


class Agents(DockerTest):
    """containerd has its own /var/lib, so the containers never see this machine's Docker."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.own = Path(cls.api("GET", "/info")["DockerRootDir"])
        cls.containerd.end()
        cls.containerd.start("unshare", "--mount", "sh", "-c", PRIVATE_VAR_LIB, "sh",
                             cls.containerd.directory, cls.own.parent)
        cls.dockers = Path(f"/proc/{cls.containerd.process.pid}/root{ROOT}")
        assert not cls.dockers.with_name("dpkg").exists(), "containerd sees the real /var/lib"
        wait_until(lambda: cls.output("-v", "notes:/v", "busybox", "sh", "-c",
                                      "echo shoal | tee /v/file"), "containerd is back")

    def tearDown(self):
        shutil.rmtree(self.dockers, ignore_errors=True)

    @classmethod
    def output(cls, *arguments):
        return cls.docker("run", "--rm", "--network", "none", *arguments).stdout

    def idle(self, name, *flags):
        return self.container(name, "--network", "none", *flags, "busybox", "sleep", "1000")

    def inside(self, name, script):
        return self.docker("exec", name, "sh", "-c", script).stdout

    def inspect(self, name):
        return self.api("GET", f"/containers/{name}/json")

    def task(self, name, *flags):
        self.docker("service", "create", "-d", "--name", name, "--no-resolve-image",
                    "--stop-grace-period", "0s", *flags, "busybox", "sleep", "1000")
        self.addCleanup(self.docker, "service", "rm", name)
        return wait_until(lambda: self.docker("ps", "-q", "-f", f"name={name}").stdout.strip(),
                          "the task runs")

    def refused(self, words, *arguments):
        done = self.docker("run", "--rm", "--network", "none", *arguments, "busybox", "true",
                           check=False)
        self.assertEqual(done.returncode, 125, done.stderr)
        self.assertIn(words, done.stderr)

    def write_dockers_volume(self):
        (self.dockers / "volumes/notes/_data").mkdir(parents=True)
        (self.dockers / "volumes/notes/_data/file").write_text("docker\n")

    def test_bound_files_are_neither_pruned_nor_hidden(self):
        bind = ("-v", f"{ROOT}/volumes/bound/_data:/v")
        self.idle("writer", *bind)
        self.inside("writer", "echo 42 >/v/rows")
        self.lab.shoal("h1", "volume", "prune", "-af", "--filter", "name=bound")
        self.assertEqual(self.inside("writer", "cat /v/rows"), "42\n")
        added = self.dockers / "volumes/bound/_data/app.conf"
        added.parent.mkdir(parents=True)
        added.touch()
        self.refused("move all files into one of the two", *bind)
        shutil.move(added, self.own / "volumes/bound/_data")
        self.assertEqual(self.output(*bind, "busybox", "ls", "/v"), "app.conf\nrows\n")
        self.docker("rm", "-f", "writer")
        self.docker("volume", "rm", "bound")

    def test_no_bind_switches_directories_silently(self):
        def read(source, file):
            done = self.docker("run", "--rm", "--network", "none", "-v", f"{source}:/v:ro",
                               "busybox", "cat", f"/v/{file}")
            return done.stdout, done.stderr

        agent = f"{ROOT}/volumes", "notes/_data/file"
        reader = f"{ROOT}/volumes/notes/_data", "file"
        read(*agent)
        self.assertEqual(read(*agent), ("shoal\n", ""))
        self.write_dockers_volume()
        for source, file in (agent, reader):
            text, warning = read(source, file)
            self.assertEqual(text, "docker\n")
            self.assertIn("shows Docker's", warning)
            self.assertEqual(read(re.search(r"bind (\S+) instead", warning)[1], file),
                             ("shoal\n", ""))
        shutil.rmtree(self.dockers)
        for bind in (agent, reader):
            text, warning = read(*bind)
            self.assertEqual(text, "shoal\n")
            self.assertIn("an earlier container saw Docker's", warning)

    def test_a_task_finds_the_volumes_and_nothing_is_created_for_docker(self):
        task = self.task("portainer", "--mount", f"type=bind,src={ROOT}/volumes,dst=/volumes",
                         "--mount", f"type=bind,readonly,src={ROOT}/,dst={ROOT}/")
        mountpoint = self.api("GET", "/volumes/notes")["Mountpoint"]
        for path in ("/volumes/notes/_data", f"{ROOT}/volumes/notes/_data", mountpoint):
            self.assertEqual(self.inside(task, f"cat {path}/file"), "shoal\n")
        self.assertIn("Read-only", self.inside(task, f"touch {mountpoint}/new 2>&1 || true"))
        self.assertIn(f"{ROOT}/volumes", [each["Source"] for each in self.inspect(task)["Mounts"]])
        self.output("-v", f"{ROOT}/plugins/mine:/p", "busybox", "touch", "/p/file")
        self.assertTrue((self.own / "binds/plugins/mine/file").exists())
        self.refused(f"bind source path does not exist: {ROOT}/absent",
                     "--mount", f"type=bind,src={ROOT}/absent,dst=/a")
        self.assertFalse(self.dockers.exists())
        self.assertFalse(Path(ROOT, "plugins/mine").exists())  # as the daemon sees it

    @slow
    def test_dockers_data_is_never_hidden_and_each_container_keeps_its_source(self):
        bind, read = ("-v", f"{ROOT}/volumes:/v"), "cat /v/notes/_data/file"
        self.idle("before", *bind)
        self.write_dockers_volume()
        self.idle("after", *bind)
        # At its start, the daemon empties directories of its own that have these names.
        mine = ("-v", f"{ROOT}/incoming:/a", "-v", f"{ROOT}/{'a' * 64}:/b", "busybox")
        self.output(*mine, "touch", "/a/file", "/b/file")
        self.lab("restart", "h1")
        self.docker("restart", "-t", "0", "before")
        self.assertEqual([self.inside(name, read) for name in ("before", "after")],
                         ["shoal\n", "docker\n"])
        self.assertEqual(self.output("--volumes-from", "before", "busybox", "sh", "-c", read),
                         "shoal\n")
        self.output(*mine, "ls", "/a/file", "/b/file")
        self.docker("stop", "-t", "0", "after")
        shutil.rmtree(self.dockers)
        self.assertIn("Shoal creates nothing", self.docker("start", "after", check=False).stderr)
        self.assertFalse(self.dockers.exists())

    @slow
    def test_a_volumes_device_is_not_replaced(self):
        device = f"{ROOT}/volumes/notes/_data"
        self.docker("volume", "create", "-o", "type=none", "-o", "o=bind",
                    "-o", f"device={device}", "moved")
        self.addCleanup(self.docker, "volume", "rm", "moved")
        (self.dockers / "volumes/notes/_data").mkdir(parents=True)
        self.assertEqual(self.output("-v", "moved:/v", "busybox", "ls", "/v"), "")

    def test_cadvisors_binds_show_every_container(self):
        self.idle("cadvisor", "-v", "/:/rootfs:ro", "-v", "/var/run:/var/run:ro",
                  "-v", "/sys:/sys:ro", "-v", f"{ROOT}/:{ROOT}:ro")
        app = self.idle("app", "--mount", "type=volume,dst=/scratch,src=scratch,"
                        "volume-opt=type=tmpfs,volume-opt=device=tmpfs")
        driver = self.api("GET", "/info")["Driver"]
        self.assertNotIn(driver, ("overlayfs", "overlay2"))  # These send cAdvisor elsewhere.
        mount_id = f"image/{driver}/layerdb/mounts/{app}/mount-id"
        for root in (f"/rootfs{self.own}", self.own, ROOT):
            self.assertEqual(self.inside("cadvisor", f"cat {root}/{mount_id}"), app)
        self.assertIn(app, self.inside("cadvisor", f"find /sys/fs/cgroup -name {app}"))
        # The device was mounted after the agent had started.
        self.inside("app", "echo later >/scratch/file")
        for root in (f"/rootfs{self.own}", ROOT):
            self.assertEqual(self.inside("cadvisor", f"cat {root}/volumes/scratch/_data/file"),
                             "later\n")
        self.assertEqual({each["Source"].rstrip("/"): each["Propagation"]
                          for each in self.inspect("cadvisor")["Mounts"]},
                         {"": "rslave", ROOT: "rslave", "/var/run": "rprivate", "/sys": "rprivate"})
        # A container of an earlier release has no such file.
        shutil.rmtree((self.own / mount_id).parent)
        self.lab("restart", "h1")
        wait_until((self.own / mount_id).exists, "the daemon writes the file")
        self.docker("rm", "-f", "app")
        wait_until(lambda: not any(path.exists() for path in (
            (self.own / mount_id).parent, self.own / "containers" / app)), "its files are gone")

    @slow
    def test_a_collector_reads_the_log(self):
        self.idle("collector", "-v", f"{ROOT}/containers:{ROOT}/containers:ro")
        app = self.container("writer", "--network", "none", "busybox", "echo", "marker")
        for path in (f"{ROOT}/containers/{app}/{app}-json.log", self.inspect(app)["LogPath"]):
            line = wait_until(lambda: self.inside("collector", f"cat {path}"), "a line is there")
            self.assertEqual(json.loads(line)["log"], "marker\n")

    def test_containers_share_ipc_and_shm(self):
        owner = self.idle("owner", "--ipc", "shareable", "--shm-size", "8m")
        self.idle("guest", "--ipc", "container:owner", "--read-only", "--stop-signal", "KILL")
        self.assertEqual(self.inspect("guest")["HostConfig"]["IpcMode"], f"container:{owner}")
        look = "readlink /proc/self/ns/ipc; cat /dev/shm/frame; stat -fc %b /dev/shm"
        self.inside("guest", "echo one >/dev/shm/frame")
        seen = self.inside("owner", look)
        self.assertEqual(seen.split()[1:], ["one", str(8 * 2**20 // os.sysconf("SC_PAGESIZE"))])
        self.assertEqual(self.output("--ipc", "container:guest", "busybox", "sh", "-c", look), seen)
        self.assertEqual(self.output("--ipc", "container:owner", "--tmpfs", "/dev/shm",
                                     "busybox", "ls", "/dev/shm"), "")
        self.docker("stop", "-t", "0", "owner")
        self.assertEqual(self.inside("guest", look), seen)
        self.refused("is not running", "--ipc", "container:owner")
        old = self.inspect("guest")["State"]["Pid"]
        self.docker("start", "owner")
        wait_until(lambda: self.inspect("guest")["State"]["Pid"] not in (0, old), "guest follows")
        self.inside("owner", "echo two >/dev/shm/frame")
        self.assertEqual(self.inside("guest", look), self.inside("owner", look))
        self.idle("closed")
        self.refused("non-shareable IPC", "--ipc", "container:closed")
        self.refused("choose another target", "--ipc", "container:owner", "--tmpfs", "/dev/shm/a")

    def test_the_host_network_has_the_hosts_file_of_the_host(self):
        hosts, text = self.files / "hosts", "127.0.0.1 localhost\n127.0.0.77 ledger.corp.test\n"
        hosts.write_text(text)
        self.lab.on("h1", "mount", "--bind", hosts, "/etc/hosts")
        self.addCleanup(self.lab.on, "h1", "umount", "/etc/hosts")
        self.container("plain", "--network", "host", "busybox", "sleep", "1000")
        for name in ("plain", self.task("exporter", "--network", "host")):
            self.assertEqual(self.inside(name, "cat /etc/hosts"), text)
        hosts.write_text(text + "127.0.0.78 new.corp.test\n")
        self.docker("restart", "-t", "0", "plain")
        self.assertIn("new.corp.test", self.inside("plain", "cat /etc/hosts"))
        own = self.docker("run", "--rm", "--network", "host", "--add-host",
                          "ledger.corp.test:127.0.0.9", "busybox", "grep", "ledger", "/etc/hosts")
        self.assertEqual(own.stdout.split(), ["127.0.0.9", "ledger.corp.test"])


if __name__ == "__main__":
    main()
