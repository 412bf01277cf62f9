"""Images of nginx and PostgreSQL, assembled from Debian's packages the way a Dockerfile would be.

`deploy/install-packages image` unpacks the packages. The shared libraries come from this machine.
Every image has several layers, runs as a user other than root, and has a health check that prints.
"""
import gzip
import hashlib
import io
import json
import platform
import re
import tarfile
from pathlib import Path

from containers import root_file_system
from lab import run

PACKAGES = Path("/var/cache/shoal-tests/packages")
NGINX = PACKAGES / "nginx"
SERVER = PACKAGES / "postgresql-15"
CLIENT = PACKAGES / "postgresql-client-15"
POSTGRES_BIN = "usr/lib/postgresql/15/bin"
ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
NGINX_UID, POSTGRES_UID = 101, 999
SECOND = 10**9

NGINX_CONF = """\
daemon off;
pid /var/cache/nginx/nginx.pid;
error_log stderr;
events {}
http {
  access_log off;
  client_body_temp_path /var/cache/nginx/body;
  proxy_temp_path /var/cache/nginx/proxy;
  fastcgi_temp_path /var/cache/nginx/fastcgi;
  uwsgi_temp_path /var/cache/nginx/uwsgi;
  scgi_temp_path /var/cache/nginx/scgi;
  server {
    listen 8080;
    root /srv/site;
    location = /orders { proxy_pass http://orders:8000/cgi-bin/orders; }
  }
}
"""

# `GET ?NUMBER` stores an order. Without a number, the reply lists all orders.
ORDERS_CGI = """\
#!/bin/sh
case $QUERY_STRING in
  '') query='select id from orders order by id' ;;
  *[!0-9]*) query='select invalid' ;;
  *) query="insert into orders values ($QUERY_STRING) returning id" ;;
esac
if rows=$(psql -h db -U postgres -qAt -c "$query" 2>&1); then status=200; else status=500; fi
printf 'Status: %s Done\\r\\nContent-Type: text/plain\\r\\n\\r\\n%s\\n' "$status" "$rows"
"""

POSTGRES_ENTRYPOINT = """\
#!/bin/sh
set -e
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  initdb --no-sync --no-locale --auth=trust
  echo 'host all all all trust' >>"$PGDATA/pg_hba.conf"
  echo 'create table orders (id int primary key)' | postgres --single postgres
fi
exec "$@"
"""


def missing():
    return [str(package) for package in (NGINX, SERVER, CLIENT) if not package.is_dir()]


class Layer:
    """A tar file that is written inside a `with` block."""

    def __init__(self, path):
        self.path = path
        self.tar = tarfile.open(path, "w")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.tar.close()

    def file(self, name, text, mode=0o644):
        entry = tarfile.TarInfo(name)
        entry.size, entry.mode = len(text.encode()), mode
        self.tar.addfile(entry, io.BytesIO(text.encode()))

    def directory(self, name, owner, mode):
        entry = tarfile.TarInfo(name)
        entry.type, entry.uid, entry.gid, entry.mode = tarfile.DIRTYPE, owner, owner, mode
        self.tar.addfile(entry)

    def user(self, name, uid):
        self.file("etc/passwd", f"root:x:0:0::/:/bin/sh\n{name}:x:{uid}:{uid}::/:/bin/sh\n")
        self.file("etc/group", f"root:x:0:\n{name}:x:{uid}:\n")

    def programs(self, package, *names):
        """Adds programs of a package with the libraries that they are linked against."""
        for name in names:
            self.tar.add(package / name, name)
        linked = run("ldd", *(package / name for name in names)).stdout
        assert "not found" not in linked, linked
        for library in sorted(set(re.findall(r"(/\S+) \(0x", linked))):
            self.tar.add(Path(library).resolve(), library.lstrip("/"))


def health_check(command):
    return {"Test": ["CMD-SHELL", command], "Interval": SECOND, "Timeout": 20 * SECOND,
            "StartPeriod": 120 * SECOND, "Retries": 3}


class ShopImages:
    """Each method writes an image and returns its name for `skopeo copy`."""

    def __init__(self, directory):
        self.directory = directory
        self.base = directory / "base.tar"
        root_file_system(self.base)
        with Layer(directory / "nginx.tar") as self.nginx:
            self.nginx.programs(NGINX, "usr/sbin/nginx")
            self.nginx.user("nginx", NGINX_UID)
            self.nginx.directory("var/cache/nginx", NGINX_UID, 0o700)
        with Layer(directory / "client.tar") as self.client:
            self.client.programs(CLIENT, f"{POSTGRES_BIN}/psql", f"{POSTGRES_BIN}/pg_isready")
            self.client.user("postgres", POSTGRES_UID)

    def frontend(self, release):
        with Layer(self.directory / f"site-{release}.tar") as site:
            site.file("etc/nginx/nginx.conf", NGINX_CONF)
            site.file("srv/site/index.html", f"{release}\n")
        return self.write(
            f"frontend-{release}", [self.nginx, site], User="nginx", StopSignal="SIGQUIT",
            Cmd=["nginx"], Volumes={"/var/cache/nginx": {}}, ExposedPorts={"8080/tcp": {}},
            Healthcheck=health_check("wget -O - http://127.0.0.1:8080/"))

    def orders(self):
        with Layer(self.directory / "orders.tar") as application:
            application.file("www/cgi-bin/orders", ORDERS_CGI, 0o755)
        return self.write(
            "orders", [self.client, application], User="postgres", StopSignal="SIGKILL",
            Cmd=["httpd", "-f", "-p", "8000", "-h", "/www"],
            Healthcheck=health_check("wget -O - http://127.0.0.1:8000/"))

    def database(self, *more_layers):
        with Layer(self.directory / "server.tar") as server:
            server.programs(SERVER, f"{POSTGRES_BIN}/postgres", f"{POSTGRES_BIN}/initdb")
            server.tar.add(SERVER / "usr/share/postgresql", "usr/share/postgresql")
            for module in ("plpgsql", "dict_snowball"):
                name = f"usr/lib/postgresql/15/lib/{module}.so"
                server.tar.add(SERVER / name, name)
            server.directory("usr/share/zoneinfo", 0, 0o755)
            server.directory("var/lib/postgresql/data", POSTGRES_UID, 0o700)
            server.file("bin/entrypoint", POSTGRES_ENTRYPOINT, 0o755)
        return self.write(
            "database", [self.client, server, *more_layers], User="postgres", StopSignal="SIGINT",
            Entrypoint=["entrypoint"], Cmd=["postgres", "-h", "*", "-k", "/tmp"],
            Volumes={"/var/lib/postgresql/data": {}},
            environment=["PGDATA=/var/lib/postgresql/data"],
            Healthcheck=health_check("pg_isready -h 127.0.0.1"))

    def write(self, name, layers, environment=(), **settings):
        """Writes the image in the format of skopeo's `dir:`, with Docker's media types."""
        image = self.directory / name
        image.mkdir()

        def blob(content, media_type):
            digest = hashlib.sha256(content).hexdigest()
            (image / digest).write_bytes(content)
            return {"mediaType": f"application/vnd.docker.{media_type}", "size": len(content),
                    "digest": f"sha256:{digest}"}

        tars = [path.read_bytes() for path in (self.base, *(layer.path for layer in layers))]
        config = {
            "architecture": ARCHITECTURE, "os": "linux",
            "config": {"Env": [f"PATH=/{POSTGRES_BIN}:/usr/sbin:/bin", *environment], **settings},
            "rootfs": {"type": "layers",
                       "diff_ids": [f"sha256:{hashlib.sha256(tar).hexdigest()}" for tar in tars]}}
        manifest = {
            "schemaVersion": 2, "mediaType": "application/vnd.docker.distribution.manifest.v2+json",
            "config": blob(json.dumps(config).encode(), "container.image.v1+json"),
            "layers": [blob(gzip.compress(tar, compresslevel=1, mtime=0),
                            "image.rootfs.diff.tar.gzip") for tar in tars]}
        (image / "manifest.json").write_text(json.dumps(manifest))
        (image / "version").write_text("Directory Transport Version: 1.1\n")
        return f"dir:{image}"
