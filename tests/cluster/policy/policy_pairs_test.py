#!/usr/bin/env python3
"""Seeded policies against a reference model, on each kind of overlay."""
import os
import tempfile
from unittest import mock

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from lab import slow
from policy_pairs import AllPairs


class NormalPath(AllPairs, DockerTest):
    HOSTS = 2

    def test_a_clear_overlay(self):
        self.compare_with_model(1, 3, "--opt", "encrypted=false")

    @slow
    def test_many_policies(self):
        self.compare_with_model(2, 20)

    @slow
    def test_an_encrypted_overlay(self):
        self.compare_with_model(3, 8, "--opt", "encrypted")


@slow
class FastPath(AllPairs, DockerTest):
    CLEAR = True
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        config = cls.enterClassContext(tempfile.NamedTemporaryFile("w", suffix=".toml"))
        print("overlay-fast-path = true", file=config, flush=True)
        with mock.patch.dict(os.environ, SHOAL_LAB_CONFIG=config.name):
            super().setUpClass()

    def test_a_clear_overlay(self):
        self.compare_with_model(4, 8)


if __name__ == "__main__":
    main()
