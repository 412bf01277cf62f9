#include "cli/deploy/plan/stack.h"

#include "base/template/template.h"
#include "base/types/format.h"
#include "cli/deploy/fakes/test_project.h"
#include "cli/deploy/plan/differences.h"
#include "model/policy/match.h"
#include "model/project_services.h"
#include "model/settings/spec_schema.h"

namespace shoal::cli::deploy {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;

Stack translated(const Project& project) { return translate(project, empty_cluster(project)); }

// Returns a member of the spec as the daemon stores it.
std::string stored(const Stack& stack, const std::string& key, const std::string& path) {
  const Value spec = settings::normalize_spec(service_in(stack, key).spec).spec;
  const Value& in_container = at(at(spec, kContainerPath), path);
  return (in_container.is_null() ? at(spec, path) : in_container).text();
}

TEST(ComposeTranslation, Compose2And5GiveTheSameStack) {
  for (const char* name : {"shop", "settings", "refused"}) {
    const Stack two = translated(recorded_project(name, "2"));
    const Stack five = translated(recorded_project(name, "5"));
    EXPECT_EQ(two.refusals, five.refusals);
    EXPECT_EQ(two.ignored, five.ignored);
    ASSERT_EQ(two.services.size(), five.services.size());
    for (const Service& service : two.services) {
      EXPECT_EQ(service.spec.json(2), service_in(five, service.key).spec.json(2));
    }
  }
}

TEST(ComposeTranslation, ConvertsEachSetting) {
  const Stack stack = translated(recorded_project("settings"));
  ASSERT_THAT(stack.refusals, IsEmpty());
  const std::vector<std::array<const char*, 3>> expected = {
      {"app", "Command", R"([""])"},
      {"app", "Args", R"(["sh","-c","echo $HOME"])"},
      {"app", "Env", R"(["BRACES={{\"{\"}}{{\"{\"}}{{\"{\"}}x}}}","EMPTY=","N=5","UNSET"])"},
      {"app", "User", "5:6"},
      {"app", "Dir", "/srv"},
      {"app", "Labels", R"({"com.docker.stack.namespace":"all","tier":"back"})"},
      {"app", "Healthcheck",
       R"({"Test":["CMD-SHELL","true"],"Interval":90000000000,"Timeout":500000000,)"
       R"("StartPeriod":3600000000000,"Retries":3})"},
      {"app", "TaskTemplate.Resources",
       R"({"Limits":{"NanoCPUs":300000000,"MemoryBytes":67108864,"Pids":10},)"
       R"("Reservations":{"MemoryBytes":33554432}})"},
      {"app", "ShmSize", "1073741824"},
      {"app", "Ulimits",
       R"([{"Name":"core","Hard":0,"Soft":0},{"Name":"memlock","Hard":-1,"Soft":-1},)"
       R"({"Name":"nofile","Hard":2,"Soft":1}])"},
      {"app", "Hosts", R"(["host-gateway g","192.0.2.9 h","::1 v6"])"},
      {"app", "Devices",
       R"([{"PathOnHost":"/dev/null","PathInContainer":"/dev/x","CgroupPermissions":"r"}])"},
      {"app", "Groups", R"(["5","audio"])"},
      {"app", "Privileges.NoNewPrivileges", "true"},
      {"app", "Privileges.Seccomp", R"({"Mode":"custom","Profile":"e30="})"},
      {"app", "SecurityOpt", R"(["apparmor=mine"])"},
      {"app", "PidMode", "host"},
      {"app", "StopGracePeriod", "90000000000"},
      {"app", "TaskTemplate.LogDriver", R"({"Name":"json-file","Options":{"max-size":"1m"}})"},
      {"app", "TaskTemplate.RestartPolicy", R"({"Condition":"on-failure","MaxAttempts":3})"},
      {"app", "Secrets",
       R"([{"File":{"Name":"tls.key","UID":"5","GID":"0","Mode":288},"SecretID":"",)"
       R"("SecretName":"all_key"}])"},
      {"helper", "Healthcheck", R"({"Test":["NONE"]})"},
      {"helper", "Mode", R"({"Replicated":{"Replicas":2}})"},
      {"helper", "TaskTemplate.Networks",
       R"([{"Target":"all_default","Aliases":["friend","helper"]}])"},
      {"helper", "TaskTemplate.Placement",
       R"({"Constraints":["node.role == manager"],)"
       R"("Preferences":[{"Spread":{"SpreadDescriptor":"node.labels.zone"}}]})"},
      {"helper", "UpdateConfig",
       R"({"Parallelism":0,"Delay":1000000000,"FailureAction":"rollback","Monitor":5000000000,)"
       R"("MaxFailureRatio":0.5,"Order":"stop-first"})"}};
  for (const auto& [key, path, json] : expected) EXPECT_EQ(stored(stack, key, path), json) << path;

  const Value& app = service_in(stack, "app").spec;
  EXPECT_EQ(entry_at(app, "Labels", "traefik.enable"), "true");
  EXPECT_EQ(entry_at(app, "Labels", "shoal.affinity"), "client");
  EXPECT_EQ(entry_at(app, "Labels", kImageLabel), "all-app");
  EXPECT_THAT(texts_at(items_at(app, kNetworksPath).back(), "Aliases"),
              ElementsAre("app", "app.example", "the-app", "www"));
  EXPECT_EQ(stack.files.at({&kConfig, "all_motd"}).data, "costs $5");
  EXPECT_EQ(text_at(stack.networks.at("all_default").request, "Options.encrypted"), "true");
  EXPECT_EQ(text_at(stack.networks.at("all_back").request, "Options.encrypted"), "false");
  EXPECT_THAT(stack.ignored, ElementsAre("build.cache_from", "volumes.bind.selinux"));
}

TEST(ComposeTranslation, CreatesOnlyTheHostPathsThatComposeWould) {
  const Stack stack = translated(recorded_project("settings", "2"));
  const Value::Array& mounts = items_at(service_in(stack, "app").spec, kMountsPath);
  for (const auto& [target, creates] :
       {std::pair("/short", true), {"/long", false}, {"/kept", false}}) {
    EXPECT_EQ(flag_at(*find_item(mounts, "Target", target), "BindOptions.CreateMountpoint"),
              creates);
  }
  EXPECT_EQ(at(*find_item(mounts, "Target", "/run"), "TmpfsOptions.Options").json(),
            R"([["size","1m"],["exec"]])");
  EXPECT_EQ(number_at(*find_item(mounts, "Target", "/tmp"), "TmpfsOptions.Mode"), 01777);
}

TEST(ComposeTranslation, AlwaysSendsTheSettingsThatAnUpdateWouldKeep) {
  const Stack stack = translated(project_with(R"({"a": {}})"));
  for (const char* key :
       {"Devices", "Privileged", "ShmSize", "SecurityOpt", "PidMode", "IpcMode", "Runtime"}) {
    EXPECT_FALSE(at(at(stack.services[0].spec, kContainerPath), key).is_null()) << key;
  }
}

TEST(ComposeTranslation, ALiteralExpandsToItsText) {
  for (const std::string text :
       {"a", "{", "{{", "{{{", "{{.Task.Slot}}", "{ {{- x -}} }", "}}{{\"{{\"}}"}) {
    const auto parsed = gotemplate::Template::parse(literal(text), gotemplate::Dialect::kTask);
    gotemplate::Budget budget{.steps = 1000, .bytes = 1000};
    EXPECT_EQ(parsed.value().execute(Value(), budget).value(), text);
  }
}

TEST(ComposeTranslation, ListsAllRefusalsByName) {
  std::vector<std::string> keys;
  for (const std::string& refusal : translated(recorded_project("refused")).refusals) {
    keys.push_back(refusal.substr(0, refusal.find(": ")));
  }
  EXPECT_THAT(
      keys,
      ElementsAre("networks.lan", "networks.outside", "secrets.missing", "secrets.unset",
                  "services.a.build.ssh", "services.a.cpu_shares",
                  "services.a.networks.lan.ipv4_address", "services.a.ports", "services.a.ports",
                  "services.a.post_start", "services.b.deploy.resources.reservations.devices",
                  "services.b.devices", "services.b.labels", "services.b.network_mode",
                  "services.b.pid", "services.b.volumes_from"));
}

TEST(ComposeTranslation, RefusesUnknownKeysAndWhatTheManagersWouldRefuse) {
  const Stack stack = translated(project_with(R"({
      "a": {"teleport": true, "x-note": 1, "ports": [{"target": 1, "color": "red"}]},
      "b": {"cap_add": ["FLY"]},
      "c": {"deploy": {"placement": {"constraints": ["node.color==red"]}}},
      "d": {"depends_on": {"d": {}}}})"));
  EXPECT_THAT(stack.refusals,
              ElementsAre(StartsWith("services.a.ports.color: Shoal does not know this key"),
                          StartsWith("services.a.teleport: "), HasSubstr("FLY"),
                          HasSubstr("node.color"), HasSubstr("cycle")));
}

TEST(ComposeTranslation, ChoosesRestartsAndUpdates) {
  const Stack stack = translated(recorded_project("shop"));
  const auto policies = [&](const char* key) {
    const Value& spec = service_in(stack, key).spec;
    return format("{} {} {}", text_at(spec, "TaskTemplate.RestartPolicy.Condition"),
                  text_at(spec, "UpdateConfig.Order"), text_at(spec, "UpdateConfig.FailureAction"));
  };
  EXPECT_EQ(policies("db"), "any stop-first pause");
  EXPECT_EQ(policies("web"), "any start-first rollback");
  EXPECT_EQ(policies("once"), "none stop-first rollback");
  EXPECT_EQ(policies("migrate"), "none  ");
  EXPECT_TRUE(service_in(stack, "migrate").is_job());

  const Project project =
      project_with(R"({"a": {}, "b": {}, "c": {"depends_on": {"d": {}}}, "d": {}})");
  Facts facts = empty_cluster(project);
  facts.images["a"].has_health_check = facts.images["b"].has_health_check = true;
  facts.images["b"].volumes = {"/data"};
  const Stack other = translate(project, facts);
  EXPECT_EQ(stored(other, "d", "TaskTemplate.RestartPolicy.Condition"), "on-failure");
  for (const auto& [key, order] : {std::pair("a", "stop-first"),
                                   {"b", "stop-first"},
                                   {"c", "stop-first"},
                                   {"d", "start-first"}}) {
    EXPECT_EQ(stored(other, key, "UpdateConfig.Order"), order) << key;
  }
  EXPECT_EQ(other.services.back().key, "c");
}

TEST(ComposeTranslation, AServiceBehindTraefikIsUpdatedStartFirst) {
  const Stack stack = translated(project_with(
      R"({"routed": {"labels": {"traefik.http.routers.a.tls": "true"}},
          "hidden": {"labels": {"traefik.enable": "false"}}})"));
  EXPECT_EQ(stored(stack, "routed", "UpdateConfig.Order"), "start-first");
  EXPECT_EQ(stored(stack, "hidden", "UpdateConfig.Order"), "stop-first");
}

TEST(ComposeTranslation, APortNeverOpensOnMoreAddressesThanTheFileSays) {
  const Stack shop = translated(recorded_project("shop"));
  EXPECT_EQ(stored(shop, "db", kPortsPath),
            R"([{"Protocol":"tcp","TargetPort":80,"PublishedPort":8081,"PublishMode":"host"}])");
  EXPECT_EQ(entry_at(service_in(shop, "db").spec, "Labels", "shoal.publish.8081.ip"), "127.0.0.1");

  const Stack stack = translated(project_with(
      R"({"inner": {"networks": {"back": null}, "ports": [{"target": 80, "published": "80"}]},
          "bound": {"networks": {"local": null}, "ports": [{"target": 80, "published": "81"}]}})",
      {{"networks", json_of(R"({"back": {"internal": true}, "local": {"driver_opts":
          {"com.docker.network.bridge.host_binding_ipv4": "127.0.0.1"}}})")}}));
  EXPECT_THAT(items_at(service_in(stack, "inner").spec, kPortsPath), IsEmpty());
  EXPECT_THAT(stack.refusals, ElementsAre(HasSubstr("host_binding_ipv4")));
}

TEST(ComposeTranslation, ASmallReadOnlyFileBecomesASecretUnlessItChanges) {
  const Stack stack = translated(project_with(R"({
      "a": {"volumes": [
          {"type": "bind", "source": "/p/a.conf", "target": "/a", "read_only": true}]},
      "b": {"volumes": [
          {"type": "bind", "source": "/p/out/b.conf", "target": "/b", "read_only": true},
          {"type": "bind", "source": "/var/log/b.log", "target": "/l", "read_only": true}]},
      "c": {"volumes": [{"type": "bind", "source": "/p/out", "target": "/out"}]}})"));
  const Value& a = service_in(stack, "a").spec;
  EXPECT_EQ(at(items_at(a, kSecret.uses).at(0), "File").json(),
            R"({"Name":"/a","UID":"7","GID":"8","Mode":488})");
  EXPECT_THAT(items_at(a, kMountsPath), IsEmpty());
  EXPECT_THAT(items_at(a, kConstraintsPath), IsEmpty());
  EXPECT_EQ(items_at(service_in(stack, "b").spec, kMountsPath).size(), 2);
  EXPECT_EQ(stack.files.size(), 1);
}

TEST(ComposeTranslation, TakesOverFromComposeUpOnlyAfterItsContainersHaveStopped) {
  const Project project = project_with(R"({"db": {"networks": {"default": null}}})");
  const std::string anonymous(64, 'a');
  Facts facts = empty_cluster(project);
  facts.images["db"].volumes = {"/data"};
  facts.networks = {json_of(R"({"Name": "app_default", "Id": "old", "Scope": "local",
                                "Labels": {"com.docker.compose.project": "app"}})")};
  facts.containers = {json_of(R"({"State": "running", "Labels": {"com.docker.compose.service": "db",
      "com.docker.compose.container-number": "1"},
      "Mounts": [{"Destination": "/data", "Name": ")" +
                              anonymous + R"("}]})")};
  facts.surveys[node_id(2)] =
      json_of(R"({"Docker": {"Containers": [{"Name": "app-db-1", "Running": true}]}})");
  facts.surveys[node_id(3)] =
      json_of(R"({"Shoal": {"Containers": [{"Name": "app-db-x", "Running": true}]}})");
  EXPECT_THAT(translate(project, facts).refusals,
              ElementsAre(HasSubstr("on h1; stop them there with `shoal compose -p app stop`"),
                          HasSubstr("on h2; stop them there with `docker compose -p app stop`")));

  put(facts.containers[0], "State", "exited");
  facts.surveys[node_id(2)] = Value::Object();
  const Stack stack = translate(project, facts);
  EXPECT_THAT(stack.refusals, IsEmpty());
  EXPECT_EQ(stack.networks.at("app_default").bridge, "old");
  EXPECT_THAT(stored(stack, "db", "Mounts"), HasSubstr(anonymous));
  EXPECT_EQ(entry_at(stack.services[0].spec, "Labels", "shoal.data-nodes"), "1=" + node_id(1));

  // The service keeps the volume after the container is gone, also before its image is pulled.
  facts.containers.clear();
  facts.networks.clear();
  facts.images["db"].volumes.clear();
  facts.images["db"].inspected = false;
  add_deployed(stack, facts);
  EXPECT_THAT(differences(stack.services[0].spec, translate(project, facts).services[0].spec),
              IsEmpty());
}

TEST(ComposeTranslation, LeavesObjectsOfOthersAlone) {
  const Project project = recorded_project("shop");
  Facts facts = empty_cluster(project);
  facts.services["shop_db"].document = json_of(R"({"Spec": {}})");
  facts.files[{&kSecret, "shop_token"}] = json_of(R"({"Spec": {}})");
  facts.networks = {json_of(R"({"Name": "shop_default", "Scope": "local"})")};
  EXPECT_THAT(translate(project, facts).refusals,
              ElementsAre(StartsWith("networks.default: "), StartsWith("secrets.token: "),
                          StartsWith("services.db: ")));

  facts.networks = {json_of(R"({"Name": "shop_default", "Scope": "swarm", "Internal": true})")};
  EXPECT_THAT(translate(project, facts).refusals,
              Contains(HasSubstr("another value for internal")));

  facts.networks = {json_of(R"({"Name": "shop_default", "Scope": "swarm"})")};
  EXPECT_THAT(translate(project, facts).refusals,
              Contains(HasSubstr("run `shoal network update --opt encrypted shop_default`")));
  put(facts.networks[0], "Id", "n1");
  facts.services["shop_db"].document = json_of(R"({"Spec": {"Labels":
      {"com.docker.stack.namespace": "shop"}, "TaskTemplate": {"Networks": [{"Target": "n1"}]}}})");
  EXPECT_THAT(translate(project, facts).warnings,
              Contains(HasSubstr("run `shoal network update --opt encrypted shop_default`")));
}

TEST(ComposeTranslation, ChecksEarlyOnlyIfTheCheckIsRareAndNoDependentTrustsIt) {
  const Project project = project_with(R"({"inherits": {}, "trusted": {},
      "rare": {"healthcheck": {"interval": "1m"}}, "often": {"healthcheck": {"interval": "30s"}},
      "own": {"healthcheck": {"start_period": "2s"},
              "depends_on": {"trusted": {"condition": "service_healthy"}}}})");
  Facts facts = empty_cluster(project);
  for (auto& [key, image] : facts.images) {
    image.has_health_check = true;
    image.health_check = json_of(R"({"Interval": 300000000000})");
  }
  for (const bool has_image : {true, false}) {
    const Stack stack = translate(project, facts);
    EXPECT_THAT(stack.refusals, IsEmpty());
    for (const auto& [key, period_s] : {std::pair("inherits", 300U),
                                        {"trusted", 0U},
                                        {"rare", 60U},
                                        {"often", 0U},
                                        {"own", 2U}}) {
      const Value& container = at(service_in(stack, key).spec, kContainerPath);
      EXPECT_EQ(number_at(container, "Healthcheck.StartPeriod") / 1'000'000'000, period_s)
          << key << has_image;
    }
    add_deployed(stack, facts);
    for (auto& [key, image] : facts.images) image = {.pin = image.pin};
  }
}

TEST(ComposeTranslation, ANewRuleWaitsForAChangeThatReplacesTheTasks) {
  Project project = project_with(R"({"a": {"labels": {"traefik.enable": "true"},
      "healthcheck": {"test": ["CMD", "true"], "interval": "1m"}}})");
  Facts facts = empty_cluster(project);
  Stack released = translate(project, facts);
  Value& spec = released.services[0].spec;
  migrate::drop_entry(spec, "TaskTemplate.ContainerSpec.Healthcheck", "StartPeriod");
  for (const char* label :
       {manager::kPromptRestartLabel, manager::kServerLabel, manager::kResumeLabel}) {
    migrate::drop_entry(spec, "Labels", label);
  }
  add_deployed(released, facts);
  const auto changes = [&] {
    return differences(spec, translate(project, facts).services[0].spec);
  };
  EXPECT_THAT(changes(), IsEmpty());
  put(project.model, "services.a.scale", 2);
  EXPECT_THAT(changes(), ElementsAre("replicas 1 to 2"));
  put(project.model, "services.a.user", "5");
  EXPECT_THAT(changes(), testing::IsSupersetOf({"health check", "restart policy"}));
  released.services[0] = translate(project, facts).services[0];
  add_deployed(released, facts);
  EXPECT_THAT(changes(), IsEmpty());
}

TEST(ComposeTranslation, AServiceNeverReturnsToTheReleasedRules) {
  for (const char* services : {R"({"a": {}})", R"({"a": {"deploy": {"mode": "replicated-job"}}})",
                               R"({"a": {"deploy": {"restart_policy": {"delay": "7s"}}}})"}) {
    Project project = project_with(services);
    Facts facts = empty_cluster(project);
    const Stack first = translate(project, facts);
    add_deployed(first, facts);
    // 0.4.0 ignored a variable without a value.
    put(project.model, "services.a.environment", Value::object({{"PATH", Value()}}));
    EXPECT_THAT(differences(first.services[0].spec, translate(project, facts).services[0].spec),
                ElementsAre("variable PATH"))
        << services;
  }
}

TEST(ComposeTranslation, AcceptsHarmlessForms) {
  const Stack stack = translated(project_with(
      R"({
      "a": {"deploy": {"restart_policy": {"condition": "always"}}, "network_mode": "default",
            "volumes": [{"type": "volume", "source": "data", "target": "/data"}]},
      "c": {"restart": "none", "dns_search": [""], "mem_limit": "-1", "cpu_quota": 50000},
      "d": {"cpu_quota": 30000, "cpu_period": 20000},
      "b": {"deploy": {"restart_policy": {"condition": "no"}}, "networks": {"back": null},
            "ports": [{"target": 80, "published": "80", "host_ip": "127.0.0.1"},
                      {"target": 80, "published": "80", "host_ip": "::1"}]}})",
      {{"volumes", json_of(R"({"data": {"driver_opts": {"type": "", "o": "", "device": ""}}})")},
       {"networks", json_of(R"({"back": {"driver_opts":
           {"com.docker.network.bridge.enable_icc": "true"}}})")}}));
  EXPECT_THAT(stack.refusals, IsEmpty());
  EXPECT_EQ(stored(stack, "a", "TaskTemplate.RestartPolicy.Condition"), "any");
  EXPECT_EQ(stored(stack, "b", "TaskTemplate.RestartPolicy.Condition"), "none");
  EXPECT_EQ(entry_at(service_in(stack, "b").spec, "Labels", bind_label(80)), "127.0.0.1");
  EXPECT_EQ(stored(stack, "c", "TaskTemplate.Resources.Limits.NanoCPUs"), "500000000");
  EXPECT_EQ(stored(stack, "d", "TaskTemplate.Resources.Limits.NanoCPUs"), "1500000000");
}

TEST(ComposeTranslation, AbbreviatesLongNamesButNotThoseOfVolumes) {
  Project project = project_with(R"({"first": {"networks": {"default": null}},
      "second": {"configs": [{"source": "greeting"}],
                 "volumes": [{"type": "volume", "source": "data", "target": "/data"}]}})",
                                 {{"configs", json_of(R"({"greeting": {"content": "hello"}})")}});
  project.name = std::string(70, 'p');
  const Stack stack = translated(project);
  EXPECT_THAT(stack.refusals, IsEmpty());
  EXPECT_NE(stack.services[0].name, stack.services[1].name);
  EXPECT_EQ(stack.services[0].name, manager::project_service_name(project.name, "first"));
  EXPECT_THAT(stack.services[0].name, StartsWith(manager::project_name_prefix(project.name)));
  EXPECT_EQ(stack.networks.begin()->first.size(), 63);
  EXPECT_THAT(stored(stack, "first", kNetworksPath), HasSubstr(R"("first")"));
  EXPECT_THAT(stored(stack, "second", "Mounts"), HasSubstr(project.name + "_data"));

  policy::ServiceIndex index;
  const manager::ServiceId first(node_id(1));
  const manager::ServiceId second(node_id(2));
  index.add(first, stack.services[0].name, project.name);
  index.add(second, stack.services[1].name, project.name);
  EXPECT_THAT(index.match({.kind = policy::PeerKind::kService, .name = "first"}, second),
              ElementsAre(first));
}

}  // namespace
}  // namespace shoal::cli::deploy
