#!/usr/bin/env python3
"""Builds through buildah, and commits, with the Docker client, Compose, buildx and `shoal`."""
import base64
import contextlib
import gzip
import json
import os
import re
import shutil
import signal
import tarfile
import tempfile
import threading
import time
import unittest
from pathlib import Path
from unittest import mock

import search_path  # noqa: F401
from containers import main
from docker_api import DOCKER, NEW_CLIENTS, DockerTest, UnixConnection
from lab import run, slow, wait_until
from registry import PASSWORD, USER, Registry, docker_archive, tar_of

MIB = 1 << 20
# No other process has this command line.
SLEEP = f"sleep {10**7 + os.getpid()}"


def is_sleeping():
    return run("pgrep", "-xf", SLEEP, check=False).returncode == 0


def header_of(name, size):
    entry = tarfile.TarInfo(name)
    entry.size = size
    return entry.tobuf()


class BuildTest(DockerTest):
    JOIN = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.root = Path(cls.api("GET", "/info")["DockerRootDir"])

    def context(self, dockerfile, **files):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in {"Dockerfile": dockerfile, **files}.items():
            (directory / name).write_text(text)
        return directory

    def shoal(self, *words, env=None, **options):
        """Runs `shoal` where it finds the same Docker client as self.docker()."""
        program = self.lab.on("h1", "sh", "-c", "command -v shoal").stdout.strip()
        environment = {**self.environment(), "PATH": f"{DOCKER.parent}:{os.environ['PATH']}"}
        return run(program, "--socket", self.lab.env("h1")["SOCKET"], *words,
                   env={**environment, **(env or {})}, **options)

    def build(self, dockerfile, headers=None, **query):
        """Returns the JSON lines of POST /build."""
        context = tar_of([("Dockerfile", dockerfile.encode())])
        response = self.api.request("POST", "/build", context, headers, **query)
        return [json.loads(line) for line in response.body.splitlines()]

    def built(self, dockerfile, headers=None, **query):
        """Returns the output of a build that must succeed."""
        lines = self.build(dockerfile, headers, **query)
        output = "".join(line.get("stream", "") for line in lines)
        self.assertIn("Successfully built", output, lines)
        return output

    def output_of(self, image, *command):
        return self.docker("run", "--rm", "--network=none", image, *command).stdout

    def inspect(self, image):
        return self.api("GET", f"/images/{image}/json")

    def assert_nothing_is_left(self):
        wait_until(lambda: not list(self.root.glob("incoming/*")), "the work files are removed")
        wait_until(lambda: not list(self.root.glob("buildah/runc/*")), "the steps are removed")
        wait_until(lambda: not self.lab.endpoint_names("h1", "bridge"), "the endpoint is removed")
        for listing in self.root.glob("buildah/store/*-containers/containers.json"):
            wait_until(lambda: not json.loads(listing.read_text()), "the containers are removed")


class Builds(BuildTest):
    def test_an_image_from_a_local_base_runs(self):
        context = self.context("FROM busybox\nCOPY one /one\nRUN echo ran >/two\n", one="copied\n")
        output = self.shoal("build", "-t", "built:1", context).stdout
        self.assertIn("Successfully tagged built:1", output)
        self.assertEqual(self.output_of("built:1", "cat", "/one", "/two"), "copied\nran\n")
        self.assertEqual(self.inspect("built:1")["RootFS"]["Layers"][:1],
                         self.inspect("busybox")["RootFS"]["Layers"])
        self.assert_nothing_is_left()

    def test_arguments_reach_the_steps_but_no_command_line(self):
        secret, sleep = os.urandom(8).hex(), f"/bin/{SLEEP}"
        declared = {"TOKEN": f"{secret} '\"\\ $HOME ${{A}}\n#é", "npm.key": secret, "IFS": secret,
                    "EMPTY": "", "TMPDIR": "/absent", "BUILDAH_ISOLATION": "absent"}
        given = {**declared, "http_proxy": f"http://me:{secret}@127.0.0.1:0", "UNUSED": secret}
        dockerfile = "".join(["FROM busybox\n", *(f"ARG {name}\n" for name in declared),
                              f"RUN {json.dumps(sleep.split())}\n"])
        build = threading.Thread(target=self.build, args=[dockerfile],
                                 kwargs={"buildargs": json.dumps(given), "networkmode": "none"})
        build.start()
        step = int(wait_until(lambda: run("pgrep", "-xf", sleep, check=False).stdout, "it runs"))
        listed = run("ps", "-eww", "-o", "args").stdout
        variables = Path(f"/proc/{step}/environ").read_text().split("\0")[:-1]
        os.kill(step, signal.SIGKILL)
        build.join()
        self.assertEqual([line for line in listed.splitlines() if secret in line], [])
        found = dict(each.split("=", 1) for each in variables)
        del given["UNUSED"]
        added = found.keys() - {"PATH", "HOME", "HOSTNAME"}
        self.assertEqual({name: found[name] for name in added}, given)

    def test_a_build_leaves_the_cgroup_of_the_daemons_unit(self):
        pid = self.lab.env("h1")["PID"]
        root = Path("/sys/fs/cgroup")
        unified = (root / "cgroup.controllers").exists()
        line = "^0::" if unified else r"^\d+:(memory):"

        def cgroup_of(process):
            found = re.search(line + "/(.*)", Path(f"/proc/{process}/cgroup").read_text(), re.M)
            return root.joinpath(*found.groups())
        before = cgroup_of(pid)
        top = (root if unified else before) / f"shoal-test-{pid}"
        (top / "shoald.service").mkdir(parents=True)
        remove = ["find", top, "-depth", "-type", "d", "-delete"]
        self.addCleanup(wait_until, lambda: run(*remove, check=False).returncode == 0,
                        "the daemon's helpers have left the cgroup")
        self.addCleanup((before / "cgroup.procs").write_text, pid)
        (top / "shoald.service/cgroup.procs").write_text(pid)

        build = threading.Thread(target=self.build, args=[f"FROM busybox\nRUN {SLEEP}\n"])
        build.start()
        step = int(wait_until(lambda: run("pgrep", "-xf", SLEEP, check=False).stdout, "it runs"))
        found = cgroup_of(step)
        os.kill(step, signal.SIGKILL)
        build.join()
        self.assertIn(top / "shoal-builds", found.parents)

    def test_bad_requests_are_refused(self):
        good = tar_of([("Dockerfile", b"FROM busybox\n")])
        for body, query, text in [
                (b"x" * 2000, {}, "not a tar archive"),
                (gzip.compress(good)[:40], {}, "damaged"),
                (header_of("../out", 0), {}, 'contains ".."'),
                (header_of("huge", 1 << 40), {}, "exceeds the limit"),
                (b"", {}, "Cannot locate specified Dockerfile: Dockerfile"),
                (tar_of([("Dockerfile", "/etc/passwd")]), {}, "Cannot locate"),
                (tar_of([("Dockerfile", bytes(2 * MIB))]), {}, "at most 1 MiB"),
                (good, {"t": "Upper"}, "lowercase"), (good, {"labels": "[1]"}, "labels"),
                (good, {"memory": "x"}, "memory"), (good, {"platform": "windows"}, "windows"),
                (good, {"remote": "client-session"}, '"remote" is not supported'),
                (good, {"outputs": '[{"Type":"local"}]'}, '"outputs" is not supported'),
                (good, {"squash": 1}, '"squash" is not supported')]:
            with self.subTest(text):
                response = self.api.request("POST", "/build", body, **query)
                self.assertEqual(response.status, 400, response.body)
                self.assertIn(text, response.json()["message"])
        self.assert_nothing_is_left()

    def test_a_context_that_never_ends_is_refused(self):
        incoming = self.root / "incoming"
        self.lab.on("h1", "mount", "-t", "tmpfs", "-o", "size=200m", "small", incoming)
        self.addCleanup(self.lab.on, "h1", "umount", incoming)
        status = Path(f"/proc/{self.lab.env('h1')['PID']}/status")

        def peak():
            return int(status.read_text().split("VmHWM:")[1].split()[0]) << 10

        def endless(chunk):
            while True:
                yield chunk

        before, member = peak(), header_of("file", MIB) + bytes(MIB)
        for chunk in (member, gzip.compress(member)):
            connection = UnixConnection(self.sockets["h1"])
            self.addCleanup(connection.close)
            with contextlib.suppress(BrokenPipeError, ConnectionResetError):
                connection.request("POST", "/build", endless(chunk))
            self.assertIn("100 MiB (half of the free disk space)",
                          json.load(connection.getresponse())["message"])
        self.assertLess(peak() - before, 64 * MIB)
        self.assertEqual(self.lab.on("h1", "ls", incoming).stdout, "")

    def test_dockerenv_is_in_the_container_but_not_among_its_changes(self):
        self.docker("run", "--name", "marked", "--network=none", "--read-only", "-u", "7",
                    "busybox", "cat", "/.dockerenv")
        self.addCleanup(self.docker, "rm", "marked")
        self.assertEqual(self.docker("diff", "marked").stdout, "")
        self.docker("commit", "marked", "marked:1")
        saved = self.api.request("GET", "/images/marked:1/get").body
        # A null byte ends a name in a layer, but not the command in the configuration.
        self.assertEqual([b"bin/busybox\0" in saved, b".dockerenv\0" in saved], [True, False])

    def test_a_refused_gpu_names_the_runtime(self):
        for client in (self.docker, self.shoal):
            refused = client("create", "--gpus=all", "busybox", check=False)
            self.assertIn("--runtime nvidia", refused.stderr)
        refused = self.shoal("create", "--device=example.com/gpu=all", "busybox", check=False)
        self.assertIn("--runtime nvidia", refused.stderr)

    @slow
    def test_a_trigger_copies_from_an_image(self):
        self.built("FROM scratch\nCOPY Dockerfile /tool", t="localhost/tools")
        self.built("FROM busybox\nONBUILD COPY --from=localhost/tools /tool /", t="triggers")
        self.built("FROM triggers\nRUN test -s /tool", networkmode="none")

    @slow
    def test_newer_syntax_builds_or_names_buildkit(self):
        self.built("FROM busybox\nCOPY --link Dockerfile /f\nRUN test -s /f", networkmode="none")
        for step in ("RUN <<END\necho one\nEND", "COPY <<END /f\none\nEND",
                     "COPY --parents Dockerfile /", "ADD --exclude=a Dockerfile /",
                     "RUN --network=none true", "RUN --security=insecure true",
                     "ENV A=${PATH%/bin}", "ENV A=${PATH:?unset}", "ADD --unpack Dockerfile /"):
            with self.subTest(step):
                last = self.build(f"FROM busybox\n{step}", networkmode="none")[-1]
                self.assertRegex(str(last), "Successfully built|docker buildx create")
        failed = self.build("FROM busybox\nRUN false", networkmode="none")[-1]
        self.assertNotIn("BuildKit", failed["error"])
        self.assert_nothing_is_left()

    def test_a_commit_has_the_files_and_settings(self):
        self.docker("run", "--name", "source", "--network=none", "-e", "TIER=gold", "-l", "a=b",
                    "--expose=80", "busybox", "sh", "-c", "echo kept >/note; rm /bin/vi")
        self.addCleanup(self.docker, "rm", "source")
        image = self.docker("commit", "-c", "WORKDIR /tmp", "-a", "me", "-m", "why", "source",
                            "saved:1").stdout.strip()
        self.assertEqual(self.output_of("saved:1", "sh", "-c",
                                        "test ! -L /bin/vi && echo $(cat /note) $TIER $PWD"),
                         "kept gold /tmp\n")
        found = self.inspect("saved:1")
        self.assertEqual((found["Id"], found["Author"], found["Comment"]), (image, "me", "why"))
        self.assertLessEqual(
            {"Cmd": ["sh", "-c", "echo kept >/note; rm /bin/vi"], "Labels": {"a": "b"},
             "ExposedPorts": {"80/tcp": {}}}.items(), found["Config"].items())
        self.assertIn("not a valid change",
                      self.docker("commit", "-c", "RUN x", "source", check=False).stderr)
        self.assertEqual(self.api.request("POST", "/commit", container="nothing").status, 404)

    @slow
    def test_a_running_container_is_paused_for_its_commit(self):
        start = time.time()
        self.container("live", "--network=none", "-v", "/data", "busybox", "sleep", "600")
        self.docker("exec", "live", "sh", "-c", "echo new >/note; touch /data/file; rm -r /www")
        self.shoal("commit", "-c", "ENV A=1 B=2", "live", "live:1")
        self.shoal("commit", "--pause=false", "live")
        self.assertEqual(self.output_of("live:1", "sh", "-c",
                                        "test ! -e /www && echo $(cat /note; ls /data) $A $B"),
                         "new 1 2\n")
        self.docker("pause", "live")
        self.docker("commit", "live")
        events = self.docker("events", "--since", start, "--until", time.time(), "-f",
                             "container=live", "--format", "{{.Action}}").stdout.split()
        self.assertEqual([each for each in events if each in ("pause", "unpause", "commit")],
                         ["pause", "unpause", "commit", "commit", "pause", "commit"])
        self.assertIn("new", self.built("FROM live:1\nRUN cat /note", networkmode="none"))

    @slow
    def test_stages_arguments_labels_and_the_cache(self):
        dockerfile = ("ARG BASE\nFROM $BASE AS first\nARG WORD=default\n"
                      "RUN echo $WORD $(cat /proc/sys/kernel/random/uuid) >/made\n"
                      "FROM scratch AS second\nCOPY --from=busybox /bin /bin\n"
                      "COPY --from=first /made /made\nHEALTHCHECK CMD true\n"
                      "FROM not-needed\n")
        labels = {"a": 'b,c $X "q"', "z": ""}

        def made(word, **query):
            self.built(dockerfile, t=["app", "app:2"], target="second", labels=json.dumps(labels),
                       buildargs=json.dumps({"BASE": "busybox", "WORD": word}), **query)
            return self.output_of("app:2", "/bin/cat", "/made")

        first, image = made("a,b"), self.inspect("app")
        self.assertTrue(first.startswith("a,b "), first)
        self.assertLessEqual(labels.items(), image["Config"]["Labels"].items())
        self.assertEqual(image["Config"]["Healthcheck"]["Test"], ["CMD-SHELL", "true"])
        self.assertEqual((made("a,b"), self.inspect("app")["Id"]), (first, image["Id"]))
        self.assertNotEqual(made("a,b", nocache=1), first)
        cached = made(None)
        self.assertTrue(cached.startswith("default "), cached)

        size = self.api("GET", "/system/df")["BuildCache"][0]["Size"]
        self.assertIn("Build Cache", self.shoal("system", "df").stdout)
        for query in ({"filters": {"until": ["1h"]}}, {"keep-storage": size}):
            self.assertEqual(self.api("POST", "/build/prune", **query)["SpaceReclaimed"], 0)
        self.assertEqual(self.api("POST", "/build/prune")["SpaceReclaimed"], size)
        self.assertEqual(self.output_of("app", "/bin/cat", "/made"), cached)
        self.assertNotEqual(made(None), cached)
        self.shoal("system", "prune", "-f", "--filter", "label=none")
        self.assertEqual(self.api("GET", "/system/df")["BuildCache"], [])

    @slow
    def test_another_dockerfile_an_ignore_file_and_a_platform(self):
        context = self.context("", other="FROM scratch\nCOPY . /\n", kept="", secret="",
                               **{".dockerignore": "secret\nother\n"})
        self.docker("build", "-f", context / "other", "--platform=linux/arm64", "-t", "files",
                    "--cache-from=busybox", "--cache-from=missing", context)
        self.assertEqual(self.inspect("files")["Architecture"], "arm64")
        output = self.built("FROM busybox\nCOPY --from=files / /f\nRUN echo /f/*")
        self.assertIn("\n/f/Dockerfile /f/kept\n", output)

    def test_a_client_that_exports_its_build_keeps_the_builder_of_buildx(self):
        # buildx starts BuildKit in a container if the route fails. curl's user agent puts each of
        # these words on the client's command line. Compose passes the first.
        for word, status in (("/tmp/compose-build-metadataFile-1.json", "501"), ("--load", "501"),
                             ("--push", "501"), ("--output=out", "501"), ("--load=false", "101")):
            answer = run("curl", "-si", "-XPOST", "-HUpgrade: h2c", "-A", word,
                         "-m", 10 if status == "501" else 3, "--unix-socket", self.sockets["h1"],
                         "http://docker/grpc", check=False).stdout
            self.assertTrue(answer.startswith(f"HTTP/1.1 {status}"), f"{word}: {answer}")

    @slow
    def test_a_failed_step_shows_its_output_and_moves_no_tag(self):
        context = self.context("FROM busybox\nRUN echo $((6 * 7))é; exit 3\n")
        for flags in ((), ("-q",)):
            failed = self.docker("build", *flags, "-t", "failed", context, check=False)
            self.assertNotEqual(failed.returncode, 0)
            self.assertIn("42é", failed.stdout + failed.stderr)
            self.assertIn("exit status 3", failed.stderr)
        self.assertEqual(self.api.request("GET", "/images/failed/json").status, 404)
        self.assert_nothing_is_left()

    @slow
    def test_other_clients_find_the_id(self):
        session = UnixConnection(self.sockets["h1"])
        self.addCleanup(session.close)
        session.request("POST", "/session", headers={"Connection": "Upgrade", "Upgrade": "h2c"})
        self.assertEqual(session.getresponse().status, 101)
        dockerfile = "FROM busybox\nENV A=1\n"
        lines = self.build(dockerfile, t="two", version=2, session="a", rm="False")
        image = self.inspect("two")["Id"]
        self.assertIn({"id": "moby.image.id", "aux": {"ID": image}}, lines)
        self.assertEqual(self.build(dockerfile, q=1), [{"stream": image + "\n"}])
        self.assertIn(self.inspect("busybox")["Id"][7:19], self.built("FROM busybox"))

    @slow
    def test_the_network_and_the_limits_of_steps(self):
        self.docker("network", "create", "private")
        self.container("web", "--network=private", "busybox", "httpd", "-f", "-h", "/www")
        self.built("FROM busybox\nRUN wget -qO- http://web/", networkmode="private")
        step = "FROM busybox\nRUN ip -o -4 address; cat /etc/hosts; ulimit -n; df -k /dev/shm"
        address = self.lab.env("h1")["ADDRESS"]
        self.assertIn(address + "/", self.built(step, nocache=1, networkmode="host"))
        self.assertNotIn(" eth0 ", self.built(step, nocache=1, networkmode="none"))
        output = self.built(step, nocache=1, extrahosts="db:10.1.2.3", shmsize=3 * MIB,
                            ulimits='[{"Name":"nofile","Soft":777,"Hard":888}]')
        self.assertNotIn(address + "/", output)
        self.assertRegex(output, r"(?s) eth0 .*10\.1\.2\.3\s+db\n.*\n777\n.*shm +3072 ")
        hungry = "FROM busybox\nRUN dd if=/dev/zero of=/dev/null bs=200M count=1"
        self.assertIn("error", self.build(hungry, memory=64 * MIB, memswap=64 * MIB)[-1])
        self.built(hungry, cpushares=512, cpuperiod=100000, cpuquota=90000, cpusetcpus=0)
        self.assertIn("nowhere", self.build(step, networkmode="nowhere")[-1]["error"])

    @slow
    def test_a_base_is_pulled_with_the_clients_login(self):
        registry = Registry(self.lab, "h1", self.addCleanup, password=True)
        login = json.dumps({registry.address: {"username": USER, "password": PASSWORD}})
        headers = {"X-Registry-Config": base64.urlsafe_b64encode(login.encode())}

        def push(version):
            layers = [(self.files / "busybox.tar").read_bytes(), tar_of([("version", version)])]
            archive = docker_archive(self.files / "base.tar", "base:1", layers)
            return registry.push(f"docker-archive:{archive}", "base:1")

        dockerfile = f"FROM {push(b'one')}\nRUN cp /version /copy"
        self.assertIn("docker login", self.build(dockerfile)[-1]["error"])
        name = f"{registry.address}/child:1"
        for version, pull in (("one", 0), ("one", 0), ("two", 1)):
            self.built(dockerfile, headers, t=name, pull=pull)
            self.assertEqual(self.output_of(name, "cat", "/copy"), version)
            push(b"two")
        self.built(f"FROM {registry.address}/base@{registry.digest('base:1')}\nENV A=1", headers)
        auth = json.dumps({"username": USER, "password": PASSWORD}).encode()
        pushed = self.api.request("POST", f"/images/{name}/push",
                                  headers={"X-Registry-Auth": base64.urlsafe_b64encode(auth)})
        self.assertIn(b"digest: sha256:", pushed.body)

    def start_endless_build(self):
        context = tar_of([("Dockerfile", f"FROM busybox\nRUN {SLEEP} & {SLEEP}".encode())])
        response = self.enterContext(self.api.open("POST", "/build", context))
        wait_until(is_sleeping, "the step runs")
        return response

    @slow
    def test_a_client_that_leaves_ends_its_build(self):
        response = self.start_endless_build()
        self.assertEqual(self.api("POST", "/build/prune")["SpaceReclaimed"], 0)
        self.built("FROM busybox\nRUN true", nocache=1)
        response.close()
        wait_until(lambda: not is_sleeping(), "the step ends")
        self.assert_nothing_is_left()

    @slow
    def test_a_daemon_that_ends_leaves_nothing(self):
        # A daemon may inherit this from the shell that starts it.
        self.enterContext(mock.patch.dict(self.lab.environment, DOCKER_CONFIG="/nowhere"))
        for how in ("kill", "stop"):
            self.start_endless_build()
            self.lab(how, "h1")
            wait_until(lambda: not is_sleeping(), "the step ends")
            self.lab("start", "h1")
            self.assert_nothing_is_left()
        self.built("FROM busybox\nRUN true", nocache=1)

    @slow
    def test_the_error_names_a_missing_buildah(self):
        program = shutil.which("buildah")
        layer = self.files / "layer"
        layer.mkdir()
        os.mknod(layer / "buildah", 0o20000)  # In an overlay, this device hides the file.
        directory = Path(program).resolve().parent
        self.lab.on("h1", "mount", "-t", "overlay", "-o", f"lowerdir={layer}:{directory}", "hide",
                    directory)
        self.addCleanup(self.lab.on, "h1", "umount", "--lazy", directory)
        response = self.api.request("POST", "/build", b"")
        self.assertEqual(response.status, 501)
        self.assertIn("`apt-get install buildah`", response.json()["message"])


@unittest.skipUnless(NEW_CLIENTS, "tests/run clients runs this")
class NewClients(BuildTest):
    DOCKERFILE = 'FROM busybox\nCOPY word /word\nCMD ["cat", "/word"]\n'

    def install_plugins(self, *names):
        directory = self.files / "docker-config/cli-plugins"
        directory.mkdir(parents=True)
        self.addCleanup(shutil.rmtree, directory)
        for name in names:
            (directory / name).symlink_to(Path(NEW_CLIENTS) / name)

    def assert_up_rebuilds(self, client):
        service = {"build": ".", "network_mode": "none"}
        project = self.context(self.DOCKERFILE,
                               **{"compose.yml": json.dumps({"services": {"app": service}})})
        compose = ("compose", "-p", "shop", "-f", project / "compose.yml")
        for word in ("first", "second"):
            (project / "word").write_text(word + "\n")
            self.assertRegex(client(*compose, "up", "--build").stdout, rf"app-1 +\| {word}\n")
        client(*compose, "down")

    @slow
    def test_compose_picks_up_a_changed_file(self):
        self.install_plugins("docker-compose")
        self.assert_up_rebuilds(self.docker)

    @slow
    def test_shoal_compose_does_so_beside_buildx(self):
        self.install_plugins("docker-compose", "docker-buildx")
        self.assert_up_rebuilds(self.shoal)

    @slow
    def test_buildx_fails_with_a_remedy_that_works(self):
        self.install_plugins("docker-buildx")
        context = self.context(self.DOCKERFILE, word="new\n")
        failed = self.docker("build", "-t", "app", context, check=False)
        self.assertNotEqual(failed.returncode, 0)
        self.assertIn("set DOCKER_BUILDKIT=0", failed.stderr)
        run(DOCKER, "build", "-t", "app", context,
            env={**self.environment(), "DOCKER_BUILDKIT": "0"})
        self.shoal("build", "-t", "other", context)
        self.assertEqual([self.output_of("app"), self.output_of("other")], ["new\n"] * 2)


if __name__ == "__main__":
    main()
