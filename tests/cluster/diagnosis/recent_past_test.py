#!/usr/bin/env python3
"""`shoal doctor` names slow or flapping links and recent crashes, and judges no node wrongly."""
import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from doctor_test import Doctor
from lab import wait_until

# It keeps 600 kB in the queue of a link that sends 250 kB each second.
BACKUP = """import json, socket, subprocess, sys, time
SO_SNDBUFFORCE = 32
out = socket.socket(type=socket.SOCK_DGRAM)
out.setsockopt(socket.SOL_SOCKET, SO_SNDBUFFORCE, 1 << 23)
for _ in range(300):
    queued = json.loads(subprocess.getoutput("tc -s -j qdisc show dev eth0"))[0]["backlog"]
    for _ in range(max(0, 600_000 - queued) // 1192):
        out.sendto(bytes(1150), (sys.argv[1], 9))
    time.sleep(0.2)
"""


class Links(Doctor, ContainerdTest):
    CLEAR = True
    HOSTS = 3

    def sees(self, state, host="h1", peer="h3"):
        members = self.lab.json(host, "status", "--json")["Members"]
        return [each["State"] for each in members if each["Hostname"] == peer] == [state]

    def interrupt(self, begin, end):
        for _ in range(3):
            self.lab(*begin)
            wait_until(lambda: self.sees("failed"), "h1 has lost h3")
            self.lab(*end)
            wait_until(lambda: self.sees("alive"), "h1 has found h3", 60)

    def test_a_crash_after_the_monitor_period_is_in_the_last_line(self):
        self.expect()
        root_file_system(self.files / "busybox.tar")
        self.lab.shoal("h1", "import", self.files / "busybox.tar", "busybox")
        self.lab.shoal("h1", "service", "create", "--name", "once", "--restart-delay", "1s",
                       "--constraint", "node.hostname==h1", "busybox", "sleep", "1000")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "once")
        self.lab.shoal("h1", "kill", self.lab.shoal("h1", "ps", "-q").stdout.strip())
        wait_until(lambda: self.lab.shoal("h1", "doctor").stdout.endswith(
            "\nFound 1 note that may explain failing requests.\n"), "doctor counts the note")

    def test_a_congested_link_has_no_blocked_port(self):
        self.shell("h3", "tc qdisc add dev eth0 root tbf rate 2mbit burst 16k limit 8m")
        self.addCleanup(self.shell, "h3", "tc qdisc del dev eth0 root")
        backup = self.lab.start("h3", "python3", "-c", BACKUP, self.lab.env("h2")["ADDRESS"])
        self.addCleanup(backup.communicate)
        self.addCleanup(backup.kill)
        self.expect(("link-slow", "h3"), complete=False)

    def test_outages_count_as_flapping_but_restarts_do_not(self):
        self.lab("restart", "all")
        self.interrupt(("kill", "h3"), ("start", "h3"))
        self.expect()
        self.interrupt(("cut", "h3"), ("heal",))
        self.expect(("link-flapping", "h3"))
        self.assertEqual(self.lab.json("h1", "status", "--json")["Health"], [])

    def test_removed_nodes_judge_no_other(self):
        self.lab("cut", "h2")
        self.lab.shoal("h1", "node", "rm", "--force", "h2")
        wait_until(lambda: self.sees("failed", "h2", "h1"), "h2 has lost h1")
        self.lab("heal")
        self.expect(("node-rejected", "removed"), host="h2")


if __name__ == "__main__":
    main()
