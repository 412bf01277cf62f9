#!/usr/bin/env python3
"""Templated secrets and configs, engine labels, generic resources and a service's OOM score."""
import json
import os
import signal

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from lab import SOURCE, run, slow, wait_until

TEMPLATE = '{{.Service.Name}}/{{.Task.Slot}}/{{env "TIER"}}/{{secret "password"}}'
SLEEPER = {"image": "busybox", "command": "sleep 600", "stop_grace_period": "0s"}


def gpus(count):
    """Returns the `resources` of a stack file's service."""
    return {"reservations": {"generic_resources": [
        {"discrete_resource_spec": {"kind": "gpu", "value": count}}]}}


class TaskFeatures:
    """Deploys the stack "shop", and looks into its tasks."""

    def shoal(self, *arguments, host="h1"):
        return self.lab.shoal(host, *arguments).stdout

    def write(self, name, content):
        path = self.files / name
        path.write_text(content)
        return str(path)

    def deploy(self, services, check=True, **sections):
        stack = self.write("stack.yml",
                           json.dumps({"version": "3.9", "services": services, **sections}))
        return self.docker("stack", "deploy", "--resolve-image", "never", "-c", stack, "shop",
                           check=check)

    def restart_with(self, host, settings, **environment):
        config = self.write(f"{host}.json", json.dumps(settings))
        run(self.lab.PROGRAM, "restart", host, cwd=SOURCE,
            env={**self.lab.environment, "SHOAL_LAB_CONFIG": config, **environment})

    def tasks(self, service, state="running", desired="running"):
        tasks = self.api("GET", "/tasks",
                         filters={"service": [service], "desired-state": [desired]})
        return [task for task in tasks if task["Status"]["State"] == state]

    def new_task(self, service, old=None):
        """Waits for a running task other than `old`."""
        return wait_until(lambda: [task for task in self.tasks(service)
                                   if old is None or task["ID"] != old["ID"]],
                          f"a new task of {service}", deadline=60)[0]

    def inside(self, task, script, host="h1"):
        return self.shoal("exec", task["Status"]["ContainerStatus"]["ContainerID"], "sh", "-c",
                          script, host=host)


class OneNode(TaskFeatures, DockerTest):

    def setUp(self):
        self.addCleanup(self.docker, "stack", "rm", "shop", check=False)

    def create(self, name, *flags):
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", name, check=False)
        self.shoal("service", "create", "-d", "--no-resolve-image", "--name", name,
                   "--stop-grace-period", "0s", *flags, "busybox", "sleep", "600")

    def test_a_stack_gets_its_templates_expanded_in_memory(self):
        templated = {"file": self.write("template", TEMPLATE), "template_driver": "golang"}
        self.deploy({"app": {**SLEEPER, "environment": {"TIER": "gold"}, "configs": ["settings"],
                             "secrets": ["password", "url"]}},
                    configs={"settings": templated},
                    secrets={"password": {"file": self.write("password", "opensesame")},
                             "url": templated})
        self.assertEqual(self.api("GET", "/secrets/shop_url")["Spec"]["Templating"],
                         {"Name": "golang"})
        task = self.new_task("shop_app")
        for path in ("/settings", "/run/secrets/url"):
            self.assertEqual(self.inside(task, f"cat {path}"), "shop_app/1/gold/opensesame")
            self.assertEqual(self.inside(task, f"stat -f -c %T {path}"), "tmpfs\n")
        self.shoal("secret", "update", "-d", "shop_password", self.write("password", "rotated"))
        self.assertEqual(self.inside(self.new_task("shop_app", task), "cat /settings"),
                         "shop_app/1/gold/rotated")

    def test_a_template_that_fails_starts_no_task(self):
        self.shoal("config", "create", "--template-driver", "golang", "broken",
                   self.write("template", '{{secret "absent"}}'))
        self.create("broken", "--config", "broken")
        wait_until(lambda: "has no secret with this target" in self.shoal(
            "service", "ps", "--no-trunc", "broken"), "the task shows the reason")
        self.assertEqual(self.tasks("broken"), [])

    def test_labels_and_resources_come_from_daemon_json(self):
        offered = {"node-generic-resources": ["gpu=GPU-a", "gpu=GPU-b", "ssd=4"]}
        self.restart_with("h1", {"labels": ["disk=ssd"], **offered})
        wait_until(lambda: self.docker("node", "ls", "-q", "-f", "label=disk=ssd").stdout,
                   "the managers know the label")
        info = self.api("GET", "/info")
        description = self.api("GET", "/nodes")[0]["Description"]
        self.assertEqual(info["Labels"], ["disk=ssd"])
        self.assertEqual(description["Engine"]["Labels"], {"disk": "ssd"})
        units = [{"NamedResourceSpec": {"Kind": "gpu", "Value": "GPU-a"}},
                 {"NamedResourceSpec": {"Kind": "gpu", "Value": "GPU-b"}},
                 {"DiscreteResourceSpec": {"Kind": "ssd", "Value": 4}}]
        self.assertEqual(description["Resources"]["GenericResources"], units)
        self.assertEqual(info["GenericResources"], units)

        self.deploy({"train": {**SLEEPER, "deploy": {
            "replicas": 2, "resources": gpus(2),
            "placement": {"constraints": ["engine.labels.disk==ssd"]}}}})
        task = self.new_task("shop_train")
        self.assertEqual(task["GenericResources"], units[:2])
        self.assertEqual(self.inside(task, "echo $DOCKER_RESOURCE_GPU"), "GPU-a,GPU-b\n")
        [pending] = self.tasks("shop_train", "pending")
        self.assertIn("less than 2 of generic resource gpu left", pending["Status"]["Err"])

        self.create("later", "--constraint", "engine.labels.zone==b", "--generic-resource", "ssd=3")
        wait_until(lambda: self.tasks("later", "pending"), "no node has the label")
        self.write("h1.json", json.dumps({"labels": ["disk=ssd", "zone=b"], **offered}))
        os.kill(int(self.lab.env("h1")["PID"]), signal.SIGHUP)
        self.assertEqual(self.inside(self.new_task("later"), "echo $DOCKER_RESOURCE_SSD"), "3\n")
        self.assertEqual(self.api("GET", "/info")["Labels"], ["disk=ssd", "zone=b"])

    def test_a_named_resource_raises_a_warning_and_a_wrong_log_driver_is_refused(self):
        def ignored():
            return [each for each in self.lab.json("h1", "status", "--json")["Health"]
                    if each["Code"] == "setting-ignored" and '"named"' in each["Cause"]]

        resources = {"Reservations": {"GenericResources": [
            {"DiscreteResourceSpec": {"Kind": "fpga", "Value": 1}},
            {"NamedResourceSpec": {"Kind": "disk", "Value": "a"}}]}}
        task = {"ContainerSpec": {"Image": "busybox", "Args": ["sleep", "600"],
                                  "StopSignal": "KILL"}, "Resources": resources}
        for driver, reason in (({"Name": "local", "Options": {"a": "b"}}, b"unknown log opt"),
                               ({"Name": "splunk"}, b"splunk is not supported")):
            refusal = self.api.request("POST", "/services/create", {
                "Name": "named", "TaskTemplate": {**task, "LogDriver": driver}})
            self.assertEqual(refusal.status, 400)
            self.assertIn(reason, refusal.body)
        created = self.api("POST", "/services/create", {"Name": "named", "TaskTemplate": task})
        self.addCleanup(self.shoal, "service", "rm", "named")
        self.assertEqual(len(created["Warnings"]), 1)
        first = self.new_task("named")
        wait_until(lambda: len(ignored()) == 1, "the setting is reported")
        stored = self.api("GET", "/services/named")
        self.assertEqual(stored["Spec"]["TaskTemplate"]["Resources"], resources)

        stored["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] = ["CHANGED=1"]
        self.api("POST", "/services/named/update", stored["Spec"],
                 version=stored["Version"]["Index"])
        second = self.new_task("named", first)
        self.lab.on("h1", *ignored()[0]["Remedy"].split("`")[1].split(), "--detach")
        wait_until(lambda: not ignored() and self.tasks("named", "pending", desired="ready"),
                   "the successor waits for its resources")
        self.assertEqual([task["ID"] for task in self.tasks("named")], [second["ID"]])

    def test_a_service_sets_the_oom_score(self):
        self.create("flag", "--oom-score-adj", "100")
        spec = self.api("GET", "/services/flag")["Spec"]
        self.assertEqual(spec["TaskTemplate"]["ContainerSpec"]["OomScoreAdj"], 100)
        spec["Name"] = "json"
        spec["TaskTemplate"]["ContainerSpec"]["OomScoreAdj"] = 200
        self.api("POST", "/services/create", spec)
        self.addCleanup(self.shoal, "service", "rm", "json")
        for name, score in (("flag", "100\n"), ("json", "200\n")):
            self.assertEqual(self.inside(self.new_task(name), "cat /proc/1/oom_score_adj"), score)

    @slow
    def test_templates_survive_a_rollback_and_a_restore(self):
        self.shoal("config", "create", "--template-driver", "golang", "site",
                   self.write("site", "one-{{.Task.Slot}}"))
        self.create("site", "--config", "site")
        first = self.new_task("site")
        self.shoal("config", "update", "-q", "site", self.write("site", "two-{{.Task.Slot}}"))
        second = self.new_task("site", first)
        self.assertEqual(self.inside(second, "cat /site"), "two-1")
        backup = self.files / "backup"
        self.shoal("backup", backup)
        self.shoal("leave", "--force")
        self.shoal("restore", "--advertise-addr", self.lab.env("h1")["ADDRESS"], backup)
        restored = self.new_task("site", second)
        self.assertEqual(self.inside(restored, "cat /site"), "two-1")
        self.shoal("service", "rollback", "-d", "site")
        self.assertEqual(self.inside(self.new_task("site", restored), "cat /site"), "one-1")


if __name__ == "__main__":
    main()
