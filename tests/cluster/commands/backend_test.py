#!/usr/bin/env python3
"""A second client gets the same filters, prune and defaults from the daemon as `shoal` does."""
import json
import os
import re
import signal
import sys

import search_path  # noqa: F401
from containers import ContainerdTest, missing, root_file_system
from lab import SKIPPED, SOURCE, main, run, wait_until

CLIENT = SOURCE / "tests/cluster/programs/grpc_client.py"
PYTHON = "/usr/bin/python3"  # the interpreter that python3-grpcio is installed for
PROTOS = ("proto/control.proto", "proto/containers.proto", "proto/resources.proto")
RESOURCES = "shoal.resources.Resources."
INVALID_ARGUMENT, DEADLINE_EXCEEDED = 2, 10  # exit codes of `shoal`

# For each kind: the command, its template for names, the RPC, and the names in its reply.
KINDS = {
    "network": (("network", "ls"), "{{.Name}}", "FindNetworks",
                lambda reply: [each["spec"]["name"] for each in reply.get("networks", [])]),
    "volume": (("volume", "ls"), "{{.Name}}", "FindVolumes",
               lambda reply: [each["name"] for each in reply.get("volumes", [])]),
    "container": (("ps",), "{{.Names}}", "FindContainers",
                  lambda reply: [each["spec"]["name"] for each in reply.get("containers", [])]),
    "secret": (("secret", "ls"), "{{.Name}}", "FindFiles",
               lambda reply: [each["name"] for each in reply.get("files", [])]),
    "service": (("service", "ls"), "{{.Name}}", "FindServices",
                lambda reply: [each["service"]["spec"]["name"]
                               for each in reply.get("services", [])]),
    "task": (("service", "ps", "web"), "{{.Name}}", "FindTasks",
             lambda reply: [f"{each['service']}.{each['task']['slot']}"
                            for each in reply.get("tasks", [])]),
}


def with_filters(*texts):
    return {"filters": [dict(zip(("key", "value"), text.split("=", 1))) for text in texts]}


def declared_rpcs():
    for proto in PROTOS:
        scope = {}
        text = (SOURCE / proto).read_text()
        for word, name in re.findall(r"^\s*(package|service|rpc) ([\w.]+)", text, re.M):
            scope[word] = name
            if word == "rpc":
                yield "{package}.{service}.{rpc}".format(**scope)


class Backend(ContainerdTest):
    """The tests call h2, a follower, so the cluster's objects come from the leader."""
    HOSTS = 3
    MANAGERS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.descriptors = cls.files / "descriptors"
        run("protoc", "-I.", "--include_imports", "-o", cls.descriptors, *PROTOS, cwd=SOURCE)
        root_file_system(cls.files / "root.tar")
        cls.lab.shoal("h2", "import", "-c", 'CMD ["sh"]', cls.files / "root.tar", "box")

    def shoal(self, *arguments, check=True):
        return self.lab.shoal("h2", *arguments, check=check)

    def create(self, kind, name, *flags, after=()):
        self.shoal(kind, "create", *flags, name, *after)
        self.addCleanup(self.shoal, kind, "rm", name, check=False)

    def calls(self, calls, host="h2"):
        out = self.lab.on(host, PYTHON, "-B", CLIENT, self.lab.env(host)["SOCKET"],
                          self.descriptors, json.dumps(calls)).stdout
        return [json.loads(line) for line in out.splitlines()]

    def call(self, method, request, host="h2"):
        return self.calls([(RESOURCES + method, request)], host)[0]

    def assert_filters(self, kind, cases):
        """Checks that both clients list the given names for each set of filters."""
        command, template, method, names = KINDS[kind]
        requests = [(RESOURCES + method, with_filters(*filters.split()))
                    for filters in (*cases, "colour=red")]
        *results, refused = self.calls(requests)
        for (filters, wanted), result in zip(cases.items(), results, strict=True):
            with self.subTest(kind=kind, filters=filters):
                flags = [f"--filter={each}" for each in filters.split()]
                listed = self.shoal(*command, "--format", template, *flags).stdout
                self.assertEqual(sorted(listed.split()), wanted.split())
                self.assertEqual(result["code"], "OK", result["error"])
                self.assertEqual(sorted(names(result["messages"][0])), wanted.split())
        self.assertEqual(refused["code"], "INVALID_ARGUMENT")
        failed = self.shoal(*command, "--filter", "colour=red", check=False)
        self.assertEqual((failed.returncode, failed.stderr),
                         (INVALID_ARGUMENT, f"shoal: {refused['error']}\n"))

    def pruned(self, method, *filters, host="h2"):
        result = self.call(method, with_filters(*filters), host)
        self.assertEqual(result["code"], "OK", result["error"])
        return sorted(each["name"] for each in result["messages"])

    def test_every_rpc_of_the_protos_is_served(self):
        # An empty request changes nothing on a manager that has nothing to prune.
        rpcs = list(declared_rpcs())
        self.assertGreater(len(rpcs), 60)
        for rpc, result in zip(rpcs, self.calls([(rpc, {}) for rpc in rpcs]), strict=True):
            with self.subTest(rpc=rpc):
                self.assertIn(result["code"], ("OK", "INVALID_ARGUMENT", "NOT_FOUND", "DATA_LOSS",
                                               "FAILED_PRECONDITION"), result["error"])

    def test_a_malformed_request_is_refused(self):
        self.create("network", "spare")
        for method in ("FindNetworks", "PruneNetworks"):
            self.assertEqual(self.call(method, "0aff")["code"], "INVALID_ARGUMENT")
        self.shoal("network", "inspect", "spare")

    def test_networks(self):
        self.create("network", "front", "-d", "overlay", "--label", "tier=1", "--label", "old")
        self.create("network", "back", "-d", "bridge", "--label", "tier=2", "--label", "old")
        self.create("network", "busy", "-d", "bridge", "--label", "old")
        self.create("network", "young", "-d", "overlay")
        self.create("network", "lan", "--config-only", "--label", "old")
        self.shoal("run", "-d", "--name", "user", "--network", "busy", "box", "sleep", "1000")
        self.addCleanup(self.shoal, "rm", "-f", "user")
        self.assert_filters("network", {
            "label=tier": "back front", "label=tier label=tier=1": "front",
            "scope=swarm label!=old": "young", "name=ron name=ack": "back front",
            "type=builtin": "bridge host none", "dangling=false": "bridge busy host none",
            "driver=overlay until=0s": "front young", "type=custom until=1h": ""})
        refused = self.call("PruneNetworks", with_filters("lable=old"))
        self.assertEqual((refused["code"], refused["messages"]), ("INVALID_ARGUMENT", []))
        asked = self.shoal("network", "prune", "--filter", "lable=old", check=False)
        self.assertEqual(asked.returncode, INVALID_ARGUMENT)
        self.assertNotIn("Are you sure", asked.stderr)
        self.assertEqual(self.pruned("PruneNetworks", host="h3"), [], "h3 is a worker")
        self.assertEqual(self.pruned("PruneNetworks", "label=old"), ["back", "front"])
        self.assertEqual(self.shoal("network", "prune", "-f").stdout, "Deleted Networks:\nyoung\n")
        self.assert_filters("network", {"type=custom": "busy lan"})

    def test_a_scope_chooses_the_driver(self):
        for scope, driver in (("local", "bridge"), ("swarm", "overlay")):
            self.addCleanup(self.shoal, "network", "rm", scope, check=False)
            result = self.call("CreateScopedNetwork",
                               {"scope": scope, "create": {"spec": {"name": scope}}})
            self.assertEqual(result["code"], "OK", result["error"])
            self.create("network", f"{scope}2", "--scope", scope)
            self.assert_filters("network", {f"driver={driver} type=custom": f"{scope} {scope}2"})

    def test_an_overlays_name_wins_over_the_id_prefix_of_a_local_network(self):
        local = self.shoal("network", "create", "-d", "bridge", "bystander").stdout.strip()
        self.addCleanup(self.shoal, "network", "rm", local, check=False)
        name = local[:6]
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", name, check=False)
        self.lab.shoal("h1", "network", "create", "-d", "overlay", name)
        driver = ("network", "inspect", "--format", "{{.Driver}}")
        wait_until(lambda: self.shoal(*driver, name).stdout == "overlay\n", "h2 finds the overlay")
        self.shoal("network", "rm", name)
        self.assertEqual(self.shoal(*driver, "bystander").stdout, "bridge\n")

    def test_containers_and_volumes(self):
        for name, label in (("data", "team=a"), ("cache", "team=a"), ("logs", "team=b")):
            self.create("volume", name, "--label", label)
        self.shoal("create", "--name", "idle", "--label", "team=a", "-v", "data:/data", "box")
        self.shoal("run", "-d", "--name", "live", "--label", "team=a", "box", "sleep", "1000")
        self.addCleanup(self.shoal, "rm", "-f", "idle", "live")
        self.assert_filters("container", {
            "label=team": "live", "status=created": "idle", "name=iv label=team=a": "live",
            "label=team label=other": ""})
        self.assert_filters("volume", {
            "label=team=a": "cache data", "dangling=true": "cache logs", "dangling=0": "data",
            "name=a dangling=1": "cache"})
        self.assertEqual(self.pruned("PruneVolumes", "label=team=a"), ["cache"])
        self.assertEqual(self.shoal("volume", "prune", "-f").stdout, "")
        self.assertEqual(self.shoal("volume", "prune", "-af").stdout, "Deleted Volumes:\nlogs\n")
        self.assertEqual(self.shoal("volume", "ls", "-q").stdout, "data\n")

    def test_a_prune_gives_up_on_a_daemon_that_does_not_answer(self):
        daemon = int(self.lab.env("h2")["PID"])
        os.kill(daemon, signal.SIGSTOP)
        try:
            done = self.lab.on("h2", "shoal", "--timeout", "1", "volume", "prune", "-f",
                               "--filter", "name=absent", check=False, timeout=20)
        finally:
            os.kill(daemon, signal.SIGCONT)
        self.assertEqual(done.returncode, DEADLINE_EXCEEDED, done.stderr)

    def test_services_tasks_and_secrets(self):
        for name in ("key", "key2", "token"):
            self.create("secret", name, "--label", f"for={name}", after=["/etc/passwd"])
        self.assert_filters("secret", {"name=key": "key key2", "label=for=token": "token",
                                       "name=ey": ""})
        # No node satisfies the constraint, so the tasks stay pending.
        flags = ("-d", "--constraint", "node.labels.absent==1")
        self.create("service", "web", *flags, "--replicas", "2", "--label", "shop", "--name",
                    after=["box"])
        self.create("service", "agent", *flags, "--mode", "global", "--name", after=["box"])
        wait_until(lambda: len(self.shoal("service", "ps", "-q", "web").stdout.split()) == 2,
                   "web has two tasks")
        self.assert_filters("service", {"mode=global": "agent", "label=shop": "web",
                                        "name=we name=ag": "agent web"})
        self.assert_filters("task", {"name=web.2": "web.2", "desired-state=running": "web.1 web.2",
                                     "desired-state=shutdown": "", "node=h1": ""})


if __name__ == "__main__":
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    main()
