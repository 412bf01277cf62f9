#!/usr/bin/env python3
"""A project whose directory was renamed starts no second server on its files."""
import search_path  # noqa: F401
from containers import main
from one_database import IDLE, OneDatabaseTest, compose_labels, first_remedy


class SecondProject(OneDatabaseTest):
    HOSTS = 1

    def deploy_from(self, directory, project, *flags, code=0):
        return self.deploy(project, {"/bind": directory / "data", "/named": "data"}, *flags,
                           directory=directory, code=code)

    def test_the_advice_leads_to_one_server_with_all_data(self):
        shop = self.files / "shop"
        (shop / "data").mkdir(parents=True)
        self.deploy_from(shop, "shop")
        self.in_server("shop", "echo 1 >/bind/rows; echo 2 >/named/rows")
        store = shop.rename(self.files / "store")
        self.deploy_from(store, "store", code=2)
        # Without the label, as after 0.4.0, only the running task shows where its files are.
        self.lab.shoal("h1", "service", "update", "-d", "--label-rm", "deployed-from", "shop_db")
        self.assertEqual(first_remedy(self.deploy_from(store, "store", code=2)),
                         ["shoal", "deploy", "-p", "shop"])
        self.deploy_from(store, "shop", "-p", "shop")
        self.assertEqual(self.in_server("shop", "cat /bind/rows /named/rows"), ["1", "2"])
        self.assertEqual(self.servers("store"), [])
        self.assertFalse(shop.exists())

        self.deploy_from(store, "store", "--yes")
        self.assertIn("keep     service db", self.deploy_from(store, "store"))

    def test_a_container_of_compose_counts_too(self):
        one = self.files / "one"
        (one / "data").mkdir(parents=True)
        self.lab.shoal("h1", "run", "-d", *compose_labels("one"), "-v", f"{one}/data:/bind",
                       "box:1", *IDLE)
        two = one.rename(self.files / "two")
        self.assertIn("project one already runs db", self.deploy_from(two, "two", code=2))


if __name__ == "__main__":
    main()
