#!/usr/bin/env python3
"""No tool that judges state reports a problem after an ordinary operation.

`doctor`, `status` and `raft status` must be quiet once the cluster has settled. `shoal-state check`
must accept the files at any moment, so it also runs in the background during the operations. It
checks a copy from a frozen daemon, which equals what SIGKILL would have left.
"""
import contextlib
import json
import os
import shutil
import signal
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import Refused, run, wait_until

IDLE = ("box", "sh", "-c", "trap exit TERM; sleep 9999 & wait")
# It listens on every port that a service publishes here. Busybox has no UDP server.
SERVER = ("--init", *(f"--mount=type=bind,src={path},dst={path},ro"
                      for path in ("/usr", "/lib", "/lib64")), "box", "/usr/bin/python3", "-Sc",
          "import signal, socket; udp = socket.socket(type=socket.SOCK_DGRAM); udp.bind(('', 53)); "
          "tcp = [socket.create_server(('', port)) for port in (80, 81, 90, 91)]; signal.pause()")
SAMPLE_SECONDS = 0.3  # between two background checks
SETTLE_SECONDS = 60  # longer than a node takes to be marked down and to be listed as ready again


@contextlib.contextmanager
def frozen(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        # A thread stops only after its system call has ended.
        wait_until(lambda: set(run("ps", "-Lo", "state=", "-p", pid).stdout.split()) == {"T"},
                   "all threads have stopped")
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


class FalseAlarms(ContainerdTest):
    CLEAR = True
    HOSTS = 3

    def setUp(self):
        self.key = self.files / "unlock-key"
        self.key.touch()
        self.daemons = threading.Lock()  # held while a daemon is frozen, stopped or started
        self.alarms = []
        self.managers = ["h1"]

    def shoal(self, *arguments, host="h1"):
        return self.lab.shoal(host, *arguments).stdout.strip()

    def service(self, name, *flags):
        self.shoal("service", "create", "--quiet", "--no-resolve-image", "--update-monitor", "0s",
                   "--rollback-monitor", "0s", "--name", name, *flags,
                   *(SERVER if "-p" in flags else IDLE))

    def check_files(self, host):
        with tempfile.TemporaryDirectory() as copy:
            with self.daemons:
                environment = self.lab.env(host)
                with frozen(int(environment["PID"])) if environment["PID"] else \
                        contextlib.nullcontext():
                    shutil.copytree(environment["STATE_DIR"], copy, dirs_exist_ok=True)
            checked = self.lab.on(host, "shoal-state", "check", "--unlock-key-file", self.key, copy,
                                  check=False)
        if checked.returncode:
            self.alarms.append(f"{host}: {checked.stdout}{checked.stderr}")

    @contextlib.contextmanager
    def sampling(self, host):
        done = threading.Event()

        def sample():
            while not done.wait(SAMPLE_SECONDS):
                self.check_files(host)
        with ThreadPoolExecutor(1) as pool:
            sampler = pool.submit(sample)
            try:
                yield
            finally:
                done.set()
            sampler.result()

    def is_quiet(self):
        alarms = []
        for host in self.hosts:
            alarms += self.lab.json(host, "status", "--json")["Warnings"]
        for host in self.managers:
            raft = self.lab.json(host, "raft", "status", "--json")
            alarms += [*raft["Missing"], raft["QuorumLost"], raft["Voters"] != len(self.managers),
                       *(member["Error"] for member in raft["Members"])]
        if not any(alarms):
            for host in {self.managers[-1], self.hosts[-1]}:
                report = json.loads(self.lab.shoal(host, "doctor", "--json", check=False).stdout)
                alarms += [each for each in report["Findings"] if each["Severity"] != "note"]
        if any(alarms):
            raise Refused(list(filter(None, alarms)))
        return True

    def assert_no_alarm(self):
        for host in self.hosts:
            self.check_files(host)
        alarms, self.alarms = self.alarms, []
        wait_until(self.is_quiet, "no tool reports a problem", SETTLE_SECONDS)
        self.assertEqual(alarms[:1], [])

    def create_workloads(self):
        root_file_system(self.files / "box.tar")
        for host in self.hosts:
            self.shoal("import", self.files / "box.tar", "box", host=host)
        for flags in (("plain", "--attachable"), ("dual", "--ipv6"), ("inner", "--internal"),
                      ("sealed", "-o", "encrypted"),
                      ("ranged", "--subnet", "10.71.0.0/16", "--ip-range", "10.71.1.0/24")):
            self.shoal("network", "create", "-d", "overlay", *flags)
        self.shoal("network", "create", "-d", "bridge", "--ipv6", "local")
        self.shoal("network", "create", "--config-only", "--subnet", "10.72.0.0/24", "template")
        self.shoal("network", "create", "-d", "macvlan", "--config-from", "template", "lan")
        for kind in ("secret", "config"):
            self.shoal(kind, "create", "file", __file__)
        self.service("mesh", "--replicas", 2, "--network", "plain", "--network", "dual",
                     "-p", "8080:80", "-p", "8053:53/udp", "-p", "8100-8103:100-103", "-p", 81,
                     "--secret", "file", "--config", "file", "--mount", "src=data,dst=/data")
        self.service("agent", "--mode", "global", "--network", "sealed", "--network", "ranged",
                     "-p", "mode=host,published=9090,target=90", "-p", "mode=host,target=91")
        self.service("peers", "--endpoint-mode", "dnsrr", "--network", "inner")
        self.service("bare", "--network", "host")
        self.service("idle", "--replicas", 0)
        self.service("nowhere", "--mode", "global", "--constraint", "node.labels.gpu==true")
        for network in ("plain", "local", "lan", "bridge"):
            self.shoal("run", "-d", "--name", f"on-{network}", "--network", network, *IDLE)

    def run_jobs(self):
        for flags in (("once", "--mode", "replicated-job", "--replicas", 2, "--network", "plain"),
                      ("everywhere", "--mode", "global-job"),
                      ("oneshot", "--detach", "--restart-condition", "none")):
            self.shoal("service", "create", "--no-resolve-image", "--name", *flags, "box", "true")

    def update_workloads(self):
        self.shoal("service", "update", "--quiet", "--update-order", "start-first", "--publish-rm",
                   81, "--network-rm", "dual", "--secret-rm", "file", "mesh")
        self.shoal("service", "rollback", "--quiet", "mesh")
        self.shoal("service", "scale", "--detach", "peers=2", "bare=0")
        self.shoal("rename", "on-plain", "renamed")
        self.shoal("network", "connect", "local", "renamed")
        self.shoal("stop", "on-bridge")

    def remove_workloads(self):
        self.shoal("service", "rm", "agent", "peers", "once", "everywhere", "mesh")
        self.shoal("rm", "-f", "on-lan", "renamed")
        self.shoal("network", "rm", "sealed", "ranged", "inner", "lan")
        self.shoal("secret", "rm", "file")
        self.service("web", "--mode", "global", "--network", "plain", "-p", "8080:80")

    def set_managers(self, *managers):
        for verb, hosts in (("promote", set(managers) - set(self.managers)),
                            ("demote", set(self.managers) - set(managers))):
            if hosts:
                self.shoal("node", verb, *hosts)
        self.managers = list(managers)
        wait_until(lambda: managers == tuple(
            host for host in self.hosts
            if Path(self.lab.env(host)["STATE_DIR"], "manager/raft_member").exists()),
            "the roles have changed")

    def restart(self, how, host):
        with self.daemons:
            self.lab(how, host)
        self.check_files(host)
        with self.daemons:
            self.lab("start", host)

    def restart_daemons(self):
        self.restart("stop", "h1")
        self.restart("kill", "h3")

    def lock_and_unlock(self):
        self.shoal("update", "--autolock=true")
        self.key.write_text(self.shoal("unlock-key", "-q"))
        wait_until(lambda: self.shoal("unlock-key", "-q", host="h3") == self.key.read_text(),
                   "h3 has the key")
        self.restart("stop", "h3")
        self.lab.on("h3", "sh", "-c", f"shoal unlock <{self.key}")
        self.shoal("update", "--autolock=false")

    def force_new_cluster(self):
        with self.daemons:
            self.lab("kill", "h2", "h3")
        wait_until(lambda: self.lab.json("h1", "raft", "status", "--json")["QuorumLost"],
                   "h1 has lost the quorum")
        self.shoal("init", "--force-new-cluster")
        with self.daemons:
            self.lab("start", "h2", "h3")
        self.managers = ["h1"]
        self.set_managers("h1")

    def back_up_and_restore(self):
        former = self.lab.json("h1", "node", "inspect", "self")[0]["ID"]
        self.shoal("backup", self.files / "cluster.bak")
        self.shoal("leave", "--force")
        self.check_files("h1")
        self.shoal("restore", self.files / "cluster.bak", "--advertise-addr",
                   self.lab.env("h1")["ADDRESS"])
        self.shoal("node", "rm", "--force", former)

    def remove_node(self):
        self.shoal("leave", host="h3")
        self.shoal("node", "rm", "h3")

    def test_ordinary_operations(self):
        def availability(value):
            return lambda: self.shoal("node", "update", "--availability", value, "h3")

        # Each operation names the host whose files change the most, if its key is known throughout.
        for name, operation, sampled in (
                ("create", self.create_workloads, "h1"),
                ("jobs", self.run_jobs, None),
                ("update", self.update_workloads, "h1"),
                ("remove", self.remove_workloads, "h1"),
                ("drain", availability("drain"), None),
                ("activate", availability("active"), None),
                ("promote", lambda: self.set_managers("h1", "h2", "h3"), "h3"),
                ("demote", lambda: self.set_managers("h1", "h2"), "h3"),
                ("promote again", lambda: self.set_managers("h1", "h2", "h3"), "h3"),
                ("stop and kill", self.restart_daemons, "h3"),
                ("rotate the CA", lambda: self.shoal("ca", "--rotate"), "h3"),
                ("autolock", self.lock_and_unlock, None),
                ("force a new cluster", self.force_new_cluster, "h1"),
                ("restore", self.back_up_and_restore, "h1"),
                ("remove a node", self.remove_node, "h3")):
            print(f"\n{name}", end=" ", flush=True)
            with self.sampling(sampled) if sampled else contextlib.nullcontext():
                operation()
            with self.subTest(name):
                self.assert_no_alarm()


if __name__ == "__main__":
    main()
