"""The requests of the differential test. `send` is a Recorder; `send.api` records nothing."""
import io
import tarfile
import time

from lab import wait_until

TAR = {"Content-Type": "application/x-tar"}
JSON = {"Content-Type": "application/json"}
LABELS = {"kind": "test"}
SECOND = 10 ** 9
HEALTH = {"Test": ["CMD", "true"], "Interval": SECOND // 5, "Timeout": 10 * SECOND, "Retries": 3}
SERVER = ["sh", "-c", "echo up; trap 'exit 0' TERM; sleep 600 & wait"]


def system(send):
    for route in ("/_ping", "/version", "/info", "/plugins", "/plugins/none/json", "/nowhere"):
        send("GET", route)
    send("HEAD", "/_ping")
    send("GET", "/events", filters="{")
    for route in ("/containers/json", "/images/json", "/networks", "/volumes"):
        send("GET", route, filters={"colour": ["red"]})
    for route in ("/containers/create", "/networks/create", "/volumes/create"):
        send("POST", route, b"{", headers=JSON)
        send("POST", route, b"{}", headers={"Content-Type": "text/plain"})


def images(send):
    send.api.request("POST", "/images/create", send.image, TAR, fromSrc="-", repo="busybox",
                     changes='CMD ["sh"]')
    send("GET", "/images/json")
    for name in ("busybox", "none"):
        for route in ("json", "history", "get"):
            send("GET", f"/images/ID/{route}", at=name)
        send("POST", "/images/ID/tag", at=name, repo="copy", tag="1")
    send("POST", "/images/ID/tag", at="busybox", repo="UPPER")
    saved = send.api.request("GET", "/images/copy:1/get").body
    send("DELETE", "/images/ID", at="copy:1")
    send("DELETE", "/images/ID", at="copy:1")
    send("POST", "/images/load", saved, headers=TAR, quiet=1)
    send("POST", "/images/prune")


def networks_and_volumes(send):
    network = {"Name": "net", "CheckDuplicate": True, "Labels": LABELS,
               "IPAM": {"Config": [{"Subnet": "172.29.0.0/24", "Gateway": "172.29.0.1"}]}}
    for body in (network, network, {"Name": "bridge"}, {"Name": "x", "Driver": "overlay"},
                 {"Name": "x", "IPAM": {"Config": [{"Subnet": "wrong"}]}}):
        send("POST", "/networks/create", body)
    send("GET", "/networks", filters={"label": ["kind"]})
    for name in ("net", "none-such"):
        send("GET", "/networks/ID", at=name)
    for name in ("bridge", "none-such"):
        send("DELETE", "/networks/ID", at=name)
    for name in ("data", "data", "no good"):
        send("POST", "/volumes/create", {"Name": name, "Labels": LABELS})
    send("GET", "/volumes")
    for name in ("data", "none"):
        send("GET", "/volumes/ID", at=name)
    send("DELETE", "/volumes/ID", at="none")
    send("DELETE", "/volumes/ID", at="none", force=1)


def archive(name="file", content=b""):
    entry = tarfile.TarInfo(name)
    entry.size = len(content)
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        tar.addfile(entry, io.BytesIO(content))
    return out.getvalue()


def running_container(send):
    # dockerd also lists a health check under ExecIDs while it runs. With this exec, which is never
    # started, the field is a list at any moment.
    send.api("POST", "/containers/web/exec", {"Cmd": ["true"]})
    for route in ("json", "top", "changes", "export"):
        send("GET", f"/containers/ID/{route}", at="web")
    send("GET", "/containers/json", size=1)
    send("GET", "/containers/ID/stats", at="web", stream=0)
    send("GET", "/containers/ID/logs", at="web", stdout=1)
    send("GET", "/containers/ID/logs", at="web")
    send("GET", "/networks/ID", at="net")
    send("GET", "/system/df")
    for path in ("/tmp", "/none", "/etc/passwd"):
        send("PUT", "/containers/ID/archive", archive(), at="web", headers=TAR, path=path)
        for method in ("HEAD", "GET"):
            send(method, "/containers/ID/archive", at="web", path=path)
    send("POST", "/containers/ID/exec", {}, at="web")
    created = send("POST", "/containers/ID/exec", {"Cmd": ["true"]}, at="web")["Id"]
    send("POST", "/exec/ID/start", {"Detach": True}, at=created)
    wait_until(lambda: send.api("GET", f"/exec/{created}/json")["ExitCode"] == 0, "the exec ends")
    for name in (created, "none"):
        send("GET", "/exec/ID/json", at=name)
        send("POST", "/exec/ID/start", {"Detach": True}, at=name)
    send("POST", "/containers/ID/update", {"CpuShares": 512}, at="web")
    for action in ("pause", "pause", "unpause", "unpause"):
        send("POST", f"/containers/ID/{action}", at="web")
    for action in ("connect", "connect", "disconnect", "disconnect"):
        send("POST", f"/networks/ID/{action}", {"Container": "web"}, at="bridge")
    for route, name in (("containers", "web"), ("networks", "net"), ("volumes", "data"),
                        ("images", "sha256:" + "0" * 64)):
        send("DELETE", f"/{route}/ID", at=name)
    send("POST", "/containers/ID/kill", at="web", signal="NOSUCH")


def containers(send):
    begun = int(time.time())
    web = {"Image": "busybox", "Cmd": SERVER, "Env": ["A=b"], "Labels": LABELS,
           "Healthcheck": HEALTH, "ExposedPorts": {"80/tcp": {}},
           "NetworkingConfig": {"EndpointsConfig": {"net": {"Aliases": ["www"]}}},
           "HostConfig": {"NetworkMode": "net", "Binds": ["data:/data"], "Memory": 64 << 20,
                          "PortBindings": {"80/tcp": [{"HostPort": "8080"}]}}}
    for name, body in (("web", web), ("web", web), ("no good", web), ("other", {"Image": "none"}),
                       ("other", {}), ("other", {**web, "HostConfig": {"Memory": 1}}),
                       ("other", {**web, "Cmd": 7}), ("rival", web),
                       ("bad", {"Image": "busybox", "Cmd": ["none"]})):
        send("POST", "/containers/create", body, name=name)
    send("GET", "/containers/ID/json", at="web")
    for name in ("web", "web", "rival", "bad", "none"):
        send("POST", "/containers/ID/start", at=name)
    wait_until(lambda: send.api("GET", "/containers/json", filters={"health": ["healthy"]}),
               "web is healthy")
    running_container(send)
    for name in ("other", "web", "no good"):
        send("POST", "/containers/ID/rename", at="rival" if name == "other" else "other", name=name)
    for action in ("restart", "stop", "stop", "wait", "kill", "pause"):
        send("POST", f"/containers/ID/{action}", at="web")
    send("POST", "/containers/ID/exec", {"Cmd": ["true"]}, at="web")
    send("GET", "/containers/ID/top", at="web")
    send("GET", "/containers/json", all=1, limit=1)
    for action in ("stop", "kill", "wait", "restart", "pause", "resize"):
        send("POST", f"/containers/ID/{action}", at="none", h=1, w=1)
    for name in ("web", "web"):
        send("DELETE", "/containers/ID", at=name)
    send("GET", "/events", since=begun, until=int(time.time()) + 1)
    for kind in ("containers", "networks", "volumes"):
        send("POST", f"/{kind}/prune")


def builds(send):
    send.api("POST", "/containers/create", {"Image": "busybox"}, name="draft")
    for name in ("draft", "none"):
        send("POST", "/commit", {}, container=name, repo="committed")
    send.api("DELETE", "/containers/draft")
    context = archive("Dockerfile", b"FROM scratch\nCOPY Dockerfile /\n")
    send("POST", "/build", context, headers=TAR, t="built")
    send("POST", "/build/prune")


def version_of(send, route):
    return send.api("GET", route)["Version"]["Index"]


def swarm(send):
    for route in ("/swarm", "/nodes", "/services", "/tasks", "/secrets", "/configs"):
        send("GET", route)
    send("POST", "/swarm/leave")
    for _ in range(2):
        send("POST", "/swarm/init", {"ListenAddr": "0.0.0.0:2377", "AdvertiseAddr": send.address})
    send("GET", "/swarm/unlockkey")
    spec = send("GET", "/swarm")["Spec"]
    send("POST", "/swarm/update", spec, version=version_of(send, "/swarm"), rotateWorkerToken=1)
    send("POST", "/swarm/update", spec)
    wait_until(lambda: send.api("GET", "/nodes")[0]["Status"]["State"] == "ready", "it is ready")
    node = send("GET", "/info")["Swarm"]["NodeID"]
    spec = {**send("GET", "/nodes")[0]["Spec"], "Labels": LABELS}
    version = version_of(send, f"/nodes/{node}")
    for name in (node, node, "none"):
        send("POST", "/nodes/ID/update", spec, at=name, version=version)
    for name in (node, "none"):
        send("GET", "/nodes/ID", at=name)
        send("DELETE", "/nodes/ID", at=name)


def secrets_and_configs(send):
    """Returns the references to one of each, for a ContainerSpec."""
    references = {}
    for kind in ("Secret", "Config"):
        route, spec = f"/{kind.lower()}s", {"Name": "file", "Labels": LABELS, "Data": "ZmlzaA=="}
        created = send("POST", f"{route}/create", spec)["ID"]
        for body in (spec, {**spec, "Name": "no good"}, {"Name": "empty"}):
            send("POST", f"{route}/create", body)
        send("GET", route)
        for name in ("file", "none"):
            send("GET", f"{route}/ID", at=name)
        for body in (spec, {**spec, "Data": "Y2hpcHM="}):
            send("POST", f"{route}/ID/update", body, at=created,
                 version=version_of(send, f"{route}/file"))
        references[f"{kind}s"] = [{f"{kind}ID": created, f"{kind}Name": "file",
                                   "File": {"Name": "file", "UID": "0", "GID": "0", "Mode": 0o444}}]
    return references


def services(send):
    send("POST", "/networks/create", {"Name": "overlay", "Driver": "overlay"})
    task = {"ContainerSpec": {"Image": "busybox", "Command": SERVER, "Env": ["A=b"],
                              **secrets_and_configs(send)},
            "Networks": [{"Target": "overlay", "Aliases": ["www"]}],
            "Resources": {"Limits": {"MemoryBytes": 64 << 20}}}
    # With dnsrr and a host port, dockerd needs no IPVS.
    spec = {"Name": "web", "Labels": LABELS, "TaskTemplate": task, "Mode": {"Replicated": {}},
            "EndpointSpec": {"Mode": "dnsrr", "Ports": [
                {"TargetPort": 80, "PublishedPort": 8081, "PublishMode": "host"}]}}
    for body in (spec, spec, {**spec, "Name": "no good"}, {"Name": "empty"},
                 {"Name": "x", "TaskTemplate": {**task, "Networks": [{"Target": "none-such"}]}},
                 {"Name": "vip", "TaskTemplate": task, "Mode": {"Replicated": {"Replicas": 0}},
                  "EndpointSpec": {"Ports": [{"TargetPort": 80, "PublishedPort": 8082}]}}):
        send("POST", "/services/create", body)
    running = wait_until(lambda: [task["ID"] for task in send.api("GET", "/tasks")
                                  if task["Status"]["State"] == "running"], "a task runs")[0]
    send("GET", "/services", status="true")
    send("GET", "/tasks", filters={"service": ["web"]})
    send("GET", "/networks/ID", at="overlay", verbose="true")
    for route, name in (("services", "web"), ("tasks", running)):
        send("GET", f"/{route}", filters={"colour": ["red"]})
        for each in (name, "none"):
            send("GET", f"/{route}/ID", at=each)
            send("GET", f"/{route}/ID/logs", at=each, stdout=1)
    version = version_of(send, "/services/web")
    for _ in range(2):
        send("POST", "/services/ID/update", {**spec, "Labels": {"new": ""}}, at="web",
             version=version)
    send("GET", "/services/ID", at="web", insertDefaults="true")
    used = (("networks", "overlay"), ("secrets", "file"), ("configs", "file"))
    for route, name in (*used, *(("services", name) for name in ("vip", "web", "web")), *used):
        send("DELETE", f"/{route}/ID", at=name)
    send("POST", "/swarm/leave")
    send("POST", "/swarm/leave", force="true")


def send_all(send):
    for part in (system, images, networks_and_volumes, containers, builds, swarm, services):
        part(send)
