"""Workloads that send and receive broadcast and multicast, driven through multicast_peer.py."""
import itertools
import json
import subprocess

from lab import SOURCE, Refused, wait_until
from workload import Workload

BROADCAST = "255.255.255.255"
TEXTS = (f"text {number};" for number in itertools.count())


class Member(Workload):
    """A workload whose eth0 is on `network`."""

    def __init__(self, test, host, name, network):
        super().__init__(test, host, name)
        self.attach(network)
        self.datagrams, self.frames = [], []
        command = self.command("python3", "-SB",
                               SOURCE / "tests/cluster/programs/multicast_peer.py")
        self.peer = subprocess.Popen(self.lab.command(host, *command), stdin=subprocess.PIPE,
                                     stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                     env=self.lab.environment, cwd=SOURCE)
        self.processes.append(self.peer)
        test.addCleanup(self.peer.stdin.close)
        self.answer()

    def answer(self):
        line = self.peer.stdout.readline()
        if not line:
            raise AssertionError(f"multicast_peer.py in {self.name}: {self.peer.stderr.read()}")
        return json.loads(line)

    def ask(self, *request):
        print(json.dumps(request), file=self.peer.stdin, flush=True)
        return self.answer()

    def received(self, text):
        """Returns the size and the source of each datagram with that text so far."""
        self.datagrams += self.ask("datagrams")
        return [(size, source) for found, size, source in self.datagrams if found == text]

    def captured(self):
        """The bridge floods every group to its ports, so this is all that reached the host."""
        self.frames += map(bytes.fromhex, self.ask("frames"))
        return self.frames

    def delivers(self, address, listeners, *options):
        """Sends until all listeners have received a datagram, and returns its text."""
        sent = []

        def arrived():
            for text in sent:
                if all(listener.received(text) for listener in listeners):
                    return text
            sent.append(next(TEXTS))
            self.ask("send", address, sent[-1], *options)
            raise Refused("no datagram has reached them all")
        names = [listener.name for listener in listeners]
        return wait_until(arrived, f"{names} receive from {self.name} to {address}",
                          self.lab.COMMAND_SECONDS)

    def reaches_host(self, address, witness):
        """Whether a datagram to `address` arrives at the witness's host before a broadcast."""
        text = next(TEXTS)
        self.ask("send", address, text)
        self.delivers(BROADCAST, [witness])
        return any(text.encode() in frame for frame in witness.captured())

    def stops_sending(self, group, witness):
        wait_until(lambda: not self.reaches_host(group, witness),
                   f"{group} no longer reaches {witness.host}", self.lab.COMMAND_SECONDS)
