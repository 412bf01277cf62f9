#!/usr/bin/env python3
"""Three machines with systemd and Shoal's package keep their cluster through reboots."""
from pathlib import Path

from outer import SLOW_SECONDS, OuterTest, main

HOSTS = ("h1", "h2", "h3")
COUNT_STARTS = "echo started >>/data/starts; exec httpd -f -h /data"


class Servers(OuterTest):
    def boot_id(self, host):
        return self.vm.on(host, "cat", "/proc/sys/kernel/random/boot_id").stdout

    def step_up(self):
        self.vm("up", len(HOSTS), "--systemd", timeout=SLOW_SECONDS)
        for host in HOSTS:
            self.assertEqual(self.vm.paste(host, "systemctl is-system-running --wait\n"
                                                 "systemctl is-active systemd-udevd shoald\n"
                                                 "dpkg-query -S /usr/bin/shoald"),
                             "running\nactive\nactive\nshoal: /usr/bin/shoald\n")

    def step_readme(self):
        self.vm.paste_readme_example()

    def step_publish(self):
        self.vm.shoal("h1", "service", "create", "--name", "page", "--publish", "8080:80",
                      "--constraint", "node.hostname==h2", "--hostname", "page", "--init",
                      "busybox", "httpd", "-f", "-h", "/etc")
        self.service = self.forward("h3", 8080)
        self.wait_for_page(f"{self.service}/hostname", "page\n")
        self.vm.shoal("h3", "run", "-d", "--name", "counter", "--restart", "always", "--init", "-v",
                      "data:/data", "-p", "8081:80", "busybox", "sh", "-c", COUNT_STARTS)
        self.counter = self.forward("h3", 8081)
        self.wait_for_page(f"{self.counter}/starts", "started\n")

    def wait_for_cluster(self, starts):
        self.wait(lambda: self.vm.shoal("h1", "node", "ls", "--format", "{{.Status}}").stdout ==
                  "Ready\n" * len(HOSTS), "all nodes are ready")
        self.wait_for_page(f"{self.counter}/starts", "started\n" * starts)
        self.wait_for_page(f"{self.service}/hostname", "page\n")

    def step_reboot_every_machine(self):
        before = {self.boot_id(host) for host in HOSTS}
        self.vm.paste("h2", "echo kept >/etc/note")
        self.vm("reboot", "all", timeout=SLOW_SECONDS)
        self.assertEqual(before & {self.boot_id(host) for host in HOSTS}, set())
        self.wait_for_cluster(starts=2)
        self.assertEqual(self.vm.paste("h2", "cat /etc/note"), "kept\n")

    def step_a_machine_reboots_itself(self):
        before = self.boot_id("h3")
        self.vm.on("h3", "sudo", "reboot", check=False)
        self.wait(lambda: self.boot_id("h3") != before, "h3 has booted again")
        self.wait_for_cluster(starts=3)

    def step_the_daemon_commands_use_the_unit(self):
        def state():
            return self.vm.on("h2", "systemctl", "show", "--value", "-p", "MainPID,ExecMainStatus",
                              "shoald").stdout.split()

        self.vm("kill", "h2")
        self.assertEqual(state(), ["0", "9"])
        self.vm("start", "h2")
        self.assertEqual(state()[0], self.vm.env("h2")["PID"])
        self.vm("stop", "h2")
        self.assertEqual(state(), ["0", "0"])
        self.assertRegex(self.vm("status").stdout, "h2 .* stopped")
        self.assertIn("shoald.service", Path(self.vm("log", "h2").stdout.strip()).read_text())

    def test_a_cluster_of_servers(self):
        self.run_steps(self.step_up, self.step_readme, self.step_publish,
                       self.step_reboot_every_machine, self.step_a_machine_reboots_itself,
                       self.step_the_daemon_commands_use_the_unit, self.step_down_leaves_nothing)


if __name__ == "__main__":
    main()
