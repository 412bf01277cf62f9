#!/usr/bin/env python3
"""One short sequence of the ledger search, which needs no Compose 2."""
import unittest

import search_path  # noqa: F401
from containers import main
from lab import slow
from ledger_project import IMAGE
from ledger_world import World
from search import play


class CarelessWorld(World):
    def do_share(self, *command):
        (server,) = self.hosts.servers()
        self.type(server.host, f"shoal run --rm -e EXIT_AT_ONCE=1 --volumes-from {server.name} "
                               f"{IMAGE} {' '.join(command)}", check=True)


class Ledger(unittest.TestCase):
    def test_the_data_has_one_writer_and_is_found_from_the_other_manager(self):
        outcome = play(World, ["bind always", "deploy h2", "stop h1", "run-app h2",
                               "run-reader h1", "exec h1", "stack-rm h1", "place worker h1"])
        self.assertFalse(outcome.kind, "\n".join([*outcome.transcript, outcome.detail]))

    @slow
    def test_the_search_notices_planted_faults(self):
        for storage, command, kind in (("bind", "env ledger", "second writer"),
                                       ("named", "env ledger", "second writer"),
                                       ("anonymous", "rm /data/rows", "empty start")):
            outcome = play(CarelessWorld, [f"{storage} always", "up h1", f"share {command}"])
            self.assertEqual(outcome.kind, kind, outcome.report())


if __name__ == "__main__":
    main()
