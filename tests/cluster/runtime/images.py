"""The fixture of the suites that load and pull images."""
from pathlib import Path

from containers import ContainerdTest, root_file_system
from lab import run
from registry import docker_archive, tar_of


class ImagesTest(ContainerdTest):
    """One host, whose images all start from the layer `base`."""
    HOSTS = 1
    JOIN = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "root.tar")
        cls.base = (cls.files / "root.tar").read_bytes()

    def setUp(self):
        self.addCleanup(self.remove_images)

    def shoal(self, *words, check=True):
        return self.lab.shoal("h1", *words, check=check)

    def images(self):
        """Returns the digest of each image by its name."""
        rows = self.shoal("images", "--format", "{{.Repository}}:{{.Tag}} {{.Digest}}").stdout
        return dict(row.split() for row in rows.splitlines())

    def remove_images(self):
        # Each rmi removes one name, and an image is listed once for each of its names.
        for image in self.shoal("images", "-q").stdout.split():
            self.shoal("rmi", "-f", image)

    def archive(self, name, version="1", **settings):
        """Returns an archive of an image that has `version` in the file /version."""
        layers = [self.base, tar_of([("version", version.encode())])]
        return docker_archive(self.files / "image.tar", name, layers, **settings)

    def run_image(self, name, *command):
        return self.shoal("run", "--rm", "--pull", "never", "--network", "none", name, *command)

    def version(self, name):
        return self.run_image(name, "cat", "/version").stdout

    def ctr(self, *words):
        """Returns the rows that containerd's own client prints."""
        client = ["ctr", "-a", self.containerd.socket]
        namespace = run(*client, "namespaces", "ls", "-q").stdout.strip()
        return run(*client, "-n", namespace, *words).stdout.splitlines()[1:]

    def work_files(self):
        return list(Path(self.lab.env("h1")["LOG"]).parent.glob("containers/incoming/*"))

    def start(self, *words):
        process = self.lab.start("h1", "shoal", *words)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process
