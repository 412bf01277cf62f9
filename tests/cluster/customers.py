"""The customers of a shop, who send requests from outside the cluster to its published port."""
import http.client
import itertools
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from ctypes import CDLL, get_errno

from lab import run, wait_until

PORT = 8080
CLONE_NEWNET = 0x40000000
PAUSE_SECONDS = 0.05  # between the requests of one customer


def join_fabric(lab):
    """Gives the namespace between the hosts an address on their subnet, and returns its path."""
    host = lab.env("h1")
    fabric = host["NETNS"].removesuffix("h1") + "fabric"
    run("nsenter", f"--net={fabric}", "ip", "address", "add",
        host["ADDRESS"].rsplit(".", 1)[0] + ".250/24", "dev", "fabric")
    return fabric


class Customers:
    """Inside a `with` block, one client per host loads the page and places orders."""

    def __init__(self, network_namespace, addresses):
        self.network_namespace, self.addresses = network_namespace, addresses
        self.numbers = itertools.count(1)
        self.pages, self.orders, self.failures = [], [], []
        self.done = threading.Event()
        self.pool = ThreadPoolExecutor(len(addresses) + 1, initializer=self.enter_namespace)
        self.clients = []

    def enter_namespace(self):
        with open(self.network_namespace, "rb") as namespace:
            if CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
                raise OSError(get_errno(), os.strerror(get_errno()))

    @staticmethod
    def request(address, path):
        connection = http.client.HTTPConnection(address, PORT, timeout=30)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            body = response.read().decode().strip()
            if response.status != 200:
                raise http.client.HTTPException(f"status {response.status}: {body}")
            return body
        finally:
            connection.close()

    def get(self, path):
        """Returns the reply through each host."""
        return [self.pool.submit(self.request, address, path).result()
                for address in self.addresses]

    def visit(self, address):
        self.pages.append(self.request(address, "/"))
        self.orders.append(int(self.request(address, f"/orders?{next(self.numbers)}")))

    def shop(self, address):
        while not self.done.wait(PAUSE_SECONDS):
            try:
                self.visit(address)
            except (OSError, http.client.HTTPException) as error:
                self.failures.append(f"{time.strftime('%X')} through {address}: {error!r}")

    def __enter__(self):
        self.clients = [self.pool.submit(self.shop, address) for address in self.addresses]
        return self

    def __exit__(self, *_):
        self.done.set()
        for client in self.clients:
            client.result()


class Readers(Customers):
    """These clients only load the page. Their `with` block begins once the page is served."""

    def __enter__(self):
        wait_until(lambda: not any(self.pool.submit(self.visit, address).exception()
                                   for address in self.addresses), "the page is served")
        return super().__enter__()

    def __exit__(self, *_):
        super().__exit__()
        self.pool.shutdown()

    def visit(self, address):
        self.pages.append(self.request(address, "/"))
