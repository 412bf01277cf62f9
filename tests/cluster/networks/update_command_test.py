#!/usr/bin/env python3
"""`shoal network update`: its changes and refusals, nodes that are away, and an election."""
import os
import signal

import search_path  # noqa: F401
from lab import ClusterTest, main, slow, wait_until
from workload import Workload

INVALID, CONFLICT, DENIED = 2, 5, 7  # exit codes: docs/reference/errors.md
CLEAR = ("--opt", "encrypted=false")
ENCRYPT = ("--opt", "encrypted")
DROP_VXLAN = ("add table inet closed; add chain inet closed in { type filter hook input priority 0;"
              " }; add rule inet closed in udp dport 4789 drop")


class UpdateTest(ClusterTest):
    def update(self, *arguments, code=0):
        done = self.lab.shoal("h1", "network", "update", *arguments, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def inspect(self, network, host="h1"):
        return self.lab.json(host, "network", "inspect", network)[0]

    def is_encrypted(self, network, host="h1"):
        return "encrypted between hosts" in " ".join(self.inspect(network, host).get("Notes", ()))

    def ends(self, network, *hosts):
        first, second = (Workload(self, host, f"{network}-{host}").attach(network)
                         for host in hosts)
        first.wait_to_reach(second.ip4())
        return first, second


class UpdateCommand(UpdateTest):
    def test_labels_and_attachable(self):
        self.network("plain", "--label", "old=1")
        done = self.update("--label-add", "new=2", "--label-rm", "old", "--attachable=false",
                           "plain")
        self.assertEqual(done.stdout, "plain\n")
        self.assertEqual(self.inspect("plain", "h2")["Labels"], {"new": "2"})
        end = Workload(self, "h2", "end")
        refused = self.lab.shoal("h2", "attach", "plain", "--name", "end", "--netns", end.netns,
                                 check=False)
        self.assertEqual(refused.returncode, DENIED)
        self.lab.on("h1", *refused.stderr.split("`")[1].split())
        end.attach("plain")
        self.assertIn("end (node h2)",
                      self.update("--attachable=false", "plain", code=CONFLICT).stderr)

    def test_what_cannot_change_is_refused(self):
        self.network("fixed")
        for words, *arguments in (("nothing to change", "fixed"),
                                  ("cannot be updated", "-o", "shoal.multicast=false", "fixed"),
                                  ("--subnet-add", "--subnet-add", "10.1.0.0", "fixed"),
                                  ("only overlay", "--label-add", "a=b", "bridge")):
            self.assertIn(words, self.update(*arguments, code=INVALID).stderr)

    def test_only_force_leaves_out_a_node_which_then_catches_up(self):
        self.lab.shoal("h1", "update", "--dispatcher-heartbeat", "1s")
        self.network("old", *CLEAR)
        near, far = self.ends("old", "h1", "h2")
        self.lab("stop", "h2")
        try:
            self.assertIn("node h2 did not answer",
                          self.update(*ENCRYPT, "old", code=CONFLICT).stderr)
            self.assertFalse(self.is_encrypted("old"))
            self.assertIn("node h2 did not confirm", self.update(*ENCRYPT, "--force", "old").stderr)
            self.assertTrue(self.is_encrypted("old"))
        finally:
            self.lab("start", "h2")
        wait_until(lambda: self.is_encrypted("old", "h2"), "h2 catches up")
        near.wait_to_reach(far.ip4())
        self.assertEqual(self.update(*ENCRYPT, "old").stderr, "")

    @slow
    def test_a_closed_port_refuses_the_update_until_it_is_opened(self):
        self.network("safe")
        near, far = self.ends("safe", "h1", "h2")
        self.lab.on("h2", "nft", DROP_VXLAN)
        try:
            refusal = self.update(*CLEAR, "--force", "safe", code=CONFLICT).stderr
        finally:
            self.lab.on("h2", "nft", "delete table inet closed")
        self.assertIn("open 4789/udp", refusal)
        self.assertTrue(self.is_encrypted("safe"))
        self.assertTrue(near.reaches(far.ip4()))
        self.update(*CLEAR, "safe")
        self.assertFalse(self.is_encrypted("safe"))
        near.wait_to_reach(far.ip4())


@slow
class UpdateElection(UpdateTest):
    HOSTS = 4
    MANAGERS = 3

    def test_a_new_leader_finishes_the_update(self):
        leader = self.lab.json("h1", "raft", "status", "--json")["Leader"]
        follower = next(host for host in ("h1", "h2", "h3") if host != leader)
        self.network("old", *CLEAR, host=follower)
        near, far = self.ends("old", follower, "h4")
        # The frozen node keeps the update in its first stage.
        frozen = int(self.lab.env("h4")["PID"])
        os.kill(frozen, signal.SIGSTOP)
        try:
            command = self.lab.start(follower, "shoal", "network", "update", *ENCRYPT, "old")
            self.addCleanup(command.kill)
            wait_until(lambda: "an update is checking" in str(self.inspect("old", follower)),
                       "the update has begun")
            self.lab("kill", leader)
        finally:
            os.kill(frozen, signal.SIGCONT)
        _, errors = command.communicate(timeout=90)
        self.assertEqual((command.returncode, errors), (0, ""))
        self.assertTrue(self.is_encrypted("old", "h4"))
        self.assertTrue(near.reaches(far.ip4()))


if __name__ == "__main__":
    main()
