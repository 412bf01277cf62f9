#!/usr/bin/env python3
"""Placement, restarts and templates behave as in Swarm."""
import os

import search_path  # noqa: F401
from containers import main
from lab import wait_until
from shop import ShopTest

QUICK = ("--network", "host", "--stop-grace-period", "1s", "--update-monitor", "1s",
         "--entrypoint", "sleep")
ON_TERMINAL = "import pty, sys; pty.spawn(sys.argv[1:])"


class Scheduling(ShopTest):
    def sleeper(self, name, *flags):
        self.service(name, *QUICK, *flags, command=["1000"])

    def shoal(self, *arguments, host="h1"):
        return self.lab.shoal(host, *arguments).stdout

    def test_restart_condition_none_never_runs_twice(self):
        self.sleeper("once", "--restart-condition", "none", "--constraint", "Node.Role==worker")
        [node] = self.running("once")
        self.shoal("node", "update", "--availability", "drain", node)
        self.addCleanup(self.shoal, "node", "update", "--availability", "active", node)
        states = ("service", "ps", "--format", '{{index (split .CurrentState " ") 0}}', "once")
        wait_until(lambda: "Shutdown" in self.shoal(*states), "the task has stopped")
        self.assertEqual(self.shoal(*states), "Shutdown\n")

    def test_the_restart_window_slides(self):
        # Each run takes two seconds, so the window never holds two restarts.
        self.service("often", "-d", *QUICK, "--restart-delay", "0s", "--restart-window", "3500ms",
                     "--restart-max-attempts", "2", command=["2"])
        wait_until(lambda: len(self.shoal("service", "ps", "-q", "often").split()) > 3,
                   "the task is restarted a third time")

    def test_spreading_counts_tasks_on_full_nodes(self):
        for node, zone in (("h1", "a"), ("h2", "a"), ("h3", "b")):
            self.shoal("node", "update", "--label-add", f"zone={zone}", node)
        self.sleeper("web", "--replicas", "2", "--replicas-max-per-node", "1",
                     "--placement-pref", "spread=node.labels.zone")
        self.assertIn("h3", self.running("web"))
        self.shoal("service", "update", "--force", "web")
        self.assertIn("h3", self.running("web"))

    def test_templates_are_checked_and_expanded(self):
        self.sleeper("env", "--constraint", "node.hostname==h1", "--label", "com.x=y",
                     "-e", "T_A={{.Node.Platform.OS}}/{{.Node.Platform.Architecture}}",
                     "-e", 'T_B={{index .Service.Labels "com.x" | upper}}',
                     "-e", 'T_C={{"{{"}}.Name}}')
        [container] = self.shoal("ps", "-q", "-f", "name=env").split()
        variables = self.shoal("inspect", "-f", "{{range .Config.Env}}{{println .}}{{end}}",
                               container).splitlines()
        self.assertEqual([line for line in variables if line.startswith("T_")],
                         [f"T_A=linux/{os.uname().machine}", "T_B=Y", "T_C={{.Name}}"])
        refused = self.lab.shoal("h1", "service", "update", "-d", "--env-add", "D={{if 1}}", "env",
                                 check=False)
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("{{end}} is missing", refused.stderr)

    def test_a_terminal_gets_no_control_characters_from_a_value(self):
        self.shoal("node", "update", "--label-add", "odd=a\u009b2J", "h1")
        inspect = ("node", "inspect", "-f", "{{.Spec.Labels.odd}}", "h1")
        self.assertEqual(self.shoal(*inspect), "a\u009b2J\n")
        on_terminal = self.lab.on("h1", "python3", "-c", ON_TERMINAL, "shoal", *inspect)
        self.assertEqual(on_terminal.stdout.strip(), r"a\u009b2J")


if __name__ == "__main__":
    main()
