#!/usr/bin/env python3
"""An exposed network's names on one Debian 12 machine with systemd-resolved, through a reboot."""
from booted import MachinesTest, main

# The machine's other name server. It knows every name, and records the questions.
UPSTREAM = """
import socket
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("127.0.0.99", 53))
while True:
    query, peer = server.recvfrom(4096)
    end = query.index(0, 12) + 5
    with open("/run/questions", "a") as log:
        print(query[12:end], file=log)
    count = query[end - 3] == 1
    record = bytes.fromhex("c00c 0001 0001 00000000 0004 c0000201") * count
    server.sendto(query[:2] + bytes([0x81, 0x80, 0, 1, 0, count, 0, 0, 0, 0]) + query[12:end] +
                  record, peer)
"""


class Resolved(MachinesTest):
    hosts = ("h1",)
    offered = ("systemd-resolved",)

    def sh(self, script):
        return self.on("h1", "sh", "-ec", script).stdout

    def address(self, name):
        return self.on("h1", "getent", "ahostsv4", name, check=False).stdout.split(" ")[0]

    def start_upstream(self):
        self.on("h1", "systemd-run", "python3", "-c", UPSTREAM)
        self.wait_until(lambda: self.address("other.example") == "192.0.2.1", "other names work")

    def check_names(self):
        self.wait_until(lambda: self.address("first.net.shoal").startswith("10.77.0."),
                        "the container's name resolves")
        self.assertIn("10.77.0.", self.sh("resolvectl query -4 first.net.shoal"))
        self.assertEqual(self.address("absent.net.shoal"), "")
        self.assertEqual(self.address("first.elsewhere.shoal"), "192.0.2.1")
        self.assertEqual(self.sh("cat /etc/hosts"), self.hosts_file)

    def step_install(self):
        self.boot("h1")
        self.apt("h1", "update")
        self.apt("h1", "install", "--no-install-recommends", "containerd", "systemd-resolved",
                 self.old)
        self.sh("""echo DNS=127.0.0.99 >>/etc/systemd/resolved.conf
            ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
            systemctl enable systemd-resolved; systemctl restart systemd-resolved""")
        self.hosts_file = self.sh("cat /etc/hosts")
        self.start_upstream()
        self.run_first_container()
        self.shoal("h1", "update", "--restart", "always", "first")

    def step_expose(self):
        self.shoal("h1", "network", "expose", "net")
        self.check_names()
        self.assertNotIn("x03net", self.sh("cat /run/questions"))
        self.on("h1", "python3", "-c",
                "import socket; socket.create_connection(('first.net.shoal', 80), 60)")

    def step_restarts(self):
        self.sh("systemctl stop shoald; systemctl restart systemd-resolved")
        self.check_names()
        self.sh("systemctl start shoald")
        self.sh("cd /sys/class/net; resolvectl revert shoal_x*")
        self.check_names()

    def step_reboot(self):
        self.reboot("h1")
        self.start_upstream()
        self.check_names()

    def step_unexpose(self):
        self.shoal("h1", "network", "unexpose", "net")
        self.wait_until(lambda: self.address("first.net.shoal") == "192.0.2.1",
                        "the name is no longer diverted")

    def test_names(self):
        self.run_steps(self.step_install, self.step_expose, self.step_restarts, self.step_reboot,
                       self.step_unexpose)


if __name__ == "__main__":
    main()
