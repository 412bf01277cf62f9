#!/usr/bin/env python3
"""Copies from and to containers, export and changes, through the Docker API and `shoal cp`."""
import base64
import bz2
import gzip
import hashlib
import http.client
import io
import json
import lzma
import os
import socket
import subprocess
import tarfile
import tempfile
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from lab import run, wait_until

STREAM_BYTES = int(os.environ.get("SHOAL_STREAM_BYTES", 128 << 20))
IDLE = ("busybox", "sleep", "1000")
FILE, DIRECTORY, LINK, HARD = tarfile.REGTYPE, tarfile.DIRTYPE, tarfile.SYMTYPE, tarfile.LNKTYPE


def archive(*entries):
    """Each entry is (name, type, content or link target)."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for name, kind, value in entries:
            entry = tarfile.TarInfo(name)
            entry.type, entry.uid, entry.gid, entry.mtime = kind, 5, 6, 1000
            entry.mode = 0o750 if kind == DIRECTORY else 0o4640
            entry.size, entry.linkname = (len(value), "") if kind == FILE else (0, value)
            tar.addfile(entry, io.BytesIO(value.encode()))
    return out.getvalue()


def contents(data):
    """Maps each name to the content of a file, or else to the entry's type."""
    with tarfile.open(fileobj=io.BytesIO(data)) as tar:
        return {entry.name: tar.extractfile(entry).read() if entry.isreg() else entry.type
                for entry in tar}


class Archives(DockerTest):
    JOIN = False

    def setUp(self):
        self.here = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp")))

    def running(self, *flags, command=IDLE):
        return self.container(f"c{os.urandom(4).hex()}", "--network", "none", *flags, *command)

    def created(self, *flags, command=IDLE):
        made = self.docker("create", "--network", "none", *flags, *command).stdout.strip()
        self.addCleanup(self.docker, "rm", "-fv", made, check=False)
        return made

    def sh(self, container, script):
        return self.docker("exec", container, "sh", "-c", script).stdout

    def request(self, method, container, path, body=None, **query):
        route = f"/containers/{container}/archive"
        return self.api.request(method, route, body, path=path, **query)

    def get(self, container, path):
        response = self.request("GET", container, path)
        self.assertEqual(response.status, 200, response.body)
        return contents(response.body)

    def put(self, container, path, body, **query):
        response = self.request("PUT", container, path, body, **query)
        self.assertEqual(response.status, 200, response.body)

    def refused(self, status, words, *arguments, **query):
        response = self.request(*arguments, **query)
        self.assertEqual(response.status, status, response.body)
        self.assertIn(words, response.json()["message"])

    def stat(self, container, path):
        header = self.request("HEAD", container, path).headers["X-Docker-Container-Path-Stat"]
        return json.loads(base64.b64decode(header))

    def test_every_state_with_volumes_and_binds(self):
        (self.here / "rw").mkdir()
        (self.here / "file").write_text("bound")
        made = self.created("-v", "/volume", "-v", f"{self.here}/rw:/volume/bind", "-v",
                            f"{self.here}:/ro:ro", "-v", f"{self.here}/file:/etc/file")
        states = ("created", "start", "pause", "kill")
        for state in states:
            if state != "created":
                self.docker(state, made)
            for path in ("/tmp", "/volume", "/volume/bind"):
                self.put(made, path, archive((state, FILE, path)))
                self.assertEqual(self.get(made, f"{path}/{state}"), {state: path.encode()})
            self.refused(400, "volume is marked read-only", "PUT", made, "/ro", archive())
            self.refused(400, "read-only", "PUT", made, "/", archive(("ro/x", FILE, "")))
            self.refused(400, "busy", "PUT", made, "/etc", archive(("file", FILE, "")))
            self.refused(400, "busy", "PUT", made, "/", archive(("volume", FILE, "")))
            self.assertEqual(self.get(made, "/etc/file"), {"file": b"bound"})
            exported = contents(self.api.request("GET", f"/containers/{made}/export").body)
            self.assertEqual(exported[f"tmp/{state}"], b"/tmp")
            self.assertEqual([name for name in exported if name.startswith(("volume/", "ro/"))], [])
        self.assertEqual(sorted(os.listdir(self.here / "rw")), sorted(states))
        self.docker("start", made)
        self.assertEqual(self.sh(made, "cat /tmp/kill /volume/created"), "/tmp/volume")

    def test_a_read_only_root(self):
        for make in (self.created, self.running):
            made = make("--read-only", "-v", f"{self.here}:/data")
            self.refused(400, "rootfs is marked read-only", "PUT", made, "/tmp", archive())
            self.put(made, "/data", archive(("file", FILE, "x")))

    def test_names_links_and_special_files(self):
        made = self.running()
        self.sh(made, "mkdir /d; echo x >/d/f; mkfifo /d/p; mknod /d/c c 1 5; ln -s ../../d /www/l")
        inside = {"/c": tarfile.CHRTYPE, "/f": b"x\n", "/p": tarfile.FIFOTYPE, "": DIRECTORY}
        for path, top in (("d", "d"), ("/d/.", "."), ("/www/l/", "l"), ("/../www/l/./", ".")):
            self.assertEqual(self.get(made, path), {top + k: v for k, v in inside.items()})
        self.assertEqual(self.get(made, "/www/l"), {"l": LINK})
        link = self.stat(made, "/www/l")
        self.assertEqual((link["name"], link["mode"], link["linkTarget"]),
                         ("l", 1 << 27 | 0o777, "/d"))
        everything = self.get(made, "/")
        self.assertEqual(everything["/d/f"], b"x\n")
        self.assertEqual([n for n in everything if n.startswith(("/proc/", "/sys/", "/dev/"))], [])
        self.put(made, "/www/l", archive(("p", FILE, "no pipe"), ("c", FILE, "no device")))
        self.assertEqual(self.sh(made, "cat /d/p /d/c"), "no pipeno device")
        for method in ("GET", "PUT"):
            self.refused(404, f"Could not find the file /x in container {made}", method, made, "/x")
            self.refused(404, "No such container: none", method, "none", "/")
            self.refused(400, "not a directory", method, made, "/etc/passwd/")
            self.refused(400, "cannot be empty", method, made, "")
            self.refused(400, "such as /proc", method, made, "/proc/1")
            self.refused(400, "symbolic links", method, made, "/proc/1/root/etc")

    def test_owners_types_and_compression(self):
        made = self.running("-u", "web")
        data = archive(("d", DIRECTORY, ""), ("d/f", FILE, "x"), ("d/h", HARD, "d/f"),
                       ("/implied/f", FILE, ""))
        describe = "cd /tmp; stat -c '%u:%g %a %h %Y' d d/f; stat -c '%u:%g %a' implied"
        for compress in (bytes, gzip.compress, bz2.compress, lzma.compress):
            self.put(made, "/tmp", compress(data))
            self.assertEqual(self.docker("exec", "-u0", made, "sh", "-c", describe).stdout,
                             "5:6 750 2 1000\n5:6 4640 2 1000\n0:0 755\n")
        self.put(made, "/tmp", data, copyUIDGID=1)
        self.assertEqual(self.sh(made, "stat -c %u:%g /tmp/d /tmp/d/f"), "33:33\n33:33\n")
        for entry in (("d", FILE, "file"), ("d", DIRECTORY, "")):
            self.refused(400, "cannot overwrite", "PUT", made, "/tmp", archive(entry),
                         noOverwriteDirNonDir=1)
            self.put(made, "/tmp", archive(entry))
        self.assertEqual(self.get(made, "/tmp/d"), {"d": DIRECTORY})
        self.put(made, "/tmp", b"")
        for damaged in (b"no archive" * 100, data[:1100], gzip.compress(data)[:40]):
            self.refused(400, "not a tar archive", "PUT", made, "/tmp", damaged)

    def test_nothing_leaves_the_container(self):
        (self.here / "secret").write_text("host")
        up = "../" * 20 + str(self.here)
        for made in (self.created(), self.running()):
            for entries in ([(f"{up}/new", FILE, "")], [("l", LINK, up)],
                            [("h", HARD, f"{up}/secret")],
                            [("l", LINK, str(self.here)), ("l/new", FILE, "")]):
                self.refused(400, "the archive is unsafe", "PUT", made, "/tmp", archive(*entries))
            self.refused(404, "Could not find", "GET", made, "/tmp/l/secret")
        # The container keeps exchanging a directory and a link to the host's directory.
        made = self.running(command=("busybox", "sh", "-c", f"""cd /tmp; mkdir d; ln -s {up} l
            echo own >d/secret; while :; do mv -T d x; mv -T x d; mv -T l x; mv -T x l; done"""))
        for _ in range(100):
            self.request("PUT", made, "/tmp/x", archive(("new", FILE, "")))
            self.assertNotIn(b"host", self.request("GET", made, "/tmp/x/secret").body)
        self.assertEqual(os.listdir(self.here), ["secret"])

    def test_the_map_of_a_sparse_file_is_bounded(self):
        container = self.running()
        for blocks, status in ((10, 200), (3_000_000, 400)):
            data = f"{blocks}\n".encode() + b"0\n0\n" * blocks
            data += bytes(-len(data) % tarfile.BLOCKSIZE)
            entry = tarfile.TarInfo("sparse")
            entry.size = len(data)
            entry.pax_headers = {"GNU.sparse.major": "1", "GNU.sparse.minor": "0",
                                 "GNU.sparse.realsize": "0"}
            response = self.request("PUT", container, "/tmp", entry.tobuf() + data + bytes(1024))
            self.assertEqual(response.status, status, response.body)
        self.assertIn(b"metadata", response.body)

    def test_changes(self):
        made = self.running()
        self.assertEqual(self.api("GET", f"/containers/{made}/changes"), [])
        self.sh(made, "mkdir /foo; echo >/foo/bar; rm -r /www /bin/vi; mkdir /www; "
                      "echo >>/etc/passwd")
        expected = ["C /bin", "D /bin/vi", "C /etc", "C /etc/passwd", "A /foo", "A /foo/bar",
                    "C /www", "D /www/index.html"]
        self.assertEqual(self.docker("diff", made).stdout.splitlines(), expected)
        self.docker("kill", made)
        self.assertEqual(self.docker("diff", made).stdout.splitlines(), expected)

    def test_changes_to_an_image_of_several_layers(self):
        layers = [(self.files / "busybox.tar").read_bytes(),
                  archive(("www/.wh.index.html", FILE, ""), ("www/second", FILE, ""))]
        config = {"architecture": self.api("GET", "/version")["Arch"], "os": "linux", "rootfs": {
            "type": "layers",
            "diff_ids": ["sha256:" + hashlib.sha256(layer).hexdigest() for layer in layers]}}
        manifest = [{"Config": "config", "RepoTags": ["layered:1"], "Layers": ["0", "1"]}]
        for name, data in (("config", json.dumps(config).encode()), ("0", layers[0]),
                           ("manifest.json", json.dumps(manifest).encode()), ("1", layers[1])):
            (self.here / name).write_bytes(data)
        run("tar", "-cf", self.files / "layered.tar", "-C", self.here, *os.listdir(self.here))
        self.docker("load", "-i", self.files / "layered.tar")
        made = self.created(command=("layered:1", "true"))
        self.put(made, "/www", archive(("index.html", FILE, ""), ("second", FILE, "")))
        self.assertEqual(self.docker("diff", made).stdout.splitlines(),
                         ["C /www", "A /www/index.html", "C /www/second"])

    def test_a_stalled_copy_delays_a_start_or_a_removal_only_briefly(self):
        starting, leaving = self.created(), self.created()
        self.put(leaving, "/", archive(("big", FILE, "x" * (8 << 20))))
        download = self.enterContext(self.api.open("GET", f"/containers/{leaving}/export"))
        upload = self.enterContext(socket.socket(socket.AF_UNIX))
        upload.connect(self.sockets["h1"])
        data = archive(("first", FILE, ""), ("second", FILE, "x" * 100000))
        upload.sendall(f"PUT /containers/{starting}/archive?path=/tmp HTTP/1.1\r\nHost: docker\r\n"
                       f"Content-Length: {len(data)}\r\n\r\n".encode() + data[:50000])
        wait_until(lambda: "first" in self.docker("diff", starting).stdout, "the upload has begun")
        removal = self.start_docker("rm", leaving)
        self.docker("start", starting)
        self.assertEqual(self.sh(starting, "ls -A /tmp"), "first\n")
        self.assertEqual(removal.wait(timeout=60), 0)
        with self.assertRaises(http.client.IncompleteRead):
            download.read()

    def test_a_large_file_passes_in_constant_memory(self):
        def peak():
            status = Path(f"/proc/{self.lab.env('h1')['PID']}/status").read_text()
            return int(status.split("VmHWM:")[1].split()[0]) << 10

        def digest(name):
            with open(self.here / name, "rb") as file:
                return hashlib.file_digest(file, "sha256").digest()
        made = self.created()
        block = os.urandom((1 << 20) - 8)
        with open(self.here / "in", "wb") as file:
            for i in range(STREAM_BYTES >> 20):
                file.write(i.to_bytes(8, "big") + block)
        before = peak()
        self.docker("cp", self.here / "in", f"{made}:/big", timeout=600)
        self.docker("cp", f"{made}:/big", self.here / "out", timeout=600)
        self.assertEqual(digest("out"), digest("in"))
        self.assertLess(peak() - before, 32 << 20)

    def test_shoal_cp_follows_dockers_rules(self):
        made = self.running()
        shoal = (Path(os.environ["SHOAL_BIN_DIR"]) / "shoal", "--socket",
                 self.lab.env("h1")["SOCKET"], "cp")
        prepare = "mkdir -p s/dir t/dir; echo 1 >s/file; echo 2 >s/dir/ü; ln -s dir s/link; " \
                  "echo 3 >t/file; ln -s dir t/link"
        describe = "find t | sort; find t -type f | sort | xargs cat; find t -type l | sort"
        cases = [("file", "new1"), ("file", "file"), ("file", "dir"), ("file", "none/"),
                 ("dir", "new2"), ("dir", "file"), ("dir", "link"), ("dir/.", "dir"),
                 ("dir/.", "new3/"), ("link", "new4"), ("-L", "link", "dir"), ("link/", "new5"),
                 ("none", "new6"), ("file", "none/new")]
        results = {}
        for name, copy in (("docker", lambda *a: self.docker("cp", *a, check=False)),
                           ("shoal", lambda *a: run(*shoal, *a, check=False))):
            local, remote = self.here / name, f"{made}:/{name}"
            run("sh", "-c", f"mkdir {local}; cd {local}; {prepare}")
            self.sh(made, f"mkdir /{name}; cd /{name}; {prepare}")
            results[name] = (
                [copy(*flags, f"{source}/s/{old}", f"{destination}/t/{new}").returncode == 0
                 for source, destination in ((local, remote), (remote, local))
                 for *flags, old, new in cases],
                run("sh", "-c", describe, cwd=local, env={**os.environ, "LC_ALL": "C"}).stdout,
                self.sh(made, f"cd /{name}; {describe}"))
        self.assertEqual(results["shoal"], results["docker"])
        self.assertEqual(results["shoal"][0].count(False), 8)

        subprocess.run([*shoal, "-", f"{made}:/tmp"], input=archive(("f", FILE, "x")), check=True)
        self.assertEqual(contents(subprocess.check_output([*shoal, f"{made}:/tmp/f", "-"])),
                         {"f": b"x"})
        for flags, expected in (((), (0, 0o640)), (("-a",), (5, 0o4640))):
            run(*shoal, *flags, f"{made}:/tmp/f", self.here)
            found = (self.here / "f").stat()
            self.assertEqual((found.st_uid, found.st_mode & 0o7777), expected)


if __name__ == "__main__":
    main()
