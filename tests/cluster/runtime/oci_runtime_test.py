#!/usr/bin/env python3
"""Containers and services with other OCI runtimes: Debian's crun, and wrappers that record."""
import json
import os
import shutil
import sys
import tempfile
from pathlib import Path
from unittest import mock

import search_path  # noqa: F401
from containers import WITHOUT_UNIFIED_CGROUP, ContainerdTest, main, root_file_system
from docker_api import Api
from lab import SKIPPED, wait_until
from one_host import OneHostTest

# Each call becomes one line of JSON. The words before "--end" are the configured arguments.
RECORDER = """#!{python}
import json, os, sys
with open(sys.argv[0] + ".calls", "a") as calls:
    calls.write(json.dumps(sys.argv[1:]) + "\\n")
words = sys.argv[sys.argv.index("--end") + 1:] if "--end" in sys.argv else sys.argv[1:]
os.execvp("runc", ["runc", *words])
"""
# containerd writes a shim's options to its input.
SHIM = '#!/bin/sh\ncase "$*" in *start) cat >"$0.options" ;; esac\necho no such luck >&2; exit 1\n'
ARGUMENTS = ["two words", "", "$(touch /tmp/x); 'a' \"b\" *", "--end"]
UNIFIED = Path("/sys/fs/cgroup/unified/cgroup.controllers")


class Configured:
    """Gives a test class a directory of programs, and restarts daemons with a daemon.json."""

    @classmethod
    def setUpClass(cls):
        # /tmp may be mounted with noexec.
        cls.programs = Path(cls.enterClassContext(tempfile.TemporaryDirectory(dir="/var/lib")))
        recorder = RECORDER.format(python=sys.executable)
        for name, text in (("recorder", recorder), ("nvidia-container-runtime", recorder),
                           ("containerd-shim-fake-v1", SHIM)):
            (cls.programs / name).write_text(text)
            (cls.programs / name).chmod(0o755)
        cls.enterClassContext(
            mock.patch.dict(os.environ, PATH=f"{cls.programs}:{os.environ['PATH']}"))
        super().setUpClass()

    def configure(self, host, runtimes, default=""):
        file = self.files / f"{host}.json"
        file.write_text(json.dumps({"runtimes": runtimes, "default-runtime": default}))
        with mock.patch.dict(self.lab.environment, SHOAL_LAB_CONFIG=str(file)):
            self.lab("restart", host)

    def calls(self, program, container):
        """Returns the words of each call of a recorder for a container."""
        file = self.programs / f"{program}.calls"
        lines = file.read_text().splitlines() if file.exists() else []
        return [json.loads(line) for line in lines if container in line]

    def api(self, host="h1"):
        return Api(self.lab.env(host)["DOCKER_SOCKET"])


def is_crun(container):
    """crun and runc keep their state in the same directory, but in different files."""
    state, = Path("/run/containerd/runc").glob(f"*/{container}")
    return (state / "status").exists() and not (state / "state.json").exists()


class Crun(Configured, OneHostTest):
    JOIN = False
    CONTAINERD_WRAPPER = WITHOUT_UNIFIED_CGROUP
    RUNTIMES = {"crun": {"path": "crun"},
                "typed": {"runtimeType": "io.containerd.runc.v2",
                          "options": {"BinaryName": "crun"}}}

    def test_the_whole_life_of_a_container(self):
        self.configure("h1", self.RUNTIMES)
        container = self.start("web", "--runtime", "crun", "--health-cmd", "echo fine",
                               "--health-interval", "100ms", "--memory", "32m")
        self.assertTrue(is_crun(container))
        self.configure("h1", self.RUNTIMES)  # The next daemon adopts it.
        wait_until(lambda: self.inspect("web")["State"]["Health"]["Status"] == "healthy", "healthy")
        self.assertIn("eth0", self.shoal("exec", "web", "ip", "address").stdout)
        self.shoal("container", "update", "--memory", "48m", "--memory-swap", "96m", "web")
        limit = "cd /sys/fs/cgroup; cat memory.max memory/memory.limit_in_bytes 2>/dev/null; true"
        self.assertEqual(self.shoal("exec", "web", "sh", "-c", limit).stdout, f"{48 << 20}\n")
        self.shoal("pause", "web")
        self.assertIn("PAUSED", self.ctr("task", "ls"))
        self.shoal("unpause", "web")
        self.shoal("restart", "-t", "0", "web")
        self.assertTrue(is_crun(container))
        self.assertEqual(self.shoal("exec", "web", "nope", check=False).returncode, 127)
        self.assertTrue(is_crun(self.start("typed", "--runtime", "typed")))

    def test_input_output_and_exit_codes(self):
        self.configure("h1", self.RUNTIMES, "crun")
        self.assertEqual(self.script("echo in | shoal run --rm -i box cat"), "in\n")
        self.shoal("run", "--rm", "--tmpfs", "/t:exec", "box", "sh", "-c",
                   "cp /bin/busybox /t/true && /t/true")
        for command, code in ((("sh", "-c", "exit 7"), 7), (("nope",), 127), (("/etc",), 126),
                              (("/etc/passwd",), 126)):
            done = self.shoal("run", "--rm", "box", *command, check=False)
            self.assertEqual(done.returncode, code, done.stderr)

    def test_a_container_keeps_its_runtime_when_the_default_changes(self):
        self.configure("h1", self.RUNTIMES)
        before = self.create("before")
        self.configure("h1", self.RUNTIMES, "crun")
        after, stock = self.create("after"), self.create("stock", "--runtime", "runc")
        self.shoal("start", "before", "stock")
        self.configure("h1", self.RUNTIMES)
        self.shoal("start", "after")
        for container, runtime in ((before, "runc"), (after, "crun"), (stock, "runc")):
            self.assertEqual(self.inspect(container)["HostConfig"]["Runtime"], runtime)
            self.assertEqual(is_crun(container), runtime == "crun")
        self.configure("h1", {})
        self.shoal("exec", "after", "true")
        self.refused("unknown or invalid runtime name: crun", "restart", "-t", "0", "after")


class RecordedRuntimes(Configured, OneHostTest):
    JOIN = False

    def test_nvidias_configuration_and_arguments_that_stay_text(self):
        self.configure("h1", {"nvidia": {"path": "nvidia-container-runtime", "args": []},
                              "noted": {"path": "recorder", "runtimeArgs": ARGUMENTS}}, "nvidia")
        info = self.api()("GET", "/info")
        self.assertEqual((info["DefaultRuntime"], info["Runtimes"]), ("nvidia", {
            "io.containerd.runc.v2": {"path": "runc"}, "runc": {"path": "runc"},
            "nvidia": {"path": "nvidia-container-runtime"},
            "noted": {"path": "recorder", "runtimeArgs": ARGUMENTS}}))
        self.assertTrue(self.calls("nvidia-container-runtime", self.start("default")))
        container = self.start("noted", "--runtime", "noted")
        for command in (("exec", "noted", "true"), ("pause", "noted"), ("unpause", "noted"),
                        ("container", "update", "--pids-limit", "50", "noted"), ("kill", "noted")):
            self.shoal(*command)
        calls = self.calls("recorder", container)
        self.assertEqual({tuple(words[:len(ARGUMENTS)]) for words in calls}, {tuple(ARGUMENTS)})
        self.assertLessEqual({"create", "start", "exec", "pause", "resume", "update", "kill",
                              "delete"}, {word for words in calls for word in words})

    def test_a_shim_needs_no_configuration_and_gets_its_options(self):
        self.configure("h1", {"fake": {"runtimeType": "io.containerd.fake.v1",
                                       "options": {"TypeUrl": "a.b", "ConfigPath": "/etc/f"}}})
        self.refused("no such luck", "run", "--rm", "--runtime", "io.containerd.fake.v1", "box",
                     "true")
        self.refused("no such luck", "run", "--rm", "--runtime", "fake", "box", "true")
        self.assertEqual((self.programs / "containerd-shim-fake-v1.options").read_bytes(),
                         b"\n\x19runtimeoptions.v1.Options\x12\r\n\x03a.b\x12\x06/etc/f")
        self.refused('"containerd-shim-absent-v1" is not installed',
                     "run", "--rm", "--runtime", "io.containerd.absent.v1", "box", "true")
        for name in ("crun", "/bin/sh"):
            self.refused("unknown or invalid runtime name", "run", "--runtime", name, "box", "sh")

    def test_an_unusable_default_does_not_stop_containers(self):
        cases = [({"gone": {"path": "shoal-absent"}}, "gone", "not installed"),
                 ([1], "gone", "does not exist")]
        if UNIFIED.exists() and UNIFIED.read_text().strip():
            cases.append(({"crun": {"path": "crun"}}, "crun", "hybrid cgroups"))
        for runtimes, default, reason in cases:
            self.configure("h1", runtimes, default)
            self.assertEqual(self.shoal("run", "--rm", "box", "echo", "up").stdout, "up\n")
            info = self.api()("GET", "/info")
            self.assertEqual(info["DefaultRuntime"], "runc")
            self.assertRegex("\n".join(info["Warnings"]), f'"default-runtime" is ignored.*{reason}')


class ServiceRuntimes(Configured, ContainerdTest):
    HOSTS = 2

    def tasks(self, service):
        return self.api()("GET", "/tasks", filters={"service": [service],
                                                    "desired-state": ["running"]})

    def containers(self, service, count):
        """Waits until `count` tasks run, and returns their containers."""
        def running():
            statuses = [task["Status"] for task in self.tasks(service)]
            return [each["State"] for each in statuses] == ["running"] * count and statuses
        return [each["ContainerStatus"]["ContainerID"] for each in wait_until(running, "tasks run")]

    def test_tasks_run_only_with_the_runtime_that_their_service_names(self):
        root_file_system(self.files / "root.tar")
        for host in ("h1", "h2"):
            self.lab.shoal(host, "import", self.files / "root.tar", "box")

        def service(*words, check=True):
            return self.lab.shoal("h1", "service", *words, check=check)

        service("create", "-d", "--name", "gpu", "--replicas", "2", "--runtime", "noted",
                "--stop-grace-period", "0s", "--update-parallelism", "0", "box", "sleep", "1000")
        self.addCleanup(service, "rm", "gpu")
        wait_until(lambda: "runtime noted not available on 2 nodes"
                   in service("ps", "--no-trunc", "gpu").stdout, "the tasks are pending")
        self.configure("h2", {"noted": {"path": "recorder"}})
        first = self.containers("gpu", 2)
        self.assertTrue(all(self.calls("recorder", each) for each in first))
        self.assertIn("noted", self.lab.json("h1", "node", "inspect", "h2")[0]["Description"]
                      ["Runtimes"])
        self.assertIn("conflicts with label", service(
            "update", "-d", "--label-add", "shoal.runtime=runc", "gpu", check=False).stderr)

        service("update", "-d", "--runtime", "", "--label-add", "shoal.runtime=noted", "gpu")
        wait_until(lambda: not set(self.containers("gpu", 2)) & set(first), "new tasks run")
        second = self.containers("gpu", 2)
        self.assertTrue(all(self.calls("recorder", each) for each in second))

        service("update", "-d", "--label-rm", "shoal.runtime", "gpu")
        wait_until(lambda: not set(self.containers("gpu", 2)) & set(second), "new tasks run")
        self.assertFalse(any(self.calls("recorder", each) for each in self.containers("gpu", 2)))


if __name__ == "__main__":
    if not shutil.which("crun"):
        print("SKIPPED: not installed: crun", file=sys.stderr)
        sys.exit(SKIPPED)
    main()
