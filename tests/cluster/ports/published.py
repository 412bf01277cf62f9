"""Runs who_asks.py behind published ports and in front of them."""
import json

from lab import SOURCE, wait_until
from shop import ShopTest, briefly_monitored

WHO_ASKS = ("python3", "-SB", SOURCE / "tests/cluster/programs/who_asks.py")


def both_protocols(mapping):
    """Returns the flags that publish a mapping for TCP and UDP."""
    udp = ",protocol=udp" if "=" in mapping else "/udp"
    return ("-p", mapping, "-p", mapping + udp)


def failures(answers):
    return {target: seen for target, seen in answers.items() if seen.startswith("error")}


class PublishedTest(ShopTest):
    HOSTS = 2

    @classmethod
    def idle_service(cls, name, host, *flags):
        """Creates a service with one task on `host`, and returns the prefix that runs a command in
        the task's network namespace."""
        cls.lab.shoal("h1", "service", "create", "--name", name, "--stop-grace-period", "0s",
                      "--constraint", f"node.hostname=={host}", "--entrypoint", "sleep",
                      *briefly_monitored(flags), "shop", "1000")
        (task,) = cls.lab.shoal(host, "ps", "-q", "--filter", f"name={name}.").stdout.split()
        return cls.inside(host, task)

    @classmethod
    def inside(cls, host, container):
        (shown,) = cls.lab.json(host, "inspect", container)
        return ("nsenter", "--net", f"--target={shown['State']['Pid']}")

    @classmethod
    def serve(cls, host, inside, *ports):
        """Returns a function that stops the server."""
        server = cls.lab.start(host, *inside, *WHO_ASKS, "serve", *ports)

        def stop():
            server.kill()
            server.communicate()

        assert server.stdout.readline() == "ready\n", server.stderr.read()
        return stop

    def ask(self, host, inside, source, *places):
        return json.loads(self.lab.on(host, *inside, *WHO_ASKS, "ask", source, *places).stdout)

    def wait_for_answers(self, host, inside, source, *places):
        """Returns the set of client addresses that the servers saw."""
        answers = {}

        def answered():
            answers.update(self.ask(host, inside, source, *places))
            return not failures(answers)

        try:
            wait_until(answered, "all ports answer")
        except AssertionError:
            self.fail(f"no answer for client {source!r}: {failures(answers)}")
        return set(answers.values())

    def warning_codes(self, host):
        return [warning["Code"] for warning in self.lab.json(host, "status", "--json")["Health"]]
