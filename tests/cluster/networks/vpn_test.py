#!/usr/bin/env python3
"""`shoal vpn` on h2, which runs no daemon, into overlays of h1 through a real sshd."""
import contextlib
import os
import re
import select
import shutil
import signal
import sys
import tempfile
from pathlib import Path

import search_path  # noqa: F401
import postgres
import ssh_server
import transcripts
from debian_images import CLIENT, POSTGRES_BIN, ShopImages
from lab import SKIPPED, SOURCE, has_exited, run, slow, wait_until

VPN = "shoal -H ssh://USER@HOST vpn"
SERVER = ("busybox", "httpd", "-f", "-h", "/www")
PAGE = "the page\n"
V4, V6, LAPTOP = "10.21.0.9", "fd21::9", "169.254.83.53"
STATE = "ip -br link; ip route; ip -6 route show proto static; ip rule; cat /etc/hosts"
UDP_ECHO = """import socket
server = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
server.bind(("::", 7))
while True:
    server.sendto(*server.recvfrom(99))
"""
UDP_CLIENT = """import socket, sys
client = socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET, socket.SOCK_DGRAM)
client.settimeout(1)
client.sendto(b"echo", (sys.argv[1], 7))
assert client.recv(99) == b"echo"
"""
# The namespace `guest` stands for a container on the laptop, and for a machine on its LAN.
GUEST = """ip netns add guest
ip link add guest type veth peer eth0 netns guest
ip address add 172.30.0.1/24 dev guest
ip link set guest up
ip -n guest address add 172.30.0.2/24 dev eth0
ip -n guest link set eth0 up
ip -n guest route add default via 172.30.0.1
ip netns exec guest sysctl -q net.ipv4.ip_default_ttl=255
sysctl -q net.ipv4.ip_forward=1
nft 'table ip guest { chain c { type nat hook postrouting priority 90; counter masquerade; }; }'
"""


class Vpn(ssh_server.SshTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab.shoal("h2", "leave")
        cls.manager("node", "rm", "--force", "h2")
        cls.lab("kill", "h2")
        cls.manager("network", "create", "-d", "overlay", "--attachable", "--ipv6", "--subnet",
                    "10.21.0.0/24", "--subnet", "fd21::/64", "net")
        cls.manager("run", "-d", "--name", "web", "--network", "net", "--ip", V4, "--ip6", V6,
                    "--network-alias", "site", "--cap-add", "NET_ADMIN", *SERVER)

    @classmethod
    def manager(cls, *words):
        return cls.lab.shoal("h1", *words).stdout

    def line(self, pipe):
        """Reads no further than the line, so that select() sees the next one."""
        text = b""
        while not text.endswith(b"\n"):
            self.assertTrue(select.select([pipe], [], [], 60)[0], f"it is silent after {text}")
            if not (byte := os.read(pipe.fileno(), 1)):
                break
            text += byte
        return text.decode()

    def start(self, command=f"{VPN} net"):
        process = self.enterContext(self.lab.start("h2", *self.command([f"exec {command}"])))
        self.addCleanup(process.terminate)
        process.greeting = self.line(process.stdout) or self.line(process.stderr)
        self.assertIn("Connected to", process.greeting)
        process.greeting += self.line(process.stdout)
        return process

    def page(self, host):
        return self.lab.on("h2", "curl", "-gfsm", 2, f"http://{host}/", check=False).stdout

    def clients(self):
        return [name for name in self.lab.endpoint_names("h1", "net") if name.startswith("vpn-")]

    def state(self):
        gateways = self.lab.on("h1", "grep", "/gateways/", "/proc/mounts", check=False).stdout
        return self.lab.on("h2", "sh", "-c", STATE).stdout, gateways, self.clients()

    def refusal(self, command, user="member"):
        done = self.client([command], user, check=False)
        self.assertNotEqual(done.returncode, 0)
        return done.stderr

    @contextlib.contextmanager
    def cut(self, verdict):
        self.lab.on("h1", "nft", "table inet cut { chain c { type filter hook input priority 0; "
                    f"tcp dport 22 {verdict}; }}; }}")
        try:
            yield
        finally:
            self.lab.on("h1", "nft", "delete table inet cut")

    def test_the_guide(self):
        archive = self.files / "postgres.tar"
        run("skopeo", "--insecure-policy", "copy", "-q", ShopImages(self.files).database(),
            f"docker-archive:{archive}:postgres:15")
        self.manager("load", "-i", archive)
        page = (SOURCE / "docs/guides/access.md").read_text(encoding="utf-8")
        page = page.split("## From other systems")[0].replace("laptop$", "h2$")
        for step in transcripts.parse("\n".join(re.findall(r"(?s)```console\n.*?```", page))):
            command = step.command.replace("psql", str(CLIENT / POSTGRES_BIN / "psql"))
            if command.startswith("sudo "):
                vpn = self.start(command[command.index("shoal "):])
                self.assertEqual(vpn.greeting, step.output)
            elif "psql" in command:
                rows = wait_until(lambda: self.lab.on(step.host, "sh", "-c", command), command, 60)
                self.assertEqual(rows.stdout, step.output)
            else:
                self.lab.on(step.host, "sh", "-c", command)
        self.assertIn("call=Vpn object=shop,alice result=ok user=member", self.lab.log("h1", 500))

    def test_names_families_and_protocols(self):
        self.start()
        for host in (V4, f"[{V6}]", "web.net.shoal", "site.net.shoal"):
            wait_until(lambda: self.page(host) == PAGE, f"{host} answers")
        for address in (V4, V6):
            self.lab.on("h2", "busybox", "ping", "-c1", "-W5", "-s3000", address)
        pid = self.manager("inspect", "-f", "{{.State.Pid}}", "web").strip()
        echo = self.enterContext(
            self.lab.start("h1", "nsenter", "-n", "-t", pid, sys.executable, "-c", UDP_ECHO))
        self.addCleanup(echo.kill)
        for address in (V4, V6):
            wait_until(lambda: self.lab.on("h2", sys.executable, "-c", UDP_CLIENT, address), "UDP")
        self.manager("exec", "web", "sh", "-c", "head -c 20000000 /dev/urandom >/www/large")
        self.assertEqual(self.lab.on("h2", "sh", "-c", f"curl -fsm 30 {V4}/large | md5sum").stdout,
                         self.manager("exec", "web", "sh", "-c", "md5sum </www/large"))
        self.manager("service", "create", "-d", "--name", "api", "--network", "net",
                     "--no-resolve-image", "--stop-grace-period", "1ms", *SERVER)
        self.addCleanup(self.manager, "service", "rm", "api")
        wait_until(lambda: self.page("api.net.shoal") == PAGE, "a new service answers at its VIP")

    def test_nothing_stays_behind(self):
        before = self.state()
        for number in (signal.SIGINT, signal.SIGKILL):
            process = self.start()
            self.assertEqual(len(self.clients()), 1)
            children = run("pgrep", "-P", process.pid).stdout.split()
            words = " ".join(Path(f"/proc/{pid}/cmdline").read_text() for pid in children)
            self.assertFalse(Path(re.search(r"-L(/tmp/[^:]+)", words)[1]).exists())
            process.send_signal(number)
            self.assertEqual(process.wait(30), 0 if number == signal.SIGINT else -number)
            wait_until(lambda: self.state() == before and all(map(has_exited, children)),
                       "both machines are as before")

    def test_only_the_laptops_own_processes_get_in(self):
        self.start()
        wait_until(lambda: self.page(V4) == PAGE, "the laptop gets in")
        self.lab.on("h2", "sh", "-ec", GUEST)
        self.addCleanup(self.lab.on, "h2", "sh", "-c", "ip link del guest; ip netns del guest; "
                        "nft delete table ip guest")
        guest = ("ip", "netns", "exec", "guest", "busybox", "ping", "-c1", "-W1")
        self.lab.on("h2", *guest, self.address)
        self.assertEqual(self.lab.on("h2", *guest, V4, check=False).returncode, 1)

    def test_the_overlay_gains_no_way_out(self):
        self.start()
        endpoint, = self.lab.json("h1", "endpoint", "inspect", *self.clients())
        gateway = re.search(r"10\.21\.0\.\d+", str(endpoint["Addresses"]))
        ping = ("exec", "web", "ping", "-c1", "-W1")
        wait_until(lambda: self.manager(*ping, gateway[0]), "the gateway answers")
        for address in (LAPTOP, self.lab.env("h2")["ADDRESS"]):
            self.manager("exec", "web", "ip", "route", "add", address, "via", gateway[0])
            self.addCleanup(self.manager, "exec", "web", "ip", "route", "del", address)
            self.assertEqual(self.lab.shoal("h1", *ping, address, check=False).returncode, 1)

    def test_a_policy_names_the_laptop(self):
        self.manager("run", "-d", "--name", "guarded", "--network", "net", "-l",
                     "shoal.allow.in=container:alice:80", *SERVER)
        self.addCleanup(self.manager, "rm", "-f", "guarded")
        alice = self.start(f"{VPN} --name alice net")
        wait_until(lambda: self.page("guarded.net.shoal") == PAGE, "alice gets in")
        alice.terminate()
        alice.wait(30)
        self.start(f"{VPN} --name bob net")
        wait_until(lambda: self.page("web.net.shoal") == PAGE, "bob is on the network")
        self.assertEqual(self.page("guarded.net.shoal"), "")

    def test_it_reconnects(self):
        process = self.start()
        # The node does not notice this loss, so the new connection must replace the old one.
        with self.cut("reject with tcp reset"):
            self.page(V4)
            while "reconnecting" not in (line := self.line(process.stderr)):
                self.assertTrue(line, "the command has ended")
            self.assertIn("dev shoal_x", self.lab.on("h2", "ip", "route", "get", V4).stdout)
        wait_until(lambda: self.page("web.net.shoal") == PAGE, "it is back after the cut")
        self.lab("restart", "h1")
        wait_until(lambda: self.page("web.net.shoal") == PAGE, "it is back after the restart", 60)
        self.assertEqual(len(self.clients()), 1)

    @slow
    def test_a_silent_peer_is_dropped_at_both_ends(self):
        self.start()
        with self.cut("drop"):
            wait_until(lambda: not self.clients(), "the node removes the endpoint", 60)
        wait_until(lambda: self.page(V4) == PAGE, "it is back", 90)

    def test_ssh_runs_as_the_user_of_sudo(self):
        programs = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (programs / "ssh").write_text("#!/bin/sh\necho ssh runs as $(id -u):$(id -G) >&2; exit 1\n")
        for path in (programs, programs / "ssh"):
            path.chmod(0o755)
        said = self.refusal(f"PATH={programs}:$PATH SUDO_UID=1234 SUDO_GID=1235 {VPN} net")
        self.assertIn("ssh runs as 1234:1235\n", said)
        self.assertIn("sudo --preserve-env=SSH_AUTH_SOCK", said)

    def test_it_ends_with_its_endpoint(self):
        process = self.start()
        self.manager("detach", "net", *self.clients())
        self.assertNotEqual(process.wait(30), 0)
        self.assertIn("disconnected from the network", process.stderr.read())
        self.assertNotIn("net.shoal", self.state()[0])

    def test_refusals(self):
        before = self.state()
        self.assertIn("shoal network expose net", self.refusal("shoal vpn net"))
        self.assertIn("nothing", self.refusal(f"{VPN} nothing"))
        self.assertIn('the group "shoal"', self.refusal(f"{VPN} net", "guest"))
        self.assertIn("another name with --name", self.refusal(f"{VPN} --name web net"))
        for take, undo, words in (
                ("address add 10.21.0.77/32 dev lo", "address del 10.21.0.77/32 dev lo",
                 "subnet 10.21.0.0/24 of network net overlaps 10.21.0.77/32"),
                ("rule add to 10.21.0.0/16 prohibit", "rule del to 10.21.0.0/16 prohibit",
                 "diverts subnet 10.21.0.0/24")):
            self.lab.on("h2", "ip", *take.split())
            try:
                self.assertIn(words, self.refusal(f"{VPN} net"))
            finally:
                self.lab.on("h2", "ip", *undo.split())
        wait_until(lambda: self.state() == before, "nothing stays behind")
        self.start()
        self.assertIn("already reaches", self.refusal(f"{VPN} --name second net"))
        wait_until(lambda: self.page("web.net.shoal") == PAGE, "the first command is unharmed")


if __name__ == "__main__":
    if not (ssh_server.SERVER.exists() and shutil.which("ssh")):
        print("SKIPPED: run sudo deploy/install-packages test image", file=sys.stderr)
        sys.exit(SKIPPED)
    postgres.main()
