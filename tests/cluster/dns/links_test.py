"""A container's /etc/hosts, `--link` on the default bridge, `--mac-address` and `--log-opt tag`."""
import os
import time
from contextlib import suppress
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from lab import SOURCE, wait_until
from one_host import OneHostTest

MAC = "02:42:0a:00:00:63"


class Links(OneHostTest):
    def env(self, container):
        lines = self.shoal("exec", container, "env").stdout.splitlines()
        return dict(line.split("=", 1) for line in lines)

    def address(self, container):
        return self.inspect(container)["NetworkSettings"]["Networks"]["bridge"]["IPAddress"]

    def local_network(self, name, *flags):
        self.shoal("network", "create", *flags, name)
        self.addCleanup(self.shoal, "network", "rm", name)

    def test_a_link_passes_ports_and_variables(self):
        self.shoal("import", "-c", "EXPOSE 5432", "-c", "ENV DATA=/pg", self.files / "root.tar",
                   "postgres")
        self.start("db", "-e", "USER=shop", "--expose", "53/udp", image="postgres")
        self.start("web", "--link", "db:my-sql", "-e", "MY_SQL_ENV_USER=own")
        env, address = self.env("web"), self.address("db")
        self.assertEqual(env["MY_SQL_NAME"], "/web/my-sql")
        self.assertEqual(env["MY_SQL_PORT"], f"tcp://{address}:5432")
        self.assertEqual(env["MY_SQL_PORT_53_UDP_ADDR"], address)
        self.assertEqual({key: value for key, value in env.items() if "_ENV_" in key},
                         {"MY_SQL_ENV_DATA": "/pg", "MY_SQL_ENV_USER": "own"})

    def test_each_start_computes_the_variables_again(self):
        self.start("db", "--expose", "80")
        self.start("web", "--link", "db")
        first = self.address("db")
        self.lab("restart", "h1")
        self.shoal("kill", "db", "web")
        self.refused("Cannot link to a non running container: db", "start", "web")
        # A restarted daemon allocates from the subnet's start, so one of these takes the address.
        for number in range(2, int(first.rpartition(".")[2]) + 1):
            self.start(f"other{number}")
        self.shoal("start", "db", "web")
        self.assertNotEqual(self.address("db"), first)
        self.assertEqual(self.env("web")["DB_PORT"], f"tcp://{self.address('db')}:80")
        self.shoal("rm", "-f", "db")
        self.shoal("restart", "-t", "0", "web")
        self.assertEqual([key for key in self.env("web") if key.startswith("DB_")], [])

    def test_a_link_by_id_resolves(self):
        self.start("web", "--link", self.start("db") + ":sql")
        self.assertIn(self.address("db"),
                      self.shoal("exec", "web", "nslookup", "-type=a", "sql").stdout)

    def test_hosts_follows_the_linked_container(self):
        def linked():
            hosts = self.shoal("exec", "web", "cat", "/etc/hosts").stdout
            return [line for line in hosts.splitlines() if "sql" in line]
        self.start("db", "--hostname", "pg")
        self.start("web", "--link", "db:sql")
        self.assertEqual(linked(), [f"{self.address('db')}\tsql pg db"])
        self.shoal("kill", "db")
        wait_until(lambda: not linked(), "the line is removed")
        self.shoal("start", "db")
        wait_until(lambda: linked() == [f"{self.address('db')}\tsql pg db"], "the line is back")

    def test_a_late_cleanup_spares_the_files_of_the_next_container(self):
        """The kernel gives the inode number of a freed namespace to the next one."""
        links = Path(f"/proc/{self.lab.env('h1')['PID']}/root/run/shoal/names")
        old, new = (Path(self.inspect(each)["HostsPath"]).parent
                    for each in (self.start("old"), self.create("new")))
        # The cleanup reads this file, so a pipe stalls it as a slow disk does.
        (old / "netns").rename(old / "saved")
        os.mkfifo(old / "netns")
        self.shoal("kill", "old")

        def open_pipe():
            with suppress(OSError):  # It has no reader yet.
                return os.fdopen(os.open(old / "netns", os.O_WRONLY | os.O_NONBLOCK), "w")
        with wait_until(open_pipe, "the cleanup has begun"):
            (old / "saved").rename(old / "netns")
            time.sleep(0.5)  # The kernel frees a namespace in the background.
            starting = self.lab.start("h1", "shoal", "start", "new")
            wait_until(lambda: new in map(Path.readlink, links.iterdir()), "the start has begun")
        starting.communicate(timeout=60)
        self.assertIn(self.address("new"), self.shoal("exec", "new", "cat", "/etc/hosts").stdout)

    def test_only_the_default_bridge_refuses_an_unknown_container(self):
        self.refused('No such container: "nobody"', "create", "--link", "nobody", "box", "true")
        self.assertEqual(self.names(), [])
        self.local_network("own", "-d", "bridge")
        self.start("db", "--network", "own", "--link", "nobody", "--expose", "80")
        self.refused("does not belong to the default network", "run", "--rm", "--link", "db", "box",
                     "true")
        inside = self.shoal("run", "--rm", "--network", "own", "--link", "db", "box", "env").stdout
        self.assertNotIn("DB_", inside)
        self.refused("conflicting options", "create", "--network", "host", "--link", "db", "box")

    def test_a_mac_address_on_each_driver(self):
        plugin = self.lab.start("h1", "python3", "-B", SOURCE / "tests/cluster/programs/weaver.py",
                                "/run/docker/plugins/weaver.sock", self.files)
        self.addCleanup(plugin.communicate)
        self.addCleanup(plugin.kill)
        self.assertEqual(plugin.stdout.readline(), "ready\n")
        self.local_network("vlan", "-d", "macvlan", "-o", "parent=eth0", "--subnet", "10.89.0.0/24")
        self.local_network("wool", "-d", "weaver")
        networks = ("bridge", "vlan", "wool", self.network("wide"))
        for network in networks:
            self.start(f"on-{network}", "--network", network, "--mac-address", MAC.upper())
        self.lab("restart", "h1")
        self.shoal("restart", "-t", "0", "on-bridge")
        for network in networks:
            with self.subTest(network):
                self.assertIn(MAC, self.shoal("exec", f"on-{network}", "ip", "link").stdout)
                settings = self.inspect(f"on-{network}")["NetworkSettings"]["Networks"][network]
                self.assertEqual(settings["MacAddress"], MAC)
        self.assertIn(MAC, (self.files / "state").read_text())
        seen = self.shoal("run", "--rm", "box", "sh", "-c",
                          f"ping -c 1 {self.address('on-bridge')} && ip neigh").stdout
        self.assertIn(MAC, seen)

    def test_a_mac_address_that_cannot_be_used_is_refused(self):
        for mac in ("02:42", "01:00:5e:00:00:01", "00:00:00:00:00:00"):
            self.refused("invalid MAC address", "create", "--mac-address", mac, "box", "true")
        self.start("owner", "--mac-address", MAC)
        self.start("wide-owner", "--network", self.network("wide"), "--mac-address", MAC)
        self.local_network("passed", "-d", "macvlan", "-o", "parent=eth0", "-o",
                           "macvlan_mode=passthru", "--subnet", "10.90.0.0/24")
        for network, message in (("bridge", "already used by endpoint"),
                                 ("wide", "already used by endpoint"),
                                 ("passed", "no MAC address of their own"),
                                 ("none", "conflicting options")):
            self.refused(message, "run", "--rm", "--network", network, "--mac-address", MAC, "box",
                         "true")

    def test_logs_show_the_tag_with_details(self):
        tag = "{{.ImageName}}/{{.Name}} {{.ID}}"
        container = self.start("tagged", "--log-opt", f"tag={tag}", command=("echo", "hello"))
        self.shoal("wait", "tagged")
        self.assertEqual(self.inspect("tagged")["HostConfig"]["LogConfig"]["Config"], {"tag": tag})
        self.assertEqual(self.shoal("logs", "tagged").stdout, "hello\n")
        self.assertEqual(self.shoal("logs", "--details", "tagged").stdout,
                         f"tag=box%2Ftagged+{container[:12]} hello\n")

    def test_service_logs_show_the_tag_with_details(self):
        self.service("talker", "--network", "host", "--log-opt", "tag=shop-{{.DaemonName}}",
                     command=("echo", "hello"))
        shown = wait_until(
            lambda: self.shoal("service", "logs", "--raw", "--details", "talker").stdout,
            "the task has written")
        self.assertEqual(shown, "tag=shop-shoal hello\n")


if __name__ == "__main__":
    main()
