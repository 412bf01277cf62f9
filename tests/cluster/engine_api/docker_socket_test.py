#!/usr/bin/env python3
"""A container that binds Docker's socket path gets a socket that survives the daemon."""
import os
import socket
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import Api, DockerTest
from lab import wait_until

USUAL = "/var/run/docker.sock"


class SocketInContainers(DockerTest):
    def setUp(self):
        self.identity = self.api("GET", "/info")["ID"]

    def host_path(self, path):
        """Only h1 has this /run."""
        return Path(f"/proc/{self.lab.env('h1')['PID']}/root{path}")

    def process_of(self, container):
        return Path("/proc", str(self.api("GET", f"/containers/{container}/json")["State"]["Pid"]))

    def start(self, name, *flags):
        """Returns the container's directory in /proc."""
        return self.process_of(
            self.container(name, "--network", "none", *flags, "busybox", "sleep", "1000"))

    def reaches_shoal(self, process, target):
        try:
            return Api(f"{process}/root{target}")("GET", "/info")["ID"] == self.identity
        except ConnectionError:
            return False

    def mounts_at(self, process, target):
        """Returns the options of each mount, the topmost last."""
        rows = [line.split() for line in (process / "mountinfo").read_text().splitlines()]
        return [row[5].split(",")[0] for row in rows if row[4] == target]

    def test_every_kind_of_bind_survives_restarts(self):
        self.docker("service", "create", "-d", "--name", "watcher", "--no-resolve-image",
                    "--stop-grace-period", "0s", "--mount", f"type=bind,src={USUAL},dst={USUAL},ro",
                    "busybox", "sleep", "1000")
        self.addCleanup(self.docker, "service", "rm", "watcher")
        task = wait_until(lambda: self.docker("ps", "-q", "-f", "name=watcher").stdout.strip(),
                          "the task runs")
        several = self.start("several", "--read-only", "-v", "/run/docker.sock:/a.sock:ro",
                             "--mount", "type=bind,src=/run/shoal/docker.sock,dst=/b/own",
                             "-v", f"{self.sockets['h1']}:/c.sock")
        binds = [(self.process_of(task), USUAL, "ro"), (several, "/a.sock", "ro"),
                 (several, "/b/own", "rw"), (several, "/c.sock", "rw"),
                 (self.start("short", "-v", f"{USUAL}:{USUAL}"), USUAL, "rw")]
        for commands in ([], ["restart"], ["kill", "start"]):
            for command in commands:
                self.lab(command, "h1")
            for process, target, access in binds:
                wait_until(lambda: self.reaches_shoal(process, target), f"{target} answers")
                self.assertEqual(self.mounts_at(process, target), ["ro", access])
        self.assertFalse(os.path.lexists(self.host_path("/run/docker.sock")))
        self.docker("restart", "-t", "0", "short")
        self.assertTrue(self.reaches_shoal(self.process_of("short"), USUAL))
        self.assertEqual(self.api("GET", "/containers/short/json")["Mounts"][0]["Source"], USUAL)

    def test_a_copy_from_a_stopped_container_creates_nothing_at_the_sockets_path(self):
        self.docker("create", "--name", "unstarted", "-v", f"{USUAL}:{USUAL}", "busybox", "true")
        self.addCleanup(self.docker, "rm", "unstarted")
        copied = self.api.request("GET", "/containers/unstarted/archive", path="/etc/passwd")
        self.assertEqual(copied.status, 200, copied.body)
        self.assertFalse(os.path.lexists(self.host_path("/run/docker.sock")))

    def test_a_running_docker_keeps_its_socket(self):
        path = self.host_path("/run/docker.sock")
        other = self.enterContext(socket.socket(socket.AF_UNIX))
        other.bind(str(path))
        self.addCleanup(lambda: self.host_path("/run/docker.sock").unlink())
        other.listen()
        inode = path.stat().st_ino
        process = self.start("monitor", "-v", f"{USUAL}:/d.sock")
        self.lab("restart", "h1")
        self.docker("exec", "monitor", "true")
        self.assertEqual((process / "root/d.sock").stat().st_ino, inode)
        self.assertEqual(self.host_path("/run/docker.sock").stat().st_ino, inode)

        other.close()  # The file stays, as after Docker's removal.
        self.docker("restart", "-t", "0", "monitor")
        self.assertTrue(self.reaches_shoal(self.process_of("monitor"), "/d.sock"))

    def test_the_link_of_the_package_leads_to_a_socket_that_survives(self):
        self.host_path("/run/docker.sock").symlink_to("/run/shoal/docker.sock")
        self.addCleanup(lambda: self.host_path("/run/docker.sock").unlink())
        process = self.start("linked", "-v", f"{USUAL}:{USUAL}")
        self.lab("restart", "h1")
        wait_until(lambda: self.reaches_shoal(process, USUAL), "the socket answers")

    def test_a_link_in_the_container_resolves_inside_it(self):
        process = self.start("mover", "-v", f"{USUAL}:/api/docker.sock")
        self.docker("exec", "mover", "sh", "-c", "mv /api /moved && ln -s /moved /api")
        lost = self.start("lost", "-v", f"{USUAL}:/api/docker.sock")
        self.docker("exec", "lost", "sh", "-c", "mv /api /moved && ln -s /run/shoal /api")
        self.lab("restart", "h1")
        wait_until(lambda: self.reaches_shoal(process, "/moved/docker.sock"), "the socket answers")
        wait_until(lambda: "cannot renew a container's Docker socket" in self.lab.log("h1"),
                   "the daemon warns")
        self.assertFalse(self.reaches_shoal(lost, "/moved/docker.sock"))


if __name__ == "__main__":
    main()
