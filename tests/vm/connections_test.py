#!/usr/bin/env python3
"""Connections on encrypted overlays between virtual machines, by the tunnel and by ESP, outlive
their keys, the daemons, a node that comes and goes and a partition, and nothing of them passes in
clear meanwhile."""
import signal
import subprocess

from machines import COMMAND_SECONDS, SOURCE, MachineTest, main, wait_until
from workload import Workload, finish

REKEYS, REKEY_SECONDS = 20, 2
NETWORKS = {"lasting": (), "kernels": ("-o", "encryption=esp")}
GOES_ON_BYTES = 2000                 # some lines of the stream and their acknowledgements


class Connections(MachineTest):
    def go_on(self, client, streams):
        before = {network: client.link_bytes(network) for network in streams}
        for network, stream in streams.items():
            wait_until(lambda n=network: client.link_bytes(n) > before[n] + GOES_ON_BYTES,
                       f"that on {network} goes on", COMMAND_SECONDS)
            self.assertIsNone(stream.poll())

    def a_third_comes_and_goes(self, web):
        """A new machine joins, has an endpoint that talks to `web`, and leaves."""
        self.lab.up(3)
        self.addCleanup(self.lab.power_off, "h3")
        guest = Workload(self, "h3", "lasting3")
        for network in NETWORKS:
            guest.attach(network).wait_to_reach(web.ip4(network), deadline=COMMAND_SECONDS)
        guest.endpoints.clear()
        self.lab.leave("h3")

    def test_they_outlive_keys_daemons_and_a_partition(self):
        self.configure(f"encryption-rekey = {REKEY_SECONDS}")
        for network, options in NETWORKS.items():
            self.network(network, "--opt", "encrypted", *options)
        web = Workload(self, "h2", "lasting2")
        client = Workload(self, "h1", "lasting1")
        for network in NETWORKS:
            web.attach(network)
            client.attach(network)
        web.serve("echo", 7)
        for network in NETWORKS:
            client.wait_to_reach(web.ip4(network), deadline=COMMAND_SECONDS)
        self.addCleanup(self.lab, "heal")
        with self.all_is_sealed() as frames:
            streams = {network: client.stream(web.ip4(network), 7) for network in NETWORKS}
            for stream in streams.values():
                self.assertEqual(stream.stdout.readline(), "ready\n")
            subprocess.run(self.lab.in_fabric(SOURCE / "tests/cluster/programs/inject.py", "keys",
                                              REKEYS + 1), check=True, timeout=COMMAND_SECONDS)
            self.go_on(client, streams)
            self.lab("restart", "h2")
            self.go_on(client, streams)
            self.a_third_comes_and_goes(web)
            self.go_on(client, streams)
            self.lab("cut", "h1", "h2")
            for network in NETWORKS:
                wait_until(lambda n=network: not client.reaches(web.ip4(n)), "h2 is cut off",
                           COMMAND_SECONDS)
            self.lab("heal")
            self.go_on(client, streams)
            for stream in streams.values():
                stream.send_signal(signal.SIGTERM)
                self.assertGreater(finish(stream)["lines"], 0)
        states = {line.split("ESP(spi=")[1].split(",")[0] for line in frames if "ESP(spi=" in line}
        self.assertGreater(len(states), REKEYS, "keys that ESP sealed with")


if __name__ == "__main__":
    main()
