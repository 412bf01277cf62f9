#!/usr/bin/env python3
"""Projects that start under Compose also start with `shoal deploy`."""
import search_path  # noqa: F401
from lab import main, wait_until
from projects import IDLE, ProjectTest, server
from underlay import Underlay

PAGE = "mkdir -p /www; echo hello >/www/index.html"
AFTER_DB = {"db": {"condition": "service_started"}}


def runs(script, *mounts, **settings):
    return {**server(*mounts), "command": ["sh", "-c", f"{script}; {IDLE[-1]}"],
            "networks": {"default": None}, **settings}


def check(script, interval="300ms"):
    return {"test": ["CMD-SHELL", script], "interval": interval, "retries": 200}


class Startup(Underlay, ProjectTest):
    HOSTS = 2

    def test_a_server_listens_on_its_long_name_and_clients_reach_it(self):
        key = "consumer-of-the-queue-for-orders-that-were-returned"
        own = f"$(ping -c 1 -W 1 {key} | grep -o -m 1 '10[.][0-9.]*')"  # httpd takes no name.
        services = {key: runs(f"{PAGE}; httpd -h /www -p {own}:80",
                              healthcheck=check(f"wget -qO- {key}", "1h"),
                              ports=[{"target": 80, "published": "8080"}]),
                    "client": runs("true")}
        self.deploy("a-shop-that-we-host", "--wait-timeout", "90", **services)
        for address in (key, *(f"{self.address(host)}:8080" for host in self.hosts)):
            wait_until(lambda: self.inside("a-shop-that-we-host_client",
                                           f"timeout 2 wget -qO- {address}; true") == "hello",
                       f"{address} answers")
        self.assertEqual(self.deploy("a-shop-that-we-host", **services).count("keep     "), 2)

    def test_a_loopback_port_reaches_a_server_on_its_hostname(self):
        ports = [{"target": 80, "published": "8081", "host_ip": "127.0.0.1"},
                 {"target": 80, "published": "8082", "mode": "host"}]
        self.deploy("site", web=runs(f"{PAGE}; httpd -h /www -p $(hostname -i):80", ports=ports))
        self.assertEqual(self.lab.on("h1", "curl", "-sSm5", "127.0.0.1:8081").stdout, "hello\n")
        self.lab.shoal("h1", "why", "outside", "h1:8082")

    def test_a_dependent_makes_its_dependency_healthy(self):
        self.deploy("set",
                    db=runs("nc -l -p 80 -e mkdir /ready", healthcheck=check("test -d /ready")),
                    setup=runs("until nc db 80; do sleep 0.2; done", depends_on=AFTER_DB))

    def test_a_release_outlasts_the_start_of_its_database(self):
        patient = {"update_config": {"monitor": "2s"}, "restart_policy": {"delay": "1s"}}
        for seconds in ("0", "5"):
            self.deploy("shop", db=runs(f"sleep {seconds}; {PAGE}; httpd -h /www", "data:/data"),
                        app=runs("timeout 1 wget -qO- db || exit 1", depends_on=AFTER_DB,
                                 environment={"RELEASE": seconds}, deploy=patient))
        self.assertEqual(self.inside("shop_app", "echo $RELEASE"), "5")

    def test_a_service_that_is_no_server_runs_as_under_compose(self):
        quick = {"update_config": {"monitor": "100ms"}}
        output = self.deploy(
            "mill", code=5, invoices=runs("echo sent; exit 255", deploy={}),
            client=runs("true", deploy=quick),
            busy=runs(f"{PAGE}; httpd -h /www", deploy=quick,
                      healthcheck={**check("test ! -e /busy"), "retries": 1}))
        self.assertRegex(output, "invoices +failed")
        before = self.containers("mill_busy")
        self.inside("mill_busy", ": >/busy")
        self.expect_message("mill_busy", "the task keeps running")
        self.assertEqual(self.inside("mill_client", "wget -qO- busy"), "hello")
        self.assertEqual(self.containers("mill_busy"), before)

        (host, _), = before
        self.shoal("node", "update", "--availability", "drain", host)
        try:
            wait_until(lambda: [each for each, _ in self.containers("mill_busy") if each != host],
                       "the drain has moved the task")
        finally:
            self.shoal("node", "update", "--availability", "active", host)
        self.assertEqual(len(self.shoal("service", "ps", "-q", "mill_invoices").split()), 1)


if __name__ == "__main__":
    main()
