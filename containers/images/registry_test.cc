// Tests the rules around registries. tests/cluster/runtime/pull_images_test.py uses real ones.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/runtime/program.h"
#include "base/types/error_reason.h"
#include "containers/images/image_policy.h"
#include "containers/images/registry_errors.h"
#include "containers/images/registry_http.h"
#include "containers/images/registry_retry.h"
#include "containers/images/registry_rules.h"
#include "containers/images/registry_settings.h"
#include "containers/oci/image_platform.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

TEST(RegistryErrors, AreClassifiedByWhatSkopeoSays) {
  struct Case {
    const char* complaint;
    ErrorClass code;
    bool transient;
  };
  for (const Case& each : std::vector<Case>{
           {"reading manifest 2 in r/unauthorized: manifest unknown: manifest unknown",
            ErrorClass::kNotFound, false},
           {"reading manifest 1 in r/denied: manifest unknown", ErrorClass::kNotFound, false},
           {"reading manifest 1 in r/a: unauthorized: authentication required",
            ErrorClass::kUnauthenticated, false},
           {"unable to retrieve auth token: invalid username/password",
            ErrorClass::kUnauthenticated, false},
           {"errors:\\ndenied: requested access to the resource is denied",
            ErrorClass::kUnauthenticated, false},
           {"pinging container registry r: dial tcp: connect: connection refused",
            ErrorClass::kUnavailable, false},
           {"(Mirrors also failed: [m/a: manifest unknown]): r/a: pinging container registry r",
            ErrorClass::kUnavailable, false},
           {"x509: certificate signed by unknown authority", ErrorClass::kUnavailable, false},
           {"writing blob: happened during read: unexpected EOF", ErrorClass::kUnavailable, true},
           {"received unexpected HTTP status: 503 Service Unavailable", ErrorClass::kUnavailable,
            true},
           {"Source image rejected: A signature was required", ErrorClass::kPermissionDenied,
            false},
           {"Digest did not match, expected sha256:1", ErrorClass::kDataLoss, false},
           {"no space left on device", ErrorClass::kInternal, false}}) {
    const Error error = registry_error(each.complaint, "r", {});
    EXPECT_EQ(error.code, each.code) << each.complaint;
    EXPECT_EQ(is_transient_registry_error(error), each.transient) << each.complaint;
  }
}

TEST(RegistryErrors, HaveTheReasonsThatDockersRepliesNeed) {
  const Error denied = registry_error("r/a: denied: access to the resource is denied", "r", {});
  EXPECT_EQ(denied.reason, ErrorReason::kRegistryDeniedAccess);
  EXPECT_EQ(denied.subject, "r");
  EXPECT_EQ(registry_error("authentication required", "r", {}).reason,
            ErrorReason::kRegistryNeedsLogin);
  EXPECT_EQ(registry_error("manifest unknown", "r", {}).reason, ErrorReason::kNotInRegistry);
}

TEST(RegistryErrors, KeepTheReasonOfADenial) {
  const Error denied = registry_error("r/a: denied: the storage quota is used up", "r", {});
  EXPECT_EQ(denied.reason, ErrorReason::kRegistryDeniedAccess);
  EXPECT_NE(denied.message.find("denied: the storage quota is used up"), std::string::npos)
      << denied.message;
}

TEST(RegistryErrors, ShowNoCredentialsAndNoControlCharacters) {
  containers::RegistryAuth auth;
  auth.set_username("alice");
  auth.set_password("sesame");
  EXPECT_EQ(registry_error("Get \"http://r/token?account=alice\": \x1b EOF", "r", auth).message,
            "registry r is unreachable (Get \"http://r/token\": ? EOF)");
  for (const char* echo : {"you sent sesame", "Basic YWxpY2U6c2VzYW1l"}) {
    EXPECT_EQ(registry_error(echo, "r", auth).message, "the request to registry r failed");
  }
}

TEST(RegistrySettings, OnlyANameMakesAWholeRegistryInsecure) {
  const RegistrySettings by_name{{"hub.example:5000"}, {}};
  EXPECT_TRUE(is_insecure_registry(by_name, "hub.example:5000"));
  EXPECT_FALSE(is_insecure_registry(by_name, "hub.example"));
  EXPECT_TRUE(is_insecure_registry({}, "localhost:5000"));
  EXPECT_FALSE(is_insecure_registry({{"192.0.2.0/24"}, {}}, "192.0.2.0"));
  EXPECT_EQ(registry_host("https://index.docker.io/v1/"), "docker.io");
}

TEST(RegistrySettings, OnlyAPlainHttpMirrorIsInsecure) {
  EXPECT_EQ(mirrors_conf({{}, {"https://one.example/hub/", "http://two.example"}}),
            "[[registry]]\nlocation = \"docker.io\"\n"
            "[[registry.mirror]]\nlocation = \"one.example/hub\"\n"
            "[[registry.mirror]]\nlocation = \"two.example\"\ninsecure = true\n");
}

TEST(ImageReference, IsSplitIntoItsParts) {
  const std::string digest = digest_of("");
  const ImageReference both = *parse_image_reference("[::1]:5000/team/app:1@" + digest);
  EXPECT_EQ(both.registry, "[::1]:5000");
  EXPECT_EQ(both.repository, "[::1]:5000/team/app");
  EXPECT_EQ(both.tag, "1");
  EXPECT_EQ(both.digest, digest);
  EXPECT_EQ(parse_image_reference("app")->tag, "latest");
  EXPECT_EQ(parse_image_reference("app@" + digest)->tag, "");
}

TEST(ImagePlatform, TheBaselineVariantOfTheHostIsChosen) {
  const std::vector<IndexEntry> entries = {{{"", "arm", 0}, {"linux", "arm64", "v8"}, {}},
                                           {{"", "windows", 0}, {"windows", "amd64", ""}, {}},
                                           {{"", "v3", 0}, {"linux", "amd64", "v3"}, {}},
                                           {{"", "baseline", 0}, {"linux", "amd64", ""}, {}}};
  const auto chosen = [&](const char* architecture) {
    return choose_entry(entries, {"linux", architecture, ""})
        .value_or(IndexEntry())
        .manifest.digest;
  };
  EXPECT_EQ(chosen("amd64"), "baseline");
  EXPECT_EQ(chosen("arm64"), "arm");
  EXPECT_EQ(chosen("s390x"), "");
  EXPECT_EQ(platform_warning(platform_text(host_platform())), "");
  EXPECT_THAT(platform_warning("linux/s390x"), testing::HasSubstr("(linux/s390x)"));
}

TEST(ImagePlatform, AnEntryIsChosenAsInContainerd) {
  // Each row has the wanted platform, the choice, and the index.
  const std::vector<std::vector<std::string>> rows = {
      {"arm64", "arm/v7", "amd64", "arm/v6", "arm/v7"},
      {"arm64", "arm64/v8", "arm/v8", "arm64/v9", "arm64/v8"},
      {"arm64/v9", "arm64/v8.5", "arm64", "arm64/v8.6", "arm64/v8.5"},
      {"amd64", "386", "amd64/v2", "386", "arm64"},
      {"amd64/v3", "amd64/v2", "386", "amd64", "amd64/v2", "amd64/v4"},
      {"arm", "arm/v7", "arm/v5", "arm/v8", "arm/v7"},
      {"arm/v6", "arm/v5", "arm", "arm/v7", "arm/v5"},
      {"armhf", "arm/7", "armel", "arm/7"},
      {"ppc64le/power9", "ppc64le/power9", "ppc64le/power10", "ppc64le/power9"},
      {"arm/v5", "", "arm/v6", "arm64"},
      {"386", "", "amd64"}};
  for (const std::vector<std::string>& row : rows) {
    std::vector<IndexEntry> entries;
    for (size_t i = 2; i < row.size(); ++i) {
      entries.push_back({{"", row[i], 0}, *parse_platform("linux/" + row[i]), {}});
    }
    const auto chosen = choose_entry(entries, *parse_platform("linux/" + row[0]));
    EXPECT_EQ(chosen.value_or(IndexEntry()).manifest.digest, row[1]) << row[0];
  }
  EXPECT_TRUE(suits_platform({"linux", "arm", ""}, {"linux", "arm", "v6"}));
  EXPECT_FALSE(suits_platform({"linux", "arm", "v7"}, {"linux", "arm", "v6"}));
}

TEST(ImagePolicy, ATransportsRuleWinsOverTheDefault) {
  const char* policy = R"({"default": [{"type": "reject"}], "transports": {
      "docker-archive": {"": [{"type": "insecureAcceptAnything"}]}}})";
  EXPECT_TRUE(check_unsigned_allowed(policy, "docker-archive"));
  EXPECT_FALSE(check_unsigned_allowed(policy, "oci-archive"));
  EXPECT_FALSE(check_unsigned_allowed("{", "docker-archive"));
}

TEST(RegistryRules, OnlyItsOwnTableMakesARegistryInsecure) {
  const std::string table = "[[registry]]\nlocation = 'a:1'\n";
  EXPECT_TRUE(declares_insecure(table + "insecure = true", "a:1"));
  EXPECT_FALSE(declares_insecure(table + "insecure = true", "a"));
  EXPECT_FALSE(declares_insecure(table + "# insecure = true", "a:1"));
  EXPECT_FALSE(declares_insecure(table + "[[registry.mirror]]\ninsecure = true", "a:1"));
  EXPECT_FALSE(declares_insecure(table + "insecure = true\n" + table, "a:1"));
}

TEST(RegistryRules, TheMostSpecificScopeOfThePolicyDecides) {
  const char* policy = R"({"default": [{"type": "reject"}], "transports": {"docker": {
      "*.example.com": [{"type": "insecureAcceptAnything"}],
      "a.example.com/team": [{"type": "insecureAcceptAnything"}, {"type": "signedBy"}],
      "a.example.com/team/app:1": [{"type": "insecureAcceptAnything"}],
      "docker.io/library": [{"type": "insecureAcceptAnything"}],
      "docker.io/library/empty": []}}})";
  for (const auto& [name, accepted] :
       {std::pair("busybox", true), std::pair("user/app", false), std::pair("empty", false),
        std::pair("b.example.com:5000/app", true), std::pair("example.com/app", false),
        std::pair("a.example.com/team/app:1", true), std::pair("a.example.com/team/app:2", false),
        std::pair("a.example.com/teams", true)}) {
    EXPECT_EQ(accepts_unsigned(policy, *parse_image_reference(name)), accepted) << name;
  }
  EXPECT_FALSE(accepts_unsigned("{", *parse_image_reference("busybox")));
}

TEST(RegistryRules, OnlyARuleForTheRegistryLeavesItToSkopeo) {
  EXPECT_FALSE(may_configure_registry(
      "# location = 'docker.io'\nunqualified-search-registries = ['docker.io']\n"
      "[[registry]]\nlocation = 'quay.io'\n[aliases]\n  alpine = 'docker.io/library/alpine'\n",
      "docker.io"));
  for (const char* conf : {"[aliases]\n[[registry]]\nlocation = 'r.example'\nblocked = true",
                           "[[registry]]\nprefix = '*.example'", "credential-helpers = ['pass']"}) {
    EXPECT_TRUE(may_configure_registry(conf, "r.example:5000")) << conf;
  }
}

TEST(RegistryRules, OnlyABlockAMirrorOrAPrefixReroutesARegistry) {
  const std::string own = "[[registry]]\nlocation = 'r.example'\n";
  for (const char* rest : {"insecure = true\n# blocked = true",
                           "[[registry]]\nlocation = 'quay.io'\nblocked = true"}) {
    EXPECT_FALSE(may_reroute_registry(own + rest, "r.example")) << rest;
  }
  for (const char* rest : {"blocked = true", "prefix = 'other.example'",
                           "[[registry.mirror]]\nlocation = 'cache.test'\n[aliases]"}) {
    EXPECT_TRUE(may_reroute_registry(own + rest, "r.example")) << rest;
  }
}

TEST(RegistryRules, NoProxyIsReadAsInGo) {
  const char* list = "Example.com, .sub.test ,192.0.2.0/24,port.test:5000,fd00::1";
  for (const char* direct :
       {"localhost:5000", "127.0.0.2", "[::1]:5000", "example.com:5000", "a.example.com",
        "a.sub.test", "192.0.2.7:5000", "port.test:5000", "[fd00::1]"}) {
    EXPECT_TRUE(bypasses_proxy(list, direct, true)) << direct;
  }
  for (const char* proxied : {"badexample.com", "sub.test", "198.51.100.1", "port.test"}) {
    EXPECT_FALSE(bypasses_proxy(list, proxied, true)) << proxied;
  }
  EXPECT_TRUE(bypasses_proxy("*", "a.test", false));
}

TEST(RegistryHttp, AnAnswerHasItsStatusHeadersAndBody) {
  auto answer = parse_registry_answer(
      "HTTP/2 401 \r\nWWW-Authenticate: Basic\r\nEmpty:\r\nwww-authenticate: Bearer a:b \r\n\r\n"
      "one\r\n\r\ntwo");
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->status, 401);
  EXPECT_EQ(answer->headers["www-authenticate"], "Basic, Bearer a:b");
  EXPECT_EQ(answer->body, "one\r\n\r\ntwo");
  EXPECT_FALSE(parse_registry_answer("HTTP/1.1 200 OK\r\nCut: sh"));
}

TEST(RegistryErrors, SkopeosLogRevealsTheRegistrysRateLimitButNotAMirrors) {
  const std::string line =
      "Too many requests to https://registry-1.docker.io/v2/a/manifests/1: sleeping for 2 seconds";
  EXPECT_TRUE(is_rate_limit(registry_error(line, "docker.io", {})));
  EXPECT_FALSE(logs_rate_limit("too many requests to https://mirror.test/v2/", "docker.io"));
}

TEST(DocumentCache, DropsTheOldestDocumentsBeyondItsSize) {
  DocumentCache cache;
  cache.add("old");
  cache.add("newer");
  cache.add(std::string(DocumentCache::kMaxBytes - 5, 'x'));
  EXPECT_EQ(cache.find(digest_of("old")), std::nullopt);
  EXPECT_EQ(cache.find(digest_of("newer")), "newer");
}

TEST(ProgramOptions, AFatalLineEndsTheProgram) {
  ProgramOptions options;
  options.is_fatal = [](std::string_view line) { return line == "two"; };
  const auto ended = run_program({"sh", "-c", "printf 'one\\ntwo\\nthree\\n' >&2; exec sleep 600"},
                                 std::chrono::seconds(60), {}, options);
  EXPECT_EQ(ended.error().message, "sh: two");
}

TEST(ProgramOptions, InputsAreReadableAndTheCallerCanEndTheProgram) {
  ProgramOptions options;
  const std::string first = options.add_input("one ");
  const std::string second = options.add_input("two ");
  constexpr std::chrono::seconds kLong{600};
  EXPECT_EQ(*run_program({"cat", first, second, first}, kLong, {}, options), "one two one ");
  options.keep_going = [] { return false; };
  EXPECT_EQ(run_program({"sleep", "60"}, kLong, {}, options).error().code,
            ErrorClass::kDeadlineExceeded);
}

TEST(RegistryChallenges, BearerIsFoundInAnyPosition) {
  for (const char* header : {
           R"(Bearer realm="https://r/t?a=b,c",service="r")",
           R"(Basic realm="Registry", Bearer realm="https://r/t?a=b,c",service="r")",
           R"(bearer Service=r, REALM = "https://r/t?a=b,c", Basic realm="x", service="y")",
           R"(Basic realm="a \", Bearer realm=x", Bearer realm="https://r/t?a=b,c", service=r)",
           R"(Negotiate, Other YQ==, Bearer service=r,other_realm="x",realm="https://r/t?a=b,c")",
       }) {
    const TokenService found = find_token_service(header).value_or(TokenService());
    EXPECT_EQ(found.realm, "https://r/t?a=b,c") << header;
    EXPECT_EQ(found.service, "r") << header;
  }
  for (const char* header : {"", R"(Basic realm="bearer only")", "=", "a=", R"(a="\)", "\"\""}) {
    EXPECT_FALSE(find_token_service(header).has_value()) << header;
  }
}

// Returns how long a push waits in all, if skopeo keeps failing with this complaint.
std::chrono::milliseconds total_push_delay(const char* complaint) {
  const Error error = registry_error(complaint, "r", {});
  RegistryRetry retry;
  const RegistryRetry::Time start;
  if (is_broken_upload(error)) retry.note_progress(start);
  std::chrono::milliseconds total{0};
  while (const auto delay = retry.delay_after(error, start + total)) total += *delay;
  return total;
}

TEST(RegistryRetries, OnlyARegistryThatHasAnsweredIsAwaitedForLong) {
  EXPECT_EQ(total_push_delay("writing blob: HTTP status: 503 Service Unavailable").count(), 52'500);
  EXPECT_EQ(total_push_delay("writing blob: dial tcp: connection refused").count(), 52'500);
  EXPECT_EQ(total_push_delay("pinging container registry r: unexpected EOF").count(), 7500);
  for (const char* complaint :
       {"pinging container registry r: dial tcp: connection refused",
        "trying to reuse blob sha256:1 at destination: pinging container registry r: dial tcp",
        "writing blob: toomanyrequests: later", "writing blob: authentication required"}) {
    EXPECT_EQ(total_push_delay(complaint).count(), 0) << complaint;
  }
}

TEST(RegistryRules, CredentialHelpersAreListedInOrder) {
  using Names = std::vector<std::string>;
  EXPECT_EQ(helpers_in_registries_conf("credential-helpers = ['b', \"a\"]\nother = ['c']"),
            (Names{"b", "a"}));
  EXPECT_EQ(helpers_in_registries_conf(" credential-helpers = [\r\n 'a', # 'x']\r\n 'b',\r\n]\r\n"),
            (Names{"a", "b"}));
  EXPECT_EQ(helpers_in_registries_conf("# credential-helpers = ['a']\nother = ['c']"), Names{});
}

TEST(RegistryRules, TheMostSpecificStoredLoginApplies) {
  const std::string file = R"({"credHelpers": {"helped.example": "pass"}, "auths": {
      "r.example": {"auth": "YTox"}, "r.example/team": {"auth": "Yjoy"},
      "https://old.example": {"auth": "Yzoz"}, "helped.example": {"auth": "YTox"}}})";
  EXPECT_EQ(login_in_auth_file(file, "r.example/teams/app"), "a:1");
  EXPECT_EQ(login_in_auth_file(file, "r.example/team/app"), "b:2");
  EXPECT_EQ(login_in_auth_file(file, "old.example/app"), "c:3");
  EXPECT_EQ(login_in_auth_file(file, "helped.example/app"), "");
  EXPECT_EQ(login_in_auth_file(file, "sub.r.example/app"), "");
  EXPECT_EQ(login_in_auth_file("[", "r.example/app"), "");
}

}  // namespace
}  // namespace shoal::worker
