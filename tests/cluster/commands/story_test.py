#!/usr/bin/env python3
"""Types docs/getting-started.md and story_bridges.md on lab hosts, and compares the output."""
import search_path  # noqa: F401
import others
import transcripts
from containers import ContainerdTest, main, root_file_system
from lab import wait_until
from transcripts import TranscriptTest


class GettingStarted(ContainerdTest, TranscriptTest):
    def test_the_page(self):
        # Tests pull nothing from a public registry, so Debian's busybox stands in for Docker Hub's.
        root_file_system(self.files / "busybox.tar")
        for host in self.hosts:
            self.lab.shoal(host, "import", self.files / "busybox.tar", "busybox")
        steps = transcripts.read("docs/getting-started.md")
        self.assertGreater(len(steps), 15)
        self.follow(steps)
        for host in self.hosts:
            self.assertEqual(self.lab.json(host, "status", "--json")["Membership"], "inactive")
            self.assertEqual(self.lab.shoal(host, "ps", "-aq").stdout, "")


class Bridges(TranscriptTest):
    HOSTS = 1

    def test_the_transcript(self):
        before = others.whole_host(self.lab, "h1")
        steps = transcripts.read("tests/cluster/commands/story_bridges.md")
        self.assertGreater(len(steps), 30)
        for step in steps:
            self.type(step, check=False)  # Some commands are there to show that they fail.
        wait_until(lambda: others.alike(before, others.whole_host(self.lab, "h1"), "the host"),
                   "the host is as before")


if __name__ == "__main__":
    main()
