#!/usr/bin/env python3
"""Rename, long names, pause, update, top and stats, through the Docker API and `shoal`."""
import json
import time
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from lab import wait_until

IDLE = ("busybox", "sh", "-c", "trap 'exit 7' TERM; while :; do sleep 1000 & wait; done")
LONG = "long-" + "x" * 250
UNIFIED = Path("/sys/fs/cgroup/cgroup.controllers").exists()
MIB = 1 << 20
NEVER = "0001-01-01T00:00:00Z"


class Runtime(DockerTest):
    HOSTS = 2

    def inspect(self, container):
        return self.api("GET", f"/containers/{container}/json")

    def state(self, container):
        return self.inspect(container)["State"]

    def refused(self, status, words, method, route, body=None, **query):
        response = self.api.request(method, f"/containers/{route}", body, **query)
        self.assertEqual(response.status, status, response.body)
        self.assertIn(words, response.json()["message"])

    def address(self, container, network):
        return self.inspect(container)["NetworkSettings"]["Networks"][network]["IPAddress"]

    def resolves(self, client, name, address, host="h1"):
        found = self.docker("exec", client, "nslookup", "-type=a", name + ".", host=host,
                            check=False)
        return address in found.stdout.split()

    def events(self, container, *actions):
        listed = self.api.request("GET", "/events", since=1, until=f"{time.time():.6f}",
                                  filters={"container": [container], "event": actions})
        return [json.loads(line) for line in listed.body.splitlines()]

    def limit(self, container, v1, v2):
        path = "/sys/fs/cgroup/" + (v2 if UNIFIED else v1)
        return self.docker("exec", container, "cat", path).stdout.split()[0]

    def test_rename_as_compose_does(self):
        old = self.container("project-" + "s" * 53 + "-1", "--network", "none", *IDLE)
        name = self.inspect(old)["Name"]
        new = self.docker("create", "--name", f"{old[:12]}_{name[1:]}", *IDLE).stdout.strip()
        self.addCleanup(self.docker, "rm", "-f", new)
        self.refused(409, "already in use", "POST", f"{new}/rename", name=name)
        self.refused(400, "same name", "POST", f"{old}/rename", name=name)
        self.refused(400, "Invalid container name", "POST", f"{new}/rename", name="a:b")
        self.refused(400, "Invalid container name", "POST", f"{new}/rename", name=LONG + "x")
        self.refused(400, "may be empty", "POST", f"{new}/rename")
        self.refused(404, "No such container: none", "POST", "none/rename", name="other")
        self.docker("rm", "-f", old)
        self.assertEqual(
            self.api.request("POST", f"/containers/{new}/rename", name=name).status, 204)
        self.docker("start", name[1:])
        self.assertIn(name[1:], self.lab.endpoint_names("h1", "bridge"))
        attributes = self.events(new, "rename")[0]["Actor"]["Attributes"]
        self.assertEqual((attributes["name"], attributes["oldName"]),
                         (name[1:], f"/{old[:12]}_{name[1:]}"))

    def test_dns_follows_a_rename_on_a_bridge_and_an_overlay(self):
        self.network("wide")
        self.docker("network", "create", "near")
        self.addCleanup(self.docker, "network", "rm", "near")
        web = self.container("web", "--network", "near", *IDLE)
        self.docker("network", "connect", "wide", "web")
        self.container("local", "--network", "near", *IDLE)
        self.container("remote", "--network", "wide", *IDLE, host="h2")
        near, wide = self.address(web, "near"), self.address(web, "wide")
        interfaces = self.docker("exec", web, "ip", "-o", "link").stdout

        def is_known_as(name, not_as):
            wait_until(lambda: self.resolves("remote", name, wide, "h2"), f"h2 resolves {name}")
            self.assertFalse(self.resolves("remote", not_as, wide, "h2"))
            self.assertTrue(self.resolves("local", name, near))
            self.assertFalse(self.resolves("local", not_as, near))
            self.assertIn(name, self.lab.endpoint_names("h1", "wide"))

        # The bridge accepts this name, and the overlay refuses it afterwards.
        self.refused(409, "already exists on network", "POST", "web/rename", name="remote")
        is_known_as("web", not_as="remote")
        self.docker("rename", "web", "shop")
        is_known_as("shop", not_as="web")
        self.container("web", "--network", "near", *IDLE)
        self.docker("network", "connect", "wide", "web")
        self.lab("restart", "h1")
        self.assertEqual(self.inspect(web)["Name"], "/shop")
        is_known_as("shop", not_as="web")

        self.docker("rename", "shop", LONG)
        self.assertIn(LONG, self.lab.endpoint_names("h1", "wide"))
        self.assertEqual(self.docker("exec", LONG, "ip", "-o", "link").stdout, interfaces)
        self.docker("restart", LONG)
        self.assertIn(LONG, self.lab.endpoint_names("h1", "wide"))
        self.assertIn(LONG, self.lab.endpoint_names("h1", "near"))
        wait_until(lambda: self.resolves("remote", web[:12], self.address(web, "wide"), "h2"),
                   "the host name of a container with a long name resolves")

    def test_links_and_shared_namespaces_follow_a_rename(self):
        db = self.container("db", "--expose", "5432", *IDLE)
        self.container("app", "--link", "db:sql", *IDLE)
        self.container("sidecar", "--network", "container:db", *IDLE)
        address = self.address(db, "bridge")
        self.docker("rename", "db", LONG)
        self.container("db", *IDLE)
        self.assertTrue(self.resolves("app", "sql", address))
        self.docker("restart", "app", "sidecar")
        self.assertTrue(self.resolves("app", "sql", address))
        self.assertIn(f"SQL_PORT=tcp://{address}:5432", self.docker("exec", "app", "env").stdout)
        self.assertIn(f" {address}/", self.docker("exec", "sidecar", "ip", "addr").stdout)

    def test_the_container_of_a_task_keeps_its_name(self):
        self.lab.shoal("h1", "service", "create", "-d", "--name", "job", "--constraint",
                       "node.hostname==h1", *IDLE)
        self.addCleanup(wait_until, lambda: not self.docker("ps", "-aqf", "name=job").stdout,
                        "the task is removed")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "job")
        task = wait_until(lambda: self.docker("ps", "-qf", "name=job").stdout.strip(), "it runs")
        self.refused(409, "belongs to a service", "POST", f"{task}/rename", name="mine")
        self.refused(409, "its service restarts it", "POST", f"{task}/update",
                     {"RestartPolicy": {"Name": "always"}})
        self.docker("pause", task)

    def test_pause(self):
        frozen = self.container("frozen", "--restart", "always", "--health-cmd", "true",
                                "--health-interval", "100ms", "--stop-timeout", "100", *IDLE)

        def wait_until_healthy():
            wait_until(lambda: self.state(frozen)["Health"]["Status"] == "healthy", "it is healthy")

        def listed(status):
            return self.docker("ps", "-f", "name=frozen", "-f", f"status={status}", "--format",
                               "{{.Status}}").stdout

        wait_until_healthy()
        self.refused(500, "is not paused", "POST", "frozen/unpause")
        self.docker("pause", "frozen")
        self.refused(409, "already paused", "POST", "frozen/pause")
        self.refused(409, "is paused", "POST", "frozen/exec", {"Cmd": ["true"]})
        self.refused(409, "paused", "POST", "frozen/start")
        self.refused(409, "paused", "DELETE", "frozen")
        self.lab("restart", "h1")
        state = self.state(frozen)
        self.assertEqual((state["Status"], state["Running"], state["Paused"]),
                         ("paused", True, True))
        self.assertEqual((state["Health"]["Status"], state["Health"]["FailingStreak"]),
                         ("unhealthy", 0))
        self.assertRegex(listed("paused"), r"^Up .* \(Paused\)\n$")
        self.assertEqual(listed("running"), "")
        self.docker("unpause", "frozen")
        wait_until_healthy()

        self.docker("pause", "frozen")
        self.docker("stop", "frozen")
        state = self.state(frozen)
        self.assertEqual((state["Status"], state["Paused"], state["ExitCode"]),
                         ("exited", False, 7))
        self.assertEqual([event["Action"] for event in self.events(frozen, "pause", "unpause")],
                         ["unpause", "pause", "unpause"])
        self.refused(409, "is not running", "POST", "frozen/pause")
        self.docker("start", "frozen")
        self.docker("pause", "frozen")
        self.docker("kill", "frozen")
        self.assertEqual(self.state(frozen)["ExitCode"], 137)
        self.docker("start", "frozen")
        self.docker("pause", "frozen")
        self.docker("rm", "-f", "frozen")

    def test_a_pause_waits_for_an_exec_that_is_starting(self):
        self.container("checked", "--network", "none", "--health-cmd", "true", "--health-interval",
                       "1ms", *IDLE)
        for _ in range(5):
            wait_until(lambda: self.state("checked")["Health"]["Status"] == "healthy",
                       "the checks run")
            self.api("POST", "/containers/checked/pause")
            self.api("POST", "/containers/checked/unpause")

    def test_update(self):
        tuned = self.docker("create", "--name", "tuned", "--network", "none", "-m", "32m",
                            *IDLE).stdout.strip()
        self.addCleanup(self.docker, "rm", "-f", tuned)

        def limits():
            return (self.limit(tuned, "memory/memory.limit_in_bytes", "memory.max"),
                    self.limit(tuned, "cpu/cpu.cfs_quota_us", "cpu.max"),
                    self.limit(tuned, "pids/pids.max", "pids.max"))

        self.docker("update", "--pids-limit", "40", "--cpu-quota", "50000", "tuned")
        self.docker("start", "tuned")
        self.assertEqual(limits(), (str(32 * MIB), "50000", "40"))
        answer = self.api("POST", "/containers/tuned/update", {
            "Memory": 200 * MIB, "MemorySwap": 300 * MIB, "CpuQuota": -1, "PidsLimit": 0,
            "CpuRealtimePeriod": 1000, "RestartPolicy": {"Name": "unless-stopped"}})
        self.assertRegex(answer["Warnings"][0], "CpuRealtimePeriod")
        lifted = (str(200 * MIB), "max" if UNIFIED else "-1", "max")
        self.assertEqual(limits(), lifted)
        self.refused(409, "memoryswap", "POST", "tuned/update", {"Memory": 400 * MIB})
        self.refused(400, "6MB", "POST", "tuned/update", {"Memory": 1})
        self.refused(400, "invalid restart policy", "POST", "tuned/update",
                     {"RestartPolicy": {"Name": "sometimes"}})
        self.assertEqual(len(self.events(tuned, "update")), 2)

        self.lab("restart", "h1")
        self.assertEqual(self.inspect(tuned)["HostConfig"]["MemorySwap"], 300 * MIB)
        self.docker("exec", "-d", tuned, "kill", "1")
        wait_until(lambda: self.inspect(tuned)["RestartCount"] == 1 and
                   self.state(tuned)["Status"] == "running", "the new policy restarts it")
        self.assertEqual(limits(), lifted)
        self.container("brief", "--rm", "--network", "none", *IDLE)
        self.refused(409, "AutoRemove", "POST", "brief/update",
                     {"RestartPolicy": {"Name": "always"}})

    def test_top(self):
        sleeper = self.container("sleeper", "--network", "none", "busybox", "sleep", "1000")
        pid = str(self.state(sleeper)["Pid"])
        table = self.api("GET", "/containers/sleeper/top")
        self.assertEqual(table["Titles"],
                         ["UID", "PID", "PPID", "C", "STIME", "TTY", "TIME", "CMD"])
        self.assertEqual([(row[1], row[-1]) for row in table["Processes"]], [(pid, "sleep 1000")])
        for options in ("waux", "axf"):
            table = self.api("GET", "/containers/sleeper/top", ps_args=options)
            self.assertEqual([row[table["Titles"].index("PID")] for row in table["Processes"]],
                             [pid])
        self.assertEqual(len(self.events(sleeper, "top")), 3)
        self.refused(400, "invalid ps options", "GET", "sleeper/top", ps_args="aux; true")
        self.refused(400, "is not allowed", "GET", "sleeper/top", ps_args="-eo uid=PID")
        self.refused(400, "PID field", "GET", "sleeper/top", ps_args="-eo user")
        self.refused(500, "ps failed", "GET", "sleeper/top", ps_args="--nonsense")
        self.docker("kill", "sleeper")
        self.refused(409, "is not running", "GET", "sleeper/top")

    def test_stats(self):
        busy = self.container("busy", "-m", "64m", "--cpus", "0.1", "--pids-limit", "50", "busybox",
                              "sh", "-c", "while :; do :; done")
        gateway = self.inspect(busy)["NetworkSettings"]["Networks"]["bridge"]["Gateway"]
        self.docker("exec", busy, "ping", "-c1", "-s", "1000", gateway)
        stats = self.api("GET", "/containers/busy/stats", stream=0)
        now, before = stats["cpu_stats"], stats["precpu_stats"]
        cpus = (now["cpu_usage"]["total_usage"] - before["cpu_usage"]["total_usage"]) / \
            (now["system_cpu_usage"] - before["system_cpu_usage"]) * now["online_cpus"]
        self.assertTrue(0 < cpus < 0.2, cpus)
        self.assertEqual((stats["name"], stats["id"], stats["pids_stats"]),
                         ("/busy", busy, {"current": 1, "limit": 50}))
        memory = stats["memory_stats"]
        self.assertTrue(0 < memory["usage"] < memory["limit"] == 64 * MIB, memory)
        self.assertIn("inactive_file", memory["stats"])
        self.assertEqual(list(stats["networks"]), ["eth0"])
        self.assertGreater(stats["networks"]["eth0"]["rx_bytes"], 1000)
        once = self.api("GET", "/containers/busy/stats", stream=0, **{"one-shot": 1})
        self.assertEqual((once["preread"], once["precpu_stats"]["cpu_usage"]["total_usage"]),
                         (NEVER, 0))
        self.refused(400, "one-shot", "GET", "busy/stats", **{"one-shot": 1})
        self.refused(404, "No such container", "GET", "none/stats")
        self.assertRegex(self.docker("stats", "--no-stream", "--format", "{{.MemUsage}} {{.PIDs}}",
                                     "busy").stdout, r"iB / 64MiB 1\n$")

        with self.api.open("GET", "/containers/busy/stats") as stream:
            first, second = (json.loads(stream.readline()) for _ in range(2))
            self.assertEqual((second["preread"], second["precpu_stats"]),
                             (first["read"], first["cpu_stats"]))
            self.docker("kill", "busy")
            wait_until(lambda: json.loads(stream.readline())["read"] == NEVER, "an empty sample")
            self.assertEqual(self.api("GET", "/containers/busy/stats", stream=0)["memory_stats"],
                             {})
            self.docker("rm", "busy")
            stream.read()  # It fails if the stream does not end, or is cut short.

    def test_the_shoal_commands(self):
        def shoal(*arguments, **options):
            return self.lab.shoal("h1", *arguments, **options).stdout

        self.container("first", "-m", "32m", "--network", "none", "busybox", "sleep", "1000")
        self.assertEqual(shoal("rename", "first", "second"), "")
        self.assertEqual(shoal("container", "pause", "second"), "second\n")
        self.assertEqual(shoal("inspect", "-f", "{{.State.Paused}}", "second"), "true\n")
        self.assertRegex(shoal("top", "second", "-o", "pid,args"),
                         r"^PID +COMMAND\n\d+ +sleep 1000\n$")
        self.assertRegex(
            shoal("container", "stats", "--no-stream", "second"),
            r"^CONTAINER ID +NAME +CPU % +MEM USAGE / LIMIT +MEM % +NET I/O +BLOCK I/O +PIDS\n"
            r"\w{12} +second +0\.00% +[\d.]+[KM]iB / 32MiB +[\d.]+% +0B / 0B .* 1\n$")
        self.assertEqual(shoal("unpause", "none", "second", check=False), "second\n")
        self.assertFalse(self.state("second")["Paused"])


if __name__ == "__main__":
    main()
