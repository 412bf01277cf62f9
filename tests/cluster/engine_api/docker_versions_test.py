#!/usr/bin/env python3
"""Requests and daemon.json files of current Docker versions and tools work."""
import json

import search_path  # noqa: F401
from containers import main
from docker_api import Api, DockerTest
from lab import wait_until

SYSCTL = "net.ipv4.conf.eth0.log_martians"


class Versions(DockerTest):
    def at(self, minor):
        return Api(self.sockets["h1"], f"1.{minor}")

    def create(self, minor, host, **config):
        """Returns the response. The container is removed at the end of the test."""
        response = self.at(minor).request("POST", "/containers/create",
                                          {"Image": "busybox", "HostConfig": host, **config})
        if response.status == 201:
            self.addCleanup(self.api.request, "DELETE", "/containers/" + response.json()["Id"],
                            force=1, v=1)
        return response

    def assert_refused(self, response, status, words):
        self.assertEqual(response.status, status, response.body)
        self.assertIn(words, response.json()["message"])

    def test_unknown_fields_are_ignored(self):
        # Portainer repeats the node's ID and version, and dockerode the query's parameters.
        [node] = self.api("GET", "/nodes")
        path, version = "/nodes/" + node["ID"], node["Version"]["Index"]
        self.api("POST", path + "/update", version=version, body={
            **node["Spec"], "Labels": {"a": "1"}, "Id": node["ID"], "Version": version})
        self.assertEqual(self.api("GET", path)["Spec"]["Labels"], {"a": "1"})
        for kind in ("/secrets", "/configs"):
            self.api("POST", kind + "/create", {"Name": "one", "Data": "eA==", "Colour": "red"})
            version = self.api("GET", kind + "/one")["Version"]["Index"]
            self.api("POST", kind + "/one/update", version=version,
                     body={"Name": "one", "Labels": {"a": "1"}, "version": version})
            self.assertEqual(self.api("GET", kind + "/one")["Spec"]["Labels"], {"a": "1"})
        swarm = self.api("GET", "/swarm")
        query = {"version": swarm["Version"]["Index"], "rotateWorkerToken": True}
        self.api("POST", "/swarm/update", {**query, **swarm["Spec"]}, **query)
        self.assertNotEqual(self.api("GET", "/swarm")["JoinTokens"]["Worker"],
                            swarm["JoinTokens"]["Worker"])
        self.assertEqual(self.api("POST", "/volumes/create", {"Name": "v1", "id": 1})["Name"], "v1")

        self.docker("network", "create", "-d", "overlay", "--attachable", "mesh")
        self.container("web", "busybox", "sleep", "1000")
        body = {"Container": "web", "id": "mesh"}
        self.api("POST", "/networks/mesh/connect", body)
        self.assert_refused(self.api.request("POST", "/networks/mesh/connect", body), 409,
                            "web is already attached to network mesh")
        self.api("POST", "/networks/mesh/disconnect", body)

    def test_documents_depend_on_the_version(self):
        old, new = (self.at(minor)("GET", "/info") for minor in (45, 49))
        self.assertEqual(set(new) - set(old), {"Containerd", "FirewallBackend"})
        self.assertEqual(new["FirewallBackend"], {"Driver": "nftables"})
        self.assertTrue(self.containerd.socket.samefile(new["Containerd"]["Address"]))
        self.assertEqual(["Expected" in each["RuncCommit"] for each in (old, new)], [True, False])
        old, new = (self.at(minor)("GET", "/images/busybox/json") for minor in (44, 45))
        self.assertEqual(set(old) - set(new), {"Container", "ContainerConfig"})

        identity = self.create(49, {"Annotations": {"a": "b"}}).json()["Id"]
        for minor, annotations in ((45, None), (46, {"a": "b"})):
            [listed] = self.at(minor)("GET", "/containers/json", all=1, filters={"id": [identity]})
            self.assertEqual(listed["HostConfig"].get("Annotations"), annotations)

    def test_create_depends_on_the_version(self):
        volume = {"Type": "volume", "Source": "data", "Target": "/data"}
        self.assert_refused(
            self.create(44, {"Mounts": [{**volume, "VolumeOptions": {"Subpath": "a"}}]}), 400,
            "needs API v1.45")
        self.assert_refused(self.create(49, {"Mounts": [{**volume, "Type": "image"}]}), 400,
                            'mount type "image"')
        self.assertEqual([len(self.create(minor, {"Mounts": [volume], "VolumeDriver": "local"})
                              .json()["Warnings"]) for minor in (47, 48)], [0, 1])

        host = {"Sysctls": {SYSCTL: "1"}}
        self.assert_refused(self.create(48, host), 400, "net.ipv4.conf.IFNAME.log_martians=1")
        made = self.create(47, host, Cmd=["cat", "/proc/sys/" + SYSCTL.replace(".", "/")]).json()
        self.assertIn("Migrated sysctl", made["Warnings"][0])
        self.assertEqual(self.docker("start", "--attach", made["Id"]).stdout, "1\n")

    def test_a_service_has_tmpfs_options(self):
        mounts = [{"Type": "tmpfs", "Target": "/fast", "TmpfsOptions": {"Options": [["exec"]]}}]
        made = self.at(46)("POST", "/services/create", {"Name": "fast", "TaskTemplate": {
            "ContainerSpec": {"Image": "busybox", "Mounts": mounts, "StopSignal": "KILL", "Args": [
                "sh", "-c", "grep /fast /proc/mounts; exec sleep 1000"]}}})
        self.addCleanup(self.api, "DELETE", "/services/fast")
        self.assertFalse(made.get("Warnings"))
        spec = self.api("GET", "/services/fast")["Spec"]
        self.assertEqual(spec["TaskTemplate"]["ContainerSpec"]["Mounts"], mounts)
        line = wait_until(lambda: self.docker("service", "logs", "--raw", "fast").stdout,
                          "the task has listed its mount")
        self.assertIn("/fast tmpfs", line)
        self.assertNotIn("noexec", line)

    def test_kill_with_sigterm_cancels_the_restart_policy(self):
        # Watchtower stops a container like this, and removes it when it no longer runs.
        self.container("old", "--restart", "always", "--network", "none", "busybox", "sh", "-c",
                       "trap 'exit 0' TERM; echo ready; sleep 1000 & wait")
        wait_until(lambda: self.docker("logs", "old").stdout, "it handles the signal")
        self.api("POST", "/containers/old/kill", signal="SIGTERM")
        self.api("POST", "/containers/old/wait")
        shown = self.api("GET", "/containers/old/json")
        self.assertEqual((shown["State"]["Status"], shown["RestartCount"]), ("exited", 0))

    def ignored(self):
        return [line for line in self.api("GET", "/info")["Warnings"] if "not apply" in line]

    def test_daemon_json_and_settings_that_are_not_applied(self):
        self.docker("create", "--name", "first", "--blkio-weight", "300", "busybox")
        self.docker("rename", "first", "slow")
        [warning] = self.ignored()
        self.assertIn('HostConfig.BlkioWeight of container "slow"', warning)

        address = self.lab.env("h1")["ADDRESS"]
        proxy = "http://user:hunter2@127.0.0.1:3128"
        (self.files / "daemon.json").write_text(json.dumps({
            "proxies": {"http-proxy": proxy, "https-proxy": proxy, "no-proxy": f"{address}:5001"},
            "default-ulimits": {"nofile": {"Name": "nofile", "Soft": 2345, "Hard": 2345}},
            "default-stop-timeout": 30, "no-new-privileges": True, "key-of-a-later-docker": True}))
        self.lab.environment["SHOAL_LAB_CONFIG"] = str(self.files / "daemon.json")
        try:
            self.lab("restart", "h1")
        finally:
            del self.lab.environment["SHOAL_LAB_CONFIG"]

        wait_until(lambda: self.ignored() == [warning], "the warning survives the restart")
        self.docker("rm", "slow")
        self.assertEqual(self.ignored(), [])
        info = self.api("GET", "/info")
        self.assertIn('unknown option "key-of-a-later-docker"', " ".join(info["Warnings"]))
        self.assertEqual(info["HttpsProxy"], "http://xxxxx:xxxxx@127.0.0.1:3128")
        for flags, limit in (([], "2345\n"), (["--ulimit", "nofile=500"], "500\n")):
            self.assertEqual(self.docker("run", "--rm", "--network", "none", *flags, "busybox",
                                         "sh", "-c", "ulimit -n").stdout, limit)
        show = ("grep", "NoNewPrivs", "/proc/self/status")
        for flags, bit in (([], "1"), (["--security-opt", "no-new-privileges=false"], "0")):
            self.container(f"bit{bit}", "--network", "none", "--stop-timeout", "0", *flags,
                           "busybox", "sleep", "999")
            for command in (show, (*show[:2], "/proc/1/status")):
                self.assertEqual(self.docker("exec", f"bit{bit}", *command).stdout.split()[1], bit)
        for config, timeout in (({}, 30), ({"StopTimeout": 0}, 0)):
            made = self.create(49, {}, **config).json()["Id"]
            self.assertEqual(self.api("GET", f"/containers/{made}/json")["Config"]["StopTimeout"],
                             timeout)
        # Nothing listens on any of these ports, so the error shows where the daemon connected.
        for port, proxied in ((5000, True), (5001, False)):
            error = self.docker("pull", f"{address}:{port}/app:1", check=False).stderr
            self.assertEqual("127.0.0.1:3128" in error, proxied, error)
            self.assertNotIn("hunter2", error)


if __name__ == "__main__":
    main()
