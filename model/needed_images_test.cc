#include "model/needed_images.h"

#include <gtest/gtest.h>

#include "model/services.h"

namespace shoal::manager {
namespace {

const std::string kSomeId = "sha256:0123456789ab" + std::string(52, 'c');

Service service_with_image(const std::string& name, const std::string& image) {
  Service service;
  service.spec.name = name;
  service.spec.task.image = image;
  return service;
}

TEST(NeededImages, SpellingsOfOneImageHaveOneKey) {
  EXPECT_EQ(image_key("app"), "docker.io/library/app:latest");
  EXPECT_EQ(image_key("localhost/app:1@" + kSomeId), "localhost/app@" + kSomeId);
  EXPECT_EQ(image_key(kSomeId), kSomeId);
  EXPECT_EQ(image_key(kSomeId.substr(7)), kSomeId);
  EXPECT_EQ(image_key("Not An Image"), "");
  EXPECT_TRUE(is_tag_key(image_key("app")));
  EXPECT_FALSE(is_tag_key(image_key("app@" + kSomeId)));
  EXPECT_FALSE(is_tag_key(kSomeId));
}

TEST(NeededImages, AServiceNeedsItsImageItsRollbacksAndThoseOfRunningRevisions) {
  Service web = service_with_image("web", "app:3");
  web.spec.task.image_digest = kSomeId;
  web.previous = service_with_image("web", kSomeId).spec;
  web.former[1].image = "app:1";
  NeededImages needed;
  needed.add(web);
  for (const std::string& key : {image_key("app@" + kSomeId), kSomeId, image_key("app:1")}) {
    ASSERT_NE(needed.find(key), nullptr) << key;
    EXPECT_EQ(needed.find(key)->service, "web");
  }
  EXPECT_EQ(needed.find(image_key("app:3")), nullptr) << "the service is pinned to a digest";
}

TEST(NeededImages, AnAbbreviatedIdNeedsTheImage) {
  NeededImages needed;
  needed.add(service_with_image("web", "0123456789ab"));
  EXPECT_NE(needed.find(kSomeId), nullptr);
  EXPECT_EQ(needed.find("sha256:" + std::string(64, 'c')), nullptr);
}

TEST(NeededImages, AnUpdateIsAChangeEvenIfTheTagStays) {
  Service web = service_with_image("web", "app");
  NeededImages before;
  before.add(web);
  ++web.spec_version;
  NeededImages after;
  after.add(web);
  EXPECT_NE(before, after);
}

TEST(NeededImages, AServiceThatIsPinnedToAnIdNeedsOnlyThatImage) {
  Service app;
  app.spec.task.image = "app";
  app.spec.task.image_id = kSomeId;
  NeededImages needed;
  needed.add(app);
  EXPECT_NE(needed.find(kSomeId), nullptr);
  EXPECT_EQ(needed.find(image_key("app")), nullptr);
}

}  // namespace
}  // namespace shoal::manager
