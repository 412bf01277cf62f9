#!/usr/bin/env python3
"""Light machines: the ways in and out, faults, growth, and a reboot of the outer machine."""
import os
import re
import select
import signal
import socket
import stat
import subprocess
import types
from contextlib import suppress
from pathlib import Path

from outer import BIN, COMMAND_SECONDS, DOCKER, OuterTest, main, marked_processes, run
from registry import Registry, docker_archive, tar_of

NOBODY = 65534
OUTSIDE = "198.51.100.1"  # an address of the outer machine, in the test's own namespace
SERVE = "echo kept >/data/page; exec httpd -f -h /data"


class Light(OuterTest):
    def sh(self, host, script):
        return self.vm.paste(host, script)

    def step_up(self):
        self.leave_the_network()
        self.vm.environment["SUDO_UID"] = str(NOBODY)
        self.vm("up", 1, "--cpus", 2, "--memory", "768M", "--disk", "1G")
        self.assertEqual(self.sh("h1", "nproc; cat /sys/block/vda/size"), f"2\n{1 << 21}\n")
        kilobytes = int(self.sh("h1", "grep MemTotal /proc/meminfo").split()[1])
        self.assertIn(kilobytes >> 10, range(640, 768))

    def step_a_larger_number_adds_a_machine(self):
        self.assertIn("only to new machines", self.refused("up", 1, "--cpus", 3))
        self.assertIn("one is expected", self.refused("up", 2, "--kernel", f"h2={self.files}"))
        self.vm("up", 2, "--cpus", 1)
        self.assertEqual(self.sh("h2", "nproc; cat /sys/block/vda/size"), f"1\n{1 << 21}\n")
        self.assertEqual(len(self.vm.json("h1", "node", "ls", "--json")), 2)
        self.assertIn("takes no arguments", self.refused("down", "h2", code=2))

    def step_no_secrets(self):
        seen = self.sh("h1", "find /etc -type f").splitlines()
        private = [path for path in map(Path, seen)
                   if path.exists() and not path.stat().st_mode & stat.S_IROTH]
        self.assertIn("/etc/passwd", seen)
        self.assertEqual(private, [])
        # root in a machine can mount everything that is served to it.
        server = (self.directory / "h1/share.pid").read_text()
        served = os.listdir(f"/proc/{server}/root/etc")
        self.assertIn("passwd", served)
        self.assertEqual({"apt", "shadow", "ssh", "environment"} & set(served), set())
        self.assertNotEqual(*(self.sh(host, "cat /etc/machine-id") for host in ("h1", "h2")))

    def step_shell(self):
        ours, its = os.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, its)

        def resize(rows):
            run("stty", "rows", rows, "columns", 90, stdin=its)

        def expect(typed, pattern):
            os.write(ours, typed)
            shown = b""
            while not re.search(pattern, shown):
                self.assertTrue(select.select([ours], [], [], COMMAND_SECONDS)[0], shown)
                shown += os.read(ours, 4096)

        resize(31)
        before = run("stty", "-g", stdin=its).stdout
        shell = self.enterContext(subprocess.Popen(
            ["setsid", "--ctty", self.vm.PROGRAM, "shell", "h1"], env=self.vm.environment,
            stdin=its, stdout=its, stderr=its))
        self.addCleanup(shell.kill)
        expect(b"", rb"root@h1:~# ")
        expect(b"stty size\n", rb"31 90")
        resize(42)
        expect(b"until stty size | grep '42 9.'; do sleep 1; done\n", rb"42 90")
        expect(b"sh -c 'echo $((6 * 7))nd; exec sleep 1000'\n", rb"42nd")
        expect(b"\x03", rb"root@h1:~# ")
        os.write(ours, b"exit 7\n")
        self.assertEqual(shell.wait(COMMAND_SECONDS), 7)
        self.assertEqual(run("stty", "-g", stdin=its).stdout, before)

    def step_cp(self):
        name = "-a $(b) 'c' \\n*"
        tree, data = self.files / name, os.urandom(3 << 20)
        tree.mkdir()
        (tree / "data").write_bytes(data)
        (tree / "data").chmod(0o4750)
        (tree / "link").symlink_to("/nowhere")
        self.vm("cp", tree, "h1:")
        self.vm("cp", f"h1:{name}", "h2:/var/lib/tree")
        self.vm("cp", "h2:/var/lib/tree", self.files / "back")
        self.assertEqual((self.files / "back/data").read_bytes(), data)
        self.assertEqual(stat.S_IMODE((self.files / "back/data").stat().st_mode), 0o750)
        self.assertEqual(os.readlink(self.files / "back/link"), "/nowhere")
        self.assertIn("No such file", self.refused("cp", "h1:/absent", tree / "data"))
        self.assertEqual((tree / "data").read_bytes(), data)
        self.assertIn("Read-only", self.refused("cp", tree, "h1:/usr"))

    def archive(self, name):
        layer = tar_of([("name", name.encode())])
        return docker_archive(self.files / f"{name}.tar", f"{name}:latest", [layer])

    def step_load(self):
        self.assertEqual(sorted(self.vm("load", self.archive("loaded")).stdout.splitlines()),
                         [f"{host}: Loaded image: loaded:latest" for host in ("h1", "h2")])
        self.assertIn("loaded", self.vm.shoal("h2", "images").stdout)
        self.assertRegex(self.refused("load", __file__, "h2"), "h2: .*not a tar archive")

    def step_sockets(self):
        shown = self.vm.env("h1")
        for key in ("OUTER_SOCKET", "OUTER_DOCKER_SOCKET"):
            def connects(user):
                return not run("socat", "-u", os.devnull, f"UNIX-CONNECT:{shown[key]}", user=user,
                               check=False).returncode
            self.assertEqual((connects(NOBODY), connects(NOBODY - 1)), (True, False))
        nodes = run(BIN / "shoal", "--socket", shown["OUTER_SOCKET"], "node", "ls").stdout
        self.assertIn("h2", nodes)
        with open(__file__, encoding="utf-8") as text:  # The end of the input must arrive too.
            echoed = run(DOCKER, "-H", f"unix://{shown['OUTER_DOCKER_SOCKET']}", "run", "-i",
                         "--rm", "busybox", "cat", stdin=text, timeout=COMMAND_SECONDS).stdout
        self.assertEqual(echoed, Path(__file__).read_text(encoding="utf-8"))

    def step_forward(self):
        self.vm.shoal("h2", "run", "-d", "--name", "web", "--restart", "always", "-v", "data:/data",
                      "--stop-timeout", 1, "-p", "192.168.90.12:8080:80", "busybox", "sh", "-c",
                      SERVE)
        with socket.create_server(("127.0.0.1", 8080)):
            remedy = self.refused("forward", "h2", 8080).rpartition("deploy/vm")[2].split()
        self.address = self.vm(*remedy).stdout.split()[0]
        self.wait_for_page(f"{self.address}/page", "kept\n")

        self.vm("forward", "h1", 9000)
        remedy = self.refused("forward", "h2", 9000).rpartition("deploy/vm")[2].split()
        self.vm(*remedy)
        self.assertEqual(self.vm("forward").stdout, f"{self.address} -> h2:8080\n")
        self.assertEqual(self.listening(), [self.address])

    def listening(self):
        return [row.split()[3] for row in run("ss", "-Hltn").stdout.splitlines()]

    def step_way_out(self):
        run("ip", "address", "add", OUTSIDE, "dev", "lo")
        outer = types.SimpleNamespace(
            on=lambda _, *command, **options: run(*command, **options),
            start=lambda _, *command: subprocess.Popen(command))
        registry = Registry(outer, None, self.addCleanup, ip=OUTSIDE, tls=True)
        image = registry.push(f"docker-archive:{self.archive('pulled')}", "pulled")
        self.sh("h2", f"mkdir -p /etc/docker/certs.d/{registry.address}")
        self.vm("cp", registry.certificate, f"h2:/etc/docker/certs.d/{registry.address}")
        self.assertRegex(self.vm.shoal("h2", "pull", image, check=False).stderr,
                         "(?i)unreachable|connect")
        self.vm("up", "--internet")
        self.vm.shoal("h2", "pull", image)
        self.assertIn(image, self.vm.shoal("h2", "images").stdout)
        self.assertEqual(sorted(self.listening()), sorted([self.address, registry.address]))
        # Without its guard, the router passes its own address on to the outer loopback.
        port = self.address.partition(":")[2]
        self.assertEqual(self.vm.on("h1", "curl", "-s", "--max-time", 10,
                                    f"192.168.90.2:{port}/page", check=False).stdout, "")
        self.registry = registry

    def ping(self, *options):
        """The times of the replies from h2, in milliseconds."""
        printed = self.vm.on("h1", "busybox", "ping", "-c", 2, "-W", 5, *options, "192.168.90.12",
                             check=False).stdout
        return [float(time) for time in re.findall(r"time=(\S+)", printed)]

    def step_impair(self):
        self.vm("impair", "h2", "--delay", "200ms")
        self.assertGreaterEqual(min(self.wait(self.ping, "h2 replies")), 400)
        self.vm("impair", "h2", "--rate", "100kbit")
        self.assertGreaterEqual(min(self.wait(lambda: self.ping("-s", 1250), "h2 replies")), 200)
        self.vm("impair", "h2", "--loss", "100%")
        self.assertEqual(self.ping(), [])
        self.vm("heal")
        self.wait(self.ping, "h2 replies")
        self.assertNotRegex(self.sh("h2", "tc qdisc; tc filter show dev eth0 ingress"),
                            "netem|mirred")

    def step_a_reboot_of_the_outer_machine(self):
        self.sh("h2", "echo unsynced >/var/lib/note")
        self.vm("shutdown")
        self.wait(lambda: not marked_processes(self.directory), "no process is left")
        for command in (("shell", "h1"), ("forward", "h1", 1), ("impair", "h1", "--loss", "1%")):
            self.assertIn("h1 is powered off", self.refused(*command))
        run("ip", "netns", "del", Path(self.vm.env("h1")["FABRIC"]).name)
        self.vm("up")
        self.wait_for_page(f"{self.address}/page", "kept\n")
        self.assertEqual(self.sh("h2", "cat /var/lib/note"), "unsynced\n")
        self.wait(lambda: self.vm.connected("h2"), "h2 has a manager")
        self.assertEqual(self.sh("h1", f"curl -sk {self.registry.url}/v2/"), "{}")
        self.registry.stop()

    def step_a_crash_of_the_outer_machine(self):
        for pid in marked_processes(self.directory):
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.wait(lambda: not marked_processes(self.directory), "no process is left")
        run("ip", "netns", "del", Path(self.vm.env("h1")["FABRIC"]).name)
        self.vm("power", "h1", "on")
        # After a reboot, a stale PID can be that of another machine.
        (self.directory / "h2/pid").write_text((self.directory / "h1/pid").read_text())
        self.vm("power", "h2", "on")
        self.wait_for_page(f"{self.address}/page", "kept\n")

    def test_a_cluster_from_up_to_down(self):
        self.run_steps(self.step_up, self.step_a_larger_number_adds_a_machine, self.step_no_secrets,
                       self.step_shell, self.step_cp, self.step_load, self.step_sockets,
                       self.step_forward, self.step_way_out, self.step_impair,
                       self.step_a_reboot_of_the_outer_machine,
                       self.step_a_crash_of_the_outer_machine, self.step_down_leaves_nothing)
        self.assertEqual(run("ss", "-Hltun").stdout, "")


if __name__ == "__main__":
    main()
