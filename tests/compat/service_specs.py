#!/usr/bin/python3
"""Records how a release stores service specs, and the documents that it makes of them.

usage (as root): SHOAL_BIN_DIR=RELEASED_PROGRAMS service_specs.py > data/COMMIT/service_specs.jsonl

Each line is one service. "sent" is the body of POST /services/create, "create" and "update" are
flags of `shoal service`, "stored" is the InspectServiceResponse in hexadecimal, and "docker" and
"shoal" are the documents of the two doors. tests/settings/released_services_test.cc reads them.
"""
import base64
import contextlib
import json

import grpc

from responses import ResponseLab
from docker_api import Api

SECOND = 10**9
NOWHERE = {"Constraints": ["node.labels.zone==nowhere"]}
PROFILE = base64.b64encode(b'{"defaultAction":"SCMP_ACT_ALLOW"}').decode()
FLAGS = """--replicas=0 --replicas-max-per-node=2 --network=name=NETWORK,alias=www --label=a=b
    --publish=8080:80 --publish=published=53,target=5353,protocol=udp,mode=host --client-affinity
    --publish=published=81,target=81,ip=127.0.0.1,traffic=local --constraint=node.role==worker
    --placement-pref=spread=node.labels.zone --reserve-cpu=0.25 --reserve-memory=32m
    --restart-condition=on-failure --restart-delay=0s --restart-max-attempts=3 --restart-window=1m
    --update-parallelism=0 --update-delay=2s --update-monitor=0s --update-order=start-first
    --update-failure-action=rollback --update-max-failure-ratio=0.25 --rollback-parallelism=3
    --rollback-delay=3s --rollback-monitor=4s --rollback-order=start-first
    --rollback-failure-action=continue --rollback-max-failure-ratio=0.5 --entrypoint=sh --env=A=1
    --workdir=/srv --user=www --container-label=c=d --tty --init --stop-signal=HUP --read-only
    --stop-grace-period=3s --log-opt=max-size=1024k --log-opt=max-file=2 --log-opt=tag=t
    --mount=type=volume,source=data,target=/data,volume-nocopy,volume-label=e=f
    --mount=type=bind,source=/srv,target=/srv,readonly,bind-propagation=rslave
    --mount=type=tmpfs,target=/tmp,tmpfs-size=1m,tmpfs-mode=700 --hostname=web --dns=192.0.2.53
    --dns-search=example.com --dns-option=ndots:2 --host=db:10.0.0.9 --limit-memory=64m
    --limit-cpu=0.5 --limit-pids=99 --ulimit=nofile=10:20 --sysctl=net.core.somaxconn=99
    --cap-add=NET_ADMIN --cap-drop=MKNOD --group=audio --health-cmd=true --health-interval=1s
    --health-timeout=2s --health-start-period=3s --health-retries=4
    --secret=source=SECRET,target=/run/secrets/key,uid=1,gid=2,mode=0400
    --config=source=CONFIG,target=/etc/motto""".split()
CHANGES = """--update-parallelism=4 --stop-grace-period=7s --restart-delay=1s --env-add=Z=9
    --mount-rm=/tmp --host-add=other:10.0.0.7 --publish-add=9090:90 --label-rm=a""".split()


def spec(container=None, task=None, **service):
    return {"Mode": {"Replicated": {"Replicas": 0}}, **service, "TaskTemplate": {
        "ContainerSpec": {"Image": "web:1", **(container or {})}, **(task or {})}}


def every_field():
    file = {"Name": "key", "UID": "1", "GID": "2", "Mode": 0o400}
    update = {"Parallelism": 2, "Delay": SECOND, "FailureAction": "continue", "Monitor": 2 * SECOND,
              "MaxFailureRatio": 0.25, "Order": "start-first"}
    container = {
        "Labels": {"c": "d"}, "Command": ["sh", "-c"], "Args": ["sleep 1"], "Hostname": "web",
        "Env": ["B=2", "A=1"], "Dir": "/srv", "User": "www", "Groups": ["audio"], "Init": True,
        "Privileges": {"NoNewPrivileges": True, "AppArmor": {"Mode": "disabled"},
                       "Seccomp": {"Mode": "custom", "Profile": PROFILE}},
        "StopSignal": "SIGHUP", "TTY": True, "OpenStdin": True, "ReadOnly": True,
        "Mounts": [
            {"Type": "volume", "Source": "data", "Target": "/data", "VolumeOptions": {
                "NoCopy": True, "Labels": {"e": "f"}, "DriverConfig": {"Name": "local", "Options": {
                    "type": "tmpfs", "device": "tmpfs"}}}},
            {"Type": "bind", "Source": "/srv", "Target": "/srv", "ReadOnly": True, "BindOptions": {
                "Propagation": "rslave", "CreateMountpoint": True, "ReadOnlyNonRecursive": True}},
            {"Type": "bind", "Source": "/a", "Target": "/a", "BindOptions": {"NonRecursive": True}},
            {"Type": "bind", "Source": "/b", "Target": "/b", "ReadOnly": True,
             "Consistency": "cached", "BindOptions": {"ReadOnlyForceRecursive": True}},
            {"Type": "tmpfs", "Target": "/tmp", "TmpfsOptions": {"SizeBytes": 4096, "Mode": 448}}],
        "StopGracePeriod": 3 * SECOND, "Hosts": ["10.0.0.9 db", "fd00::9 db6"],
        "Healthcheck": {"Test": ["CMD", "true"], "Interval": SECOND, "Timeout": 2 * SECOND,
                        "StartPeriod": 3 * SECOND, "StartInterval": SECOND, "Retries": 4},
        "DNSConfig": {"Nameservers": ["192.0.2.53"], "Search": ["a.test"], "Options": ["ndots:2"]},
        "Secrets": [{"File": file, "SecretID": "SECRET", "SecretName": "key"}],
        "Configs": [{"File": file, "ConfigID": "CONFIG", "ConfigName": "motto"}],
        "Sysctls": {"net.core.somaxconn": "99"}, "CapabilityAdd": ["CAP_NET_ADMIN"],
        "CapabilityDrop": ["CAP_MKNOD"], "Ulimits": [{"Name": "nofile", "Soft": 10, "Hard": 20}],
        "OomScoreAdj": 300}
    task = {
        "Resources": {"Limits": {"NanoCPUs": SECOND // 2, "MemoryBytes": 64 << 20, "Pids": 99},
                      "Reservations": {"NanoCPUs": SECOND // 4, "MemoryBytes": 32 << 20}},
        "RestartPolicy": {"Condition": "on-failure", "Delay": SECOND, "MaxAttempts": 3,
                          "Window": 60 * SECOND},
        "Placement": {**NOWHERE, "MaxReplicas": 2, "Platforms": [
            {"Architecture": "amd64", "OS": "linux"}, {"OS": "linux"}],
            "Preferences": [{"Spread": {"SpreadDescriptor": "node.labels.zone"}}]},
        "Networks": [{"Target": "NETWORK", "Aliases": ["www"], "DriverOpts": {
            "com.docker.network.endpoint.sysctls": "net.ipv4.conf.IFNAME.log_martians=1"}}],
        "LogDriver": {"Name": "json-file",
                      "Options": {"max-size": "1m", "max-file": "2", "tag": "t"}},
        "ForceUpdate": 7}
    ports = [{"Name": "web", "TargetPort": 80}, {"Protocol": "sctp", "TargetPort": 82},
             {"Protocol": "udp", "TargetPort": 53, "PublishedPort": 5353, "PublishMode": "host"}]
    return spec(container, task, Labels={"a": "b"}, UpdateConfig=update, RollbackConfig=update,
                EndpointSpec={"Mode": "vip", "Ports": ports})


def other_spellings():
    """The stored message cannot hold any of these values as it was sent."""
    container = {
        "Command": [""], "Args": ["true"], "Init": False, "StopGracePeriod": 100,
        "Hosts": ["10.0.0.1  a b"],
        "Privileges": {"CredentialSpec": {"File": "f"}, "SELinuxContext": {"Disable": True},
                       "Seccomp": {"Mode": "unconfined"}, "AppArmor": {"Mode": "default"}},
        "Healthcheck": {}, "DNSConfig": {}, "Isolation": "process",
        "Mounts": [{"Type": "volume", "Target": "relative", "VolumeOptions": {}}],
        "Secrets": [{"File": {"Name": "/run/secrets/k"}, "SecretID": "SECRET",
                     "SecretName": "key"}],
        "Configs": [{"Runtime": {}, "ConfigID": "CONFIG", "ConfigName": "motto"}]}
    generic = [{"DiscreteResourceSpec": {"Kind": "gpu", "Value": 1}},
               {"DiscreteResourceSpec": {"Kind": "ssd", "Value": 0}}]
    task = {"Resources": {"Limits": {"NanoCPUs": 4_000_000, "Pids": -1},
                          "Reservations": {"GenericResources": generic}},
            "RestartPolicy": {"Condition": "NONE", "Window": 0},
            "Placement": {"Preferences": [{"Spread": {"SpreadDescriptor": "other"}}]},
            "Networks": [{"Target": "host", "Aliases": ["web"]}],
            "LogDriver": {"Name": "syslog", "Options": {"labels": "b", "max-size": "1024k"}}}
    return spec(container, task, UpdateConfig={}, RollbackConfig={"Parallelism": 2**40},
                EndpointSpec={"Mode": "dnsrr"})


def settings_since_0_3():
    mounts = [{"Type": "volume", "Source": "data", "Target": "/data", "VolumeOptions": {
        "Subpath": "sub", "DriverConfig": {"Name": "store", "Options": {"size": "1"}}}}]
    task = {"Networks": [{"Target": "NETWORK"}],
            "Placement": {"Constraints": ["engine.labels.disk==ssd"]},
            "LogDriver": {"Name": "gelf", "Options": {"gelf-address": "udp://127.0.0.1:12201"}}}
    return spec({"Mounts": mounts, "Hosts": ["host-gateway host"]}, task,
                Labels={"shoal.stable": "true", "shoal.allow.in": "self:80"})


def settings_since_0_4():
    device = {"PathOnHost": "/dev/null", "PathInContainer": "/dev/void", "CgroupPermissions": "rwm"}
    return spec({"Devices": [device], "Privileged": True, "ShmSize": 1 << 20, "PidMode": "host",
                 "IpcMode": "host", "SecurityOpt": ["apparmor=custom"]})


def services():
    """Yields the members "sent", "create" and "update" of each record."""
    placed = {"Placement": NOWHERE}
    for sent in (spec(), every_field(), other_spellings(),
                 spec({"Healthcheck": {"Test": ["NONE"]}, "Privileges": {}, "Init": True},
                      {"Resources": {}, "RestartPolicy": {}, "LogDriver": {"Name": "none"}}),
                 spec({"Healthcheck": {"Test": ["CMD-SHELL", "true"]}},
                      {"LogDriver": {"Name": "local", "Options": {"max-file": "2"}}}),
                 spec(task=placed, Mode={}), spec(task=placed, Mode={"Global": {}}),
                 spec(task=placed, Mode={"GlobalJob": {}}, EndpointSpec={"Mode": "dnsrr"}),
                 spec(task=placed, Mode={"ReplicatedJob": {"MaxConcurrent": 2}}),
                 spec(Networks=[{"Target": "NETWORK"}]), settings_since_0_3()):
        yield {"sent": sent}
    for sent in (spec(), every_field(), other_spellings()):
        ingress = sent.get("EndpointSpec") != {"Mode": "dnsrr"}
        changes = [flag for flag in CHANGES if ingress or "publish" not in flag]
        yield {"sent": sent, "update": changes}
    nowhere = "--constraint=" + NOWHERE["Constraints"][0]
    for flags in (["--replicas=0"], FLAGS, [nowhere, "--mode=global", "--endpoint-mode=dnsrr"],
                  [nowhere, "--mode=replicated-job", "--replicas=5"],
                  [nowhere, "--mode=replicated-job", "--replicas=5", "--max-concurrent=2"],
                  [nowhere, "--mode=global-job", "--network=host", "--entrypoint", "",
                   "--no-healthcheck"],
                  ["--replicas=0", "--generic-resource=gpu=2", "--oom-score-adj=100",
                   "--log-driver=fluentd", "--log-opt=fluentd-async=true",
                   "--mount=source=data,target=/data,volume-subpath=sub,volume-driver=store"]):
        yield {"create": flags}
    yield {"sent": settings_since_0_4()}
    yield {"create": ["--replicas=0", "--device=/dev/null:/dev/void", "--privileged",
                      "--shm-size=1m", "--pid=host", "--ipc=host",
                      "--security-opt=no-new-privileges"]}


def stored_service(socket, name):
    with grpc.insecure_channel(f"unix:{socket}") as channel:
        inspect = channel.unary_unary("/shoal.control.Cluster/InspectService")
        return inspect(bytes([0x0a, len(name)]) + name.encode(), timeout=60).hex()


def record(lab):
    lab.shoal("h1", "init", "--advertise-addr", lab.env("h1")["ADDRESS"])
    host = lab.env("h1")
    api = Api(host["DOCKER_SOCKET"])
    ids = {"NETWORK": api("POST", "/networks/create", {"Name": "shop", "Driver": "overlay"})["Id"],
           "SECRET": api("POST", "/secrets/create", {"Name": "key", "Data": "YQ=="})["ID"],
           "CONFIG": api("POST", "/configs/create", {"Name": "motto", "Data": "YQ=="})["ID"]}
    host_network = api("GET", "/networks/host")["Id"]
    for number, service in enumerate(services()):
        name, text = f"s{number}", json.dumps(service)
        for word, value in ids.items():
            text = text.replace(word, value)
        service = json.loads(text)
        options = ("--detach", "--no-resolve-image")
        if "sent" in service:
            service["sent"]["Name"] = name
            service["warnings"] = api("POST", "/services/create", service["sent"]).get("Warnings")
        else:
            service["create"] += ["--name", name]
            lab.shoal("h1", "service", "create", *options, *service["create"], "web:1", "true")
        if "update" in service:
            lab.shoal("h1", "service", "update", *options, *service["update"], name)
        service["stored"] = stored_service(host["SOCKET"], name)
        service["shoal"] = lab.json("h1", "service", "inspect", name)[0]
        service["docker"] = api("GET", f"/services/{name}")
        service["with_defaults"] = api("GET", f"/services/{name}", insertDefaults=1)["Spec"]
        api("DELETE", f"/services/{name}")
        # The ID of a predefined network differs from node to node, and is not stored.
        print(json.dumps(service, separators=(",", ":")).replace(host_network, "host"))


if __name__ == "__main__":
    with contextlib.closing(ResponseLab()) as owner:
        owner.start()
        record(owner.lab)
