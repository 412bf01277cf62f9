// Counts the instructions that a function executes, with valgrind's callgrind. Unlike time, this
// measure of work is the same on a busy machine. It needs no hook in the code, so it also finds a
// scan that nobody expected.
//
//     TEST(Catalogue, AChangeCostsTheSameWithTenTimesTheServices) {
//       SHOAL_RUN_COUNTED();
//       EXPECT_LE(cost_with(1000), 2 * cost_with(100));  // cost_with() calls count_instructions()
//     }
//
// With SHOAL_KEEP_COUNTS=1, the profile of each count stays on disk for callgrind_annotate.
#pragma once

#include <gtest/gtest.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iostream>
#include <string>
#include <vector>

namespace shoal {

inline std::string counts_prefix() { return ::testing::TempDir() + "shoal-counts."; }

// Runs the current test in a new process under callgrind, and returns whether it passed.
inline bool passes_under_callgrind() {
  const ::testing::TestInfo& test = *::testing::UnitTest::GetInstance()->current_test_info();
  std::vector<std::string> words = {
      "valgrind",
      "--quiet",
      "--tool=callgrind",
      "--instr-atstart=no",
      "--callgrind-out-file=" + counts_prefix() + "%p",
      std::filesystem::read_symlink("/proc/self/exe"),
      std::string("--gtest_filter=") + test.test_suite_name() + "." + test.name()};
  std::vector<char*> argv;
  argv.reserve(words.size() + 1);
  for (std::string& word : words) argv.push_back(word.data());
  argv.push_back(nullptr);
  pid_t child = 0;
  int status = -1;
  std::cout.flush();
  if (posix_spawnp(&child, argv[0], nullptr, nullptr, argv.data(), environ) != 0) {
    ADD_FAILURE() << "cannot start valgrind: run sudo deploy/install-packages";
    return false;
  }
  waitpid(child, &status, 0);
  std::filesystem::remove(counts_prefix() + std::to_string(child));
  return status == 0;
}

// The test must begin with SHOAL_RUN_COUNTED(). The count includes all threads of the process.
inline uint64_t count_instructions(const std::function<void()>& work) {
  static int dumps = 0;
  CALLGRIND_START_INSTRUMENTATION;
  CALLGRIND_ZERO_STATS;
  work();
  CALLGRIND_DUMP_STATS;
  CALLGRIND_STOP_INSTRUMENTATION;
  const std::string path =
      counts_prefix() + std::to_string(getpid()) + "." + std::to_string(++dumps);
  uint64_t count = 0;
  std::ifstream profile(path);
  for (std::string word; profile >> word;) {
    if (word == "totals:") profile >> count;
  }
  EXPECT_GT(count, 0U) << "callgrind wrote no count to " << path;
  std::cout << "counted " << count << " instructions in " << path << '\n';
  if (std::getenv("SHOAL_KEEP_COUNTS") == nullptr) std::filesystem::remove(path);
  return count;
}

}  // namespace shoal

#if defined(__SANITIZE_ADDRESS__) || defined(SHOAL_THREAD_SANITIZER)
#define SHOAL_RUN_COUNTED() GTEST_SKIP() << "valgrind cannot run a program that has a sanitizer"
#else
#define SHOAL_RUN_COUNTED()                         \
  if (RUNNING_ON_VALGRIND == 0) {                   \
    EXPECT_TRUE(::shoal::passes_under_callgrind()); \
    return;                                         \
  }
#endif
