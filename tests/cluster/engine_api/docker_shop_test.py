#!/usr/bin/env python3
"""The shop's stack file on three hosts, managed with the stock Docker client alone."""
import http.client
import re
import shutil

import search_path  # noqa: F401
from containers import main
from customers import Customers, join_fabric
from docker_api import DOCKER, DockerTest
from lab import SOURCE, run, slow, wait_until

STACK = SOURCE / "deploy/shop/stack.yml"
DEPLOY_SECONDS = 180  # health checks and rolling updates on a busy machine
OF_THE_SHOP = ("--filter", "label=com.docker.stack.namespace=shop")


class Visitors(Customers):
    """A page is complete only if the frontend, the API and the database all answered."""

    def visit(self, address):
        page = self.request(address, "/")
        if "Orders so far" not in page:
            raise http.client.HTTPException(page)
        self.pages.append(re.search("<h1>(.*)</h1>", page)[1])


@slow
class Shop(DockerTest):
    HOSTS = 3
    JOIN = False

    def deploy(self, title):
        run(DOCKER, "stack", "deploy", "--resolve-image", "never", "-c", STACK, "shop",
            env={**self.environment(), "TITLE": title})

    def services(self):
        listed = self.docker("stack", "services", "--format", "{{.Name}} {{.Replicas}}", "shop")
        return sorted(listed.stdout.splitlines())

    def tasks(self):
        listed = self.docker("stack", "ps", "-q", "--filter", "desired-state=running", "shop")
        return sorted(listed.stdout.split())

    def update_state(self):
        return self.docker("service", "inspect", "--format",
                           "{{if .UpdateStatus}}{{.UpdateStatus.State}}{{end}}",
                           "shop_frontend").stdout.strip()

    def assert_everyone_sees(self, visitors, title):
        seen = len(visitors.pages) + self.HOSTS  # Requests that are under way may be older.
        wait_until(lambda: visitors.failures or len(visitors.pages) > seen + 12, "more visits")
        self.assertEqual(visitors.failures, [])
        self.assertEqual(set(visitors.pages[seen:]), {f"The shop: {title}"})

    def test_deploy_update_under_load_roll_back_and_remove(self):
        addresses = [self.lab.env(host)["ADDRESS"] for host in self.hosts]
        printed = self.docker("swarm", "init").stdout
        join = re.search(r"docker (swarm join --token \S+ \S+)", printed)
        for host in ("h2", "h3"):
            self.docker(*join[1].split(), host=host)
        wait_until(lambda: self.docker("node", "ls", "--format", "{{.Status}}").stdout.split() ==
                   ["Ready"] * self.HOSTS, "all nodes are ready")
        self.docker("secret", "create", "db-key", "-", input="sesame\n")

        self.deploy("one")
        wait_until(lambda: self.services() == ["shop_api 2/2", "shop_db 1/1", "shop_frontend 3/3"],
                   "all tasks are healthy", DEPLOY_SECONDS)
        nodes = self.docker("service", "ps", "--format", "{{.Node}}", "shop_frontend").stdout
        self.assertEqual(sorted(nodes.split()), self.hosts)
        visitors = Visitors(join_fabric(self.lab), addresses)
        self.addCleanup(visitors.pool.shutdown)
        for address in addresses:
            wait_until(lambda a=address: not visitors.pool.submit(visitors.visit, a).exception(),
                       f"the shop answers at {address}")
        database = self.docker("ps", "-q", "--filter", "name=shop_db").stdout.strip()
        self.assertIn("403", self.docker("exec", database, "wget", "-O-", "http://127.0.0.1:5432/",
                                         check=False).stderr)
        self.docker("exec", database, "/shop/ask", "127.0.0.1", 5432, "/?add=fish")
        self.assertIn("Orders so far: 1", visitors.get("/")[2])

        with visitors:
            before = self.tasks()
            self.deploy("one")
            self.assert_everyone_sees(visitors, "one")
            self.assertEqual(self.tasks(), before)
            self.deploy("two")
            wait_until(lambda: self.update_state() == "completed", "the update", DEPLOY_SECONDS)
            self.assert_everyone_sees(visitors, "two")
            self.docker("service", "rollback", "shop_frontend", timeout=DEPLOY_SECONDS)
            wait_until(lambda: self.update_state() == "rollback_completed", "the rollback")
            self.assert_everyone_sees(visitors, "one")
        self.assertEqual(visitors.failures, [])

        self.docker("stack", "rm", "shop")
        for kind in ("service", "config"):
            self.assertEqual(self.docker(kind, "ls", "-q").stdout, "")
        for host in self.hosts:
            wait_until(lambda h=host: not self.docker("ps", "-aq", host=h).stdout,
                       f"{host} has no container")
            wait_until(lambda h=host: not self.docker("network", "ls", "-q", *OF_THE_SHOP,
                                                      host=h).stdout, f"{host} has no network")
        self.assertEqual(self.api("GET", "/tasks"), [])
        with self.assertRaises(OSError):
            visitors.get("/")
        # As in Docker, volumes and external secrets stay.
        self.assertEqual(self.docker("volume", "ls", "-q").stdout, "shop_orders\n")
        self.docker("secret", "rm", "db-key")


class Wrappers(DockerTest):
    """`shoal stack` and `shoal compose`."""

    def shoal(self, path, *arguments):
        program = self.lab.on("h1", "sh", "-c", "command -v shoal").stdout.strip()
        return run(program, "--socket", self.lab.env("h1")["SOCKET"], *arguments, check=False,
                   env={"PATH": str(path), "DOCKER_CONFIG": str(self.files), "DOCKER_TLS": "1",
                        "DOCKER_HOST": "unix:///nowhere", "DOCKER_CONTEXT": "other"})

    def test_stack_runs_the_client_against_this_daemon(self):
        self.docker("service", "create", "-d", "--replicas", 0, "--no-resolve-image", "--label",
                    "com.docker.stack.namespace=mine", "busybox")
        listed = self.shoal(DOCKER.parent, "stack", "ls", "--format", "{{.Name}}")
        self.assertEqual((listed.returncode, listed.stdout), (0, "mine\n"), listed.stderr)
        self.assertEqual(self.shoal(DOCKER.parent, "stack", "ps", "nothing").returncode, 1)

    def test_compose_gets_its_arguments_unchanged(self):
        directory = self.files / "bin"
        directory.mkdir()
        self.addCleanup(shutil.rmtree, directory)
        script = '#!/bin/sh\nprintf "%s|" "${0##*/}" "$DOCKER_HOST" "$@"\n'
        for program, first in (("docker-compose", ""), ("docker", "compose|")):
            (directory / program).write_text(script)
            (directory / program).chmod(0o755)
            done = self.shoal(directory, "compose", "-f=a b", "", "--", "help", "--timeout")
            self.assertEqual(done.stdout, f"{program}|unix://{self.sockets['h1']}|{first}"
                                          "-f=a b||--|help|--timeout|")

    def test_a_missing_client_is_named(self):
        for command, package in (("stack", "docker-ce-cli"), ("compose", "docker-compose-plugin")):
            done = self.shoal("/nowhere", command, "ls")
            self.assertEqual(done.returncode, 3)
            self.assertIn(package, done.stderr)

    def test_a_timeout_is_refused_rather_than_ignored(self):
        self.assertEqual(self.shoal(DOCKER.parent, "--timeout", 5, "stack", "ls").returncode, 2)


if __name__ == "__main__":
    main()
