// Sends every setting of a service through both front doors, and reads it back through both.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/docker/services/spec_merge.h"
#include "api/view/service_documents.h"
#include "api/view/spec_form.h"
#include "base/types/strings.h"
#include "cli/client/services/service_spec.h"
#include "cli/commands/test_flags.h"
#include "model/settings/container_codecs.h"
#include "model/settings/container_table.h"
#include "model/settings/service_codecs.h"
#include "model/settings/service_table.h"
#include "model/settings/spec_schema.h"
#include "model/wire/service_wire.h"

namespace shoal::settings {
namespace {

struct ServiceSample {
  std::string flag;   // the flag's value
  std::string json;   // the value in Docker's document; empty if it has none
  std::string shoal;  // the value in `shoal service inspect`, if that differs; "-" if it has none
  std::string path;   // where the value appears, if the row has no path
};

// Returns the sample of a row that has a plain codec.
std::optional<ServiceSample> plain_sample(const Setting& row) {
  const std::pair<const Codec*, ServiceSample> samples[] = {
      {&kBool, {"true", "true"}},
      {&kInit, {"true", "true"}},
      {&kText, {"text", R"("text")"}},
      {&kWord, {"word", R"("word")"}},
      {&kOciRuntime, {"crun", R"("crun")"}},
      {&kHostNamespace, {"host", R"("host")"}},
      {&kInteger, {"-7", "-7"}},
      {&kCount, {"7", "7"}},
      {&kParallelism, {"7", "7"}},
      {&kPidsLimit, {"7", "7"}},
      {&kHealthRetries, {"7", "7"}},
      {&kBytes, {"7m", "7340032"}},
      {&kDuration, {"7s", "7000000000"}},
      {&kHealthTime, {"7s", "7000000000"}},
      {&kStopGracePeriod, {"7s", "7000000000"}},
      {&kCpus, {"0.5", "500000000"}},
      {&kRatio, {"0.25", "0.25"}},
      {&kList, {"item", R"(["item"])"}},
      {&kCapabilityList, {"CAP_KILL", R"(["CAP_KILL"])"}},
      {&kEnv, {"A=1", R"(["A=1"])"}},
      {&kMap, {"key=value", R"({"key":"value"})"}}};
  for (const auto& [codec, sample] : samples) {
    if (row.codec == codec) return sample;
  }
  if (row.choices == nullptr) return std::nullopt;
  const std::string word(split(row.choices, ' ').back());
  return ServiceSample{word, Value(word).json()};
}

// The key is the row's flag, or else the last part of its path.
const std::map<std::string, ServiceSample>& structured_samples() {
  const std::string container = "TaskTemplate.ContainerSpec.";
  const std::string file = R"([{"File":{"Name":"/f","UID":"1","GID":"2","Mode":256},)";
  static const std::map<std::string, ServiceSample> samples = {
      {"Image", {"", R"("other:2")"}},
      {"--secret",
       {"source=id,target=/f,uid=1,gid=2,mode=0400",
        file + R"("SecretID":"id","SecretName":""}])"}},
      {"--config",
       {"source=id,target=/f,uid=1,gid=2,mode=0400",
        file + R"("ConfigID":"id","ConfigName":""}])"}},
      {"--isolation", {"default", R"("default")", "-"}},
      {"--credential-spec", {}},
      {"--generic-resource", {"a=2", R"([{"DiscreteResourceSpec":{"Kind":"a","Value":2}}])"}},
      {"--placement-pref",
       {"spread=node.labels.a", R"([{"Spread":{"SpreadDescriptor":"node.labels.a"}}])"}},
      {"Platforms", {"", R"([{"Architecture":"arm64","OS":"linux"}])"}},
      {"--network",
       {"name=id,alias=a,driver-opt=com.docker.network.endpoint.b=c",
        R"([{"Target":"id","Aliases":["a"],"DriverOpts":{"com.docker.network.endpoint.b":"c"}}])"}},
      {"ForceUpdate", {"", "7", "0"}},
      {"Runtime", {"", R"("container")", "-"}},
      {"--mode", {"global-job", R"({"GlobalJob":{}})"}},
      {"--replicas", {"7", "7", "", "Mode.Replicated.Replicas"}},
      {"--max-concurrent", {"7", "7", "", "Mode.ReplicatedJob.MaxConcurrent"}},
      {"Networks", {"", R"([{"Target":"id"}])", "-"}},
      {"--publish",
       {"published=53,target=54,protocol=udp,mode=host",
        R"([{"Protocol":"udp","TargetPort":54,"PublishedPort":53,"PublishMode":"host"}])"}},
      {"--client-affinity", {"true", "", "true", "EndpointSpec.ClientAffinity"}},
      {"--entrypoint", {"/my app/run", R"(["/my app/run"])"}},
      {"--env-file", {"/dev/null", "", "[]", container + "Env"}},
      {"--log-driver", {"none", R"("none")"}},
      {"--log-opt", {"max-size=7m", R"({"max-size":"7m"})"}},
      {"--mount",
       {"type=bind,source=/a,target=/b,readonly",
        R"([{"Type":"bind","Source":"/a","Target":"/b","ReadOnly":true}])"}},
      {"--host", {"db:10.0.0.9", R"(["10.0.0.9 db"])", R"(["db:10.0.0.9"])", container + "Hosts"}},
      {"Hosts", {"", R"(["10.0.0.9 db"])", R"(["db:10.0.0.9"])"}},
      {"--ulimit",
       {"nofile=1:2", R"([{"Name":"nofile","Hard":2,"Soft":1}])",
        R"([{"Name":"nofile","Soft":1,"Hard":2}])"}},
      {"Privileges",
       {"", R"({"CredentialSpec":null,"SELinuxContext":null,"NoNewPrivileges":true})",
        R"({"NoNewPrivileges":true})"}},
      {"--security-opt", {"apparmor=web", R"(["apparmor=web"])"}},
      {"--device",
       {"/dev/zero:/dev/nil:r",
        R"([{"PathOnHost":"/dev/zero","PathInContainer":"/dev/nil","CgroupPermissions":"r"}])"}},
      {"--health-cmd", {"true", R"(["CMD-SHELL","true"])"}},
      {"--no-healthcheck", {"true", R"(["NONE"])", "", container + "Healthcheck.Test"}}};
  return samples;
}

class ServiceRow {
 public:
  ServiceRow(const Setting& row, const ServiceSample& sample)
      : row_(row),
        sample_(sample),
        flag_(row.long_flag(FlagScope::kServiceCreate)),
        path_("Spec." +
              (sample.path.empty() ? std::string(row.path(Form::kService)) : sample.path)) {}

  void send_as_json() const {
    if (sample_.json.empty()) return;
    Value body;
    put_at(body, "Spec.TaskTemplate.ContainerSpec.Image", "busybox");
    put_at(body, path_, JsonInput::parse(sample_.json)->value());
    const NormalizedSpec sent = normalize_spec(*body.find("Spec"));
    EXPECT_EQ(sent.mistake, "");
    EXPECT_THAT(sent.unknown, testing::IsEmpty());
    const TranslatedSpec translated = translate_spec(sent.spec);
    ASSERT_TRUE(translated.status.ok()) << translated.status.error().message;
    services::ServiceSpec spec = api::docker::spec_to_create(translated);
    // Unless a setting is ignored, the message itself must hold it.
    if (translated.warnings.empty()) read_back(spec);
    EXPECT_TRUE(cli::remember_spec(sent.spec, {}, spec));
    EXPECT_EQ(cli::restore_spec(spec).json(), sent.spec.json());
    read_back(spec);
  }

  void send_as_flags() const {
    if (sample_.flag.empty() || flag_.empty()) return;
    std::vector<std::string> words = {"--mode=replicated-job"};
    if (flag_ != "--max-concurrent") words.clear();
    const services::ServiceSpec before = changed(cli::create_flags(words), default_service_spec());
    words.push_back(flag_ + "=" + sample_.flag);
    read_back(changed(cli::create_flags(words), default_service_spec()));
    if (row_.long_flag(FlagScope::kServiceUpdate).empty()) return;
    const std::string flag = row_.remove_help == nullptr ? flag_ : flag_ + "-add";
    read_back(changed(cli::update_flags({flag + "=" + sample_.flag}), before));
  }

 private:
  static services::ServiceSpec changed(const cli::ServiceFlags& flags, services::ServiceSpec spec) {
    const auto applied = cli::apply_flags(flags, spec);
    EXPECT_TRUE(applied.ok()) << applied.error().message;
    return spec;
  }

  std::string shown_in(Value document, const char* if_absent) const {
    const Value* const value = value_at(document, path_);
    return value == nullptr ? if_absent : value->json();
  }

  void read_back(const services::ServiceSpec& spec) const {
    control::InspectServiceResponse response;
    services::Service& service = *response.mutable_service()->mutable_service();
    *service.mutable_spec() = spec;
    EXPECT_EQ(shown_in(cli::docker_service(service, {}), ""), sample_.json);
    EXPECT_EQ(shown_in(cli::service_document(response), "-"),
              sample_.shoal.empty() ? sample_.json : sample_.shoal);
  }

  const Setting& row_;
  const ServiceSample sample_;
  const std::string flag_;
  const std::string path_;
};

TEST(ServiceDoors, EveryRowReadsBackThroughBoth) {
  for (const std::span<const Setting> rows : {service_rows(), container_rows()}) {
    for (const Setting& row : rows) {
      const std::string_view path = row.path(Form::kService);
      std::string key = row.long_flag(FlagScope::kServiceCreate);
      if (key.empty()) key = path.substr(path.rfind('.') + 1);
      if (key.empty()) continue;
      SCOPED_TRACE(key);
      const auto structured = structured_samples().find(key);
      const std::optional<ServiceSample> sample =
          structured != structured_samples().end() ? structured->second : plain_sample(row);
      if (!sample) FAIL() << "add a sample for this row";
      const ServiceRow setting(row, *sample);
      setting.send_as_json();
      setting.send_as_flags();
    }
  }
}

// The managers' own code and tests build specs from the model's structs.
TEST(ServiceDoors, TheModelHasTheDefaultsOfTheTable) {
  services::ServiceSpec defaults = default_service_spec();
  defaults.mutable_task()->mutable_placement();
  EXPECT_EQ(manager::wire::to_wire(manager::ServiceSpec()).DebugString(), defaults.DebugString());
}

}  // namespace
}  // namespace shoal::settings
