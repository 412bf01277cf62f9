#!/usr/bin/env python3
"""Compares a container's resolv.conf and hosts with those of Debian 13's dockerd.

Both engines get the same host files, networks and commands. Comments and the last part of allocated
addresses are not compared. EXPECTED has the remaining differences, and each must still occur.
"""
import re
import unittest

import search_path  # noqa: F401
from containers import main
from docker_api import DOCKER, DockerTest
from dockerd import Dockerd
from lab import SKIPPED, SOURCE, run

HOSTS = "127.0.0.1 localhost\n192.0.2.77 ledger.corp.test\n"
RESOLV_CONF = """nameserver 127.0.0.1
nameserver 192.0.2.53
nameserver 2001:db8::53
search corp.test lab.test
options edns0 ndots:3
sortlist 192.0.2.0
"""
NETWORKS = {
    "user": ("-d", "bridge", "--subnet", "172.30.1.0/24"),
    "internal": ("-d", "bridge", "--subnet", "172.30.2.0/24", "--internal"),
    "dual": ("-d", "bridge", "--subnet", "172.30.3.0/24", "--ipv6", "--subnet", "fd30::/64"),
    "overlay": ("-d", "overlay", "--subnet", "172.30.4.0/24", "--attachable"),
}
FLAGS = {
    "plain": "",
    "dns": "--dns 192.0.2.1 --dns 2001:db8::1 --dns 127.0.0.1",
    "search": "--dns-search a.test --dns-search b.test --dns-option rotate",
    "no-search": "--dns-search . --dns-option ndots:1",
    "hosts": "--add-host db:192.0.2.9 --add-host db:2001:db8::9 --add-host box:192.0.2.10",
    "domainname": "--domainname corp.test",
    "fqdn": "--hostname box.eu.corp.test",
    "no-ipv6": "--sysctl net.ipv6.conf.all.disable_ipv6=1 --add-host db:2001:db8::9",
}
# These combinations are refused.
IMPOSSIBLE = {("host", "no-ipv6"), ("dual", "no-ipv6")}
# By the name of a case: the lines that only dockerd writes, and those that only Shoal writes.
OWN = [f"{address}\tbox.corp.test box" for address in ("172.17.0.N", "172.30.1.N", "172.30.3.N",
                                                       "fd30::N")]
EXPECTED = {
    # dockerd 26 keeps the addresses on networks that the container has left. Later versions do not.
    "bridge disconnect bridge": ([OWN[0]], []),
    "bridge disconnect dual": ([OWN[0], *OWN[2:]], []),
    "user disconnect user": ([OWN[1]], []),
    "user disconnect dual": (OWN[1:], []),
    # Shoal's resolver answers for links too, and forwards all other queries.
    "bridge link": (["nameserver 192.0.2.53"], ["nameserver 127.0.0.11"]),
}
FILES = ("cat", "/etc/resolv.conf", "/etc/hosts")


def lines_of(text):
    text = re.sub(r"^(172\.\d+\.\d+\.|fd30::)\w+", r"\1N", text, flags=re.MULTILINE)
    text = text.replace("::0\t", "::\t")  # Later versions of dockerd shorten these addresses too.
    return [line for line in text.splitlines() if line and not line.startswith("#")]


def record(docker):
    """Returns the lines of both files in every case."""
    def start(name, *flags):
        docker("run", "-d", "--name", name, "--hostname", "box", *flags, "busybox", "sleep", "999")

    docker("swarm", "init", "--advertise-addr", "eth0")
    for name, flags in NETWORKS.items():
        docker("network", "create", *flags, name)
    seen = {}
    for network in ("bridge", "host", "none", *NETWORKS):
        for name, flags in FLAGS.items():
            if (network, name) not in IMPOSSIBLE:
                seen[f"{network} {name}"] = docker("run", "--rm", "--network", network,
                                                   "--hostname", "box", *flags.split(), "busybox",
                                                   *FILES)
    for network in ("bridge", "user"):
        start(network, "--network", network, "--domainname", "corp.test", "--dns", "192.0.2.1")
        seen[f"container:{network}"] = docker("run", "--rm", "--network", f"container:{network}",
                                              "busybox", *FILES)
        docker("network", "connect", "dual", network)
        seen[f"{network} connect"] = docker("exec", network, *FILES)
        for leaving in (network, "dual"):
            docker("network", "disconnect", leaving, network)
            seen[f"{network} disconnect {leaving}"] = docker("exec", network, *FILES)
        docker("rm", "-f", network)
    start("target")
    seen["bridge link"] = docker("run", "--rm", "--hostname", "box", "--link", "target:db",
                                 "busybox", *FILES)
    docker("rm", "-f", "target")
    return {case: lines_of(text) for case, text in seen.items()}


class NameFiles(DockerTest):
    JOIN = False
    maxDiff = None

    def start_dockerd(self):
        fetched = run(SOURCE / "deploy/fetch-newer", "docker", "26.1", "trixie", check=False,
                      timeout=600)
        if fetched.returncode == SKIPPED:
            raise unittest.SkipTest(fetched.stderr)
        self.assertEqual(fetched.returncode, 0, fetched.stderr)
        dockerd = Dockerd(fetched.stdout.strip(), {"hosts": HOSTS, "resolv.conf": RESOLV_CONF})
        self.addCleanup(dockerd.stop)
        dockerd.wait()
        return lambda *words: run(DOCKER, "--host", f"unix://{dockerd.socket}", *words,
                                  env=self.environment()).stdout

    def test_every_network_mode(self):
        reference = self.start_dockerd()
        reference("import", self.files / "busybox.tar", "busybox")
        theirs = record(reference)
        (self.files / "hosts").write_text(HOSTS)
        self.lab.on("h1", "mount", "--bind", self.files / "hosts", "/etc/hosts")
        self.lab.on("h1", "sh", "-c", 'printf %s "$0" >/etc/resolv.conf', RESOLV_CONF)
        ours = record(lambda *words: self.docker(*words).stdout)

        found = {}
        for case, lines in theirs.items():
            if lines != ours[case]:
                found[case] = ([line for line in lines if line not in ours[case]],
                               [line for line in ours[case] if line not in lines])
        self.assertEqual(found, EXPECTED)


class DaemonSettings(DockerTest):
    JOIN = False

    def test_each_start_uses_the_configuration_on_the_predefined_networks(self):
        networks = ("bridge", "host", "none")
        for network in networks:
            self.container(network, "--network", network, "busybox", "sleep", "999")
        config = self.files / "shoald.toml"
        config.write_text('dns = ["192.0.2.2"]\ndns-search = ["a.test"]\ndns-opts = ["rotate"]\n')
        run(self.lab.PROGRAM, "restart", "h1",
            env={**self.lab.environment, "SHOAL_LAB_CONFIG": str(config)})
        self.docker("restart", "-t", "0", *networks)
        for network in networks:
            text = self.docker("exec", network, "cat", "/etc/resolv.conf").stdout
            self.assertEqual(lines_of(text),
                             ["nameserver 192.0.2.2", "search a.test", "options rotate"], network)


if __name__ == "__main__":
    main()
