#!/usr/bin/env python3
"""Volume plugins on a socket, and subpaths of volumes."""
import json
import tempfile
import threading
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import Api, DockerTest
from lab import SOURCE, run, slow, wait_until

PLUGIN = SOURCE / "tests/cluster/programs/volume_plugin.py"
SOCKET = "/run/docker/plugins/store.sock"  # Each host of the lab has its own /run.
OFFLINE = ("--network", "none", "--stop-signal", "KILL")
SLEEP = ("busybox", "sleep", "1000")
DATA = ("--mount", "src=data,dst=/d,volume-driver=store")


class VolumePlugins(DockerTest):
    def setUp(self):
        self.store = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="shoal-store-")))
        self.start_plugin()
        self.addCleanup(self.stop_plugin)
        self.addCleanup(self.remove_all)

    def remove_all(self):
        for container in self.shoal("ps", "-a", "-q").split():
            self.lab.shoal("h1", "rm", "-f", container, check=False)
        wait_until(lambda: not self.shoal("ps", "-a", "-q"), "the containers are removed")
        for volume in self.shoal("volume", "ls", "-q").split():
            self.shoal("volume", "rm", volume)
        self.assertEqual(self.mounts(), [])
        self.assertEqual(len(self.calls("Mount")), len(self.calls("Unmount")))
        self.assertEqual(list(self.containers_dir().glob("volume-pins/*")), [])

    def containers_dir(self):
        return Path(self.lab.env("h1")["STATE_DIR"]).parent / "containers"

    def start_plugin(self):
        self.plugin = self.lab.start("h1", "python3", "-B", PLUGIN, SOCKET, self.store)
        self.assertEqual(self.plugin.stdout.readline(), "ready\n")

    def stop_plugin(self):
        self.plugin.kill()
        self.plugin.communicate(timeout=60)

    def calls(self, method):
        lines = (self.store / "calls").read_text().split("\n")[:-1]
        return [request for name, request in map(json.loads, lines) if name == method]

    def mounts(self):
        return sorted(path.stem for path in (self.store / "users").iterdir())

    def shoal(self, *words):
        return self.lab.shoal("h1", *words).stdout.strip()

    def refusal(self, *words):
        done = self.lab.shoal("h1", *words, check=False)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        return done.stderr

    def once(self, *flags, script):
        return self.shoal("run", "--rm", *OFFLINE, *flags, "busybox", "sh", "-c", script)

    def test_a_start_waits_for_a_plugin_that_restarts(self):
        self.once(*DATA, script="echo kept >/d/file")
        wait_until(lambda: not self.mounts(), "the volume is unmounted")
        self.stop_plugin()
        restart = threading.Timer(2, self.start_plugin)
        restart.start()
        self.addCleanup(restart.join)
        self.assertEqual(self.once(*DATA, script="cat /d/file"), "kept")

    def test_a_plugins_volume_from_creation_to_removal(self):
        self.api("POST", "/volumes/create", {"Name": "data", "Driver": "store",
                                             "DriverOpts": {"size": "2"}, "Labels": {"a": "b"}})
        self.assertEqual(self.calls("Create"), [{"Name": "data", "Opts": {"size": "2"}}])
        self.assertEqual(self.api("GET", "/volumes/data"), {
            "CreatedAt": "2020-01-02T03:04:05.000000000Z", "Driver": "store",
            "Labels": {"a": "b"}, "Name": "data", "Options": {"size": "2"},
            "Mountpoint": f"{self.store}/mounted/data", "Scope": "global", "Status": {"disks": 2}})
        self.assertIsNone(self.api("GET", "/volumes")["Warnings"])
        self.shoal("run", "-d", "--name", "web", *OFFLINE, "-v", "data:/www", *SLEEP)
        self.assertEqual(self.mounts(), ["data"])
        self.assertEqual(self.shoal("exec", "web", "cat", "/www/index.html"), "the page")
        self.assertEqual(self.api("GET", "/containers/web/json")["Mounts"][0]["Driver"], "store")
        self.shoal("rm", "-f", "-v", "web")
        self.assertEqual(self.mounts(), [])
        self.shoal("volume", "prune", "-f", "-a")
        self.shoal("system", "prune", "-f", "--volumes")
        self.api("POST", "/volumes/prune", filters={"all": ["true"]})
        self.assertEqual(self.shoal("volume", "ls", "-q", "-f", "driver=store"), "data")
        self.assertEqual(self.calls("Remove"), [])
        self.api("DELETE", "/volumes/data")
        self.assertEqual(self.calls("Remove"), [{"Name": "data"}])

    def test_a_task_mounts_a_subpath_of_a_plugins_volume(self):
        (self.store / "stored/data/a").mkdir(parents=True)
        (self.store / "stored/data/a/file").write_text("one\n")
        mount = {"Type": "volume", "Source": "data", "Target": "/part",
                 "VolumeOptions": {"Subpath": "a", "DriverConfig": {"Name": "store"}}}
        api = Api(self.sockets["h1"], "1.45")
        api("POST", "/services/create", {"Name": "app", "TaskTemplate": {"ContainerSpec": {
            "Image": "busybox", "Args": ["sh", "-c", "cat /part/file; exec sleep 1000"],
            "StopSignal": "KILL", "Mounts": [mount]}}})
        spec = api("GET", "/services/app")["Spec"]
        self.assertEqual(spec["TaskTemplate"]["ContainerSpec"]["Mounts"], [mount])
        wait_until(lambda: self.shoal("service", "logs", "--raw", "app") == "one", "the task reads")
        self.shoal("service", "rm", "app")
        wait_until(lambda: not self.shoal("ps", "-a", "-q"), "the task is removed")
        self.assertEqual((self.mounts(), self.calls("Create"), self.calls("Remove")), ([], [], []))

    def test_a_volume_is_neither_taken_from_a_service_nor_replaced_unasked(self):
        self.shoal("volume", "create", "-d", "store", "data")
        self.shoal("service", "create", "-d", "--name", "db", "--no-resolve-image",
                   "--constraint", "node.hostname==elsewhere", *DATA, *SLEEP)
        self.assertIn('in use by service "db"', self.refusal("volume", "rm", "--force", "data"))
        self.shoal("service", "rm", "db")
        (self.store / "stored/data").rmdir()
        remedy = self.refusal("create", *DATA, *SLEEP).split("`")[1].split()
        self.assertEqual((len(self.calls("Create")), self.calls("Remove")), (1, []))
        self.lab.on("h1", *remedy)
        self.shoal("create", *DATA, *SLEEP)

    def test_a_subpath_is_checked_at_every_start(self):
        data = Path(self.api("POST", "/volumes/create", {"Name": "mine"})["Mountpoint"])
        self.shoal("create", "--name", "part", *OFFLINE, "--mount",
                   "src=mine,dst=/part,volume-subpath=a,readonly", *SLEEP)
        self.assertIn("does not exist", self.refusal("start", "part"))
        (data / "a").mkdir()
        (data / "a/file").write_text("one")
        self.shoal("start", "part")
        self.assertEqual(self.shoal("exec", "part", "cat", "/part/file"), "one")
        self.assertIn("Read-only", self.refusal("exec", "part", "touch", "/part/new"))
        (data / "a").rename(data / "moved")
        (data / "a").symlink_to(self.store)
        self.assertIn("leaves the volume", self.refusal("restart", "part"))
        self.assertIn("leaves the volume", self.refusal("cp", "part:/part/calls", self.files))

    @slow
    def test_subpaths_of_files_devices_and_other_containers(self):
        (self.store / "device/empty").mkdir(parents=True)
        self.shoal("volume", "create", "-o", "type=none", "-o", "o=bind", "-o",
                   f"device={self.store}/device", "disk")
        self.shoal("create", "--name", "web", "--mount", "src=disk,dst=/www,volume-subpath=empty",
                   "busybox")
        self.assertEqual((self.store / "device/empty/index.html").read_text(), "the page\n")
        self.assertEqual(self.once("--volumes-from", "web", script="ls /www"), "index.html")
        self.assertEqual(self.once("--mount", "src=disk,dst=/page,volume-subpath=empty/index.html",
                                   script="cat /page"), "the page")

    @slow
    def test_anonymous_volumes_and_copies(self):
        self.once("--volume-driver", "store", "-v", "/scratch", script="touch /scratch/file")
        self.assertEqual(len(self.calls("Remove")), 1)
        self.shoal("create", "--name", "stopped", *DATA, "busybox")
        (self.files / "note").write_text("copied")
        self.shoal("cp", self.files / "note", "stopped:/d/")
        wait_until(lambda: not self.mounts(), "the copy has released the volume")
        self.assertEqual((self.store / "stored/data/note").read_text(), "copied")

    @slow
    def test_mounts_are_balanced_across_a_crash(self):
        for name in ("stays", "exits"):
            self.shoal("run", "-d", "--name", name, *OFFLINE, *DATA, *SLEEP)
        pid = self.api("GET", "/containers/exits/json")["State"]["Pid"]
        self.shoal("create", "--name", "starts", *OFFLINE, *DATA, *SLEEP)
        (self.store / "hold-Mount").touch()
        starting = self.lab.start("h1", "shoal", "start", "starts")
        wait_until(lambda: len(self.mounts()) == 3, "the plugin has the third Mount")
        self.assertEqual(self.once("-v", "mine:/m", script="echo served"), "served")
        self.lab("kill", "h1")
        starting.communicate(timeout=60)
        (self.store / "hold-Mount").unlink()
        run("kill", "-KILL", pid)
        self.lab("start", "h1")
        wait_until(lambda: len(self.mounts()) == 1, "only the running container has a mount")
        self.shoal("exec", "stays", "touch", "/d/file")
        self.assertTrue((self.store / "mounted/data/file").exists())

    @slow
    def test_a_plugin_that_is_down_gets_its_unmount_later(self):
        self.shoal("run", "-d", "--name", "app", *OFFLINE, *DATA, *SLEEP)
        self.stop_plugin()
        self.shoal("stop", "app")
        self.assertIn('volume plugin "store": not reachable', self.refusal("start", "app"))
        listed = self.api("GET", "/volumes")
        self.assertEqual([volume["Name"] for volume in listed["Volumes"]], ["data"])
        self.assertIn("not reachable", listed["Warnings"][0])
        self.shoal("rm", "app")
        self.lab("restart", "h1")
        self.start_plugin()
        wait_until(lambda: not self.mounts(), "the plugin gets the Unmount")

    @slow
    def test_the_volume_of_an_uninstalled_plugin_can_be_forgotten(self):
        self.shoal("volume", "create", "-d", "store", "data")
        self.stop_plugin()
        self.lab.on("h1", "rm", SOCKET)
        self.assertIn("managed plugins are not supported", self.refusal("volume", "rm", "data"))
        self.shoal("volume", "rm", "--force", "data")
        self.assertEqual(self.shoal("volume", "ls", "-q"), "")
        self.start_plugin()
        self.assertEqual(self.shoal("volume", "ls", "-q"), "data")

    @slow
    def test_a_cleanup_of_the_host_unmounts(self):
        self.shoal("run", "-d", "--name", "app", *OFFLINE, *DATA, *SLEEP)
        self.lab("kill", "h1")
        self.lab.on("h1", "shoald", "--cleanup", "--containerd", self.containerd.socket,
                    "--containers-dir", self.containers_dir())
        self.assertEqual(self.mounts(), [])
        self.lab("start", "h1")


if __name__ == "__main__":
    main()
