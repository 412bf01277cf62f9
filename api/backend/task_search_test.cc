// Task filters, against a fake leader.
#include "api/backend/task_search.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::api {
namespace {

class TaskSearch : public testing::Test, public rpc::Handler {
 protected:
  TaskSearch() {
    add_service("web", "shop", {1, 2});
    add_service("db", "shop", {1});
    add_service("blog", "other", {1});
    add_resource_routes(routes_, *this);
    routes_.add(rpc::kListTasks, [this](const auto& request, const auto& reply) {
      control::ListTasksResponse list = all_;
      list.set_details(request.details());
      if (!list.details()) {
        list.clear_services();
        for (control::ListedTask& task : *list.mutable_tasks()) task.clear_endpoints();
      }
      reply(list);
    });
  }

  void handle(std::shared_ptr<rpc::Call> call) override { routes_[call->method].unary(call); }
  void open(StreamPtr) override {}
  void after(std::function<void()> work) override { work(); }

  // The service has one task of each revision, and the last revision is the current one.
  void add_service(const std::string& name, const std::string& stack,
                   const std::vector<uint64_t>& revisions) {
    services::Service& service = *all_.add_services();
    service.set_id("id-" + name);
    service.set_revision(revisions.back());
    service.mutable_spec()->set_name(name);
    (*service.mutable_spec()->mutable_labels())["stack"] = stack;
    for (const uint64_t revision : revisions) {
      control::ListedTask& listed = *all_.add_tasks();
      listed.mutable_task()->set_id(name + std::to_string(revision));
      listed.mutable_task()->set_service_id(service.id());
      listed.mutable_task()->set_revision(revision);
      listed.add_endpoints()->set_task_id(listed.task().id());
    }
  }

  // Returns the task IDs in the endpoints of the tasks that match, or the error.
  std::string search(const std::vector<std::pair<std::string, std::string>>& filters) {
    resources::FindTasksRequest request;
    request.mutable_list()->set_details(true);
    for (const auto& [key, value] : filters) {
      resources::Filter& filter = *request.add_filters();
      filter.set_key(key);
      filter.set_value(value);
    }
    std::string out;
    call(rpc::kFindTasks, std::move(request), rpc::kNoDeadline,
         [&out](const Result<control::ListTasksResponse>& list, const std::string&) {
           if (!list) return void(out = list.error().message);
           for (const control::ListedTask& task : list->tasks()) {
             for (const auto& endpoint : task.endpoints()) out += endpoint.task_id() + " ";
           }
         });
    return out;
  }

  Routes routes_;
  control::ListTasksResponse all_;
};

TEST_F(TaskSearch, SelectsByTheTasksService) {
  EXPECT_EQ(search({}), "web1 web2 db1 blog1 ");
  EXPECT_EQ(search({{"label", "stack=shop"}}), "web1 web2 db1 ");
  EXPECT_EQ(search({{"label", "stack=shop"}, {"_up-to-date", "true"}}), "web2 db1 ");
  EXPECT_EQ(search({{"service", "db"}, {"service", "blog"}}), "db1 blog1 ");
  EXPECT_EQ(search({{"label", "stack"}, {"id", "web"}}), "web1 web2 ");
  EXPECT_THAT(search({{"colour", "red"}}), testing::HasSubstr("invalid filter \"colour\""));
}

}  // namespace
}  // namespace shoal::api
