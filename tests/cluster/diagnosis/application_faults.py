"""Faults of applications, in the cluster that planted_faults.py describes."""
import contextlib
import os
from pathlib import Path

from lab import run, wait_until
from planted_faults import Fault, doctor, why

WEB = ("busybox", "httpd", "-f", "-p", "80", "-h", "/www")
CRASH = ("busybox", "sh", "-c", "echo no database at $((6000 + 543)); exit 3")
PYTHON = (*(f"-v{path}:{path}:ro" for path in ("/usr", "/lib", "/lib64")), "busybox",
          "/usr/bin/python3", "-Sc")
DEADLOCK = "import socket, time; s = socket.create_server(('', 80), backlog={}); time.sleep(999)"
FREEZER = Path("/sys/fs/cgroup/freezer")
TO_APP = ("client", "app:80")
FROM_APP = ("app", "server:80")


def both(code, *words, path=TO_APP):
    return doctor(code, *words), why(code, *words, path=path)


def retrying(address):
    return f"while :; do timeout 2 wget -qO- {address}; sleep 0.1; done"


class ApplicationFaults:
    def __init__(self, lab):
        self.lab = lab
        subnet = lab.json("h1", "network", "inspect", "net")[0]["IPAM"]["Config"][0]["Subnet"]
        self.unused = subnet.rsplit(".", 1)[0] + ".222"
        self.floating = lab.env("h1")["ADDRESS"].rsplit(".", 1)[0] + ".245"

    @contextlib.contextmanager
    def step(self, host, do, undo="true"):
        self.lab.on(host, "sh", "-ec", do)
        try:
            yield
        finally:
            self.lab.on(host, "sh", "-ec", undo)

    @contextlib.contextmanager
    def container(self, *arguments, name="app", network="net"):
        self.lab.shoal("h3", "run", "-d", "--name", name, "--network", network, *arguments)
        try:
            yield
        finally:
            self.lab.shoal("h3", "rm", "-fv", name)

    @contextlib.contextmanager
    def service(self, *arguments):
        monitor = () if "replicated-job" in arguments else ("--update-monitor", "1ms")
        self.lab.shoal("h1", "service", "create", "--name", "app", "--network", "net",
                       "--no-resolve-image", "--stop-grace-period", "1ms", *monitor, *arguments)
        try:
            yield
        finally:
            self.lab.shoal("h1", "service", "rm", "app", check=False)

    def once(self, condition):
        """Waits until a command succeeds in the container `app`."""
        return self.step("h3", f"until shoal exec app {condition}; do sleep 0.1; done")

    @contextlib.contextmanager
    def proxy_with_an_old_vip(self):
        with self.service(*WEB):
            [app] = self.lab.json("h1", "service", "inspect", "app")
        old = app["Endpoint"]["VirtualIPs"][0]["Addr"].split("/")[0]
        with self.service(*WEB), self.container("busybox", "sh", "-c", retrying(old), name="proxy"):
            yield

    @contextlib.contextmanager
    def unkillable(self):
        pid = self.lab.on("h3", "sh", "-c",
                          "shoal inspect -f {{.State.Pid}} $(shoal ps -qf name=app)").stdout
        group = FREEZER / f"shoal-test-{os.getpid()}"
        group.mkdir()
        try:
            (group / "cgroup.procs").write_text(pid)
            (group / "freezer.state").write_text("FROZEN")
            self.lab.shoal("h1", "service", "update", "-d", "--force", "app")
            yield
        finally:
            (group / "freezer.state").write_text("THAWED")
            wait_until(lambda: run("rmdir", group), "the task has exited")

    @contextlib.contextmanager
    def strict_switch(self):
        address, fabric = self.floating, self.lab.in_fabric()[:2]
        wait_until(lambda: self.lab.shoal("h1", "why", "outside", "app:8090"), "it works at first")
        run(*fabric, "nft", "table bridge cloud { chain c { type filter hook forward priority 0; "
            f"arp saddr ip {address} drop; ip saddr {address} drop; }}; }}")
        try:
            yield
        finally:
            run(*fabric, "nft", "delete table bridge cloud")
        wait_until(lambda: self.lab.shoal("h1", "why", "outside", "app:8090"), "it works again")

    def all(self):
        return [*self.servers(), *self.addresses(), *self.storage(), *self.crashes(),
                *self.settings()]

    def settings(self):
        outside = ("outside", "h3:8090")
        for kind, plant in (("service", self.service), ("container", self.container)):
            yield Fault(f"app: setting: a {kind} publishes the wrong port",
                        (plant("-p", "8090:3000", *WEB),),
                        both("nothing-listening", "3000/tcp", path=outside))
        yield Fault("app: setting: a host port leads to a server on loopback",
                    (self.service("--mode", "global", "-p", "mode=host,published=8090,target=80",
                                  "busybox", "httpd", "-f", "-p", "127.0.0.1:80"),),
                    both("listening-on-loopback", "127.0.0.1:80", path=outside))
        for name, code in (("server-safe", "no-shared-network"), ("sever", "unknown-name")):
            yield Fault(f"app: setting: a task keeps looking up {name}",
                        (self.service("busybox", "sh", "-c", retrying(name)),),
                        both(code, name, path=("app", f"{name}:80")))
        yield Fault("app: setting: a CPU limit starves a server",
                    (self.container("--cpus", "0.05", "busybox", "sh", "-c",
                                    "httpd; while :; do :; done"),
                     self.once("netstat -ltn | grep -q :80")),
                    both("cpu-throttled", "app on h3"))
        yield Fault("app: setting: a policy has denied a job that has ended",
                    (self.container("-l", "shoal.allow.in=none", *WEB, name="db"),
                     self.service("-d", "--mode", "replicated-job", "--restart-condition", "none",
                                  "busybox", "sh", "-c", "sleep 2; timeout 3 wget db; exit 1"),
                     self.step("h1", "until shoal service ps app | grep Failed; do sleep 1; done")),
                    both("policy-denied", "and then failed", path=("app", "db:80")),
                    ("task-failing",))

    def servers(self):
        listens = "/bin/netstat -ltn | grep -q :80"
        yield Fault("app: one of three replicas is stopped by a signal",
                    (self.service("--mode", "global", *WEB),
                     self.step("h3", "shoal kill -s STOP $(shoal ps -qf name=app)")),
                    both("accept-queue-stalled", "on h3", "A signal has stopped"))
        yield Fault("app: a server is deadlocked",
                    (self.container(*PYTHON, DEADLOCK.format(511)), self.once(listens)),
                    both("accept-queue-stalled", "app on h3"))
        yield Fault("app: an accept queue is full",
                    (self.container(*PYTHON, DEADLOCK.format(0)), self.once(listens)),
                    both("accept-queue-full", "app"))
        yield Fault("app: a policy denies a real client",
                    (self.container("-l", "shoal.allow.in=none", *WEB),
                     self.step("h2", "! shoal exec client timeout 2 wget -qO- app")),
                    both("policy-denied", "client"))

    def addresses(self):
        unused = self.unused
        yield Fault("app: a proxy keeps the VIP of a recreated service",
                    (self.proxy_with_an_old_vip(),),
                    both("stale-address", "proxy on h3", path=("proxy", "app:80")))
        yield Fault("app: a server's own backend is gone",
                    (self.container("busybox", "sh", "-c", "httpd; " + retrying(f"{unused}:5432")),
                     self.once("netstat -ltn | grep -q :80")),
                    both("stale-address", unused, "5432"))
        yield Fault("app: a client keeps an old address on a bridge",
                    (self.step("h3", "shoal network create -d bridge --subnet 172.30.9.0/24 own",
                               "shoal network rm own"),
                     self.container("busybox", "sh", "-c", retrying("172.30.9.9"), network="own")),
                    (doctor("stale-address", "172.30.9.9"),))
        yield Fault("app: a hosts entry has an unused address",
                    (self.container("--add-host", f"server:{unused}", *WEB),),
                    both("hosts-entry-stale", "/etc/hosts", unused, path=FROM_APP))
        yield Fault("app: a hosts entry leads to another server",
                    (self.container("--add-host", "server:127.0.0.1", *WEB),),
                    (why("hosts-entry-stale", "hides", path=FROM_APP),))
        route = f"default via {self.lab.env('h1')['ADDRESS']}"
        yield Fault("app: an overlay's subnet hides a server",
                    (self.step("h1", f"ip a add {unused} dev lo", f"ip a del {unused}/32 dev lo"),
                     self.step("h2", f"ip route add {route}", f"ip route del {route}")),
                    (why("subnet-hides-server", unused, path=("client", f"{unused}:2377")),),
                    ("route-overlap",))  # The server's address is also one of node h1.
        yield Fault("app: the switch drops a floating IP",
                    (self.service("-p", "8090:80", "-l", f"shoal.floating={self.floating}", *WEB),
                     self.strict_switch()),
                    (*both("floating-ip-unreachable", self.floating, path=("outside", "app:8090")),
                     why("floating-ip-unreachable", path=("outside", f"{self.floating}:8090"))))

    def storage(self):
        volume = "--mount=dst=/data,volume-opt=type=tmpfs,volume-opt=device=tmpfs,volume-opt=o="
        fill = "! shoal exec app cp /dev/zero /data/file"
        yield Fault("app: a volume is full",
                    (self.container(volume + "size=1m", *WEB), self.step("h3", fill)),
                    both("volume-full", "no free space in /data", "volume"))
        yield Fault("app: a volume has no free inode",
                    (self.container(volume + "nr_inodes=2", *WEB), self.once("touch /data/file")),
                    both("volume-full", "no free inode in /data"))
        yield Fault("app: a tmpfs is full",
                    (self.container("--tmpfs", "/data:size=1m", *WEB), self.step("h3", fill)),
                    both("volume-full", "a tmpfs"))
        if FREEZER.is_dir():  # In cgroup v2, SIGKILL also ends a frozen process.
            yield Fault("app: a task survives SIGKILL",
                        (self.service("--constraint", "node.hostname==h3", *WEB),
                         self.unkillable()),
                        both("container-stuck", "app.1 on h3"), ("no-healthy-task",))

    def crashes(self):
        line = "Log: no database at 6543"
        yield Fault("app: a task crashes with a message",
                    (self.service("-d", "--restart-condition", "none", *CRASH),
                     self.step("h1", "until shoal service ps app | grep Failed; do sleep 1; done")),
                    (doctor("task-failing", line), why("no-healthy-task", line, path=TO_APP)))
        yield Fault("app: a container crashes with a message",
                    (self.container("--restart", "on-failure:1", *CRASH),
                     self.step("h3", "until shoal ps -a | grep Exited.*app; do sleep 1; done")),
                    (doctor("container-restarting", line), why("not-running", line, path=TO_APP)))
