#include "containers/images/insecure_subnets.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>

#include "base/types/format.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

class InsecureSubnets : public ::testing::Test {
 protected:
  // The tests must not depend on the proxy settings in the environment.
  void SetUp() override { setenv("NO_PROXY", "*", 1); }
  void TearDown() override {
    for (const char* name : {"NO_PROXY", "HTTP_PROXY", "HTTPS_PROXY"}) unsetenv(name);
  }

  static std::vector<Ip> resolve(const std::string& name) {
    if (const auto address = Ip::parse(name)) return {*address};
    const Ip outside = *Ip::parse("198.51.100.1");
    if (name.starts_with("both")) return {outside, *Ip::parse("192.0.2.1"), *Ip::parse("fd00::1")};
    return {name.starts_with("inside") ? *Ip::parse("192.0.2.2") : outside};
  }

  SubnetCover cover(const std::string& host) const {
    return subnet_cover(settings_, host, resolve);
  }

  // skopeo fails with each of the complaints, and then succeeds.
  Result<std::string> run(const std::string& host, const std::vector<std::string>& complaints) {
    runs_.clear();
    const auto skopeo = [&](const std::vector<std::string>& wrapper,
                            bool verify_tls) -> Result<std::string> {
      runs_.push_back(format("{} {}", verify_tls ? "verified" : "insecure", join(wrapper, " ")));
      if (runs_.size() > complaints.size()) return std::string();
      return internal_error(complaints[runs_.size() - 1]);
    };
    return run_within_subnets(settings_, host, skopeo, resolve);
  }

  static std::string blocked(const std::string& host) {
    return format(R"(Get "http://{}/token?a=b": proxyconnect tcp: connection refused)", host);
  }

  static constexpr char kPlainHttp[] = "pinging container registry: HTTP response to HTTPS client";
  RegistrySettings settings_{{"192.0.2.0/24", "fd00::/64", "listed.test:5000"}, {}};
  std::vector<std::string> runs_;
};

TEST_F(InsecureSubnets, CurlGetsOnlyTheAddressesInside) {
  EXPECT_EQ(cover("both.test:5000").curl_entry(false), "both.test:5000:192.0.2.1,[fd00::1]");
  EXPECT_TRUE(cover("both.test:5000").has_outside);
  EXPECT_EQ(cover("Inside.test").curl_entry(true), "inside.test:443:192.0.2.2");
  EXPECT_EQ(cover("inside.test").curl_entry(false), "inside.test:80:192.0.2.2");
  for (const char* host : {"192.0.2.7:5000", "[fd00::7]:5000", "[fd00::7]", "listed.test:5000"}) {
    EXPECT_EQ(cover(host).inside.size(), 1U) << host;
  }
  for (const char* host : {"198.51.100.7", "listed.test:5001", "inside.test:80@other.test",
                           "inside.test@other.test", "inside.test,*", "inside.test:", ""}) {
    EXPECT_THAT(cover(host).inside, ::testing::IsEmpty()) << host;
  }
}

TEST_F(InsecureSubnets, AConnectionToAProxyIsNotCovered) {
  setenv("NO_PROXY", "both.test", 1);
  for (const char* name : {"HTTP_PROXY", "HTTPS_PROXY"}) setenv(name, "http://proxy.test", 1);
  EXPECT_THAT(cover("inside.test").inside, ::testing::IsEmpty());
  EXPECT_EQ(cover("both.test").inside.size(), 2U);
}

TEST_F(InsecureSubnets, SkopeoIsConfinedWheneverItDoesNotVerify) {
  using ::testing::AllOf, ::testing::HasSubstr, ::testing::Not, ::testing::StartsWith;
  EXPECT_FALSE(run("other.test", {kPlainHttp}).ok());
  EXPECT_THAT(runs_, ::testing::ElementsAre("verified "));
  EXPECT_FALSE(run("both.test", {"manifest unknown"}).ok());
  EXPECT_THAT(runs_, ::testing::ElementsAre(StartsWith("verified ")));
  EXPECT_TRUE(run("both.test:5000", {kPlainHttp, blocked("inside.test")}).ok());
  ASSERT_EQ(runs_.size(), 3U);
  EXPECT_THAT(runs_[2], AllOf(StartsWith("insecure "), HasSubstr("192.0.2.1 both.test\n"),
                              HasSubstr("192.0.2.2 inside.test\n"), Not(HasSubstr("198.51.100.1")),
                              HasSubstr(" NO_PROXY=localhost,both.test:5000,inside.test ")));
}

TEST_F(InsecureSubnets, AHostOutsideIsRefusedByName) {
  const Error error = run("inside.test", {kPlainHttp, blocked("me:sesame@other.test")}).error();
  EXPECT_EQ(error.code, ErrorClass::kPermissionDenied);
  EXPECT_THAT(error.message, ::testing::HasSubstr("refers to \"other.test\", which is outside"));
}

TEST_F(InsecureSubnets, ARegistryCannotNameHostsWithoutEnd) {
  std::vector<std::string> complaints;
  complaints.reserve(100);
  for (int i = 0; i < 100; ++i) complaints.push_back(blocked(format("inside{}.test", i)));
  EXPECT_FALSE(run("inside.test", complaints).ok());
  EXPECT_EQ(runs_.size(), 5U);
}

TEST_F(InsecureSubnets, AMirrorInsideComesBeforeDockerHub) {
  settings_.registry_mirrors = {"https://inside.test"};
  EXPECT_TRUE(run(kDockerHub, {blocked("registry-1.docker.io")}).ok());
  EXPECT_THAT(runs_, ::testing::ElementsAre(::testing::StartsWith("insecure "), "verified "));
}

}  // namespace
}  // namespace shoal::worker
