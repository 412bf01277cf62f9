"""A registry for cluster tests, and the images to push to it."""
import base64
import hashlib
import io
import json
import re
import tarfile
import tempfile
from pathlib import Path

from lab import run, wait_until

USER = "alice"
PASSWORD = "open-sesame-42"
# docker-registry accepts only bcrypt, which Python's library lacks. This is PASSWORD at cost 4.
PASSWORD_HASH = "$2b$04$CzDlCyIW9l4l.GKWam0l6e8IkPkyaGw0xCoqx4qlrh8rTG9roAyJe"
MANIFEST_LIST = "application/vnd.docker.distribution.manifest.list.v2+json"
MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"


def digest_of(content):
    return "sha256:" + hashlib.sha256(content).hexdigest()


def tar_of(members):
    """Returns a tar of (name, content) pairs. Content that is a str is a symlink's target."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for name, content in members:
            entry = tarfile.TarInfo(name)
            if isinstance(content, str):
                entry.type, entry.linkname, content = tarfile.SYMTYPE, content, b""
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))
    return out.getvalue()


def docker_archive(path, name, layers, architecture="amd64", created=None, **settings):
    """Writes what `docker save` would. Each layer is a tar's bytes, and settings are as in Env=."""
    diff_ids = [digest_of(layer) for layer in layers]
    config = {"architecture": architecture, "os": "linux", "config": {"Cmd": ["sh"], **settings},
              "rootfs": {"type": "layers", "diff_ids": diff_ids}}
    if created:
        config["created"] = created
    names = [f"{number}/layer.tar" for number in range(len(layers))]
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": names}]
    Path(path).write_bytes(tar_of([("config.json", json.dumps(config).encode()),
                                   *zip(names, layers),
                                   ("manifest.json", json.dumps(manifest).encode())]))
    return path


class Registry:
    """Debian's docker-registry on a host of the lab.

    `cleanup` is the test's addCleanup or addClassCleanup. Other hosts can reach the registry if
    `ip` is the host's own address. With `password`, it admits only USER with PASSWORD. With `tls`,
    it serves a self-signed certificate, which is in the file `self.certificate`.
    """

    def __init__(self, lab, host, cleanup, ip="127.0.0.1", port=5000, password=False, tls=False):
        self.lab, self.host, self.address = lab, host, f"{ip}:{port}"
        self.url = f"{'https' if tls else 'http'}://{self.address}"
        self.credentials = f"{USER}:{PASSWORD}" if password else None
        directory = tempfile.TemporaryDirectory()
        cleanup(directory.cleanup)
        self.directory = Path(directory.name)
        self.certificate = self.directory / "ca.crt"
        config = {"version": "0.1", "log": {"level": "error"}, "http": {"addr": self.address},
                  "storage": {"filesystem": {"rootdirectory": str(self.directory / "data")}}}
        if password:
            (self.directory / "htpasswd").write_text(f"{USER}:{PASSWORD_HASH}\n")
            config["auth"] = {"htpasswd": {"realm": "test", "path": f"{self.directory}/htpasswd"}}
        if tls:
            key = self.directory / "key.pem"
            run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                "-nodes", "-days", "2", "-subj", "/CN=registry", "-keyout", key,
                "-addext", f"subjectAltName=IP:{ip}", "-out", self.certificate)
            config["http"]["tls"] = {"certificate": str(self.certificate), "key": str(key)}
        (self.directory / "config.yml").write_text(json.dumps(config))
        self.process = None
        cleanup(self.stop)
        self.start()

    def start(self):
        self.process = self.lab.start(
            self.host, "sh", "-c", 'exec docker-registry serve "$0/config.yml" >>"$0/log" 2>&1',
            self.directory)
        wait_until(lambda: self.curl("/v2/", check=False).returncode == 0, "the registry answers")

    def stop(self):
        if self.process:
            self.process.terminate()
            self.process.communicate()
        self.process = None

    def curl(self, path, *flags, check=True):
        login = ["-u", self.credentials] if self.credentials else []
        return self.lab.on(self.host, "curl", "-sfk", *login, *flags, self.url + path, check=check)

    def push(self, source, name):
        """Pushes a source of skopeo's, such as docker-archive:FILE. Returns the name to pull."""
        login = ["--dest-creds", self.credentials] if self.credentials else []
        self.lab.on(self.host, "skopeo", "--insecure-policy", "copy", "-q", *login,
                    "--dest-tls-verify=false", source, f"docker://{self.address}/{name}")
        return f"{self.address}/{name}"

    def manifest(self, name):
        """Returns the manifest or manifest list of REPOSITORY:TAG."""
        repository, tag = name.split(":")
        return self.curl(f"/v2/{repository}/manifests/{tag}", "-H", f"Accept: {MANIFEST_LIST}",
                         "-H", f"Accept: {MANIFEST}").stdout.encode()

    def digest(self, name):
        return digest_of(self.manifest(name))

    def push_list(self, name, images):
        """Lists images of one repository, as {architecture: name}. Returns the name to pull."""
        entries = []
        for architecture, image in images.items():
            manifest = self.manifest(image)
            entries.append({"mediaType": MANIFEST, "digest": digest_of(manifest),
                            "size": len(manifest),
                            "platform": {"os": "linux", "architecture": architecture}})
        repository, tag = name.split(":")
        index = {"schemaVersion": 2, "mediaType": MANIFEST_LIST, "manifests": entries}
        self.curl(f"/v2/{repository}/manifests/{tag}", "-X", "PUT", "-d", json.dumps(index),
                  "-H", f"Content-Type: {MANIFEST_LIST}")
        return f"{self.address}/{name}"

    def blob_bytes_sent(self):
        """Returns how many bytes of layers and configurations were downloaded so far."""
        log = (self.directory / "log").read_text()
        return sum(map(int, re.findall(r'"GET \S+/blobs/\S+ HTTP/[\d.]+" 20\d (\d+)', log)))

    def docker_config(self, password=PASSWORD):
        """Returns the config.json that `docker login` would write."""
        auth = base64.b64encode(f"{USER}:{password}".encode()).decode()
        return json.dumps({"auths": {self.address: {"auth": auth}}})
