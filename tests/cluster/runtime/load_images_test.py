"""`shoal load` and `shoal import` with archives as people carry them."""
import bz2
import gzip
import json
import lzma
import subprocess

import search_path  # noqa: F401
from containers import main
from images import ImagesTest
from lab import run
from registry import digest_of, tar_of


class LoadImagesTest(ImagesTest):
    def load(self, content, check=True):
        (self.files / "input").write_bytes(content)
        return self.shoal("load", "-i", self.files / "input", check=check)

    def test_any_compression_from_a_file_or_a_pipe(self):
        packers = {"gzip": gzip.compress, "bzip2": bz2.compress,
                   "xz": lambda data: lzma.compress(data, preset=0)}
        for tool in ("zstd", "lz4"):
            packers[tool] = lambda data, tool=tool: subprocess.check_output([tool], input=data)
        for name, pack in packers.items():
            with self.subTest(name):
                packed = pack(self.archive(f"app:{name}", name).read_bytes())
                self.assertEqual(self.load(packed).stdout, f"Loaded image: app:{name}\n")
                self.assertEqual(self.version(f"app:{name}"), name)
                piped = self.lab.on("h1", "sh", "-c", 'cat "$0" | shoal load', self.files / "input")
                self.assertEqual(piped.stdout, f"Loaded image: app:{name}\n")

    def test_import_takes_any_compression(self):
        for pack in (gzip.compress, bz2.compress):
            (self.files / "input").write_bytes(pack(self.base))
            self.shoal("import", self.files / "input", "imported")
            self.assertEqual(self.run_image("imported", "echo", "hello").stdout, "hello\n")

    def test_several_images_with_linked_and_compressed_layers(self):
        top = tar_of([("version", b"child")])

        def config(*layers):
            return json.dumps({"rootfs": {"diff_ids": list(map(digest_of, layers))}}).encode()

        index = [{"Config": "child.json", "RepoTags": ["child:1", "child:2"],
                  "Layers": ["b/layer.tar", "./c/layer.tar"]},
                 {"Config": "./base.json", "RepoTags": ["base:1"], "Layers": ["a/layer.tar"]}]
        self.load(tar_of([("./manifest.json", json.dumps(index).encode()),
                          ("./b/layer.tar", "../a/layer.tar"), ("/a/layer.tar", self.base),
                          ("c//layer.tar", lzma.compress(top)), ("base.json", config(self.base)),
                          ("./child.json", config(self.base, top))]))
        self.assertEqual(sorted(self.images()), ["base:1", "child:1", "child:2"])
        self.assertEqual(self.version("child:2"), "child")

    def test_an_oci_layout_keeps_its_names(self):
        layout = self.files / "layout"
        for version in ("1", "2"):
            run("skopeo", "--insecure-policy", "copy",
                f"docker-archive:{self.archive('x:1', version)}", f"oci:{layout}:app:{version}")
        run("tar", "-C", layout, "-cf", self.files / "layout.tar", ".")
        self.shoal("load", "-i", self.files / "layout.tar")
        self.assertEqual([self.version("app:1"), self.version("app:2")], ["1", "2"])

    def test_a_bad_archive_is_refused_and_leaves_nothing(self):
        whole = self.archive("app:1", "intact").read_bytes()
        for content, message in ((b"", "is empty"), (b"some text\n" * 200, "not a tar archive"),
                                 (whole[:len(whole) // 2], "damaged"),
                                 (gzip.compress(whole)[:100000], "damaged"),
                                 (whole.replace(b"intact", b"broken"), "damaged"),
                                 (tar_of([("../manifest.json", b"[]")]), "unsafe"),
                                 (self.archive("app\x1b[2J:1").read_bytes(), r'"app\x1b[2J:1"'),
                                 (self.base, "shoal import")):
            with self.subTest(message):
                self.assertIn(message, self.load(content, check=False).stderr)
                self.assertEqual((self.images(), self.work_files()), ({}, []))

    def test_an_empty_entrypoint_means_none(self):
        self.shoal("load", "-i", self.archive("app:1", Entrypoint=[""], Cmd=["echo", "hello"]))
        self.assertEqual(self.run_image("app:1").stdout, "hello\n")

    def test_an_image_for_another_platform_is_named(self):
        warning = "platform (linux/s390x) does not match"
        loaded = self.shoal("load", "-i", self.archive("app:1", architecture="s390x"))
        self.assertIn(warning, loaded.stderr)
        self.assertIn(warning, self.run_image("app:1", "true").stderr)


if __name__ == "__main__":
    main()
