#include "base/runtime/namespaces.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <cerrno>
#include <string>

#include "base/runtime/unique_fd.h"

namespace shoal {
namespace {

ino_t namespace_inode(const std::string& path) {
  struct stat info{};
  return stat(path.c_str(), &info) == 0 ? info.st_ino : 0;
}

void expect_only_the_work_enters(NamespaceType type, const std::string& path) {
  const ino_t home = namespace_inode(path);
  const UniqueFd other = on_disposable_thread(
      [&] {
        return enter_new_namespace(type) ? UniqueFd(open(path.c_str(), O_RDONLY | O_CLOEXEC))
                                         : UniqueFd();
      },
      [] { return UniqueFd(); });
  if (!other.valid()) GTEST_SKIP() << "creating a namespace needs CAP_SYS_ADMIN";
  const ino_t visited = call_in_namespace(
      other.get(), type, [&] { return namespace_inode(path); }, [] { return ino_t{0}; });
  EXPECT_EQ(visited, namespace_inode("/proc/self/fd/" + std::to_string(other.get())));
  EXPECT_NE(visited, home);
  EXPECT_EQ(namespace_inode(path), home);
}

TEST(Namespaces, OnlyTheWorkEntersANetworkNamespace) {
  expect_only_the_work_enters(NamespaceType::kNetwork, "/proc/thread-self/ns/net");
}

TEST(Namespaces, OnlyTheWorkEntersAMountNamespace) {
  expect_only_the_work_enters(NamespaceType::kMount, "/proc/thread-self/ns/mnt");
}

TEST(Namespaces, AFailureSkipsTheWorkAndKeepsErrno) {
  const int result =
      call_in_namespace(-1, NamespaceType::kNetwork, [] { return 0; }, [] { return errno; });
  EXPECT_NE(result, 0);
}

}  // namespace
}  // namespace shoal
