#include "cli/deploy/plan/rollback_plan.h"

#include "cli/deploy/fakes/test_project.h"
#include "cli/deploy/plan/release_document.h"

namespace shoal::cli::deploy {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

class ProjectRollbackPlan : public testing::Test {
 protected:
  // Deploys the services with an image whose digest repeats `digit`.
  manager::Release deploy(std::string_view services, char digit = '1') {
    const Project project = project_with(services);
    for (const auto& service : members_at(project.model, "services")) {
      facts_.images[service.first] = {.pin = "sha256:" + std::string(64, digit), .inspected = true};
    }
    Plan plan = make_plan(translate(project, facts_), facts_, {}, false);
    EXPECT_THAT(plan.stack.refusals, IsEmpty());
    manager::Release release = planned_release(plan, facts_, ++number_);
    add_deployed(plan.stack, facts_);
    return release;
  }
  Plan back_to(const manager::Release& release) const {
    return plan_return("app", release, facts_, false).value();
  }

  Facts facts_ = empty_cluster(project_with(R"({"db": {}})"));
  uint64_t number_ = 0;
};

TEST_F(ProjectRollbackPlan, ItAsksBeforeAServerWithDataGetsAnotherImage) {
  const char* const services =
      R"({"web": {}, "db": {"volumes": [{"type": "volume", "target": "/data"}]}})";
  const manager::Release first = deploy(services);
  EXPECT_THAT(back_to(first).risks, IsEmpty());
  deploy(services, '2');
  const Plan plan = back_to(first);
  EXPECT_THAT(plan.risks, SizeIs(1));
  EXPECT_THAT(plan_text(plan, false), HasSubstr("db gets another image, and keeps its data"));
}

TEST_F(ProjectRollbackPlan, ItAsksOnlyBeforeAPolicyGetsWeaker) {
  const manager::Release open = deploy(R"({"db": {}})");
  const manager::Release wide = deploy(R"({"db": {"labels": {"shoal.allow.in": "a,b"}}})");
  const manager::Release narrow = deploy(R"({"db": {"labels": {"shoal.allow.in": "a"}}})");
  EXPECT_THAT(back_to(open).lost_policies, SizeIs(1));
  EXPECT_THAT(back_to(wide).lost_policies, SizeIs(1));
  deploy(R"({"db": {"labels": {"shoal.allow.in": "a,b"}}})");
  EXPECT_THAT(back_to(narrow).lost_policies, IsEmpty());
}

TEST_F(ProjectRollbackPlan, AReleaseOfANewerFormatIsRefused) {
  const manager::Release newer{.number = 1, .document = R"({"Format": 2})"};
  EXPECT_THAT(plan_return("app", newer, facts_, false).error().message, HasSubstr("upgrade"));
}

}  // namespace
}  // namespace shoal::cli::deploy
