#!/usr/bin/env python3
"""How long connections to a manager are tried, at a join and after a partition."""
import time

import search_path  # noqa: F401
from idle_clock import IdleClock, daemons, idle_seconds_until
from lab import ClusterTest, main
from pki import Pki

OUTAGE_SECONDS = 5      # longer than one connection attempt
PARTITION_SECONDS = 12  # TCP's own retransmissions of a SYN are 4 s apart or more by then
QUICK_SECONDS = 5       # of idle time


class JoinRetry(Pki, ClusterTest):
    JOIN = False

    def test_a_join_outlasts_an_outage_but_not_a_refusal(self):
        self.lab.shoal("h1", "init", "--advertise-addr", self.port("h1"),
                       "--dispatcher-heartbeat", "1s")
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        with IdleClock(daemons(self.lab, "h2")) as clock:
            refused = self.lab.shoal("h2", "join", "--token", token, self.port("h1") + "0",
                                     check=False)
            self.assertIn("connection refused", refused.stderr)
        self.assertLess(clock.seconds(), QUICK_SECONDS)

        self.lab("cut", "h1")
        with self.lab.start("h2", "shoal", "join", "--token", token, self.port("h1")) as join:
            time.sleep(OUTAGE_SECONDS)
            self.lab("heal")
            self.assertEqual(join.wait(), 0, join.stderr.read())

        self.lab("cut", "h1")
        time.sleep(PARTITION_SECONDS)
        self.assertEqual(self.statuses()["h2"], "Down")
        self.lab("heal")
        idle = idle_seconds_until(lambda: self.statuses()["h2"] == "Ready", "h2 has reconnected",
                                  daemons(self.lab, *self.hosts))
        self.assertLess(idle, QUICK_SECONDS)


if __name__ == "__main__":
    main()
