#!/usr/bin/env python3
"""The labels for ports and load balancing, and the policy labels of standalone containers."""
import json

import search_path  # noqa: F401
from containers import main, saved_image
from docker_api import DOCKER, DockerTest
from lab import slow, wait_until

# Each task serves the name of its node.
SERVE = ["sh", "-c", "echo $$NODE >/www/index.html; exec httpd -f -h /www"]
REQUESTS = 24  # Random choice between two tasks gives only one of them once in eight million runs.


class ServiceLabels(DockerTest):
    HOSTS = 2

    def deploy(self, service_labels, **settings):
        stack = {"version": "3.8", "networks": {"default": {"attachable": True}},
                 "services": {"web": {
                     "image": "busybox", "command": SERVE, "stop_grace_period": "1ms",
                     "environment": {"NODE": "{{.Node.Hostname}}"}, "ports": ["8090:80"],
                     "deploy": {"mode": "global", "labels": service_labels}, **settings}}}
        return self.docker("stack", "deploy", "--resolve-image=never", "-c", "-", "s",
                           input=json.dumps(stack), check=False)

    def tasks(self):
        listed = self.api("GET", "/tasks", filters={"service": ["s_web"]})
        return sorted(task["ID"] for task in listed if task["Status"]["State"] == "running")

    @staticmethod
    def requests(address, count):
        return ("sh", "-c", f"for i in $(seq {count}); do "
                f"timeout 2 busybox wget -Y off -qO- http://{address}/ || echo failed; done")

    def by_port(self, address, count=REQUESTS):
        """Returns the nodes whose tasks answer h2's requests to the published port."""
        return set(self.lab.on("h2", *self.requests(f"{address}:8090", count)).stdout.split())

    def by_vip(self):
        asked = self.docker("exec", "client", *self.requests("web", REQUESTS), host="h2")
        return set(asked.stdout.split())

    def test_labels_from_a_stack_file_apply_and_are_undone(self):
        own = self.lab.env("h2")["ADDRESS"]
        labels = {"shoal.traffic": "local", "shoal.publish.8090.ip": "127.0.0.1"}
        self.assertEqual(self.deploy(labels).returncode, 0)
        wait_until(lambda: len(self.tasks()) == 2, "both tasks run", deadline=60)
        tasks = self.tasks()
        self.container("client", "--network=s_default", "busybox", "sleep", "999", host="h2")
        wait_until(lambda: self.by_port("127.0.0.1", 1) == {"h2"}, "the port answers")
        wait_until(lambda: self.by_vip() == {"h2"}, "the VIP has the local task")
        self.assertEqual(self.by_port("127.0.0.1"), {"h2"})
        self.assertEqual(self.by_port(own, 1), {"failed"})
        spec = self.api("GET", "/services/s_web")["Spec"]
        self.assertLessEqual(labels.items(), spec["Labels"].items())
        self.assertEqual(spec["EndpointSpec"]["Ports"], [
            {"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 8090, "PublishMode": "ingress"}])
        self.assertIn("127.0.0.1:8090->80", self.lab.shoal("h1", "service", "ls").stdout)

        self.deploy({})
        wait_until(lambda: self.by_port(own, 1) != {"failed"}, "the port is on all addresses")
        wait_until(lambda: self.by_port(own) == self.by_vip() == {"h1", "h2"}, "both tasks answer")

        self.deploy({"shoal.affinity": "client"})
        one_task = ({"h1"}, {"h2"})
        wait_until(lambda: self.by_port(own) in one_task and self.by_vip() in one_task, "affinity")
        self.assertEqual(self.tasks(), tasks)

        self.assertIn("does not publish", self.deploy({"shoal.publish.80.ip": "127.0.0.1"}).stderr)
        self.assertIn("deploy.labels", self.deploy({}, labels={"shoal.allow.in": "none"}).stderr)

    def test_shoal_stack_refuses_an_address_without_its_label(self):
        def deploy(port, labels):
            file = self.files / "local.json"
            file.write_text(json.dumps({"version": "3.8", "services": {"db": {
                "image": "busybox", "ports": [port],
                "deploy": {"replicas": 0, "labels": labels}}}}))
            command = 'PATH=$1:$PATH; shoal stack deploy --resolve-image=never -c - local <"$2"'
            return self.lab.on("h1", "sh", "-c", command, "sh", DOCKER.parent, file, check=False)

        refused = deploy("127.0.0.1:8093:80", {})
        self.assertEqual(refused.returncode, 2, refused.stderr)
        self.assertIn("add shoal.publish.8093.ip=127.0.0.1", refused.stderr)
        self.assertNotIn("local_db", self.lab.shoal("h1", "service", "ls").stdout)
        self.addCleanup(self.docker, "stack", "rm", "local")
        accepted = deploy("8093:80", {"shoal.publish.8093.ip": "127.0.0.1"})
        self.assertEqual(accepted.returncode, 0, accepted.stderr)
        self.assertIn("127.0.0.1:8093->80", self.lab.shoal("h1", "service", "ls").stdout)

    @slow
    def test_the_address_of_a_host_mode_port(self):
        own = self.lab.env("h2")["ADDRESS"]
        self.docker("service", "create", "-d", "--no-resolve-image", "--name=direct",
                    "--constraint=node.hostname==h2", "--stop-grace-period=1ms",
                    "-p", "published=8091,target=80,mode=host",
                    "-l", "shoal.publish.8091.ip=127.0.0.1", "busybox", "httpd", "-f", "-h", "/www")
        self.addCleanup(self.docker, "service", "rm", "direct")

        def answers(address):
            return "the page" in self.lab.on("h2", *self.requests(f"{address}:8091", 1)).stdout
        wait_until(lambda: answers("127.0.0.1"), "the port answers")
        self.assertFalse(answers(own))
        self.docker("service", "update", "-d", "--label-rm=shoal.publish.8091.ip", "direct")
        wait_until(lambda: answers(own), "the port is on all addresses")

        self.docker("service", "update", "-d", "--publish-add=8092:80", "direct")
        self.docker("service", "update", "-d", "--label-add=shoal.allow.in=ghost", "direct")

        def codes():
            health = self.lab.json("h1", "status", "--json").get("Health") or []
            return {each["Code"] for each in health if each["Code"].startswith("policy-")}
        wait_until(lambda: codes() == {"policy-published-open", "policy-rule-unmatched"},
                   "both warnings appear")
        self.docker("service", "update", "-d", "--label-add=shoal.allow.in=self",
                    "--label-add=shoal.allow.published=0.0.0.0/0, [::/0]", "direct")
        wait_until(lambda: not codes(), "the warnings clear")
        wait_until(lambda: "the page" in self.lab.on("h1", *self.requests(f"{own}:8092", 1)).stdout,
                   "the service is public")

    @slow
    def test_ten_thousand_rules_and_a_task_that_may_not_be_connected(self):
        rules = ", ".join(f"198.18.{i // 250}.{i % 250}:{1000 + i}" for i in range(10_000))
        stack = {"version": "3.8", "services": {"app": {
            "image": "busybox", "command": ["sleep", "999"], "stop_grace_period": "1ms",
            "deploy": {"labels": {"shoal.allow.out": rules},
                       "placement": {"constraints": ["node.hostname==h2"]}}}}}
        self.docker("stack", "deploy", "--resolve-image=never", "-c", "-", "big",
                    input=json.dumps(stack))
        self.addCleanup(self.docker, "stack", "rm", "big")
        task = wait_until(lambda: self.docker("ps", "-qf", "name=big_app", host="h2").stdout,
                          "the task runs").strip()
        self.assertEqual(self.api("GET", "/services/big_app")["Spec"]["Labels"]["shoal.allow.out"],
                         rules)
        refused = self.docker("network", "connect", "bridge", task, host="h2", check=False)
        self.assertIn("which has a network policy", refused.stderr)


@slow
class ContainerLabels(DockerTest):
    HOSTS = 1

    def reaches(self, client, server):
        asked = self.docker("exec", client, "timeout", "2", "wget", "-qO-", f"http://{server}/",
                            check=False)
        return "the page" in asked.stdout

    def server(self, name, *flags, image="busybox"):
        self.container(name, "--stop-timeout=0", *flags, image, "httpd", "-f", "-h", "/www")

    def test_the_policy_follows_the_container(self):
        first, second = self.network("first"), self.network("second")
        self.server("db", f"--network={first}", "-l", "shoal.allow.in=container:friend:80")
        self.server("friend", f"--network={first}")
        self.server("other", f"--network={first}")
        for name in ("db", "friend", "other"):
            self.docker("network", "connect", second, name)
        for step in ("connect", "restart", "restart of shoald"):
            if step == "restart of shoald":
                self.lab("restart", "h1")
            if step != "connect":
                self.docker("restart", "db")
            for name in (f"db.{first}", f"db.{second}"):
                wait_until(lambda name=name: self.reaches("friend", name), f"{step}: allowed")
                self.assertFalse(self.reaches("other", name), step)
        for _ in ("running", "stopped"):
            refused = self.docker("network", "connect", "bridge", "db", check=False)
            self.assertIn('cannot be enforced on network "bridge"', refused.stderr)
            self.docker("stop", "db")

    def test_the_labels_of_an_image_have_no_effect(self):
        network = self.network("plain")
        saved_image(self.files / "closed.tar", self.files / "busybox.tar", "closed:latest",
                    Labels={"shoal.allow.in": "none", "shoal.allow.out": "not a rule"})
        self.docker("load", "-i", self.files / "closed.tar")
        created = self.docker("create", "closed")
        self.assertIn("the image's label shoal.allow.in has no effect", created.stderr)
        self.server("open", f"--network={network}", image="closed")
        self.server("visitor", f"--network={network}")
        wait_until(lambda: self.reaches("visitor", "open"), "the container is open")

    def test_both_clients_get_the_refusals(self):
        self.server("owner")
        loose = self.network("loose", "-o", "shoal.spoof_check=false")
        before = self.docker("ps", "-aq").stdout
        for network, label, reason in (
                ("bridge", "shoal.allow.in=api", "which has the driver bridge"),
                ("host", "shoal.allow.out=none", "on the host network"),
                ("container:owner", "shoal.allow.out=none", "another container's"),
                (loose, "shoal.policy=audit", "shoal.spoof_check=false"),
                ("bridge", "shoal.allow.out=example.com", "is not an IP address"),
                ("bridge", "shoal.alow.out=none", "unknown label")):
            words = ("run", f"--network={network}", "-l", label, "busybox", "true")
            self.assertIn(reason, self.docker(*words, check=False).stderr)
            self.assertIn(reason, self.lab.shoal("h1", *words, check=False).stderr)
        self.assertEqual(self.docker("ps", "-aq").stdout, before)


if __name__ == "__main__":
    main()
