#!/usr/bin/env python3
"""The daemon relays IPv6 clients to an endpoint that has only IPv4."""
import json

import search_path  # noqa: F401
from lab import ClusterTest, main, wait_until
from workload import TRAFFIC, Workload

# It answers with its client's address.
SERVER = """import socket, sys
server = socket.create_server(("", 80), family=getattr(socket, sys.argv[1]))
while True:
    connection, client = server.accept()
    connection.recv(999)
    connection.sendall(f"HTTP/1.0 200 OK\\r\\n\\r\\n{client[0]}".encode())
    connection.close()
    if sys.argv[1] == "AF_INET" and client[0] == "127.0.0.1":
        break
"""


class PortRelay(ClusterTest):
    HOSTS = 2

    def say(self, address, port, protocol="tcp"):
        """Sends a line from the host to an echo server."""
        done = self.lab.on("h1", "python3", "-B", TRAFFIC, "say", address, port, protocol,
                           check=False)
        return json.loads(done.stdout)["result"] if done.stdout else "lost"

    def test_ipv6_clients_reach_an_ipv4_endpoint_only_where_a_mapping_says_so(self):
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "front")
        mappings = ("8080:80", "8080:80/udp", "[::]:8081:80", "[::]:8081:80/udp")
        web = Workload(self, "h1", "web").attach("front", *(f"--publish={m}" for m in mappings))
        web.serve("echo", 80)
        address = self.lab.env("h1")["ADDRESS6"]

        def answers():
            return [self.say(to, port, protocol) for protocol in ("tcp", "udp")
                    for to, port in (("::1", 8080), (address, 8080), (address, 8081))]
        self.assertEqual(answers(), ["ok", "lost", "ok"] * 2)
        self.lab("restart", "h1")
        self.assertEqual(answers(), ["ok", "lost", "ok"] * 2)

    def test_a_named_address_follows_the_family_of_a_server_on_an_overlay(self):
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "wide")
        app = Workload(self, "h1", "app").attach("wide", "-p", "9080:80", "-p", "[::]:9081:80")
        address = self.lab.env("h1")["ADDRESS6"]

        def client_at(port):
            return self.lab.on("h2", "curl", "-sm2", f"[{address}]:{port}", check=False).stdout

        app.start("python3", "-c", SERVER, "AF_INET")
        for _ in range(2):
            wait_until(lambda: "." in client_at(9081), "the port is relayed to IPv4")
            self.assertEqual(client_at(9080), "")
            self.lab("restart", "h1")
        app.run("curl", "-s", "127.0.0.1")  # This ends the server.
        app.start("python3", "-c", SERVER, "AF_INET6")
        client = self.lab.env("h2")["ADDRESS6"]
        wait_until(lambda: client_at(9081) == client, "the kernel forwards the port")


if __name__ == "__main__":
    main()
