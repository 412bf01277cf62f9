"""Boots and shuts down several machines together. The caller holds their locks."""
import faults
from cluster import Cluster
from machine import Machine
from tools import in_parallel
from uplink import CONFIGURE


def prepare_network(cluster: Cluster) -> None:
    """Restores what a reboot of the outer machine has removed."""
    cluster.prepare_fabric()
    if cluster.uplink.is_wanted():
        cluster.uplink.start()


def switch_on(cluster: Cluster, machines: list[Machine]) -> None:
    with cluster.network_lock():
        prepare_network(cluster)
        for machine in machines:
            if not machine.pid():
                faults.forget_those_of_the_last_boot(machine)
            machine.power_on()


def await_boot(cluster: Cluster, machines: list[Machine]) -> None:
    def finish(machine: Machine) -> None:
        faults.catch_up(machine)
        machine.daemon("start")
        if cluster.uplink.is_wanted():
            machine.must("sh", "-ec", CONFIGURE)

    in_parallel(finish, machines)


def boot(cluster: Cluster, machines: list[Machine]) -> None:
    switch_on(cluster, machines)
    await_boot(cluster, [machine for machine in machines if not machine.is_paused()])


def shut_down(cluster: Cluster, machines: list[Machine]) -> None:
    for machine in machines:
        if machine.pid():
            machine.require_power()  # A paused machine fails the command before any shuts down.
    in_parallel(Machine.shut_down, machines)
    with cluster.network_lock():
        if not any(machine.pid() for machine in cluster.machines()):
            cluster.uplink.router.stop()
