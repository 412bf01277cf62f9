#!/usr/bin/env python3
"""A second run of an Ansible playbook with the collection community.docker changes nothing."""
import json
import os
import sys
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from lab import SOURCE, run, wait_until

PLAYBOOK = Path(__file__).with_name("ansible_playbook.yml")
# The directory of another Ansible and of its Python, to use instead of Debian's.
OTHER_ANSIBLE = os.environ.get("SHOAL_ANSIBLE")
PROGRAMS = Path(OTHER_ANSIBLE or "/usr/bin")


class Ansible(DockerTest):
    @classmethod
    def setUpClass(cls):
        if not OTHER_ANSIBLE:
            run(SOURCE / "deploy/install-packages", "clients", timeout=600)
        super().setUpClass()

    def play(self):
        """Returns the result of each task by its name."""
        variables = {"files": str(self.files),
                     "ansible_python_interpreter": str(PROGRAMS / "python3")}
        done = run(PROGRAMS / "ansible-playbook", "--diff", "--connection=local",
                   "--inventory=localhost,", "--extra-vars", json.dumps(variables), PLAYBOOK,
                   check=False, timeout=600,
                   env={**self.environment(), "HOME": str(self.files), "LC_ALL": "C.UTF-8",
                        "ANSIBLE_STDOUT_CALLBACK": "ansible.posix.json"})
        sys.stderr.write(done.stderr)
        [play] = json.loads(done.stdout)["plays"]
        results = {task["task"]["name"]: task["hosts"]["localhost"] for task in play["tasks"]}
        self.assertEqual({name: result["msg"] for name, result in results.items()
                          if result.get("failed")}, {})
        self.assertEqual(done.returncode, 0)
        return results

    def objects(self):
        """Returns what a replacement or an update would change."""
        return ({each["Id"] for each in self.api("GET", "/containers/json", all=1)},
                {each["Id"] for each in self.api("GET", "/networks")},
                {each["ID"]: each["Version"] for each in self.api("GET", "/services")})

    def test_a_second_run_changes_nothing(self):
        first = self.play()
        self.assertEqual([name for name, result in first.items() if not result["changed"]], [])
        wait_until(lambda: [task["Status"]["State"] for task in self.api("GET", "/tasks")] ==
                   ["running"] * 4, "all tasks run")
        before = self.objects()
        second = self.play()
        self.maxDiff = None
        self.assertEqual(list(second), list(first))
        self.assertEqual({name: (result.get("diff"), result.get("changes"))
                          for name, result in second.items() if result["changed"]}, {})
        self.assertEqual(self.objects(), before)


if __name__ == "__main__":
    main()
