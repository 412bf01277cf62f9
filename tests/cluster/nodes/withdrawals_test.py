#!/usr/bin/env python3
"""The nodes stop using a task that has exited, although no manager runs."""
import search_path  # noqa: F401
from containers import main
from lab import slow, wait_until
from shop import ShopTest
from workload import Workload


class Withdrawals(ShopTest):
    def test_an_ended_task_leaves_dns_and_the_mesh(self) -> None:
        self.network("shop")
        self.who("web", "--network", "shop", "-p", "8080:80", "--stop-grace-period", "1s",
                 "--replicas", "2", "--constraint", "node.role==worker")
        client = Workload(self, "h2", "client").attach("shop")
        wait_until(lambda: len(client.resolve("tasks.web")) == 2, "h2 knows both tasks")

        self.lab("kill", "h1")
        try:
            self.lab("restart", "h3")  # Its daemon then has no assignments.
            self.lab.shoal("h3", "kill", self.lab.shoal("h3", "ps", "-q").stdout.strip())
            wait_until(lambda: len(client.resolve("tasks.web")) == 1, "h2 drops the task")
            for _ in range(8):
                self.assertRegex(self.asked("h2")[1], "^h2-")
        finally:
            self.lab("start", "h1")
        wait_until(lambda: len(client.resolve("tasks.web")) == 2, "the task is replaced")


@slow
class Leaving(ShopTest):
    def test_a_node_that_leaves_without_a_manager_withdraws_its_tasks_first(self) -> None:
        self.network("shop")
        self.who("web", "--network", "shop", "-p", "8080:80", "--stop-grace-period", "1s",
                 "--replicas", "2", "--constraint", "node.role==worker")
        client = Workload(self, "h2", "client").attach("shop")
        wait_until(lambda: len(client.resolve("web") + client.resolve("tasks.web")) == 3,
                   "h2 knows both tasks")

        self.lab("cut", "h1")  # The leave waits for a manager that does not answer.
        try:
            with self.lab.start("h3", "shoal", "leave", "--force") as leave:
                wait_until(lambda: not self.lab.shoal("h3", "ps", "-q").stdout, "the task is gone")
                for _ in range(8):
                    self.assertRegex(self.asked("h2")[1], "^h2-")
                _, errors = leave.communicate(timeout=60)
            self.assertEqual(leave.returncode, 0, errors)
        finally:
            self.lab("heal")
            wait_until(lambda: self.lab.shoal("h1", "node", "rm", "--force", "h3"), "h3 is removed")


if __name__ == "__main__":
    main()
