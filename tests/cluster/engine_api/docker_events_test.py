#!/usr/bin/env python3
"""The event stream: local and cluster events, replay, filters, and `shoal events`."""
import http.client
import json
import os
import signal
import tempfile
import time
from unittest import mock

import search_path  # noqa: F401
from containers import main
from docker_api import Api, DockerTest
from lab import wait_until

IDLE = ("busybox", "sh", "-c", "trap 'exit 7' TERM; touch /ready; sleep 1000 & wait")


def now():
    return f"{time.time():.6f}"


def names(events):
    return [f"{event['Type']} {event['Action']}" for event in events]


def past(api, since=0, **filters):
    body = api.request("GET", "/events", since=since, until=now(), filters=filters).body
    return [json.loads(line) for line in body.splitlines()]


class Local(DockerTest):
    JOIN = False

    @classmethod
    def setUpClass(cls):
        config = cls.enterClassContext(tempfile.NamedTemporaryFile(suffix=".toml"))
        cls.enterClassContext(mock.patch.dict(os.environ, SHOAL_LAB_CONFIG=config.name))
        super().setUpClass()

    def follow(self, **filters):
        return self.enterContext(self.api.open("GET", "/events", filters=filters))

    def test_the_life_of_a_container(self):
        since = now()
        network = self.docker("network", "create", "life").stdout.strip()
        made = self.container("life", "--network", "life", "-v", "data:/d:ro", "-l", "a=b", *IDLE)
        wait_until(lambda: self.docker("cp", "life:/ready", "-"), "the trap is set")
        self.docker("network", "connect", "bridge", "life")
        self.docker("network", "disconnect", "bridge", "life")
        self.docker("restart", "life")
        self.docker("rm", "-f", "life")
        self.docker("volume", "rm", "data")
        self.docker("network", "rm", "life")
        events = [event for event in past(self.api, since) if event["Action"] != "archive-path"]
        start = ["network connect", "volume mount", "container start"]
        end = ["container kill", "network disconnect", "volume unmount", "container die"]
        self.assertEqual(names(events), [
            "network create", "volume create", "container create", *start, "network connect",
            "network disconnect", *end, "container stop", *start, "container restart", *end,
            "container destroy", "volume destroy", "network destroy"])
        first = {name: event for name, event in reversed(list(zip(names(events), events)))}
        created = first["container create"]
        self.assertEqual(created, {
            "status": "create", "id": made, "from": "busybox", "Type": "container",
            "Action": "create", "scope": "local", "timeNano": created["timeNano"],
            "time": created["timeNano"] // 10**9,
            "Actor": {"ID": made, "Attributes": {"a": "b", "image": "busybox", "name": "life"}}})
        self.assertEqual(first["network connect"]["Actor"], {
            "ID": network, "Attributes": {"container": made, "name": "life", "type": "bridge"}})
        self.assertEqual(first["volume mount"]["Actor"]["Attributes"]["read/write"], "false")
        self.assertEqual(first["container kill"]["Actor"]["Attributes"]["signal"], "15")
        self.assertEqual([event["Actor"]["Attributes"]["exitCode"] for event in events
                          if event["Action"] == "die"], ["7", "137"])

    def test_an_inspect_after_an_event_sees_the_new_state(self):
        stream = self.follow(label=["watched"], event=["start", "health_status", "die"])
        # Checks fail between the kill and the event "die", so the retries outlast that time.
        self.start_docker("run", "-d", "--name", "watched", "-l", "watched", "--health-cmd", "true",
                          "--health-interval", "100ms", "--health-retries", "1000", *IDLE)
        self.addCleanup(self.docker, "rm", "-f", "watched")

        def after(action):
            self.assertEqual(json.loads(stream.readline())["Action"], action)
            return self.api("GET", "/containers/watched/json")
        self.assertTrue(after("start")["NetworkSettings"]["Networks"]["bridge"]["IPAddress"])
        self.assertEqual(after("health_status: healthy")["State"]["Health"]["Status"], "healthy")
        self.start_docker("kill", "watched")
        self.assertEqual(after("die")["State"]["ExitCode"], 137)

    def test_out_of_memory_comes_once_and_before_the_exit(self):
        self.docker("run", "--rm", "--name", "hungry", "--network", "none", "-m", "16m",
                    "--memory-swap", "16m", "busybox", "tail", "/dev/zero", check=False)
        wait_until(lambda: past(self.api, container=["hungry"], event=["destroy"]), "it is removed")
        self.assertEqual(names(past(self.api, container=["hungry"], event=["oom", "die"])),
                         ["container oom", "container die"])

    def test_times_and_bad_requests(self):
        self.docker("volume", "create", "early")
        between = now()
        self.docker("volume", "create", "late")
        self.addCleanup(self.docker, "volume", "rm", "early", "late")
        self.assertEqual([event["Actor"]["ID"] for event in past(self.api, between)], ["late"])
        before = self.docker("events", "--until", between, "--format", "{{.Actor.ID}}").stdout
        self.assertEqual(before.split()[-1], "early")
        end = time.time() + 0.5
        self.assertEqual(self.api.request("GET", "/events", since=now(), until=end).body, b"")
        self.assertGreaterEqual(time.time(), end)
        for words, query in (("cannot be after", {"since": 2, "until": 1}),
                             ("since", {"since": "x"}),
                             ("invalid filter 'colour'", {"filters": {"colour": ["red"]}})):
            response = self.api.request("GET", "/events", **query)
            self.assertEqual(response.status, 400)
            self.assertIn(words, response.json()["message"])

    def test_a_reader_that_falls_behind_is_cut_off(self):
        slow = self.follow()
        # Each event carries the labels, so these exceed the daemon's and the socket's buffers.
        labels = {f"label{i}": "x" * 3000 for i in range(16)}
        made = self.api("POST", "/containers/create", {"Image": "busybox", "Labels": labels})["Id"]
        self.addCleanup(self.docker, "rm", made)
        for i in range(150):
            self.api("POST", f"/containers/{made}/rename", name=f"renamed{i}")
        with self.assertRaises(http.client.IncompleteRead):
            slow.read()

    def test_reload(self):
        stream = self.follow(type=["daemon"])
        os.kill(int(self.lab.env("h1")["PID"]), signal.SIGHUP)
        event = json.loads(stream.readline())
        self.assertEqual((event["Action"], event["Actor"]["ID"]),
                         ("reload", self.api("GET", "/info")["ID"]))

    def test_the_shoal_command(self):
        since = now()
        self.container("shown", "--network", "none", "-l", "a=\x1b[2J", *IDLE)
        self.lab.shoal("h1", "restart", "-t", "0", "shown")
        flags = ("events", "--since", since, "--until", now(), "-f", "container=shown")
        text = self.lab.shoal("h1", *flags).stdout
        self.assertIn(" container restart ", text)
        self.assertEqual(text, self.docker(*flags).stdout.replace("\x1b", "\\x1b"))
        template = ("--format", "{{.Action}} {{.Scope}} {{.TimeNano}} {{.Actor.Attributes.name}}")
        self.assertEqual(self.lab.shoal("h1", *flags, *template).stdout,
                         self.docker(*flags, *template).stdout)
        lines = self.lab.shoal("h1", *flags, "--format", "{{json .}}").stdout.splitlines()
        self.assertEqual(list(map(json.loads, lines)), past(self.api, since, container=["shown"]))
        for mistake in (("--format", "{{.Colour}}"), ("--since", "soon"), ("-f", "colour=red")):
            self.assertEqual(self.lab.shoal("h1", "events", *mistake, check=False).returncode, 2)


class Cluster(DockerTest):
    HOSTS = 3
    MANAGERS = 3

    def test_every_manager_reports_each_change_once(self):
        apis = {host: Api(socket) for host, socket in self.sockets.items()}
        # h3 has applied the whole log since it joined.
        self.assertEqual(past(apis["h3"], scope=["swarm"], type=["network"]), [])
        self.assertEqual(past(self.api, event=["warning_raised"]), [], "a join is no fault")
        since = now()
        self.docker("network", "create", "-d", "overlay", "net")
        for kind in ("secret", "config"):
            self.docker(kind, "create", kind, "-", input="content")
            self.docker(kind, "rm", kind)
        self.docker("service", "create", "-d", "--no-resolve-image", "--name", "web", "--replicas",
                    "0", "--network", "net", "--constraint", "node.hostname==h1", *IDLE)
        self.docker("service", "scale", "-d", "web=1")
        wait_until(lambda: past(self.api, label=["com.docker.swarm.service.name=web"],
                                event=["start"]), "the task's container starts")
        self.docker("node", "update", "--availability", "pause", "h2")
        self.docker("service", "rm", "web")
        for api in apis.values():
            wait_until(lambda: past(api, service=["web"], event=["remove"]), "the last event")
            events = past(api, since, scope=["swarm"])
            self.assertEqual([name for name in names(events) if not name.endswith("update")], [
                "network create", "secret create", "secret remove", "config create",
                "config remove", "service create", "service remove"])
            attributes = [event["Actor"]["Attributes"] for event in events]
            self.assertIn({"name": "web", "replicas.old": "0", "replicas.new": "1"}, attributes)
            self.assertIn({"name": "h2", "availability.old": "active", "availability.new": "pause"},
                          attributes)

        self.lab("kill", "h3")
        self.docker("config", "create", "missed", "-", input="content")
        self.lab("start", "h3")
        wait_until(lambda: self.docker("config", "inspect", "missed", host="h3"), "h3 answers")
        wait_until(lambda: (self.docker("config", "create", f"new{time.time_ns()}", "-", input="x")
                            and past(apis["h3"], config=["new"])), "h3 reports again")
        old = past(apis["h3"], scope=["swarm"], event=["create", "remove"])
        self.assertEqual({event["Actor"]["Attributes"]["name"][:3] for event in old}, {"new"})


if __name__ == "__main__":
    main()
