#!/usr/bin/env python3
"""An overlay between virtual machines, each with a kernel of its own."""
from machines import COMMAND_SECONDS, MachineTest, main, wait_until
from workload import Workload


class Overlay(MachineTest):
    def setUp(self):
        self.network("shop", "--ipv6", "--opt", "encrypted=false")
        self.web = Workload(self, "h2", "web").attach("shop", "--alias", "www")
        self.client = Workload(self, "h1", "client").attach("shop")

    def knows(self, name, addresses, kind="A"):
        self.client.wait_for_name(name, addresses, kind, deadline=COMMAND_SECONDS)

    def talks_to(self, address, protocol="tcp"):
        wait_until(lambda: self.client.traffic("say", address, 7, protocol)["result"] == "ok",
                   f"an answer by {protocol} from {address}", COMMAND_SECONDS)

    def test_names_and_traffic_in_both_families(self):
        self.knows("web", [self.web.ip4()])
        self.knows("www", [self.web.ip6()], "AAAA")
        self.web.serve("echo", 7)
        with self.lab.frames("udp port 4789") as frames:
            for address in ("web", self.web.ip4(), self.web.ip6()):
                self.talks_to(address)
            self.talks_to("web", "udp")
        seen = "".join(frames)  # what a packet carries is on a line of its own
        self.assertIn("VXLAN", seen)
        self.assertIn(f" > {self.web.ip4()}.7: ", seen)

    def test_a_machine_loses_its_power_and_comes_back(self):
        other = Workload(self, "h1", "other").attach("shop")
        other.serve("echo", 7)
        self.knows("web", [self.web.ip4()])
        self.addCleanup(self.back)
        self.lab.power_off("h2")
        self.web.endpoints.clear()  # its namespace is gone with the machine's memory
        self.knows("web", [])
        self.talks_to("other")
        self.back()
        self.web.attach("shop")
        self.web.serve("echo", 7)
        self.knows("web", [self.web.ip4()])
        self.talks_to("web")

    def back(self):
        self.lab.power_on("h2")
        self.lab.on("h2", "ip", "netns", "add", "web", check=False)


class Containers(MachineTest):
    def test_the_readme_example_can_be_pasted(self):
        self.addCleanup(wait_until, lambda: self.lab.shoal("h1", "network", "rm", "demo"),
                        "the network is removed", COMMAND_SECONDS)
        self.addCleanup(self.lab.shoal, "h1", "rm", "--force", "web")
        self.lab.paste_readme_example()


if __name__ == "__main__":
    main()
