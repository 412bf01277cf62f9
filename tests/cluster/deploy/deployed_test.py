#!/usr/bin/env python3
"""`shoal deploy` reports success only for a project that runs, and warns of what does not serve."""
import re
import shutil

import search_path  # noqa: F401
from containers import main
from lab import slow, wait_until
from projects import ProjectTest, server


def running(script, *mounts, port=None, **more):
    ports = [{"published": str(port), "target": 80, "protocol": "tcp", "mode": "ingress"}]
    return {**server(*mounts), "command": ["sh", "-c", script], "stop_grace_period": "0s",
            "ports": ports if port else [], **more}


class Deployed(ProjectTest):
    MANAGERS = 1

    def tearDown(self):
        for service in self.shoal("service", "ls", "--format", "{{.Name}}").split():
            self.remove(service)
        super().tearDown()

    def occupy(self, host, port):
        holder = self.shoal("run", "-d", "--network", "host", "box:1", "httpd", "-f", "-p", port,
                            host=host)
        self.addCleanup(self.lab.shoal, host, "rm", "-f", holder, check=False)
        wait_until(lambda: self.lab.on(host, "ss", "-Hltn", f"sport = {port}").stdout, "it listens")
        return holder

    def test_a_taken_port_fails_on_all_nodes_and_warns_on_some(self):
        holders = {host: self.occupy(host, "8080") for host in self.hosts}
        web = running("httpd -f", port=8080)
        self.assertRegex(self.deploy("taken", code=5, web=web),
                         "web could not open port 8080/tcp on any node; .*already in use")
        self.shoal("rm", "-f", holders["h2"], host="h2")
        output = self.deploy("taken", web=web)
        self.assertIn("Warning: web could not open port 8080/tcp on h1;", output)
        self.assertIn(f"{self.lab.env('h2')['ADDRESS']}:8080 (not on h1)", output)
        self.assertNotIn("Warning", self.deploy("taken", web=running("httpd -f", port=8081)))

    @slow
    def test_a_port_on_an_address_that_no_node_has_fails(self):
        web = running("httpd -f", port=8082, scale=2)
        web["ports"][0]["host_ip"] = "203.0.113.9"
        self.assertIn("no node has that address", self.deploy("nowhere", code=5, web=web))

    @slow
    def test_only_ports_without_a_listener_are_warnings(self):
        output = self.deploy("dead", late=running("sleep 2; httpd -f", port=8083),
                             other=running("httpd -f -p 81", port=8084),
                             inward=running("httpd -f -p 127.0.0.1:80", port=8085))
        self.assertCountEqual(re.findall(r"Warning: (\w+)", output), ["inward", "other"], output)

    @slow
    def test_a_crash_loop_fails_with_its_log_until_its_cause_is_gone(self):
        app = running("until [ -e /data/broken ]; do sleep 1; done; sleep 4; echo oops; exit 1",
                      "/srv/loop:/data")
        self.deploy("loop", app=app)
        (self.srv("h1") / "loop/broken").touch()
        wait_until(lambda: self.shoal("service", "ps", "loop_app").count("Failed") >= 2, "a loop")
        self.assertRegex(self.deploy("loop", code=5, app=app), r"(?s)app keeps failing.*\| oops")
        (self.srv("h1") / "loop/broken").unlink()
        self.assertNotIn("Warning", self.deploy("loop", app=app))

    @slow
    def test_an_ended_replica_starts_again_beside_the_running_one(self):
        app = running("until rm /tmp/end; do sleep 1; done", scale=2, restart="no", deploy={})
        self.deploy("ended", app=app)
        (host, ending), staying = self.containers("ended_app")
        self.shoal("exec", ending, "sh", "-c", ": >/tmp/end", host=host)
        wait_until(lambda: "Complete" in self.shoal("service", "ps", "ended_app"), "it exits")
        self.assertIn("start    service app", self.deploy("ended", app=app))
        self.assertEqual(len(self.containers("ended_app")), 2)
        self.assertIn(staying, self.containers("ended_app"))

    @slow
    def test_a_replaced_directory_is_a_warning_with_a_remedy(self):
        site, web = self.srv("h1") / "site", server("/srv/site:/site", "/srv/site/page:/page")
        site.mkdir()
        (site / "page").write_text("old")
        self.assertNotIn("Warning", self.deploy("fresh", web=web))
        shutil.rmtree(site)
        site.mkdir()
        (site / "page").write_text("new")
        output = self.deploy("fresh", web=web)
        self.assertRegex(output, "Warning: web: .*/srv/site ")
        self.assertRegex(output, "Warning: web: .*/srv/site/page ")
        self.shoal(*re.search("`shoal (service update.*?)`", output)[1].split())
        self.assertEqual(self.inside("fresh_web", "cat /site/page /page"), "newnew")
        self.assertNotIn("Warning", self.deploy("fresh", web=web))

    @slow
    def test_a_silent_node_is_a_warning(self):
        web = {**running("httpd -f", port=8086), "deploy": {"mode": "global"}}
        self.deploy("silent", web=web)
        self.lab("cut", "h2")
        try:
            early = self.deploy("silent", web=web)
            wait_until(lambda: "Down" in self.shoal("node", "ls"), "h2 is down", 90)
            for output in (early, self.deploy("silent", web=web)):
                self.assertEqual(output.count("Warning: node h2 does not answer"), 1, output)
                self.assertIn(":8086 (not on h2)", output)
        finally:
            self.lab("heal")
            wait_until(lambda: "Down" not in self.shoal("node", "ls"), "h2 is back", 90)


if __name__ == "__main__":
    main()
