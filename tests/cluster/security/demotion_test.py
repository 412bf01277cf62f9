#!/usr/bin/env python3
"""The cluster port authorizes by a node's current role, whatever its certificate says."""
import json
import re
import shutil
import subprocess
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import SOURCE, ClusterTest, run, slow, wait_until
from strangers_test import ISSUE, PYTHON, RENEW, STRANGER, all_methods

CLIENT = SOURCE / "tests/cluster/programs/cluster_call.py"
CLUSTER = "/shoal.control.Cluster/"
FOR_MANAGERS = (CLUSTER, "/shoal.ca.Membership/", "/shoal.raft.")


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number, data):
    """Encodes a protobuf field of a message, string or bytes type."""
    return varint(number << 3 | 2) + varint(len(data)) + data


def manager_statuses(lab):
    rows = lab.shoal("h1", "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}")
    # A node that has a certificate but has not registered has no hostname.
    return {row[0]: row[1:] for row in map(str.split, rows.stdout.splitlines()) if row}


def leader_of(lab):
    return wait_until(lambda: [host for host, status in manager_statuses(lab).items()
                               if status == ["Leader"]], "there is a leader")[0]


class Demotion(ContainerdTest):
    HOSTS = 3
    MANAGERS = 3

    def port(self, host):
        return f"{self.lab.env(host)['ADDRESS']}:2377"

    def open(self, host, method, *metadata):
        """Starts a call with the certificate that h3 had as a manager."""
        command = self.lab.command("h3", PYTHON, "-B", CLIENT, self.port(host), self.files, method,
                                   *metadata)
        client = self.enterContext(subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1,
            env=self.lab.environment))
        self.addCleanup(client.kill)
        return client

    def leader_that_stays(self):
        """Returns a leader other than h3, which stops serving when it is demoted."""
        def another():
            if (leader := leader_of(self.lab)) != "h3":
                return leader
            self.lab("restart", "h3")
            return None

        return wait_until(another, "h1 or h2 is the leader", deadline=120)

    def certificate(self, host, method, request, metadata):
        """Returns the subject of the certificate in the response, or else the status."""
        *responses, status = self.open(host, method, metadata).communicate(request.hex())[0].split()
        if not responses:
            return status
        response = bytes.fromhex(responses[0])
        (self.files / "issued").write_bytes(response[response.index(b"-----BEGIN"):])
        return run("openssl", "x509", "-noout", "-subject", "-in", self.files / "issued").stdout

    def assert_refused_everywhere(self):
        methods = [method for method in all_methods() if method.startswith(FOR_MANAGERS)]
        self.assertGreater(len(methods), 25)
        files = [self.files / name for name in ("root.crt", "node.crt", "node.key")]
        csr = run("openssl", "req", "-new", "-key", files[2], "-subj", "/CN=x").stdout.encode()
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip().encode()
        victim = self.lab.json("h1", "status", "--json")["NodeID"]
        for host in ("h1", "h2"):
            answers = self.lab.on("h3", PYTHON, "-B", STRANGER, self.port(host),
                                  json.dumps([[method, 0, 1] for method in methods]), *files)
            # A follower points to the leader. The call stream is checked call by call.
            refusals = {"PERMISSION_DENIED"}
            if host != leader_of(self.lab):
                refusals.add("UNAVAILABLE")
            for method, answer in zip(methods, answers.stdout.splitlines(), strict=True):
                with self.subTest(host=host, method=method):
                    if method != CLUSTER + "Calls":
                        self.assertLessEqual(set(json.loads(answer)), refusals)
            for method, request, key in (
                    (RENEW, field(1, csr), "shoal-on-behalf-of"),
                    (ISSUE, field(1, csr) + field(2, token) + b"\x20\x01", "shoal-request-id")):
                with self.subTest(host=host, method=method):
                    subject = self.certificate(host, method, request, f"{key}={victim}")
                    self.assertNotIn("shoal-manager", subject)
                    self.assertNotIn(victim, subject)

    def test_a_former_managers_certificate_gives_no_rights_of_a_manager(self):
        root_file_system(self.files / "root.tar")
        self.lab.shoal("h1", "import", self.files / "root.tar", "box")
        self.lab.shoal("h1", "service", "create", "--name", "talk", "--stop-grace-period", "0s",
                       "--constraint", "node.hostname==h1", "box",
                       "sh", "-c", "while true; do echo line; sleep 0.1; done")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "talk")
        for name in ("root.crt", "node.crt", "node.key"):
            shutil.copy(Path(self.lab.env("h3")["STATE_DIR"]) / name, self.files)
        leader = self.leader_that_stays()
        logs = self.open(leader, CLUSTER + "ServiceLogs")
        print((field(1, b"talk") + b"\x10\x01").hex(), file=logs.stdin)
        logs.stdin.close()
        self.assertRegex(logs.stdout.readline(), "^[0-9a-f]+$")
        calls = self.open(leader, CLUSTER + "Calls")

        def ask(number):
            print(field(1, field(number, b"")).hex(), file=calls.stdin)
            return bytes.fromhex(calls.stdout.readline())

        list_nodes, raft_status = 19, 29
        for number in (list_nodes, raft_status):
            self.assertIn(b"h2", ask(number))
        self.lab.shoal("h1", "node", "demote", "h3")
        for number in (list_nodes, raft_status):
            with self.subTest(call=number):
                self.assertIn(b"was demoted", ask(number))
        with self.subTest("an open log stream"):
            self.assertEqual(logs.stdout.read().split()[-1], "PERMISSION_DENIED")
        self.assert_refused_everywhere()
        self.lab.shoal("h1", "node", "rm", "--force", "h3")
        self.assert_refused_everywhere()


@slow
class MissedPromotion(ClusterTest):
    HOSTS = 4
    MANAGERS = 3

    def test_a_manager_that_missed_a_promotion_follows_the_promoted_leader(self):
        self.lab("stop", "h3")
        self.lab.shoal("h1", "node", "promote", "h4")
        # A learner is listed as reachable too, but it cannot win an election.
        wait_until(lambda: re.search(r"^h4 +\S+ +follower ",
                                     self.lab.shoal("h1", "raft", "status").stdout, re.M),
                   "h4 is a voter")

        def h4_leads():
            if (leader := leader_of(self.lab)) != "h4":
                self.lab("restart", leader)
            return leader == "h4"

        wait_until(h4_leads, "h4 wins an election", deadline=180)
        self.lab("start", "h3")
        wait_until(lambda: self.lab.shoal("h3", "node", "ls", check=False).stderr == "" and
                   manager_statuses(self.lab)["h3"] == ["Reachable"], "h3 has caught up")
        self.assertEqual(leader_of(self.lab), "h4")


@slow
class LatePromotion(ClusterTest):
    def codes(self):
        return [warning["Code"] for warning in self.lab.json("h2", "status", "--json")["Health"]]

    def test_the_warning_clears_when_the_promotion_succeeds_after_all(self):
        self.lab.on("h2", "nft", "add table inet block; add chain inet block in "
                    "{ type filter hook input priority 0; }; "
                    "add rule inet block in tcp dport 2377 reject with tcp reset")
        late = self.lab.shoal("h1", "--timeout", "5", "node", "promote", "h2", check=False)
        self.assertEqual(late.returncode, 10, late.stderr)
        self.assertIn("h2 is not a manager yet", late.stderr)
        wait_until(lambda: "role-change-failed" in self.codes(), "h2 warns", deadline=120)
        self.lab.on("h2", "nft", "delete table inet block")
        wait_until(lambda: "2 of 2 managers" in self.lab.shoal("h1", "raft", "status").stdout,
                   "h2 is a voter")
        wait_until(lambda: "role-change-failed" not in self.codes(), "the warning clears")


if __name__ == "__main__":
    main()
