#!/usr/bin/env python3
"""One identity on two hosts: the original keeps it, the clone is refused, and a restore works."""
import re
import shutil
from pathlib import Path

import search_path  # noqa: F401
from lab import ClusterTest, main, run, slow, wait_until
from sites import SitesTest
from workload import Workload


def copy_state(lab, original, clone):
    """Leaves both daemons stopped."""
    for each in (original, clone):
        lab("stop", each)
    source, target = (Path(lab.env(each)["STATE_DIR"]) for each in (original, clone))
    for entry in target.iterdir():
        shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
    run("cp", "-a", f"{source}/.", target)


class Clones(ClusterTest):
    """h1 to h3 are managers, h4 is a worker, and h5 is the spare host that receives the copies."""
    CLEAR = True
    HOSTS = 4
    MANAGERS = 3

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab("up", 5, "--no-join")
        cls.hosts.append("h5")

    def setUp(self):
        self.network("shop")
        self.addCleanup(self.reset_spare)

    def copy_to_spare(self, host):
        copy_state(self.lab, host, "h5")

    def reset_spare(self):
        self.lab("start", "h5")
        self.lab.shoal("h5", "leave", "--force", check=False)

    def status(self, host):
        return self.lab.json(host, "status", "--json")

    def codes(self, host):
        return {warning["Code"] for warning in self.status(host).get("Health", [])}

    def node(self, node_id):
        return self.lab.json("h1", "node", "inspect", node_id)[0]

    def connected(self, host):
        return any(manager["Connected"] for manager in self.status(host)["Managers"])

    def start_connected(self, host):
        self.lab("start", host)
        wait_until(lambda: self.connected(host), f"{host} has a session")

    def wait_refused(self):
        wait_until(lambda: "clone-refused" in self.codes("h5"), "the clone is refused")

    def sessions(self, host):
        return self.lab.log(host, 100_000).count("registered with the manager")

    def pair(self, host):
        near, far = Workload(self, "h1", "near"), Workload(self, host, "far")
        near.attach("shop").wait_for_name("far", [far.attach("shop").ip4()])
        near.wait_to_reach(far.ip4())
        return near, far

    def assert_undisturbed(self, near, far):
        self.assertEqual(near.resolve("far"), [far.ip4()])
        self.assertTrue(near.reaches(far.ip4()))
        self.assertIn("far", self.lab.endpoint_names("h1", "shop"))

    def test_a_cloned_worker_is_refused_and_resets_itself(self):
        self.copy_to_spare("h4")
        self.start_connected("h4")
        near, far = self.pair("h4")
        sessions = self.sessions("h4")
        self.lab("cut", "h5", "h1", "h2", "h3")
        self.addCleanup(self.lab, "heal")
        self.lab("start", "h5")
        wait_until(lambda: "no-manager" in self.codes("h5"), "the clone has tried a manager")
        self.assertIn("identity-unconfirmed", self.codes("h5"))
        self.assertEqual(self.lab.on("h5", "ss", "-Huln", "sport = 7946").stdout, "")
        self.lab("heal")
        self.wait_refused()
        self.assertIn("shoal leave --force", self.lab.shoal("h5", "status").stdout)
        for host in ("h1", "h2", "h4"):
            wait_until(lambda h=host: "node-cloned" in self.codes(h), f"{host} warns")
        self.assertIn("[node-cloned]", self.lab.shoal("h3", "node", "ls").stderr)
        self.assert_undisturbed(near, far)
        self.assertEqual(self.sessions("h4"), sessions)

        self.lab("stop", "h4")
        self.start_connected("h4")
        self.lab.shoal("h5", "leave", "--force")
        near.wait_for_name("far", [far.ip4()])
        self.assert_undisturbed(near, far)
        self.assertEqual(self.node("h4")["Status"]["State"], "ready")

    @slow
    def test_a_cloned_manager_stays_out_of_raft(self):
        self.copy_to_spare("h2")
        self.start_connected("h2")
        near, far = self.pair("h2")
        self.lab("start", "h5")
        self.wait_refused()
        self.assertEqual(self.lab.on("h5", "ss", "-Htln", "sport = 2377").stdout, "")
        self.lab.shoal("h5", "leave", "--force")
        raft = self.lab.json("h1", "raft", "status", "--json")
        self.assertEqual((raft["Voters"], raft["Missing"]), (3, []))
        self.assert_undisturbed(near, far)

    @slow
    def test_a_restored_copy_works_and_yields_if_the_original_returns(self):
        self.copy_to_spare("h4")
        self.start_connected("h5")
        near, far = self.pair("h5")
        self.assertFalse({"clone-refused", "identity-unconfirmed"} & self.codes("h5"))
        far.detach("shop")
        self.start_connected("h4")
        self.wait_refused()
        wait_until(lambda: self.node("h4")["Addresses"]["DataPath"] ==
                   self.lab.env("h4")["ADDRESS"], "the node has the original's address")
        back = Workload(self, "h4", "back").attach("shop")
        near.wait_to_reach(back.ip4())


@slow
class LikeAReboot(SitesTest):
    """h2 is behind NAT, so its state alone makes a host open a tunnel to the relay h1."""
    HOSTS = 3
    SITES = (("h2", "h3"),)

    def test_a_clone_with_the_same_hardware_moves_no_tunnel(self):
        self.lab.shoal("h3", "leave")
        self.network("secret")
        near, far = (Workload(self, host, name).attach("secret")
                     for host, name in (("h1", "near"), ("h2", "far")))
        near.wait_to_reach(far.ip4())
        copy_state(self.lab, "h2", "h3")
        record = Path(self.lab.env("h3")["STATE_DIR"], "host")
        record.write_text(re.sub(r"mac .*\n", "", record.read_text()))
        self.lab("start", "h2")
        near.wait_to_reach(far.ip4())
        self.lab.on("h3", "nft", "table inet test { chain out { type filter hook output priority "
                    "0; tcp dport 2377 drop; udp dport 7947 counter; }; }")
        self.lab("start", "h3")
        wait_until(lambda: "no-manager" in self.lab.shoal("h3", "status", "--json").stdout and
                   self.lab.on("h3", "ss", "-Huln", "sport = 7946").stdout,
                   "the clone has tried the manager, and gossips")
        self.assertIn("packets 0 ", self.lab.on("h3", "nft", "list table inet test").stdout)
        self.assertTrue(near.reaches(far.ip4()))


if __name__ == "__main__":
    main()
