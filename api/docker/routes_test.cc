#include "api/docker/routes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <set>

namespace shoal::api::docker {
namespace {

// Returns the route as the reference writes it, such as "GET /containers/ID/json".
std::string documented_form(const Router::Route& route) {
  std::string text = route.method + " " + route.pattern;
  for (size_t open = text.find('{'); open != std::string::npos; open = text.find('{')) {
    text.replace(open, text.find('}') + 1 - open, "ID");
  }
  if (text.ends_with('/')) text.pop_back();
  return text;
}

// The test runs in the root of the source tree.
TEST(DockerRoutes, TheReferenceListsExactlyTheRoutesThatExist) {
  const Router router = make_router();
  std::set<std::string> served;
  for (const Router::Route& route : router.routes()) served.insert(documented_form(route));

  std::ifstream page("docs/reference/docker-api.md");
  std::set<std::string> listed;
  for (std::string word; std::getline(page, word, '`') && std::getline(page, word, '`');) {
    if (word.find(" /") != std::string::npos) listed.insert(word);
  }
  EXPECT_THAT(listed, ::testing::ContainerEq(served));
}

}  // namespace
}  // namespace shoal::api::docker
