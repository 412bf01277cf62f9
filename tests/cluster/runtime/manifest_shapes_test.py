#!/usr/bin/env python3
"""Unusual manifests, all of which dockerd 28 pulls."""
import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from lab import SOURCE

SHAPES = """uncompressed zstd docker-zstd tar-named-gzip zstd-named-gzip xz-named-gzip
    bzip2-named-gzip gzip-named-tar docker-layer untyped-layer foreign no-size small-size large-size
    repeated-layer bare-config octet-config config-size nested no-platform sha512-sibling""".split()


class Shapes(DockerTest):
    JOIN = False

    def setUp(self):
        registry = self.enterContext(self.lab.start(
            "h1", "python3", "-B", SOURCE / "tests/cluster/programs/shapes_registry.py"))
        self.addCleanup(registry.terminate)
        self.assertEqual(registry.stdout.readline(), "ready\n")

    def test_each_shape_has_its_files_and_can_be_saved(self):
        for shape in SHAPES:
            with self.subTest(shape):
                image = f"127.0.0.1:5000/{shape}"
                self.docker("pull", image)
                self.docker("save", "-o", self.files / "saved", image)
                self.docker("rmi", image)
                self.docker("load", "-i", self.files / "saved")
                self.docker("create", "--name", shape, "--network=none", image, "none")
                self.docker("cp", f"{shape}:/shape", self.files)
                self.assertEqual((self.files / "shape").read_text(), shape)

    def test_an_image_without_layers(self):
        self.docker("pull", "127.0.0.1:5000/no-layers")
        self.assertIn("no-layers", self.docker("images").stdout)


if __name__ == "__main__":
    main()
