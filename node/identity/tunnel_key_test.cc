#include "node/identity/tunnel_key.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "base/runtime/files.h"

namespace shoal::node {
namespace {

class TunnelKeyFile : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(make_directories(directory_).ok()); }
  void TearDown() override { std::filesystem::remove_all(directory_); }

  crypto::SecretKey make() {
    const auto key = load_or_make_tunnel_key(directory_, rng_);
    EXPECT_TRUE(key.ok()) << key.error().message;
    return key ? *key : crypto::SecretKey();
  }

  const std::string directory_ = ::testing::TempDir() + "/tunnel-key-" + std::to_string(getpid());
  SeededRng rng_{7};
};

TEST_F(TunnelKeyFile, IsMadeOnceAndKept) {
  EXPECT_EQ(load_tunnel_key(directory_).error().code, ErrorClass::kNotFound);
  const crypto::SecretKey key = make();
  EXPECT_NE(key, crypto::SecretKey());
  EXPECT_EQ(make(), key);
  struct stat status {};
  ASSERT_EQ(stat(tunnel_key_file(directory_).c_str(), &status), 0);
  EXPECT_EQ(status.st_mode & 0777U, 0600U);
}

TEST_F(TunnelKeyFile, AnotherTakesThePlaceOfADamagedOne) {
  const crypto::SecretKey key = make();
  const std::string path = tunnel_key_file(directory_);
  const std::string good = *read_file(path);
  std::string flipped = good;
  flipped[flipped.size() / 2] ^= 1;
  for (const std::string& bad :
       {std::string(), good.substr(0, good.size() - 1), flipped, std::string(5000, 'x')}) {
    ASSERT_TRUE(write_file_atomic(path, bad).ok());
    const crypto::SecretKey next = make();
    EXPECT_NE(next, key);
    EXPECT_EQ(*load_tunnel_key(directory_), next);
  }
}

TEST_F(TunnelKeyFile, WhatCannotBeReadIsNotReplaced) {
  ASSERT_TRUE(make_directories(tunnel_key_file(directory_)).ok());
  EXPECT_FALSE(load_or_make_tunnel_key(directory_, rng_).ok());
}

}  // namespace
}  // namespace shoal::node
