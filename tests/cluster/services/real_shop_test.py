"""A shop made of real nginx and PostgreSQL on three hosts, pulled from a private registry.

nginx serves the page and proxies `/orders` to a small service, which stores orders in PostgreSQL.
Only the manager logs in to the registry, and no host has an image before the test begins.
"""
import json
import os
import sys
import tempfile

import search_path  # noqa: F401
import containers
import debian_images
from containers import ContainerdTest
from customers import PORT, Customers, join_fabric
from lab import SKIPPED, run, wait_until
from registry import PASSWORD, USER, Registry

DEPLOY_SECONDS = 240  # pulls, initdb and health checks on a busy machine


class RealShopTest(ContainerdTest):
    HOSTS = 3

    @classmethod
    def setUpClass(cls):
        # The registry's address is not known before the lab is up, so a subnet names it.
        config = tempfile.NamedTemporaryFile("w", suffix=".json")
        cls.addClassCleanup(config.close)
        json.dump({"insecure-registries": ["192.168.0.0/16"]}, config)
        config.flush()
        os.environ["SHOAL_LAB_CONFIG"] = config.name
        super().setUpClass()
        manager = cls.lab.env("h1")
        cls.fabric = join_fabric(cls.lab)
        cls.registry = Registry(cls.lab, "h1", cls.addClassCleanup, manager["ADDRESS"],
                                password=True)
        cls.lab.environment["DOCKER_CONFIG"] = str(cls.files / "anonymous")

    def manager(self, *arguments, stdin=""):
        """Runs `shoal` on the manager, as the only user who logs in."""
        command = self.lab.command("h1", "env", f"DOCKER_CONFIG={self.files}/operator", "shoal",
                                   *arguments)
        return run(*command, stdin=None, input=stdin, timeout=DEPLOY_SECONDS,
                   env=self.lab.environment)

    def service(self, *arguments):
        return self.manager("service", *arguments)

    def deploy(self, name, image, *flags):
        self.service("create", "--quiet", "--with-registry-auth", "--name", name, "--network",
                     "shop", "--update-monitor", "1s", "--rollback-monitor", "1s", *flags, image)

    def task_ids(self, service):
        return self.service("ps", "-q", "--filter", "desired-state=running", service).stdout.split()

    def containers_of(self, service):
        """Returns the `inspect` output of the service's running containers, with their hosts."""
        return [(host, self.lab.json(host, "inspect", name)[0]) for host in self.hosts
                for name in self.lab.shoal(host, "ps", "--format", "{{.Names}}").stdout.split()
                if name.startswith(f"{service}.")]

    def assert_runs_as_its_image_says(self, service, uid, volume, health_output):
        for host, container in self.containers_of(service):
            self.assertEqual(self.lab.shoal(host, "exec", container["Id"], "id", "-u").stdout,
                             f"{uid}\n")
            self.assertEqual([(mount["Type"], mount["Destination"])
                              for mount in container["Mounts"]], [("volume", volume)])
            self.assertIn(health_output, container["State"]["Health"]["Log"][-1]["Output"])

    def assert_serves(self, customers, release):
        """Waits for further orders first, so that traffic spans the whole change."""
        placed = len(customers.orders)
        wait_until(lambda: customers.failures or len(customers.orders) > placed + 10,
                   "more orders are placed")
        self.assertEqual(customers.failures, [])
        self.assertEqual(customers.get("/"), [release] * self.HOSTS)

    def test_the_shop_survives_an_update_and_a_rollback_and_keeps_its_orders(self):
        images = debian_images.ShopImages(self.files)
        frontend = self.registry.push(images.frontend("one"), "shop/frontend:latest")
        orders = self.registry.push(images.orders(), "shop/orders:latest")
        database = self.registry.push(images.database(), "shop/database:15")
        refused = self.lab.shoal("h2", "pull", frontend, check=False)
        self.assertIn("authentication required", refused.stderr)

        self.manager("login", "--username", USER, "--password-stdin", self.registry.address,
                     stdin=PASSWORD)
        self.manager("network", "create", "-d", "overlay", "shop")
        self.deploy("db", database, "--constraint", "node.hostname==h3", "--mount",
                    "type=volume,source=orders,target=/var/lib/postgresql/data")
        self.deploy("orders", orders, "--replicas", 2)
        self.deploy("frontend", frontend, "--replicas", 3, "--read-only", "-p", f"{PORT}:8080")
        self.assertEqual([host for host, _ in self.containers_of("frontend")], self.hosts)
        self.assert_runs_as_its_image_says("frontend", debian_images.NGINX_UID,
                                           "/var/cache/nginx", "one")
        self.assert_runs_as_its_image_says("db", debian_images.POSTGRES_UID,
                                           "/var/lib/postgresql/data", "accepting connections")

        customers = Customers(self.fabric, [self.lab.env(host)["ADDRESS"] for host in self.hosts])
        self.addCleanup(customers.pool.shutdown)
        with customers:
            self.assert_serves(customers, "one")
            # The tag moves, so only the pinned digest can bring the first release back.
            self.registry.push(images.frontend("two"), "shop/frontend:latest")
            self.service("update", "--quiet", "--force", "frontend")
            self.assert_serves(customers, "two")
            self.service("rollback", "--quiet", "frontend")
            self.assert_serves(customers, "one")
        self.assertEqual(customers.failures, [])
        self.assertEqual(set(customers.pages), {"one", "two"})

        # The database has one replica, so it cannot answer while its task is replaced.
        stored = ["\n".join(map(str, sorted(customers.orders)))] * self.HOSTS
        self.assertEqual(customers.get("/orders"), stored)
        for change in (("update", "--env-add", "TZ=UTC"), ("rollback",)):
            before = self.task_ids("db")
            self.service(*change, "--quiet", "db")
            self.assertNotEqual(self.task_ids("db"), before)
            self.assertEqual(customers.get("/orders"), stored)


if __name__ == "__main__":
    if debian_images.missing():
        print("SKIPPED: run sudo deploy/install-packages image", file=sys.stderr)
        sys.exit(SKIPPED)
    containers.main()
