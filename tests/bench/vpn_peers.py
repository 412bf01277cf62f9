"""wireguard-go and Nebula between two hosts.

Their traffic starts and ends on the hosts themselves, so it passes no container's veth or bridge.
"""

import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
from collections.abc import Sequence

import peer_programs
from measure import Place, run, wait_until

WIREGUARD_PORT = 51820


def start(stack: contextlib.ExitStack, host: Place, *command: object) -> None:
    process = host.popen(*command)
    stack.callback(process.wait, timeout=10)
    stack.callback(process.terminate)


def wait_for_path(client: Place, server: Place) -> None:
    wait_until(lambda: client.run("ping", "-c", 1, "-W", 1, server.address), 30,
               f"a path to {server.address}")


def wireguard(stack: contextlib.ExitStack, hosts: Sequence[Place]) -> list[Place]:
    keys = [run("wg", "genkey").strip() for _ in hosts]
    public = [subprocess.run(["wg", "pubkey"], input=key, capture_output=True, text=True,
                             check=True).stdout.strip() for key in keys]

    def set_up(own: int, other: int) -> Place:
        host, name, address = hosts[own], f"shoalbwg{own}", f"10.79.0.{own + 1}"
        start(stack, host, peer_programs.directory("wireguard-go") / "wireguard-go", "-f", name)
        wait_until(lambda: host.run("wg", "show", name), 30, "wireguard-go")
        subprocess.run([*host.prefix, "wg", "set", name, "private-key", "/dev/stdin",
                        "listen-port", str(WIREGUARD_PORT), "peer", public[other], "allowed-ips",
                        "10.79.0.0/24", "endpoint", f"{hosts[other].address}:{WIREGUARD_PORT}"],
                       input=keys[own], text=True, check=True)
        host.run("ip", "addr", "add", f"{address}/24", "dev", name)
        host.run("ip", "link", "set", name, "mtu", 1420, "up")
        return Place(host.prefix, address)

    return [set_up(0, 1), set_up(1, 0)]


def nebula(stack: contextlib.ExitStack, hosts: Sequence[Place], port: int = 4242,
           relayed: bool = False) -> list[Place]:
    """Connects the first two hosts. The last host is the lighthouse, and the relay. Nebula gets its
    default cipher, AES, and the largest MTU that fits: a relay adds 32 bytes."""
    programs = peer_programs.directory("nebula")
    addresses = [f"10.81.{int(relayed)}.{index + 1}" for index in range(len(hosts))]
    folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
    run(programs / "nebula-cert", "ca", "-name", "bench", cwd=folder)
    anything = [{"port": "any", "proto": "any", "host": "any"}]
    for host, address in reversed(list(zip(hosts, addresses))):
        run(programs / "nebula-cert", "sign", "-name", address, "-ip", f"{address}/24", cwd=folder)
        stem, central = folder / address, host is hosts[-1]
        others = [] if central else addresses[-1:]
        config = {
            "pki": {"ca": f"{folder}/ca.crt", "cert": f"{stem}.crt", "key": f"{stem}.key"},
            "static_host_map": {each: [f"{hosts[-1].address}:{port}"] for each in others},
            "lighthouse": {"am_lighthouse": central, "hosts": others,
                           "local_allow_list": {f"{host.address}/32": True, "::/0": False}},
            "relay": {"am_relay": central, "relays": others if relayed else []},
            "routines": os.cpu_count(),
            "listen": {"host": host.address, "port": port,
                       "read_buffer": 8 << 20, "write_buffer": 8 << 20},
            "tun": {"dev": f"nebula{int(relayed)}", "mtu": 1408 if relayed else 1440},
            "firewall": {"inbound": anything, "outbound": anything},
        }
        pathlib.Path(f"{stem}.yml").write_text(json.dumps(config), encoding="utf-8")
        start(stack, host, programs / "nebula", "-config", f"{stem}.yml")
    return [Place(host.prefix, address) for host, address in zip(hosts[:2], addresses)]
