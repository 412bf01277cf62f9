#!/usr/bin/env python3
"""Types docs/guides/sites.md on a public manager and two workers behind routers."""
import transcripts
from containers import ContainerdTest, main, root_file_system
from transcripts import TranscriptTest


class Guide(ContainerdTest, TranscriptTest):
    HOSTS = 3

    def test_the_page(self):
        self.lab("site", "h2")
        self.lab("site", "h3", "--random-ports")
        root_file_system(self.files / "busybox.tar")
        for host in self.hosts:
            self.lab.shoal(host, "import", self.files / "busybox.tar", "busybox")
        steps = transcripts.read("docs/guides/sites.md")
        self.assertGreater(len(steps), 10)
        self.follow(steps)


if __name__ == "__main__":
    main()
