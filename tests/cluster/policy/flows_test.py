#!/usr/bin/env python3
"""`shoal flows`, its suggestions and metrics, and the policy step of `shoal why`."""
import json
import re
import shlex
import tempfile

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import slow, wait_until
from metrics_test import Scrape, configuration
from ui_test import Server
from why_test import Why

AUDIT = ("--label", "shoal.policy=audit")
SERVER = ("httpd", "-f", "-p", "80")
IDLE = ("sleep", "3600")


class Flows(Why, ContainerdTest):
    """h1 is the manager, and runs the clients shop_api and blog. The servers run on h2."""
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        directory = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.enterClassContext(configuration(directory))
        super().setUpClass()
        root_file_system(cls.files / "busybox.tar")
        for host in cls.hosts:
            cls.lab.shoal(host, "import", cls.files / "busybox.tar", "busybox")
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--ipv6", "net")
        cls.create("shop_api", "h1", command=IDLE)
        cls.lab.shoal("h1", "run", "-d", "--name", "blog", "--network", "net", "busybox", *IDLE)

    @classmethod
    def create(cls, name, host, *flags, command=SERVER):
        cls.lab.shoal("h1", "service", "create", "--detach", "--name", name, "--network", "net",
                      "--label", "com.docker.stack.namespace=shop", "--stop-grace-period", "0s",
                      "--constraint", f"node.hostname=={host}", *flags, "busybox", *command)

    def server(self, name, *flags, command=SERVER):
        self.create(name, "h2", *flags, command=command)
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", name)
        return self.task("h2", name)

    def task(self, host, service):
        return wait_until(lambda: self.lab.shoal(host, "ps", "-q", "--filter", f"name={service}")
                          .stdout.strip(), f"{service} runs")

    def address(self, host):
        return self.lab.json("h1", "node", "inspect", host)[0]["Status"]["Addr"]

    def connects(self, client, server, port=80, host="h1"):
        return self.lab.shoal(host, "exec", client, "busybox", "timeout", "0.5", "busybox", "nc",
                              server, str(port), "-e", "true", check=False).returncode == 0

    def flows(self, *arguments, host="h1"):
        listed = self.lab.json(host, "flows", "--json", *arguments)["Flows"]
        return {(each["Client"]["Name"], each["Server"]["Name"], each["Port"], each["Verdict"])
                for each in listed}

    def suggested(self, name, host="h1"):
        [suggestion] = self.lab.json(host, "flows", "--suggest", "--json", name)["Suggestions"]
        return suggestion["Labels"]

    def enforce(self, name, labels):
        flags = [f"--label-add={key}={value}" for key, value in labels.items()]
        self.lab.shoal("h1", "service", "update", "--detach", *flags, name)

    def follow_remedy(self, report):
        [command] = re.findall("`shoal (service update [^`]*)`", report["Cause"]["Remedy"])
        self.lab.shoal("h1", *shlex.split(command))

    def test_audit_suggest_enforce_and_the_remedy_of_why(self):
        self.assertIn("shoal.policy=audit", self.lab.shoal("h1", "flows", "shop_api").stderr)
        self.assertEqual(self.lab.shoal("h1", "flows", "nothing", check=False).returncode, 3)
        self.server("shop_db", *AUDIT)
        api = self.task("h1", "shop_api")
        wait_until(lambda: self.connects(api, "shop_db"), "api connects")
        self.why("blog", "shop_db:80")
        self.assertEqual(self.flows("shop_db"), {("shop_api", "shop_db", 80, "allowed")})
        labels = self.suggested("shop_db")
        self.assertEqual(labels, {"shoal.allow.in": "api:80", "shoal.allow.out": "none",
                                  "shoal.policy": "enforce"})

        self.enforce("shop_db", labels)
        wait_until(lambda: not self.connects("blog", "shop_db"), "blog is denied")
        self.assertTrue(self.connects(api, "shop_db"))
        self.assertRegex(self.lab.shoal("h1", "flows", "--denied", "blog").stdout,
                         r"LAST\ncontainer:blog +shop_db +80/tcp +in +denied +\d+ .* ago\n$")
        self.assertIn("only its own flows", self.lab.shoal("h2", "flows").stderr)
        self.assertGreater(Scrape(self.lab, "h2").value(
            "shoal_policy_connections_total", workload="shop_db", verdict="denied"), 0)
        self.assertEqual(self.suggested("shop_db"), labels)
        page = Server(self.lab, "h1")
        self.addCleanup(page.stop)
        wait_until(lambda: ("container:blog", "shop_db", "denied") in [
            (each["client"], each["server"], each["verdict"]) for each in page.overview()["flows"]],
            "the page gets the denial")

        report = self.why("blog", "shop_db:80", "policy-denied", "shoal.allow.in")
        self.follow_remedy(report)
        wait_until(lambda: self.connects("blog", "shop_db"), "the remedy works")
        self.assertEqual(self.lab.json("h1", "service", "inspect", "shop_db")[0]["Spec"]["Labels"]
                         ["shoal.allow.in"], "api:80, container:blog:80")

    @slow
    def test_why_and_doctor_blame_nothing_else(self):
        # doctor reports a denial for a minute.
        wait_until(lambda: "policy-denied" not in self.lab.shoal("h1", "doctor").stdout,
                   "the denials of the other cases have expired", 90)
        h1 = self.address("h1")
        self.server("shop_dns", "--label", "shoal.allow.in=api:80, api:53/udp", "--label",
                    f"shoal.allow.out={h1}:7946/udp", "--label",
                    "shoal.allow.published=192.0.2.0/24", "--publish", "8053:80")
        for destination in ("shop_dns", "shop_dns:80"):
            report = self.why("shop_api", destination)
            self.assertEqual(self.results(report, "policy"), [("h2", "passed")])
        self.why("shop_api", "shop_dns:53/udp", "nothing-listening")
        for destination in ("shop_dns:81", "shop_dns:54/udp"):
            self.why("shop_api", destination, "policy-denied")
        self.why("blog", "shop_dns", "policy-denied")
        self.why("shop_dns", f"{h1}:7946/udp", None, "as the policy demands")
        self.why("192.0.2.1", "shop_dns:8053")
        self.why("outside", "shop_dns:8053")
        wait_until(lambda: self.lab.json("h1", "doctor", "--json")["Findings"] == [],
                   "doctor finds nothing")
        self.assertEqual(self.flows("shop_dns"), set())

    @slow
    def test_the_remedies_for_outgoing_connections_and_published_ports(self):
        web = self.server("shop_web", "--label", "shoal.allow.out=none", "--label",
                          "shoal.allow.published=none", "--publish", "8080:80")
        h1 = self.address("h1")
        h2 = self.address("h2")
        self.follow_remedy(self.why("shop_web", f"{h1}:2377", "policy-denied", "shoal.allow.out"))
        wait_until(lambda: self.connects(web, h1, 2377, host="h2"), "the remedy for out works")
        self.assertFalse(self.connects(web, h1, 7946, host="h2"))

        self.why("outside", "h2:8080", "policy-denied")
        self.why("blog", f"{h2}:8080", "policy-denied", "shoal.allow.published")
        self.follow_remedy(self.why(h1, "h2:8080", "policy-denied", "shoal.allow.published"))
        wait_until(lambda: self.connects("blog", h2, 8080), "the remedy for published works")
        self.why("192.0.2.1", "h2:8080", "policy-denied")
        self.assertLessEqual({("shop_web", h1, 2377, "allowed"), ("shop_web", h1, 7946, "denied"),
                              (h1, "shop_web", 8080, "allowed")}, self.flows("shop_web"))

    @slow
    def test_a_container_that_exits_at_once_and_its_remedy(self):
        h1 = self.address("h1")
        job = ("busybox", "busybox", "timeout", "5", "busybox", "nc", h1, "2377", "-e", "true")
        self.lab.shoal("h2", "run", "--rm", "--name", "job", *AUDIT, *job)
        self.assertEqual(self.suggested("container:job"),
                         {"shoal.allow.out": f"{h1}:2377", "shoal.policy": "enforce"})
        self.lab.shoal("h2", "run", "-d", "--name", "closed", "--label", "shoal.allow.out=none",
                       "busybox", *IDLE)
        self.addCleanup(self.lab.shoal, "h2", "rm", "-f", "closed")
        report = self.why("closed", f"{h1}:2377", "policy-denied", host="h2")
        [flags] = re.findall("`(--label [^`]*)`", report["Cause"]["Remedy"])
        self.lab.shoal("h2", "run", "--rm", *shlex.split(flags), *job)

    @slow
    def test_flows_outlive_tasks_and_the_daemon_and_include_older_connections(self):
        task = self.server("shop_pool", command=("busybox", "nc", "-ll", "-p", "80", "-e",
                                                 "busybox", "cat"))
        wait_until(lambda: self.connects("blog", "shop_pool"), "blog connects before the audit")
        self.lab.shoal("h1", "exec", "-d", self.task("h1", "shop_api"), "busybox", "nc",
                       "shop_pool", "80", "-e", *IDLE)
        wait_until(lambda: "ESTABLISHED" in self.lab.shoal(
            "h2", "exec", task, "busybox", "netstat", "-tn").stdout, "api holds a connection")
        self.enforce("shop_pool", {"shoal.policy": "audit"})
        seen = {("shop_api", "shop_pool", 80, "allowed")}
        wait_until(lambda: self.flows("shop_pool") == seen, "the open connection is recorded")
        self.why("blog", "shop_pool:80")

        self.lab("stop", "h2")
        answer = self.lab.json("h1", "flows", "--json", "--suggest")
        self.assertFalse(answer["Complete"])
        self.assertIn("h2", answer["Warnings"][0])
        self.lab("start", "h2")
        wait_until(lambda: self.flows("shop_pool") == seen, "h2 remembers the flow")
        self.lab.shoal("h1", "service", "update", "--force", "shop_pool")
        self.assertEqual(self.flows("shop_pool"), seen)

        follower = self.lab.start("h1", "timeout", "60", "shoal", "flows", "-f", "--json",
                                  "shop_pool")
        self.addCleanup(follower.communicate)
        self.addCleanup(follower.terminate)
        self.assertEqual(json.loads(follower.stdout.readline())["Client"]["Name"], "shop_api")
        wait_until(lambda: self.connects("blog", "shop_pool"), "blog connects")
        self.assertEqual(json.loads(follower.stdout.readline())["Client"]["Name"], "blog")


if __name__ == "__main__":
    main()
