#!/usr/bin/env python3
"""The ledger search's judge, and one short sequence, which needs no Compose 2."""
import unittest

import search_path  # noqa: F401
from containers import main
from lab import slow
from ledger_advice import empty_start_remedy, first_remedy, other_copy_remedy
from ledger_client import Ledger
from ledger_project import IMAGE
from ledger_world import World
from search import Violation, play


class CarelessWorld(World):
    def do_share(self, *command):
        (server,) = self.hosts.servers()
        self.type(server.host, f"shoal run --rm -e EXIT_AT_ONCE=1 --volumes-from {server.name} "
                               f"{IMAGE} {' '.join(command)}", check=True)


class Judge(unittest.TestCase):
    def assert_fails(self, ledger, rows, kind):
        with self.assertRaises(Violation) as caught:
            ledger.start(rows, "it starts")
        self.assertEqual(caught.exception.kind, kind)

    def test_a_start_needs_every_row(self):
        self.assertFalse(Ledger(["1", "2"]).start(["1", "2"], "it starts"))
        self.assert_fails(Ledger(["1", "2"]), ["1"], "older copy")
        self.assert_fails(Ledger(["1", "2"]), [], "empty start")

    def test_a_step_allows_only_the_copy_that_it_names(self):
        self.assert_fails(Ledger(["1", "2"], asked=[[]]), ["1"], "older copy")
        self.assert_fails(Ledger(["1", "2"], asked=[["1"]]), [], "empty start")

    def test_rows_that_were_given_up_return_only_by_name(self):
        ledger = Ledger(["1", "2"], asked=[[]])
        self.assertTrue(ledger.start([], "it starts"))
        self.assert_fails(ledger, ["1"], "older copy")
        ledger.asked.append(["1"])
        self.assertTrue(ledger.start(["1"], "it starts"))
        self.assert_fails(ledger, [], "empty start")

    def test_the_operator_tells_the_remedies_apart(self):
        older, release = "shoal service use-copy db h1", "shoal service update --label-add x db"
        text = (f"to keep its data, join the host again; to start from the outdated copy on node "
                f"h1, run `{older}`; as a last resort, let the slot move without its data with "
                f"`{release}`")
        self.assertIsNone(first_remedy(text, holder="h3"))
        self.assertEqual(other_copy_remedy(text), (older, "h1"))
        self.assertEqual(empty_start_remedy(text), release)


class Sequences(unittest.TestCase):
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
