#!/usr/bin/env python3
"""A service's devices, privileges, shared memory and namespaces, compared with a container's."""
import json

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from task_features_test import SLEEPER, TaskFeatures

# A namespace of its own differs for each container, so the script prints only whether it is ours.
OBSERVE = """
stat -c 'device %t:%T' /dev/nil 2>&1
grep -E '^(CapEff|NoNewPrivs|Seccomp):' /proc/self/status
echo masked $(grep -c ' /proc/sys ' /proc/mounts)
echo shm $(stat -f -c %b /dev/shm)
for kind in pid ipc; do echo $kind $(readlink /proc/self/ns/$kind | grep -cF "$1"); done
"""
CONFINED = ("--device", "/dev/zero:/dev/nil:r", "--shm-size", "3m",
            "--security-opt", "systempaths=unconfined", "--security-opt", "no-new-privileges:true")
UNCONFINED = ("--privileged", "--pid", "host", "--ipc", "host", "--security-opt", "seccomp=builtin")


class TaskAccess(TaskFeatures):
    """Compares the task of the service shop_app with a container."""

    def create_service(self, *flags, shoal=None, check=True):
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "shop_app", check=False)
        return (shoal or self.lab.shoal)(
            "h1", "service", "create", "-d", "--no-resolve-image", "--name", "shop_app",
            "--label", "com.docker.stack.namespace=shop", "--stop-grace-period", "0s",
            "--update-monitor", "0s", *flags, "busybox", "sleep", "600", check=check)

    def observe(self, *command, host="h1"):
        ours = self.lab.on(host, "sh", "-c", "readlink /proc/self/ns/pid /proc/self/ns/ipc").stdout
        return self.shoal(*command, "sh", "-c", OBSERVE, "sh", ours.strip(), host=host).splitlines()

    def assert_like_container(self, task, *flags, host="h1"):
        seen = self.observe("exec", task["Status"]["ContainerStatus"]["ContainerID"], host=host)
        self.assertEqual(seen, self.observe("run", "--rm", *flags, "busybox", host=host))
        return seen


class OneNode(TaskAccess, DockerTest):

    def container_spec(self):
        return self.api("GET", "/services/shop_app")["Spec"]["TaskTemplate"]["ContainerSpec"]

    def test_tasks_get_what_the_same_flags_give_a_container(self):
        self.create_service(*CONFINED)
        first = self.new_task("shop_app")
        self.assertLessEqual({"device 1:5", "NoNewPrivs:\t1", "masked 0", "shm 768", "pid 0"},
                             set(self.assert_like_container(first, *CONFINED)))
        self.shoal("service", "update", "-d", "--device-rm", "/dev/nil", "--shm-size", "0",
                   "--security-opt-rm", "systempaths", "--security-opt-rm", "no-new-privileges",
                   *UNCONFINED[:-2], "--security-opt-add", UNCONFINED[-1], "shop_app")
        second = self.new_task("shop_app", first)
        self.assertLessEqual({"Seccomp:\t2", "pid 1", "ipc 1"},
                             set(self.assert_like_container(second, *UNCONFINED)))
        self.docker("service", "rollback", "-d", "shop_app")
        self.assert_like_container(self.new_task("shop_app", second), *CONFINED)

    def test_a_docker_client_keeps_them_and_an_empty_value_clears_them(self):
        self.addCleanup(self.docker, "stack", "rm", "shop")
        self.deploy({"app": SLEEPER})
        plain = self.new_task("shop_app")
        flags = ("--privileged", "--pid", "host", "--shm-size", "3m")
        self.shoal("service", "update", "-d", *flags, "--device-add", "/dev/zero:/dev/nil",
                   "--security-opt-add", "seccomp=builtin", "shop_app")
        flags += ("--device", "/dev/zero:/dev/nil", "--security-opt", "seccomp=builtin")
        task = self.new_task("shop_app", plain)
        before = self.container_spec()
        self.docker("service", "update", "-d", "--label-add", "a=b", "shop_app")
        self.deploy({"app": SLEEPER})
        self.assertEqual(self.container_spec(), before)
        self.assertEqual(self.new_task("shop_app")["ID"], task["ID"])

        self.deploy({"app": {**SLEEPER, "environment": {"A": "1"}}})
        task = self.new_task("shop_app", task)
        self.assert_like_container(task, *flags)

        service = self.api("GET", "/services/shop_app")
        service["Spec"]["TaskTemplate"]["ContainerSpec"].update(
            Devices=[], Privileged=False, ShmSize=0, SecurityOpt=[], PidMode="", IpcMode="")
        self.api("POST", "/services/shop_app/update", service["Spec"],
                 version=service["Version"]["Index"])
        self.assert_like_container(self.new_task("shop_app", task))
        self.assertNotIn("Privileged", json.dumps(self.container_spec()))

    def test_settings_that_no_node_could_apply_are_refused(self):
        for flags, words in ((("--pid", "container:db"), "expected host or private"),
                             (("--device", "zero"), "the path must be absolute"),
                             (("--security-opt", "label=level:s0"), "invalid --security-opt")):
            self.assertIn(words, self.create_service(*flags, check=False).stderr)


if __name__ == "__main__":
    main()
