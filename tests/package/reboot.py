"""The steps that check a reboot, a slice and the OOM score on one machine with systemd.

The machine must have the package, a cluster with the overlay `net`, and the image `busybox`.
"""
import json
import re

from installed import report

UNIT = "shoal-containers.service"
LONG_SAVE_SECONDS = 100  # longer than systemd's default timeout
SHORT_TIMEOUT_SECONDS = 5
SLICE_BYTES = 64 << 20
# `shoal run` has no flag for a cgroup parent, and the machine has no Docker client.
CREATE = """
import http.client, socket, sys
connection = http.client.HTTPConnection("localhost")
connection.sock = socket.socket(socket.AF_UNIX)
connection.sock.connect("/run/shoal/docker.sock")
connection.request("POST", "/containers/create?name=" + sys.argv[1], sys.argv[2],
                   {"Content-Type": "application/json"})
response = connection.getresponse()
assert response.status == 201, response.read()
"""


def program(signal, seconds=1, code=0):
    """It reports any SIGTERM that is not its stop signal, and whether it still has a network."""
    return ["sh", "-c", f"trap 'echo wrong-signal' TERM; trap 'echo saving; sleep {seconds}; "
                        f"ip route | grep -q default && echo saved; exit {code}' {signal}; "
                        "echo ready; while :; do sleep 1; done"]


class RebootSteps:
    """A part of systemd_test.Reboot, whose methods it uses."""

    def log_of(self, name):
        return self.shoal("h1", "logs", name).split()

    def inspect(self, name, field):
        return self.shoal("h1", "inspect", "--format", "{{." + field + "}}", name)

    def read(self, path):
        return self.on("h1", "cat", path).stdout.strip()

    def start_containers(self):
        for name, flags, command in (
                ("slow", f"--restart always --stop-signal INT --stop-timeout "
                         f"{3 * LONG_SAVE_SECONDS}", program("INT", LONG_SAVE_SECONDS)),
                ("deaf", f"--restart on-failure --stop-timeout {SHORT_TIMEOUT_SECONDS}",
                 program("USR2")),
                ("done", "--restart on-failure --stop-signal QUIT --stop-timeout 60",
                 program("QUIT"))):
            self.shoal("h1", "run", "-d", "--name", name, *flags.split(), "busybox", *command)
        self.on("h1", "sh", "-c", f"printf '[Slice]\\nMemoryMax={SLICE_BYTES}\\n' "
                                  ">/etc/systemd/system/apps-web.slice")
        self.on("h1", "python3", "-c", CREATE, "sliced", json.dumps({
            "Image": "busybox", "Cmd": program("USR1", 5), "StopSignal": "USR1", "StopTimeout": 60,
            "HostConfig": {"CgroupParent": "apps-web.slice",
                           "RestartPolicy": {"Name": "unless-stopped"}}}))
        self.shoal("h1", "start", "sliced")
        self.shoal("h1", "service", "create", "--detach", "--name", "db", "--network", "net",
                   "--constraint", "node.hostname==h1", "--no-resolve-image", "--stop-signal",
                   "USR1", "--stop-grace-period", "60s", "--restart-condition", "on-failure",
                   "busybox", *program("USR1"))
        task = self.wait_until(self.db_task, "the service's task runs")
        for name in ("slow", "deaf", "done", "sliced", task):
            self.wait_until(lambda: self.log_of(name) == ["ready"], f"{name} is ready")
        return task

    def db_task(self):
        return self.shoal("h1", "ps", "-q", "--filter", "label=com.docker.swarm.service.name=db")

    def check_slice_and_oom_score(self):
        self.assertEqual(self.on("h1", "stat", "-fc", "%T", "/sys/fs/cgroup").stdout, "cgroup2fs\n")
        pid = self.inspect("sliced", "State.Pid")
        parent = "/apps.slice/apps-web.slice"
        self.assertEqual(self.read(f"/proc/{pid}/cgroup"),
                         f"0::{parent}/shoal-{self.inspect('sliced', 'Id')}.scope")
        self.assertEqual(self.read(f"/sys/fs/cgroup{parent}/memory.max"), str(SLICE_BYTES))
        self.assertNotRegex(self.shoal("h1", "stats", "--no-stream", "--format", "{{.MemUsage}}",
                                       "sliced"), "^0B")
        self.assertEqual(self.read(f"/proc/{pid}/oom_score_adj"), "0")
        self.assertEqual(self.shoal("h1", "exec", "slow", "cat", "/proc/self/oom_score_adj"), "0")

    def check_journal(self):
        """Checks the order and the times of the previous boot's last events."""
        journal = self.on("h1", "journalctl", "-b", "-1", "-o", "short-monotonic").stdout
        journal = journal[journal.rindex(f"Stopping {UNIT}"):]

        def time_of(pattern):
            found = re.search(rf"^\[ *([\d.]+)\] .*{pattern}", journal, re.M)
            self.assertTrue(found, f"no line with {pattern}:\n{journal}")
            return float(found[1])

        self.assertNotRegex(journal, "timed out|no leader confirmed|started a container")
        stopped = time_of(f"Stopped {UNIT}")
        for later in ("Stopping shoald.service", "Stopping containerd.service",
                      "Stopped target network.target", "Stopped target remote-fs.target"):
            self.assertLessEqual(stopped, time_of(later), later)
        # The short timeout ran beside the long one.
        self.assertLess(time_of("stopped a container .*name=deaf exit_code=137"),
                        time_of("stopped a container .*name=slow exit_code=0") -
                        LONG_SAVE_SECONDS / 2)

    def step_containers(self):
        self.task = self.start_containers()
        self.check_slice_and_oom_score()

    def step_restart_daemons(self):
        """An upgrade from 0.2.0 also finds the unit inactive, and only restarts shoald."""
        path = f"/usr/lib/systemd/system/{UNIT}"
        self.on("h1", "sh", "-ec", f"""mv {path} /srv; systemctl daemon-reload
            systemctl stop {UNIT} || :; ! systemctl is-active {UNIT} || exit 1
            mv /srv/{UNIT} {path}; systemctl restart containerd
            /var/lib/dpkg/info/shoal.postinst configure 0.2.0""")
        self.wait_until(lambda: self.on("h1", "systemctl", "is-active", UNIT, check=False)
                        .returncode == 0, "the unit is active")
        self.on("h1", "systemctl", "restart", "shoald")
        self.wait_until(lambda: self.lab.connected("h1"), "h1 has its session")
        self.assertEqual(self.log_of("slow"), ["ready"])

    def step_reboot(self):
        seconds = self.reboot("h1")
        report(f"the shutdown took {seconds:.0f} s, of which a container took {LONG_SAVE_SECONDS}")
        self.assertLess(seconds, LONG_SAVE_SECONDS + 90, "systemd waited for a timeout")
        self.check_journal()

    def step_containers_are_back(self):
        task = self.task
        saved = ["ready", "saving", "saved"]
        for name, log in {"slow": [*saved, "ready"], "sliced": [*saved, "ready"], "done": saved,
                          "deaf": ["ready", "wrong-signal", "ready"], task: saved}.items():
            self.wait_until(lambda: len(self.log_of(name)) >= len(log), f"{name} is back")
            self.assertEqual(self.log_of(name), log, name)
        self.assertEqual(self.inspect("done", "State.Status"), "exited")
        self.wait_until(lambda: self.db_task() not in ("", task), "the service has a new task")
        self.check_slice_and_oom_score()
