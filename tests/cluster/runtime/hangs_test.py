"""A node whose containerd or disk hangs warns, keeps its tasks, and gives up those not started."""
import contextlib
import json
import signal

import search_path  # noqa: F401
from containers import main
from lab import run, wait_until
from one_host import SLEEP, OneHostTest

PATIENCE = 180  # seconds; a busy machine delays the verdict, because late echoes do not count
GIVEN_UP = "the node gave up the task"


class Hangs(OneHostTest):
    def codes(self):
        return {each["Code"] for each in self.lab.json("h1", "status", "--json")["Health"]}

    def service(self, name, *flags):
        self.shoal("service", "create", "-d", "--no-resolve-image", "--name", name,
                   "--stop-grace-period", "0s", *flags, "box", *SLEEP)
        self.addCleanup(self.shoal, "service", "rm", "-d", name)

    def tasks(self, name, word):
        """Returns the IDs of the service's tasks whose state or error contains `word`."""
        rows = self.shoal("service", "ps", "--no-trunc", "--format",
                          "{{.ID}} {{.CurrentState}} {{.Error}}", name).stdout.splitlines()
        return [row.split()[0] for row in rows if word in row]

    def wait_for_task(self, name, word):
        return wait_until(lambda: self.tasks(name, word), f"a task shows {word}", PATIENCE)[0]

    def container(self, task):
        found = self.shoal("ps", "-aq", "--filter", f"label=com.docker.swarm.task.id={task}")
        return json.loads(self.shoal("inspect", found.stdout.strip()).stdout)[0]

    @contextlib.contextmanager
    def hung_containerd(self):
        process = self.containerd.process
        process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            process.send_signal(signal.SIGCONT)

    def test_a_start_that_was_given_up_is_undone(self):
        self.service("late", "--restart-delay", "15s", "--restart-max-attempts", "1")
        first = self.container(self.wait_for_task("late", "Running"))
        self.shoal("kill", first["Id"])
        ready = self.wait_for_task("late", "Ready")
        with self.hung_containerd():
            wait_until(lambda: ready in self.tasks("late", GIVEN_UP), "it is given up", PATIENCE)
            self.assertIn("containerd-hung", self.codes())
        self.wait_for_task("late", "Running")
        wait_until(lambda: not self.codes(), "the warning clears")
        wait_until(lambda: self.container(ready)["State"]["Error"], "the start has ended")
        self.assertEqual(self.container(ready)["State"]["Status"], "created")

    def test_a_health_check_that_cannot_run_has_no_result(self):
        self.service("web", "--health-cmd", "true", "--health-interval", "1s",
                     "--health-retries", "1")
        task = self.wait_for_task("web", "Running")
        with self.hung_containerd():
            # A user's exec times out after the same calls as a check that began before it.
            wait_until(lambda: "containerd-hung" in self.codes(), "the node warns", PATIENCE)
            self.lab.on("h1", "shoal", "exec", self.shoal("ps", "-q").stdout.split()[0], "true",
                        check=False, timeout=PATIENCE)
        checked = self.container(task)["State"]["Health"]["Log"][-1]
        wait_until(lambda: self.container(task)["State"]["Health"]["Log"][-1] != checked,
                   "the checks go on")
        self.assertEqual(self.tasks("web", "Running"), [task])
        wait_until(lambda: not self.codes(), "the warning clears")

    def test_a_new_daemon_finds_the_hang_and_a_restart_of_containerd_ends_it(self):
        with self.hung_containerd():
            wait_until(lambda: "containerd-hung" in self.codes(), "an idle node warns", PATIENCE)
            self.lab("restart", "h1")
            wait_until(lambda: "containerd-hung" in self.codes(), "it warns again", PATIENCE)
            self.containerd.process.kill()
            self.containerd.process.wait()
        self.containerd.socket.unlink()
        self.containerd.start()
        wait_until(lambda: not self.codes(), "the warning clears")

    def test_a_stalled_disk(self):
        # Otherwise the earlier case's containers would hang first, and no creation would begin.
        wait_until(lambda: not self.shoal("ps", "-q").stdout, "no earlier container runs")
        # Only the daemon sees this file system, which is enough to create a container.
        image = self.files / "disk"
        run("mkfs.ext4", "-q", image, "32M")
        mounted = self.lab.on("h1", "mount", "--mkdir", "-o", "loop", image, self.directory,
                              check=False)
        if mounted.returncode != 0:
            self.skipTest("cannot mount a loop device: " + mounted.stderr)
        self.addCleanup(self.lab.on, "h1", "umount", "--lazy", self.directory)
        self.lab.on("h1", "fsfreeze", "--freeze", self.directory)
        try:
            self.service("stuck")
            task = self.wait_for_task("stuck", GIVEN_UP)
            self.assertIn("disk-stalled", self.codes())
        finally:
            self.lab.on("h1", "fsfreeze", "--unfreeze", self.directory)
        wait_until(lambda: "disk-stalled" not in self.codes(), "the warning clears")
        created = wait_until(lambda: self.container(task), "the creation has ended")
        self.assertEqual((created["State"]["Status"], created["State"]["Error"]), ("created", ""))


if __name__ == "__main__":
    main()
