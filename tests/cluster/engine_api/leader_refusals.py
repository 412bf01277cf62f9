"""Docker's replies that depend on the reason of an error from the leader."""
import itertools
from concurrent.futures import ThreadPoolExecutor

WRITERS = 8


def check_leader_refusals(test, api):
    """Provokes each refusal through `api`, which belongs to a manager that does not lead."""
    def refused(status, words, method, route, body=None, **query):
        response = api.request(method, route, body, **query)
        test.assertEqual(response.status, status, response.body)
        test.assertIn(words, response.json()["message"])

    def create(kind, body):
        created = api("POST", f"/{kind}/create", body)
        identifier = created.get("ID") or created["Id"]
        test.addCleanup(api.request, "DELETE", f"/{kind}/{identifier}")
        return identifier

    spec = {"Name": "refusing", "TaskTemplate": {"ContainerSpec": {"Image": "busybox"}},
            "Mode": {"Replicated": {"Replicas": 0}},
            "EndpointSpec": {"Ports": [{"TargetPort": 80, "PublishedPort": 18080}]}}
    create("services", spec)
    refused(409, "name conflicts with an existing object", "POST", "/services/create", spec)
    refused(400, "is already in use by service", "POST", "/services/create",
            {**spec, "Name": "other"})
    refused(404, "service absent not found", "GET", "/tasks", filters={"service": ["absent"]})

    # Concurrent writers pass the manager's own check of the version, and only the leader refuses.
    version = api("GET", "/services/refusing")["Version"]["Index"]

    def relabel(writer):
        return api.request("POST", "/services/refusing/update",
                           {**spec, "Labels": {"writer": str(writer)}}, version=version)
    with ThreadPoolExecutor(WRITERS) as pool:
        answers = [(each.status, b"update out of sequence" in each.body)
                   for each in pool.map(relabel, range(WRITERS))]
    test.assertEqual(sorted(answers), [(200, False)] + [(500, True)] * (WRITERS - 1))

    # A local network would win over the overlay networks whose IDs have the same prefix.
    local = {each["Id"][0] for each in api("GET", "/networks") if each["Scope"] == "local"}
    seen = set()
    for number in itertools.count():
        network = {"Name": f"refusing{number}", "Driver": "overlay"}
        prefix = create("networks", network)[0]
        if prefix in seen - local:
            break
        seen.add(prefix)
    refused(400, "is ambiguous", "GET", f"/networks/{prefix}")
    refused(409, f"network with name refusing{number} already", "POST", "/networks/create", network)
    refused(404, "not found", "GET", "/networks/it%20is%20ambiguous")
