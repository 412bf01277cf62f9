// Registry credentials are part of the stored form of a service, and of no response.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "manager/wire/store_wire.h"
#include "model/wire/service_wire.h"

namespace shoal::manager {
namespace {

Service service_with_login() {
  Service service;
  service.id = ServiceId(std::string(kIdLength, 's'));
  service.spec.task.image = "hub.test/web";
  service.spec.task.image_digest = "sha256:" + std::string(64, 'a');
  service.spec.task.image_id = "sha256:" + std::string(64, 'b');
  service.registry_credentials = {{"hub.test", "user", "the-password", "the-token"}};
  return service;
}

TEST(CredentialsWire, TheStoreKeepsThemAndAResponseDoesNot) {
  const Service service = service_with_login();
  EXPECT_EQ(std::get<Service>(*wire::decode_object(wire::encode_object(service))), service);
  EXPECT_THAT(wire::to_wire(service).SerializeAsString(), testing::Not(testing::HasSubstr("the-")));
}

TEST(CredentialsWire, CommandsCarryThemUpToALimit) {
  const Service service = service_with_login();
  RegistryCredentials login = service.registry_credentials[0];
  const auto replayed = [](Operation operation) {
    return wire::decode_command(wire::encode_command({{1}, 1, std::move(operation)}));
  };
  const auto created = replayed(CreateService{service.id, service.spec, login});
  EXPECT_EQ(std::get<CreateService>(created->operation).registry_credentials, login);
  const auto updated = replayed(UpdateService{service.id, 0, service.spec, false, login});
  EXPECT_EQ(std::get<UpdateService>(updated->operation).registry_credentials, login);
  login.password.assign(20'000, 'x');
  const auto refused = replayed(CreateService{service.id, service.spec, login});
  ASSERT_FALSE(refused.ok());
  EXPECT_THAT(refused.error().message, testing::HasSubstr("the registry password is 20000 bytes"));
}

}  // namespace
}  // namespace shoal::manager
