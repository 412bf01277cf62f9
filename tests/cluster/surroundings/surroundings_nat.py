"""The operator's NAT rules in the surroundings search, and the partner network that they are for.

The partner has a link to the host and routes everything to it, so it can answer any source.
"""
from surroundings_peer import PARTNERS, PORT

LINK = "partner0"
PUBLISHED = (8000, 8999)


class Partner:
    """The rules exempt one of the partner's addresses from NAT, and map the sources for the other.

    They also redirect the partner's connections to published ports to the host's own server.
    """

    def __init__(self, machines, plan):
        self.machines, self.plan, self.place = machines, plan, f"{plan.name}-partner"
        self.exempt, self.mapped, self.gateway, self.second = (
            f"{PARTNERS}{plan.number}.{number}" for number in range(1, 5))
        self.has_rules = False

    def build(self):
        machines, host = self.machines, self.plan.name
        machines.add_namespace(self.place)
        machines.connect(self.place, "eth0", host, LINK)
        machines.shell(self.place, f"""ip address add {self.exempt}/24 dev eth0
            ip address add {self.mapped}/24 dev eth0; ip route add default via {self.gateway}""")
        machines.shell(host, f"""ip link set {LINK} up; ip address add {self.gateway}/24 dev {LINK}
            ip address add {self.second}/24 dev {LINK}""")
        machines.serve(self.place)
        self.toggle_rules()

    def toggle_rules(self):
        self.has_rules = not self.has_rules
        write = self.nftables_lines if self.plan.nat == "nftables" else self.iptables_lines
        self.machines.type(self.plan.name, " && ".join(write()), check=True)

    def iptables_lines(self):
        rules = [f"POSTROUTING -d {self.exempt} -j ACCEPT",
                 f"POSTROUTING -o {LINK} -j SNAT --to-source {self.second}",
                 f"PREROUTING -i {LINK} -p tcp --dport {PUBLISHED[0]}:{PUBLISHED[1]} "
                 f"-j REDIRECT --to-ports {PORT}"]
        return [f"{self.plan.nat} -t nat {'-A' if self.has_rules else '-D'} {rule}"
                for rule in rules]

    def nftables_lines(self):
        if not self.has_rules:
            return ["nft delete table ip partner"]
        return ["nft 'table ip partner { chain out { type nat hook postrouting priority srcnat; "
                f"ip daddr {self.exempt} accept; oifname {LINK} snat to {self.second}; }}; "
                f"chain in {{ type nat hook prerouting priority dstnat; iifname {LINK} "
                f"tcp dport {PUBLISHED[0]}-{PUBLISHED[1]} redirect to :{PORT}; }}; }}'"]
