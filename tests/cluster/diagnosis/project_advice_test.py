#!/usr/bin/env python3
"""Makes the changes to a Compose file that `doctor` and `why` advise, and deploys them."""
import json
import re

import search_path  # noqa: F401
from containers import main
from lab import wait_until
from projects import ProjectTest, server

NAMING_SECONDS = 60


def web(script="", *mounts, **settings):
    return {**server(*mounts), "stop_grace_period": "1s", "networks": {"default": {}}, **settings,
            "command": ["sh", "-c", f"httpd -h /www; while :; do {script or 'sleep 1'}; done"]}


class ProjectAdvice(ProjectTest):
    HOSTS = 2

    def remedies(self, code):
        report = json.loads(self.lab.shoal("h1", "doctor", "--json", check=False).stdout)
        return [each["Remedy"] for each in report["Findings"] if each["Code"] == code]

    def remedy(self, code):
        return wait_until(lambda: self.remedies(code), f"doctor names {code}", NAMING_SECONDS)[0]

    def cause(self, *path):
        return json.loads(self.lab.shoal("h1", "why", "--json", *path, check=False).stdout)["Cause"]

    def expect_edit(self, remedy, service, change):
        self.assertRegex(remedy, rf"dit service {service} in the Compose file of project \w+: "
                         + re.escape(change) + r"\. Then run `shoal deploy`\.$")

    def test_a_network_and_then_a_policy(self):
        app = web("timeout 2 wget -qO- db; sleep 1")
        db = web(networks={"back": {}}, labels={"shoal.allow.in": "none"})
        self.deploy("net", app=app, db=db)
        self.addCleanup(self.shoal, "service", "rm", "-d", "net_app", "net_db")
        remedy = self.remedy("no-shared-network")
        self.assertEqual(self.cause("net_app", "db:80")["Remedy"], remedy)
        self.expect_edit(remedy, "app",
                         "add `back` to its `networks`, and list `default` there too")
        app["networks"] = {"back": {}, "default": {}}
        self.deploy("net", app=app, db=db)
        self.expect_edit(self.cause("net_app", "db:80")["Remedy"], "db",
                         "set the label `shoal.allow.in` to `app:80`")
        db["labels"]["shoal.allow.in"] = "app:80"
        self.deploy("net", app=app, db=db)
        wait_until(lambda: not self.cause("net_app", "db:80"), "app reaches db")
        self.assertEqual(self.remedies("no-shared-network"), [])

    def test_a_port_of_a_server_that_listens_on_its_own_name(self):
        app = {**web(ports=[{"published": "8080", "target": 3000}]),
               "command": ["sh", "-c", "nslookup -type=a app | awk '/^Address: /{print $2}' | "
                           "xargs -I IP httpd -f -p IP:80"]}
        self.deploy("port", app=app)
        self.expect_edit(self.remedy("nothing-listening"), "app",
                         "correct the target 3000 in `ports`")
        app["ports"][0]["target"] = 80
        self.deploy("port", app=app)
        wait_until(lambda: not self.cause("outside", "h1:8080"), "the port answers")
        self.assertEqual(self.remedies("nothing-listening"), [])

    def test_a_cpu_limit(self):
        self.deploy("cpu", app=web(":", cpus=0.05))
        self.addCleanup(self.remove, "cpu_app")
        self.expect_edit(self.remedy("cpu-throttled"), "app",
                         "raise `cpus` or `deploy.resources.limits.cpus`")
        self.deploy("cpu", app=web(":", cpus=1.5))
        self.assertEqual(self.remedies("cpu-throttled"), [])

    def test_a_replaced_directory(self):
        self.deploy("bind", app=web("", "/srv/site:/site"))
        self.assertEqual(self.remedies("bind-replaced"), [])
        self.lab.on("h1", "sh", "-ec", "cd /srv; mv site old; mkdir site; touch site/new")
        self.shoal(*re.search("`shoal (.*?)`", self.remedy("bind-replaced"))[1].split())
        self.assertEqual(self.inside("bind_app", "ls /site"), "new")
        self.assertEqual(self.remedies("bind-replaced"), [])


if __name__ == "__main__":
    main()
