#!/usr/bin/env python3
"""Runs `shoal ui` in a lab, and uses its page in headless Chromium."""
import json
import re
import signal
import sys

import search_path  # noqa: F401
import browser
import containers
import lab
from containers import ContainerdTest, root_file_system
from lab import slow, wait_until
from large_overview import DOWN_NODE, large_overview, stacked_overview, traffic_overview
from path_faults import PathFaults

MARKUP = "<img src=x onerror=alert(1)><script>window.injected = 1</script>"
SECRET = "hunter2-in-the-environment"
NO_OVERFLOW = ("[document.documentElement, document.getElementById('map-scroll')]"
               ".every(e => e.scrollWidth <= e.clientWidth)")

# Whether all of an element is in the window, and no scrolling panel cuts it off.
ON_SCREEN = ("e.getBoundingClientRect().bottom <= Math.min(innerHeight, "
             "e.closest('#map-scroll, #problems').getBoundingClientRect().bottom)")
GREEN, AMBER, RED = "rgb(22, 122, 69)", "rgb(148, 92, 0)", "rgb(207, 31, 46)"
FILL = "getComputedStyle(e).backgroundColor"


class Server:
    """`shoal ui` on one host."""

    def __init__(self, cluster, host, *flags):
        self.lab, self.host = cluster, host
        self.process = cluster.start(host, "shoal", "ui", *flags)
        self.url = self.process.stdout.readline().strip()
        if not self.url:
            raise AssertionError(self.process.communicate()[1])
        self.origin, self.token = self.url.split("/#token=")
        self.authorization = ("-H", f"Authorization: Bearer {self.token}")

    def stop(self, number=signal.SIGTERM):
        """Returns the exit code and the standard error."""
        self.process.send_signal(number)
        errors = self.process.communicate(timeout=30)[1]
        return self.process.returncode, errors

    def get(self, path, *flags):
        """Returns the status and the body."""
        body, _, status = self.lab.on(self.host, "curl", "-sg", "--noproxy", "*", "-w",
                                      "\n%{http_code}", *flags,
                                      self.origin + path).stdout.rpartition("\n")
        return int(status), body

    def overview(self):
        status, body = self.get("/api/overview", *self.authorization)
        if status != 200:
            raise lab.Refused(body)
        return json.loads(body)


def node(name):
    return f'.node:has(> [title="{name}"])'


class Page(ContainerdTest):
    """h1 is the manager. `web` runs on h2 and `client` on h1. The last test takes h3 down."""
    CLEAR = True
    HOSTS = 3

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "busybox.tar")
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--subnet",
                      "10.77.0.0/24", "--label", f"note={MARKUP}", "front")
        for host in ("h1", "h2"):
            cls.lab.shoal(host, "import", cls.files / "busybox.tar", "busybox")
        cls.lab.shoal("h1", "service", "create", "--name", "web", "--network", "front",
                      "--constraint", "node.hostname==h2", "--replicas", "2", "--label",
                      f"note={MARKUP}", "--label", "order=a\u202eb", "--env", f"KEY={SECRET}",
                      "busybox", "sh", "-c", f"echo '{MARKUP}'; exec httpd -f -p 80")
        cls.lab.shoal("h1", "run", "-d", "--name", "client", "--network", "front", "--env",
                      f"KEY={SECRET}", "busybox", "sleep", "3600")
        cls.server = Server(cls.lab, "h1", "--allow-host", "map.example")
        cls.addClassCleanup(cls.server.stop)
        cls.page = browser.Browser(cls.lab.env("h1")["NETNS"])
        cls.addClassCleanup(cls.page.close)

    def open(self, shows="web", **screen):
        self.page.emulate(**screen)
        self.page.open(self.server.url)
        self.page.wait_for_text("#freshness", "live")
        self.page.wait_for_text("#columns", shows)
        self.addCleanup(self.check_console_and_requests)

    def check_console_and_requests(self):
        errors, self.page.errors = self.page.errors, []
        self.assertEqual(errors, [])
        for url in self.page.requests:
            self.assertTrue(url.startswith(self.server.origin + "/"), url)

    def explain(self, source, destination):
        self.page.fill("#why-source", source)
        self.page.fill("#why-destination", destination)
        self.page.press("Enter")

    def test_the_map_shows_the_cluster_and_survives_a_reload(self):
        self.open()
        self.assertEqual(self.page.evaluate("location.href"), self.server.origin + "/")
        self.page.evaluate("window.before = true")
        self.page.call("Page.reload")
        wait_until(lambda: not self.page.evaluate("window.before"), "the page has reloaded")
        self.page.wait_for_text(".service", "2/2")
        self.assertEqual(self.page.each(".node .name"), ["h1", "h2", "h3"])
        self.assertEqual(self.page.each(node("h2") + " .chip"), ["web.1", "web.2"])
        self.assertEqual(self.page.each(node("h1") + " .chip"), ["client"])
        self.assertEqual(len(self.page.each("#links path")), 2)
        wait_until(lambda: re.search(r"front10\.77\.0\.0/24[1-9] of 25", self.page.text("#usage")),
                   "the page shows the subnet's usage")
        self.page.wait_for_text("#routes", "h1 ↔ h2direct, ")
        self.assertRegex(self.page.text("#events"), "serviceweb create")

    def test_markup_stays_text(self):
        self.open()
        for card in ('.network[title="front"]', '.service[title="web"]'):
            self.page.click(card)
            self.assertIn(f"note={MARKUP}", self.page.text("#details"))
            self.assertEqual(self.page.each("main img, main script"), [])
        self.assertIn("order=a\\u202eb", self.page.text("#details"))
        self.page.wait_for_text("#log", f" 2 {MARKUP}")
        self.page.wait_for_text("#details", "MiB")
        self.assertRegex(self.page.text("#details"), r"CPU\d+\.\d%Memory[\d.]+ MiB")
        self.explain(MARKUP, "web:80")
        self.page.wait_for_text("#why-result", "<img src=x")
        self.assertEqual(self.page.each("main img, main script"), [])
        self.assertIsNone(self.page.evaluate("window.injected"))
        self.page.errors = [each for each in self.page.errors if "status of 4" not in each]

    def test_a_broken_path_turns_red_and_why_names_it(self):
        self.open()
        self.explain("client", "web:80")
        self.page.wait_for_text("#why-result .problem.ok", "Reachable")
        self.assertIn("passed", self.page.each(".hop .result"))
        self.assertEqual(self.page.each("#paths .line"), [])
        with PathFaults(self.lab).blocked("h2", "h1", "4789/udp"):
            self.page.wait_for_text("#problems", "h2 → h1")
            self.assertEqual(self.page.each("#paths text"), ["4789/udp"])
            self.assertEqual(self.page.each("#paths .line", "getComputedStyle(e).stroke"),
                             ["rgb(207, 31, 46)"])
            self.assertIn("4789/udp to h1", self.page.text(node("h2")))
            self.assertIn("Remedy", self.page.text("#problems"))
            self.page.click("#why-form button")
            self.page.wait_for_text("#why-result .problem.bad", "4789/udp")
            self.assertIn("failed", self.page.each(".hop .result"))
        self.page.wait_for("document.querySelector('#paths .line') == null")

    def check_layout(self, services, nodes, per_stack):
        """Checks the first screen of a cluster with a failing service and a crash loop."""
        overview = stacked_overview(services, nodes, per_stack)
        self.page.answer_with("*/api/overview", overview)
        self.addCleanup(self.page.call, "Fetch.disable")
        self.open(shows="shop")
        self.assertEqual(self.page.each(".node", ON_SCREEN), [True] * nodes)
        self.assertEqual(self.page.each("#problems .problem", ON_SCREEN), [True] * 3)
        self.assertEqual(self.page.each(".service:is(.warn, .bad)", ON_SCREEN), [True] * 2)
        self.assertTrue(self.page.evaluate(NO_OVERFLOW))
        self.assertEqual(self.page.each(".stack", "e.querySelectorAll('.dot').length"),
                         [per_stack] * (services // per_stack))
        colors = dict(self.page.each(".stack .dot", f"[e.closest('button').dataset.ref, {FILL}]"))
        self.assertEqual([colors[f"service:{each['id']}"] for each in overview["services"]],
                         [GREEN] * (services - 2) + [AMBER, RED])
        # Tasks and lines have one neutral color, unless a task fails.
        self.assertEqual(self.page.each(".node .dot.failing", FILL), [RED] * 3)
        self.assertLessEqual(set(self.page.each(".node .dot:not(.failing)", FILL)),
                             {"rgb(111, 147, 189)"})
        self.assertLessEqual(set(self.page.each("#links path", "getComputedStyle(e).stroke")),
                             {"rgb(151, 163, 179)"})

    def test_12_services_fit_and_nat_and_relays_are_shown(self):
        self.check_layout(12, 3, 4)
        self.assertEqual(self.page.each(".node:has(.nat) .name"), ["node-2", "node-3"])
        self.assertEqual(self.page.each("#routes li")[:2],
                         ["node-2 ↔ node-3relayed by node-1, 24 ms",
                          "node-1 ↔ node-2direct, 0.8 ms"])
        self.page.click(node("node-3") + " .head")
        self.assertIn("Behind NAT198.51.100.7", self.page.text("#details"))

    def test_two_transports_are_one_path(self):
        overview = stacked_overview(12, 3, 4)
        pairs = len(overview["routes"])
        overview["routes"] += [{**each, "fromId": each["toId"], "toId": each["fromId"],
                                "transport": "esp"} for each in overview["routes"]]
        self.page.answer_with("*/api/overview", overview)
        self.addCleanup(self.page.call, "Fetch.disable")
        self.open(shows="shop")
        self.assertEqual(len(self.page.each("#routes li")), pairs)

    def test_a_service_that_doctor_calls_broken_is_not_green(self):
        task = self.lab.shoal("h2", "ps", "-qf", "name=web.1").stdout.strip()
        self.lab.shoal("h2", "kill", "-s", "STOP", task)
        self.addCleanup(self.lab.shoal, "h2", "kill", "-s", "CONT", task)
        self.lab.shoal("h1", "why", "client", "web:80", check=False)  # It queues a connection.
        self.open()
        self.page.wait_for_text("#problems", "accept-queue-stalled")
        self.assertEqual(self.page.each(".service.bad .name"), ["web"])

    def test_flows_are_listed_and_drawn(self):
        overview = stacked_overview(12, 3, 4)
        api, web, db = overview["services"][:3]

        def flow(client, verdict, last):
            return {"client": client["name"], "clientId": client["id"], "server": db["name"],
                    "serverId": db["id"], "port": "5432/tcp", "direction": "in",
                    "verdict": verdict, "count": 3, "last": last}
        overview["flows"] = [flow(web, "denied", 2), flow(api, "denied", 1),
                             flow({"name": MARKUP, "id": ""}, "would-deny", 1),
                             flow(api, "allowed", 2)]
        self.page.answer_with("*/api/overview", overview)
        self.addCleanup(self.page.call, "Fetch.disable")
        self.open(shows="shop")
        self.assertEqual(self.page.each("#flows li")[2],
                         f"{MARKUP} → {db['name']} 5432/tcpwould deny 3×")
        self.assertCountEqual(
            self.page.each(".flow:not(.idle) .line", "getComputedStyle(e).stroke"),
            [GREEN, AMBER, RED])
        self.page.click(f'[data-ref="service:{web["id"]}"]')
        self.assertEqual(len(self.page.each("#flows li")), 1)
        self.page.wait_for_text("#log", "no such service")
        self.page.errors = [each for each in self.page.errors if "status of 404" not in each]

    def test_traffic_runs_from_left_to_right_and_old_flows_fade(self):
        self.addCleanup(self.page.call, "Fetch.disable")
        for count in (6, 15, 60):
            overview = traffic_overview(count)
            self.page.answer_with("*/api/overview", overview)
            self.open(shows="shop")
            boxes = dict(self.page.each(
                ".box[data-ref]", "[e.dataset.ref, e.getBoundingClientRect().toJSON()]"))
            self.assertEqual(len(boxes), count)
            for flow in overview["flows"]:
                self.assertLess(boxes["service:" + flow["clientId"]]["right"],
                                boxes["service:" + flow["serverId"]]["left"])
            self.assertIn("192.0.2.2008080:80/tcp", self.page.each(".entry"))
            self.assertEqual(len(self.page.each('.flow[opacity="0.25"]')), count // 5)
            self.assertTrue(self.page.evaluate(NO_OVERFLOW))
        self.page.click("#show-map")
        self.assertEqual(self.page.each("#traffic, #map", "e.hidden"), [True, False])

    @slow
    def test_60_services(self):
        self.check_layout(60, 8, 5)

    @slow
    def test_500_services(self):
        self.check_layout(500, 30, 10)
        self.page.click('[data-filter="stack:shop"]')
        self.assertEqual(self.page.each(".stack .title"), ["shop"])
        self.assertEqual(len(self.page.each(".service .name")), 10)

    @slow
    def test_100_nodes_and_2000_tasks(self):
        overview = large_overview()
        overview["nodes"][-1]["name"] = MARKUP
        self.page.answer_with("*/api/overview", overview)
        self.addCleanup(self.page.call, "Fetch.disable")
        self.open()
        self.assertIn(MARKUP, self.page.each(".node .name"))
        self.assertIn("1,999/2,000 tasks up", self.page.text("#summary"))
        self.assertEqual(self.page.each(".node .task", "e.title"), ["shop-web.8: restarting"])
        self.assertEqual(self.page.each(".node", ON_SCREEN)[:99], [True] * 99)
        self.assertEqual(self.page.each(".node.bad .name"), [f"node-{DOWN_NODE}"])
        self.assertEqual(self.page.each("#paths text"), ["4789/udp"] * 2)
        self.assertEqual(len(self.page.each("#paths .arrow")), 3)
        boxes = self.page.each("[data-card]", "e.getBoundingClientRect().toJSON()")
        self.assertEqual(len(boxes), 149)
        self.assertFalse([(a, b) for i, a in enumerate(boxes) for b in boxes[:i]
                          if a["left"] < b["right"] and b["left"] < a["right"]
                          and a["top"] < b["bottom"] and b["top"] < a["bottom"]])

        # An update keeps the scroll position, the focus and the selection.
        self.page.click(node("node-80") + " .head")
        self.page.press("ArrowRight")
        self.page.press("ArrowDown")
        self.page.press("Enter")
        self.page.evaluate("document.getElementById('map-scroll').scrollTop += 100")
        position = ("[document.getElementById('map-scroll').scrollTop, document.activeElement"
                    ".title, document.querySelector('#details h2').textContent]")
        before = self.page.evaluate(position)
        self.assertGreater(before[0], 0)
        self.assertEqual(before[1], before[2])
        self.assertNotEqual(before[1], "node-80")
        overview["services"][1]["wanted"] = 60
        self.page.wait_for_text(".service", "50/60")
        self.assertEqual(self.page.evaluate(position), before)
        self.page.press("Escape")

        def background():
            return self.page.each("body", "getComputedStyle(e).backgroundColor")[0]
        for scheme, color in (("light", "rgb(238, 241, 245)"), ("dark", "rgb(13, 17, 23)")):
            for width in (1440, 400):
                self.page.emulate(width=width, scheme=scheme)
                self.page.wait_for(NO_OVERFLOW)
                self.assertEqual(background(), color)
        self.page.click("#theme")
        self.assertEqual(background(), "rgb(238, 241, 245)")

        self.page.click("#only-problems")
        self.assertEqual(self.page.each(".node .name"),
                         [f"node-{number}" for number in (4, 8, 11, 12, 19, DOWN_NODE)])
        self.page.click("#only-problems")
        self.page.fill("#filter", "192.0.2.42")
        self.assertEqual(self.page.each(".node .name"), ["node-42"])

    def test_refusals(self):
        server = self.server
        for path in ("/api/overview", "/api/findings", "/api/why?source=client&destination=web:80"):
            for flags, status in (
                    ((), 401), (("-H", "Authorization: Bearer " + "0" * 32), 401),
                    ((*server.authorization, "-H", "Host: evil.example"), 403),
                    ((*server.authorization, "-H", "Origin: http://evil.example"), 403),
                    ((*server.authorization, "-X", "POST"), 405),
                    ((*server.authorization, "-H", "Host: map.example"), 200)):
                self.assertEqual(server.get(path, *flags)[0], status, (path, flags))
        self.assertEqual(server.get("/", "-H", "Host: evil.example")[0], 403)
        self.assertIn("Content-Security-Policy: default-src 'none'", server.get("/", "-I")[1])
        self.lab.shoal("h1", "exec", "client", "echo", SECRET)
        self.assertNotIn(SECRET, json.dumps(server.overview()))

    def test_a_worker_shows_what_it_knows(self):
        server = Server(self.lab, "h2", "--listen", "[::]:0")
        try:
            overview = server.overview()
        finally:
            code, errors = server.stop(signal.SIGINT)
        self.assertEqual(code, 0)
        self.assertIn("WARNING: other hosts can reach", errors)
        self.assertEqual(sorted((each["name"], each["role"]) for each in overview["nodes"]),
                         [("h1", "manager"), ("h2", "worker"), ("h3", "worker")])
        self.assertEqual(len(overview["endpoints"]), 2)
        self.assertIn("is a worker", overview["notices"][0])

    def test_the_page_outlives_the_daemon(self):
        self.open()
        self.lab("stop", "h1")
        try:
            self.page.wait_for_text("#banners", "The data is stale")
            self.assertEqual(self.page.each(".service .name"), ["web"])
        finally:
            self.lab("start", "h1")
        self.page.wait_for_text("#summary", "No problems")
        self.assertNotIn("stale", self.page.text("#banners"))
        self.page.errors = [each for each in self.page.errors if "status of 50" not in each]

    @slow
    def test_z_a_node_fails_while_the_page_is_open(self):
        self.open()
        self.page.wait_for_text(node("h3") + " .badge", "ready")
        self.page.evaluate("window.before = true")
        self.lab("cut", "h3")
        self.page.wait_for_text(node("h3") + ".bad .badge", "failed")
        self.assertIn("h3", self.page.text("#problems"))
        self.assertIn("2/3 nodes up", self.page.text("#summary"))
        self.assertTrue(self.page.evaluate("window.before"))


if __name__ == "__main__":
    if not browser.is_installed():
        print("SKIPPED: not installed: chromium", file=sys.stderr)
        sys.exit(lab.SKIPPED)
    containers.main()
