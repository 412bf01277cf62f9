#!/usr/bin/env python3
"""With autolock, a manager's files give a worker's rights, and the key always brings it back."""
import shutil
import subprocess

import search_path  # noqa: F401
from autolock_test import KEY, SEALED
from ca_rotation_test import CALLS, LIST_NODES, RAFT_CLIENT
from demotion_test import field, leader_of
from lab import SOURCE, ClusterTest, main, run, slow, wait_until
from pki import PEM, Pki
from strangers_test import PYTHON, RENEW

POSE = SOURCE / "tests/cluster/programs/pose_as_manager.py"
OTHER_PORT = 2399


class LockedFiles(Pki):
    """A mixin for ClusterTest."""

    def turn_on(self):
        self.key = KEY.search(self.lab.shoal("h1", "update", "--autolock=true").stdout).group()
        for host in self.hosts[:self.MANAGERS]:
            wait_until(lambda h=host: self.role(self.certificate(h)) == "worker",
                       f"{host} stores a worker's certificate")

    def role(self, certificate):
        subject = subprocess.run(["openssl", "x509", "-noout", "-subject"], input=certificate,
                                 capture_output=True, text=True, check=True).stdout
        return "manager" if "shoal-manager" in subject else "worker"

    def membership(self, host):
        return self.lab.shoal(host, "status", "--format", "{{.Membership}}").stdout.strip()

    def lock(self, host):
        self.lab("restart", host)
        self.assertEqual(self.membership(host), "locked")

    def try_unlock(self, host, key):
        return self.lab.on(host, "sh", "-c", f"echo '{key}' | shoal unlock", check=False)

    def wait_to_manage(self, host):
        def writes():
            done = self.lab.shoal(host, "--timeout", "3", "unlock-key", "-q", check=False)
            return done.stdout.strip() == self.key and not self.warnings(host)
        wait_until(writes, f"{host} is a manager without warnings", deadline=60)
        self.assertEqual(self.role(self.certificate(host)), "worker")

    def files_with(self, host, text):
        def has_text(path):
            try:
                return path.is_file() and text in path.read_bytes()
            except FileNotFoundError:  # Replacing a data key rewrites the databases.
                return False
        return [path.name for path in self.state(host).rglob("*") if has_text(path)]

    def reset(self, host):
        self.lab("stop", host)
        self.lab.on(host, "shoal-state", "reset-manager", self.state(host))
        self.lab("start", host)


class Rights(LockedFiles, ClusterTest):
    HOSTS = 4
    MANAGERS = 3

    def receives_raft(self, identity):
        said = self.lab.on("h1", PYTHON, "-B", RAFT_CLIENT, self.port("h1"), identity).stdout
        return {"accepted\n": True, "refused\n": False}[said]

    def receives_a_token(self, identity):
        """Returns whether a joining host takes the holder of `identity` for a manager."""
        address = f"{self.lab.env('h3')['ADDRESS']}:{OTHER_PORT}"
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        with subprocess.Popen(self.lab.command("h3", PYTHON, "-B", POSE, address, identity),
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                              stderr=subprocess.DEVNULL, env=self.lab.environment) as server:
            self.assertEqual(server.stdout.readline(), "ready\n")
            self.lab.shoal("h4", "--timeout", "4", "join", "--token", token, address, check=False)
            self.lab.shoal("h4", "leave", "--force", check=False)
            calls = server.communicate(timeout=20)[0].split()
        self.assertIn("GetRootCertificate", calls)
        return "IssueCertificate" in calls

    def renewed_role(self, manager, identity):
        csr = run("openssl", "req", "-new", "-key", identity / "node.key", "-subj", "/CN=x").stdout
        status, response = self.call(manager, identity, RENEW, field(1, csr.encode()))
        self.assertEqual(status, "OK")
        return self.role(PEM.search(response.decode("latin-1")).group())

    def rights(self, identity):
        return {"raft": self.receives_raft(identity),
                "api": self.call("h1", identity, CALLS, LIST_NODES)[0] == "OK",
                "pose": self.receives_a_token(identity),
                # One of the two is a follower, which forwards the call.
                "renew": {self.renewed_role(manager, identity) for manager in ("h1", "h2")}}

    def test_the_files_give_only_a_workers_rights(self):
        self.lab.shoal("h4", "leave")
        before = self.keep_identity("h3")
        self.assertEqual(self.rights(before),
                         {"raft": True, "api": True, "pose": True, "renew": {"manager"}})
        # A reset leaves a copy of the state, and a repair leaves a copy of node.state.
        self.reset("h3")
        shutil.copy(self.state("h3") / "node.state", self.state("h3") / "node.state.damaged")
        self.wait_until_well("h3")
        key_line = (before / "node.key").read_bytes().splitlines()[2]
        self.assertEqual(len(self.files_with("h3", key_line)), 4)
        copy, = (self.state("h3") / "superseded").iterdir()

        self.turn_on()
        wait_until(lambda: not self.files_with("h3", key_line), "no file has the manager's key")
        self.assertEqual((copy / "data_key").read_bytes()[5], SEALED)
        self.lock("h3")
        self.assertEqual(self.rights(self.keep_identity("h3")),
                         {"raft": False, "api": False, "pose": False, "renew": {"worker"}})

        self.reset("h3")
        wait_until(lambda: self.warnings("h3").keys() == {"manager-locked"}, "h3 has a session")
        wrong = self.try_unlock("h3", self.key[:-4] + "AAAA")
        self.assertIn("invalid unlock key", wrong.stderr)
        self.assertEqual(self.membership("h3"), "locked")
        self.assertFalse((self.state("h3") / "manager/raft_member").exists())
        self.unlock("h3", self.key)
        self.wait_to_manage("h3")

        self.lab.shoal("h1", "update", "--autolock=false")
        wait_until(lambda: self.role(self.certificate("h3")) == "manager", "h3 needs no key")
        self.lab("restart", "h3")
        self.wait_until_well("h3")


@slow
class NobodyIsLockedOut(LockedFiles, ClusterTest):
    HOSTS = 3
    MANAGERS = 3

    def test_after_missed_rotations_and_damage(self):
        self.turn_on()
        self.lock("h3")
        previous = self.key
        self.key = KEY.search(self.lab.shoal("h1", "unlock-key", "--rotate").stdout).group()
        for _ in range(2):
            self.lab.shoal("h1", "ca", "--rotate")
        self.assertEqual(self.role(self.certificate("h3")), "worker")
        # No other manager answers the unlock, and later there is no quorum without h3.
        self.lab("kill", "h1", "h2")
        self.unlock("h3", previous)
        self.lab("start", "h1")
        self.unlock("h1", self.key)
        self.wait_to_manage("h3")
        self.lab("start", "h2")
        self.unlock("h2", self.key)
        self.wait_until_well()

        # A promotion replaces the key, although the node never hears of its demotion.
        host = next(each for each in ("h2", "h3") if each != leader_of(self.lab))
        self.lab("stop", host)
        self.lab.on(host, "shoal-state", "reset-manager", self.state(host))
        self.lab.shoal("h1", "node", "demote", host)
        self.lab.shoal("h1", "node", "promote", host)
        self.lab("start", host)
        self.wait_to_manage(host)
        self.lock(host)
        self.unlock(host, self.key)
        self.wait_to_manage(host)


@slow
class OnlyManager(LockedFiles, ClusterTest):
    HOSTS = 2
    MANAGERS = 1

    def test_damaged_state_comes_back_by_the_key_or_by_a_backup(self):
        self.turn_on()
        backup = self.keep_identity("h1") / "backup"
        self.lab.shoal("h1", "backup", backup)
        self.reset("h1")
        self.assertIn("check the key", self.try_unlock("h1", self.key[:-4] + "AAAA").stderr)
        self.unlock("h1", self.key)
        self.assertIn("--force-new-cluster", self.warning("h1", "manager-state-lost"))
        self.lab.shoal("h1", "init", "--force-new-cluster")
        self.wait_to_manage("h1")

        self.reset("h1")
        shutil.rmtree(self.state("h1") / "superseded")
        self.assertIn("run `shoal restore FILE` here", self.try_unlock("h1", self.key).stderr)
        self.lab.on("h1", "sh", "-c", f"echo '{self.key}' | shoal restore {backup}")
        self.wait_to_manage("h1")
        self.lock("h1")
        self.unlock("h1", self.key)
        self.wait_until_well()


if __name__ == "__main__":
    main()
