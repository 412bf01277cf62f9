"""The judge of the ledger search. It remembers each acknowledged row, and asks every server.

It knows none of Shoal's rules. A server must start with the acknowledged rows, or with exactly the
rows that the operator has asked for in this step.
"""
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
    storage: str = ""  # the volume or path that has taken the last row
    asked: list = field(default_factory=list)  # the rows of each copy that this step has named
    given_up: set = field(default_factory=set)  # the rows that such a step has left behind

    def fault(self, rows):
        """Returns what is wrong with a copy that has these rows, or ""."""
        if missing := [row for row in self.rows if row not in rows]:
            return f"without the rows {', '.join(missing)}"
        if returned := [row for row in rows if row in self.given_up]:
            return f"with the rows {', '.join(returned)}, which were given up"
        return ""

    def check(self, rows, subject):
        if fault := self.fault(rows):
            raise Violation("older copy" if rows else "empty start", f"{subject} {fault}")

    def start(self, rows, subject):
        """Judges a start. Returns whether the ledger now continues from a copy that was named."""
        if not self.fault(rows) or rows not in self.asked:
            self.check(rows, subject)
            return False
        self.given_up = self.given_up.union(self.rows).difference(rows)
        self.rows = [row for row in rows if not row.startswith(MIGRATION)]
        self.migrations = len(rows) - len(self.rows)
        self.asked.clear()
        return True


class Client:
    def __init__(self, hosts, project):
        self.hosts, self.project = hosts, project
        self.ledgers = defaultdict(Ledger)
        self.numbers = itertools.count(1)
        self.new_migrations = []  # of (project, release), until the judge of releases takes them
        self.judged_starts = set()

    def end_step(self):
        for ledger in self.ledgers.values():
            ledger.asked.clear()

    def check(self):
        """Checks each server and adds a row to it. Returns the servers that have answered."""
        services = self.hosts.services()
        answered = []
        for server in self.hosts.servers():
            rows = self.read(server, "127.0.0.1")
            self.check_writers()
            if self.check_starts():
                rows = self.read(server, "127.0.0.1")  # It may have stopped since its answer.
            if rows is None:
                continue
            ledger = self.ledgers[server.ledger]
            if ledger.fault(rows) and self.is_empty_in_docker_too(server, services):
                continue
            ledger.check(rows, f"{server.name} on {server.host} answers")
            self.note_migrations(server, rows)
            self.append(server)
            answered.append(server)
        self.check_writers()
        self.check_starts()
        return answered

    def check_starts(self):
        """Judges the tasks' new starts, however brief. Returns whether one used a named copy."""
        starts, changed = self.hosts.starts(), False
        new = sorted(starts.keys() - self.judged_starts, key=lambda line: float(line.split()[0]))
        for line in new:
            self.judged_starts.add(line)
            _, hostname, name, *rows = line.split()
            ledger, where = self.ledgers[name], " or ".join(sorted(starts[line]))
            if ledger.fault(rows) and self.is_composes(hostname):
                continue  # Compose's containers are judged by their answers.
            if ledger.start(rows, f"a task has started on {where}"):
                self.hosts.note(f"as asked, a task has started on {where} with the rows {rows}")
                changed = True
        return changed

    def is_composes(self, hostname):
        """A task can inherit the hostname of the container that it has replaced."""
        return {server.is_task for server in self.hosts.servers(stopped=True)
                if server.hostname == hostname} == {False}

    def check_name(self, server):
        """Returns whether the service's name answers."""
        rows = self.read(server, server.service)
        if rows is not None:
            self.ledgers[server.ledger].check(rows, f"the name {server.service} answers")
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
            ledger.host, ledger.storage = server.host, server.storage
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
