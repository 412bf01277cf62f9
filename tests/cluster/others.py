"""What belongs to others on a host: planted before a test, pictured before and after it.

Pictures are text, to be compared byte for byte. Left out is what the kernel itself changes: timers,
counters, how long an address or a route still lives, and groups that it joins.
"""
import difflib
import re

from lab import Refused

TABLES = ("ip filter", "ip nat", "inet firewalld", "inet vpn", "bridge fence")
BRIDGES = ("docker0", "br-0123456789ab")

# As iptables-nft, firewalld and a program with tables of its own write them.
RULES = """
table ip filter {
  chain INPUT { type filter hook input priority filter; policy accept;
    ip saddr 203.0.113.0/24 counter jump LOGDROP
  }
  chain FORWARD { type filter hook forward priority filter; policy accept;
    counter jump DOCKER-USER
    oifname "docker0" ct state related,established counter accept
  }
  chain DOCKER-USER { counter return; }
  chain LOGDROP { limit rate 5/minute log prefix "dropped: "
    counter drop
  }
}
table ip nat {
  chain POSTROUTING { type nat hook postrouting priority srcnat; policy accept;
    oifname != "docker0" ip saddr 10.99.0.0/24 counter masquerade
  }
  chain PREROUTING { type nat hook prerouting priority dstnat; policy accept;
    fib daddr type local tcp dport 19999 counter dnat to 10.99.0.2:80
  }
}
table inet firewalld {
  chain mangle_PREROUTING { type filter hook prerouting priority mangle + 10; policy accept; }
  chain filter_INPUT { type filter hook input priority filter + 10; policy accept;
    ct state { established, related } accept
    ct status dnat accept
    iifname "lo" accept
    ct state invalid drop
    jump filter_INPUT_ZONES
  }
  chain filter_FORWARD { type filter hook forward priority filter + 10; policy accept;
    ct state { established, related } accept
    ct status dnat accept
    iifname "lo" accept
    ct state invalid drop
    ip6 daddr { ::/96, ::ffff:0.0.0.0/96, 2002::/24 } reject with icmpv6 addr-unreachable
  }
  chain filter_INPUT_ZONES { iifname "eth0" goto filter_IN_public; }
  chain filter_IN_public { tcp dport 22 accept
    meta l4proto { icmp, ipv6-icmp } accept
  }
}
table inet vpn {
  set peers { type ipv4_addr; flags timeout; timeout 30d; elements = { 198.51.100.7 } }
  map ports { type inet_service : verdict; elements = { 51820 : accept } }
  counter seen { }
  chain input { type filter hook input priority -5; policy accept;
    ip saddr @peers counter name seen udp dport vmap @ports
  }
}
table bridge fence {
  chain forward { type filter hook forward priority 0; policy accept;
    iifname "lodger0" oifname "lodger1" ip saddr 10.99.0.66 drop
  }
}
"""

LINKS = """
link add docker0 address 02:42:00:00:99:01 type bridge forward_delay 200 mcast_snooping 0
addr add 10.99.0.1/24 dev docker0
addr add fd99::1/64 dev docker0 nodad
link add lodger0 type veth peer name eth0 netns lodger
link add lodger1 type veth peer name eth1 netns lodger
link set docker0 addrgenmode none
link set lodger0 addrgenmode none
link set lodger1 addrgenmode none
link set lodger0 master docker0 mtu 1400 up
link set lodger1 master docker0 up
link set docker0 up
link add br-0123456789ab type bridge
link set br-0123456789ab addrgenmode none
link set br-0123456789ab alias "somebody else's" up
route add 10.98.0.0/16 via 10.99.0.2
route add 10.97.0.0/16 via 10.99.0.2 table 97
rule add from 10.97.0.0/16 lookup 97 priority 970
"""

LODGER = """
link set eth0 addrgenmode none
link set eth1 addrgenmode none
link set eth0 up
link set eth1 up
addr add 10.99.0.2/24 dev eth0
"""

ENTRIES = """
fdb add 02:00:00:00:99:66 dev lodger0 master static
link set dev lodger1 isolated on learning off
"""

CHANGING = (
    r" \w+_timer +\S+",                                  # of bridges
    r" (gc|expires|valid_lft|preferred_lft) +\d+s?(ec)?",
    r" (fdb_n_learned) +\d+",
    # A host that forwards IPv6 is in the groups of routers, on every interface.
    r"\n33:33:\S+ dev \S+ self permanent",
    r"\nanycast .*",
)
# Beside a foreign routing rule, Shoal has one of its own for each bridge.
SHOAL_RULE = "fwmark 0x40000000/0xe0000000 lookup main"
SYSCTLS = r"^net\.(ipv4|ipv6|bridge)\."
# Of the machine's load, not of anybody's will.
MOVING_SYSCTLS = re.compile(r"stable_secret|\.neigh\..*(unres_qlen)|tcp_fastopen_key")


def alike(before, after, what):
    """For wait_until: True, or in which lines two pictures differ."""
    if before != after:
        lines = difflib.unified_diff(before.splitlines(), after.splitlines(), "before", "after",
                                     lineterm="", n=0)
        raise Refused(f"{what}:\n" + "\n".join(lines))
    return True


def shell(lab, host, script):
    return lab.on(host, "sh", "-ec", script).stdout


def plant(lab, host):
    script = "ip netns add lodger\n"
    for tool, lines in (("nft -f -", RULES), ("ip -batch -", LINKS),
                        ("ip -n lodger -batch -", LODGER), ("bridge -batch -", ENTRIES)):
        script += f"{tool} <<'END'\n{lines.strip()}\nEND\n"
    shell(lab, host, script)


def still(text):
    for pattern in CHANGING:
        text = re.sub(pattern, "", text)
    return text


def belongings(lab, host):
    """What `plant` made, also while others have links and tables there."""
    commands = [f"nft -s -a list table {table}" for table in TABLES]
    for bridge in BRIDGES:
        commands += [f"ip -d link show {bridge}", f"ip -d link show master {bridge}",
                     f"ip addr show {bridge}", f"bridge fdb show br {bridge}",
                     f"ip route show table all dev {bridge}"]
    commands += ["bridge -d link show dev lodger0", "bridge -d link show dev lodger1",
                 f"ip rule | grep -v '{SHOAL_RULE}'",
                 "ip -n lodger -d link", "ip -n lodger route show table all"]
    return still(shell(lab, host, "\n".join(f"echo '# {each}'; {each}" for each in commands)))


def whole_host(lab, host):
    """All that a host's network is made of, and what is listened on."""
    commands = ["ip -d link", "ip addr", "ip route show table all", "ip -6 route show table all",
                "ip rule", "ip -6 rule", "bridge fdb", "nft -s -a list ruleset",
                "ss -Hlntu | awk '{print $1, $5}' | sort", "ls /run/netns"]
    text = still(shell(lab, host, "\n".join(f"echo '# {each}'; {each}" for each in commands)))
    sysctls = shell(lab, host, f"sysctl -a --pattern '{SYSCTLS}' 2>/dev/null || :").splitlines()
    return text + "\n".join(sorted(each for each in sysctls if not MOVING_SYSCTLS.search(each)))
