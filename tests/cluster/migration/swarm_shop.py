"""The stack that the tests of `shoal migrate` move, and the clients that watch it meanwhile."""
import base64
import hashlib
import http.client
import os
import secrets
import tempfile
import threading
import time
from pathlib import Path

import postgres
from customers import PORT, Customers, join_fabric
from debian_images import NGINX_CONF, ShopImages
from lab import wait_until

START_SECONDS = 240  # pulls, initdb and health checks on a busy machine
PAGE = "the page of the config"
# No constraint holds db on h3. Its image is in no registry, while Swarm pins web's to a digest.
STACK = """\
version: "3.8"
services:
  web:
    image: {web_image}
    ports: [{{target: 8080, published: {port}, mode: host}}]
    configs: [{{source: nginx, target: /etc/nginx/nginx.conf}}]
    deploy:
      endpoint_mode: dnsrr
      placement: {{constraints: [node.labels.tier==front]}}
  db:
    image: {db_image}
    environment:
      POSTGRES_PASSWORD_FILE: /run/secrets/db-password
      STOP_SECONDS: $$(cat /witness/stop-seconds)
    secrets: [db-password, key]
    volumes: ["data:/var/lib/postgresql/data", "{witness}:/witness"]
    stop_grace_period: 1m
    deploy: {{endpoint_mode: dnsrr}}
  writer:
    image: {db_image}
    entrypoint: [writer]
    healthcheck: {{disable: true}}
    stop_signal: SIGKILL
    secrets: [db-password]
    volumes: ["{witness}:/witness"]
    deploy:
      endpoint_mode: dnsrr
      placement: {{constraints: [node.hostname==h2]}}
  agent:
    image: box
    command: [sleep, "100000"]
    stop_signal: SIGKILL
    deploy: {{mode: global, endpoint_mode: dnsrr}}
configs:
  nginx: {{file: nginx.conf}}
secrets:
  db-password: {{external: true}}
  key: {{file: {key}}}
volumes:
  data:
"""
PLACES = {("shop_web", 1, "h3"), ("shop_db", 1, "h3"), ("shop_writer", 1, "h2"),
          ("shop_agent", 0, "h1"), ("shop_agent", 0, "h2"), ("shop_agent", 0, "h3")}


class BinarySecret:
    """A secret with every byte value. Its file is in a tmpfs, so a copy on a disk is a leak."""

    def __init__(self, cleanup):
        directory = tempfile.TemporaryDirectory(dir="/dev/shm")
        cleanup(directory.cleanup)
        marker = secrets.token_hex(24).encode()
        content = bytes(range(256)) + marker + b"\0\xff\r\n\n"
        self.file = Path(directory.name, "key")
        self.file.write_bytes(content)
        self.sha256 = hashlib.sha256(content).hexdigest()
        # In base64, the marker has one form for each offset modulo 3.
        self.forms = [marker, marker.hex().encode(),
                      *(base64.b64encode(marker[offset:offset + 45]) for offset in range(3))]

    def is_in(self, content):
        return any(form in content for form in self.forms)

    def copies(self, *roots):
        """Returns the files that contain the secret. It skips what is mounted below a root."""
        found = []
        for root in roots:
            device = root.stat().st_dev
            for directory, _, names in os.walk(root):
                for path in (Path(directory, name) for name in names):
                    try:
                        if path.lstat().st_dev == device and not path.is_symlink() and \
                                path.is_file() and self.is_in(path.read_bytes()):
                            found.append(path)
                    except FileNotFoundError:
                        pass  # The daemons and the database keep running.
        return found


class Shop:
    """The stack `shop` and the completed job `seed`, on the Swarm of a LiveSwarm class."""

    def __init__(self, test):
        self.test, self.lab, self.swarm = test, test.lab, test.swarm
        self.witness = postgres.Witness(test.files / "witness", "h2")
        self.set_stop_seconds(0)
        self.key = BinarySecret(test.addClassCleanup)
        self.file = test.files / "shop.yml"
        self.client = Customers(join_fabric(self.lab), [test.addresses["h3"]])
        test.addClassCleanup(self.client.pool.shutdown)

    def set_stop_seconds(self, seconds):
        """Sets how long PostgreSQL keeps its data open after the stop signal."""
        (self.witness.directory / "stop-seconds").write_text(str(seconds))

    def prepare(self):
        files = self.test.files
        archive = postgres.save_image(files)
        self.test.on_all(lambda host: self.swarm.docker("load", "-i", archive, host=host))
        (files / "web").mkdir()
        web_image = self.test.registry.push(ShopImages(files / "web").frontend("one"), "web:1")
        *head, _, server_end, http_end = NGINX_CONF.splitlines()
        (files / "nginx.conf").write_text("\n".join(
            [*head, f'    location / {{ return 200 "{PAGE}"; }}', server_end, http_end, ""]))
        self.file.write_text(STACK.format(web_image=web_image, db_image=postgres.IMAGE, port=PORT,
                                          witness=self.witness.directory, key=self.key.file))
        self.swarm.docker("secret", "create", "db-password", "-", stdin=postgres.PASSWORD)
        self.swarm.docker("node", "update", "--label-add", "tier=front", "h3")

    def deploy(self, cluster):
        return cluster.docker("stack", "deploy", "--with-registry-auth", "-c", self.file, "shop")

    def start(self):
        """Leaves db on the busiest node, which a scheduler would choose last."""
        def set_availability(availability):
            for host in ("h1", "h2"):
                self.swarm.docker("node", "update", "--availability", availability, host)

        self.prepare()
        set_availability("pause")
        self.deploy(self.swarm)
        self.swarm.wait_for_tasks("shop_db", 1)
        set_availability("active")
        # The stack files of Docker 20.10 cannot describe a job.
        self.swarm.docker(
            "service", "create", "--quiet", "--name", "seed", "--mode", "replicated-job",
            "--network", "shop_default", "--endpoint-mode", "dnsrr", "--no-resolve-image",
            "--mount", f"type=bind,source={self.witness.directory},target=/witness",
            "box", "sh", "-c", "echo ran >>/witness/job")
        assert set(self.swarm.wait_for_tasks("shop_", len(PLACES))) == PLACES
        self.wait_for_new_rows()

    def job_runs(self):
        return len(self.witness.lines("job"))

    def wait_for_new_rows(self):
        """A connection stores ten rows, so eleven rows need a new connection."""
        before = len(self.witness.acknowledged())
        wait_until(lambda: len(self.witness.acknowledged()) > before + 10,
                   "the writer stores rows", START_SECONDS)

    def page(self):
        """Returns the page as a client outside the cluster gets it, or None."""
        def get():
            connection = http.client.HTTPConnection(self.test.addresses["h3"], PORT, timeout=0.5)
            try:
                connection.request("GET", "/")
                return connection.getresponse().read().decode()
            except (OSError, http.client.HTTPException):
                return None
            finally:
                connection.close()

        return self.client.pool.submit(get).result()


class Downtime:
    """Measures the longest time in a `with` block for which `works()` was not true."""

    def __init__(self, works):
        self.works, self.seconds = works, 0
        self.done = threading.Event()
        self.thread = threading.Thread(target=self.watch)

    def watch(self):
        last = time.monotonic()
        while not self.done.wait(0.05):
            works, now = self.works(), time.monotonic()
            self.seconds = max(self.seconds, now - last)
            if works:
                last = now

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.done.set()
        self.thread.join()
