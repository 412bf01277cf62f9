#include "base/runtime/client_names.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <cstdlib>
#include <filesystem>

#include "base/runtime/files.h"
#include "base/runtime/hosts_file.h"

namespace shoal {
namespace {

constexpr char kDbHostsLine[] = "10.0.1.5 db.shop.shoal # managed by Shoal: shop.shoal\n";

TEST(HostsLines, LeaveEveryOtherByteAsItWas) {
  for (const std::string text :
       {"", "127.0.0.1 localhost\n", "::1 a\r\n::2 b\r\n", "::1 a\n::2 b",
        "10.0.0.9 mine.shop.shoal\n", "# managed by Shoal: shop.shoal\n"}) {
    const std::string added = with_hosts_lines(text, "shop.shoal", "10.0.1.5 db\n");
    EXPECT_TRUE(("\n" + added).contains(std::string("\n") + kDbHostsLine)) << text;
    EXPECT_EQ(with_hosts_lines(added, "shop.shoal", "10.0.1.5 db\n"), added);
    EXPECT_EQ(with_hosts_lines(added, "shop.shoal", ""), text);
  }
}

TEST(HostsLines, KeepTheirPlaceAndSpareLinesBetweenThem) {
  const std::string other = with_hosts_lines("", "b.shoal", "fd00::1 x\n");
  const std::string text = std::string("::1 a\n") + kDbHostsLine + "::2 b\n" +
                           "10.0.1.6 old.shop.shoal # managed by Shoal: shop.shoal\r\n" + other;
  EXPECT_EQ(with_hosts_lines(text, "shop.shoal", "10.0.1.5 db\n"),
            std::string("::1 a\n") + kDbHostsLine + "::2 b\n" + other);
}

TEST(HostsLines, IgnoreRecordsThatCouldNameSomethingElse) {
  EXPECT_EQ(with_hosts_lines("", "shop.shoal",
                             "10.0.0.1 example.org x\n10.0.0.1 example.org#\nnone db\n::1 a..b\n"),
            "");
}

TEST(ClientDomain, IsAHostName) {
  EXPECT_EQ(client_domain("My_Shop").value(), "my_shop.shoal");
  EXPECT_FALSE(client_domain("a..b").ok());
  EXPECT_EQ(client_link_name("shop.shoal").size(), 15U);
}

class ClientNamesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    char path[] = "/tmp/shoal-names-XXXXXX";
    ASSERT_NE(mkdtemp(path), nullptr);
    root_ = path;
    files_ = {root_ + "/hosts", root_ + "/stub.conf", root_, root_ + "/resolvectl"};
    put(files_.hosts, "::1 localhost\n");
  }
  void TearDown() override { std::filesystem::remove_all(root_); }

  static void put(const std::string& path, const std::string& text, unsigned mode = 0644) {
    ASSERT_TRUE(write_file_atomic(path, text, mode, Outlives::kProcess).ok());
  }
  // The fake resolvectl records its arguments, and then runs `script`.
  void start_resolved(const std::string& script = "") const {
    put(files_.resolv_conf, "nameserver 127.0.0.53\n");
    put(root_ + "/resolv.conf", "nameserver 192.0.2.53\n");
    put(files_.resolvectl, "#!/bin/sh\ncd " + root_ + "\necho \"$1 $3\" >>calls\n" + script, 0755);
  }
  static void publish(ClientNames& names) {
    names.set({Ip::v4({10, 0, 1, 2}), "10.0.1.5 db\n"});
    ASSERT_TRUE(names.wait().ok());
  }
  std::string hosts() const { return read_file(files_.hosts).value(); }

  const std::string with_db_ = std::string("::1 localhost\n") + kDbHostsLine;
  std::string root_;
  ClientNameFiles files_;
};

TEST_F(ClientNamesTest, UsesTheHostsFileAndRepairsIt) {
  ClientNames names("shop.shoal", files_);
  publish(names);
  EXPECT_EQ(hosts(), with_db_);
  put(files_.hosts, "::2 edited\n", 0640);
  publish(names);
  EXPECT_EQ(hosts(), std::string("::2 edited\n") + kDbHostsLine);
  ASSERT_TRUE(names.remove().ok());
  EXPECT_EQ(hosts(), "::2 edited\n");
  struct stat found{};
  ASSERT_EQ(stat(files_.hosts.c_str(), &found), 0);
  EXPECT_EQ(found.st_mode & 0777, 0640U);
}

TEST_F(ClientNamesTest, RemovesLinesWithoutALinkThroughASymbolicLink) {
  put(root_ + "/real", with_db_);
  std::filesystem::remove(files_.hosts);
  std::filesystem::create_symlink("real", files_.hosts);
  ASSERT_TRUE(remove_stale_client_names(files_).ok());
  EXPECT_EQ(hosts(), "::1 localhost\n");
  EXPECT_TRUE(std::filesystem::is_symlink(files_.hosts));
}

TEST_F(ClientNamesTest, GivesResolvedOnlyTheDomain) {
  start_resolved();
  put(files_.hosts, with_db_);
  ClientNames names("shop.shoal", files_);
  publish(names);
  publish(names);
  EXPECT_EQ(read_file(root_ + "/calls").value(),
            "default-route no\ndomain ~shop.shoal\nllmnr no\ndnssec no\ndnsovertls no\n"
            "dns 10.0.1.2\n");
  EXPECT_EQ(hosts(), "::1 localhost\n");
}

TEST_F(ClientNamesTest, UsesTheHostsFileIfResolvedFailsOrLosesItsFallbackServers) {
  for (const char* script : {"exit 1", "[ $1 != dns ] || : >resolv.conf"}) {
    start_resolved(script);
    ClientNames names("shop.shoal", files_);
    publish(names);
    EXPECT_EQ(hosts(), with_db_);
    ASSERT_TRUE(names.remove().ok());
  }
}

}  // namespace
}  // namespace shoal
