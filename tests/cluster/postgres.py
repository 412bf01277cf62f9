"""A PostgreSQL image that reports on itself, and a client that records each acknowledged row.

PostgreSQL's own lock file cannot exclude a second server, because every server is process 1 of its
own PID namespace. So the entrypoint takes an flock in a directory that all hosts share. The server
and its children inherit the lock, and the kernel releases it when the last of them has exited.
"""
import re
import sys
from pathlib import Path

import containers
import debian_images
from debian_images import POSTGRES_UID, Layer, ShopImages
from lab import SKIPPED, SOURCE, run

IMAGE = "postgres:15"
PASSWORD = "sesame"

# Like the official image, it initializes an empty directory. A shutdown waits for the WAL archiver,
# so the slow archive command keeps the data open for some seconds after the stop signal.
ENTRYPOINT = """\
#!/bin/sh
set -e
exec 9>>/witness/lock
/usr/bin/flock -n 9 || { echo overlap >>/witness/journal; /usr/bin/flock 9; }
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  echo initdb >>/witness/journal
  initdb --no-sync --no-locale --wal-segsize=1 --auth-local=trust \\
    --pwfile="$POSTGRES_PASSWORD_FILE"
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
  echo 'create table receipts (id text primary key, padding text)' | postgres --single postgres
fi
if [ -e "$PGDATA/postmaster.pid" ]; then echo recovery; else echo start; fi >>/witness/journal
exec "$@" -c shared_buffers=8MB -c min_wal_size=2MB -c archive_mode=on \\
  -c "archive_command=sleep ${STOP_SECONDS:-3}"
"""

# Every connection stores up to ten rows. psql prints an ID only after its commit was acknowledged.
WRITER = """\
#!/bin/sh
export PGPASSWORD=$(cat /run/secrets/db-password) PGCONNECT_TIMEOUT=2
while :; do
  read -r connection </proc/sys/kernel/random/uuid
  for row in 0 1 2 3 4 5 6 7 8 9; do
    echo "insert into receipts values ('$connection-$row', repeat('x', 500)) returning id;"
    sleep 0.05
  done | psql 'host=db user=postgres tcp_user_timeout=3000 keepalives_idle=1' -qAt \\
    -v ON_ERROR_STOP=1 >>/witness/acknowledged 2>>/witness/errors || sleep 0.3
done
"""

# The tests merge this file into a stack that has the service `db`.
WITNESS_STACK = """\
version: "3.8"
services:
  db:
    volumes: ["{directory}:/witness"]
  writer:
    image: {image}
    entrypoint: [writer]
    healthcheck: {{disable: true}}
    stop_signal: SIGKILL
    secrets: [db-password]
    volumes: ["{directory}:/witness"]
    deploy:
      placement:
        constraints: [node.hostname=={writer_host}]
"""


def save_image(directory):
    """Returns the path of an archive for `shoal load` and `docker load`."""
    images = ShopImages(directory)
    with Layer(directory / "witness.tar") as witness:
        witness.programs(Path("/"), "usr/bin/flock")
        witness.file("bin/entrypoint", ENTRYPOINT, 0o755)
        witness.file("bin/writer", WRITER, 0o755)
    archive = directory / "postgres.tar"
    run("skopeo", "--insecure-policy", "copy", "-q", images.database(witness),
        f"docker-archive:{archive}:{IMAGE}")
    return archive


def stack_of_the_manual():
    """Returns the stack file in the guide to databases."""
    page = (SOURCE / "docs/guides/databases.md").read_text(encoding="utf-8")
    return re.search(r"```yaml\n(.*?)```", page, re.DOTALL)[1]


class Witness:
    """The files that the servers and the writer append to."""

    def __init__(self, directory, writer_host):
        self.directory = directory
        directory.mkdir()
        for name in ("lock", "journal", "acknowledged", "errors"):
            (directory / name).touch()
            run("chown", POSTGRES_UID, directory / name)
        self.stack = directory / "witness.yml"
        self.stack.write_text(
            WITNESS_STACK.format(directory=directory, image=IMAGE, writer_host=writer_host))

    def lines(self, name):
        return (self.directory / name).read_text().split("\n")[:-1]

    def acknowledged(self):
        return self.lines("acknowledged")

    def errors(self):
        return self.lines("errors")

    def starts(self):
        """Returns "start" for each server that found a clean shutdown, and else "recovery"."""
        return [event for event in self.lines("journal") if event in ("start", "recovery")]

    def check(self):
        journal = self.lines("journal")
        assert "overlap" not in journal, f"two servers ran at once: {journal}"
        assert journal.count("initdb") <= 1, f"a server started on an empty volume: {journal}"


def main():
    if debian_images.missing():
        print("SKIPPED: run sudo deploy/install-packages image", file=sys.stderr)
        sys.exit(SKIPPED)
    containers.main()
