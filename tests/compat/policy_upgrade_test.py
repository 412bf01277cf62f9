#!/usr/bin/env python3
"""A node of 0.2.0 and a network policy exclude each other, and labels that 0.2.0 stored load."""
from releases import BIN, RELEASES
from docker_api import DockerTest
from lab import main, wait_until
from upgrade_test import ReleasedLab

SLEEP = ("busybox", "sleep", "999")


class PolicyUpgrade(ReleasedLab, DockerTest):
    """h1 is the manager. Every `shoal` command is that of 0.2.0."""
    RELEASE = RELEASES[1]
    HOSTS = 3
    JOIN = False

    def create(self, name, *labels):
        return self.docker("service", "create", "-d", "--no-resolve-image", f"--name={name}",
                           "--network=net", "--stop-grace-period=1ms", "--replicas=0",
                           f"--publish={8000 + len(name)}:80",
                           *(f"--label={label}" for label in labels), *SLEEP, check=False)

    def run_container(self, host):
        return self.docker("run", "--rm", "--network=net", "-l", "shoal.allow.in=none", "busybox",
                           "true", host=host, check=False)

    def join(self, host):
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        return self.lab.shoal(host, "join", "--token", token,
                              self.lab.env("h1")["ADDRESS"] + ":2377", check=False)

    def warnings(self, host):
        health = self.lab.json(host, "status", "--json").get("Health") or []
        return "\n".join(f"{each['Code']} {each['Cause']}" for each in health)

    def nodes(self):
        return {node["Description"]["Hostname"]: (node["Status"]["State"],
                                                  node["Description"]["Engine"]["EngineVersion"])
                for node in self.api("GET", "/nodes")}

    def test_an_older_node_and_a_policy_exclude_each_other(self):
        self.lab.shoal("h1", "init", "--advertise-addr", self.lab.env("h1")["ADDRESS"])
        self.assertEqual(self.join("h2").returncode, 0)
        self.docker("network", "create", "-d", "overlay", "--attachable", "net")
        self.assertEqual(self.create("stored", "shoal.allow.in=a b", "shoal.allow.out=none")
                         .returncode, 0)
        self.container("stored", "--stop-timeout=0", "-l", "shoal.allow.in=none", *SLEEP)

        # The labels that 0.2.0 stored warn, and keep neither a node nor a container from running.
        self.replace_daemon("h1", BIN)
        for words in ("service-label-ignored", "policy-not-enforced", "(created by 0.2.0)"):
            wait_until(lambda words=words: words in self.warnings("h1"), words)
        self.docker("restart", "stored")
        self.docker("service", "scale", "-d", "stored=2")
        wait_until(lambda: self.docker("ps", "-q", host="h2").stdout, "h2 gets a task")
        self.docker("service", "rm", "stored")

        older = "because node h2 runs an older shoald"
        for label in ("shoal.allow.in=self", "shoal.policy=audit", "shoal.floating=192.0.2.240",
                      "shoal.traffic=local", "shoal.affinity=client",
                      "shoal.publish.8002.ip=127.0.0.1"):
            self.assertIn(f"{label.split('=')[0]}, {older}", self.create("db", label).stderr)
        self.assertIn(older, self.run_container("h1").stderr)

        self.replace_daemon("h2", BIN)
        wait_until(lambda: self.create("db", "shoal.allow.in=self").returncode == 0, "a policy")
        refused = self.join("h3")
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn('node "h3" runs an older shoald, which cannot enforce the network policy of '
                      'service "db": upgrade the node', refused.stderr)
        self.assertEqual(self.nodes().keys(), {"h1", "h2"})

        # A rollback must not bring the policy back after an older node has joined.
        self.docker("service", "update", "-d", "--label-rm=shoal.allow.in", "db")
        self.assertEqual(self.join("h3").returncode, 0)
        self.assertIn("because node h3 runs an older shoald",
                      self.docker("service", "rollback", "-d", "db", check=False).stderr)
        self.replace_daemon("h3", BIN)
        wait_until(lambda: self.docker("service", "rollback", "-d", "db", check=False).returncode
                   == 0, "the rollback is accepted")


class OlderLeader(ReleasedLab, DockerTest):
    """An older leader accepts any endpoint, so the upgraded worker h2 has to refuse."""
    RELEASE = RELEASES[1]
    HOSTS = 2

    def test_a_containers_policy_is_refused(self):
        self.docker("network", "create", "-d", "overlay", "--attachable", "net")
        self.replace_daemon("h2", BIN)
        wait_until(lambda: self.docker("run", "--rm", "--network=net", "busybox", "true", host="h2",
                                       check=False).returncode == 0, "h2 can use the network")
        self.assertIn("because manager h1 runs an older shoald",
                      PolicyUpgrade.run_container(self, "h2").stderr)


class StoredMistakes(ReleasedLab, DockerTest):
    RELEASE = RELEASES[2]
    HOSTS = 1
    RULES = "shoal.allow.in=api:80,443"

    def deploy(self, container):
        stack = self.files / "stack.yml"
        stack.write_text(f"""
            version: "3.8"
            services: {{db: {{image: busybox, deploy: {{replicas: 0, labels: ["{self.RULES}"]}}}}}}
            networks: {{default: {{attachable: true, driver_opts: {{encrypt: "true"}}}}}}""")
        self.docker("stack", "deploy", "--resolve-image=never", "-c", stack, "shop")
        self.docker("create", "--name", container, "--network=shop_default", "-l", self.RULES,
                    "-l", "com.docker.compose.service=tool", *SLEEP)

    def test_mistakes_that_0_3_0_stored_warn_and_can_be_repeated(self):
        self.deploy("old")
        bridge = ("network", "create", "-d", "bridge", "-o", "icc=false", "near")
        self.docker(*bridge)
        self.replace_daemon("h1", BIN)
        for words in ('option "encrypt"', 'option "icc"', '"shop_db": rule "443" of label',
                      'container "old"'):
            wait_until(lambda words=words: words in PolicyUpgrade.warnings(self, "h1"), words)
        self.deploy("new")
        self.assertIn("already exists", self.docker(*bridge, check=False).stderr)
        self.assertIn("not a port",
                      self.docker("create", "-l", self.RULES, *SLEEP, check=False).stderr)
        self.docker("network", "rm", "near")
        self.docker(*bridge[:-2], "com.docker.network.bridge.enable_icc=false", "near")
        self.assertNotIn('network "near"', PolicyUpgrade.warnings(self, "h1"))


if __name__ == "__main__":
    main()
