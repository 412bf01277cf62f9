"""The ledger search's judge of releases. It knows whose code runs, and whose migration has run.

A release is here the number that the files had, which each container has in its environment.
"""
from search import Violation

APPLICATION = ("web", "worker")


def release_of(task_template):
    (setting,) = [each for each in task_template["ContainerSpec"]["Env"]
                  if each.startswith("RELEASE=")]
    return int(setting.removeprefix("RELEASE="))


class Releases:
    def __init__(self, hosts, client):
        self.hosts, self.client = hosts, client
        self.requested = set()  # by a deployment or by `compose up`, since the last check
        self.broken = set()

    def running(self, project):
        """Returns the releases of the application's running tasks."""
        names = [name for name in (f"{project}_{key}" for key in APPLICATION)
                 if name in self.hosts.services()]
        return {release_of(task["Spec"]) for name in names
                for task in self.hosts.get("/tasks", filters={"service": [name]})
                if task["Status"]["State"] == task["DesiredState"] == "running"}

    def configured(self, project):
        """Returns the releases of the application's services, which may be stopped."""
        services = self.hosts.services()
        return {release_of(services[name]["Spec"]["TaskTemplate"])
                for name in (f"{project}_{key}" for key in APPLICATION) if name in services}

    def check_migrations(self, may_repeat):
        """Unless it was requested, a migration may only repeat for the release that all use."""
        for project, release in self.client.new_migrations:
            users = self.configured(project)
            if release in self.requested or (may_repeat and users <= {release}):
                continue
            raise Violation("repeated migration", f"the migration of release {release} has run, "
                                                  f"and the application has {sorted(users)}")
        self.client.new_migrations.clear()
        self.requested.clear()

    def check_failure_report(self, project, output):
        if len(self.running(project)) > 1 and "`shoal project rollback" not in output:
            raise Violation("silent mix", f"the deployment does not say how to go back:\n{output}")

    def check_returned(self, project):
        found = self.running(project) | self.configured(project)
        if len(found) > 1 or found & self.broken:
            raise Violation("false rollback", f"the application has the releases {sorted(found)}")
