"""A shutdown of a lab host, as shoal-containers.service performs it."""
import json
from pathlib import Path

from docker_api import DockerTest
from lab import wait_until


def saves_on(signal, code=0, seconds=1):
    """A program that needs time to save after its stop signal, and prints while it does."""
    return ("sh", "-c", f"trap 'echo saving; sleep {seconds}; echo saved; exit {code}' {signal}; "
                        "echo ready; while :; do sleep 0.1; done")


class ShutdownTest(DockerTest):
    def command(self, host, flag):
        directory = Path(self.lab.env(host)["STATE_DIR"]).parent / "containers"
        return ("shoald", flag, "--containerd", self.containerd.socket,
                "--containers-dir", directory)

    def shut_down(self, host="h1"):
        """Returns the command's log."""
        self.addCleanup(self.resume, host)
        return self.lab.on(host, *self.command(host, "--stop-containers"), timeout=300).stderr

    def resume(self, host="h1"):
        self.lab.on(host, "shoald", "--resume-containers")

    def boot(self, host="h1"):
        self.lab("stop", host)
        self.resume(host)
        self.lab("start", host)

    def run_container(self, name, *words):
        self.lab.shoal("h1", "run", "-d", "--name", name, *words)
        self.addCleanup(self.lab.shoal, "h1", "rm", "-f", name)
        wait_until(lambda: "ready" in self.log_of(name), f"{name} is ready")

    def log_of(self, name, host="h1"):
        return self.lab.shoal(host, "logs", name).stdout.split()

    def state(self, name, host="h1"):
        return json.loads(self.lab.shoal(host, "inspect", name).stdout)[0]["State"]

    def running(self, host="h1"):
        return sorted(self.lab.shoal(host, "ps", "--filter", "status=running", "--format",
                                     "{{.Names}}").stdout.split())
