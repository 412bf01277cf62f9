// Which services of a project get a cluster's defaults.
#include "base/types/format.h"
#include "cli/deploy/fakes/test_project.h"
#include "model/project_services.h"

namespace shoal::cli::deploy {
namespace {

using testing::HasSubstr;
using testing::Not;

class ServiceRole : public testing::Test {
 protected:
  void write(const std::string& services) {
    project_ = project_with(services);
    facts_.images = empty_cluster(project_).images;
  }
  void deploy() { add_deployed(translate(project_, facts_), facts_); }
  // Gives the deployed service "a" the spec that 0.6.0 would have sent.
  void downgrade() {
    Value& document = facts_.services["app_a"].document;
    migrate::drop_entry(document, "Spec.Labels", manager::kServerLabel);
    migrate::drop_entry(document, "Spec.Labels", manager::kResumeLabel);
    put(document, "Spec.TaskTemplate.RestartPolicy.Condition", "on-failure");
    put(document, "Spec.TaskTemplate.RestartPolicy.MaxAttempts", 0);
  }
  std::string rules() const {
    const Stack stack = translate(project_, facts_);
    const Value& spec = service_in(stack, "a").spec;
    return format("server={} resumes={} {} {}", entry_at(spec, "Labels", manager::kServerLabel),
                  entry_at(spec, "Labels", manager::kResumeLabel),
                  text_at(spec, "TaskTemplate.RestartPolicy.Condition"),
                  text_at(spec, "UpdateConfig.Order"));
  }
  std::string text() const {
    return plan_text(make_plan(translate(project_, facts_), facts_, {}, false), false);
  }

  Project project_ = project_with(R"({"a": {}})");
  Facts facts_ = empty_cluster(project_);
};

TEST_F(ServiceRole, OnlyAServerGetsTheDefaultsOfACluster) {
  const std::string server = "server=true resumes=true on-failure start-first";
  const std::map<std::string, std::string> expected = {
      {R"({"a": {"networks": {"default": null}, "ports": [{"target": 80, "published": "80"}]}})",
       server},
      {R"({"a": {"labels": {"traefik.enable": "true"}}})", server},
      {R"({"a": {}, "b": {"depends_on": {"a": {}}}})", server},
      {R"({"a": {"healthcheck": {"test": ["CMD", "true"]}}})",
       "server=false resumes=true none stop-first"},
      {R"({"a": {"restart": "always"}})", "server=false resumes=true any stop-first"},
      {R"({"a": {"restart": "no"}})", "server=false resumes=true none stop-first"},
      {R"({"a": {"deploy": {"restart_policy": {"condition": "none"}}}})",
       "server=false resumes= none stop-first"},
      {R"({"a": {"deploy": {"update_config": {"order": "start-first"}}}})",
       "server=false resumes=true none start-first"},
      {R"({"a": {}, "b": {"depends_on": {"a": {"condition": "service_completed_successfully"}}}})",
       "server=false resumes=true none "}};
  for (const auto& [file, outcome] : expected) {
    write(file);
    EXPECT_EQ(rules(), outcome) << file;
  }
}

TEST_F(ServiceRole, ThePlanOfANewServiceSaysThatItIsNotRestarted) {
  write(R"({"a": {"healthcheck": {"test": ["CMD", "true"]}}})");
  EXPECT_THAT(text(), HasSubstr("not restarted after an exit"));
  EXPECT_THAT(text(), Not(HasSubstr("unhealthy")));
  EXPECT_THAT(text(), Not(HasSubstr("Warning")));
}

TEST_F(ServiceRole, AnOlderServiceLosesItsRestartAtItsNextChangeAndThePlanNamesIt) {
  deploy();
  downgrade();
  EXPECT_THAT(text(), HasSubstr("keep     service a\n"));
  EXPECT_THAT(text(), Not(HasSubstr("Warning")));
  put(project_.model, "services.a.environment.RELEASE", "2");
  EXPECT_THAT(text(), HasSubstr("Warning: a: no longer restarted after a failure"));
  deploy();
  EXPECT_THAT(text(), HasSubstr("keep     service a\n"));
  EXPECT_THAT(text(), Not(HasSubstr("Warning")));
}

TEST_F(ServiceRole, AServerStaysOneUntilItsDependentIsRemoved) {
  write(R"({"a": {}, "b": {"depends_on": {"a": {}}}})");
  deploy();
  write(R"({"a": {}})");
  EXPECT_THAT(text(), HasSubstr("keep     service a\n"));
  facts_.services.erase("app_b");
  EXPECT_THAT(text(), HasSubstr("Warning: a: no longer restarted after a failure"));
}

}  // namespace
}  // namespace shoal::cli::deploy
