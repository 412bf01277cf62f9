#!/usr/bin/env python3
"""Types docs/guides/sites.md on a public manager and two workers behind routers."""
import search_path  # noqa: F401
import transcripts
from containers import ContainerdTest, main, root_file_system
from transcripts import TranscriptTest

# The manager admits only the ports that the guide names.
FIREWALL = """table inet edge { chain in { type filter hook input priority 0;
    iifname != eth0 accept; ct state established,related accept;
    tcp dport { 2377, 8080 } accept; udp dport { 7946, 7947 } accept; drop; }; }"""


class Guide(ContainerdTest, TranscriptTest):
    HOSTS = 3

    def test_the_page(self):
        self.lab("site", "h2")
        self.lab("site", "h3", "--random-ports")
        self.lab.on("h1", "nft", FIREWALL)
        root_file_system(self.files / "busybox.tar")
        for host in self.hosts:
            self.lab.shoal(host, "import", self.files / "busybox.tar", "busybox")
        steps = transcripts.read("docs/guides/sites.md")
        self.assertGreater(len(steps), 10)
        self.follow(steps)


if __name__ == "__main__":
    main()
