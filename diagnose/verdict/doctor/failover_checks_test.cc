#include "diagnose/verdict/doctor/failover_checks.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>

#include "proto/containers.pb.h"

namespace shoal::diagnose::doctor {
namespace {

class FailoverTest : public ::testing::Test {
 protected:
  // `mount` is a Mount in protobuf's text format.
  services::ServiceSpec& add(const std::string& name, const std::string& mount) {
    containers::ContainerSpec container;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(mount, container.add_mounts()));
    services::Service& service = *services_.add_services()->mutable_service();
    service.set_id(name);
    services::ServiceSpec& spec = *service.mutable_spec();
    spec.set_name(name);
    spec.set_replicas(1);
    spec.mutable_task()->set_container(container.SerializeAsString());
    return spec;
  }
  services::TaskStatus& add_task(const std::string& service) {
    services::Task& task = *tasks_.add_tasks()->mutable_task();
    task.set_service_id(service);
    return *task.mutable_status();
  }

  control::ListServicesResponse services_;
  control::ListTasksResponse tasks_;
};

TEST_F(FailoverTest, OneNoteListsTheServicesThatWaitAndTheLabelThatEndsIt) {
  add("db", "type: 'volume' source: 'rows'").set_replicas(3);
  add("files", "type: 'bind' source: '/srv/files'");
  add("cache", "type: 'tmpfs'");
  (*add_task("cache").mutable_anonymous_volumes())["/data"] = "cache_data.1";
  add("wiki", "type: 'bind' source: '/mnt/wiki'");
  add_task("wiki").add_shared_paths("/mnt/wiki");
  add("mail", "type: 'volume' source: 'mail' volume_driver: 'store'");
  const Findings found = judge_failover(services_, tasks_);
  ASSERT_EQ(found.size(), 1U);
  using ::testing::HasSubstr;
  EXPECT_EQ(found[0].severity(), Finding::NOTE);
  EXPECT_THAT(found[0].evidence(),
              ::testing::ElementsAre(HasSubstr("its volume rows"), HasSubstr("its path /srv/files"),
                                     HasSubstr("its anonymous volume at /data"),
                                     HasSubstr("shared storage"), HasSubstr("shared storage")));
  EXPECT_THAT(found[0].remedy(), HasSubstr("--label-add shoal.stable=false SERVICE"));
}

TEST_F(FailoverTest, StartFirstOnAnAnonymousVolumeIsNamed) {
  add("cache", "type: 'tmpfs'").mutable_update()->set_start_first(true);
  (*add_task("cache").mutable_anonymous_volumes())["/data"] = "cache_data.1";
  EXPECT_THAT(judge_failover(services_, tasks_).at(0).evidence(),
              ::testing::ElementsAre(::testing::HasSubstr("update runs two tasks")));
}

TEST_F(FailoverTest, OtherServicesAreNotListed) {
  (*add("cache", "type: 'volume' source: 'a'").mutable_labels())["shoal.stable"] = "false";
  (*add("db", "type: 'volume' source: 'b'").mutable_labels())["shoal.stable"] = "true";
  add("agent", "type: 'volume' source: 'c'").set_mode(services::GLOBAL);
  add("web", "type: 'bind' source: '/srv/web'").set_replicas(2);
  add("logs", "type: 'bind' source: '/var/log/web'");
  add("proxy", "type: 'bind' source: '/var/run/docker.sock'");
  add("site", "type: 'bind' source: '/srv/site' read_only: true");
  EXPECT_TRUE(judge_failover(services_, tasks_).empty());
}

}  // namespace
}  // namespace shoal::diagnose::doctor
