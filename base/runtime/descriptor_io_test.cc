// Tests read_all() and write_all() of files.h.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>

#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"

namespace shoal {
namespace {

Result<std::string> write_and_read(const std::string& content, size_t max_size) {
  const UniqueFd file(memfd_create("test", MFD_CLOEXEC));
  SHOAL_TRY(write_all(file.get(), content, "the file"));
  lseek(file.get(), 0, SEEK_SET);
  return read_all(file.get(), "the file", max_size);
}

TEST(DescriptorIo, ReadsUpToTheLimit) {
  const std::string content = std::string(100'000, '\0') + "end";
  EXPECT_EQ(*write_and_read("", 0), "");
  EXPECT_EQ(*write_and_read(content, content.size()), content);
  EXPECT_EQ(write_and_read(content, content.size() - 1).error(),
            invalid_argument("the file is larger than 100002 bytes"));
}

TEST(DescriptorIo, AClosedDescriptorLeavesItsErrno) {
  const UniqueFd closed;
  errno = 0;
  const Result<std::string> content = read_all(closed.get(), "the pipe");
  EXPECT_EQ(errno, EBADF);
  EXPECT_EQ(content.error().message, "cannot read the pipe: Bad file descriptor");
  errno = 0;
  const Status written = write_all(closed.get(), "x", "the pipe");
  EXPECT_EQ(errno, EBADF);
  EXPECT_EQ(written.error().message, "cannot write the pipe: Bad file descriptor");
}

TEST(DescriptorIo, AWriteThatFailsMidwayIsAnError) {
  const UniqueFd file(memfd_create("test", MFD_CLOEXEC | MFD_ALLOW_SEALING));
  constexpr size_t kSize = 1U << 16;
  ASSERT_EQ(ftruncate(file.get(), kSize), 0);
  ASSERT_EQ(fcntl(file.get(), F_ADD_SEALS, F_SEAL_GROW), 0);
  const std::string content(2 * kSize, 'x');
  const Status written = write_all(file.get(), content, "the file");
  EXPECT_EQ(errno, EPERM);
  EXPECT_EQ(written.error().code, ErrorClass::kPermissionDenied);
}

}  // namespace
}  // namespace shoal
