#include "node/identity/identity.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "base/runtime/files.h"
#include "node/identity/live_files.h"

namespace shoal::node {
namespace {

Identity example() {
  Identity out;
  out.node = NodeId(std::string(kIdLength, 'n'));
  out.cluster = ClusterId(std::string(kIdLength, 'c'));
  out.role = manager::Role::kManager;
  out.advertise = *HostPort::parse("192.168.90.11:2377");
  out.listen = *HostPort::parse("[::]:2377");
  out.data_path = *Ip::parse("fd90::11");
  out.data_path_port = 4790;
  out.gossip_port = 7000;
  out.certificate = "cert";
  out.private_key = "key";
  out.root_certificate = "root";
  out.managers = {*HostPort::parse("192.168.90.12:2377")};
  out.advertise_origin = {true, true, false, "eth0", 24, *Ip::parse("192.168.90.7"), "eth0"};
  out.data_path_origin.fallback = true;
  return out;
}

class IdentityFile : public ::testing::Test {
 protected:
  void SetUp() override {
    directory = ::testing::TempDir() + "/identity-" + std::to_string(getpid());
    ASSERT_TRUE(make_directories(directory).ok());
  }
  void TearDown() override { std::filesystem::remove_all(directory); }
  std::string directory;
};

TEST_F(IdentityFile, SavesLoadsAndRemoves) {
  EXPECT_EQ(load_identity(directory).error().code, ErrorClass::kNotFound);
  ASSERT_TRUE(save_identity(directory, example()).ok());
  const auto loaded = load_identity(directory);
  ASSERT_TRUE(loaded.ok()) << loaded.error().message;
  EXPECT_EQ(*loaded, example());
  EXPECT_EQ(*read_file(identity_files(directory).private_key), "key");
  remove_identity(directory);
  EXPECT_TRUE(std::filesystem::is_empty(directory));
}

TEST_F(IdentityFile, OnlyAPemFileThatDiffersIsWritten) {
  ASSERT_TRUE(save_identity(directory, example()).ok());
  const std::string key = identity_files(directory).private_key;
  ASSERT_TRUE(make_directories(key + ".new").ok());  // Each write of the key now fails.
  EXPECT_TRUE(write_identity_files(directory, example()).ok());
  Identity renewed = example();
  renewed.private_key = "new";
  EXPECT_FALSE(write_identity_files(directory, renewed).ok());
  std::filesystem::permissions(key, std::filesystem::perms::all);
  EXPECT_FALSE(write_identity_files(directory, example()).ok());
}

TEST_F(IdentityFile, WithAutolockOnlyTheMemoryHasTheManagersKey) {
  Identity identity = example();
  identity.private_key = "the manager's key";
  ASSERT_TRUE(save_identity(directory, identity).ok());
  for (const char* name : {"damaged", "damaged.2", "damaged.mine"}) {
    std::filesystem::copy_file(directory + "/node.state", directory + "/node.state." + name);
  }
  identity.worker_certificate = "worker's certificate";
  identity.worker_key = "worker's key";
  identity.sealed_key = "sealed";
  ASSERT_TRUE(save_identity(directory, identity).ok());
  ASSERT_TRUE(remove_damaged_identities(directory).ok());
  std::vector<std::string> exposed;
  for (const auto& entry : std::filesystem::directory_iterator(directory)) {
    if (read_file(entry.path())->find(identity.private_key) == std::string::npos) continue;
    exposed.push_back(entry.path().filename());
  }
  EXPECT_EQ(exposed, std::vector<std::string>{"node.state.damaged.mine"});
  EXPECT_EQ(*read_file(live_identity_files().private_key), identity.private_key);
  const Identity loaded = *load_identity(directory);
  EXPECT_EQ(loaded, identity.as_stored());
  EXPECT_TRUE(loaded.is_manager() && !loaded.has_manager_certificate());
}

TEST_F(IdentityFile, KeepsDnsNames) {
  Identity named = example();
  named.manager_names = {"a.example.com:2377", std::string(253, 'b') + ":65535"};
  for (const char* own : {"", "home.example.com"}) {
    named.advertise_name = own;
    ASSERT_TRUE(save_identity(directory, named).ok());
    EXPECT_EQ(*load_identity(directory), named);
  }
}

TEST_F(IdentityFile, ALostOneIsRestoredUnlessTheNodeHasLeft) {
  const Paths paths{.state_dir = directory};
  const std::string path = directory + "/node.state";
  ASSERT_TRUE(save_identity(directory, example()).ok());
  std::filesystem::resize_file(path, 10);
  ASSERT_TRUE(repair_identity(paths).ok());
  EXPECT_EQ(*load_identity(directory), example());
  // An older daemon leaves the cluster, and does not know the copy.
  std::filesystem::remove(path);
  ASSERT_TRUE(repair_identity(paths).ok());
  EXPECT_FALSE(std::filesystem::exists(path));
  ASSERT_TRUE(write_file_atomic(directory + "/attachments", "").ok());
  ASSERT_TRUE(repair_identity(paths).ok());
  EXPECT_EQ(*load_identity(directory), example());
}

TEST_F(IdentityFile, VersionOneHasNoOrigins) {
  Identity old = example();
  old.advertise_origin = old.data_path_origin = {};
  Bytes payload = *worker::decode_frame(kIdentityKind, encode_identity(old), "node.state");
  constexpr size_t kEmptyOrigin = 11;  // three flags, two texts, a length and an IPv4 address
  payload.resize(payload.size() - 3 * kEmptyOrigin);
  worker::FrameKind first = kIdentityKind;
  first.version = 1;
  const auto decoded = decode_identity(worker::encode_frame(first, payload), "node.state");
  ASSERT_TRUE(decoded.ok()) << decoded.error().message;
  EXPECT_EQ(*decoded, old);
}

TEST_F(IdentityFile, ADamagedOneIsRefusedWithItsPath) {
  const Bytes good = encode_identity(example());
  for (size_t size = 0; size < good.size(); ++size) {
    const auto decoded = decode_identity(ByteView(good).first(size), "/s/node.state");
    ASSERT_FALSE(decoded.ok());
    EXPECT_EQ(decoded.error().code, ErrorClass::kDataLoss);
    EXPECT_NE(decoded.error().message.find("/s/node.state"), std::string::npos);
  }
}

}  // namespace
}  // namespace shoal::node
