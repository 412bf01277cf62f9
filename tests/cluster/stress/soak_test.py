#!/usr/bin/env python3
"""A short soak (soak.py): the daemon killed at random while endpoints come and go."""
import search_path  # noqa: F401
from lab import ClusterTest, main
from soak import Soak

SECONDS = 12
SEED = 5


class ShortSoak(ClusterTest):
    HOSTS = 1
    JOIN = False

    def test_killed_at_random_all_is_as_answered_and_nothing_is_left(self):
        Soak(self.lab, SECONDS, SEED).run()


if __name__ == "__main__":
    main()
