"""Damages each state file of a worker under running containers, and follows each remedy."""
import json
import random
import re
from pathlib import Path

import search_path  # noqa: F401
from advice import follow, remedy
from containers import ContainerdTest, main, root_file_system
from lab import wait_until

SERVER = ("httpd", "-f", "-h", "/data")
HARMS = {"truncated": lambda content: content[:len(content) // 2],
         "empty": lambda content: b"",
         "garbage": lambda content: random.Random(1).randbytes(len(content))}


class StateFiles(ContainerdTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "root.tar")
        cls.lab.shoal("h2", "import", cls.files / "root.tar", "box")
        cls.env = cls.lab.env("h2")
        cls.state = Path(cls.env["STATE_DIR"])
        cls.volumes = cls.state.parent / "containers/volumes"
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "shop")
        cls.lab.shoal("h2", "network", "create", "back")
        cls.lab.shoal("h2", "volume", "create", "--label", "team=shop", "orders")
        (cls.volumes / "orders/_data/index.html").write_text("precious")
        cls.lab.shoal("h2", "run", "-d", "--name", "app", "--network", "back", "--stop-signal",
                      "KILL", "-p", "8080:80", "-v", "orders:/data", "box", *SERVER)
        cls.lab.shoal("h2", "network", "connect", "shop", "app")
        cls.lab.shoal("h1", "service", "create", "--name", "db", "--network", "shop",
                      "--constraint", "node.hostname==h2", "--stop-signal", "KILL",
                      "--mount", "source=orders,target=/data", "--mount", "target=/scratch",
                      "box", *SERVER)

    def shoal(self, *words):
        return self.lab.shoal("h2", *words).stdout.strip()

    def processes(self):
        return {row["Id"]: row["State"]["Pid"]
                for row in self.lab.json("h2", "inspect", *self.shoal("ps", "-q").split())}

    def wait_for_port(self):
        wait_until(lambda: self.lab.on("h1", "curl", "-sm2", f"{self.env['ADDRESS']}:8080",
                                       check=False).stdout == "precious", "the port answers")

    def wait_for_service(self):
        wait_until(lambda: self.lab.shoal("h2", "exec", "app", "wget", "-qO-", "http://db",
                                          check=False).stdout == "precious", "the task answers")

    def damage_with_copy(self, path):
        self.lab("stop", "h2")
        for each in (path, path.with_name(path.name + ".copy")):
            each.write_bytes(b"garbage")

    def follow_remedy(self, name):
        volumes = self.shoal("volume", "ls", "-q")
        self.damage_with_copy(self.state / name)
        self.assertNotEqual(self.lab("start", "h2", check=False).returncode, 0)
        message = self.lab.log("h2", 1)
        self.assertIn(name, message)
        for command in re.findall("`([^`]+)`", message):
            self.lab.on("h2", "sh", "-c", command)
        self.lab("start", "h2")
        self.assertIn("app", self.shoal("ps", "--format", "{{.Names}}").split())
        self.assertEqual(self.shoal("volume", "ls", "-q"), volumes)

    def test_1_any_one_file_is_repaired_without_a_restart_of_containers(self):
        before = self.processes()
        self.lab("restart", "h2")
        # A file is named NAME.new only while the daemon writes it.
        files = [path for pattern in ("*", "*endpoints*/*") for path in self.state.glob(pattern)
                 if path.is_file() and path.suffix != ".new"]
        files += self.volumes.glob("orders/volume*")
        self.assertLessEqual({"node.state", "attachments", "cluster.cache", "local_networks"},
                             {path.name for path in files})
        for path in files:
            for name, harm in HARMS.items():
                with self.subTest(file=str(path), harm=name):
                    wait_until(path.exists, "the file is written again")
                    self.lab("stop", "h2")
                    path.write_bytes(harm(path.read_bytes()))
                    self.lab("start", "h2")
                    volume, = self.lab.json("h2", "volume", "inspect", "orders")
                    self.assertEqual(volume["Labels"], {"team": "shop"})
                    self.wait_for_port()
                    self.wait_for_service()
                    self.assertEqual(self.processes(), before)

    def test_2_a_container_whose_endpoint_is_lost_is_connected_again(self):
        endpoint = self.lab.json("h2", "inspect", "app")[0]["NetworkSettings"]["Networks"]["shop"]
        self.lab("stop", "h2")
        for directory in ("overlay_endpoints", "overlay_endpoints.copy"):
            (self.state / directory / endpoint["EndpointID"]).write_bytes(b"garbage")
        self.lab("start", "h2")
        self.assertIn("Shoal reconnects its own standalone containers", self.lab.log("h2", 100))
        wait_until(lambda: "reconnected a container" in self.lab.log("h2", 100), "it is back")
        self.assertIn("app", self.lab.endpoint_names("h1", "shop"))
        self.wait_for_service()

    def test_3_a_task_whose_endpoint_is_lost_is_replaced(self):
        task, = (row for row in self.lab.json("h1", "endpoint", "ls", "shop", "--json")
                 if row["Name"].startswith("db."))
        self.lab("stop", "h2")
        for directory in ("overlay_endpoints", "overlay_endpoints.copy"):
            (self.state / directory / task["ID"]).write_bytes(b"garbage")
        self.lab("start", "h2")
        self.lab.shoal("h1", "service", "update", "--force", "db")
        self.wait_for_service()

    def test_4_the_remedy_for_the_plugin_journal(self):
        self.follow_remedy("local_plugins")
        self.wait_for_port()

    def test_5_the_remedy_for_the_local_networks(self):
        self.follow_remedy("local_networks")
        self.shoal("network", "create", "back")
        self.shoal("restart", "app")
        self.wait_for_port()
        self.wait_for_service()

    def test_6_the_remedy_for_the_identity(self):
        old = json.loads(self.shoal("status", "--json"))["NodeID"]
        self.follow_remedy("node.state")
        self.wait_for_port()
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        self.shoal("join", "--token", token, self.lab.env("h1")["ADDRESS"] + ":2377")
        self.lab.shoal("h1", "node", "rm", "--force", old)
        wait_until(lambda: "app" in self.lab.endpoint_names("h1", "shop"), "it is reconnected",
                   deadline=90)
        # The slot waits for the former node, until the operator says that the host has its data.
        advice = wait_until(lambda: re.search("a new node has that hostname.*", remedy(
            self.lab, "h1", "slot-waiting")), "the slot sees h2")
        follow(self.lab, "h1", advice[0])
        self.wait_for_service()

    def test_7_the_remedies_for_the_options_of_a_device(self):
        device = self.files / "device"
        device.mkdir()
        (device / "file").write_text("on the device")
        create = ("volume", "create", "-o", "type=none", "-o", "o=bind", "-o", f"device={device}",
                  "disk")
        read = ("run", "--rm", "--network", "none", "-v", "disk:/d", "box", "cat", "/d/file")

        def lose_options():
            self.damage_with_copy(self.volumes / "disk/volume")
            self.lab("start", "h2")
            return self.lab.shoal("h2", *read, check=False).stderr
        self.shoal(*create)
        self.assertIn("create the volume again with the same options", lose_options())
        self.shoal(*create)
        self.assertEqual(self.shoal(*read), "on the device")
        follow(self.lab, "h2", lose_options())
        self.assertFalse((self.volumes / "disk").exists())
        self.assertEqual((device / "file").read_text(), "on the device")

    def test_8_the_remedy_for_dockers_networks(self):
        self.damage_with_copy(self.state / "docker-networks")
        self.lab("start", "h2")
        warning, = re.findall("plugin for dockerd is off.*", self.lab.log("h2", 99))
        follow(self.lab, "h2", warning)
        Path(self.env["LOG"]).write_text("")
        self.lab("restart", "h2")
        self.assertNotIn("plugin for dockerd is off", self.lab.log("h2", 99))


if __name__ == "__main__":
    main()
