#!/usr/bin/env python3
"""A worker that cannot reach the leader does all its work through another manager."""
import search_path  # noqa: F401
from containers import main
from lab import wait_until
from shop import ShopTest

PATIENCE = 90  # seconds; a silent cut takes about 25 to bypass, and a probe follows within 20


class ForwardedSession(ShopTest):
    MANAGERS = 2

    def managers(self, flag: str) -> list[str]:
        """Returns the managers for which the worker's status has this flag."""
        listed = self.lab.json("h3", "status", "--json")["Managers"]
        addresses = {each["Address"].split(":")[0] for each in listed if each[flag]}
        return [host for host in self.hosts if self.addresses[host] in addresses]

    def test_tasks_logs_exec_and_endpoints(self) -> None:
        self.network("shop")
        [leader] = wait_until(lambda: self.managers("Leader"), "h3 has a session")
        [follower] = {"h1", "h2"} - {leader}
        self.lab("cut", leader, "h3")
        self.addCleanup(self.lab, "heal")
        wait_until(lambda: self.managers("Connected") == [follower], "h3 is forwarded", PATIENCE)
        self.assertEqual(self.managers("Leader"), [leader])

        self.service("talk", "--network", "shop", "--constraint", "node.hostname==h3", "--mount",
                     "src=data,dst=/data", "--stop-grace-period", "0s", "--entrypoint", "sh",
                     command=["-c", "seq 5000; sleep 1000"])
        task = self.lab.shoal("h3", "ps", "-q").stdout
        lines = "".join(f"{number}\n" for number in range(1, 5001))
        for manager in (leader, follower):
            for command in (("logs", "--raw", "talk"), ("exec", "talk", "seq", "5000")):
                self.assertEqual(self.lab.shoal(manager, "service", *command).stdout, lines)

        self.lab.shoal("h3", "run", "-d", "--name", "old", "--network", "shop", "--entrypoint",
                       "sleep", "shop", "1000")
        self.lab.shoal("h3", "rename", "old", "new")
        self.assertIn("new", self.lab.endpoint_names(leader, "shop"))
        self.lab.shoal("h3", "rm", "-f", "new")
        wait_until(lambda: "new" not in self.lab.endpoint_names(leader, "shop"), "it is released")
        self.lab.shoal("h3", "volume", "create", "junk")
        self.lab.shoal("h3", "volume", "prune", "-af")
        self.assertEqual(self.lab.shoal("h3", "volume", "ls", "-q").stdout, "data\n")

        self.lab("heal")
        wait_until(lambda: self.managers("Connected") == [leader], "h3 moves back", PATIENCE)
        self.assertEqual(self.lab.shoal("h3", "ps", "-q").stdout, task)


if __name__ == "__main__":
    main()
