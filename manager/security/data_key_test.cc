#include "manager/security/data_key.h"

#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "base/codec/crc32c.h"
#include "base/runtime/files.h"

namespace shoal::manager {
namespace {

class DataKeyTest : public ::testing::Test {
 protected:
  DataKeyTest() {
    char pattern[] = "/tmp/shoal-data-key-XXXXXX";
    directory_ = mkdtemp(pattern);
    path_ = directory_ + "/data_key";
  }
  ~DataKeyTest() override { std::filesystem::remove_all(directory_); }

  std::string directory_;
  std::string path_;
};

TEST_F(DataKeyTest, IsMadeOnceAndItsOwnersAlone) {
  EXPECT_EQ(*DataKey::lock_of(path_), DataKey::Lock::kAbsent);
  EXPECT_EQ(DataKey::load(path_, "").error().code, ErrorClass::kNotFound);
  DataKey made = DataKey::make(path_);
  EXPECT_EQ(*DataKey::lock_of(path_), DataKey::Lock::kAbsent);
  ASSERT_TRUE(made.follow("", 0));
  struct stat info {};
  ASSERT_EQ(stat(path_.c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0600U);
  EXPECT_EQ(*DataKey::lock_of(path_), DataKey::Lock::kOpen);
  const auto loaded = DataKey::load(path_, "");
  ASSERT_TRUE(loaded);
  EXPECT_EQ(loaded->for_store("raft").current, made.for_store("raft").current);
  EXPECT_NE(loaded->for_store("raft").current, loaded->for_store("tables").current);
  EXPECT_NE(DataKey::make(path_).for_store("raft").current, made.for_store("raft").current);
}

TEST_F(DataKeyTest, FollowsTheUnlockKey) {
  DataKey key = DataKey::make(path_);
  const auto raft = key.for_store("raft").current;
  const std::string first(32, 'a');
  const std::string second(32, 'b');
  ASSERT_TRUE(key.follow(first, 5));
  EXPECT_EQ(*DataKey::lock_of(path_), DataKey::Lock::kLocked);
  EXPECT_EQ(DataKey::load(path_, "").error().code, ErrorClass::kConflict);
  EXPECT_EQ(DataKey::load(path_, second).error().code, ErrorClass::kInvalidArgument);
  auto loaded = DataKey::load(path_, first);
  ASSERT_TRUE(loaded);
  EXPECT_EQ(loaded->for_store("raft").current, raft);
  ASSERT_TRUE(loaded->follow(second, 9));
  EXPECT_FALSE(DataKey::load(path_, first));
  EXPECT_EQ(DataKey::load(path_, second)->for_store("raft").current, raft);
  ASSERT_TRUE(loaded->follow("", 12));
  EXPECT_EQ(DataKey::load(path_, "")->for_store("raft").current, raft);
}

TEST_F(DataKeyTest, AnOlderClusterObjectUnlocksNothing) {
  Result<DataKey> key = DataKey::make(path_);
  const std::string first(32, 'a');
  const std::string second(32, 'b');
  ASSERT_TRUE(key->follow(first, 5));
  ASSERT_TRUE(key->follow(second, 9));
  for (int life = 0; life < 2; ++life) {
    ASSERT_TRUE(key->follow("", 3));
    ASSERT_TRUE(key->follow(first, 5));
    ASSERT_TRUE(key->follow(first, 9));
    EXPECT_EQ(key->unlock_key(), second);
    key = DataKey::load(path_, second);
    ASSERT_TRUE(key) << key.error().message;
  }
  ASSERT_TRUE(key->follow(first, 10));
  EXPECT_TRUE(DataKey::load(path_, first));
}

TEST_F(DataKeyTest, AKeyThatWasInTheClearIsReplacedWhenItIsSealed) {
  const std::string unlock_key(32, 'a');
  DataKey key = DataKey::make(path_);
  ASSERT_TRUE(key.follow("", 1));
  const crypto::StoreKeys clear = key.for_store("raft");
  std::ifstream replaced_file(path_, std::ios::binary);
  ASSERT_TRUE(key.follow(unlock_key, 2));
  std::string left;
  std::getline(replaced_file, left);
  EXPECT_EQ(left, std::string(50, '\0'));

  key = DataKey::load(path_, unlock_key).value();
  ASSERT_TRUE(key.is_replacing());
  const crypto::StoreKeys both = key.for_store("raft");
  EXPECT_NE(both.current, clear.current);
  EXPECT_TRUE(both.former == clear.current);
  ASSERT_TRUE(key.follow("", 3));
  EXPECT_EQ(*DataKey::lock_of(path_), DataKey::Lock::kLocked) << "the new key stays secret";

  ASSERT_TRUE(key.finish_replacement());
  key = DataKey::load(path_, unlock_key).value();
  ASSERT_TRUE(key.follow(unlock_key, 4));
  EXPECT_FALSE(key.is_replacing());
  EXPECT_EQ(key.for_store("raft").current, both.current);
  ASSERT_TRUE(key.follow("", 5));
  ASSERT_TRUE(key.follow(unlock_key, 6));
  EXPECT_TRUE(key.is_replacing());
}

TEST_F(DataKeyTest, AKeyThatAnEarlierReleaseSealedIsReplaced) {
  const std::string unlock_key(32, 'a');
  ASSERT_TRUE(DataKey::make(path_).follow(unlock_key, 7));
  std::string file = *read_file(path_);
  file[4] = 1;  // the version
  ByteWriter old;
  old.raw(as_bytes(file).first(file.size() - sizeof(uint32_t)));
  old.u32(crc32c(old.view()));
  ASSERT_TRUE(write_file_atomic(path_, as_text(old.view())));

  DataKey key = DataKey::load(path_, unlock_key).value();
  EXPECT_FALSE(key.is_replacing());
  ASSERT_TRUE(key.follow(unlock_key, 0));
  EXPECT_TRUE(DataKey::load(path_, unlock_key)->is_replacing());
}

TEST_F(DataKeyTest, AnyChangedByteIsRefused) {
  for (const std::string& unlock_key : {std::string(), std::string(32, 'a')}) {
    ASSERT_TRUE(DataKey::make(path_).follow(unlock_key, 1));
    const std::string good = *read_file(path_);
    for (size_t i = 0; i < good.size(); ++i) {
      std::string bad = good;
      bad[i] = static_cast<char>(bad[i] ^ 0x20);
      ASSERT_TRUE(write_file_atomic(path_, bad));
      EXPECT_EQ(DataKey::load(path_, unlock_key).error().code, ErrorClass::kDataLoss) << i;
    }
    ASSERT_TRUE(write_file_atomic(path_, good.substr(0, good.size() / 2)));
    EXPECT_EQ(DataKey::lock_of(path_).error().code, ErrorClass::kDataLoss);
  }
}

TEST(UnlockKey, IsWrittenAsDockerDoes) {
  const std::string key(
      "\x5a\xe6\x07\xfc\x85\xf6\xf3\x8f\xa5\x71\x75\xee\xa1\x57\xf7\xf2"
      "\xf8\x88\x0c\xad\xc7\x24\x46\x0a\x63\x5d\xcc\x1c\x85\xfe\xb5\x3b",
      32);
  const std::string text = format_unlock_key(key);
  EXPECT_EQ(text, "SWMKEY-1-WuYH/IX284+lcXXuoVf38viIDK3HJEYKY13MHIX+tTs");
  EXPECT_EQ(*parse_unlock_key(text), key);
  EXPECT_EQ(*parse_unlock_key("\ufeff    " + text + "\r\n"), key);
  for (const std::string& bad :
       {std::string(), text.substr(9), text.substr(0, 51), text + "A", text + "=",
        "SWMTKN-1-" + text.substr(9), text.substr(0, 20) + "!" + text.substr(21)}) {
    EXPECT_EQ(parse_unlock_key(bad).error().code, ErrorClass::kInvalidArgument) << bad;
  }
}

}  // namespace
}  // namespace shoal::manager
