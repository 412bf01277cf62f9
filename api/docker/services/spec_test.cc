// The way of a service spec from Docker's JSON into the stored message and back.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/docker/services/spec_merge.h"
#include "api/view/spec_form.h"
#include "model/settings/json_input.h"
#include "model/settings/spec_schema.h"

namespace shoal::api::docker {
namespace {

using cli::remember_spec;
using cli::restore_spec;
using gotemplate::Value;
using settings::insert_spec_defaults;
using settings::member_of;
using settings::normalize_spec;
using settings::NormalizedSpec;
using settings::translate_spec;
using settings::TranslatedSpec;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

NormalizedSpec parse_spec(const std::string& json) {
  return normalize_spec(JsonInput::parse(json)->value());
}

Value with_container(const std::string& members, const std::string& of_task = "") {
  return parse_spec(R"({"Name":"web","TaskTemplate":{"ContainerSpec":{)" + members + "}" + of_task +
                    "}}")
      .spec;
}

services::ServiceSpec created(const Value& sent) {
  TranslatedSpec translated = translate_spec(sent);
  EXPECT_TRUE(translated.status.ok()) << translated.status.error().message;
  services::ServiceSpec spec = spec_to_create(std::move(translated));
  EXPECT_TRUE(remember_spec(sent, {}, spec));
  return spec;
}

services::ServiceSpec updated(const services::ServiceSpec& stored, const Value& sent) {
  services::ServiceSpec spec = *spec_to_update(stored, translate_spec(sent));
  EXPECT_TRUE(remember_spec(sent, {}, spec));
  EXPECT_EQ(restore_spec(spec).json(), sent.json());
  return spec;
}

bool has_same_tasks(const services::ServiceSpec& a, const services::ServiceSpec& b) {
  return a.task().SerializeAsString() == b.task().SerializeAsString();
}

void edit_container(services::ServiceSpec& spec,
                    const std::function<void(containers::ContainerSpec&)>& edit) {
  containers::ContainerSpec container = *settings::container_of(spec.task());
  edit(container);
  spec.mutable_task()->set_container(container.SerializeAsString());
}

constexpr char kMountA[] = R"({"Type":"volume","Source":"aa","Target":"/a"})";
constexpr char kMountB[] = R"({"Type":"bind","Source":"/b","Target":"/b","Consistency":"cached"})";

Value with_mounts(const std::string& mounts) {
  return with_container(R"("Image":"i","Mounts":[)" + mounts + "]");
}

TEST(SpecSchema, WritesWhatDockerWrites) {
  const NormalizedSpec out = parse_spec(R"({"name":"web","labels":null,"Colour":"red","Size":0,
      "tasktemplate":{"containerspec":{"image":"i","env":[],"init":false}},
      "EndpointSpec":{"Ports":[{"TargetPort":80}]},"Mode":{"Replicated":{}}})");
  EXPECT_EQ(out.spec.json(),
            R"({"Name":"web","Labels":{},"TaskTemplate":{"ContainerSpec":{"Image":"i",)"
            R"("Init":false,"Isolation":"default"},"ForceUpdate":0,"Runtime":"container"},)"
            R"("Mode":{"Replicated":{"Replicas":1}},"EndpointSpec":{"Mode":"vip","Ports":)"
            R"([{"Protocol":"tcp","TargetPort":80,"PublishMode":"ingress"}]}})");
  EXPECT_THAT(out.unknown, ElementsAre("Colour"));
  EXPECT_EQ(out.mistake, "");
  EXPECT_THAT(parse_spec(R"({"Mode":{"Replicated":{"Replicas":-1}}})").mistake,
              HasSubstr("Mode.Replicated.Replicas must be an integer"));
  EXPECT_EQ(parse_spec("[1]").mistake, "the service spec must be an object");
}

TEST(SpecSchema, APluginIsRefusedForItsRuntime) {
  const auto refusal = [](const std::string& task) {
    return translate_spec(parse_spec(R"({"TaskTemplate":)" + task + "}").spec)
        .status.error()
        .message;
  };
  EXPECT_THAT(refusal(R"({"Runtime":"plugin"})"), HasSubstr("unsupported runtime"));
  EXPECT_THAT(refusal("{}"), HasSubstr("a service needs a ContainerSpec"));
}

TEST(SpecForm, ASpecComesBackAsItWasSent) {
  for (const Value& sent :
       {with_container(R"("Image":"i")"), with_mounts(R"({"Type":"volume","Target":"relative"})"),
        with_mounts(std::string(kMountB) + "," + kMountA),
        with_container(
            R"("Image":"i","StopGracePeriod":100,"Hosts":["10.0.0.1  a b"],"Command":[""],
            "Privileges":{"NoNewPrivileges":true,"SELinuxContext":{"Disable":true}},
            "Healthcheck":{},
            "Configs":[{"ConfigID":"c","ConfigName":"n","File":{"Name":"motto","Mode":292}}])",
            R"(,"ForceUpdate":7,"LogDriver":{"Name":"syslog","Options":{"a":"b"}},
            "Networks":[{"Target":"host","Aliases":["web"]}],"RestartPolicy":{"Window":0},
            "Resources":{"Limits":{"NanoCPUs":4000000}},
            "Placement":{"Preferences":[{"Spread":{"SpreadDescriptor":"other"}}]})")}) {
    const services::ServiceSpec spec = created(sent);
    EXPECT_EQ(restore_spec(spec).json(), sent.json());
    EXPECT_TRUE(has_same_tasks(updated(spec, sent), spec)) << sent.json();
    Value with_defaults = sent;
    insert_spec_defaults(with_defaults);
    EXPECT_TRUE(has_same_tasks(updated(spec, with_defaults), spec)) << with_defaults.json();
  }
}

TEST(SpecForm, AChangeByAnotherClientIsShown) {
  services::ServiceSpec spec = created(with_container(R"("Image":"i","StopGracePeriod":100)"));
  edit_container(spec, [](auto& container) { container.set_stop_timeout(3); });
  spec.mutable_update()->set_parallelism(4);
  const std::string shown = restore_spec(spec).json();
  EXPECT_THAT(shown, HasSubstr(R"("StopGracePeriod":3000000000)"));
  EXPECT_THAT(shown, HasSubstr(R"("UpdateConfig":{"Parallelism":4)"));
  EXPECT_THAT(shown, Not(HasSubstr("RollbackConfig")));
}

TEST(SpecForm, LogOptionsHaveNoStaleCopy) {
  const Value sent = with_container(
      R"("Image":"i")", R"(,"LogDriver":{"Name":"local","Options":{"max-size":"1024k"}})");
  services::ServiceSpec spec = created(sent);
  EXPECT_EQ(restore_spec(spec).json(), sent.json());
  edit_container(spec, [](auto& container) { container.set_log_max_bytes(2U << 20); });
  EXPECT_THAT(restore_spec(spec).json(), HasSubstr(R"("local","Options":{"max-size":"2m"})"));
}

TEST(SpecForm, AReorderedListNeverShowsARemovedItem) {
  const services::ServiceSpec first = created(with_mounts(std::string(kMountA) + "," + kMountB));
  services::ServiceSpec spec = updated(first, with_mounts(std::string(kMountB) + "," + kMountA));
  EXPECT_TRUE(has_same_tasks(spec, first));
  EXPECT_EQ(settings::container_of(updated(spec, with_mounts(kMountB)).task())->mounts(0).target(),
            "/b");
  edit_container(spec, [](auto& container) { container.mutable_mounts()->RemoveLast(); });
  EXPECT_EQ(restore_spec(spec).json(), with_mounts(kMountA).json());
}

TEST(SpecForm, ItsSizeIsBounded) {
  const std::string option(20'000, 'x');
  const Value sent = with_container(R"("Image":"i")", R"(,"Placement":{"Preferences":[{"Spread":{
          "SpreadDescriptor":")" + option + "\"}}]}");
  services::ServiceSpec spec = spec_to_create(translate_spec(sent));
  EXPECT_FALSE(remember_spec(sent, {}, spec));
  EXPECT_LT(spec.docker_form().size(), 1000U);
  EXPECT_THAT(restore_spec(spec).json(), Not(HasSubstr("xxx")));
}

// Returns a service as 0.2.0 stored it: only its Docker form has the log driver.
services::ServiceSpec created_without_log_driver(const Value& sent) {
  services::ServiceSpec spec = created(with_container(R"("Image":"i")"));
  EXPECT_TRUE(remember_spec(sent, {}, spec));
  return spec;
}

TEST(SpecMerge, AStoredLogDriverTakesEffectWhenTheTasksAreReplaced) {
  const std::string driver = R"(,"LogDriver":{"Name":"syslog","Options":{"labels":"a"}})";
  const Value sent = with_container(R"("Image":"i")", driver);
  const services::ServiceSpec stored = created_without_log_driver(sent);
  EXPECT_TRUE(has_same_tasks(updated(stored, sent), stored));
  for (const Value& change : {with_container(R"("Image":"other")", driver),
                              with_container(R"("Image":"i","Dir":"/d")", driver),
                              with_container(R"("Image":"i")", driver + R"(,"ForceUpdate":1)")}) {
    const containers::ContainerSpec container =
        *settings::container_of(updated(stored, change).task());
    EXPECT_EQ(container.log_driver(), "syslog") << change.json();
    EXPECT_EQ(container.log_options().size(), 1U);
  }
}

TEST(SpecMerge, StoredLogOptionsThatAreNotValidDoNotStopAnUpdate) {
  const std::string driver = R"(,"LogDriver":{"Name":"syslog","Options":{"a":"b"}})";
  const services::ServiceSpec stored =
      created_without_log_driver(with_container(R"("Image":"i")", driver));
  const services::ServiceSpec spec = updated(stored, with_container(R"("Image":"other")", driver));
  EXPECT_EQ(spec.task().container(), stored.task().container());
}

TEST(SpecMerge, SettingsThatDockerLacksSurvive) {
  services::ServiceSpec stored = created(with_container(R"("Image":"i")"));
  stored.clear_docker_form();
  stored.set_client_affinity(true);
  stored.mutable_task()->set_image_digest("sha256:1");
  stored.mutable_task()->mutable_placement()->add_platforms("linux/arm/v7");
  services::Port& port = *stored.add_ports();
  port.set_target(80);
  port.set_address("10.0.0.1");
  port.set_prefer_local(true);
  edit_container(stored, [](auto& container) { container.mutable_resources()->set_cpu_shares(9); });

  Value sent = restore_spec(stored);
  Value::Array& ports = *member_of(member_of(&sent, "EndpointSpec"), "Ports")->mutable_array();
  ports.insert(ports.begin(), Value::object({{"TargetPort", 81}}));
  sent = normalize_spec(sent).spec;
  const services::ServiceSpec same = updated(stored, sent);
  EXPECT_TRUE(has_same_tasks(same, stored));
  EXPECT_TRUE(same.client_affinity());
  EXPECT_EQ(same.ports(0).address(), "");
  EXPECT_EQ(same.ports(1).SerializeAsString(), port.SerializeAsString());

  const services::ServiceSpec other = updated(same, with_container(R"("Image":"i","User":"u")"));
  EXPECT_EQ(other.task().image_digest(), "");
  EXPECT_EQ(other.task().placement().platforms_size(), 0);
  EXPECT_EQ(settings::container_of(other.task())->resources().cpu_shares(), 9);
  EXPECT_EQ(settings::container_of(other.task())->user(), "u");
}

TEST(SpecMerge, AnotherSpellingOfTheImageReplacesNoTask) {
  const services::ServiceSpec spec = created(with_container(R"("Image":"docker.io/library/i")"));
  EXPECT_TRUE(has_same_tasks(updated(spec, with_container(R"("Image":"i:latest")")), spec));
  EXPECT_FALSE(has_same_tasks(updated(spec, with_container(R"("Image":"i:2")")), spec));
}

TEST(SpecMerge, ADigestKeepsItsPlatforms) {
  const std::string platforms = R"(,"Placement":{"Platforms":[{"OS":"linux"}]})";
  const services::ServiceSpec spec = created(with_container(R"("Image":"i@sha256:1")", platforms));
  EXPECT_TRUE(has_same_tasks(updated(spec, with_container(R"("Image":"i@sha256:1")")), spec));
  const auto next = updated(spec, with_container(R"("Image":"i@sha256:2")", platforms));
  EXPECT_THAT(next.task().placement().platforms(), ElementsAre("linux/"));
}

TEST(SpecMerge, AnyOtherForceUpdateReplacesTheTasks) {
  const auto forced = [](const char* n) {
    return with_container(R"("Image":"i")", std::string(R"(,"ForceUpdate":)") + n);
  };
  const services::ServiceSpec spec = created(forced("10"));
  EXPECT_EQ(updated(spec, forced("10")).task().force(), spec.task().force());
  EXPECT_GT(updated(spec, forced("11")).task().force(), spec.task().force());
  EXPECT_GT(updated(spec, forced("0")).task().force(), spec.task().force());
}

}  // namespace
}  // namespace shoal::api::docker
