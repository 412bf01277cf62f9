#!/usr/bin/env python3
"""The Docker API's swarm routes on an upgraded manager whose leader runs a release."""
from releases import BIN, RELEASES, for_each_release
from docker_api import Api
from lab import ClusterTest, main, wait_until
from leader_refusals import check_leader_refusals
from upgrade_test import ReleasedLab


class DockerUpgrade(ReleasedLab, ClusterTest):
    RELEASE = RELEASES[0]
    HOSTS = 3
    MANAGERS = 3

    def test_only_new_kinds_of_changes_wait_for_all_managers(self):
        follower = next(node["Hostname"] for node in self.lab.json("h1", "node", "ls", "--json")
                        if node["ManagerStatus"] != "Leader")
        self.upgrade_manager(follower)
        api = Api(self.lab.env(follower)["DOCKER_SOCKET"])
        spec = {"Name": "key", "Data": "b25l"}
        api("POST", "/secrets/create", spec)
        version = api("GET", "/secrets/key")["Version"]["Index"]

        def update_secret(**changes):
            return api.request("POST", "/secrets/key/update", {**spec, **changes}, version=version)

        def update_swarm(changes, **query):
            swarm = api("GET", "/swarm")
            return api.request("POST", "/swarm/update", {**swarm["Spec"], **changes},
                               version=swarm["Version"]["Index"], **query)

        self.assertEqual(update_secret().status, 200)
        self.assertEqual(update_secret(Data="dHdv").status, 400)
        self.assertIn(b"upgrade it first", update_secret(Labels={"a": "b"}).body)
        self.assertIn(b"upgrade it first", update_swarm({"Labels": {"a": "b"}}).body)
        token = api("GET", "/swarm")["JoinTokens"]["Worker"]
        heartbeat = {"HeartbeatPeriod": 7 * 10**9}
        self.assertEqual(update_swarm({"Dispatcher": heartbeat}, rotateWorkerToken=1).status, 200)
        swarm = api("GET", "/swarm")
        self.assertEqual(swarm["Spec"]["Dispatcher"], heartbeat)
        self.assertNotEqual(swarm["JoinTokens"]["Worker"], token)

        def label_node():
            node = api("GET", "/nodes/h1")
            return api.request("POST", "/nodes/h1/update", {**node["Spec"], "Labels": {"a": "b"}},
                               version=node["Version"]["Index"]).status == 200
        wait_until(label_node, "the released leader updates a node")

        for host in set(self.hosts) - {follower}:
            self.upgrade_manager(host)
        wait_until(lambda: update_secret(Labels={"a": "b"}).status == 200, "labels can change")
        self.assertEqual(update_swarm({"Labels": {"a": "b"}}).status, 200)


@for_each_release
class ReasonsOfErrors(ReleasedLab, ClusterTest):
    """Releases before 0.3.0 send their errors without a reason."""
    HOSTS = 3
    MANAGERS = 3

    def test_replies_stay_the_same_between_versions(self):
        roles = {node["ManagerStatus"]: node["Hostname"]
                 for node in self.lab.json("h1", "node", "ls", "--json")}
        leader, follower = roles["Leader"], roles["Reachable"]
        self.upgrade_manager(follower)
        check_leader_refusals(self, Api(self.lab.env(follower)["DOCKER_SOCKET"]))
        self.assertEqual(self.lab.json(leader, "node", "inspect", leader)[0]["ManagerStatus"]
                         ["Leader"], True)

        # Each command line must understand the call frames of the other version's daemon.
        for host, programs in ((leader, BIN), (follower, self.released)):
            done = self.lab.on(host, programs / "shoal", "service", "ps", "absent", check=False)
            self.assertEqual(done.returncode, 3)
            self.assertIn("no such service: absent", done.stderr)


if __name__ == "__main__":
    main()
