#!/usr/bin/env python3
"""The Docker client on h2 reaches h1 through SSH, in each way that docs/install.md describes."""
import search_path  # noqa: F401
import ssh_server
from lab import SOURCE, wait_until

STACK = 'version: "3.8"\nservices: {web: {image: busybox, command: sleep 600, init: true}}\n'


def recipes():
    """Returns the commands of each code block in the manual's section."""
    page = (SOURCE / "docs/install.md").read_text(encoding="utf-8")
    section = page.split("\n## Use the Docker client from another machine\n")[1].split("\n## ")[0]
    return [block.strip().splitlines() for block in section.split("\n\n")
            if block.startswith("    ")]


class OverSsh(ssh_server.SshTest):
    def assert_runs_containers(self, recipe):
        done = self.client([*recipe, "docker info -f '{{.Name}}'",
                            "echo hello | docker run -i --rm busybox sh -c 'cat; exit 3'"],
                           check=False)
        self.assertEqual((done.stdout, done.returncode), ("h1\nhello\n", 3), done.stderr)

    def test_the_address_names_the_socket(self):
        recipe = recipes()[0]
        self.assert_runs_containers(recipe)
        (self.files / "stack.yml").write_text(STACK)
        self.client([*recipe, "docker stack deploy --resolve-image never -c ~/stack.yml shop"])
        wait_until(lambda: self.client([*recipe, "docker service ls --format '{{.Replicas}}'"])
                   .stdout == "1/1\n", "the stack runs")
        refused = self.client([*recipe, "docker ps"], user="guest", check=False)
        self.assertIn("Cannot connect to the Docker daemon", refused.stderr)

    def test_the_package_links_dockers_socket(self):
        rule = (SOURCE / "deploy/packaging/shoal-docker/tmpfiles.conf").read_text().split()
        link = next(word for word in reversed(rule) if word.endswith("/run/docker.sock"))
        self.lab.on("h1", "ln", "-s", rule[-1], link)
        self.addCleanup(self.lab.on, "h1", "rm", link)
        self.assert_runs_containers(recipes()[1])

    def test_ssh_forwards_the_socket(self):
        forward, export = recipes()[2]
        # Without -f, ssh stays this test's child.
        tunnel = self.lab.start("h2", *self.command(["exec " + forward.replace("-fN", "-N")]))
        self.addCleanup(tunnel.communicate)
        self.addCleanup(tunnel.terminate)
        wait_until((self.files / "shoal.sock").exists, "ssh listens")
        self.assert_runs_containers([export])


if __name__ == "__main__":
    ssh_server.main()
