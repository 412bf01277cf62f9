// The settings that Swarm lacks, on their way through the updates of clients that do not know them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/docker/services/spec_merge.h"
#include "api/view/service_documents.h"
#include "api/view/spec_form.h"
#include "cli/client/services/service_spec.h"
#include "cli/commands/test_flags.h"
#include "model/settings/container_table.h"
#include "model/settings/extensions.h"
#include "model/settings/service_spec.h"
#include "model/settings/service_table.h"
#include "model/settings/spec_schema.h"
#include "tests/settings/both_doors.h"

namespace shoal::settings {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr char kAllExtensions[] =
    R"("Devices":[{"PathOnHost":"/dev/zero","PathInContainer":"/dev/z","CgroupPermissions":"rwm"}],
       "Privileged":true,"ShmSize":1048576,"SecurityOpt":["systempaths:unconfined"],
       "PidMode":"host","IpcMode":"host","Runtime":"crun",)";
constexpr char kNoExtensions[] =
    R"("Devices":[],"Privileged":false,"ShmSize":0,"SecurityOpt":[],"PidMode":"","IpcMode":"",
       "Runtime":"",)";

std::vector<std::string> stored_extensions(const services::TaskSpec& task) {
  Value spec;
  container_table().write(Form::kService, *container_of(task), spec);
  return extensions_in(std::move(spec));
}

class ServiceExtensions : public testing::Test {
 protected:
  // Does what the Docker API does with an update. `members` belong to ContainerSpec, and end with a
  // comma. Returns "replaced", "kept" or the error.
  std::string send(const std::string& members, int api_version = 49) {
    const JsonInput body = input_of_value(
        json_value(R"({"TaskTemplate":{"ContainerSpec":{)" + members + R"("Image":"i"}}})"));
    Value sent = normalize_spec(body.value()).spec;
    keep_omitted_extensions(body, api_version, cli::restore_spec(spec_), sent);
    TranslatedSpec translated = translate_spec(sent);
    if (!translated.status) return translated.status.error().message;
    services::ServiceSpec spec = *api::docker::spec_to_update(spec_, std::move(translated));
    EXPECT_TRUE(cli::remember_spec(sent, {}, spec));
    return store(spec);
  }

  std::string type(const std::vector<std::string>& flags) {
    services::ServiceSpec spec = spec_;
    const auto applied = cli::apply_flags(cli::update_flags(flags), spec);
    return applied ? store(spec) : applied.error().message;
  }

  std::string shown(const std::string& member) const {
    return json_at(cli::restore_spec(spec_), "TaskTemplate.ContainerSpec." + member);
  }
  const services::ServiceSpec& spec() const { return spec_; }

 private:
  std::string store(const services::ServiceSpec& spec) {
    const bool same = spec.task().DebugString() == spec_.task().DebugString();
    spec_ = spec;
    return same ? "kept" : "replaced";
  }

  services::ServiceSpec spec_ = api::docker::spec_to_create(translate_spec(
      normalize_spec(json_value(R"({"TaskTemplate":{"ContainerSpec":{"Image":"i"}}})")).spec));
};

TEST_F(ServiceExtensions, AnUpdateThatOmitsThemKeepsThem) {
  EXPECT_EQ(send(kAllExtensions), "replaced");
  const std::string before = cli::restore_spec(spec()).json();
  EXPECT_EQ(send(""), "kept");
  EXPECT_EQ(send(R"("Privileged":null,)"), "kept");
  EXPECT_EQ(cli::restore_spec(spec()).json(), before);
  EXPECT_EQ(send(R"("User":"u","Privileges":{"NoNewPrivileges":true},)"), "replaced");
  EXPECT_THAT(stored_extensions(spec().task()),
              ElementsAre("ShmSize", "Privileged", "Devices", "SecurityOpt", "PidMode", "IpcMode",
                          "Runtime"));
  EXPECT_EQ(shown("SecurityOpt"), R"(["systempaths:unconfined"])");
}

TEST_F(ServiceExtensions, AnEmptyValueClearsOne) {
  const std::string plain = spec().task().DebugString();
  EXPECT_EQ(send(kNoExtensions), "kept");
  EXPECT_EQ(send(kAllExtensions), "replaced");
  EXPECT_EQ(send(kAllExtensions), "kept");
  EXPECT_EQ(send(R"("privileged":false,"ShmSize":2097152,)"), "replaced");
  EXPECT_EQ(shown("Privileged"), "missing");
  EXPECT_EQ(shown("ShmSize"), "2097152");
  EXPECT_EQ(shown("PidMode"), R"("host")");
  EXPECT_EQ(send(kNoExtensions), "replaced");
  EXPECT_EQ(spec().task().DebugString(), plain);
}

TEST_F(ServiceExtensions, NoDocumentShowsOneThatIsUnset) {
  send(kNoExtensions);
  control::InspectServiceResponse response;
  *response.mutable_service()->mutable_service()->mutable_spec() = spec();
  Value with_defaults = cli::restore_spec(spec());
  insert_spec_defaults(with_defaults);
  for (const Value& document : {cli::service_document(response), with_defaults}) {
    for (const char* name :
         {"Devices", "Privileged", "ShmSize", "SecurityOpt", "PidMode", "IpcMode"}) {
      EXPECT_THAT(document.json(), testing::Not(HasSubstr(name)));
    }
  }
}

TEST_F(ServiceExtensions, FlagsAddReplaceAndRemoveThem) {
  const std::vector<std::string> all = {"--device-add=/dev/zero:/dev/z",
                                        "--device-add=/dev/fuse",
                                        "--privileged",
                                        "--shm-size=1m",
                                        "--pid=host",
                                        "--ipc=host",
                                        "--runtime=crun",
                                        "--security-opt-add=apparmor=one",
                                        "--security-opt-add=no-new-privileges:true"};
  EXPECT_EQ(type(all), "replaced");
  EXPECT_EQ(type(all), "kept");
  EXPECT_EQ(send(R"("Privileges":{"NoNewPrivileges":true},)"), "kept");
  type({"--security-opt-add=apparmor=two", "--device-add=/dev/null:/dev/z",
        "--device-rm=/dev/fuse"});
  EXPECT_EQ(shown("SecurityOpt"), R"(["apparmor=two"])");
  EXPECT_EQ(shown("Privileges.NoNewPrivileges"), "true");
  EXPECT_EQ(shown("Devices"),
            R"([{"PathOnHost":"/dev/null","PathInContainer":"/dev/z","CgroupPermissions":"rwm"}])");
  type({"--device-rm=/dev/z", "--privileged=false", "--shm-size=0", "--pid=private", "--ipc", "",
        "--security-opt-rm=apparmor", "--runtime", ""});
  EXPECT_THAT(stored_extensions(spec().task()), IsEmpty());
  EXPECT_THAT(extensions_in(cli::restore_spec(spec())), IsEmpty());
}

TEST_F(ServiceExtensions, AnOlderClientKeepsThePrivilegesThatItLacks) {
  type({"--security-opt-add=seccomp:unconfined", "--security-opt-add=no-new-privileges",
        "--security-opt-add=apparmor=unconfined"});
  EXPECT_EQ(shown("SecurityOpt"), "missing");
  EXPECT_EQ(send(R"("Privileges":{"CredentialSpec":null},)", 41), "kept");
  EXPECT_EQ(send("", 43), "kept");
  EXPECT_EQ(send("", 44), "replaced");
  EXPECT_EQ(shown("Privileges"), "missing");
}

TEST_F(ServiceExtensions, ValuesThatATaskCannotHaveAreRefused) {
  EXPECT_THAT(send(R"("PidMode":"container:db",)"), HasSubstr("PidMode: invalid namespace mode"));
  EXPECT_THAT(type({"--ipc=shareable"}), HasSubstr("--ipc: invalid namespace mode"));
  EXPECT_THAT(send(R"("SecurityOpt":["seccomp:unconfined"],)"), HasSubstr("belongs in Privileges"));

  const std::string unconfined = R"("Privileges":{"AppArmor":{"Mode":"disabled"}},)";
  type({"--security-opt-add=apparmor=one"});
  EXPECT_THAT(send(unconfined), HasSubstr("--security-opt-rm apparmor"));
  type({"--security-opt-rm=apparmor"});
  EXPECT_EQ(send(unconfined), "replaced");
}

}  // namespace
}  // namespace shoal::settings
