"""Many bare namespaces on one lab host, attached to overlays."""

import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

from lab import Refused, run

AT_ONCE = 8


class DenseHost:
    """The namespaces are named e0, e1 and so on, and so are their endpoints."""

    def __init__(self, lab, host):
        self.lab, self.host = lab, host
        self.addresses = {}  # by name
        self.networks = {}   # by name
        self.created = 0
        # This enters the host faster than `deploy/lab exec`, which matters for a thousand commands.
        self.holder = lab.start(host, "sh", "-c", "command -v shoal; exec sleep 7200")
        self.program = self.holder.stdout.readline().strip()
        self.enter = ["nsenter", f"--target={self.holder.pid}", "--net", "--mount", "--uts"]

    def close(self):
        self.holder.kill()
        self.holder.communicate()

    def shoal(self, *arguments, check=True):
        return run(*self.enter, self.program, *arguments, check=check)

    def inside(self, name, *command, check=True):
        return run(*self.enter, "nsenter", f"--net=/run/netns/{name}", *command, check=check)

    def namespaces(self, count):
        """Creates namespaces and returns their names."""
        names = [f"e{self.created + index}" for index in range(count)]
        self.created += count
        done = subprocess.run([*self.enter, "ip", "-batch", "-"], text=True, capture_output=True,
                              input="".join(f"netns add {name}\n" for name in names), check=False)
        if done.returncode != 0:
            raise Refused(f"cannot create namespaces: {done.stderr}")
        return names

    def attach(self, name, network, check=True):
        done = self.shoal("attach", network, "--netns", f"/run/netns/{name}", "--name", name,
                          "--json", check=check)
        if done.returncode == 0:
            self.networks[name] = network
            self.addresses[name] = json.loads(done.stdout)["Addresses"][0].split("/")[0]
        return done

    def detach(self, name):
        self.shoal("detach", self.networks.pop(name), name)
        del self.addresses[name]

    def grow(self, size, networks):
        """Attaches new namespaces, to each network in turn, until there are `size` endpoints."""
        names = self.namespaces(size - len(self.addresses))
        with ThreadPoolExecutor(AT_ONCE) as pool:
            list(pool.map(self.attach, names,
                          (networks[index % len(networks)] for index in range(len(names)))))

    def empty(self):
        with ThreadPoolExecutor(AT_ONCE) as pool:
            list(pool.map(self.detach, list(self.addresses)))

    def pid(self):
        return int(self.lab.env(self.host)["PID"])

    def descriptors(self):
        return len(os.listdir(f"/proc/{self.pid()}/fd"))
