#!/usr/bin/env python3
"""`shoal migrate` moves a real Swarm on three hosts, while nginx and PostgreSQL serve clients.

All cases share one Swarm, and their numbers give their order. The first needs hosts without a Shoal
cluster, and the last removes Docker. Each case can also run alone.
"""
import json
import re
import signal
import subprocess
import sys
import tempfile
import time

import search_path  # noqa: F401
import dockerd
import postgres
from lab import SKIPPED, wait_until
from live_swarm import LiveSwarm, box
from registry import Registry
from swarm_shop import PAGE, PLACES, START_SECONDS, Downtime, Shop

MIGRATE_SECONDS = 600
SLOW_STOP_SECONDS = 8  # longer than `docker service scale` waits
# The progress lines, with the longer of two similar beginnings first.
STEP = re.compile(r"^(Copying volume|Copying|Stopping|Starting|Removing)\b.*\n", re.MULTILINE)
ON_H2 = {"constraints": ["node.hostname==h2"]}


class Migration(LiveSwarm):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.shop = Shop(cls)
        cls.shop.start()

    def record(self, words, output):
        print(f"\n$ shoal migrate {' '.join(words)}\n{output}", end="", flush=True)
        self.assertFalse(self.shop.key.is_in(output.encode()), "the output has the secret")

    def migrate(self, *words, answer="", code=0):
        """Returns the command's stdout and stderr."""
        done = subprocess.run(self.lab.command("h1", "shoal", "migrate", *words), input=answer,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=MIGRATE_SECONDS, env=self.lab.environment, check=False)
        self.record(words, done.stdout)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def kill_when(self, condition, *words, code=0):
        """Sends the command SIGKILL once `condition(stdout)` is true, and returns that value.

        Returns None if the command exits with `code` before that.
        """
        with tempfile.NamedTemporaryFile("r") as output, open(output.name, "ab") as writing:
            process = subprocess.Popen(
                self.lab.command("h1", "shoal", "migrate", *words), stdin=subprocess.DEVNULL,
                stdout=writing, stderr=writing, env=self.lab.environment)
            printed, found, deadline = "", None, time.monotonic() + MIGRATE_SECONDS
            while process.poll() is None and not found and time.monotonic() < deadline:
                time.sleep(0.01)
                printed += output.read()
                found = condition(printed)
            process.kill()
            killed = process.wait() == -signal.SIGKILL
            self.record(words, printed + output.read() + ("(killed)\n" if killed else ""))
        if found and killed:
            return found
        self.assertEqual(process.returncode, code)
        return None

    def kill_at_each_step(self, reached, *words, code=0):
        """Repeats the command until it exits with `code`.

        Each attempt is killed at its first progress line that is not in the dictionary `reached`,
        which maps such lines to their kind of step.
        """
        def new_step(printed):
            for step in STEP.finditer(printed):
                # A line may include a size or a time, but digits also end names such as h2.
                line = re.sub(r"\b[\d.]+\w*", "", step[0])
                if line not in reached:
                    reached[line] = step[1]
                    return True
            return False

        while self.kill_when(new_step, *words, code=code):
            pass

    def deploy(self, name, service, tasks=1, **sections):
        """Deploys a stack with the service `app` in Swarm, for this case. Returns its tasks."""
        file = self.files / f"{name}.yml"
        file.write_text(json.dumps({"version": "3.8", "services": {"app": service}, **sections}))
        self.addCleanup(self.remove, name)
        self.swarm.docker("stack", "deploy", "--resolve-image", "never", "-c", file, name)
        started = self.swarm.wait_for_tasks(f"{name}_", tasks)
        self.starts(self.swarm, name)
        return started

    def remove(self, stack):
        for cluster in (self.shoal, self.swarm):
            cluster.docker("stack", "rm", stack)
            wait_until(lambda: not cluster.containers(f"{stack}_"), f"{stack} has stopped")

    def remove_later(self, kind, *names):
        """Call this before deploy(), so that it takes effect after the stacks are removed."""
        def remove():
            for cluster in (self.shoal, self.swarm):
                for api in cluster.apis.values() if kind == "volumes" else [cluster.api]:
                    for name in names:
                        wait_until(lambda: api.request("DELETE", f"/{kind}/{name}").status
                                   in (204, 404), f"{name} is removed", START_SECONDS)

        self.addCleanup(remove)

    @staticmethod
    def starts(cluster, stack):
        """Returns, by slot, the slots of all tasks that have used the present task's /data."""
        script = "until [ -s /data/starts ] && pidof sleep >/dev/null; do usleep 20000; done"
        found = cluster.execute(f"{stack}_app", "sh", "-c", f"{script}; cat /data/starts")
        return {slot: text.split() for slot, text in found.items()}

    def restart_in_shoal(self, service):
        self.lab.on("h1", "shoal", "service", "update", "--quiet", "--force", service,
                    timeout=START_SECONDS)

    def prepare_short_case(self):
        """The shop must not notice what happens to other stacks."""
        self.create_cluster()
        tasks = self.swarm.task_ids("shop_")
        self.addCleanup(lambda: self.assertEqual(
            (self.swarm.task_ids("shop_"), self.shoal.specs("shop_")), (tasks, {})))

    def assert_stops_nothing(self, *words, answer=""):
        before = self.swarm.specs(), self.swarm.task_ids(), self.shoal.specs()
        output = self.migrate(*words, answer=answer, code=1)
        self.assertEqual((self.swarm.specs(), self.swarm.task_ids(), self.shoal.specs()), before)
        return output

    def test_0_check_needs_no_cluster_and_changes_nothing(self):
        before = self.swarm.inventory()
        self.lab("stop", "h1")
        self.addCleanup(self.lab, "start", "h1")
        text = self.migrate("check")
        report = json.dumps(json.loads(self.migrate("check", "--format", "json")))
        for name in ("shop_web", "shop_db", "shop_writer", "shop_agent", "seed", "shop_default",
                     "shop_nginx", "shop_key", "db-password", "shop_data", *self.hosts):
            self.assertIn(name, text)
            self.assertIn(name, report)
        self.assertIn("shpo", self.migrate("check", "shpo", code=3))
        self.assertIn("stack", self.migrate("check", "shop_db", code=2))
        self.assertEqual(self.swarm.inventory(), before)

    def test_1_init_and_join_do_not_disturb_the_swarm(self):
        errors = self.shop.witness.errors()
        self.prepare_short_case()
        self.shop.wait_for_new_rows()
        self.assertEqual((self.shop.witness.errors(), self.shop.page()), (errors, PAGE))

    def test_2_a_pinned_image_moves_although_its_registry_is_gone(self):
        self.prepare_short_case()
        registry = Registry(self.lab, "h1", self.addCleanup, self.addresses["h1"], port=5001)
        image = f"{registry.address}/lost:1"
        self.swarm.docker("tag", "box", image)
        self.swarm.docker("push", image)
        digest = registry.digest("lost:1")
        places = set(self.deploy("lost", {**box(placement=ON_H2), "image": f"{image}@{digest}"}))
        registry.stop()

        self.migrate("run", "lost", "--yes")
        self.assertEqual(set(self.shoal.tasks()), places)
        self.restart_in_shoal("lost_app")
        self.assertEqual(set(self.shoal.tasks()), places)
        # An operator's script that still scales the service in Swarm must start no second copy.
        self.swarm.docker("service", "scale", "--detach", "lost_app=1")
        wait_until(lambda: "no suitable node" in self.swarm.docker(
            "service", "ps", "--no-trunc", "lost_app").stdout, "Swarm's task is pending")
        self.assertEqual(self.swarm.containers("lost_"), [])

    def test_3_a_network_that_is_shared_with_a_stack_that_stays_is_a_warning(self):
        self.prepare_short_case()
        self.remove_later("networks", "backbone")
        self.swarm.docker("network", "create", "-d", "overlay", "backbone")
        network = {"default": {"external": True, "name": "backbone"}}
        moving = self.deploy("moving", box(), networks=network)
        staying = self.deploy("staying", box(), networks=network)

        warning, question, _ = self.assert_stops_nothing(
            "run", "moving", answer="n\n").partition("[y/N]")
        self.assertTrue(question)
        self.assertRegex(warning, "backbone.*staying|staying.*backbone")
        self.migrate("run", "moving", answer="y\n")
        self.assertEqual(set(self.shoal.tasks()), set(moving))
        self.migrate("finish", "moving", "--yes")
        self.assertEqual(self.swarm.specs("moving_"), {})
        self.assertEqual(self.swarm.task_ids("staying_"), staying)
        self.assertEqual(self.swarm.api("GET", "/networks/backbone")["Name"], "backbone")

    def test_4_stacks_that_share_a_volume_move_only_together(self):
        self.prepare_short_case()
        self.remove_later("volumes", "uploads")
        for name in ("first", "second"):
            self.deploy(name, box("data", placement=ON_H2), volumes={"data": {"name": "uploads"}})

        for words in (("check", "first"), ("run", "first", "--yes")):
            self.assertRegex(self.assert_stops_nothing(*words), "uploads.*second|second.*uploads")
        self.migrate("run", "first", "second", "--yes")
        self.starts(self.shoal, "first")
        self.assertEqual(self.starts(self.shoal, "second"), {1: ["1"] * 4})

    def test_5_a_volume_that_shoal_already_has_is_refused(self):
        self.prepare_short_case()
        self.remove_later("volumes", "taken_data")
        self.deploy("taken", box("data", placement=ON_H2), volumes={"data": {}})
        self.lab.shoal("h2", "volume", "create", "taken_data")
        directory = self.shoal.volume("h2", "taken_data")
        (directory / "starts").write_text("Shoal's own\n")

        refusal = " ".join(self.assert_stops_nothing("run", "taken", "--yes").split())
        self.assertEqual([(file.name, file.read_text()) for file in directory.iterdir()],
                         [("starts", "Shoal's own\n")])
        command, host = re.search(r"run `(shoal volume rm \S+)` on (\w+)", refusal).groups()
        self.lab.on(host, *command.split())
        self.migrate("run", "taken", "--yes")
        self.assertEqual(self.starts(self.shoal, "taken"), {1: ["1", "1"]})

    def test_6_each_replica_keeps_the_volume_of_its_slot(self):
        self.prepare_short_case()
        slots = range(1, 5)  # One node has two replicas.
        self.remove_later("volumes", *(f"data-{slot}" for slot in slots))
        places = set(self.deploy("slots", box("data", replicas=len(slots)), tasks=len(slots),
                                 volumes={"data": {"name": "data-{{.Task.Slot}}"}}))
        self.assertEqual({host for *_, host in places}, set(self.hosts))

        for starts, (verb, cluster) in enumerate(
                [("run", self.shoal), ("rollback", self.swarm), ("run", self.shoal)], 2):
            self.migrate(verb, "slots", "--yes")
            self.assertEqual(set(cluster.tasks("slots_")), places)
            self.assertEqual(self.starts(cluster, "slots"),
                             {slot: [str(slot)] * starts for slot in slots})

    def test_7_constraints_on_node_ids_are_translated(self):
        def constraints(cluster):
            return [f"node.id=={cluster.node_id('h3')}", f"node.id!={cluster.node_id('h2')}"]

        self.prepare_short_case()
        places = set(self.deploy("pinned", box(placement={"constraints": constraints(self.swarm)})))
        specs = self.swarm.specs("pinned_")
        self.migrate("run", "pinned", "--yes")
        self.assertEqual(set(self.shoal.tasks()), places)
        placement = self.shoal.specs()["pinned_app"]["TaskTemplate"]["Placement"]
        self.assertEqual([each.replace(" ", "") for each in placement["Constraints"]],
                         constraints(self.shoal))
        self.migrate("rollback", "pinned", "--yes")
        self.assertEqual((set(self.swarm.tasks("pinned_")), self.swarm.specs("pinned_")),
                         (places, specs))

    def test_8_rollback_undoes_a_run_that_was_killed(self):
        self.prepare_short_case()
        self.remove_later("volumes", "undone_data")
        places = set(self.deploy("undone", box("data"), volumes={"data": {}}))
        specs = self.swarm.specs("undone_")
        for step in ("Stopping", "Copying volume", "Starting"):
            before, = self.starts(self.swarm, "undone").values()
            self.assertTrue(self.kill_when(lambda printed: f"\n{step}" in f"\n{printed}",
                                           "run", "undone", "--yes"))
            self.migrate("rollback", "undone", "--yes")
            self.assertEqual((set(self.swarm.tasks("undone_")), self.swarm.specs("undone_")),
                             (places, specs))
            self.assertEqual((self.shoal.specs(), self.shoal.containers()), ({}, []))
            after, = self.starts(self.swarm, "undone").values()
            self.assertGreaterEqual(len(after), len(before))

    def follow_refusal(self, pattern, *words):
        """Repeats a refused command with the printed flag that matches `pattern`."""
        flag = re.search(f"`({pattern})`", self.assert_stops_nothing(*words, "--yes"))[1]
        return self.migrate(*words, "--yes", *flag.split())

    def test_8a_both_copies_of_a_volume_are_kept_and_a_silent_node_blocks(self):
        self.prepare_short_case()
        self.remove_later("volumes", "split_data", "split_data.from-docker")
        self.deploy("split", box("data", placement=ON_H2), volumes={"data": {}})
        self.lab("stop", "h3")
        try:
            self.follow_refusal("--give-up h3", "run", "split")
        finally:
            self.lab("start", "h3")
        wait_until(lambda: "Not seen" not in self.lab.on(
            "h1", "shoal", "migrate", "check", "split", check=False).stdout, "h3 answers")
        self.starts(self.shoal, "split")
        (self.swarm.volume("h2", "split_data") / "late").write_text("a nightly job")

        self.assertIn("split_data", self.assert_stops_nothing("finish", "split", "--yes"))
        self.follow_refusal("--use-shoal split_data@h2", "rollback", "split")
        self.assertEqual(self.starts(self.swarm, "split"), {1: ["1"] * 3})
        self.assertEqual((self.swarm.volume("h2", "split_data.from-docker") / "late").read_text(),
                         "a nightly job")

    def test_8b_an_anonymous_volume_and_a_changed_secret_need_a_decision(self):
        self.prepare_short_case()
        self.remove_later("secrets", "token")
        self.swarm.docker("secret", "create", "token", "-", stdin="Swarm's")
        self.shoal.docker("secret", "create", "token", "-", stdin="outdated")
        self.deploy("slip", {**box(), "volumes": ["/data"], "secrets": ["token"]},
                    secrets={"token": {"external": True}})
        self.assertIn("`--discard-anonymous slip_app`", self.assert_stops_nothing("check", "slip"))
        words = ("slip", "--discard-anonymous", "slip_app")
        refusal = self.assert_stops_nothing("run", *words, "--yes")
        self.lab.on("h1", *re.search("`(shoal secret rm .*?)`", refusal)[1].split())
        self.migrate("run", *words, "--yes")
        self.assertEqual(self.shoal.execute("slip_app", "cat", "/run/secrets/token"),
                         {1: "Swarm's"})

        (self.files / "token").write_text("rotated")
        self.lab.shoal("h1", "secret", "update", "token", self.files / "token")
        self.starts(self.shoal, "slip")
        self.assertIn("--discard-anonymous", self.assert_stops_nothing("rollback", "slip", "--yes"))
        self.follow_refusal("--use-docker secret:token", "rollback", *words)

    def test_8b2_a_second_run_does_not_start_on_the_anonymous_volume_of_the_first(self):
        self.prepare_short_case()
        self.deploy("twice", {**box(placement=ON_H2), "volumes": ["/data"]})
        words = ("twice", "--discard-anonymous", "twice_app", "--yes")
        for verb, cluster in (("run", self.shoal), ("rollback", self.swarm)):
            self.migrate(verb, *words)
            self.assertEqual(self.starts(cluster, "twice"), {1: ["1"]})

        refusal = self.assert_stops_nothing("run", *words)
        command, host = re.search(r"run `(shoal volume rm \S+)` on (\w+)", refusal).groups()
        self.remove_later("volumes", command.split()[-1])
        self.addCleanup(self.remove, "twice")
        self.lab.on(host, *command.split())
        self.migrate("run", *words)
        self.assertEqual(self.starts(self.shoal, "twice"), {1: ["1"]})

    def test_8b3_a_second_run_follows_a_bind_to_its_present_node(self):
        self.prepare_short_case()
        directory = self.files / "roaming"
        directory.mkdir()
        self.deploy("roaming", box(directory, placement=ON_H2))
        self.migrate("run", "roaming", "--yes")
        self.migrate("rollback", "roaming", "--yes")
        self.swarm.docker("service", "update", "--detach", "--constraint-rm", "node.hostname==h2",
                          "--constraint-add", "node.hostname==h3", "roaming_app")
        wait_until(lambda: [host for *_, host in self.swarm.tasks("roaming_")] == ["h3"]
                   and self.swarm.api("GET", "/services/roaming_app")
                   .get("UpdateStatus", {}).get("State") == "completed",
                   "the service has moved in Swarm", START_SECONDS)
        self.migrate("run", "roaming", "--yes")
        self.assertEqual([host for *_, host in self.shoal.tasks("roaming_")], ["h3"])

    def test_8c_an_encrypted_network_does_not_become_cleartext(self):
        self.prepare_short_case()
        self.remove_later("networks", "vault")
        self.addCleanup(self.remove, "sealed")
        self.swarm.docker("network", "create", "-d", "overlay", "-o", "encrypted", "vault")
        self.shoal.docker("network", "create", "-d", "overlay", "-o", "encrypted=false", "vault")
        # Swarm's encryption needs ESP, so no task runs.
        self.swarm.docker("service", "create", "-d", "--no-resolve-image", "--replicas", "0",
                          "--label", "com.docker.stack.namespace=sealed", "--name", "sealed_app",
                          "--network", "vault", "box")
        refusal = self.assert_stops_nothing("run", "sealed", "--yes")
        self.lab.on("h1", *re.search("`(shoal network update .*?)`", refusal)[1].split())
        self.migrate("run", "sealed", "--yes")
        self.assertIn("encrypted", self.lab.json("h1", "network", "inspect", "vault")[0]["Options"])
        self.assertNotEqual(self.shoal.api("GET", "/networks/vault")["Options"]["encrypted"],
                            "false")

    def assert_shop_runs_in(self, cluster):
        """Call this when a command has returned: it has waited for the tasks."""
        self.assertEqual(set(cluster.tasks()), PLACES)
        if self.dockerds:
            other = self.swarm if cluster is self.shoal else self.shoal
            self.assertEqual(other.containers(), [])
        self.assertEqual(self.shop.page(), PAGE)
        self.shop.wait_for_new_rows()
        acknowledged = set(self.shop.witness.acknowledged())
        rows = cluster.execute("shop_db", "psql", "-h", "/tmp", "-Atc", "select id from receipts")
        self.assertEqual(acknowledged - set(rows[1].split()), set())
        self.shop.witness.check()
        # A copy of a running server's directory would have needed crash recovery.
        self.assertNotIn("recovery", self.shop.witness.starts())
        self.assertEqual(cluster.execute("shop_db", "sha256sum", "/run/secrets/key"),
                         {1: f"{self.shop.key.sha256}  /run/secrets/key\n"})

    def assert_secret_is_on_no_disk(self):
        """The managers' stores are searched too, because they must be encrypted."""
        lab = self.dockerds["h1"].directory.parents[1]
        self.assertEqual(self.shop.key.copies(self.shop.key.file.parent, lab, self.files,
                                              self.containerd.directory), [self.shop.key.file])

    def move_with_kills(self):
        words, reached = ("run", "--with-registry-auth"), {}
        before = self.swarm.specs(), self.swarm.task_ids()
        # The end of the input answers the question, so these attempts must stop nothing.
        self.kill_at_each_step(reached, *words, code=1)
        self.assertIn("[y/N]", self.assert_stops_nothing(*words, answer="n\n"))
        self.assertEqual((self.swarm.specs(), self.swarm.task_ids()), before)

        words += ("--yes",)
        pid_file = self.swarm.volume("h3", "shop_data") / "postmaster.pid"
        self.assertTrue(self.kill_when(lambda printed: "Stopping" in printed, *words))
        self.assertTrue(self.kill_when(lambda _: "stopping" in pid_file.read_text(), *words))
        self.kill_at_each_step(reached, *words)
        self.assertLessEqual({"Copying", "Copying volume", "Starting"}, set(reached.values()))

    def roll_back_with_kills(self):
        self.assertIn("[y/N]", self.assert_stops_nothing("rollback", answer="n\n"))
        reached = {}
        self.kill_at_each_step(reached, "rollback", "--yes")
        self.assertEqual(set(reached.values()), {"Removing", "Copying volume", "Starting"})

    def move_and_print_the_downtime(self):
        acknowledged = self.shop.witness.directory / "acknowledged"
        sizes = [acknowledged.stat().st_size]

        def has_new_rows():
            sizes.append(acknowledged.stat().st_size)
            return sizes[-1] > sizes[-2]

        with Downtime(has_new_rows) as writer, Downtime(lambda: self.shop.page() == PAGE) as client:
            self.migrate("run", "--with-registry-auth", answer="y\n")
            self.shop.wait_for_new_rows()
        print(f"Downtime: {writer.seconds:.1f} s for the writer, {client.seconds:.1f} s for the "
              "HTTP client", flush=True)

    def assert_redeploy_replaces_no_task(self):
        def settled():
            return all(service.get("UpdateStatus", {}).get("State") != "updating"
                       for service in self.shoal.api("GET", "/services"))

        def all_task_ids():
            return sorted(task["ID"] for task in self.shoal.api("GET", "/tasks"))

        before = all_task_ids(), self.shoal.task_ids()
        self.shop.deploy(self.shoal)
        self.shop.wait_for_new_rows()
        wait_until(settled, "no update is in progress", START_SECONDS)
        self.assertEqual((all_task_ids(), self.shoal.task_ids()), before)

    def test_9_the_shop_moves_returns_and_moves_again_without_losing_a_row(self):
        self.create_cluster()
        self.swarm.docker("volume", "create", "archive", host="h2")
        (self.swarm.volume("h2", "archive") / "orders").write_text("of last year")
        specs = self.swarm.specs()

        self.shop.set_stop_seconds(SLOW_STOP_SECONDS)
        self.move_with_kills()
        self.assert_shop_runs_in(self.shoal)
        self.assertIn("seed", self.shoal.specs())
        self.assertEqual(self.shop.job_runs(), 1)
        self.assertEqual(set(self.swarm.specs()), set(specs))
        self.assert_secret_is_on_no_disk()

        # A deployment replaces the labels of the stack's services, configs and secrets.
        self.assert_redeploy_replaces_no_task()
        self.roll_back_with_kills()
        self.shop.set_stop_seconds(0)
        self.assert_shop_runs_in(self.swarm)
        self.assertEqual((self.swarm.specs(), self.shoal.specs()), (specs, {}))

        self.move_and_print_the_downtime()
        self.assert_shop_runs_in(self.shoal)
        self.assert_redeploy_replaces_no_task()

        self.assertIn("[y/N]", self.assert_stops_nothing("finish", answer="n\n"))
        self.assertIn("`docker swarm leave --force` on each node", self.migrate("finish", "--yes"))
        for kind in ("services", "secrets", "configs"):
            self.assertEqual(self.swarm.api("GET", f"/{kind}"), [])
        self.assertTrue((self.swarm.volume("h3", "shop_data") / "PG_VERSION").exists())
        self.assert_secret_is_on_no_disk()

        tasks = self.shoal.task_ids()
        for host in self.hosts:
            self.swarm.docker("swarm", "leave", "--force", host=host)
        self.remove_docker()
        self.assert_shop_runs_in(self.shoal)
        self.assertEqual(self.shoal.task_ids(), tasks)
        self.lab("restart", "all")
        for service in sorted({name for name, *_ in PLACES}):
            self.restart_in_shoal(service)
        self.assertFalse(set(self.shoal.task_ids().values()) & set(tasks.values()))
        self.assert_shop_runs_in(self.shoal)
        self.assertEqual((self.shoal.volume("h2", "archive") / "orders").read_text(),
                         "of last year")
        self.assertEqual(self.shop.job_runs(), 1)


if __name__ == "__main__":
    if dockerd.missing():
        print("SKIPPED: not installed: " + ", ".join(dockerd.missing()), file=sys.stderr)
        sys.exit(SKIPPED)
    postgres.main()
