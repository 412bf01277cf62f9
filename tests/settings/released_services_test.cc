// Compares the way of a service spec with that of the releases (tests/compat/service_specs.py).
//
// A stored spec holds hashes of the JSON that is generated from it (api/view/spec_form.h). If one
// of these tests fails, an upgrade changes what `docker service inspect` shows, or replaces tasks.
// Correct the code; never record a release again.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <set>

#include "api/docker/services/spec_merge.h"
#include "api/view/service_documents.h"
#include "api/view/spec_form.h"
#include "base/codec/text.h"
#include "cli/client/services/service_spec.h"
#include "cli/commands/test_flags.h"
#include "model/generic_resources.h"
#include "model/settings/generic_resource_codec.h"
#include "model/settings/ignored_settings.h"
#include "model/settings/service_table.h"
#include "model/settings/spec_schema.h"
#include "model/spec/task_spec.h"

namespace shoal::settings {
namespace {

struct ReleasedService {
  Value record;
  control::InspectServiceResponse stored;
  bool from_0_2 = false;

  const Value& operator[](const char* key) const { return *record.find(key); }
  bool has(const char* key) const { return record.find(key) != nullptr; }
  const services::ServiceSpec& spec() const { return stored.service().service().spec(); }
};

std::vector<ReleasedService> released_services() {
  std::vector<ReleasedService> out;
  for (const auto& release :
       std::filesystem::directory_iterator(SHOAL_SOURCE_DIR "/tests/compat/data")) {
    std::ifstream file(release.path() / "service_specs.jsonl");
    for (std::string line; std::getline(file, line);) {
      ReleasedService& service = out.emplace_back();
      service.from_0_2 = release.path().filename() == "f571269";
      service.record = JsonInput::parse(line)->value();
      const Bytes bytes = *from_hex(service["stored"].text());
      EXPECT_TRUE(service.stored.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
    }
  }
  EXPECT_GE(out.size(), 19U);
  return out;
}

// Does what the Docker API does with a body before it translates the spec.
Value received_spec(const Value& body, services::DockerForm& form) {
  Value spec = normalize_spec(body).spec;
  if (spec.find("Networks") == nullptr) return spec;
  form.set_top_level_networks(true);
  put_at(spec, "TaskTemplate.Networks", take_member(&spec, "Networks"));
  return normalize_spec(spec).spec;
}

// Appends "PATH=VALUE" for each value of `released` that `shown` lacks or has changed.
void find_changes(const Value& released, const Value* shown, const std::string& path,
                  std::set<std::string>& out) {
  if (shown != nullptr && released.as_object() != nullptr && shown->as_object() != nullptr) {
    for (const auto& [key, value] : *released.as_object()) {
      const std::string prefix = path.ends_with("Spec") ? "" : path + ".";
      find_changes(value, shown->find(key), prefix + key, out);
    }
  } else if (shown == nullptr || shown->json() != released.json()) {
    out.insert(path + "=" + (shown == nullptr ? "" : shown->json()));
  }
}

TEST(ReleasedServices, DockerGetsTheSameDocument) {
  for (const ReleasedService& service : released_services()) {
    const control::ServiceState& state = service.stored.service();
    Value document =
        cli::docker_service(state.service(), cli::docker_vips(state, service.stored.vips()));
    EXPECT_EQ(document.json(), service["docker"].json());
    insert_spec_defaults(*member_of(&document, "Spec"));
    EXPECT_EQ(document.find("Spec")->json(), service["with_defaults"].json());
  }
}

TEST(ReleasedServices, ShoalInspectKeepsEveryValue) {
  std::set<std::string> changes;
  for (const ReleasedService& service : released_services()) {
    const Value document = cli::service_document(service.stored);
    find_changes(service["shoal"], &document, "", changes);
  }
  // 0.2.0 hid a cleared entrypoint and a disabled log.
  EXPECT_THAT(changes,
              testing::ElementsAre(R"(Command=[""])", R"(TaskTemplate.LogDriver.Name="none")"));
}

// An older manager reads what this version stores.
TEST(ReleasedServices, TheSameBodyIsStoredAsTheSameBytes) {
  for (const ReleasedService& service : released_services()) {
    if (!service.has("sent") || service.has("update")) continue;
    services::DockerForm form;
    const Value sent = received_spec(service["sent"], form);
    TranslatedSpec translated = translate_spec(sent);
    ASSERT_TRUE(translated.status.ok()) << translated.status.error().message;
    if (service.from_0_2) {
      // 0.2.0 ignored log drivers and most of their options, and did not store them.
      if (translated.container.log_driver() != "none") translated.container.clear_log_driver();
      translated.container.clear_log_options();
    }
    services::ServiceSpec spec = api::docker::spec_to_create(translated);
    EXPECT_TRUE(cli::remember_spec(sent, form, spec));
    EXPECT_EQ(spec.DebugString(), service.spec().DebugString());
    std::vector<std::string> warnings;
    if (const Value::Array* const items = service["warnings"].as_array()) {
      for (const Value& item : *items) warnings.push_back(item.text());
    }
    std::erase_if(warnings, [](const std::string& text) {
      return text.starts_with("log driver syslog") || text.starts_with("Shoal supports the log");
    });
    for (std::string& text : warnings) {
      const size_t reason = text.find("nodes advertise no generic resources");
      if (reason == std::string::npos) continue;
      text.resize(reason);
      text += manager::check_requested(unreserved_resources(spec.docker_form())).error().message;
    }
    EXPECT_THAT(translated.warnings, testing::UnorderedElementsAreArray(warnings));
  }
}

// Stores a body as POST /services/create did in 0.6.0, and expects the managers to accept the
// result.
manager::ServiceSpec accepted_spec(const Value& body, Warnings& warnings) {
  services::DockerForm form;
  const Value sent = received_spec(body, form);
  TranslatedSpec translated = translate_spec(sent);
  EXPECT_TRUE(translated.status.ok());
  warnings = translated.warnings;
  if (!has_valid_log_settings(translated.container)) {
    translated.container.clear_log_driver();
    translated.container.clear_log_options();
  }
  services::ServiceSpec spec = api::docker::spec_to_create(translated);
  EXPECT_TRUE(cli::remember_spec(sent, form, spec));
  EXPECT_EQ(cli::restore_spec(spec).json(), sent.json());
  EXPECT_EQ(api::docker::spec_to_update(spec, translate_spec(sent))->task().DebugString(),
            spec.task().DebugString());
  manager::ServiceSpec out;
  out.docker_form = spec.docker_form();
  out.task.container = spec.task().container();
  out.task.reserved.generic = *manager::wire::from_wire(spec.task().generic_resources());
  EXPECT_TRUE(manager::check_requested(out.task.reserved.generic).ok());
  return out;
}

Value body_with(std::string_view path, const std::string& json) {
  Value body;
  put_at(body, "TaskTemplate.ContainerSpec.Image", "web:1");
  put_at(body, path, JsonInput::parse(json)->value());
  return body;
}

TEST(ReleasedServices, GenericResourcesThatCannotBeReservedAreAcceptedAndReported) {
  const auto units = [](const std::string& kind, int count) {
    return R"({"DiscreteResourceSpec":{"Kind":")" + kind + R"(","Value":)" + std::to_string(count) +
           "}}";
  };
  std::string many = units("k0", 1);
  for (int i = 1; i <= 16; ++i) many += "," + units("k" + std::to_string(i), 1);
  for (const std::string& list :
       {std::string(R"({"NamedResourceSpec":{"Kind":"gpu","Value":"a"}})"), units("gpu", -1),
        units("gpu", 1) + "," + units("gpu", 2), units("", 1), units("a=b", 1), many}) {
    SCOPED_TRACE(list);
    Warnings warnings;
    const manager::ServiceSpec spec = accepted_spec(
        body_with("TaskTemplate.Resources.Reservations.GenericResources", "[" + list + "]"),
        warnings);
    EXPECT_THAT(warnings, testing::ElementsAre(testing::HasSubstr("GenericResources is ignored")));
    EXPECT_FALSE(unreserved_resources(spec.docker_form).empty());
  }
}

TEST(ReleasedServices, StoredInvalidLogOptionsAreReported) {
  for (const char* driver :
       {R"({"Name":"syslog","Options":{"a":"b"}})", R"({"Name":"gelf"})",
        R"({"Options":{"a":"b"}})", R"({"Name":"local","Options":{"mode":"other"}})",
        R"({"Name":"json-file","Options":{"max-size":"1m","max-buffer-size":"1m"}})"}) {
    SCOPED_TRACE(driver);
    Warnings warnings;
    const manager::ServiceSpec spec =
        accepted_spec(body_with("TaskTemplate.LogDriver", driver), warnings);
    EXPECT_NE(unapplied_log_setting(spec), "");
  }
}

TEST(ReleasedServices, TheSameFlagsAreStoredAsTheSameBytes) {
  for (const ReleasedService& service : released_services()) {
    if (!service.has("create")) continue;
    std::vector<std::string> words;
    for (const Value& word : *service["create"].as_array()) words.push_back(word.text());
    cli::ServiceFlags flags = cli::create_flags(words);
    flags.image = "web:1";
    flags.args = {"true"};
    services::ServiceSpec spec = default_service_spec();
    ASSERT_TRUE(cli::apply_flags(flags, spec).ok());
    // The managers add the names of secrets and configs, and every section.
    services::ServiceSpec released = service.spec();
    for (services::FileUse& use : *released.mutable_task()->mutable_files()) use.clear_name();
    spec.mutable_task()->mutable_placement();
    EXPECT_EQ(spec.DebugString(), released.DebugString());
  }
}

TEST(ReleasedServices, OnlyAnIgnoredLogDriverIsReported) {
  for (const ReleasedService& service : released_services()) {
    manager::ServiceSpec spec;
    spec.docker_form = service.spec().docker_form();
    spec.task.container = service.spec().task().container();
    const bool has_syslog = service["docker"].json().find("syslog") != std::string::npos;
    EXPECT_EQ(unapplied_log_setting(spec),
              has_syslog && service.from_0_2 ? "log driver syslog" : "");
  }
}

TEST(ReleasedServices, DeployingAgainReplacesNoTask) {
  for (const ReleasedService& service : released_services()) {
    std::vector<Value> bodies = {*service["docker"].find("Spec"), service["with_defaults"]};
    if (service.has("sent") && !service.has("update")) bodies.push_back(service["sent"]);
    for (const Value& body : bodies) {
      services::DockerForm form;
      const auto spec =
          api::docker::spec_to_update(service.spec(), translate_spec(received_spec(body, form)));
      EXPECT_EQ(spec->task().DebugString(), service.spec().task().DebugString()) << body.json();
    }
  }
}

TEST(ReleasedServices, GenericResourcesStayUnreservedUntilTheirListChanges) {
  const manager::GenericResources stored = {{"gpu", 1, ""}, {"ssd", 0, "a"}};
  const std::vector<ReleasedService> all = released_services();
  const auto service = std::ranges::find(all, stored, [](const ReleasedService& each) {
    return unreserved_resources(each.spec().docker_form());
  });
  ASSERT_NE(service, all.end());
  services::ServiceSpec spec = service->spec();
  ASSERT_TRUE(cli::apply_flags(cli::update_flags({"--reserve-memory=8m"}), spec).ok());
  services::DockerForm form;
  const Value stack = received_spec((*service)["sent"], form);
  spec = *api::docker::spec_to_update(spec, translate_spec(stack));
  EXPECT_TRUE(cli::remember_spec(stack, form, spec));
  EXPECT_TRUE(spec.task().generic_resources().empty());
  EXPECT_EQ(unreserved_resources(spec.docker_form()), stored);

  ASSERT_TRUE(cli::apply_flags(cli::update_flags({"--generic-resource-rm=ssd"}), spec).ok());
  EXPECT_EQ(*manager::wire::from_wire(spec.task().generic_resources()),
            manager::GenericResources{stored.front()});
  EXPECT_THAT(unreserved_resources(spec.docker_form()), testing::IsEmpty());
}

}  // namespace
}  // namespace shoal::settings
