#!/usr/bin/env python3
"""Updates, rollbacks, jobs and drains, as a user of the stock Docker client sees them.

The orchestrator's unit tests cover the rules. These cases need the client, the API, the managers
and real containers together.
"""
import json
from concurrent.futures import ThreadPoolExecutor

import search_path  # noqa: F401
from containers import main
from customers import Readers, join_fabric
from docker_api import NEW_CLIENTS, DockerTest
from lab import wait_until

# A task fails if FAIL is set, and needs LINGER seconds to stop.
SCRIPT = ('[ -z "$FAIL" ] || exit 4; trap "sleep ${LINGER:-0}; exit 0" TERM; '
          "sleep 999 & wait")
# This server starts only when the file /shared/NODE exists, and answers with the node's name.
GATED_SERVER = ("until [ -e /shared/$NODE ]; do sleep 0.1; done; echo $NODE >/www/index.html; "
                'trap "sleep 1; exit 0" TERM; httpd -f -h /www & wait')


class Updates(DockerTest):
    HOSTS = 2

    def setUp(self):
        # This cleanup runs last, so the next test finds every node empty.
        self.addCleanup(wait_until, lambda: not any(
            self.docker("ps", "-aq", host=host).stdout for host in self.hosts), "no task is left")

    def create(self, name, *flags, replicas=1, script=SCRIPT):
        """Creates a service, and returns its tasks once `replicas` of them run."""
        self.docker("service", "create", "-d", "--no-resolve-image", "--name", name,
                    "--update-monitor", "1s", *flags, "busybox", "sh", "-c", script)
        self.addCleanup(self.docker, "service", "rm", name)
        return self.wait_for_tasks(name, replicas)

    def shared(self):
        return f"type=bind,src={self.files},dst=/shared"

    def update(self, name, *flags):
        self.docker("service", "update", "-q", "--no-resolve-image", *flags, name)

    def tasks(self, name, state="running"):
        """Returns the environments of the tasks in a state, by task ID."""
        return {task["ID"]: task["Spec"]["ContainerSpec"].get("Env") or []
                for task in self.api("GET", "/tasks", filters={"service": [name]})
                if task["Status"]["State"] == state}

    def wait_for_tasks(self, name, count, state="running"):
        def look():
            tasks = self.tasks(name, state)
            return len(tasks) == count and tasks
        return wait_until(look, f"{name} has {count} tasks in the state {state}")

    def wait_for_update(self, name, state):
        def look():
            return self.api("GET", f"/services/{name}").get("UpdateStatus", {}).get("State")
        wait_until(lambda: look() == state, f"the update of {name} is {state}")

    def availability(self, node, value):
        self.docker("node", "update", "--availability", value, node)
        if value != "active":
            self.addCleanup(self.availability, node, "active")

    def a_global_update_returns_when_every_node_runs_the_new_task(self):
        # The client returns early if it sees no unfinished task for one monitoring period.
        self.create("global", "--mode", "global", "-e", "LINGER=3", replicas=2)
        self.update("global", "--env-rm", "LINGER")
        self.assertEqual(list(self.tasks("global").values()), [[], []])

    def each_deployment_runs_an_unchanged_job(self):
        command = ["sh", "-c", "echo ran >>/shared/journal"]

        def deploy(first):
            if NEW_CLIENTS:
                job = {"image": "busybox", "command": command, "deploy": {"mode": "replicated-job"},
                       "volumes": [f"{self.files}:/shared"]}
                self.docker("stack", "deploy", "--resolve-image", "never", "-c", "-", "app",
                            input=json.dumps({"version": "3.9", "services": {"job": job}}))
            # Debian 12's client rejects jobs in stack files. These commands use the same routes.
            elif first:
                self.docker("service", "create", "-d", "--no-resolve-image", "--name", "app_job",
                            "--mode", "replicated-job", "--mount", self.shared(), "busybox",
                            *command)
            else:
                self.update("app_job", "-d")

        self.addCleanup(self.docker, "service", "rm", "app_job")
        for runs in (1, 2):
            deploy(first=runs == 1)
            self.wait_for_tasks("app_job", runs, "complete")
            self.assertEqual((self.files / "journal").read_text(), "ran\n" * runs)

    def a_placement_change_keeps_a_task_that_qualifies(self):
        before = self.create("placed", "--constraint", "node.hostname!=h2")
        for change in ("--constraint-add=node.hostname==h1", "--replicas-max-per-node=2",
                       "--placement-pref-add=spread=node.labels.zone"):
            self.update("placed", change)
            self.assertEqual(self.tasks("placed"), before, change)

    def a_rollback_does_not_return_to_the_spec_that_failed(self):
        # The long monitoring period ends at the failure, however late a busy node reports it.
        self.create("failing", "--update-failure-action", "rollback", "--update-monitor", "1m",
                    "--rollback-monitor", "1s", "--restart-delay", "1s")
        self.update("failing", "-d", "--env-add", "FAIL=1")
        self.wait_for_update("failing", "rollback_completed")
        before = self.wait_for_tasks("failing", 1)
        refused = self.docker("service", "rollback", "-d", "failing", check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("previous spec", refused.stderr)
        spec = self.api("GET", "/services/failing")["Spec"]
        self.assertFalse(spec["TaskTemplate"]["ContainerSpec"].get("Env"))
        self.assertEqual(self.tasks("failing"), before)

    def assert_start_first_completes(self, name, *flags):
        self.create(name, "--constraint", "node.hostname==h2", *flags)
        self.update(name, "-d", "--update-order", "start-first", "--env-add", "RELEASE=2")
        self.wait_for_update(name, "completed")
        self.assertEqual(list(self.tasks(name).values()), [["RELEASE=2"]])

    def start_first_stops_the_task_that_holds_the_port(self):
        self.assert_start_first_completes("port", "--mode", "global",
                                          "-p", "mode=host,published=8081,target=80")

    def start_first_stops_the_task_that_fills_the_node(self):
        self.assert_start_first_completes("full", "--replicas-max-per-node", 1)

    def pending_replicas_do_not_block_an_update(self):
        self.create("spread", "--replicas", 4, "--replicas-max-per-node", 2,
                    "--constraint", "node.labels.closed!=yes", replicas=4)
        # The label evicts only this service's tasks. A drain would disturb the other cases.
        self.docker("node", "update", "--label-add", "closed=yes", "h2")
        self.wait_for_tasks("spread", 2, "pending")
        self.update("spread", "-d", "--env-add", "RELEASE=2")
        wait_until(lambda: list(self.tasks("spread").values()) == [["RELEASE=2"]] * 2,
                   "both tasks on h1 are updated")

    def test_updates_of_independent_services(self):
        # The cases mostly wait, so they run concurrently.
        cases = (self.a_global_update_returns_when_every_node_runs_the_new_task,
                 self.each_deployment_runs_an_unchanged_job,
                 self.a_placement_change_keeps_a_task_that_qualifies,
                 self.a_rollback_does_not_return_to_the_spec_that_failed,
                 self.start_first_stops_the_task_that_holds_the_port,
                 self.start_first_stops_the_task_that_fills_the_node,
                 self.pending_replicas_do_not_block_an_update)
        with ThreadPoolExecutor(len(cases)) as pool:
            for case, running in [(case, pool.submit(case)) for case in cases]:
                with self.subTest(case.__name__):
                    running.result()

    def test_a_drain_loses_no_request_to_a_single_start_first_replica(self):
        (self.files / "h2").touch()
        self.availability("h1", "pause")
        old, = self.create("single", "-p", "8080:80", "--update-order", "start-first",
                           "-e", "NODE={{.Node.Hostname}}", "--mount", self.shared(),
                           "--label", "shoal.stable=false",
                           "--health-cmd", "wget -qO- http://127.0.0.1/", "--health-interval",
                           "500ms", "--health-start-period", "1m", script=GATED_SERVER)
        self.availability("h1", "active")
        readers = Readers(join_fabric(self.lab), [self.lab.env("h1")["ADDRESS"]])

        def assert_served_by(node):
            seen = len(readers.pages)
            wait_until(lambda: readers.failures or readers.pages[seen:].count(node) > 10,
                       f"{node} answers")
            self.assertEqual(readers.failures, [])

        with readers:
            self.availability("h2", "drain")
            self.wait_for_tasks("single", 1, "starting")
            assert_served_by("h2")
            (self.files / "h1").touch()
            wait_until(lambda: old in self.tasks("single", "shutdown"), "the old task has exited")
            assert_served_by("h1")


if __name__ == "__main__":
    main()
