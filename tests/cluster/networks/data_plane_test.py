#!/usr/bin/env python3
"""shoal-dataplane carries encrypted traffic without shoald, and lives no longer than it must."""
import os
import shutil
import signal
import tempfile
import time
from pathlib import Path
from unittest import mock

import search_path  # noqa: F401
from encryption_test import ECHO, Capture
from lab import SOURCE, ClusterTest, has_exited, main, run, slow, wait_until
from workload import Workload, finish

BIN = Path(os.environ.get("SHOAL_BIN_DIR", SOURCE / "build/release/bin"))
NOBODY = "65534"
OUTAGE_SECONDS = 300
SHORT_HOLD_SECONDS = 5
LINES = 20  # of a stream, to see that it goes on
LINE_BYTES = 82


class DataPlaneTest(ClusterTest):
    CONFIG = ""

    @classmethod
    def setUpClass(cls):
        cls.scratch = Path(cls.enterClassContext(tempfile.TemporaryDirectory(dir=SOURCE / "build")))
        (cls.scratch / "lib").symlink_to(BIN.resolve().parent / "lib")  # for copies of shoald
        config = cls.scratch / "shoald.toml"
        config.write_text(cls.CONFIG)
        cls.enterClassContext(mock.patch.dict(os.environ, SHOAL_LAB_CONFIG=str(config)))
        super().setUpClass()

    def process(self, host="h2"):
        """Returns the PID of the host's shoal-dataplane, or an empty string."""
        return self.lab.env(host)["DATA_PLANE"]

    def pair(self):
        """Returns a client on h2 and an echo server on h1, on an encrypted overlay."""
        self.network("safe", "--opt", "encrypted")
        server = Workload(self, "h1", "server").attach("safe")
        client = Workload(self, "h2", "client").attach("safe")
        server.serve("echo", ECHO)
        client.wait_to_reach(server.ip4())
        return client, server

    def stream(self, client, server):
        stream = client.stream(server.ip4(), ECHO)
        self.assertEqual(stream.stdout.readline(), "ready\n")
        return stream

    def assert_goes_on(self, client, stream):
        received = client.link_bytes()
        wait_until(lambda: client.link_bytes() > received + LINES * LINE_BYTES,
                   "the connection goes on")
        self.assertIsNone(stream.poll())

    def kill_daemon(self, host="h2"):
        self.addCleanup(self.start_daemon, host)
        self.lab("kill", "--daemon-only", host)

    def start_daemon(self, host="h2"):
        self.lab("start", host)
        wait_until(lambda: self.lab.shoal(host, "network", "inspect", "safe"), "the daemon is back")

    def wait_for_new_process(self, old):
        wait_until(lambda: self.process() not in ("", old), "a new shoal-dataplane runs")
        self.assertTrue(has_exited(old))


class Life(DataPlaneTest):
    CONFIG = "encryption-rekey = 2\n"

    def test_a_connection_outlives_the_daemon_its_keys_and_the_process(self):
        client, server = self.pair()
        stream = self.stream(client, server)
        process = self.process()
        status = dict(line.split(":", 1) for line in
                      Path(f"/proc/{process}/status").read_text().splitlines())
        for field, value in (("Uid", NOBODY), ("Gid", NOBODY), ("NoNewPrivs", "1"),
                             ("CapPrm", "0" * 16), ("CapEff", "0" * 16), ("CapBnd", "0" * 16)):
            self.assertEqual(set(status[field].split()), {value}, field)
        # The kernel gives these files to root if the process is not dumpable.
        self.assertEqual(os.stat(f"/proc/{process}/mem").st_uid, 0)

        self.kill_daemon()
        run(*self.lab.in_fabric(SOURCE / "tests/cluster/programs/inject.py", "keys", 3))
        self.assert_goes_on(client, stream)
        self.start_daemon()
        self.assert_goes_on(client, stream)
        self.assertEqual(self.process(), process)

        os.kill(int(process), signal.SIGKILL)
        self.wait_for_new_process(process)
        self.assert_goes_on(client, stream)

    def test_leave_ends_the_process(self):
        """This case runs last, because h2 stays outside the cluster."""
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--opt",
                       "encrypted", "left")
        Workload(self, "h2", "client").attach("left").endpoints.clear()
        process = self.process()
        self.assertFalse(has_exited(process))
        self.lab.shoal("h2", "leave", "--force")
        wait_until(lambda: has_exited(process), "shoal-dataplane has exited")
        self.assertEqual(self.process(), "")


@slow
class Outage(DataPlaneTest):
    def test_no_request_fails_in_five_minutes_without_the_daemon(self):
        client, server = self.pair()
        client.wait_for_name(server.name, [server.ip4()])
        stream = self.stream(client, server)
        self.kill_daemon()
        end = time.monotonic() + OUTAGE_SECONDS
        while time.monotonic() < end:
            for protocol in ("tcp", "udp"):
                self.assertEqual(client.traffic("say", server.name, ECHO, protocol)["result"], "ok")
            time.sleep(1)
        self.start_daemon()
        self.assert_goes_on(client, stream)
        stream.terminate()
        print(f"longest pause: {finish(stream)['longest_gap']:.2f} s")


@slow
class Supervision(DataPlaneTest):
    def restart_from(self, bin_dir):
        with mock.patch.dict(self.lab.environment, SHOAL_BIN_DIR=str(bin_dir)):
            self.lab("restart", "h2")

    def test_only_a_changed_program_is_replaced(self):
        client, server = self.pair()
        stream = self.stream(client, server)
        process = self.process()
        for name in ("same", "changed"):
            (self.scratch / name).mkdir()
            for program in ("shoald", "shoal-dataplane"):
                shutil.copy(BIN / program, self.scratch / name)
        with open(self.scratch / "changed/shoal-dataplane", "ab") as program:
            program.write(b"\0")
        self.addCleanup(self.start_daemon)
        self.addCleanup(self.lab, "stop", "h2")
        self.restart_from(self.scratch / "same")
        self.start_daemon()
        self.assert_goes_on(client, stream)
        self.assertEqual(self.process(), process)
        self.restart_from(self.scratch / "changed")
        self.wait_for_new_process(process)
        self.assert_goes_on(client, stream)
        stream.terminate()
        print(f"a replacement pauses a connection for {finish(stream)['longest_gap']:.2f} s")

    def test_a_replaced_library_replaces_the_process(self):
        client, server = self.pair()
        maps = Path(f"/proc/{self.process()}/maps").read_text()
        installed = Path(next(word for word in maps.split() if "/libsodium.so" in word))
        copy = self.scratch / "libraries" / ".".join(installed.name.split(".")[:3])
        copy.parent.mkdir()
        shutil.copy(installed, copy)
        self.addCleanup(self.start_daemon)
        self.addCleanup(self.lab, "stop", "h2")
        self.lab("stop", "h2")
        with mock.patch.dict(self.lab.environment, LD_LIBRARY_PATH=str(copy.parent)):
            self.start_daemon()
        client.wait_to_reach(server.ip4())
        process = self.process()
        self.assertIn(str(copy), Path(f"/proc/{process}/maps").read_text())
        stream = self.stream(client, server)
        Path(shutil.copy(installed, f"{copy}.new")).rename(copy)
        self.lab("restart", "h2")
        self.wait_for_new_process(process)
        self.assert_goes_on(client, stream)

    def test_a_missing_or_failing_program_is_a_warning(self):
        client, server = self.pair()
        broken = self.scratch / "broken"
        broken.mkdir()
        shutil.copy(BIN / "shoald", broken)
        self.addCleanup(self.start_daemon)
        for cause in ("cannot open", "has stopped"):
            self.restart_from(broken)
            wait_until(lambda cause=cause: any(
                "DNS and encrypted networks do not work" in line and cause in line
                for line in self.lab.shoal("h2", "status").stdout.splitlines()), cause)
            shutil.copy("/bin/false", broken / "shoal-dataplane")
        self.restart_from(BIN)
        client.wait_to_reach(server.ip4())
        self.assertNotIn("DNS and encrypted", self.lab.shoal("h2", "status").stdout)

    def test_a_suspended_process_is_replaced_and_does_not_hang_the_daemon(self):
        client, server = self.pair()
        stream = self.stream(client, server)
        process = self.process()
        os.kill(int(process), signal.SIGSTOP)
        self.assertEqual(self.lab.json("h2", "status", "--json")["Membership"], "active")
        self.wait_for_new_process(process)
        self.assert_goes_on(client, stream)
        # A daemon that starts must not wait for such a process either.
        process = self.process()
        self.kill_daemon()
        os.kill(int(process), signal.SIGSTOP)
        self.start_daemon()
        self.wait_for_new_process(process)
        self.assert_goes_on(client, stream)

    def test_cleanup_ends_the_process(self):
        client, server = self.pair()
        process = self.process()
        self.kill_daemon()
        self.assertFalse(has_exited(process))
        root = Path(self.lab.env("h2")["STATE_DIR"]).parent
        self.lab.on("h2", "shoald", "--cleanup", "--containers-dir", root / "containers",
                    "--containerd", root.parent / "containerd")
        self.assertTrue(has_exited(process))
        self.assertEqual(self.lab.on("h2", "ls", "-A", "/run/shoal").stdout, "")
        self.start_daemon()
        client.wait_to_reach(server.ip4())

    def test_the_process_ends_with_its_last_endpoint(self):
        client, _ = self.pair()
        process = self.process()
        client.detach("safe")
        wait_until(lambda: has_exited(process), "shoal-dataplane has exited")
        self.assertEqual(self.process(), "")


@slow
class Hold(DataPlaneTest):
    CONFIG = f"data-plane-hold = {SHORT_HOLD_SECONDS}\n"

    def assert_fails_closed(self, client, server):
        capture = Capture(self)
        vni = str(self.lab.json("h1", "network", "inspect", "safe")[0]["VNI"])
        wait_until(lambda: not client.reaches(server.ip4()), "the hold time ends")
        self.assertFalse(server.reaches(client.ip4()))
        seen = capture.read()
        self.assertEqual((seen["lines"], seen["vnis"].get(vni, 0)), (0, 0), seen)

    def test_encryption_fails_closed_after_a_crash(self):
        client, server = self.pair()
        process = self.process()
        stream = self.stream(client, server)
        self.kill_daemon()
        self.assert_fails_closed(client, server)
        wait_until(lambda: has_exited(process), "shoal-dataplane has exited")
        self.start_daemon()
        self.assert_goes_on(client, stream)

    def test_encryption_fails_closed_while_the_daemon_is_suspended(self):
        client, server = self.pair()
        daemon = int(self.lab.env("h2")["PID"])
        stream = self.stream(client, server)
        os.kill(daemon, signal.SIGSTOP)
        try:
            self.assert_fails_closed(client, server)
        finally:
            os.kill(daemon, signal.SIGCONT)
        self.assert_goes_on(client, stream)


if __name__ == "__main__":
    main()
