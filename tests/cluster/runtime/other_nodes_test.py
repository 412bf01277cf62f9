#!/usr/bin/env python3
"""The commands with `--node`, and `ps --all-nodes`."""
import json
import os
import re
import select
import signal
import subprocess
import time
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import Api, DockerTest
from lab import COMMAND_SECONDS, wait_until
from service_exec_test import SHOAL_FAILED, Terminal

INVALID, NOT_FOUND, CONFLICT, UNAVAILABLE, TIMED_OUT, UNIMPLEMENTED = 2, 3, 5, 9, 10, 12
ROWS = ("--format", "{{.Node}} {{.Names}}")
COMMANDS = (("ps",), ("logs", "db"), ("inspect", "db"), ("exec", "db", "true"))


class OtherNodes(DockerTest):
    """h1 is the leader, h2 the follower that the client asks, and h3 and h4 are workers."""
    HOSTS = 4
    MANAGERS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for network in ("net", "second"):
            cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", network)
        cls.start("h1", "first", "true")
        cls.start("h3", "db", "echo out; echo err >&2", "--network", "net", "--network-alias",
                  "sql", "--hostname", "inside", "-l", "tier=data")
        cls.lab.shoal("h3", "network", "connect", "second", "db")
        cls.start("h4", "web", "true", "--network", "net")
        cls.lab.shoal("h3", "create", "--name", "idle", "busybox")

    @classmethod
    def start(cls, host, name, script, *flags):
        cls.lab.shoal(host, "run", "-d", "--name", name, *flags, "busybox", "sh", "-c",
                      f"{script}; exec sleep 9999")

    def shoal(self, *arguments, host="h2", code=0):
        done = self.lab.shoal(host, *arguments, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def rows(self, *flags):
        return self.shoal("ps", "--all-nodes", *ROWS, *flags).stdout.splitlines()

    def spawn(self, command, **streams):
        client = self.enterContext(subprocess.Popen(command, env=self.lab.environment, **streams))
        self.addCleanup(client.kill)
        return client

    def follow(self, container):
        """Returns the client of `logs -f` once it has printed a line."""
        client = self.spawn(self.lab.command("h2", "shoal", "logs", "-f", "--node", "h3",
                                             container),
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.assertTrue(select.select([client.stdout], [], [], COMMAND_SECONDS)[0])
        if not client.stdout.readline():
            self.fail(client.stderr.read())
        return client

    def wait_for_all_nodes(self):
        wait_until(lambda: self.lab.shoal("h2", "ps", "--all-nodes"), "all nodes answer")

    def test_the_answers_are_those_of_the_node_itself(self):
        for verb, *rest in (("ps", "-aq", "--no-trunc"), ("ps", "-lq"), ("inspect", "db", "idle"),
                            ("ps", "-aq", "-f", "before=idle"), ("logs", "-t", "db"),
                            ("logs", "-n", "1", "--details", "db"), ("logs", "idle"),
                            ("inspect", "-f", "{{.State.Status}}", "idle"),
                            ("exec", "-e", "A=b", "db", "sh", "-c", "hostname; echo $A >&2")):
            own = self.shoal(verb, *rest, host="h3")
            for host in ("h1", "h2"):
                with self.subTest(verb=verb, rest=rest, host=host):
                    done = self.shoal(verb, "--node", "h3", *rest, host=host)
                    self.assertEqual((done.stdout, done.stderr), (own.stdout, own.stderr))
        self.assertEqual(self.shoal("ps", "-q").stdout, "")
        self.assertEqual(self.shoal("ps", "--node", "self", "--format", "{{.Names}}",
                                    host="h1").stdout, "first\n")

    def test_all_nodes_takes_formats_and_filters(self):
        self.assertEqual(self.rows(), ["h4 web", "h3 db", "h1 first"])
        self.assertEqual(self.rows("-n", "2"), ["h3 idle", "h4 web"])
        self.assertEqual(self.rows("-f", "label=tier=data"), ["h3 db"])
        self.assertEqual(self.rows("-f", "network=net"), ["h4 web", "h3 db"])
        self.assertEqual(self.rows("-f", "status=created"), ["h3 idle"])
        self.assertRegex(self.shoal("ps", "--all-nodes").stdout, r"NODE +NAMES\n.* h4 +web\n")
        self.assertEqual(self.lab.json("h2", "ps", "--all-nodes", "-l", "--format", "json")["Node"],
                         "h3")
        for bad, text in (("color=red", "color"), ("since=db", "use --node")):
            done = self.shoal("ps", "--all-nodes", "-f", bad, code=INVALID)
            self.assertEqual((done.stdout, done.stderr.count(text)), ("", 1))

    def test_long_answers_arrive_whole(self):
        variables = [f"-eV{i}={'x' * 100_000}" for i in range(3)]
        for name in ("big1", "big2", "big3", "big4"):  # more than one relayed answer holds
            self.addCleanup(self.shoal, "rm", "-f", name, host="h3")
            self.shoal("create", "--name", name, *variables, "busybox", "seq", "100000", host="h3")
        self.assertEqual(len(self.rows("-a", "-f", "name=big")), 4)
        self.assertTrue(self.shoal("inspect", "--node", "h3", "big1").stdout ==
                        self.shoal("inspect", "big1", host="h3").stdout)
        self.shoal("start", "big1", host="h3")
        self.assertTrue(self.shoal("logs", "-f", "--node", "h3", "big1").stdout ==
                        "".join(f"{i}\n" for i in range(1, 100_001)))

    def test_a_followed_log_ends_with_its_container(self):
        self.addCleanup(self.shoal, "rm", "-f", "brief", host="h3")
        self.start("h3", "brief", "echo up; until [ -e /tmp/end ]; do sleep 0.1; done; echo bye; "
                   "exit")
        client = self.follow("brief")
        self.shoal("exec", "-d", "--node", "h3", "brief", "touch", "/tmp/end")
        self.assertEqual(client.communicate(timeout=COMMAND_SECONDS), ("bye\n", ""))
        self.assertEqual(client.returncode, 0)

    def test_a_reader_that_is_killed_leaves_no_open_log(self):
        def logs():
            files = Path(f"/proc/{self.lab.env('h3')['PID']}/fd").iterdir()
            return [file for file in map(os.path.realpath, files) if container in file and
                    "log" in Path(file).name]
        container = self.shoal("inspect", "-f", "{{.Id}}", "db", host="h3").stdout.strip()
        client = self.follow("db")
        self.assertTrue(logs())
        client.kill()
        wait_until(lambda: not logs(), "the node closes the log")

    def test_a_terminal_has_its_size_and_its_exit_code(self):
        terminal = Terminal(self, self.lab.command("h2", "shoal", "exec", "-it", "--node", "h3",
                                                   "db", "sh"), 31, 101)
        terminal.expect("# ")
        terminal.type("stty size\r")
        terminal.expect("31 101")
        terminal.type("exit 7\r")
        self.assertEqual(terminal.client.wait(COMMAND_SECONDS), 7)

    def test_failures_have_their_exit_codes(self):
        for line, code, text in (
                ("exec --node h3 db false", 1, ""),
                ("exec --node h3 db nope", 127, "nope"),
                ("exec --node h3 db /etc/passwd", 126, "/etc/passwd"),
                ("exec --node h3 idle true", SHOAL_FAILED, "`shoal start idle` on node h3"),
                ("exec --node h3 none true", SHOAL_FAILED, "No such container: none"),
                ("exec --node h9 db true", SHOAL_FAILED, "no such node: h9"),
                ("logs --node h3 none", NOT_FOUND, "none: see `shoal ps -a --node h3`"),
                ("inspect --node h3 none", NOT_FOUND, "none: see `shoal ps -a --node h3`"),
                ("inspect --node h3 " + "x" * 2000, INVALID, "exceeds 1024 bytes"),
                ("ps --node h9", NOT_FOUND, "no such node: h9")):
            with self.subTest(line[:40]):
                self.assertIn(text, self.shoal(*line.split(), code=code).stderr)

    def test_a_log_that_is_off_has_the_error_of_the_node_itself(self):
        self.addCleanup(self.shoal, "rm", "-f", "quiet", host="h3")
        self.start("h3", "quiet", "true", "--log-driver", "none")
        self.assertEqual(self.shoal("logs", "--node", "h3", "quiet", code=UNIMPLEMENTED).stderr,
                         self.shoal("logs", "quiet", host="h3", code=UNIMPLEMENTED).stderr)

    def test_no_such_container_names_the_node(self):
        for line, code, output in (("logs db", NOT_FOUND, "out\n"),
                                   ("logs sql", NOT_FOUND, "out\n"),
                                   ("logs --node h4 db", NOT_FOUND, "out\n"),
                                   ("inspect db", NOT_FOUND, '"Hostname": "inside"'),
                                   ("exec db hostname", SHOAL_FAILED, "inside\n")):
            with self.subTest(line):
                error, hint = self.shoal(*line.split(), code=code).stderr.splitlines()
                self.assertRegex(error, "^shoal: No such container: (db|sql): see `shoal ps -a")
                remedy = re.search("on node h3: use `shoal (.*)`", hint)[1]
                self.assertIn(output,
                              self.shoal(*remedy.replace("COMMAND", "hostname").split()).stdout)
        self.assertIn("db is on node h3: repeat the command with `--node h3`",
                      self.shoal("stop", "db", code=NOT_FOUND).stderr)
        self.assertIn("db is on node h3: run the command on that node",
                      self.shoal("logs", "db", host="h4", code=NOT_FOUND).stderr)
        self.assertIn("first is on node h1", self.shoal("logs", "first", code=NOT_FOUND).stderr)
        for host, name in (("h2", "firs."), ("h4", "first")):
            self.assertEqual(self.shoal("logs", name, host=host, code=NOT_FOUND).stderr,
                             f"shoal: No such container: {name}: see `shoal ps -a`\n")

    def test_a_container_is_controlled_from_a_manager(self):
        def on_h3(verb, *rest, code=0):
            return self.shoal(*verb.split(), "--node", "h3", *rest, code=code)

        def fact(template, name="box"):
            return self.shoal("inspect", "-f", template, name, host="h3").stdout.strip()
        self.addCleanup(self.shoal, "rm", "-f", "box", "crate", host="h3")
        self.start("h3", "box", "true", "--network", "net", "-p", "8123:80")
        self.assertIn("sleep 9999", on_h3("top", "box").stdout)
        self.assertEqual(on_h3("stats", "--no-stream", "--format", "{{.Name}}", "box").stdout,
                         "box\n")
        self.assertIn(":8123", on_h3("port", "box").stdout)
        on_h3("container update", "--restart", "unless-stopped", "box")
        self.assertEqual(fact("{{.HostConfig.RestartPolicy.Name}}"), "unless-stopped")
        for verb, count in (("network connect", "2"), ("network disconnect", "1")):
            on_h3(verb, "second", "box")
            self.assertEqual(fact("{{len .NetworkSettings.Networks}}"), count)
        self.assertIn("cannot remove a running container " + fact("{{.Id}}")[:12],
                      on_h3("rm", "box", code=CONFLICT).stderr)
        # The container ignores SIGTERM, so the answer to `stop` comes after that to its start.
        for verb, state in (("pause", "paused"), ("unpause", "running"), ("stop -t 3", "exited"),
                            ("start", "running"), ("restart -t 0", "running"), ("kill", "exited")):
            self.assertEqual(on_h3(verb, "box").stdout, "box\n")
            self.assertEqual(fact("{{.State.Status}}"), state)
        self.assertEqual(on_h3("wait", "box").stdout, "137\n")
        self.shoal("rmi", on_h3("commit", "box").stdout.strip(), host="h3")
        on_h3("rename", "box", "crate")
        self.assertEqual(on_h3("rm", "crate").stdout, "crate\n")
        self.shoal("inspect", "crate", host="h3", code=NOT_FOUND)
        wait_until(lambda: "object=h3,box,/shoal.containers.Containers/Kill result=ok" in
                   self.lab.log("h2", 1000), "the audit line")

    def test_files_are_copied_both_ways(self):
        sent, received = self.files / "sent", self.files / "received"
        sent.write_bytes(os.urandom(3 << 20))
        self.shoal("cp", "--node", "h3", sent, "db:/tmp/copy")
        self.shoal("cp", "--node", "h3", "db:/tmp/copy", received)
        self.assertTrue(received.read_bytes() == sent.read_bytes())
        self.shoal("cp", "--node", "h3", "db:/none", received, code=NOT_FOUND)
        self.assertIn("/proc", self.shoal("cp", "--node", "h3", sent, "db:/proc",
                                          code=INVALID).stderr)

    def test_attach_has_the_streams_and_the_exit_code(self):
        self.addCleanup(self.shoal, "rm", "-f", "reader", host="h3")
        self.start("h3", "reader", "read word; echo got $word; exit 4", "-i")
        client = self.spawn(self.lab.command("h2", "shoal", "attach", "--node", "h3", "reader"),
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.assertEqual(client.communicate("fish\n", timeout=COMMAND_SECONDS)[0], "got fish\n")
        self.assertEqual(client.returncode, 4)

    def test_a_forced_removal_claims_no_container_of_another_node(self):
        idle = self.shoal("inspect", "-f", "{{.Id}}", "idle", host="h3").stdout[:12]
        for host, words, text in (("h2", ["db"], "db is on node h3"),
                                  ("h4", ["db"], "db is on node h3"),
                                  ("h2", [idle], "with `--node h3`"),
                                  ("h2", ["idle"], "with `--node h3`"),
                                  ("h2", ["first"], "with `--node h1`"),
                                  ("h2", ["--node", "h4", "db"], "with `--node h3`"),
                                  ("h2", ["--node", "h9", "db"], "no such node")):
            with self.subTest(host=host, words=words):
                done = self.shoal("rm", "-f", *words, host=host, code=NOT_FOUND)
                self.assertEqual(done.stdout, "")
                self.assertIn(text, done.stderr)
        for words in (["none"], ["--node", "h3", "none"], ["--node", "self", "idle"]):
            done = self.shoal("rm", "-f", *words)
            self.assertEqual(done.stdout, "")
            self.assertIn(f"No such container: {words[-1]}", done.stderr)

    def test_a_worker_is_refused(self):
        for verb, *rest in COMMANDS:
            done = self.shoal(verb, "--node", "h3", *rest, host="h4",
                              code=SHOAL_FAILED if verb == "exec" else CONFLICT)
            self.assertIn("this node is a worker: run this on a manager", done.stderr)
        self.assertIn("run this on a manager",
                      self.shoal("ps", "--all-nodes", host="h4", code=CONFLICT).stderr)

    def test_each_command_is_audited_and_an_exec_has_events(self):
        for verb, *rest in COMMANDS[:3]:
            self.shoal(verb, "--node", "h3", *rest)
        self.shoal("exec", "-e", "A=hidden", "--node", "h3", "db", "sh", "-c", "exit 5", code=5)
        for words in ("h3,ps", "h3,db,logs", "h3,db,inspect", "h3,db,sh"):
            wait_until(lambda words=words: f"call=ExecInTask object={words} result=ok user=root"
                       in self.lab.log("h2", 1000), f"the audit line of {words}")

        def events(host):
            printed = self.shoal("events", "--since", "1h", "--until", "0s", "--format", "json",
                                 "-f", "node=h3", host=host).stdout
            self.assertNotIn("hidden", printed)
            return [(event["Action"], event["Actor"]["Attributes"])
                    for event in map(json.loads, printed.splitlines())]
        for host in ("h1", "h2"):
            died = wait_until(lambda host=host: [each for _, each in events(host)
                                                 if each.get("exitCode") == "5"], "exec_die")[0]
            self.assertEqual((died["container.name"], died["manager.name"]), ("db", "h2"))
            self.assertEqual([action for action, each in events(host) if "execID" in each][-3:],
                             ["exec_create: sh -c exit 5", "exec_start: sh -c exit 5", "exec_die"])
            self.assertNotIn("exec_create:", dict(events(host)))  # A query has no events.

    def test_the_docker_sockets_gain_nothing(self):
        self.shoal("exec", "--node", "h3", "db", "echo", "hunter2")
        full = Path(self.sockets["h1"])
        read_only = Api(full.with_name("docker-readonly.sock"))
        for api in (Api(full), read_only):
            listed = api("GET", "/containers/json", node="h3")
            self.assertEqual([each["Names"] for each in listed], [["/first"]])
            missing = api.request("GET", "/containers/db/json", node="h3")
            self.assertEqual((missing.status, missing.json()),
                             (404, {"message": "No such container: db"}))
        self.assertEqual(read_only.request("GET", "/containers/db/logs", node="h3").status, 403)
        events = read_only.request("GET", "/events", since="1", until=f"{time.time():.9f}",
                                   filters={"type": ["node"]}).body.decode()
        self.assertIn("exec_start", events)
        for private in ("hunter2", '"db"'):
            self.assertNotIn(private, events)

    def test_with_a_daemon_that_hangs(self):
        pid = int(self.lab.env("h3")["PID"])
        self.addCleanup(self.wait_for_all_nodes)
        self.addCleanup(os.kill, pid, signal.SIGCONT)
        os.kill(pid, signal.SIGSTOP)
        done = self.shoal("--timeout", "3", "ps", "--all-nodes", *ROWS, code=UNAVAILABLE)
        self.assertEqual(done.stdout, "h4 web\nh1 first\n")
        self.assertRegex(done.stderr, r"did not answer: h3 \([^()]*\)\n")
        done = self.lab.shoal("h2", "--timeout", "1", "logs", "--node", "h3", "db", check=False)
        self.assertIn(done.returncode, (UNAVAILABLE, TIMED_OUT), done.stderr)

    def test_with_a_node_that_is_down(self):
        client = self.follow("db")
        self.addCleanup(self.wait_for_all_nodes)
        self.addCleanup(self.lab, "start", "h3")
        self.lab("kill", "h3")
        self.assertEqual(client.wait(COMMAND_SECONDS), UNAVAILABLE)
        self.assertIn("the answer of node h3 was interrupted", client.stderr.read())
        done = self.shoal("ps", "--all-nodes", *ROWS, code=UNAVAILABLE)
        self.assertEqual(done.stdout, "h4 web\nh1 first\n")
        self.assertIn("did not answer: h3 (", done.stderr)
        for verb, *rest in COMMANDS:
            done = self.shoal(verb, "--node", "h3", *rest,
                              code=SHOAL_FAILED if verb == "exec" else UNAVAILABLE)
            self.assertIn("node h3 has no session", done.stderr)


if __name__ == "__main__":
    main()
