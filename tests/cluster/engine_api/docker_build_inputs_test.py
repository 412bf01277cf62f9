#!/usr/bin/env python3
"""The build cache follows every input, and `RUN --mount` means what it does in Docker."""
import json
import resource
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_builds_test import MIB, SLEEP, BuildTest, is_sleeping
from lab import slow, wait_until
from registry import docker_archive, tar_of

STAMP = "cat /proc/sys/kernel/random/uuid >/stamp"


def context_of(lines, files=()):
    return tar_of([("Dockerfile", "\n".join(lines).encode()), *files])


class BuildInputs(BuildTest):
    def attempt(self, *lines, files=(), t="app", **query):
        return self.api.request("POST", "/build", context_of(lines, files), t=t,
                                networkmode="none", **query).body.decode()

    def make(self, *lines, **options):
        self.assertIn("Successfully built", self.attempt(*lines, **options))

    def inside(self, script):
        return self.output_of("app", "sh", "-c", script).split()

    def cache_with(self, name):
        """Returns the directory of the cache mount that holds the file `name`, or None."""
        files = self.root.glob(f"buildah/store/shoal/*/data*/{name}")
        return next((each.parent for each in files), None)

    @slow
    def test_arguments_defaults_and_labels(self):
        stamps = set()
        for value, default, query in (
                ("1", 1, {"labels": '{"stage":"test"}'}), ("2", 2, {}),
                ("3", 2, {"buildargs": '{"V":"3"}'})):
            self.make("FROM busybox", f"RUN {STAMP}", f"ARG V={default}", "COPY a /file$V/",
                      "ENV A=$V", files=[("a", b"")], **query)
            stamp, *rest = self.inside("cat /stamp; echo $A /file*")
            stamps.add(stamp)
            self.assertEqual(rest, [value, f"/file{value}"])
            self.assertEqual("stage" in self.inspect("app")["Config"]["Labels"], value == "1")
        self.assertEqual(len(stamps), 1)
        shown = [self.inspect("app"), self.api("GET", "/images/app/history")]
        self.assertNotIn("cache-key", json.dumps(shown))

    @slow
    def test_triggers_follow_arguments(self):
        self.make("FROM busybox", "ONBUILD ARG V", "ONBUILD ENV A=$A$V", t="parent")
        for value in "12":
            self.make("FROM parent", buildargs=json.dumps({"V": value}))
            config = self.inspect("app")["Config"]
            self.assertIn(f"A={value}", config["Env"])
            self.assertFalse(config.get("OnBuild"))

    @slow
    def test_another_platform(self):
        for name in ("amd64", "arm64"):
            self.make("FROM scratch", "COPY Dockerfile /", platform=f"linux/{name}")
            self.assertEqual(self.inspect("app")["Architecture"], name)

    @slow
    def test_the_cache_has_the_result_of_a_build_without_it(self):
        images = []
        for nocache in (0, 1, 0):
            self.make("FROM busybox", f"RUN {STAMP}", nocache=nocache)
            images.append(self.inspect("app")["Id"])
        self.assertNotEqual(images[0], images[1])
        self.assertEqual(images[1], images[2])

    @slow
    def test_a_cache_image_gives_its_step_but_not_its_labels(self):
        lines = ["FROM busybox", f"RUN {STAMP}"]
        self.make(*lines, labels='{"stage":"test"}')
        stamp = self.inside("cat /stamp")
        self.api("POST", "/build/prune")
        self.make(*lines, cachefrom='["app"]')
        self.assertEqual(self.inside("cat /stamp"), stamp)
        self.assertNotIn("stage", self.inspect("app")["Config"]["Labels"])
        self.assertIn("does not use busybox", self.attempt(*lines, cachefrom='["busybox"]'))

    @slow
    def test_a_cache_image_continues_another(self):
        self.api("POST", "/build/prune")
        lines = ["FROM busybox AS first", f"RUN {STAMP}", "FROM first", f"RUN {STAMP}2"]
        self.make(*lines, target="first", t="first", labels='{"stage":"test"}')
        self.make(*lines)
        stamps = self.inside("cat /stamp /stamp2")
        self.api("POST", "/build/prune")
        self.make(*lines, cachefrom='["app", "first"]')
        self.assertEqual(self.inside("cat /stamp /stamp2"), stamps)
        self.assertNotIn("stage", self.inspect("app")["Config"]["Labels"])

    @slow
    def test_mounted_files_are_an_input(self):
        stamps = []
        for word, other in (("one", b"1"), ("two", b"1"), ("two", b"2")):
            self.make("FROM busybox AS first", "COPY a /a", "RUN cp /a /b", "FROM busybox",
                      f"RUN --mount=source=a,target=/m cp /m /x; {STAMP}",
                      "RUN --mount=from=first,target=/m cp /m/b /y",
                      files=[("a", word.encode() + b"\n"), ("other", other)])
            stamp, *words = self.inside("cat /stamp /x /y")
            self.assertEqual(words, [word, word])
            stamps.append(stamp)
        self.assertEqual(stamps[1], stamps[2])

    @slow
    def test_a_mount_changes_neither_its_target_nor_its_source(self):
        self.make("FROM busybox",
                  "RUN mkdir /c /t /w; for d in c t w; do echo $d >/$d/own; done",
                  "RUN --mount=type=bind,target=/w,rw --mount=type=cache,target=/c "
                  "--mount=type=tmpfs,target=/t test ! -e /t/own && echo new | tee /w/a /c/a /t/a",
                  "COPY a /a", files=[("a", b"old")])
        self.assertEqual(self.inside("cat /c/* /t/* /w/* /a; true"), ["c", "t", "w", "old"])

    @slow
    def test_sources_targets_and_options(self):
        self.make("FROM busybox", "WORKDIR /app",
                  "RUN --mount=type=tmpfs,target=t,size=1m --mount=src=link,dst=new/f,rw=false "
                  "--mount=type=secret,id=none --mount=from=busybox,src=bin,dst=b "
                  "df -k t | grep -w 1024 && ! touch new/f && test -e b/busybox && cp new/f kept",
                  files=[("a", b"text"), ("link", "/a")])
        self.assertEqual(self.inside("ls -A; cat kept"), ["kept", "text"])
        for options, error in (("target=.", "invalid mount target"),
                               ("src=none,dst=/m", "no such file"),
                               ("from=busybox,src=none,dst=/m", "cannot mount"),
                               ("type=secret,id=a,required", "needs BuildKit")):
            output = self.attempt("FROM busybox", f"RUN --mount={options} true")
            self.assertIn(error, output)
            self.assertNotIn("Successfully built", output)
        self.assert_nothing_is_left()

    @slow
    def test_a_cache_mount_outlasts_its_build(self):
        step = "FROM busybox\nUSER 7\nRUN --mount=type=cache,target=/c,uid=7,sharing=locked "

        def add(name, expected, **query):
            self.make(step + f'cd /c; touch {name}; test "$(echo *)" = "{expected}"', **query)

        add("a", "a")
        add("b", "a b")
        add("c", "a b c")
        add("d", "d", nocache=1)
        self.api("POST", "/build/prune")
        add("e", "e")

    @slow
    def test_a_locked_cache_waits_for_a_step_and_a_private_one_does_not(self):
        def step(sharing, name, expected):
            return (f"RUN --mount=type=cache,target=/c,id=busy,sharing={sharing} "
                    f'cd /c; touch {name}; test "$(echo *)" = "{expected}"')

        def start(*lines):
            return self.enterContext(self.api.open(
                "POST", "/build", context_of(["FROM busybox", *lines]), networkmode="none"))

        def start_waiting():
            response = start(step("locked", "b", "a b"))
            wait_until(lambda: len(list(self.root.glob("incoming/*/step"))) == 2, "the step waits")
            return response

        self.api("POST", "/build/prune")
        # The holder's step ends when the test creates a file in its cache.
        holder = start(step("locked", "a", "a") + "; until rm go; do sleep 0.2; done 2>/dev/null",
                       "RUN " + SLEEP)
        wait_until(lambda: self.cache_with("a"), "the step runs")
        start_waiting().close()
        wait_until(lambda: len(list(self.root.glob("incoming/*"))) == 1, "the wait is cancelled")
        waiter = start_waiting()
        self.assertIsNone(self.cache_with("b"))
        (self.cache_with("a") / "go").touch()
        self.assertIn(b"Successfully built", waiter.read())
        wait_until(is_sleeping, "the holder's build goes on")
        holder.close()
        wait_until(lambda: not is_sleeping(), "the holder ends")

        with start(step("private", "c", "a b c") + " && " + SLEEP):
            wait_until(is_sleeping, "the step runs")
            self.make("FROM busybox", step("private", "d", "d"))
            self.make("FROM busybox", step("private", "e", "d e"))
        self.assert_nothing_is_left()

    @slow
    def test_a_relative_target_has_its_own_cache(self):
        self.make("FROM busybox", "WORKDIR /app", "RUN --mount=type=cache,target=r touch r/a",
                  "RUN --mount=type=cache,target=/r --mount=type=cache,target=./r/ "
                  "test -e r/a -a ! -e /r/a")

    @slow
    def test_a_cache_mount_starts_with_a_copy_of_its_source(self):
        step = "RUN --mount=type=cache,from=first,source=/s,target=/c "
        self.make("FROM scratch AS first", "COPY a /s/", "FROM busybox", step + "mv /c/a /c/b",
                  step + "cp /c/b /b", "COPY --from=first /s/a /a", files=[("a", b"x")])
        self.assertEqual(self.inside("cat /a /b"), ["xx"])

    def cap_memory(self):
        pid = int(self.lab.env("h1")["PID"])
        used = int(Path(f"/proc/{pid}/status").read_text().split("VmData:")[1].split()[0]) << 10
        before = resource.prlimit(pid, resource.RLIMIT_DATA, (used + 256 * MIB, -1))
        self.addCleanup(resource.prlimit, pid, resource.RLIMIT_DATA, before)

    @slow
    def test_base_images_are_limited_under_a_memory_cap(self):
        archive = docker_archive(self.files / "large.tar", "large:0", [tar_of([("a", b"")])],
                                 OnBuild=["LABEL a=" + "x" * 3 * MIB])
        self.docker("load", "-i", archive)
        for image, count in (("large:0", 6), ("busybox", 257)):
            for number in range(1, count + 1):
                self.api("POST", f"/images/{image}/tag", repo=image.split(":")[0], tag=number)
        self.cap_memory()
        self.assertIn("exceed 16 MiB", self.attempt(*[f"FROM large:{i + 1}" for i in range(6)]))
        output = self.attempt(*[f"FROM busybox:{i + 1}" for i in range(257)])
        self.assertIn("more than 256 images", output)
        self.assertNotIn("Using busybox", output)

    def test_oversized_input_is_refused_under_a_memory_cap(self):
        self.cap_memory()
        head = ["FROM scratch", "ENV A=x"]
        many = [f"a{i}" for i in range(4097)]
        pairs = json.dumps(dict.fromkeys(many, ""))
        for error, lines, options in (
                ("65535 bytes", [*head, "LABEL a=" + "x" * 70000, "USER 7"], {}),
                ("128 KiB", ["ARG A=x", *["ARG A=$A$A"] * 40, *head], {}),
                ("16 MiB", head + ["ENV A=$A$A"] * 16 + ["LABEL a=$A$A"] * 4000, {}),
                ("4096 instructions", head * 40000, {}),
                ("4096 global", [f"ARG A{i}=x" for i in range(5000)], {}),
                ("10000 lines", head, {"files": [(".dockerignore", b"*a\n" * 300000)]}),
                ("at most 1 MiB", head, {"files": [(".dockerignore", b"a" * (MIB + 1))]}),
                ("120 KiB", head, {"labels": json.dumps({"a": "x" * (120 << 10)})}),
                *[("4096 each", head, {name: value}) for name, value in (
                    ("buildargs", pairs), ("labels", pairs), ("cachefrom", json.dumps(many)),
                    ("ulimits", json.dumps([{"Name": "nofile"}] * len(many))))],
                *[("4096 parameters", head, {name: many}) for name in ("t", "extrahosts")],
                ("null byte", head, {"buildargs": json.dumps({"A": "a\0b"})})):
            self.assertIn(error, self.attempt(*lines, **options))
        self.assert_nothing_is_left()


if __name__ == "__main__":
    main()
