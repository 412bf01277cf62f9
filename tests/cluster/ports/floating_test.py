#!/usr/bin/env python3
"""An address reserved with --aux-address follows the endpoint that announces it."""
import unittest

import search_path  # noqa: F401
from containers import main
from floating import KEEPALIVED, TRANSPORTS, Client, FloatingTest, Holder, Lan
from lab import slow


class Floating(FloatingTest):
    def test_an_address_moves_and_survives_restarts(self):
        # Without multicast, the holder's own announcement reaches no other host.
        lan = Lan(self, "moves", "-o", "shoal.multicast=false")
        first, near = Holder(self, lan, "h1", "first"), Holder(self, lan, "h1", "near")
        far = Holder(self, lan, "h2", "far")
        self.assertRegex(self.notes(lan, "h3")[0], "^only a node with an endpoint")
        first.add()
        client = Client(self, lan, "h3", "client")
        client.follows(first.name)
        for holder in (far, near, first, far):
            holder.take()
            client.follows(holder.name)
        self.wait_for_notes(lan, f"is held by {far.name} on node h2 (MAC {far.mac})")

        # The earlier holders still have the address, and must not get it back.
        answers = client.watch()
        for host in self.hosts:
            self.lab("kill", host)
            self.lab("start", host)
            self.wait_for_notes(lan, f"is held by {far.name}")
        self.assertEqual(answers(), {far.name})

        far.drop()
        client.follows(first.name)
        self.lab("kill", "h2")
        far.take()
        self.lab("start", "h2")
        client.follows(far.name)
        first.drop()
        near.drop()
        far.detach(lan.name)
        self.wait_for_notes(lan, "has no holder", ("h1", "h3"))

    @unittest.skipUnless(KEEPALIVED.exists(), "keepalived is not unpacked")
    @slow
    def test_keepalived_fails_over_when_the_holder_is_killed(self):
        self.import_keepalived("h1", "h2")
        lan = Lan(self, "vrrp", *TRANSPORTS["tunnel"])
        master = self.keepalived(lan, "h1", 200)
        client = Client(self, lan, "h3", "client")
        client.follows(master)
        backup = self.keepalived(lan, "h2", 100)
        self.wait_for_vrrp("h2", backup, "BACKUP")
        client.follows(master)
        self.lab.shoal("h1", "kill", master)
        client.follows(backup)


if __name__ == "__main__":
    main()
