"""The judge of the ledger search. It remembers each acknowledged row, and asks every server."""
import itertools
from collections import defaultdict
from dataclasses import dataclass, field

from lab import wait_until
from ledger_hosts import WAIT_SECONDS
from ledger_project import MIGRATION
from search import Violation


@dataclass
class Ledger:
    rows: list = field(default_factory=list)
    host: str = ""  # the host that has acknowledged the last row
    stacks: set = field(default_factory=set)  # the stacks whose tasks have served it
    migrations: int = 0  # how many of its rows are from migrations


class Client:
    def __init__(self, hosts, project):
        self.hosts, self.project = hosts, project
        self.ledgers = defaultdict(Ledger)
        self.numbers = itertools.count(1)
        self.new_migrations = []  # of (project, release), until the judge of releases takes them

    def check(self):
        """Checks each server and adds a row to it. Returns the servers that have answered."""
        services = self.hosts.services()
        answered = []
        for server in self.hosts.servers():
            rows = self.read(server, "127.0.0.1")
            self.check_writers()
            if rows is None:
                continue
            if self.missing(server, rows) and self.is_empty_in_docker_too(server, services):
                continue
            self.check_rows(server, rows, f"{server.name} on {server.host}")
            self.note_migrations(server, rows)
            self.append(server)
            answered.append(server)
        self.check_writers()
        return answered

    def check_name(self, server):
        """Returns whether the service's name answers."""
        rows = self.read(server, server.service)
        if rows is not None:
            self.check_rows(server, rows, f"the name {server.service}")
        return rows is not None

    def read(self, server, address):
        """Waits for a server that is starting. Returns None if the server is stopping."""
        def attempt():
            rows = server.request(address)
            return [rows] if rows is not None or server.is_ending() else None
        return wait_until(attempt, f"{address} answers in {server.name}", WAIT_SECONDS)[0]

    def append(self, server):
        ledger, row = self.ledgers[server.ledger], str(next(self.numbers))
        if row in (server.request("127.0.0.1", row) or []):
            ledger.rows.append(row)
            ledger.host = server.host
            if server.is_task:
                ledger.stacks.add(server.project)
            self.hosts.note(f"{server.name} on {server.host} acknowledges row {row}")

    def note_migrations(self, server, rows):
        ledger = self.ledgers[server.ledger]
        releases = [int(row.removeprefix(MIGRATION)) for row in rows if row.startswith(MIGRATION)]
        for release in releases[ledger.migrations:]:
            self.hosts.note(f"the migration of release {release} has run")
            self.new_migrations.append((server.project, release))
        ledger.migrations = len(releases)

    def missing(self, server, rows):
        return [row for row in self.ledgers[server.ledger].rows if row not in rows]

    def check_rows(self, server, rows, subject):
        if missing := self.missing(server, rows):
            raise Violation("lost rows" if rows else "empty start",
                            f"{subject} answers without the rows {', '.join(missing)}")

    def check_writers(self):
        if files := self.hosts.second_writers():
            raise Violation("second writer", f"two servers have opened {files[0].parent}")

    def is_empty_in_docker_too(self, server, services):
        """Compose knows only its own host, its own anonymous volumes and the path that it had.

        That is accepted while the service is not deployed. Such a server gets no row, so the next
        deployment must still return to the ledger.
        """
        if server.is_task or server.deployed_name in services:
            return False
        ledger = self.ledgers[server.ledger]
        return (server.host != ledger.host
                or (self.project.storage == "anonymous" and bool(ledger.stacks))
                or (self.project.storage == "bind" and server.directory != self.project.directory))
