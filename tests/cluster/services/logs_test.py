#!/usr/bin/env python3
"""`service logs`: what tasks on all hosts wrote, asked for on any manager; followed while tasks
come and go, a host's daemon restarts and the leader is lost; who does not answer is named."""
import re
import subprocess
import sys

import search_path  # noqa: F401
from containers import ContainerdTest, missing, root_file_system
from lab import SKIPPED, main, slow, wait_until

# One line a tenth of a second, numbered, so that a gap or a repetition shows.
COUNTER = ("sh", "-c", "i=0; while true; do i=$((i+1)); echo line $i; sleep 0.1; done")
QUIET = ("sh", "-c", "echo hello; echo trouble >&2; exec sleep 1000")


class Logs(ContainerdTest):
    HOSTS = 4
    MANAGERS = 3

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root = cls.files / "root.tar"
        root_file_system(root)
        for host in cls.hosts:
            cls.lab.shoal(host, "import", "-c", 'CMD ["sh"]', root, "box")

    def service(self, name, *flags, command=QUIET):
        self.lab.shoal("h2", "service", "create", "--name", name, "--stop-grace-period", "0s",
                       *flags, "box", *command)
        self.addCleanup(self.lab.shoal, "h2", "service", "rm", "-d", name, check=False)

    def follow(self, host, *arguments):
        """Reads until it is ended; the file has what it printed."""
        path = self.files / f"log-{self.id()}"
        with open(path, "wb") as out:
            reader = subprocess.Popen(
                self.lab.command(host, "shoal", "service", "logs", "-f", *arguments),
                stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.STDOUT,
                env=self.lab.environment)
        self.addCleanup(reader.wait)
        self.addCleanup(reader.terminate)
        return reader, path

    def test_lines_of_all_hosts_on_any_manager(self):
        self.service("web", "--replicas", "4", "--replicas-max-per-node", "1")
        for host in ("h1", "h2", "h3"):
            said = self.lab.shoal(host, "service", "logs", "web")
            lines = said.stdout.splitlines()
            self.assertEqual(len(lines), 4)
            form = re.compile(r"web\.\d\.[0-9a-z]{12}@(h\d)    \| hello")
            self.assertEqual({form.fullmatch(line).group(1) for line in lines}, set(self.hosts))
            self.assertEqual(said.stderr.count("| trouble"), 4)
        task = self.lab.shoal("h1", "service", "ps", "-q", "web").stdout.split()[0]
        raw = self.lab.shoal("h3", "service", "logs", "--raw", task[:12])
        self.assertEqual((raw.stdout, raw.stderr), ("hello\n", "trouble\n"))
        tail = self.lab.shoal("h1", "service", "logs", "--tail", "1", "web")
        self.assertEqual((tail.stdout, tail.stderr.count("trouble")), ("", 4))
        refused = self.lab.shoal("h4", "service", "logs", "web", check=False)
        self.assertIn("this node is a worker", refused.stderr)
        refused = self.lab.shoal("h2", "service", "logs", "wbe", check=False)
        self.assertEqual(refused.returncode, 3)
        self.assertIn("no such task or service: wbe", refused.stderr)

        self.lab("kill", "h4")
        self.addCleanup(self.lab, "start", "h4", check=False)
        said = self.lab.shoal("h2", "service", "logs", "web")
        self.assertEqual(said.stdout.count("hello"), 3)
        self.assertIn("node h4 is not responding", said.stderr)

    def test_much_of_it_arrives_whole_and_in_order(self):
        self.service("flood", "--constraint", "node.hostname==h4", "--restart-condition", "none",
                     "--mode", "replicated-job", command=("seq", "200000"))
        said = self.lab.shoal("h2", "service", "logs", "--raw", "flood").stdout.split()
        self.assertEqual(said, [str(i) for i in range(1, 200001)])

    @slow
    def test_who_follows_misses_nothing_when_daemons_go(self):
        self.service("count", "--constraint", "node.hostname==h4", command=COUNTER)
        reader, path = self.follow("h2", "--raw", "count")

        def count():
            return path.read_text().count("line")

        wait_until(lambda: count() > 5, "lines come")
        self.lab("restart", "h4")
        seen = count()
        wait_until(lambda: count() > seen + 20, "they come again when the host's daemon does")
        nodes = self.lab.shoal("h2", "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}")
        leader = next(row.split()[0] for row in nodes.stdout.splitlines() if "Leader" in row)
        if leader != "h2":
            self.lab("kill", leader)
            self.addCleanup(self.lab, "start", leader, check=False)
            seen = count()
            wait_until(lambda: count() > seen + 20, "and when another manager leads")
        self.lab.shoal("h2", "service", "scale", "-d", "count=2")
        wait_until(lambda: path.read_text().count("line 1\n") == 2, "a later task is read, too")
        self.lab.shoal("h2", "service", "scale", "-d", "count=1")
        self.lab.shoal("h2", "service", "rm", "count")
        self.assertEqual(reader.wait(timeout=60), 0, "with the service it ends")
        numbers = [int(line.split()[1]) for line in path.read_text().splitlines()
                   if line.startswith("line")]
        first = numbers[:numbers.index(1, 1)]
        self.assertEqual(first, list(range(1, len(first) + 1)), "no line is missing or there twice")


if __name__ == "__main__":
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    main()
