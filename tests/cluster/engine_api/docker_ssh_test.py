#!/usr/bin/env python3
"""The Docker client on h2 reaches h1 through SSH, in each way that docs/install.md describes.

h1 gets a private /etc and /usr, with a real sshd, the Docker client, and two users: `member` is in
the group shoal, and `guest` is not. The test generates all keys.
"""
import os
import shutil
import sys

import search_path  # noqa: F401
import containers
import lab
from docker_api import DOCKER, NEW_CLIENTS, PACKAGES, DockerTest
from lab import SOURCE, run, wait_until

SERVER = PACKAGES / "openssh-server/usr"
# Creates the host's users. `*` is no password, whereas `!` would also lock the account.
PREPARE = f"""cd "$1"
mount -t overlay overlay -o "lowerdir=$1/usr:{SERVER}:/usr" /usr
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$1/etc,workdir=$1/work" /etc
groupadd --force --system shoal
id sshd || useradd --system --no-log-init sshd
for user in member guest; do useradd --no-log-init -d / -s /bin/sh -p '*' $user; done
usermod -aG shoal member
install -d -m 755 /run/sshd
install -m 644 user_key.pub /run/authorized_keys
"""
STACK = 'version: "3.8"\nservices: {web: {image: busybox, command: sleep 600, init: true}}\n'


def recipes():
    """Returns the commands of each code block in the manual's section."""
    page = (SOURCE / "docs/install.md").read_text(encoding="utf-8")
    section = page.split("\n## Use the Docker client from another machine\n")[1].split("\n## ")[0]
    return [block.strip().splitlines() for block in section.split("\n\n")
            if block.startswith("    ")]


class OverSsh(DockerTest):
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.address, files = cls.lab.env("h1")["ADDRESS"], cls.files
        for name in ("usr/bin", "etc", "work", "bin"):
            (files / name).mkdir(parents=True)
        shutil.copy(DOCKER, files / "usr/bin")
        for key in ("host_key", "user_key"):
            run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", files / key)
        cls.lab.on("h1", "sh", "-ec", PREPARE, "sh", files)
        cls.lab("restart", "h1")  # The daemon gives its socket to the new group.

        (files / "sshd_config").write_text(
            f"ListenAddress {cls.address}\nHostKey {files}/host_key\nPidFile none\n"
            "AuthorizedKeysFile /run/authorized_keys\nAuthenticationMethods publickey\n"
            "AllowUsers member guest\nSetEnv PATH=/usr/bin\n")
        server = cls.lab.start("h1", "/usr/sbin/sshd", "-D", "-f", files / "sshd_config",
                               "-E", files / "sshd.log")
        cls.addClassCleanup(server.communicate)
        cls.addClassCleanup(server.terminate)

        # The wrapper keeps ssh away from the configuration and the keys of this machine.
        (files / "known_hosts").write_text(f"{cls.address} {(files / 'host_key.pub').read_text()}")
        (files / "ssh_config").write_text(
            f"IdentityFile {files}/user_key\nIdentitiesOnly yes\nIdentityAgent none\n"
            f"UserKnownHostsFile {files}/known_hosts\nBatchMode yes\n")
        (files / "bin/ssh").write_text(
            f'#!/bin/sh\nexec {shutil.which("ssh")} -F {files}/ssh_config "$@"\n')
        (files / "bin/ssh").chmod(0o755)
        (files / "bin/docker").symlink_to(DOCKER)
        wait_until(lambda: cls.client(["ssh USER@HOST true"]), "sshd admits the user")

    @classmethod
    def command(cls, lines, user="member"):
        script = "\n".join(line.replace("USER@HOST", f"{user}@{cls.address}") for line in lines)
        return ["env", "-i", f"HOME={cls.files}", f"PATH={cls.files}/bin:{os.environ['PATH']}",
                "sh", "-ec", script]

    @classmethod
    def client(cls, lines, user="member", check=True):
        return cls.lab.on("h2", *cls.command(lines, user), check=check)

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
    if not (NEW_CLIENTS and SERVER.exists() and shutil.which("ssh")):
        print("SKIPPED: needs OpenSSH and a current client (with-new-clients)", file=sys.stderr)
        sys.exit(lab.SKIPPED)
    containers.main()
