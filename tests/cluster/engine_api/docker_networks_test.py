#!/usr/bin/env python3
"""The networks of real stacks and Compose files: swarm scope, host-gateway and lenient options."""
import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from lab import slow, wait_until

SLEEP = ("busybox", "sleep", "1000")
GATEWAY = "host.docker.internal:host-gateway"
PING_HOST = ("ping", "-c1", "-W20", "host.docker.internal")
ENDPOINT = "com.docker.network.endpoint."
STACK = """
version: "3.8"
services:
  web:
    image: busybox
    command: [httpd, -f, -p, "80", -h, /etc]
    stop_grace_period: 0s
    networks: [lan, back]
    ports: ["8080:80"]
    deploy: {mode: global}
networks:
  lan: {external: true}
  back:
    driver_opts: {com.docker.network.enable_ipv6: "false"}
"""


class Networks(DockerTest):
    HOSTS = 2

    def create(self, name, *flags, host="h1"):
        self.docker("network", "create", *flags, name, host=host)
        self.addCleanup(wait_until, lambda: self.docker("network", "rm", name, host=host),
                        f"network {name} is removed")

    def configure(self, host):
        self.create("lan-config", "--config-only", "--subnet", "172.29.0.0/24", "-o", "parent=eth0",
                    "--ip-range", f"172.29.0.{32 * int(host[1:])}/27", host=host)

    def service(self, name, *flags):
        self.docker("service", "create", "-d", "--name", name, "--no-resolve-image",
                    "--stop-grace-period", "0s", "--restart-delay", "200ms",
                    "--constraint", "node.hostname==h2", *flags, *SLEEP)
        self.addCleanup(self.docker, "service", "rm", name, check=False)

    def task(self, name, host="h2"):
        return wait_until(
            lambda: self.docker("ps", "-qf", f"name={name}", host=host).stdout.strip(),
            f"a task of {name} runs on {host}")

    def inside(self, container, *command, host="h2"):
        return self.docker("exec", container, *command, host=host).stdout

    def refusal(self, *arguments, host="h1"):
        done = self.docker(*arguments, host=host, check=False)
        self.assertNotEqual(done.returncode, 0, arguments)
        return done.stderr

    def test_a_task_gets_an_address_from_the_configuration_of_its_node(self):
        self.create("lan", "-d", "macvlan", "--scope", "swarm", "--config-from", "lan-config")
        self.service("app", "--network", "lan")
        missing = 'no config-only network "lan-config"'
        wait_until(lambda: any(missing in task["Status"].get("Err", "")
                               for task in self.api("GET", "/tasks")),
                   "a task reports the missing configuration")
        self.configure("h2")
        self.addCleanup(self.docker, "service", "rm", "app", check=False)
        self.assertIn(" 172.29.0.64/24", self.inside(self.task("app"), "ip", "-4", "address"))
        listed = self.docker("network", "ls", "-f", "driver=macvlan", "--format",
                             "{{.Name}} {{.Scope}}", host="h2")
        self.assertEqual(listed.stdout, "lan swarm\n")
        self.assertIn("not attachable", self.refusal("run", "--rm", "--network", "lan", "busybox",
                                                     "true", host="h2"))
        self.assertIn('in use by service "app"', self.refusal("network", "rm", "lan"))
        self.assertIn("in use by network lan",
                      self.refusal("network", "rm", "lan-config", host="h2"))

    def test_host_gateway_on_an_overlay(self):
        self.create("net", "-d", "overlay", "--attachable")
        self.service("app", "--network", "net", "--host", GATEWAY)
        box = self.container("box", "--network", "net", "--add-host", GATEWAY, *SLEEP)
        self.inside(box, *PING_HOST, host="h1")
        self.inside(self.task("app"), *PING_HOST)
        self.assertIn("box is already attached to network net",
                      self.refusal("network", "connect", "net", box))

    def test_networks_read_back_with_only_what_was_sent(self):
        name = "storefront-feature-1234-move-the-checkout-to-the-new-payments-api_default"
        ipam = {"Driver": "default", "Options": {"team": "billing"},
                "Config": [{"Subnet": "172.28.0.0/24"}]}
        options = {"com.docker.network.enable_ipv6": "false", "colour": "red"}
        created = self.api("POST", "/networks/create",
                           {"Name": name, "IPAM": ipam, "Options": options})
        self.addCleanup(self.docker, "network", "rm", name)
        self.assertRegex(created["Warning"], '"team" is ignored.*"colour" is ignored')
        shown = self.api("GET", "/networks/" + name)
        self.assertEqual((shown["IPAM"], shown["Options"]), (ipam, options))
        self.assertEqual(self.lab.json("h1", "network", "inspect", name)[0]["IPAM"]["Config"],
                         [{"Subnet": "172.28.0.0/24", "Gateway": "172.28.0.1"}])
        self.create("wide", "-d", "overlay", "-o", "encrypted=false", "-o", "colour=red")
        self.assertLessEqual({"encrypted": "false", "colour": "red"}.items(),
                             self.api("GET", "/networks/wide")["Options"].items())

        self.create("plain")
        endpoint = {"GwPriority": 5, "DriverOpts": {
            "team": "billing", ENDPOINT + "ifname": "lan0",
            ENDPOINT + "sysctls": "net.ipv4.conf.ifname.log_martians=1"}}
        box = self.docker("create", "--name", "box", "--network", "plain", *SLEEP).stdout.strip()
        self.addCleanup(self.docker, "rm", "-f", box)
        # Docker replaces the settings of a container that does not run.
        for settings in ({}, endpoint):
            self.api("POST", f"/networks/{name}/connect",
                     {"Container": box, "EndpointConfig": settings})
        self.docker("start", box)
        shown = self.inside(box, "sh", "-c", "cat /proc/sys/net/ipv4/conf/lan0/log_martians; "
                            "ip route", host="h1")
        self.assertRegex(shown, r"^1\ndefault via 172.28.0.1 dev lan0 ")

    @slow
    def test_a_stack_on_a_macvlan_an_overlay_and_the_routing_mesh(self):
        for host in self.hosts:
            self.configure(host)
        self.lab.shoal("h1", "network", "create", "-d", "macvlan", "--scope", "swarm",
                       "--config-from", "lan-config", "lan")
        self.addCleanup(self.docker, "network", "rm", "lan")
        self.docker("stack", "deploy", "--resolve-image", "never", "-c", "-", "shop", input=STACK)
        self.addCleanup(self.docker, "stack", "rm", "shop")
        self.task("shop_web", "h1")
        self.inside(self.task("shop_web"), "ping", "-c1", "-W20", "172.29.0.32")
        url = f"http://{self.lab.env('h2')['ADDRESS']}:8080/hostname"
        wait_until(lambda: self.lab.on("h1", "curl", "-sfm", "2", url), "the port answers")
        names = [[each["Network"]["Spec"]["Name"] for each in task["NetworksAttachments"]]
                 for task in self.api("GET", "/tasks", filters={"service": ["shop_web"]})]
        self.assertEqual([sorted(each) for each in names], [["ingress", "lan", "shop_back"]] * 2)
        before = self.task("shop_web")
        self.lab("restart", "h2")
        self.inside(self.task("shop_web"), "ping", "-c1", "-W20", "172.29.0.32")
        self.assertEqual(self.task("shop_web"), before)

    @slow
    def test_containers_and_tasks_share_an_attachable_bridge_on_their_node(self):
        self.create("near", "-d", "bridge", "--scope", "swarm", "--attachable",
                    "--subnet", "172.27.0.0/24")
        self.lab.shoal("h1", "service", "create", "-q", "--name", "app", "--network", "near",
                       "--constraint", "node.hostname==h2", "--stop-grace-period", "0s",
                       "--no-resolve-image", "--host", GATEWAY,
                       "-p", "mode=host,published=8081,target=80",
                       "busybox", "httpd", "-f", "-p", "80", "-h", "/etc")
        self.addCleanup(self.docker, "service", "rm", "app", check=False)
        self.assertIn("172.27.0.1\thost.docker.internal",
                      self.lab.on("h2", "curl", "-sf", "127.0.0.1:8081/hosts").stdout)
        far = self.container("far", "--network", "near", *SLEEP, host="h2")
        self.inside(far, "ping", "-c1", "-W20", "app")
        self.docker("service", "rm", "app")
        self.docker("network", "prune", "-f")
        self.container("own", "--network", "near", *SLEEP)
        self.assertIn("in use by own", self.refusal("network", "rm", "near"))

    @slow
    def test_a_new_network_can_be_used_immediately(self):
        box = self.container("box", *SLEEP)
        for _ in range(10):
            self.api("POST", "/networks/create",
                     {"Name": "new", "Scope": "swarm", "Attachable": True})
            self.api("POST", "/networks/new/connect", {"Container": box})
            self.api("POST", "/networks/new/disconnect", {"Container": box})
            self.api("DELETE", "/networks/new")

    @slow
    def test_docker_starts_a_container_whose_networks_cannot_reach_the_host(self):
        self.create("lan", "-d", "macvlan", "-o", "parent=eth0", "--subnet", "172.29.0.0/24")
        self.create("inner", "-d", "overlay", "--attachable", "--internal")
        gateway = self.api("GET", "/networks/bridge")["IPAM"]["Config"][0]["Gateway"]
        for network in ("lan", "inner"):
            hosts = self.docker("run", "--rm", "--network", network, "-p", "8082:80", "--add-host",
                                GATEWAY, "busybox", "cat", "/etc/hosts").stdout
            self.assertIn(f"{gateway}\thost.docker.internal", hosts)

    def test_near_misses_of_protective_options_are_refused(self):
        for meant, *flags in (('"encrypted"', "overlay", "-o", "encrypt=true", "-o",
                               "encrypted=false"),
                              ("bridge.enable_icc", "bridge", "-o", "icc=false"),
                              ("--internal", "bridge", "--scope", "swarm", "-o", "internal=true")):
            self.assertIn(meant, self.refusal("network", "create", "-d", *flags, "typo"))

    @slow
    def test_bad_swarm_scoped_networks_are_refused(self):
        create = ("network", "create", "--scope", "swarm", "-d")
        for words, flags in (("macvlan_mode", ("macvlan", "-o", "macvlan_mode=nosuch")),
                             ("remove --subnet", ("ipvlan", "--config-from", "x",
                                                  "--subnet", "10.9.0.0/24")),
                             ("use the overlay driver", ("bridge", "--ingress")),
                             ("cannot use --scope swarm", ("host",))):
            self.assertIn(words, self.refusal(*create, *flags, "bad"))
        self.assertIn("not a swarm manager", self.refusal(*create, "bridge", "bad", host="h2"))
        warned = self.lab.shoal("h1", *create, "macvlan", "-o", "parent=eth0", "shared")
        self.docker("network", "rm", "shared")
        self.assertIn("can get the same address", warned.stderr)


if __name__ == "__main__":
    main()
