#!/usr/bin/env python3
"""Services, tasks and their logs through the Docker Engine API."""
import copy
import ipaddress
import json
import struct
import time

import search_path  # noqa: F401
from containers import main
from lab import wait_until
from registry import PASSWORD, USER, Registry
from slots import SlotsTest

SECOND = 10 ** 9
SCRIPT = "echo out; echo err >&2; trap exit TERM; sleep 999 & wait"
QUICK = ("--no-resolve-image", "--update-monitor", "300ms", "--rollback-monitor", "300ms")


def frames(body):
    while body:
        stream, size = struct.unpack(">BxxxI", body[:8])
        yield stream, body[8:8 + size].decode()
        body = body[8 + size:]


def simple(name, replicas=1, **container):
    return {"Name": name, "Mode": {"Replicated": {"Replicas": replicas}},
            "TaskTemplate": {"ContainerSpec": {"Image": "busybox", "Args": ["sh", "-c", SCRIPT],
                                               **container}}}


class Services(SlotsTest):

    def create(self, spec):
        created = self.api("POST", "/services/create", spec)
        self.addCleanup(self.api.request, "DELETE", f"/services/{created['ID']}")
        return created

    def create_with_client(self, name, *arguments):
        self.addCleanup(self.api.request, "DELETE", f"/services/{name}")
        return self.docker("service", "create", "--name", name, *arguments)

    def inspect(self, name, **query):
        return self.api("GET", f"/services/{name}", **query)

    def update(self, name, spec, **query):
        query.setdefault("version", self.inspect(name)["Version"]["Index"])
        return self.api.request("POST", f"/services/{name}/update", spec, **query)

    def tasks(self, **filters):
        return self.api("GET", "/tasks", filters={
            key.replace("desired_", "desired-"): [value] for key, value in filters.items()})

    def running(self, name, count=1):
        """Waits for the tasks of the current spec, and returns them."""
        def look():
            tasks = self.tasks(service=name, desired_state="running", **{"_up-to-date": "true"})
            return [t["Status"]["State"] for t in tasks] == ["running"] * count and tasks
        return sorted(wait_until(look, f"{name} runs"), key=lambda task: task["ID"])

    def assert_up_to_date(self, name, tasks):
        current = self.tasks(service=name, **{"_up-to-date": "true"})
        self.assertEqual(sorted(t["ID"] for t in current), [t["ID"] for t in tasks])

    def assert_refused(self, response, status, words):
        self.assertEqual(response.status, status, response.body)
        self.assertIn(words, response.json()["message"])

    def overlay(self, name):
        return self.api("POST", "/networks/create", {"Name": name, "Driver": "overlay"})["Id"]

    def test_a_spec_comes_back_as_it_was_sent(self):
        network = self.overlay("exact")
        secret = self.api("POST", "/secrets/create", {"Name": "key", "Data": "c2VzYW1l"})["ID"]
        spec = {
            "Name": "exact", "Labels": {"b": "1", "a": "2"},
            "TaskTemplate": {
                "ContainerSpec": {
                    "Image": "busybox:latest", "Command": ["sh"], "Args": ["-c", SCRIPT],
                    "Labels": {f"label{i}": str(i) for i in range(20)},
                    "Env": ["Z=1", 'A={{index .Service.Labels "a"}}'], "OpenStdin": True,
                    "Hosts": ["192.0.2.1  one two"], "StopGracePeriod": SECOND // 10,
                    "Privileges": {"CredentialSpec": None, "SELinuxContext": None,
                                   "NoNewPrivileges": True},
                    "Secrets": [{"SecretID": secret, "SecretName": "key", "File": {
                        "Name": "/run/secrets/k", "UID": "0", "GID": "0", "Mode": 0o400}}],
                    "Isolation": "default"},
                "Placement": {"Constraints": ["Node.Role == manager", "engine.labels.a!=b"]},
                "Networks": [{"Target": "exact", "Aliases": ["z", "a"]}],
                "LogDriver": {"Name": "json-file", "Options": {"max-size": "1024k"}},
                "ForceUpdate": 3, "Runtime": "container"},
            "Mode": {"Replicated": {"Replicas": 1}},
            "UpdateConfig": {"Parallelism": 0, "FailureAction": "pause", "MaxFailureRatio": 0.4,
                             "Order": "start-first"}}
        self.assertNotIn("Warnings", self.create(spec))
        expected = copy.deepcopy(spec)
        expected["TaskTemplate"]["Networks"][0]["Target"] = network
        first = self.inspect("exact")
        self.assertEqual(first["Spec"], expected)
        self.assertEqual(self.api("GET", "/services", filters={"name": ["exa"]}), [first])
        self.assertEqual(self.inspect("exact", insertDefaults="true")["Spec"]["RollbackConfig"]
                         ["Monitor"], 5 * SECOND)

        tasks = self.running("exact")
        shown = self.docker("exec", f"exact.1.{tasks[0]['ID']}", "sh", "-c",
                            "echo $A; cat /run/secrets/k /etc/hosts /proc/1/status").stdout
        self.assertRegex(shown, r"(?s)^2\nsesame.*192\.0\.2\.1\s.*two.*NoNewPrivs:\t1")
        self.assertEqual(self.update("exact", spec).json(), {"Warnings": None})
        self.assertGreater(self.inspect("exact")["Version"]["Index"], first["Version"]["Index"])
        self.docker("service", "update", "-d", "--label-add", "c=3", "exact")
        self.docker("service", "rollback", "-d", "exact")
        self.assertEqual(self.inspect("exact")["Spec"], expected)
        self.assert_up_to_date("exact", tasks)

        self.lab.shoal("h1", "service", "update", "-d", "--stop-grace-period", "2s", "exact")
        expected["TaskTemplate"]["ContainerSpec"]["StopGracePeriod"] = 2 * SECOND
        self.assertEqual(self.inspect("exact")["Spec"], expected)
        # A new host port replaces the tasks, which must not show as a forced update.
        expected["EndpointSpec"] = {"Mode": "vip", "Ports": [
            {"Name": "web", "Protocol": "tcp", "TargetPort": 80, "PublishMode": "host"}]}
        self.assertEqual(self.update("exact", expected).status, 200)
        self.assertEqual(self.inspect("exact")["Spec"], expected)
        [port] = self.running("exact")[0]["Status"]["PortStatus"]["Ports"]
        self.assertGreater(port["PublishedPort"], 1024)

    def test_an_update_keeps_what_only_shoal_can_set(self):
        self.addCleanup(self.api, "DELETE", "/services/native")
        self.lab.shoal("h1", "service", "create", "-d", "--name", "native", "--no-resolve-image",
                       "--client-affinity", "-p", "published=8080,target=80,traffic=local",
                       "-p", "127.0.0.1:8081:81", "--ulimit", "nproc=900", "--ulimit", "nofile=800",
                       "--mount", "type=tmpfs,dst=/z", "--mount", "type=tmpfs,dst=/a",
                       "--host", "one:192.0.2.1", "busybox", "sh", "-c", SCRIPT)
        before = self.lab.json("h1", "service", "inspect", "native")[0]["Spec"]
        tasks = self.running("native")
        self.docker("service", "update", "-d", "native")
        self.assertEqual(self.lab.json("h1", "service", "inspect", "native")[0]["Spec"], before)
        self.assert_up_to_date("native", tasks)
        self.assertIn("192.0.2.1 one", self.docker("service", "inspect", "native").stdout)

    def test_the_client_waits_for_each_change(self):
        self.create_with_client("waited", *QUICK, "--update-parallelism", 0, "-e", "V=1",
                                "busybox", "sh", "-c", SCRIPT)

        def versions():
            return [task["Spec"]["ContainerSpec"]["Env"]
                    for task in self.tasks(service="waited", desired_state="running")
                    if task["Status"]["State"] == "running"]
        self.assertEqual(versions(), [["V=1"]])
        self.docker("service", "scale", "waited=2")
        self.assertEqual(versions(), [["V=1"]] * 2)
        self.docker("service", "update", "--env-add", "V=2", "--update-order", "start-first",
                    "waited")
        self.assertEqual(versions().count(["V=2"]), 2)
        self.docker("service", "rollback", "waited")
        self.assertEqual(versions(), [["V=1"]] * 2)
        failed = self.docker("service", "update", "--entrypoint", "/missing", "waited", check=False)
        self.assertIn("service update paused", failed.stderr)
        self.assertIn("/missing", self.docker("service", "ps", "--no-trunc", "waited").stdout)

    def test_a_stack_from_a_private_registry_is_redeployed_without_new_tasks(self):
        registry = Registry(self.lab, "h1", self.addCleanup, password=True)
        image = f"{registry.address}/app:1"
        self.docker("login", "-u", USER, "--password-stdin", registry.address, input=PASSWORD)
        self.docker("tag", "busybox", image)
        self.docker("push", image)
        self.docker("rmi", image)
        stack = json.dumps({"version": "3.8", "services": {"app": {
            "image": image, "command": ["sh", "-c", SCRIPT],
            "deploy": {"placement": {"constraints": ["node.hostname==h1"]},
                       "update_config": {"monitor": "300ms"}}}}})
        # Only newer clients can wait for a stack.
        wait = ["--detach=false"] * ("--detach" in self.docker("stack", "deploy", "--help").stdout)

        def deploy(*flags):
            self.docker("stack", "deploy", "-c", "-", *wait, *flags, "pinned", input=stack)
        self.addCleanup(self.docker, "stack", "rm", "pinned")
        deploy("--with-registry-auth")
        tasks = self.running("pinned_app")
        self.assertIn(f"{image}@sha256:", tasks[0]["Spec"]["ContainerSpec"]["Image"])
        self.assertEqual(tasks[0]["Spec"]["Placement"]["Platforms"][0]["OS"], "linux")
        self.assertNotIn(PASSWORD, json.dumps([tasks, self.inspect("pinned_app")]))
        for when in ("changed", "always", "never"):
            deploy("--with-registry-auth", "--resolve-image", when)
            self.assert_up_to_date("pinned_app", tasks)

    def test_a_stack_is_pinned_to_the_image_that_the_manager_has(self):
        def build(release):
            self.lab.shoal("h1", "import", "-c", f"ENV RELEASE={release}",
                           self.files / "busybox.tar", "localhost/built:1")
            return self.docker("image", "inspect", "-f", "{{.Id}}",
                               "localhost/built:1").stdout.strip()

        def deploy(*flags):
            return self.docker("stack", "deploy", "-c", "-", *flags, "built", input=json.dumps({
                "version": "3.8", "services": {"app": {"image": "localhost/built:1",
                                                       "deploy": {"replicas": 0}}}}))

        def pin():
            shown = self.lab.shoal("h1", "service", "inspect", "--pretty", "built_app").stdout
            return shown.partition("Image ID:")[2].split()[0] if "Image ID:" in shown else None

        build(0)
        self.addCleanup(self.docker, "stack", "rm", "built")
        deploy("--resolve-image", "never")
        deploy()
        self.assertIsNone(pin(), "a first pin waits until the tag or the tasks change")
        first = build(1)
        self.assertNotIn("could not be accessed", deploy().stderr)
        task = self.inspect("built_app")["Spec"]["TaskTemplate"]
        self.assertEqual((task["ContainerSpec"]["Image"], pin()), ("localhost/built:1", first))
        second = build(2)
        deploy("--resolve-image", "never")
        self.docker("service", "update", "-d", "--label-add", "a=b", "built_app")
        self.assertEqual(pin(), first)
        deploy()
        self.assertEqual(pin(), second)
        self.docker("service", "rollback", "-d", "built_app")
        self.assertEqual(pin(), first)
        self.docker("service", "update", "-d", "--force", "built_app")
        self.assertEqual(pin(), second)
        other_client = self.api.request("GET", "/distribution/localhost/built:1/json")
        self.assertNotEqual(other_client.status, 200)

    def test_shoal_stack_deploy_fails_after_a_rollback(self):
        if "--detach" not in self.docker("stack", "deploy", "--help").stdout:
            self.skipTest("this Docker client cannot wait for a stack")

        def deploy(script):
            file = self.files / "undone.json"
            file.write_text(json.dumps({"version": "3.8", "services": {"app": {
                "image": "busybox", "command": ["sh", "-c", script], "deploy": {
                    "update_config": {"monitor": "1s", "failure_action": "rollback"},
                    "rollback_config": {"monitor": "300ms"}}}}}))
            return self.lab.shoal("h1", "stack", "deploy", "--detach=false", "--resolve-image",
                                  "never", "-c", file, "undone", check=False)
        self.addCleanup(self.docker, "stack", "rm", "undone")
        self.assertEqual(deploy(SCRIPT).returncode, 0)
        failed = deploy("exit 1")
        self.assertEqual(failed.returncode, 5, failed.stderr)
        self.assertIn("service rolled back", failed.stderr)
        self.assertEqual(deploy(SCRIPT).returncode, 0)

    def test_jobs(self):
        self.create_with_client("batch", "--no-resolve-image", "--mode", "replicated-job",
                                "--replicas", 2, "busybox", "true")
        self.create_with_client("everywhere", "--no-resolve-image", "--mode", "global-job",
                                "busybox", "true")
        listed = self.docker("service", "ls", "--format", "{{.Name}} {{.Replicas}}").stdout
        self.assertEqual(sorted(listed.splitlines()),
                         ["batch 0/2 (2/2 completed)", "everywhere 0/0 (2/2 completed)"])
        self.docker("service", "update", "--force", "batch")
        # `docker stack deploy` sends such an update, which changes nothing.
        self.docker("service", "update", "--no-resolve-image", "batch")
        self.lab.shoal("h1", "service", "update", "--label-add", "a=b", "batch")
        self.assertEqual(self.inspect("batch")["JobStatus"]["JobIteration"], {"Index": 2})
        self.assertEqual(sorted((t.get("Slot", 0), t["JobIteration"]["Index"], t["DesiredState"])
                                for t in self.tasks(service="batch")),
                         [(slot, run, "complete") for slot in (0, 1) for run in (0, 1, 2)])

        self.addCleanup(self.api, "DELETE", "/services/broken")
        failed = self.lab.shoal("h1", "service", "create", "--name", "broken", "--no-resolve-image",
                                "--mode", "replicated-job", "--restart-condition", "none",
                                "busybox", "sh", "-c", "echo why; exit 3", check=False)
        self.assertIn("job failed: 1 out of 1 tasks did not complete", failed.stderr)
        self.assertNotEqual(failed.returncode, 0)
        [task] = self.tasks(service="broken")
        self.assertRegex(task["Status"]["Err"], r"^task: non-zero exit \(3\)")
        self.assertIn("why", self.docker("service", "logs", "broken").stdout)

    def test_an_automatic_rollback_cannot_be_rolled_back(self):
        self.create_with_client("guarded", *QUICK, "--update-failure-action", "rollback",
                                "busybox", "sh", "-c", SCRIPT)
        good = self.inspect("guarded")
        self.docker("service", "update", "-d", "--no-resolve-image", "--entrypoint", "/missing",
                    "guarded")
        wait_until(lambda: self.inspect("guarded").get("UpdateStatus", {}).get("State") ==
                   "rollback_completed", "the update is rolled back")
        self.assertNotIn("PreviousSpec", self.inspect("guarded"))
        refused = self.docker("service", "rollback", "-d", "guarded", check=False)
        self.assertIn("does not have a previous spec", refused.stderr)
        self.assertEqual(self.inspect("guarded")["Spec"], good["Spec"])
        self.assertIn(("failed", 127), [
            (task["Status"]["State"], task["Status"].get("ContainerStatus", {}).get("ExitCode"))
            for task in self.tasks(service="guarded")])

        events = self.api.request("GET", "/events", since=0, until=time.time(),
                                  filters={"service": [good["ID"]]}).body.splitlines()
        attributes = [json.loads(line)["Actor"]["Attributes"] for line in events]
        self.assertEqual([(each.get("updatestate.old"), each["updatestate.new"])
                          for each in attributes if "updatestate.new" in each],
                         [(None, "updating"), ("updating", "rollback_started"),
                          ("rollback_started", "rollback_completed")])

    def test_a_task_on_another_node_has_its_process_and_ports(self):
        spec = {**simple("far"), "EndpointSpec": {"Ports": [
            {"TargetPort": 80, "PublishMode": "host"}, {"TargetPort": 81}]}}
        spec["TaskTemplate"]["Placement"] = {"Constraints": ["node.hostname==h2"]}
        self.create(spec)
        status = self.running("far")[0]["Status"]
        worker = type(self.api)(self.sockets["h2"])
        container = worker("GET", f"/containers/{status['ContainerStatus']['ContainerID']}/json")
        self.assertEqual(status["ContainerStatus"]["PID"], container["State"]["Pid"])
        self.assertEqual(status["PortStatus"]["Ports"], [{
            "Protocol": "tcp", "TargetPort": 80, "PublishMode": "host", "PublishedPort":
            int(container["NetworkSettings"]["Ports"]["80/tcp"][0]["HostPort"])}])
        self.assertNotIn("ingress", container["NetworkSettings"]["Networks"])
        ingress = self.api("GET", "/networks/ingress")
        [vip] = self.inspect("far")["Endpoint"]["VirtualIPs"]
        self.assertEqual(vip["NetworkID"], ingress["Id"])
        self.assertEqual(str(ipaddress.ip_interface(vip["Addr"]).network),
                         ingress["IPAM"]["Config"][0]["Subnet"])

    def test_a_missing_bind_source_rejects_the_task(self):
        self.create(simple("unbound", Mounts=[
            {"Type": "bind", "Source": "/no/such/directory", "Target": "/data"}]))
        status = wait_until(lambda: [task["Status"] for task in self.tasks(service="unbound")
                                     if "Err" in task["Status"]], "the task ends")[0]
        self.assertEqual((status["State"], status["ContainerStatus"]["ContainerID"]),
                         ("rejected", ""))
        self.assertIn("bind source path does not exist: /no/such/directory", status["Err"])

    def test_tasks_and_their_logs(self):
        network = self.overlay("front")
        service = self.create({**simple("seen"), "Mode": {"Global": {}}, "Labels": {"tier": "a"},
                               "Networks": [{"Target": "front"}]})["ID"]
        self.create(simple("other"))
        self.assertEqual(self.inspect("seen")["Spec"]["Networks"], [{"Target": network}])
        tasks = self.running("seen", 2)
        self.assert_up_to_date("seen", tasks)
        self.assertEqual(len(self.tasks(label="tier=a")), 2)
        self.assertEqual(self.tasks(runtime="plugin"), [])
        [task] = self.tasks(service="seen", node="h1")
        self.assertEqual(self.api("GET", f"/tasks/{task['ID'][:12]}"), task)
        container = self.api("GET", f"/containers/seen.{task['NodeID']}.{task['ID']}/json")
        self.assertEqual(task["Status"]["ContainerStatus"], {
            "ContainerID": container["Id"], "PID": container["State"]["Pid"], "ExitCode": 0})
        [attachment] = task["NetworksAttachments"]
        self.assertEqual(attachment["Network"]["ID"], network)
        self.assertEqual(attachment["Addresses"][0].split("/")[0],
                         container["NetworkSettings"]["Networks"]["front"]["IPAddress"])
        [listed] = self.api("GET", "/services", status="true", filters={"mode": ["global"]})
        self.assertEqual(listed["Endpoint"]["VirtualIPs"][0]["NetworkID"], network)
        self.assertEqual(listed["ServiceStatus"],
                         {"RunningTasks": 2, "DesiredTasks": 2, "CompletedTasks": 0})

        def logs(route, **query):
            return sorted(frames(self.api.request("GET", f"{route}/logs", **query).body))
        wait_until(lambda: len(logs("/services/seen", stdout=1, stderr=1)) == 4, "all lines")
        self.assertEqual(logs("/services/seen", stderr=1), [(2, "err\n")] * 2)
        self.assertEqual(logs("/services/seen", stdout=1, tail=0), [])
        self.assertEqual(logs(f"/tasks/{task['ID']}", stdout=1, details=1), [(1, (
            f"com.docker.swarm.node.id={task['NodeID']},com.docker.swarm.service.id={service},"
            f"com.docker.swarm.task.id={task['ID']} out\n"))])
        self.assertRegex(self.docker("service", "logs", "-t", "seen").stdout,
                         rf"Z seen\.0\.{task['ID'][:12]}@h1 +\| out")

    def test_the_host_network(self):
        self.create_with_client("onhost", "-d", "--no-resolve-image", "--network", "host",
                                "--constraint", "node.hostname==h1", "busybox", "sh", "-c", SCRIPT)
        [task] = self.running("onhost")
        [attachment] = task["NetworksAttachments"]
        self.assertEqual(attachment["Network"]["DriverState"], {"Name": "host"})
        self.assertNotIn("Addresses", attachment)
        container = task["Status"]["ContainerStatus"]["ContainerID"]
        self.assertEqual(self.api("GET", f"/containers/{container}/json")["HostConfig"]
                         ["NetworkMode"], "host")
        self.docker("service", "update", "-d", "--network-rm", "host", "onhost")
        self.assertNotIn("Networks", self.inspect("onhost")["Spec"]["TaskTemplate"])

    def test_refusals_and_warnings(self):
        spec = {**simple("idle", 0), "EndpointSpec": {"Ports": [
            {"TargetPort": 80, "PublishedPort": 8090}]}}
        warnings = self.create({**spec, "Colour": "red"})["Warnings"]
        self.assertEqual(warnings, ["Colour is not supported and is ignored"])
        self.api("POST", "/networks/create", {"Name": "mine"})
        missing = [{"SecretID": "none", "SecretName": "none", "File": {"Name": "a"}}]
        for body, status, words in (
                (simple("idle"), 409, "service idle already exists"),
                ({**spec, "Name": "second"}, 400, "port 8090/tcp is already in use"),
                ({"Name": "empty"}, 400, "ContainerSpec"),
                (simple("typed", Env="A=1"), 400, "ContainerSpec.Env must be an array"),
                (simple("secret", Secrets=missing), 400, "no such secret"),
                (simple("label", Privileges={"SELinuxContext": {"Type": "t"}}), 400, "SELinux"),
                ({**simple("both"), "Mode": {"Global": {}, "Replicated": {}}}, 400, "only one"),
                ({**simple("lost"), "Networks": [{"Target": "none-such"}]}, 404, "not found"),
                ({**simple("local"), "Networks": [{"Target": "mine"}]}, 403, "cannot be used")):
            with self.subTest(json.dumps(body)):
                self.assert_refused(self.api.request("POST", "/services/create", body), status,
                                    words)
        for version in (0, 1):
            self.assert_refused(self.update("idle", spec, version=version), 500, "out of sequence")
        self.assert_refused(self.update("idle", spec, version="x"), 400, "invalid service version")
        self.assert_refused(self.update("idle", spec, rollback="previous"), 400, "previous spec")
        self.assert_refused(self.update("idle", {**spec, "Name": "b"}), 501, "renaming")
        self.assert_refused(self.update("idle", {**spec, "Mode": {"Global": {}}}), 501, "mode")
        for route in ("/services/gone", "/services/gone/logs", "/tasks/gone", "/tasks/gone/logs"):
            self.assert_refused(self.api.request("GET", route), 404, "gone not found")
        for route, filters in (("/services", {"a": ["b"]}), ("/tasks", {"desired-state": ["b"]})):
            self.assert_refused(self.api.request("GET", route, filters=filters), 400, "filter")

    def test_a_worker_answers_503(self):
        worker = type(self.api)(self.sockets["h2"])
        for method, route in (("GET", "/services"), ("POST", "/services/create"),
                              ("GET", "/services/a"), ("POST", "/services/a/update?version=1"),
                              ("DELETE", "/services/a"), ("GET", "/services/a/logs"),
                              ("GET", "/tasks"), ("GET", "/tasks/a"), ("GET", "/tasks/a/logs")):
            with self.subTest(route):
                self.assert_refused(worker.request(method, route), 503, "not a swarm manager")

    def test_a_drain_and_a_removal_wait_for_the_task_to_exit(self):
        self.database("--label", "com.docker.stack.namespace=app", "--label", "shoal.stable=false")
        self.availability("h2", "drain")
        self.wait_for_journal("h2-opens h2-closes h1-opens")
        self.assertIn("data stayed behind on node h2 (volume data)", self.error())
        self.follow(self.warning("volume-left-behind"))
        self.wait_for_no_warning()
        self.assertEqual(self.error(), "")

        self.docker("service", "rm", "db")
        # `docker stack rm --detach=false` polls this list.
        wait_until(lambda: not self.tasks(label="com.docker.stack.namespace=app"), "no task")
        self.assertEqual(self.journal(), "h2-opens h2-closes h1-opens h1-closes")

    def test_a_stable_slot_waits_until_it_is_released(self):
        address = self.database("--label", "shoal.stable=true")
        self.availability("h2", "drain")
        self.warning("slot-waiting")
        error = wait_until(self.error, "the task says why it is pending")
        self.assertIn("slot waits for node h2 (availability is drain)", error)
        self.assertEqual(self.journal(), "h2-opens h2-closes")
        self.follow(error)
        self.wait_for_journal("h2-opens h2-closes h1-opens")
        self.assertEqual(self.reachable_address(), address)
        self.wait_for_no_warning()

    def test_a_misplaced_label_is_refused(self):
        spec = simple("misplaced", Labels={"shoal.stable": "true"})
        self.assert_refused(self.api.request("POST", "/services/create", spec), 400,
                            "deploy.labels")


if __name__ == "__main__":
    main()
