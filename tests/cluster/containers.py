"""A containerd of the test's own, and images made of Debian's busybox."""
import hashlib
import io
import json
import os
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

import lab
from lab import ClusterTest, wait_until

BUSYBOX = Path("/usr/bin/busybox")
PROGRAMS = ("containerd", "containerd-shim-runc-v2", "runc", "ctr", "skopeo", "docker-registry")
# These plugins of containerd 1.6 to 2.x would create files and sockets outside its directory.
UNUSED_PLUGINS = ["io.containerd." + name for name in (
    "grpc.v1.cri", "cri.v1.images", "cri.v1.runtime", "nri.v1.nri", "internal.v1.opt")]


def missing():
    """What is not installed of the packages that these tests need."""
    return [name for name in PROGRAMS if not shutil.which(name)] + \
        ([] if BUSYBOX.exists() else [str(BUSYBOX)])


def main():
    """Runs the tests of the calling file, or skips them when a program is missing."""
    if missing():
        print("SKIPPED: not installed: " + ", ".join(missing()), file=sys.stderr)
        sys.exit(lab.SKIPPED)
    lab.main()


class Containerd:
    """Runs outside all hosts, as one that several of them share."""

    def __init__(self):
        # Not below /run, which every host of the lab has for itself.
        self.directory = Path(tempfile.mkdtemp(prefix="shoal-containerd-", dir="/var/lib"))
        self.socket = self.directory / "containerd.sock"
        self.config = self.directory / "config.toml"
        self.config.write_text(f"version = 2\ndisabled_plugins = {json.dumps(UNUSED_PLUGINS)}\n")
        self.log = open(self.directory / "log", "wb")
        self.start()

    def start(self, *wrapper):
        self.process = subprocess.Popen(
            [*wrapper, "containerd", "--config", self.config, "--root", self.directory / "root",
             "--state", self.directory / "state", "--address", self.socket],
            stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log, start_new_session=True)
        wait_until(self.socket.exists, "containerd listens")

    def end(self):
        """Its containers go on."""
        self.process.send_signal(signal.SIGTERM)
        self.process.wait(timeout=30)

    def stop(self):
        """The lab took its containers along before."""
        self.end()
        self.log.close()
        shutil.rmtree(self.directory)


class ContainerdTest(ClusterTest):
    """A cluster whose hosts share a containerd, and a directory for this test's files."""

    @classmethod
    def setUpClass(cls):
        cls.containerd = Containerd()
        cls.addClassCleanup(cls.containerd.stop)
        os.environ["SHOAL_LAB_CONTAINERD"] = str(cls.containerd.socket)
        cls.addClassCleanup(os.environ.pop, "SHOAL_LAB_CONTAINERD", None)
        super().setUpClass()
        directory = tempfile.TemporaryDirectory()
        cls.addClassCleanup(directory.cleanup)
        cls.files = Path(directory.name)


class Registry:
    """Debian's docker-registry, on the loopback of a host."""
    ADDRESS = "127.0.0.1:5000"

    def __init__(self, test, host):
        self.lab, self.host = test.lab, host
        self.directory = test.files / "registry"
        self.directory.mkdir(exist_ok=True)
        config = self.directory / "config.yml"
        config.write_text(f"version: 0.1\nlog: {{level: error}}\n"
                          f"storage: {{filesystem: {{rootdirectory: {self.directory}}}}}\n"
                          f"http: {{addr: '{self.ADDRESS}'}}\n")
        process = test.lab.start(host, "docker-registry", "serve", config)
        test.addCleanup(process.communicate)
        test.addCleanup(process.terminate)
        wait_until(lambda: test.lab.on(host, "curl", "-sf", f"http://{self.ADDRESS}/v2/",
                                       check=False).returncode == 0, "the registry answers")

    def push(self, source, name):
        """Returns the name to pull it by."""
        whole = f"{self.ADDRESS}/{name}"
        self.lab.on(self.host, "skopeo", "--insecure-policy", "copy", "-q",
                    "--dest-tls-verify=false", source, f"docker://{whole}")
        return whole


def saved_image(path, root, name, **settings):
    """What `docker save` would write of an image with that one layer."""
    layer = Path(root).read_bytes()
    diff = "sha256:" + hashlib.sha256(layer).hexdigest()
    config = json.dumps({"architecture": "amd64", "os": "linux",
                         "config": {"Cmd": ["sh"], **settings},
                         "rootfs": {"type": "layers", "diff_ids": [diff]}}).encode()
    manifest = json.dumps([{"Config": "config.json", "RepoTags": [name],
                            "Layers": ["layer.tar"]}]).encode()
    with tarfile.open(path, "w") as tar:
        for file, content in (("config.json", config), ("layer.tar", layer),
                              ("manifest.json", manifest)):
            entry = tarfile.TarInfo(file)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))


def root_file_system(path):
    """A tar with busybox, its applets and a page to serve."""
    applets = subprocess.run([BUSYBOX, "--list"], capture_output=True, text=True, check=True)
    with tarfile.open(path, "w") as tar:
        def add(name, content=None, **fields):
            entry = tarfile.TarInfo(name)
            for key, value in fields.items():
                setattr(entry, key, value)
            entry.size = len(content or b"")
            tar.addfile(entry, io.BytesIO(content or b""))
        for directory in ("bin", "etc", "tmp", "www"):
            add(directory, type=tarfile.DIRTYPE, mode=0o1777 if directory == "tmp" else 0o755)
        add("bin/busybox", BUSYBOX.read_bytes(), mode=0o755)
        for applet in applets.stdout.split():
            if applet != "busybox":
                add(f"bin/{applet}", type=tarfile.SYMTYPE, linkname="busybox")
        add("etc/passwd", b"root:x:0:0::/:/bin/sh\nweb:x:33:33::/www:/bin/sh\n", mode=0o644)
        add("www/index.html", b"the page\n", mode=0o644)
    os.chmod(path, 0o644)
