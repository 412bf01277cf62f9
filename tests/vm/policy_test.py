#!/usr/bin/env python3
"""Network policy on Debian's own kernel, against the reference model."""
from container_host_test import MAKE_IMAGE
from machines import MachineTest, main
from policy_pairs import AllPairs


class Policy(AllPairs, MachineTest):
    PROBE_SECONDS = 60

    def setUp(self):
        for host in self.hosts:
            self.lab.on(host, "sh", "-ec", MAKE_IMAGE)
            self.wait(lambda h=host: self.lab.shoal(h, "import", "/tmp/root.tar", "busybox"),
                      "containerd answers")

    def test_a_clear_overlay(self):
        self.compare_with_model(1, 3)

    def test_an_overlay_with_esp(self):
        self.compare_with_model(5, 2, "--opt", "encrypted", "--opt", "encryption=esp")


if __name__ == "__main__":
    main()
