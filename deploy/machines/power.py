"""Boots and shuts down several machines together."""
from cluster import Cluster
from machine import Machine
from tools import in_parallel
from uplink import Uplink


def switch_on(cluster: Cluster, machines: list[Machine]) -> None:
    """Also restores what a reboot of the outer machine has removed. The caller holds the lock."""
    cluster.prepare_fabric()
    if cluster.uplink.is_wanted():
        cluster.uplink.start()
    for machine in machines:
        machine.power_on()


def await_boot(machine: Machine) -> None:
    machine.daemon("start")
    if machine.cluster.uplink.is_wanted():
        Uplink.configure(machine)


def boot(cluster: Cluster, machines: list[Machine]) -> None:
    if machines:
        with cluster.lock():
            switch_on(cluster, machines)
        in_parallel(await_boot, machines)


def shut_down(cluster: Cluster, machines: list[Machine]) -> None:
    in_parallel(Machine.shut_down, machines)
    if not any(machine.pid() for machine in cluster.machines()):
        cluster.uplink.router.stop()
