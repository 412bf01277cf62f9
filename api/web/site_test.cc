#include "api/web/site.h"

#include <gmock/gmock.h>

namespace shoal::api::web {
namespace {

using testing::HasSubstr;

Access access_on(const char* address) {
  return {*Ip::parse(address), {*parse_allowed_host("Map.example.com:443")}, "secret"};
}

bool admits(const char* address, http::Pairs headers) {
  return access_on(address).check_site({.headers = std::move(headers)}).ok();
}

TEST(Access, AdmitsOnlyItsOwnHosts) {
  for (const char* host : {"127.0.0.1:80", "[::1]:9", "LOCALHOST", "map.example.com:8443"}) {
    EXPECT_TRUE(admits("127.0.0.1", {{"host", host}})) << host;
  }
  for (const char* host : {"", "192.0.2.1:80", "example.com", "localhost.example.com",
                           "127.0.0.1.example.com", "localhost:80@example.com"}) {
    EXPECT_FALSE(admits("127.0.0.1", {{"Host", host}})) << host;
  }
  EXPECT_FALSE(admits("127.0.0.1", {{"Host", "localhost"}, {"Host", "example.com"}}));
  EXPECT_TRUE(admits("0.0.0.0", {{"Host", "192.0.2.1:80"}}));
  EXPECT_FALSE(admits("0.0.0.0", {{"Host", "example.com"}}));
  EXPECT_FALSE(parse_allowed_host("http://example.com"));
}

TEST(Access, AdmitsOnlyItsOwnOrigin) {
  EXPECT_TRUE(admits("::1", {{"Host", "localhost:80"}, {"Origin", "http://localhost:80"}}));
  for (const char* origin : {"", "null", "http://localhost:81", "http://example.com"}) {
    EXPECT_FALSE(admits("::1", {{"Host", "localhost:80"}, {"Origin", origin}})) << origin;
  }
}

http::Response get_from(Site& site, const char* path, const char* authorization) {
  return site.handle(
      {.head = {.headers = {{"Host", "localhost"}, {"Authorization", authorization}}},
       .path = path});
}

TEST(Site, AsksTheDaemonOnlyWithTheToken) {
  int calls = 0;
  Daemon daemon;
  daemon.get_overview = [&calls]() -> Result<diagnose::GetOverviewResponse> {
    ++calls;
    diagnose::GetOverviewResponse overview;
    overview.add_networks()->add_subnets()->set_size(5);
    overview.add_tasks()->set_node_id("a\"b");
    overview.add_nodes()->add_warnings();
    overview.add_services()->add_labels();
    overview.add_endpoints()->add_addresses("10.0.0.2/24");
    overview.add_paths();
    overview.add_events();
    return overview;
  };
  Site site(access_on("127.0.0.1"), daemon);
  for (const char* wrong : {"", "Bearer", "Bearer secre", "Bearer secrets", "Basic secret"}) {
    EXPECT_EQ(get_from(site, "/api/overview", wrong).status, 401U) << wrong;
  }
  EXPECT_THAT(get_from(site, "/", "").body, HasSubstr("<title>Shoal</title>"));
  EXPECT_EQ(get_from(site, "/../site.cc", "").status, 404U);
  EXPECT_EQ(calls, 0);
  EXPECT_THAT(get_from(site, "/api/overview", "Bearer secret").body,
              AllOf(HasSubstr(R"("size":5,"used":0)"), HasSubstr(R"("nodeId":"a\"b")"),
                    HasSubstr(R"("addresses":["10.0.0.2/24"])")));
  EXPECT_EQ(get_from(site, "/api/why", "Bearer secret").status, 400U);
}

TEST(Site, BrowsersShareARunOfDoctor) {
  int runs = 0;
  Daemon daemon;
  daemon.run_doctor = [&runs]() -> Result<diagnose::RunDoctorResponse> {
    ++runs;
    diagnose::RunDoctorResponse report;
    report.add_findings()->add_services("shop_web");
    return report;
  };
  Site site(access_on("127.0.0.1"), daemon);
  EXPECT_EQ(get_from(site, "/api/findings", "Bearer wrong").status, 401U);
  EXPECT_EQ(runs, 0);
  for (int i = 0; i < 2; ++i) {
    EXPECT_THAT(get_from(site, "/api/findings", "Bearer secret").body, HasSubstr("shop_web"));
  }
  EXPECT_EQ(runs, 1);
}

}  // namespace
}  // namespace shoal::api::web
