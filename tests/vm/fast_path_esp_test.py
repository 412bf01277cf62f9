#!/usr/bin/env python3
"""The eBPF fast path leaves an ESP overlay alone while it carries a clear one between its hosts."""
from machines import COMMAND_SECONDS, OWN_TALK, SEALED, MachineTest, main, wait_until
from workload import Workload

SINK = 9


class FastPathBesideEsp(MachineTest):
    def connect(self, network, *flags):
        self.network(network, *flags)
        client = Workload(self, "h1", f"{network}-client").attach(network)
        server = Workload(self, "h2", f"{network}-server").attach(network)
        server.serve("sink", SINK)
        client.wait_to_reach(server.ip4(), deadline=COMMAND_SECONDS)
        return client, server

    def has_fast_path(self, host, network):
        vni = self.lab.json("h1", "network", "inspect", network)[0]["VNI"]
        return f"shoal_f{vni}@" in self.lab.on(host, "ip", "-o", "link").stdout

    def transfer(self, client, server):
        answer = client.traffic("send", server.ip4(), SINK, 1 << 20)
        self.assertEqual(answer["received"], answer["sent"])

    def test_a_busy_connection_stays_encrypted(self):
        self.configure("overlay-fast-path = true")
        clear = self.connect("clear", "--opt", "encrypted=false")
        sealed = self.connect("sealed", "--opt", "encrypted", "-o", "encryption=esp")
        for host in self.hosts:
            wait_until(lambda h=host: self.has_fast_path(h, "clear"),
                       f"{host} has a fast path for the clear overlay", COMMAND_SECONDS)
            self.assertFalse(self.has_fast_path(host, "sealed"))
        self.transfer(*clear)

        vni = self.lab.json("h1", "network", "inspect", "clear")[0]["VNI"]
        of_clear = f"udp port 4789 and udp[12:4] == {vni << 8}"
        with self.lab.frames(f"not ({OWN_TALK}) and not ({of_clear})") as frames:
            self.transfer(*sealed)
        self.assertGreater(sum("ESP(spi=" in line for line in frames), 100)
        self.assertEqual([line for line in frames
                          if line.strip() and not any(sign in line for sign in SEALED)], [])


if __name__ == "__main__":
    main()
