"""A fixture for container tests: one host, its own containerd, and the busybox image `box`."""
from pathlib import Path

from containers import ContainerdTest, root_file_system
from lab import run

SLEEP = ("sleep", "1000")


class OneHostTest(ContainerdTest):
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "root.tar")
        cls.lab.shoal("h1", "import", cls.files / "root.tar", "box")
        cls.directory = Path(cls.lab.env("h1")["STATE_DIR"]).parent / "containers"

    def shoal(self, *words, check=True):
        return self.lab.shoal("h1", *words, check=check)

    def script(self, text):
        """Runs commands back to back, without the delay of entering the host for each."""
        return self.lab.on("h1", "sh", "-ec", text, timeout=180).stdout

    def refused(self, message, *words):
        done = self.shoal(*words, check=False)
        self.assertNotEqual(done.returncode, 0, words)
        self.assertIn(message, done.stderr)

    def create(self, name, *flags, command=SLEEP, image="box"):
        """Returns the id of a container that is removed after the test."""
        self.addCleanup(self.shoal, "rm", "-f", name)
        return self.shoal("create", "--name", name, *flags, image, *command).stdout.strip()

    def start(self, name, *flags, **options):
        container = self.create(name, *flags, **options)
        self.shoal("start", name)
        return container

    def service(self, name, *flags, command=SLEEP):
        self.addCleanup(self.shoal, "service", "rm", name)
        self.shoal("service", "create", "-d", "--name", name, "--restart-condition", "none",
                   "--stop-grace-period", "0s", *flags, "box", *command)

    def inspect(self, container):
        return self.lab.json("h1", "inspect", container)[0]

    def names(self):
        return self.shoal("ps", "-a", "--format", "{{.Names}}").stdout.split()

    def ctr(self, *arguments, check=True):
        ctr = ("ctr", "--address", self.containerd.socket)
        namespace, = run(*ctr, "namespaces", "ls", "-q").stdout.split()
        return run(*ctr, "-n", namespace, *arguments, check=check).stdout
