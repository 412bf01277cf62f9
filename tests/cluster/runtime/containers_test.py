"""Containers on two hosts that share a containerd: run, found by name, published, restarted, kept
while their daemon is away; images by every way there is; what is refused, and how it ends."""
import json
import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import search_path  # noqa: F401
from containers import ContainerdTest, Registry, missing, root_file_system, saved_image
from lab import SKIPPED, main, run, wait_until

SERVER = ("httpd", "-f", "-v", "-h", "/www")


class Containers(ContainerdTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.root = cls.files / "root.tar"
        root_file_system(cls.root)
        for host in cls.hosts:
            cls.lab.shoal(host, "import", "-c", 'CMD ["sh"]', cls.root, "box")

    def box(self, *arguments, host="h1", check=True):
        """Runs a container that this test takes away again."""
        done = self.lab.shoal(host, "run", *arguments, check=check)
        if "-d" in arguments and done.returncode == 0:
            self.addCleanup(self.lab.shoal, host, "rm", "-f", done.stdout.strip())
        return done

    def status(self, name, host="h1"):
        return json.loads(self.lab.shoal(host, "inspect", name).stdout)[0]

    def fetch(self, name):
        """The page, as "client" on the other host gets it. (Debian's static wget crashes.)"""
        ask = f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc {name} 80"
        answer = self.lab.shoal("h2", "exec", "client", "sh", "-c", ask)
        return answer.stdout.splitlines()[-1]

    def test_the_story_of_a_server_found_by_name(self):
        self.network("shop")
        self.box("-d", "--name", "web", "--network", "shop", "box", *SERVER)
        self.box("-d", "--name", "client", "--network", "shop", "box", "sleep", "1000", host="h2")
        self.assertEqual(self.fetch("web"), "the page")
        web = self.status("web")
        before = web["State"]

        self.lab("kill", "--daemon-only", "h1")
        address = web["NetworkSettings"]["Networks"]["shop"]["IPAddress"]
        self.assertEqual(self.fetch(address), "the page", "while its daemon is away")
        self.lab("start", "h1")
        after = self.status("web")["State"]
        self.assertEqual((after["Running"], after["Pid"], after["StartedAt"]),
                         (True, before["Pid"], before["StartedAt"]))
        self.assertIn("web", self.lab.shoal("h1", "ps", "--format", "{{.Names}}").stdout)
        others = self.lab.shoal("h2", "ps", "--format", "{{.Names}}").stdout
        self.assertEqual(others, "client\n", "each host has its own")
        wait_until(lambda: self.fetch("web") == "the page", "its name is back")

        user = self.lab.shoal("h1", "exec", "-u", "web", "web", "id", "-u").stdout
        self.assertEqual(user, "33\n")
        self.assertIn("127.0.0.11", self.lab.shoal("h1", "exec", "web", "cat",
                                                   "/etc/resolv.conf").stdout)
        log = self.lab.shoal("h1", "logs", "web")
        self.assertGreaterEqual(log.stderr.count("response:200"), 3)
        self.lab.shoal("h1", "stop", "-t", "0", "web")
        state = self.status("web")["State"]
        self.assertEqual((state["Status"], state["ExitCode"]), ("exited", 137))
        self.assertEqual(self.lab.endpoint_names("h1", "shop"), ["client"])
        self.lab.shoal("h1", "start", "web")
        wait_until(lambda: self.fetch("web") == "the page", "it serves after a new start")
        self.lab.shoal("h1", "rm", "-f", "web")

    def test_output_input_and_exit_codes_are_the_programs(self):
        done = self.box("--rm", "box", "sh", "-c", "echo out; echo err >&2; exit 7", check=False)
        self.assertEqual((done.returncode, done.stdout, done.stderr), (7, "out\n", "err\n"))
        done = run(*self.lab.command("h1", "shoal", "run", "--rm", "-i", "box", "wc", "-c"),
                   env=self.lab.environment, stdin=None, input="12345")
        self.assertEqual(done.stdout.strip(), "5")
        self.assertEqual(self.box("--rm", "box", "nope", check=False).returncode, 127)
        self.assertEqual(self.box("--rm", "box", "/etc/passwd", check=False).returncode, 126)
        self.assertEqual(self.box("--rm", "--pull=never", "none", check=False).returncode, 125)
        # Only runc's errors decide the code, even if another error quotes the same words.
        done = self.box("--rm", "--user", "executable file not found", "box", "true", check=False)
        self.assertEqual(done.returncode, 125, done.stderr)
        self.assertEqual(self.lab.shoal("h1", "ps", "-aq").stdout, "")

    def test_a_published_port_and_the_refusal_of_the_next(self):
        self.box("-d", "--name", "open", "-p", "8080:80", "box", *SERVER)
        address = self.lab.env("h1")["ADDRESS"]
        self.assertEqual(self.lab.on("h2", "curl", "-s", f"{address}:8080").stdout, "the page\n")
        refused = self.box("-d", "--name", "late", "-p", "8080:80", "box", *SERVER, check=False)
        self.addCleanup(self.lab.shoal, "h1", "rm", "late")
        self.assertEqual(refused.returncode, 125)
        self.assertIn("8080", refused.stderr)
        again = self.box("-d", "--name", "open", "box", check=False)
        self.assertIn('name "open" is already in use', again.stderr)

    def test_who_ends_starts_again_as_its_policy_says(self):
        self.box("-d", "--name", "crash", "--restart", "on-failure:2", "box", "sh", "-c",
                 "echo run; exit 3")
        wait_until(lambda: self.status("crash")["State"]["Status"] == "exited", "it gives up")
        self.assertEqual(self.status("crash")["RestartCount"], 2)
        self.assertEqual(self.lab.shoal("h1", "logs", "crash").stdout, "run\n" * 3)
        self.box("-d", "--name", "ever", "--restart", "always", "box", "sleep", "1000")
        pid = self.status("ever")["State"]["Pid"]
        # It ends while nobody looks.
        self.lab("kill", "h1")
        os.kill(pid, 9)
        self.lab("start", "h1")
        wait_until(lambda: self.status("ever")["State"]["Running"], "it is started again")
        self.lab.shoal("h1", "stop", "-t", "0", "ever")
        self.lab("restart", "h1")
        self.assertEqual(self.status("ever")["State"]["Status"], "exited", "as it was left")

    def test_kill_with_the_stop_signal_cancels_the_restart_policy(self):
        self.box("-d", "--name", "quits", "--network", "none", "--restart", "always",
                 "--stop-signal", "QUIT", "box", "sh", "-c",
                 'trap "exit 3" TERM QUIT; echo ready; sleep 1000 & wait')
        self.addCleanup(self.lab.shoal, "h1", "rm", "-f", "quits")
        for runs, name in enumerate(("TERM", "QUIT"), 1):
            wait_until(lambda: self.lab.shoal("h1", "logs", "quits").stdout == "ready\n" * runs and
                       self.status("quits")["State"]["Status"] == "running", "it handles signals")
            self.lab.shoal("h1", "kill", "-s", name, "quits")
        wait_until(lambda: self.status("quits")["State"]["Status"] == "exited", "it stays stopped")
        self.assertEqual(self.status("quits")["RestartCount"], 1)

    def test_limits_mounts_and_health(self):
        data = self.files / "data"
        data.mkdir()
        (data / "file").write_text("from the host\n")
        # The hosts of the lab see the machine's files.
        self.box("-d", "--name", "well", "-m", "32m", "--cpus", "0.5", "-v", f"{data}:/data:ro",
                 "--tmpfs", "/scratch:size=1m", "--read-only",
                 "--health-cmd", "test -e /scratch/ok", "--health-interval", "200ms",
                 "--health-retries", "2", "box", "sleep", "1000")
        inside = lambda *command: self.lab.shoal("h1", "exec", "well", *command, check=False)
        self.assertEqual(inside("cat", "/data/file").stdout, "from the host\n")
        self.assertNotEqual(inside("touch", "/data/file2").returncode, 0)
        self.assertNotEqual(inside("touch", "/file").returncode, 0)
        limit = inside("cat", "/sys/fs/cgroup/memory.max",
                       "/sys/fs/cgroup/memory/memory.limit_in_bytes")
        self.assertEqual(int(limit.stdout), 32 << 20)
        health = lambda: self.status("well")["State"]["Health"]["Status"]
        wait_until(lambda: health() == "unhealthy", "it is found unhealthy")
        self.assertEqual(inside("touch", "/scratch/ok").returncode, 0)
        wait_until(lambda: health() == "healthy", "it is found healthy")

    def test_health_is_not_judged_while_containerd_is_away(self):
        self.box("-d", "--name", "well", "--health-cmd", "test ! -e /tmp/ill",
                 "--health-interval", "50ms", "--health-retries", "2", "box", "sleep", "1000")
        health = lambda: self.status("well")["State"]["Health"]["Status"]
        wait_until(lambda: health() == "healthy", "it is found healthy")
        self.containerd.end()
        try:
            self.assertEqual({health() for _ in range(40)}, {"healthy"})
        finally:
            self.containerd.start()
        wait_until(lambda: self.lab.shoal("h1", "exec", "well", "touch", "/tmp/ill"), "it is back")
        wait_until(lambda: health() == "unhealthy", "it is checked again")

    def test_a_start_that_its_daemon_did_not_write_down_is_not_healthy_yet(self):
        made = self.lab.shoal("h1", "create", "--name", "slow", "--network", "none", "--health-cmd",
                              "false", "--health-start-period", "1h", "box", "sleep", "1000")
        self.addCleanup(self.lab.shoal, "h1", "rm", "-f", "slow")
        ctr = ("ctr", "--address", self.containerd.socket)
        self.lab("kill", "h1")
        for space in run(*ctr, "namespaces", "ls", "-q").stdout.split():  # one is h1's
            run(*ctr, "-n", space, "task", "start", "-d", "--null-io", made.stdout.strip(),
                check=False)
        self.lab("start", "h1")
        state = self.status("slow")["State"]
        self.assertEqual((state["Status"], state["Health"]["Status"]), ("running", "starting"))

    def test_what_an_image_says_of_health_signals_and_labels(self):
        archive = self.files / "says.tar"
        saved_image(archive, self.root, "says:1", StopSignal="SIGRTMIN+3",
                    Healthcheck={"Test": ["CMD", "false"], "Interval": 10**8},
                    Labels={"own": "yes", "com.docker.swarm.task.id": "a" * 25})
        self.lab.shoal("h1", "load", "-i", archive)
        self.box("-d", "--name", "says", "says:1", "sh", "-c", "trap 'exit 5' 37; sleep 999 & wait")
        self.assertEqual(self.status("says")["Config"]["Labels"], {"own": "yes"})
        wait_until(lambda: self.status("says")["State"]["Health"]["Status"] == "unhealthy",
                   "the image's check fails")
        self.lab.shoal("h1", "stop", "says")
        self.assertEqual(self.status("says")["State"]["ExitCode"], 5)

    def test_what_programs_may_as_in_docker(self):
        self.box("--rm", "-u", "web", "box", "httpd", "-p", "80")
        self.assertEqual(self.box("--rm", "-u", "7:8", "box", "grep", "Groups", "/proc/self/status")
                         .stdout.split(), ["Groups:", "8"])
        self.box("--rm", "box", "test", "!", "-e", "/dev/net/tun")
        self.box("--rm", "--privileged", "box", "test", "-c", "/dev/net/tun")
        self.box("--rm", "-v", f"{self.files}:/data/inner", "--tmpfs", "/data", "box",
                 "test", "-e", "/data/inner/root.tar")

    def test_who_shares_a_namespace_shares_its_names(self):
        self.network("shop")
        self.box("-d", "--name", "main", "--network", "shop", "box", "sleep", "1000")
        beside = ("--rm", "--network", "container:main")
        self.assertIn("127.0.0.11", self.box(*beside, "--expose", "80", "box", "cat",
                                             "/etc/resolv.conf").stdout)
        for flag in ("--dns=192.0.2.1", "--dns-search=example", "--dns-option=ndots:2",
                     "--hostname=x", "--add-host=db:192.0.2.1", "--publish=80", "-P"):
            self.assertIn("conflicting options", self.box(*beside, flag, "box", check=False).stderr)
        refused = self.box(*beside, "--mac-address", "02:00:00:00:00:01", "box", check=False)
        self.assertIn("--mac-address", refused.stderr)
        self.lab.shoal("h1", "kill", "main")
        self.assertEqual(self.lab.shoal("h1", "wait", "main").stdout, "137\n")

    def test_a_container_follows_the_owner_of_its_network(self):
        def shoal(*words):
            return self.lab.shoal("h1", *words).stdout

        def follows(cause):
            look = ("readlink", "/proc/self/ns/net")
            wait_until(lambda: "net:" in (seen := self.lab.shoal(
                "h1", "exec", "app", *look, check=False).stdout)
                and seen == shoal("exec", "vpn", *look), f"app follows {cause}")
            return self.status("app")["State"]["Pid"]

        idle = ("--stop-signal", "KILL", "box", "sleep", "1000")
        self.box("-d", "--name", "vpn", "--restart", "always", *idle)
        self.box("-d", "--name", "app", "--rm", "--network", "container:vpn", *idle)
        shoal("restart", "vpn")
        follows("a restart")
        shoal("pause", "app")
        shoal("restart", "vpn")
        shoal("unpause", "app")
        pid = follows("a restart during its pause")
        self.lab("restart", "h1")
        self.assertEqual(follows("without a restart"), pid)
        old = self.status("vpn")["State"]["Pid"]
        self.lab("kill", "--daemon-only", "h1")
        os.kill(old, signal.SIGKILL)
        self.lab("start", "h1")
        wait_until(lambda: self.status("vpn")["State"]["Pid"] not in (0, old), "vpn runs again")
        follows("a crash while no daemon ran")

    def test_the_next_daemon_finishes_a_restart(self):
        script = ("trap 'echo stopping' TERM; rm -f /end; echo ready; "
                  "until [ -e /end ]; do sleep 0.1; done")
        self.box("-d", "--name", "db", "box", "sh", "-c", script)

        def log():
            return self.lab.shoal("h1", "logs", "db").stdout.split()

        wait_until(log, "db is ready")
        with ThreadPoolExecutor() as pool:
            pool.submit(self.lab.shoal, "h1", "restart", "-t", "300", "db", check=False)
            wait_until(lambda: "stopping" in log(), "db has the signal")
            self.lab("restart", "h1")
        self.lab.shoal("h1", "exec", "db", "touch", "/end", check=False)
        wait_until(lambda: log().count("ready") == 2, "db runs again")

    def test_interfaces_keep_their_names(self):
        def shoal(*words):
            return self.lab.shoal("h1", *words).stdout

        def layout():
            lines = shoal("exec", "app", "ip", "-o", "-4", "address").splitlines()
            return {words[1]: words[3] for words in map(str.split, lines) if "eth" in words[1]}

        self.network("shop")
        self.box("-d", "--name", "app", "--stop-signal", "KILL", "box", "sleep", "1000")
        shoal("network", "connect", "shop", "app")
        shoal("network", "disconnect", "bridge", "app")
        before = layout()
        self.assertEqual(list(before), ["eth1"])
        shoal("restart", "app")
        self.assertEqual(layout(), before)
        shoal("stop", "app")
        shoal("network", "connect", "bridge", "app")
        shoal("start", "app")
        after = layout()
        self.assertEqual((sorted(after), after["eth1"]), (["eth0", "eth1"], before["eth1"]))

    def test_connect_and_disconnect_outlast_restarts(self):
        self.network("shop")
        shoal = lambda *words: self.lab.shoal("h1", *words).stdout
        shoal("network", "create", "-d", "bridge", "--ipv6", "dual")
        self.addCleanup(shoal, "network", "rm", "dual")
        self.box("-d", "--name", "app", "--add-host", "db:192.0.2.9", "-p", "8080:80",
                 "box", *SERVER)

        def is_on(*networks):
            self.assertEqual(tuple(self.status("app")["NetworkSettings"]["Networks"]), networks)
            for network in ("bridge", "dual", "shop"):
                self.assertEqual("app" in self.lab.endpoint_names("h1", network),
                                 network in networks, network)
            self.assertIn("192.0.2.9\tdb", shoal("exec", "app", "cat", "/etc/hosts"))

        shoal("network", "connect", "dual", "app")
        self.assertIn("default", shoal("exec", "app", "ip", "-6", "route"), "which bridge has not")
        shoal("network", "connect", "shop", "app")
        shoal("network", "disconnect", "dual", "app")
        is_on("bridge", "shop")
        shoal("network", "disconnect", "bridge", "app")
        is_on("shop")
        self.lab("restart", "h1")
        shoal("stop", "-t", "0", "app")
        shoal("network", "disconnect", "shop", "app")
        shoal("start", "app")
        is_on("none")
        shoal("network", "connect", "dual", "app")
        shoal("restart", "-t", "0", "app")
        is_on("dual")
        wait_until(lambda: self.lab.on("h1", "curl", "-sf", "127.0.0.1:8080"), "its port answers")

    def test_names_are_as_asked_for_on_host_and_none(self):
        for network in ("host", "none"):
            lines = self.box("--rm", "--network", network, "--dns", "192.0.2.1", "--dns-search",
                             "corp.example", "--dns-option", "ndots:2", "--add-host",
                             "db:192.0.2.9", "--add-host", "here:host-gateway", "box", "cat",
                             "/etc/resolv.conf", "/etc/hosts").stdout.splitlines()
            self.assertEqual(
                [line for line in lines if line.startswith(("nameserver", "search", "options"))],
                ["nameserver 192.0.2.1", "search corp.example", "options ndots:2"])
            self.assertIn("192.0.2.9\tdb", lines)
            self.assertEqual("127.0.0.1\there" in lines, network == "host")

    def test_a_privileged_one_has_the_devices_of_each_start(self):
        device = f"/dev/shoal-test-{os.getpid()}"
        self.box("-d", "--name", "mighty", "--privileged", "box", "sleep", "1000")
        self.lab.on("h1", "mknod", device, "c", "1", "3")
        self.addCleanup(self.lab.on, "h1", "rm", device)
        self.lab.shoal("h1", "restart", "-t", "0", "mighty")
        self.lab.shoal("h1", "exec", "mighty", "test", "-c", device)

    def test_ports_and_the_host_wait_for_a_network_that_can_have_them(self):
        shoal = lambda *words: self.lab.shoal("h1", *words).stdout
        refusal = lambda *words: self.lab.shoal("h1", *words, check=False).stderr
        inner = shoal("network", "create", "-d", "bridge", "--internal", "inner").strip()
        self.addCleanup(shoal, "network", "rm", "inner")
        self.box("-d", "--name", "app", "--add-host", "here:host-gateway", "-p", "8080:80",
                 "box", *SERVER)
        shoal("network", "connect", "inner", "app")
        shoal("network", "disconnect", "bridge", "app")
        shoal("restart", "-t", "0", "app")
        self.assertIn("\there", shoal("exec", "app", "cat", "/etc/hosts"))
        shoal("stop", "-t", "0", "app")
        self.assertIn("nowhere", refusal("network", "connect", "nowhere", "app"))
        self.assertIn("already", refusal("network", "connect", inner, "app"))
        shoal("network", "connect", "bridge", "app")
        shoal("start", "app")
        wait_until(lambda: self.lab.on("h1", "curl", "-sf", "127.0.0.1:8080"), "its port answers")

    def test_ports_and_the_host_follow_the_networks_of_a_running_container(self):
        def shoal(*words):
            return self.lab.shoal("h1", *words).stdout
        for network, driver in (("able", "bridge"), ("east", "overlay"), ("west", "overlay")):
            shoal("network", "create", "-d", driver, "--attachable", network)
            self.addCleanup(shoal, "network", "rm", network)
        self.box("-d", "--name", "app", "--add-host", "here:host-gateway", "-p", "80",
                 "box", *SERVER)
        port = shoal("port", "app").split(":")[-1].strip()
        page = ("curl", "-sf", "--max-time", "5", f"127.0.0.1:{port}")
        wait_until(lambda: self.lab.on("h1", *page), "its port answers")
        for verb, network, interface in (
                ("connect", "able", "eth1"), ("connect", "east", "eth1"),
                ("connect", "west", "eth1"), ("disconnect", "able", "eth0"),
                ("disconnect", "bridge", "gw0"), ("disconnect", "east", "gw0")):
            shoal("network", verb, network, "app")
            self.lab.on("h1", *page)
            self.assertIn(f"0.0.0.0:{port}", shoal("port", "app"))
            self.assertRegex(shoal("exec", "app", "sh", "-c", "ping -c1 here && ip route"),
                             rf"default via \S+ dev {interface}")

    def test_a_second_network_does_not_widen_the_binding_of_the_first(self):
        for network, address in (("private", "127.0.0.1"), ("open", "0.0.0.0")):
            self.lab.shoal("h1", "network", "create", "-d", "bridge", "-o",
                           f"com.docker.network.bridge.host_binding_ipv4={address}", network)
            self.addCleanup(self.lab.shoal, "h1", "network", "rm", network)
        self.box("-d", "--name", "app", "--network", "private", "-p", "8080:80", "box", *SERVER)
        self.lab.shoal("h1", "network", "connect", "open", "app")
        self.assertEqual(self.lab.shoal("h1", "port", "app").stdout, "80/tcp -> 127.0.0.1:8080\n")

    def test_a_service_that_is_updated_gets_a_tag_that_was_pushed_again(self):
        registry = Registry(self, "h1")

        def push(release):
            saved_image(self.files / "app.tar", self.root, "app:1", Env=[f"RELEASE={release}"])
            return registry.push(f"docker-archive:{self.files}/app.tar", "app:latest")

        def release():
            task = self.lab.shoal("h1", "ps", "-q").stdout.strip()
            return self.lab.shoal("h1", "exec", task, "sh", "-c", "echo $RELEASE").stdout.strip()

        self.addCleanup(wait_until, lambda: not self.lab.shoal("h1", "ps", "-aq").stdout, "all go")
        self.lab.shoal("h1", "service", "create", "--name", "app", "--update-monitor", "1s",
                       "--init", "--constraint", "node.hostname==h1", push("one"), "sleep", "1000")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "app")
        push("two")
        self.assertEqual(release(), "one")
        self.lab.shoal("h1", "service", "update", "--force", "app")
        self.assertEqual(release(), "two")

    def test_images_by_archive_and_registry(self):
        archive = self.files / "saved.tar"
        layout = self.files / "layout.tar"
        saved_image(archive, self.root, "saved:2")
        self.assertIn("saved:2", self.lab.shoal("h1", "load", "-i", archive).stdout)
        subprocess.run(["skopeo", "--insecure-policy", "copy", "-q", f"docker-archive:{archive}",
                        f"oci-archive:{layout}"], check=True)
        nameless = self.lab.shoal("h1", "load", "-i", layout).stdout.split()[-1]
        self.assertEqual(self.box("--rm", "saved:2", "echo", "hello").stdout, "hello\n")
        name = Registry(self, "h1").push(f"docker-archive:{archive}", "team/app:3")
        self.lab.shoal("h1", "pull", name)
        self.assertEqual(self.box("--rm", name, "echo", "pulled").stdout, "pulled\n")
        self.box("-d", "--name", "user", name, "sleep", "1000")
        refused = self.lab.shoal("h1", "rmi", name, check=False)
        self.assertIn("using its referenced image", refused.stderr)
        for image in (nameless, "saved:2"):
            self.lab.shoal("h1", "rmi", "-f", image)
        self.assertNotIn("saved", self.lab.shoal("h1", "images").stdout)


if __name__ == "__main__":
    if missing():
        print("SKIPPED: not installed: " + ", ".join(missing()), file=sys.stderr)
        sys.exit(SKIPPED)
    main()
