// When a service's image is resolved, against a fake cluster and a fake registry.
#include "api/backend/service_routes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/wire/registry_wire.h"
#include "proto/control.pb.h"

namespace shoal::api {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class ServiceRoutes : public testing::Test, public rpc::Handler {
 protected:
  // Stores whatever it is asked to.
  struct Cluster final : rpc::Handler {
    void handle(std::shared_ptr<rpc::Call> call) override { routes[call->method].unary(call); }
    void open(StreamPtr) override {}
    void after(std::function<void()> work) override { work(); }
    Routes routes;
  };

  ServiceRoutes() {
    stored_.set_id(std::string(kIdLength, 's'));
    cluster_.routes.add(rpc::kInspectService, [this](const auto&, const auto& reply) {
      control::InspectServiceResponse response;
      *response.mutable_service()->mutable_service() = stored_;
      reply(response);
    });
    cluster_.routes.add(rpc::kCreateService, [this](const auto& request, const auto& reply) {
      *stored_.mutable_spec() = request.spec();
      reply(control::CreateServiceResponse());
    });
    cluster_.routes.add(rpc::kUpdateService, [this](const auto& request, const auto& reply) {
      *stored_.mutable_spec() = request.spec();
      reply(control::UpdateServiceResponse());
    });
    const auto resolve = [this](const std::string& image, const auto& login, const ImagePin&,
                                Duration, const auto& done) {
      asked_.push_back(image + (login ? " as " + login->username : ""));
      done(registry_);
    };
    const auto stored = [this](const auto&, const auto&, const auto& done) { done(stored_login_); };
    add_service_routes(routes_, cluster_, {resolve, stored});
  }

  void handle(std::shared_ptr<rpc::Call> call) override { routes_[call->method].unary(call); }
  void open(StreamPtr) override {}
  void after(std::function<void()> work) override { work(); }

  // Returns the warnings, or the error.
  template <typename Request, typename Response>
  std::string send(const rpc::Method<Request, Response>& method, Request request) {
    request.set_resolve_image(when_);
    manager::wire::put_credentials(login_, request);
    std::string out;
    call(method, std::move(request), rpc::kNoDeadline,
         [&out](const Result<Response>& response, const std::string&) {
           if (!response) out = "error: " + response.error().message;
           if (response && !response->warnings().empty()) out = response->warnings(0);
         });
    return out;
  }
  std::string create(const std::string& image) {
    control::CreateServiceRequest request;
    request.mutable_spec()->mutable_task()->set_image(image);
    return send(rpc::kCreateService, request);
  }
  // As the released client does, this keeps the stored pin in the request.
  std::string update(const std::string& image, uint64_t force = 0) {
    control::UpdateServiceRequest request;
    *request.mutable_spec() = stored_.spec();
    request.mutable_spec()->mutable_task()->set_image(image);
    request.mutable_spec()->mutable_task()->set_force(force);
    return send(rpc::kUpdateService, request);
  }
  std::string pin() const {
    std::string out = stored_.spec().task().image_digest() + stored_.spec().task().image_id();
    for (const auto& platform : stored_.spec().task().placement().platforms())
      out += " " + platform;
    return out;
  }

  Cluster cluster_;
  Routes routes_;
  services::Service stored_;
  Result<ImagePin> registry_ = ImagePin{"one", {"linux/amd64"}};
  std::vector<std::string> asked_;
  control::ResolveImage when_ = control::RESOLVE_IMAGE_CHANGED;
  ServiceImagePorts::Credentials login_;
  ServiceImagePorts::Credentials stored_login_;
};

TEST_F(ServiceRoutes, ThePinMovesOnlyWithTheImageOrByForce) {
  EXPECT_EQ(create("web"), "");
  EXPECT_EQ(pin(), "one linux/amd64");
  registry_ = ImagePin{"two", {"linux/arm64"}};
  update("web");
  EXPECT_EQ(pin(), "one linux/amd64");
  update("web", 1);
  EXPECT_EQ(pin(), "two linux/arm64");
  registry_ = ImagePin{"three", {}};
  update("web:3", 1);
  EXPECT_EQ(pin(), "three");
  registry_ = ImagePin{"four", {}};
  when_ = control::RESOLVE_IMAGE_ALWAYS;
  update("web:3", 1);
  EXPECT_EQ(pin(), "four");
}

TEST_F(ServiceRoutes, APinToAnIdKeepsTheTagAndMovesOnlyOnRequest) {
  registry_ = ImagePin{"", {"linux/amd64"}, "first"};
  create("app");
  registry_ = ImagePin{"", {}, "second"};
  update("app");
  EXPECT_EQ(pin(), "first linux/amd64");
  update("app", 1);
  EXPECT_EQ(pin(), "second");
  EXPECT_EQ(stored_.spec().task().image(), "app");
  registry_ = not_found("no tag");
  EXPECT_EQ(update("app", 2), "the service stays pinned to the image second: no tag");
  EXPECT_EQ(pin(), "second");
  when_ = control::RESOLVE_IMAGE_NEVER;
  update("other", 2);
  EXPECT_EQ(pin(), "");
}

TEST_F(ServiceRoutes, DockersClientRenewsAPinToAnIdByForce) {
  registry_ = ImagePin{"", {}, "first"};
  create("app");
  when_ = control::RESOLVE_IMAGE_BY_CLIENT;
  registry_ = ImagePin{"", {}, "second"};
  update("app");
  EXPECT_EQ(pin(), "first");
  update("app", 1);
  EXPECT_EQ(pin(), "second");
}

TEST_F(ServiceRoutes, AFailureKeepsThePinOfTheSameImageOnly) {
  create("web");
  registry_ = unavailable("no route");
  EXPECT_THAT(update("web", 1), HasSubstr("(no route). The service stays pinned to one."));
  EXPECT_EQ(pin(), "one linux/amd64");
  EXPECT_THAT(update("web:2", 1), HasSubstr("Each node will access web:2 independently"));
  EXPECT_EQ(pin(), "");
}

TEST_F(ServiceRoutes, NoResolveDropsAStalePinAndForceDoesNotPinAgain) {
  create("web");
  when_ = control::RESOLVE_IMAGE_NEVER;
  update("web:2");
  when_ = control::RESOLVE_IMAGE_CHANGED;
  update("web:2", 1);
  EXPECT_EQ(pin(), "");
  EXPECT_THAT(asked_, ElementsAre("web"));
}

TEST_F(ServiceRoutes, AGivenDigestGetsPlatformsAndAnIdIsNotLookedUp) {
  for (const char* image : {"sha256:0123456789ab", "0123456789ab", "Not A Name"}) create(image);
  EXPECT_THAT(asked_, IsEmpty());
  create("web@sha256:" + std::string(64, 'a'));
  EXPECT_EQ(pin(), " linux/amd64");
}

TEST_F(ServiceRoutes, TheRegistrySeesOnlyItsOwnCredentials) {
  stored_login_ = manager::RegistryCredentials{"hub.test", "stored", "x", ""};
  login_ = manager::RegistryCredentials{"hub.test", "given", "x", ""};
  create("other.test/web");
  update("hub.test/web:1");
  login_.reset();
  update("hub.test/web:2");
  EXPECT_THAT(asked_, ElementsAre("hub.test/web:1 as given", "hub.test/web:2 as stored"));
}

TEST_F(ServiceRoutes, AClientsOwnPinIsKept) {
  create("web");
  when_ = control::RESOLVE_IMAGE_BY_CLIENT;
  EXPECT_EQ(update("web:2"), "");
  EXPECT_EQ(pin(), "one linux/amd64");
  EXPECT_THAT(asked_, ElementsAre("web"));
}

}  // namespace
}  // namespace shoal::api
