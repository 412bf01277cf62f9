"""Runs one sequence of faults on Swarm or on Shoal, and records what the clients see.

h1 is the first leader, and runs no task. All tasks start on h3 and h4, so that a fault hits the
same tasks on both systems. h2 runs the clients, and has room for replacements.
"""
import contextlib
import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from clusters import HERE, Lab, containers, wait_until
from fault_hosts import CONTAINERD_SOCKET, START_SECONDS, Host
from outages import Recording, Samples
from search import INTERRUPTED

# Raise this number after a change that makes Swarm's cached recordings incomparable.
RECORDING_VERSION = 1
HOSTS = ("h1", "h2", "h3", "h4")
# Each service has a port, a mode, and the hosts on which it must not run.
SERVICES = {
    "single": (8001, {"Replicated": {"Replicas": 1}}, ("h1", "h3")),
    "pair": (8002, {"Replicated": {"Replicas": 2}}, ("h1",)),
    "global": (8003, {"Global": {}}, ("h1", "h2")),
}
FIRST_TASKS = {"h3": 2, "h4": 3}
PROBES = 3 * len(SERVICES)
CALM_SECONDS = 20  # The run ends when no request has failed for this long after the repair,
RECOVERY_SECONDS = 75  # or this long after the repair.


def service_spec(name: str) -> dict:
    port, mode, excluded = SERVICES[name]
    script = f"trap exit TERM; /bin/httpd -f -p {port} -h /www & wait $!"
    return {
        "Name": name, "Mode": mode,
        "TaskTemplate": {
            "ContainerSpec": {"Image": "box:1", "Command": ["sh", "-c", script]},
            "Networks": [{"Target": "net"}],
            "Placement": {"Constraints": [f"node.hostname!={host}" for host in excluded]}},
        "EndpointSpec": {"Mode": "dnsrr", "Ports": [
            {"Protocol": "tcp", "TargetPort": port, "PublishedPort": port, "PublishMode": "host"}]}}


def sleep(seconds: float) -> None:
    if INTERRUPTED.wait(seconds):
        raise InterruptedError


class Run:
    def __init__(self, lab: Lab, host_type: type[Host]) -> None:
        lab.environment["SHOAL_LAB_CONTAINERD"] = CONTAINERD_SOCKET
        lab.up(len(HOSTS), join=False)
        self.lab = lab
        self.hosts = {name: host_type(lab, name) for name in HOSTS}
        self.api = self.hosts["h1"].api
        self.output = self.hosts["h2"].directory / "samples"
        self.begun = time.monotonic()

    def record(self, sequence: list[str]) -> Recording:
        with contextlib.ExitStack() as cleanup:
            for host in self.hosts.values():
                cleanup.callback(host.power_off)
            self._start_cluster(managers=int(sequence[0].removeprefix("managers ")))
            self._start_services()
            self._start_clients()
            self.begun, due, steps, loads = time.monotonic(), 0, [], []
            for step in sequence[1:]:
                if step.startswith("wait "):
                    # A slow step shortens the wait, so both systems keep the same schedule.
                    due += int(step.removeprefix("wait "))
                    sleep(due - self._now())
                    loads.append(os.getloadavg()[0])
                else:
                    steps.append((self._now(), step))
                    self._take(step)
            repaired = self._now()
            self._repair()
            return Recording(steps=steps, repaired=repaired, samples=self._samples(),
                             load=max([*loads, os.getloadavg()[0]]))

    def _now(self) -> float:
        return time.monotonic() - self.begun

    def _start_hosts(self) -> None:
        with ThreadPoolExecutor(len(HOSTS)) as pool:
            list(pool.map(Host.start, self.hosts.values()))

    def _start_cluster(self, managers: int) -> None:
        self._start_hosts()
        hosts = list(self.hosts.values())
        for host in hosts:
            wait_until(host.answers, f"{host.DAEMON} on {host.name} answers", START_SECONDS)
        hosts[0].form_cluster(hosts, managers)
        archive = hosts[0].directory / "box.tar"
        containers.root_file_system(archive)
        containers.saved_image(archive, archive, "box:1")
        for host in hosts[1:]:
            loaded = host.api.request("POST", "/images/load", archive.read_bytes())
            assert b"Loaded image" in loaded.body, loaded.body
        wait_until(lambda: [node["Status"]["State"] for node in self.api("GET", "/nodes")] ==
                   ["ready"] * len(HOSTS), "all nodes are ready", START_SECONDS)

    def _set_availability(self, host: str, availability: str) -> None:
        def updated() -> bool:
            node = self.api("GET", f"/nodes/{host}")
            return self.api.request(
                "POST", f"/nodes/{node['ID']}/update", version=node["Version"]["Index"],
                body=node["Spec"] | {"Availability": availability}).status == 200
        wait_until(updated, f"the availability of {host} is {availability}")

    def _start_services(self) -> None:
        self._set_availability("h2", "pause")
        self.api("POST", "/networks/create",
                 {"Name": "net", "Driver": "overlay", "Attachable": True})
        for name in SERVICES:
            self.api("POST", "/services/create", service_spec(name))
        wait_until(lambda: all(len(self.hosts[host].pids("httpd")) == count
                               for host, count in FIRST_TASKS.items()),
                   "the tasks run", START_SECONDS, pause=1)
        self._set_availability("h2", "active")

    def _start_clients(self) -> None:
        host = self.hosts["h2"]
        host.api("POST", "/containers/create", name="client", body={
            "Image": "box:1", "Cmd": ["sleep", "86400"], "HostConfig": {"NetworkMode": "net"}})
        host.api("POST", "/containers/client/start")
        pid = host.api("GET", "/containers/client/json")["State"]["Pid"]
        client = (sys.executable, "-BS", HERE / "fault_client.py",
                  ",".join(f"{name}:{port}" for name, (port, _, _) in SERVICES.items()))
        host.spawn("nsenter", "--net", "--target", pid, *client, output=self.output)
        host.spawn(*client, *(self.hosts[name].address for name in HOSTS[1:]), output=self.output)
        wait_until(lambda: self._all_served(5), "all requests succeed", START_SECONDS, pause=1)
        assert self.api("GET", "/nodes/h1")["ManagerStatus"].get("Leader"), "h1 no longer leads"

    def _take(self, step: str) -> None:
        match step.split():
            case ["stop" | "kill" | "pause" as how, target, host]:
                self.hosts[host].disturb(how, target)
            case ["exit", host]:
                self.hosts[host].send(signal.SIGKILL, "httpd")
            case ["power-off", host]:
                self.hosts[host].power_off()
            case ["reboot" | "reboot-without-containerd" as how, host]:
                self.hosts[host].power_off()
                self.hosts[host].start(with_containerd=how == "reboot")
            case ["cut", *hosts]:
                self.lab("cut", *hosts)
            case _:
                raise ValueError(f'unknown step "{step}": see fault_sequences.py')

    def _repair(self) -> None:
        deadline = self._now() + RECOVERY_SECONDS
        self.lab("heal")
        self._start_hosts()
        sleep(CALM_SECONDS)
        while self._now() < deadline and not self._all_served(CALM_SECONDS):
            sleep(1)
        assert all(samples[-1][0] > self._now() - CALM_SECONDS
                   for samples in self._samples().values()), "a client has stopped"

    def _samples(self) -> dict[str, Samples]:
        probes: dict[str, Samples] = {}
        text = self.output.read_text()
        for line in text.split("\n")[:-1]:
            assert line[:1].isdigit(), f"a client has failed:\n{text[text.index(line):]}"
            at, probe, result = line.split()
            probes.setdefault(probe, []).append((round(float(at) - self.begun, 1), result == "ok"))
        return {probe: sorted(samples) for probe, samples in probes.items()}

    def _all_served(self, seconds: int) -> bool:
        return PROBES * seconds == sum(
            served for samples in self._samples().values() for _, served in samples[-seconds:])
