#!/usr/bin/env python3
"""Nodes get images from managers, and remove them again. Each host has its own containerd."""
import json
import os
import re
import shutil
import signal
import struct

import search_path  # noqa: F401
from containers import main
from lab import run, slow, wait_until
from registry import Registry, digest_of
from supply import REPOSITORY, TASK_SECONDS, SupplyTest

MEGABYTE = 1 << 20
PERMISSION_DENIED, NOT_FOUND, UNAUTHENTICATED = "7", "5", "16"
SILENT_REGISTRY = """
import socket, time
listener = socket.create_server(("127.0.0.1", 5001))
print("listening", flush=True)
time.sleep(1000)
"""


def text_field(number, text):
    """Encodes a protobuf string of fewer than 128 bytes."""
    return bytes([number << 3 | 2, len(text)]) + text.encode()


class Supply(SupplyTest):
    """h1 is the only manager."""
    HOSTS = 3

    def test_a_crash_releases_no_build_and_a_rollback_returns_the_earlier_one(self):
        def task():
            return self.shoal("ps", "-q", "-f", "name=built.", host="h2").stdout.strip()

        name, first = REPOSITORY + "built:1", self.load("built:1", "one")
        self.create("built", name, on="h2")
        self.expect_release("built", "one", "h2")
        self.assertIn(first, self.shoal("service", "inspect", "--pretty", "built").stdout)
        self.assertIn(f" {name} ", self.shoal("service", "ps", "built").stdout)
        self.assertIn(f" {name} ", self.shoal("ps", host="h2").stdout)

        self.load("built:1", "two")
        crashed = task()
        self.shoal("kill", crashed, host="h2")
        wait_until(lambda: task() not in ("", crashed), "the task is replaced", TASK_SECONDS)
        self.expect_release("built", "one", "h2")
        self.shoal("service", "update", "-d", "--force", "built")
        self.expect_release("built", "two", "h2")
        self.shoal("service", "rollback", "-d", "built")
        self.expect_release("built", "one", "h2")

        self.shoal("rmi", "-f", name)
        forced = self.shoal("service", "update", "-d", "--force", "built")
        self.assertIn(f"stays pinned to the image {first}", forced.stderr)

    def test_an_unpinned_service_follows_the_managers_tag_on_every_node(self):
        first = self.load("web", "one")
        self.create("web", REPOSITORY + "web", "--mode", "global", "--update-parallelism", "0",
                    "--no-resolve-image")
        self.expect_release("web", "one", *self.hosts)

        # A user's own image on h3 takes the place of the received one, and is never replaced.
        own = self.load("web", "own", host="h3")
        second = self.load("web", "two", MEGABYTE)
        self.shoal("service", "update", "-d", "--force", "web")
        self.expect_release("web", "two", "h1", "h2")
        self.expect_release("web", "own", "h3")
        self.assertEqual(self.transfers("h2", second), [(1, len(self.layer("two", MEGABYTE)))])
        self.assertEqual(self.image_ids("h3") & {first, second, own}, {first, own})

    def test_the_managers_image_wins_over_a_namesake_in_a_registry(self):
        for host in ("h2", "h3"):
            name = Registry(self.lab, host, self.addCleanup).push(
                f"docker-archive:{self.archive('x:1', 'namesake')}", "shared:1")
        self.shoal("pull", name, host="h3")
        self.shoal("load", "-i", self.archive(name, "built"))
        self.create("shared", name, "--mode", "global")
        self.expect_release("shared", "built", *self.hosts)

    def test_a_registrys_namesake_does_not_take_the_tag_of_a_workers_image(self):
        for host in self.hosts:
            name = Registry(self.lab, host, self.addCleanup).push(
                f"docker-archive:{self.archive('y:1', 'pushed')}", "mixed:1")
        self.shoal("load", "-i", self.archive(name, "own"), host="h3")
        self.create("mixed", name, "--mode", "global", "--no-resolve-image")
        self.expect_release("mixed", "pushed", "h1", "h2")
        self.expect_release("mixed", "own", "h3")

    def test_a_service_that_is_pinned_to_an_id_keeps_its_image_through_prunes(self):
        old = self.load("app", "old")
        self.create("app", old, "--replicas", "0", "--label", "com.docker.stack.image=shop-app",
                    on="h2")
        self.assertEqual(self.shoal("service", "ls", "-f", "name=app", "--format",
                                    "{{.Image}}").stdout, f"shop-app ({old[7:19]})\n")
        new = self.load("app", "new")
        self.shoal("service", "update", "-d", "--image", new, "--replicas", "1", "app")
        self.expect_release("app", "new", "h2")
        self.assertIn(f" {new[7:19]} ", self.shoal("service", "ps", "app").stdout)
        self.assertIn(f" {new[7:19]} ", self.shoal("ps", host="h2").stdout)

        spare = {host: self.load("spare", f"spare of {host}", host=host) for host in self.hosts}
        self.shoal("image", "prune", "-f")
        self.assertIn("service app", self.shoal("rmi", old, check=False).stderr)
        self.shoal("image", "prune", "-f", "--cluster")
        self.assertIn(spare["h3"], self.image_ids("h3"), "it has a tag")
        pruned = self.shoal("image", "prune", "-af", "--cluster").stdout
        for host in self.hosts:
            self.assertRegex(pruned, rf"Deleted Images on {host}:\n(.+\n)*deleted: {spare[host]}")
            self.assertNotIn(spare[host], self.image_ids(host))
        self.shoal("service", "rollback", "-d", "app")
        self.shoal("service", "scale", "-d", "app=1")
        self.expect_release("app", "old", "h2")

    def test_an_id_that_no_manager_has_starts_once_a_manager_has_it(self):
        image = self.load("late", "late")
        self.shoal("rmi", image)
        self.create("late", image, on="h2")
        self.expect_error("late", "build or load it on a manager")
        self.load("late", "late")
        self.expect_release("late", "late", "h2")

    def call(self, host, method, message, certificate=True):
        """Calls h1's supply service as `host`, and returns gRPC's status code."""
        (self.files / "request").write_bytes(struct.pack(">BI", 0, len(message)) + message)
        identity = ("--cert", "/var/lib/shoal/node.crt", "--key", "/var/lib/shoal/node.key")
        url = f"https://{self.lab.env('h1')['ADDRESS']}:2377/shoal.supply.ImageSupply/{method}"
        headers = self.lab.on(
            host, "curl", "-sk", "--http2", *(identity if certificate else ()), "-D", "-", "-o",
            os.devnull, "-H", "content-type: application/grpc", "-H", "te: trailers", "-H",
            "grpc-timeout: 30S", "--data-binary", f"@{self.files}/request", url).stdout
        return re.search(r"grpc-status: (\d+)", headers)[1]

    def test_a_worker_gets_only_the_images_of_its_own_tasks(self):
        for name, host in (("mine", "h2"), ("theirs", "h3")):
            self.load(name, name)
            self.create(name, REPOSITORY + name, "--no-resolve-image", on=host)
        self.expect_release("mine", "mine", "h2")

        def key(name):
            return text_field(1, f"{REPOSITORY}{name}:latest")

        def read(image, layer):
            ten_bytes = b"\x20\x0a"
            return self.call("h2", "ReadLayer",
                             key(image) + text_field(2, digest_of(self.layer(layer))) + ten_bytes)
        self.assertEqual(self.call("h2", "FindImages", key("mine")), "0")
        self.assertEqual(read("mine", "mine"), "0")
        self.assertEqual(self.call("h2", "FindImages", key("theirs")), PERMISSION_DENIED)
        self.assertEqual(read("theirs", "theirs"), PERMISSION_DENIED)
        self.assertEqual(read("mine", "theirs"), NOT_FOUND)
        self.assertEqual(self.call("h2", "FindImages", key("mine"), False), UNAUTHENTICATED)

    def test_a_pinned_image_is_supplied_unless_the_registry_has_refused_the_login(self):
        # Under one address, h1 has the registry, h2 has one that wants a login, and h3 has none.
        registry = Registry(self.lab, "h1", self.addCleanup)
        refusing = Registry(self.lab, "h2", self.addCleanup, password=True)
        image = registry.push(f"docker-archive:{self.archive('x:1', 'pulled')}", "private:1")
        self.shoal("pull", image)
        self.create("cut-off", image, on="h3")
        self.create("refused", image, on="h2")
        self.expect_release("cut-off", "pulled", "h3")
        self.expect_error("refused", "shoal login")
        refusing.stop()
        wait_until(lambda: re.search("unreachable.*has refused", self.errors("refused")),
                   "the refusal outlasts the registry", TASK_SECONDS)
        self.assertFalse(self.image_ids("h2") & {json.loads(registry.manifest("private:1"))
                                                 ["config"]["digest"]})

    def test_a_trust_policy_that_demands_a_signature_refuses_the_transfer(self):
        etc = self.files / "containers"
        shutil.copytree("/etc/containers", etc)
        (etc / "policy.json").write_text(json.dumps({"default": [
            {"type": "signedBy", "keyType": "GPGKeys", "keyPath": os.devnull}]}))
        self.lab.on("h3", "mount", "--bind", etc, "/etc/containers")
        self.addCleanup(self.lab.on, "h3", "umount", "/etc/containers")
        image = self.load("unsigned", "unsigned")
        for name, reference in (("by-id", image), ("by-tag", REPOSITORY + "unsigned")):
            self.create(name, reference, "--no-resolve-image", on="h3")
        for name in ("by-id", "by-tag"):
            self.expect_error(name, "trust policy forbids the image")
        self.assertNotIn(image, self.image_ids("h3"))

    def test_damaged_data_gives_an_error_and_leaves_nothing_behind(self):
        for name, damage, error in (
                ("flipped", lambda data: data[:-1] + b"x", "does not match its digest"),
                ("short", lambda data: data[:-1], "does not have the size")):
            image, layer = self.load(name, name, 2 * MEGABYTE), self.layer(name, 2 * MEGABYTE)
            self.blob("h1", layer).write_bytes(damage(layer))
            self.create(name, image, "--restart-condition", "none", on="h2")
            self.expect_error(name, error)
            self.assertEqual([*self.content_store("h2").glob("ingest/*")], [],
                             "the partial layer must not wait for containerd's garbage collector")
            self.assertIn("on manager h1 is damaged", self.errors(name))
            self.expect_nothing_left("h2", image, layer)

    def test_a_full_disk_gives_an_error_and_leaves_nothing_behind(self):
        image, layer = self.load("big", "big", 8 * MEGABYTE), self.layer("big", 8 * MEGABYTE)
        # The base layer must be there already, because a blob cannot leave this file system.
        self.load("base", "base", host="h2")
        ingest = self.content_store("h2") / "ingest"
        run("mount", "-t", "tmpfs", "-o", "size=2m", "small", ingest)
        try:
            self.create("big", image, "--restart-condition", "none", on="h2")
            self.expect_error("big", "no space left on device")
            self.expect_nothing_left("h2", image, layer)
        finally:
            run("umount", "-l", ingest)
        self.shoal("service", "update", "-d", "--force", "big")
        self.expect_release("big", "big", "h2")

    @slow
    def test_a_registry_that_never_answers_does_not_hold_up_the_transfer(self):
        registry = self.lab.start("h2", "python3", "-c", SILENT_REGISTRY)
        self.addCleanup(registry.communicate)
        self.addCleanup(registry.terminate)
        registry.stdout.readline()
        self.load("silent", "silent")
        self.shoal("tag", REPOSITORY + "silent", "127.0.0.1:5001/silent")
        self.create("silent", "127.0.0.1:5001/silent", "--no-resolve-image", on="h2")
        self.expect_release("silent", "silent", "h2", seconds=60)

    @slow
    def test_received_images_go_when_nothing_needs_them(self):
        own = self.load("own", "loaded on h2", host="h2")
        images = [self.load("old", f"release {number}") for number in range(5)]
        self.create("old", images[0], on="h2")
        self.expect_release("old", "release 0", "h2")
        self.shoal("tag", images[0], REPOSITORY + "kept", host="h2")
        for number in (1, 2, 3, 4):
            self.shoal("service", "update", "-d", "--image", images[number], "old")
            self.expect_release("old", f"release {number}", "h2")
        self.shoal("container", "prune", "-f", host="h2")
        wait_until(lambda: images[1] not in self.image_ids("h2"), "the oldest release goes", 180)
        self.assertLessEqual(set(images[2:]), self.image_ids("h2"), "rollbacks need two")

        self.shoal("create", "--name", "standalone", "--network", "none", images[2], host="h2")
        self.shoal("service", "rm", "old")
        wait_until(lambda: images[4] not in self.image_ids("h2"), "the last release goes", 180)
        self.assertIn(images[2], self.image_ids("h2"), "a container uses it")
        self.shoal("rm", "standalone", host="h2")
        layer = self.blob("h2", self.layer("release 2"))
        wait_until(lambda: not layer.exists(), "its data goes", 90)
        self.assertLessEqual({own, images[0]}, self.image_ids("h2"))
        self.assertLessEqual(set(images), self.image_ids("h1"), "a user loaded them there")

    @slow
    def test_a_cluster_prune_names_a_node_that_hangs_and_does_the_rest(self):
        spare = self.load("unused", "unused", host="h2")
        daemon = int(self.lab.env("h3")["PID"])
        os.kill(daemon, signal.SIGSTOP)
        try:
            pruned = self.shoal("image", "prune", "-af", "--cluster", check=False)
        finally:
            os.kill(daemon, signal.SIGCONT)
        self.assertNotEqual(pruned.returncode, 0)
        self.assertIn("cannot prune node h3", pruned.stderr)
        self.assertIn(f"deleted: {spare}", pruned.stdout)
        wait_until(lambda: self.shoal("image", "prune", "-f", "--cluster"), "h3 is back", 60)


@slow
class BehindNat(SupplyTest):
    JOIN = False

    def test_a_worker_that_nobody_can_dial_gets_its_image(self):
        self.lab("site", "h2", "--random-ports")
        self.lab.up(self.HOSTS)
        image = self.load("home", "home", 4 * MEGABYTE)
        self.create("home", image, on="h2")
        self.expect_release("home", "home", "h2")
        self.assertEqual(len(self.transfers("h2", image)), 1)


@slow
class Managers(SupplyTest):
    """h4 is the only worker."""
    HOSTS = 4
    MANAGERS = 3

    def warnings(self, host):
        return " ".join(self.lab.json(host, "status", "--json")["Warnings"])

    def test_an_image_outlives_the_manager_that_had_it(self):
        by_id = self.load("pinned", "pinned", host="h2")
        self.load("tagged", "first", host="h2")
        self.create("pinned", by_id, "--replicas", "0", on="h4")
        self.create("tagged", REPOSITORY + "tagged", "--no-resolve-image", on="h1", host="h2")
        self.create("remote", REPOSITORY + "pinned", "--replicas", "0")
        self.assertIn(by_id, self.shoal("service", "inspect", "--pretty", "remote").stdout)
        self.expect_release("tagged", "first", "h1")
        moved = self.load("tagged", "moved", host="h2")
        for host in ("h1", "h3"):
            wait_until(lambda host=host: {by_id, moved} <= self.image_ids(host),
                       f"{host} has copies", 120)
        self.lab("kill", "h2")
        self.addCleanup(self.lab, "start", "h2")
        wait_until(lambda: self.shoal("service", "scale", "-d", "pinned=1"), "a leader", 60)
        self.shoal("service", "update", "-d", "--constraint-rm", "node.hostname==h1",
                   "--constraint-add", "node.hostname==h4", "tagged")
        self.expect_release("pinned", "pinned", "h4")
        self.expect_release("tagged", "moved", "h4")

    def test_a_manager_keeps_a_reserve_for_raft(self):
        self.lab("stop", "h3")
        self.lab.on("h3", "sh", "-ec",
                    "mkdir /run/disk; mount -t tmpfs -o size=256m small /run/disk;"
                    "cp -a /var/lib/shoal/. /run/disk; mount --bind /run/disk /var/lib/shoal")
        self.lab("start", "h3")
        wait_until(lambda: not self.shoal("node", "ls", host="h3").stderr, "h3 is back", 60)
        free = int(self.lab.on("h3", "df", "-B1", "--output=avail", "/run/disk").stdout.split()[1])
        self.lab.on("h3", "fallocate", "-l", free - 20 * MEGABYTE, "/run/disk/ballast")
        image = self.load("large", "large", MEGABYTE)
        self.create("large", image, "--replicas", "0")
        wait_until(lambda: "keeps 26 MiB for Raft" in self.warnings("h3"), "h3 warns", 60)
        self.assertNotIn(image, self.image_ids("h3"))
        self.lab.on("h3", "rm", "/run/disk/ballast")
        wait_until(lambda: image in self.image_ids("h3") and "Raft" not in self.warnings("h3"),
                   "h3 copies the image", 120)

    def test_a_cut_transfer_resumes_and_raft_keeps_its_leader(self):
        size = 24 * MEGABYTE
        image, layer = self.load("slow", "slow", size), self.layer("slow", size)
        for host in ("h1", "h2", "h3"):
            self.lab.on(host, "tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", "20mbit",
                        "burst", "64kb", "limit", "128kb")
            self.addCleanup(self.lab.on, host, "tc", "qdisc", "del", "dev", "eth0", "root")
        self.create("slow", image, "--mode", "global", on="h4")
        term = self.lab.json("h1", "status", "--json")["Raft"]["Term"]

        def partial():
            parts = self.content_store("h4").glob("ingest/*/data")
            return any(part.stat().st_size > size / 2 for part in parts)
        wait_until(partial, "half of the layer has arrived", 120)
        self.lab("cut", "h4")
        try:
            wait_until(lambda: "h4 Down" in self.shoal(
                "node", "ls", "--format", "{{.Hostname}} {{.Status}}").stdout, "h4 is down", 90)
        finally:
            self.lab("heal")
        self.expect_release("slow", "slow", "h4", seconds=120)
        offset = re.search(rf"resumed a transfer layer={digest_of(layer)} offset=(\d+)",
                           self.lab.log("h4", 10000))
        self.assertGreater(int(offset[1]), size / 2)
        self.assertLessEqual(self.transfers("h4", image)[0][1], len(self.base) + len(layer))
        self.assertEqual(self.lab.json("h1", "status", "--json")["Raft"]["Term"], term)


if __name__ == "__main__":
    main()
