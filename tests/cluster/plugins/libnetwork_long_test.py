#!/usr/bin/env python3
"""The plugin for dockerd in cases that wait for Docker's retries or need their own lab."""
import signal
from pathlib import Path

import search_path  # noqa: F401
import dockerd
from containers import ContainerdTest, root_file_system
from lab import wait_until
from libnetwork_test import PAGE, PLUGIN, SERVE, SHOAL, PluginTest, main


class Outages(PluginTest):
    CLEAR = True

    def test_both_daemons_are_killed(self):
        self.overlay("crash", "--subnet", "10.33.0.0/24")
        for docker in (self.d1, self.d2):
            docker("network", "create", *SHOAL, "--subnet", "10.33.0.0/24", "crash")
        self.serve(self.d1, "kept", "crash", "--restart", "always", "--ip", "10.33.0.9",
                   "--stop-signal", "KILL")
        self.serve(self.d1, "lost", "crash", "--stop-signal", "KILL")
        self.serve(self.d2, "live", "crash")
        self.has_endpoints("crash", "kept", "live", "lost")
        self.lab("kill", "h2")
        self.d2("rename", "live", "restored")
        for docker in (self.d1, self.d2):
            docker.kill()
        self.lab("start", "h2")
        for docker in (self.d1, self.d2):
            docker.start()
        self.has_endpoints("crash", "kept", "restored")
        self.reaches(self.d2, "restored", "kept", "10.33.0.9")
        self.reaches(self.d1, "kept", "restored")

    def test_a_container_and_its_network_are_removed_while_shoald_is_down(self):
        self.shared("missed")
        self.serve(self.d2, "gone", "missed")
        self.has_endpoints("missed", "gone")
        self.lab("kill", "h2")
        self.d2("rm", "-f", "gone", timeout=180)
        self.d2("network", "rm", "missed", timeout=180)
        self.lab("start", "h2")
        self.has_endpoints("missed")
        stored = Path(self.lab.env("h2")["STATE_DIR"], "docker-networks")
        wait_until(lambda: not stored.exists(), "the network is forgotten")

    def test_dockerd_starts_containers_before_shoald_is_back(self):
        self.overlay("boot", "--subnet", "10.34.0.0/24")
        self.d2("network", "create", *SHOAL, "--subnet", "10.34.0.0/24", "boot")
        self.d1("network", "create", *SHOAL, "boot")
        self.serve(self.d2, "web", "boot", "--restart", "always", "--ip", "10.34.0.9")
        self.serve(self.d1, "client", "boot")
        pid, netns = self.d2("inspect", "-f", "{{.State.Pid}} {{.NetworkSettings.SandboxKey}}",
                             "web").stdout.split()
        self.lab("kill", "h2")
        self.d2.kill()
        self.lab.on("h2", "sh", "-c", f"kill -9 {pid}; umount {netns}")
        self.d2.start(wait=False)
        wait_until(lambda: "Unable to connect to plugin" in self.d2.log(), "dockerd waits")
        self.lab("start", "h2")
        self.d2.start()
        self.reaches(self.d1, "client", "web", "10.34.0.9")
        self.has_endpoints("boot", "client", "web")

    def test_the_exemptions_outlive_a_restart_of_dockerd_and_a_flush(self):
        self.shared("rules")
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "local")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "local")

        def is_last():
            return self.lab.on("h1", "iptables", "-S", "FORWARD").stdout.endswith("SHOAL-FORWARD\n")
        wait_until(is_last, "Shoal's links are exempt")
        self.d1.kill(signal.SIGTERM)
        self.lab.on("h1", "iptables", "-F")
        self.d1.start()
        wait_until(is_last, "Shoal's links are exempt again")


class ShoalFirst(ContainerdTest):
    """Shoal has enabled forwarding and taken 172.17.0.0/16 before dockerd starts."""
    JOIN = False

    def test_both_runtimes_work_and_a_host_without_a_cluster_says_so(self):
        root_file_system(self.files / "box.tar")
        self.lab.shoal("h1", "import", self.files / "box.tar", "box")
        self.lab.shoal("h1", "run", "-d", "-p", "8080:80", *SERVE)
        docker = dockerd.LabDockerd(self.lab, "h1")
        self.addCleanup(docker.close)
        docker("network", "create", *SHOAL, "shop")
        self.assertIn("shoal init", docker("run", "--network", "shop", "box", check=False).stderr)
        self.lab.shoal("h1", "init", "--advertise-addr", self.lab.env("h1")["ADDRESS"])
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "shop")
        h1, h2 = (self.lab.env(host)["ADDRESS"] for host in self.hosts)
        for network in ("shop", "bridge"):
            docker("run", "--rm", "--network", network, "box", "ping", "-c1", "-W5", h2)
        docker("run", "-d", "--network", "shop", "-p", "8081:80", *SERVE)
        for port in (8080, 8081):
            wait_until(lambda: self.lab.on("h2", "curl", "-sm2", f"http://{h1}:{port}/").stdout
                       == PAGE, f"port {port} answers")

    def test_the_socket_is_configurable_and_never_stolen(self):
        def inode():
            return self.lab.on("h2", "stat", "-c", "%i", PLUGIN).stdout
        before = inode()
        for number, (setting, logged) in enumerate((
                ("", "another program has the socket"),
                ('docker-plugin-socket = "/proc/absent/shoal.sock"', "plugin for dockerd is off"),
                ('docker-plugin-socket = ""', "listening"),
                ('docker-plugin-socket = "/run/moved.sock"', "listening"))):
            directory = Path(self.files, str(number))
            directory.mkdir()
            (directory / "config").write_text(setting)
            second = self.lab.start("h2", "unshare", "--net", "shoald", "--config-file",
                                    directory / "config", "--state-dir", directory / "state",
                                    "--run-dir", directory / "run")
            try:
                wait_until((directory / "run/shoal.sock").exists, "the second daemon listens")
                if "moved" in setting:
                    wait_until(lambda: self.lab.on("h2", "test", "-S", "/run/moved.sock"), setting)
            finally:
                second.terminate()
                self.assertIn(logged, second.communicate()[1])
            self.assertEqual(inode(), before)


if __name__ == "__main__":
    main()
