#!/usr/bin/env python3
"""New content for a config waits for all managers, and reaches a worker that runs 0.2.0."""
import base64

from releases import BIN, RELEASES
from docker_api import Api, DockerTest
from file_updates_test import ROLLING, FilesApp
from lab import main, wait_until
from upgrade_test import ReleasedLab

UNIMPLEMENTED = 12  # exit code: docs/reference/errors.md


class FileUpgrade(FilesApp, ReleasedLab, DockerTest):
    RELEASE = RELEASES[1]
    HOSTS = 4
    MANAGERS = 3

    def update_config(self, host, check=True):
        return self.lab.on(host, BIN / "shoal", "config", "update", "-d", "app",
                           self.write("site", "site-2"), check=check)

    def test_only_the_managers_have_to_be_upgraded(self):
        self.create_app("app", "--constraint", "node.role==worker")
        follower = next(node["Hostname"] for node in self.lab.json("h1", "node", "ls", "--json")
                        if node["ManagerStatus"] == "Reachable")
        self.upgrade_manager(follower)
        refused = self.update_config(follower, check=False)
        self.assertEqual(refused.returncode, UNIMPLEMENTED, refused.stderr)
        self.assertIn("upgrade it first", refused.stderr)

        api = Api(self.sockets[follower])

        def redeploy(data):
            spec = {"Name": "app", "Labels": ROLLING, "Data": base64.b64encode(data).decode()}
            return api.request("POST", "/configs/app/update", spec,
                               version=api("GET", "/configs/app")["Version"]["Index"])
        self.assertEqual(redeploy(b"site-1\n").status, 200)
        self.assertIn(b"upgrade it first", redeploy(b"site-2\n").body)

        for host in {"h1", "h2", "h3"} - {follower}:
            self.upgrade_manager(host)
        wait_until(lambda: self.update_config("h1"), "all managers report their version")
        self.settled("app", "a site-2 key-1")
        # The released command line knows no versions, and must not reset them.
        self.shoal("service", "update", "-d", "--env-add", "WORD=b", "app")
        self.settled("app", "b site-2 key-1")
        self.assertEqual(redeploy(b"site-3\n").status, 200)
        self.settled("app", "b site-3 key-1")
        self.shoal("service", "rollback", "-d", "app")
        self.settled("app", "b site-2 key-1")


if __name__ == "__main__":
    main()
