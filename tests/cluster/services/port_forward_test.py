#!/usr/bin/env python3
"""`shoal port-forward` from a follower to a node behind NAT, with PostgreSQL and plain sockets."""
import os
import re
import select
import signal
import sys

import search_path  # noqa: F401
from containers import root_file_system
from debian_images import CLIENT, POSTGRES_BIN, ShopImages
from lab import run, slow, wait_until
from postgres import main
from sites import SitesTest

# The arguments are the port, the number of concurrent connections, and the bytes of each.
ECHO_CLIENT = """
import os, socket, sys, threading
port, count, size = map(int, sys.argv[1:])
def send(peer, data):
    peer.sendall(data)
    peer.shutdown(socket.SHUT_WR)
peers = [socket.create_connection(("127.0.0.1", port), 40) for _ in range(count)]
data = os.urandom(size)
for peer in peers:
    threading.Thread(target=send, args=(peer, data)).start()
print(sum(peer.makefile("rb").read() == data for peer in peers))
"""
IDLE_CLIENT = """
import socket, sys
peers = [socket.create_connection(("127.0.0.1", int(sys.argv[1])), 40) for _ in range(40)]
for peer in peers:
    peer.send(b"x")
    peer.recv(1)
print("open", flush=True)
try:
    print(peers[0].recv(1))
except ConnectionResetError:
    print("reset")
"""
# It uses its connection before and after it gets SIGUSR1.
PAUSING_CLIENT = """
import os, signal, socket, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
peer = socket.create_connection(("127.0.0.1", int(sys.argv[1])), 40)
peer.send(b"x")
peer.recv(1)
print(os.getpid(), flush=True)
signal.sigwait([signal.SIGUSR1])
peer.send(b"y")
print(peer.recv(1).decode())
"""
ECHO_SERVER = """
import socket, threading
def echo(peer):
    with peer:
        while data := peer.recv(65536):
            peer.sendall(data)
server = socket.create_server(("127.0.0.1", 7), backlog=200)
while True:
    threading.Thread(target=echo, args=(server.accept()[0],)).start()
"""
# The arguments are the address, the port and the user. With a fourth, it leaves after sending.
USERS_CLIENT = """
import os, socket, sys
address = socket.getaddrinfo(sys.argv[1].encode(), sys.argv[2], type=socket.SOCK_STREAM)[0]
os.setuid(int(sys.argv[3]))
with socket.socket(address[0]) as peer:
    try:
        peer.connect(address[4])
        peer.send(b"served")
        print("left" if sys.argv[4:] else peer.recv(9).decode())
    except ConnectionError:
        print("reset")
"""
HOST_PYTHON = [f"--mount=type=bind,readonly,src={path},dst={path}"
               for path in ("/usr", "/lib", "/lib64")]


class PortForward(SitesTest):
    HOSTS, MANAGERS, SITES = 3, 2, [("h3",)]

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "busybox.tar")
        cls.lab.shoal("h3", "import", cls.files / "busybox.tar", "busybox")
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--internal", "private")
        cls.service("echo", *HOST_PYTHON, "busybox", "/usr/bin/python3", "-Sc", ECHO_SERVER)

    @classmethod
    def service(cls, name, *arguments):
        cls.lab.shoal("h1", "service", "create", "--name", name, "--no-resolve-image",
                      "--constraint", "node.hostname==h3", "--network", "private",
                      "--stop-grace-period", "1ms", "--update-monitor", "1ms", *arguments)

    def start(self, *command):
        process = self.enterContext(self.lab.start("h2", *command))
        self.addCleanup(process.kill)
        return process

    def forward(self, target, port, *flags):
        self.forwarder = self.start("shoal", "port-forward", *flags, target, f"0:{port}")
        line = self.forwarder.stdout.readline() or self.forwarder.stderr.read()
        self.assertRegex(line, rf"^Forwarding 127\.0\.0\.1:\d+ to {target}:{port}\n")
        return re.search(r":(\d+)", line)[1]

    def echoed(self, port, count=1, size=1):
        return int(self.lab.on("h2", sys.executable, "-c", ECHO_CLIENT, port, count, size).stdout)

    def test_psql(self):
        archive = self.files / "postgres.tar"
        run("skopeo", "--insecure-policy", "copy", "-q", ShopImages(self.files).database(),
            f"docker-archive:{archive}:postgres:15")
        self.lab.shoal("h3", "load", "-i", archive)
        self.lab.on("h1", "sh", "-c", "echo sesame | shoal secret create db-password -")
        self.service("db", "--secret", "db-password", "postgres:15")
        rows = self.lab.on("h2", "env", "PGPASSWORD=sesame", CLIENT / POSTGRES_BIN / "psql", "-h",
                           "127.0.0.1", "-p", self.forward("db", 5432), "-U", "postgres", "-Atc",
                           "select generate_series(1, 100000)").stdout.split()
        self.assertEqual((len(rows), rows[-1]), (100000, "100000"))

    def test_large_and_many_connections_end_in_order(self):
        port = self.forward("echo.1", 7)
        self.assertEqual(self.echoed(port, size=20 << 20), 1)
        self.assertEqual(self.echoed(port, count=100, size=1000), 100)
        self.assertIn(f" 127.0.0.1:{port} ", self.lab.on("h2", "ss", "-ltn").stdout)
        self.assertIn("call=ExecInTask object=echo.1,7/tcp result=ok", self.lab.log("h2", 500))
        self.forwarder.send_signal(signal.SIGINT)
        self.assertEqual((self.forwarder.communicate(timeout=30)[1], self.forwarder.returncode),
                         ("", 0))

    def test_a_connection_survives_an_election(self):
        client = self.start(sys.executable, "-c", PAUSING_CLIENT, self.forward("echo", 7))
        pid = int(client.stdout.readline())
        self.lab("kill", "--daemon-only", "h1")
        self.lab("start", "h1")
        self.lab.shoal("h2", "service", "ls")
        os.kill(pid, signal.SIGUSR1)
        self.assertEqual(client.communicate(timeout=50), ("y\n", ""))

    def test_loopback_serves_only_the_caller_and_root(self):
        def answer(*arguments):
            return self.lab.on("h2", sys.executable, "-c", USERS_CLIENT, *arguments).stdout.strip()
        for address, target, other in (("127.0.0.1", "127.0.0.1", "reset"), ("::1", "::1", "reset"),
                                       ("::ffff:127.0.0.2", "::ffff:127.0.0.2", "reset"),
                                       ("0.0.0.0", "127.0.0.1", "served")):
            forwarder = self.start("env", "SUDO_UID=1234", "shoal", "port-forward", "--address",
                                   address, "echo", "0:7")
            port = re.search(r":(\d+) to", forwarder.stdout.readline())[1]
            self.assertEqual([answer(target, port, user) for user in (0, 1234, 1235)],
                             ["served", "served", other], address)
            if other == "reset":
                self.assertIn("belongs to user 1235", forwarder.stderr.readline())

    def test_a_closed_socket_does_not_pass_for_roots(self):
        port = self.forward("echo", 7)
        self.forwarder.send_signal(signal.SIGSTOP)
        self.lab.on("h2", sys.executable, "-c", USERS_CLIENT, "127.0.0.1", port, 1235, "leave")
        wait_until(lambda: not self.lab.on("h2", "ss", "-Htn", "state", "fin-wait-1").stdout,
                   "the client's FIN is acknowledged")
        self.forwarder.send_signal(signal.SIGCONT)
        self.assertTrue(select.select([self.forwarder.stderr], [], [], 30)[0], "it was served")
        self.assertRegex(self.forwarder.stderr.readline(), "closed its socket|user 1235")

    def test_it_follows_a_replaced_task(self):
        self.service("web", "busybox", "sh", "-c",
                     "cd /www; hostname >index.html; sleep 1; exec httpd -f -p $(hostname -i):80")
        url = f"http://127.0.0.1:{self.forward('web', 80)}"
        first = self.lab.on("h2", "curl", "-fsS", url).stdout
        self.lab.shoal("h3", "kill", first.strip())
        self.assertNotIn(self.lab.on("h2", "curl", "-fsS", url).stdout, ("", first))

    def test_a_standalone_container_on_another_node(self):
        def serve(host, name):
            self.addCleanup(self.lab.shoal, host, "rm", "-f", name)
            self.lab.shoal(host, "run", "-d", "--name", name, "--network", "none", "busybox", "sh",
                           "-c", f"echo {host} >/www/index.html; exec httpd -f -h /www")

        def page(port):
            return self.lab.on("h2", "curl", "-fsS", f"http://127.0.0.1:{port}").stdout

        serve("h3", "solo")
        port = self.forward("solo", 80)
        self.assertEqual(page(port), "h3\n")
        self.lab.shoal("h3", "restart", "-t0", "solo")
        self.assertEqual(page(port), "h3\n")
        self.assertIn("object=h3,solo,80/tcp result=ok", self.lab.log("h2", 500))

        self.lab.shoal("h1", "import", self.files / "busybox.tar", "busybox")
        serve("h1", "solo")
        self.assertIn("h1, h3 each run a container solo: choose one with --node",
                      self.lab.shoal("h2", "port-forward", "solo", "0:80", check=False).stderr)
        self.assertEqual(page(self.forward("solo", 80, "--node", "h1")), "h1\n")

    @slow
    def test_z_a_lost_daemon_resets_the_connections(self):
        port = self.forward("echo", 7)
        for host in ("h3", "h2"):
            client = self.start(sys.executable, "-c", IDLE_CLIENT, port)
            self.assertEqual(client.stdout.readline(), "open\n")
            self.lab.shoal("h1", "service", "exec", "echo", "/bin/true")
            self.lab("kill", "--daemon-only", host)
            self.assertEqual(client.communicate(timeout=50)[0], "reset\n")
            self.lab("start", host)
            wait_until(lambda: self.echoed(port), "the same command works again")

    def test_refusals(self):
        taken = self.forward("echo", 9)
        for host, arguments, words in (("h2", ("nothing", "80"), "no such service"),
                                       ("h2", ("echo.2", "80"), "no running task in slot 2"),
                                       ("h2", ("echo", f"{taken}:7"), "another local port"),
                                       ("h3", ("echo", "7"), "manager")):
            done = self.lab.shoal(host, "port-forward", *arguments, check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(words, done.stderr)
        # The reset may arrive before the client has seen its connection open.
        client = f"import socket; socket.create_connection(('127.0.0.1', {taken}), 40).recv(1)"
        self.assertIn("ConnectionResetError",
                      self.lab.on("h2", sys.executable, "-c", client, check=False).stderr)
        self.assertIn("port 9 of the task: Connection refused", self.forwarder.stderr.readline())

    def test_a_container_command_points_to_the_service(self):
        for command, hint in (("logs echo", "logs echo"), ("exec echo.1 ls", "exec echo.1"),
                              ("rm echo", "rm echo"), ("rm echo.1", "ps echo"),
                              ("inspect echo", "inspect echo"), ("stop echo", "scale echo="),
                              ("restart echo", "update --force"), ("cp echo:/a -", "ps echo")):
            self.assertIn(f"`shoal service {hint}",
                          self.lab.shoal("h1", *command.split(), check=False).stderr)
        self.assertNotIn("service", self.lab.shoal("h1", "logs", "other", check=False).stderr)
        self.service("spare", "busybox", "sleep", "999")
        for verb in ("restart", "rm"):
            hint = self.lab.shoal("h1", verb, "spare", check=False).stderr
            self.lab.shoal("h1", *re.search("`shoal (service .*?)`", hint)[1].split())
        self.assertEqual(self.lab.shoal("h1", "service", "ls", "--format", "{{.Name}}").stdout,
                         "echo\n")


if __name__ == "__main__":
    main()
