"""The firewalls of the surroundings search.

Shoal holds each published port, so a plain server listens on a twin port. Every rule names both.
"""
import itertools

from firewalls import unpack_ufw, with_ufw
from surroundings_peer import INTERNET, PORT
from surroundings_plan import subnet_of

MARK = 0x40
# Each firewall admits what the host did before Shoal came, and nothing else.
FIREWALLS = {
    "iptables": f"""for program in iptables ip6tables; do
        for chain in INPUT FORWARD; do
          $program -P $chain DROP
          $program -A $chain -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
        done
        $program -A INPUT -i lo -j ACCEPT; $program -A INPUT -p tcp --dport {PORT} -j ACCEPT
        $program -N PORTS; $program -A INPUT -j PORTS; $program -A FORWARD -i vm0 -j ACCEPT
      done; ip6tables -A INPUT -p ipv6-icmp -j ACCEPT""",
    "nftables": f"""nft 'table inet filter {{
        chain input {{ type filter hook input priority 0; policy drop;
          ct state established,related accept; iif lo accept; meta l4proto ipv6-icmp accept
          tcp dport {PORT} accept; jump ports; }}
        chain ports {{ }}
        chain marks {{ type filter hook prerouting priority mangle; }}
        chain forward {{ type filter hook forward priority 0; policy drop;
          ct state established,related accept; iifname vm0 accept; }}; }}'""",
    "ufw": f"ufw allow {PORT}/tcp; ufw route allow in on vm0; ufw --force enable",
}


def twin_of(port):
    return port + 1000


class Firewall:
    def __init__(self, machines, plan):
        self.machines, self.plan = machines, plan
        self.root = machines.root / f"ufw-{plan.name}"
        self.kinds = itertools.cycle(plan.rules.split(","))
        self.rules = {}  # by published port

    def wrap(self, command):
        return with_ufw(self.root, command) if self.plan.firewall == "ufw" else command

    def script_to_start(self):
        if self.plan.firewall == "ufw":
            unpack_ufw(self.root)
        return self.wrap(FIREWALLS[self.plan.firewall])

    def rules_of(self, kind):
        """Returns the verdict, the condition and its value for each rule."""
        accept = ("accept", "", "")
        return {"open": [accept], "closed": [],
                "subnet": [("accept", "source", subnet_of(INTERNET))],
                "except": [("drop", "source", subnet_of(self.plan.name_servers[0])), accept],
                "ban": [("drop", "source", "192.0.2.77"), accept],
                "link": [("accept", "link", "tun0"), ("accept", "link", "vm0")],
                "limit": [("accept", "limit", "1000/second")],
                "mark": [("drop", "mark", MARK), accept]}[kind]

    def set_rules(self, port, kind=None):
        """Without a kind, the rules are the next of the plan."""
        earlier, rules = self.rules.get(port, []), self.rules_of(kind or next(self.kinds))
        self.rules[port] = rules
        if self.plan.firewall == "ufw":
            lines = ([f"ufw delete {each}" for each in ufw_rules(port, earlier)] +
                     [f"ufw {each}" for each in ufw_rules(port, rules)])
        else:
            write = iptables_lines if self.plan.firewall == "iptables" else nftables_lines
            lines = write([(f"{each},{twin_of(each)}", *rule)
                           for each, listed in self.rules.items() for rule in listed])
        self.machines.type(self.plan.name, " && ".join(lines) or "true", check=True)


def ufw_rules(port, rules):
    """ufw has no marks, so it denies such a port outright. Its rate limit would stop the probes."""
    if any(condition == "mark" for _, condition, _ in rules):
        rules = [("drop", "", "")]
    return [f"{'allow' if verdict == 'accept' else 'deny'} " +
            {"source": f"from {value} ", "link": f"in on {value} "}.get(condition, "") +
            f"to any port {port},{twin_of(port)} proto tcp"
            for verdict, condition, value in rules]


def iptables_lines(rules):
    lines = []
    for program in ("iptables", "ip6tables"):
        lines += [f"{program} -F PORTS", f"{program} -t mangle -F PREROUTING"]
        for ports, verdict, condition, value in rules:
            to_ports = f"-p tcp -m multiport --dports {ports}"
            if condition == "mark":
                lines.append(f"{program} -t mangle -A PREROUTING {to_ports} "
                             f"-j MARK --or-mark {MARK}")
            match = {"": to_ports, "source": f"-s {value} {to_ports}",
                     "link": f"-i {value} {to_ports}", "mark": f"-m mark --mark {MARK}/{MARK}",
                     "limit": f"{to_ports} -m limit --limit {value} --limit-burst 1000"}[condition]
            if condition != "source" or program == "iptables":
                lines.append(f"{program} -A PORTS {match} -j {verdict.upper()}")
    return lines


def nftables_lines(rules):
    lines = ["flush chain inet filter ports", "flush chain inet filter marks"]
    for ports, verdict, condition, value in rules:
        to_ports = f"tcp dport {{ {ports} }}"
        if condition == "mark":
            lines.append(f"add rule inet filter marks {to_ports} meta mark set mark or {MARK}")
        match = {"": to_ports, "source": f"ip saddr {value} {to_ports}",
                 "link": f"iifname {value} {to_ports}", "mark": f"mark and {MARK} != 0",
                 "limit": f"{to_ports} limit rate {value} burst 1000 packets"}[condition]
        lines.append(f"add rule inet filter ports {match} {verdict}")
    return [f"nft '{'; '.join(lines)}'"]
