// The main function of all GoogleTest programs. --source=PATH runs only the tests that the file
// PATH defines, so that ctest can give each file of a large program a process of its own.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/crypto.h>
#include <sys/resource.h>

#include <cstdio>
#include <string>
#include <string_view>

namespace {

// Narrows the filter to the tests of one file. Returns whether the file has any.
bool keep_only(std::string_view source) {
  std::string own;
  std::string others;
  const testing::UnitTest& all = *testing::UnitTest::GetInstance();
  for (int i = 0; i < all.total_test_suite_count(); ++i) {
    const testing::TestSuite& suite = *all.GetTestSuite(i);
    for (int j = 0; j < suite.total_test_count(); ++j) {
      const testing::TestInfo& test = *suite.GetTestInfo(j);
      std::string& names = std::string_view(test.file()).ends_with(source) ? own : others;
      names.append(suite.name()).append(".").append(test.name()).append(":");
    }
  }
  // Two filters cannot be intersected, so a given filter excludes the other files' tests instead.
  const std::string given = GTEST_FLAG_GET(filter);
  const char* const separator = given.find('-') == std::string::npos ? "-" : ":";
  GTEST_FLAG_SET(filter, given == "*" ? own : given + separator + others);
  return !own.empty();
}

}  // namespace

int main(int argc, char** argv) {
  // shoald does the same. sudo sets a soft limit of 1,024, whatever the caller's limit is.
  if (rlimit files{}; getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
  }
  // gRPC's threads can outlive main(). If OpenSSL has cleaned up by then, their thread-local state
  // is never freed, and LeakSanitizer reports it.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  testing::InitGoogleMock(&argc, argv);
  constexpr std::string_view kSource = "--source=";
  for (int i = 1; i < argc; ++i) {
    const std::string_view argument = argv[i];
    if (argument.starts_with(kSource) && !keep_only(argument.substr(kSource.size()))) {
      (void)std::fprintf(stderr, "%s: this program has no test from that file\n", argv[i]);
      return 2;
    }
  }
  return RUN_ALL_TESTS();
}
