// These tests migrate a file that the released shoald wrote. worker/host/local/adapters_test.cc
// covers the reading and writing of single records.
#include "worker/sandbox/endpoint_directory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "base/runtime/files.h"

namespace shoal::worker {
namespace {

// The file "attachments" of a worker that had lost its manager. "web" is attached, the attach of
// "db" is running, and the lease of a third endpoint is not released yet.
constexpr std::string_view kReleasedFileHex =
    "534841540001000001fd000001a2afef1a9b020219327a3972353938766261677276686663317373683638773438"
    "193872363432653337703834623679797472387373717a3876731935776a646673726e306e317276646d36703632"
    "3978377a627403776562010377777701040a09000701040a0900071862bab645145018f4a90a4d9dca3e00000000"
    "000000080473686f700e2f72756e2f6e65746e732f77656200000000000000000000000000000000000000040000"
    "0000f0000400046c616e30000005aa011964356f696b696d757867366e7437347137697a6e7772356b7400193577"
    "6a646673726e306e317276646d367036323978377a62740264620000000000000000000000000000000000000000"
    "00000000000473686f700d2f72756e2f6e65746e732f646200000000000000000000000000000000000000040000"
    "0000f0000441000000000001193973616271763375636363397731673573707a6a6c7066787319327a3972353938"
    "7662616772766866633173736836387734380107383038303a38300213302e302e302e303a383038303a38302f74"
    "6370105b3a3a5d3a383038303a38302f74637003626f7800000000000122636f6d2e646f636b65722e6e6574776f"
    "726b2e656e64706f696e742e69666e616d65046c616e300000000519327a39723539387662616772766866633173"
    "736836387734380104a9fe070738ec0166";
constexpr char kAttachedId[] = "2z9r598vbagrvhfc1ssh68w48";
constexpr char kIntentId[] = "d5oikimuxg6nt74q7iznwr5kt";
constexpr char kReleaseId[] = "9sabqv3uccc9w1g5spzjlpfxs";
constexpr uint64_t kReleasedEpoch = 0x1a2afef1a9b;

class Migration : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(mkdtemp(state_.data()), nullptr);
    records_ = overlay_files::endpoints_path(state_);
    file_ = state_ + "/attachments";
    for (size_t i = 0; i < kReleasedFileHex.size(); i += 2) {
      const std::string digits(kReleasedFileHex.substr(i, 2));
      released_ += static_cast<char>(std::stoi(digits, nullptr, 16));
    }
    write(file_, released_);
  }
  void TearDown() override { std::filesystem::remove_all(state_); }

  static void write(const std::string& path, std::string_view content) {
    ASSERT_TRUE(write_file_atomic(path, content, 0600, Outlives::kProcess).ok());
  }
  void expect_released_state() {
    const Result<OverlayRecords> loaded = overlay_files::load(state_);
    ASSERT_TRUE(loaded.ok()) << loaded.error().message;
    EXPECT_FALSE(overlay_files::are_lost(state_));
    EXPECT_EQ(loaded->epoch, kReleasedEpoch);
    ASSERT_EQ(loaded->attachments.size(), 3U);
    const Attachment& web = loaded->attachments.at(EndpointId(kAttachedId));
    EXPECT_EQ(web, decode_state(as_bytes(released_), "")->attachments.at(web.endpoint.id));
    EXPECT_EQ(web.phase, Attachment::Phase::kAttached);
    EXPECT_EQ(web.endpoint.addresses.at(0).str(), "10.9.0.7/24");
    EXPECT_EQ(web.endpoint.spec.gateway_priority, 5);
    EXPECT_EQ(web.endpoint.spec.names.hostname, "box");
    EXPECT_EQ(web.endpoint.spec.link_local.at(0).str(), "169.254.7.7");
    EXPECT_THAT(web.endpoint.ports,
                testing::ElementsAre("0.0.0.0:8080:80/tcp", "[::]:8080:80/tcp"));
    EXPECT_EQ(web.ifname, "lan0");
    const Attachment& db = loaded->attachments.at(EndpointId(kIntentId));
    EXPECT_EQ(db.phase, Attachment::Phase::kIntent);
    EXPECT_EQ(db.space.path, "/run/netns/db");
    EXPECT_EQ(loaded->attachments.at(EndpointId(kReleaseId)).phase, Attachment::Phase::kIntent);
  }

  std::string state_ = testing::TempDir() + "/shoal-migration-XXXXXX";
  std::string records_;
  std::string file_;
  std::string released_;
};

TEST_F(Migration, LoadReadsTheReleasedFileWithoutChangingIt) {
  expect_released_state();
  EXPECT_EQ(*read_file(file_), released_);
  EXPECT_FALSE(std::filesystem::exists(records_));
}

TEST_F(Migration, KeepsEverythingAndRunsOnce) {
  ASSERT_TRUE(overlay_files::prepare(state_).ok());
  expect_released_state();
  ASSERT_TRUE(std::filesystem::remove(records_ + "/" + kReleaseId));
  ASSERT_TRUE(overlay_files::prepare(state_).ok());
  EXPECT_EQ(overlay_files::load(state_)->attachments.size(), 2U);
}

TEST_F(Migration, TheReleasedDecoderRefusesTheMigratedFile) {
  ASSERT_TRUE(overlay_files::prepare(state_).ok());
  const std::string migrated = *read_file(file_);
  EXPECT_EQ(decode_state(as_bytes(migrated), file_).error().code, ErrorClass::kUnimplemented);
}

TEST_F(Migration, StartsAgainAfterACrash) {
  Attachment stale;
  stale.endpoint.id = EndpointId(std::string(kIdLength, 's'));
  for (const std::string missing : {kAttachedId, kIntentId, kReleaseId}) {
    ASSERT_TRUE(overlay_files::prepare(state_).ok());
    // The crash came before the commit, and it left some files unfinished.
    write(file_, released_);
    write(file_ + ".new", "half");
    std::filesystem::rename(records_ + "/" + missing, records_ + "/" + missing + ".new");
    write(records_ + "/" + stale.endpoint.id.str(), as_text(encode_attachment(stale)));
    expect_released_state();
    ASSERT_TRUE(overlay_files::prepare(state_).ok());
    expect_released_state();
    EXPECT_EQ(std::distance(std::filesystem::directory_iterator(records_), {}), 3);
  }
}

TEST_F(Migration, AFailureKeepsTheReleasedFile) {
  std::filesystem::create_directory(file_ + ".new");  // so the commit cannot be written
  EXPECT_THAT(overlay_files::prepare(state_).error().message, testing::HasSubstr("cannot migrate"));
  EXPECT_EQ(*read_file(file_), released_);
  expect_released_state();
}

TEST_F(Migration, ADamagedFileIsMovedAside) {
  released_[40] ^= 1;
  write(file_, released_);
  EXPECT_EQ(overlay_files::load(state_).error().code, ErrorClass::kDataLoss);
  ASSERT_TRUE(overlay_files::prepare(state_).ok());
  EXPECT_EQ(*read_file(file_ + ".damaged"), released_);
}

TEST_F(Migration, RecordsSurviveADamagedEpochFile) {
  ASSERT_TRUE(overlay_files::prepare(state_).ok());
  std::filesystem::resize_file(file_, 10);
  ASSERT_TRUE(overlay_files::prepare(state_).ok());
  EXPECT_EQ(overlay_files::load(state_)->attachments.size(), 3U);
}

TEST_F(Migration, ADamagedRecordIsRestoredOrMovedAside) {
  ASSERT_TRUE(overlay_files::prepare(state_).ok());
  const std::string record = records_ + "/" + kAttachedId;
  for (const char* damaged : {"garbage", ""}) {
    write(record, damaged);
    ASSERT_TRUE(overlay_files::prepare(state_).ok());
    expect_released_state();
  }
  write(record, "garbage");
  write(records_ + ".copy/" + kAttachedId, "garbage");
  ASSERT_TRUE(overlay_files::prepare(state_).ok());
  EXPECT_FALSE(overlay_files::load(state_)->attachments.contains(EndpointId(kAttachedId)));
  EXPECT_EQ(*read_file(record + ".damaged.3"), "garbage");
}

TEST_F(Migration, RecordsSurviveAnEmptiedEpochFile) {
  ASSERT_TRUE(overlay_files::prepare(state_).ok());
  write(file_, "");
  ASSERT_TRUE(overlay_files::prepare(state_).ok());
  EXPECT_EQ(overlay_files::load(state_)->attachments.size(), 3U);
  ASSERT_TRUE(overlay_files::remove(state_).ok());
  EXPECT_TRUE(std::filesystem::is_empty(state_));
  EXPECT_TRUE(overlay_files::are_lost(state_));
}

}  // namespace
}  // namespace shoal::worker
