#!/usr/bin/env python3
"""The daemon relays IPv6 clients to an endpoint that has only IPv4."""
import json

import search_path  # noqa: F401
from lab import ClusterTest, main
from workload import TRAFFIC, Workload


class PortRelay(ClusterTest):
    HOSTS = 1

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


if __name__ == "__main__":
    main()
