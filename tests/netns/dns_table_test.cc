// The rules that lead DNS, made by messages and looked at by nft.
#include "vxlan/filter/dns_table.h"

#include <gtest/gtest.h>

#include "tests/netns/lab.h"
#include "vxlan/filter/elements.h"
#include "vxlan/filter/filter.h"
#include "vxlan/filter/nft_encode.h"

namespace shoal::testing {
namespace {

// The table as `nft --numeric` lists it.
std::string dns_text(uint16_t port) {
  const std::string to = std::to_string(port);
  std::string query = "\t\ttype filter hook output priority -310; policy accept;\n";
  std::string answer = "\t\ttype filter hook postrouting priority 310; policy accept;\n";
  for (const std::string name : {"udp", "tcp"}) {
    query += "\t\tip daddr 127.0.0.11 " + name + " dport 53 " + name + " dport set " + to + "\n";
    answer += "\t\tip saddr 127.0.0.11 " + name + " sport " + to + " " + name + " sport set 53\n";
  }
  return "table ip shoal-dns {\n\tchain query {\n" + query + "\t}\n\n\tchain answer {\n" + answer +
         "\t}\n}\n";
}

class DnsTable : public ::testing::Test {
 protected:
  bool lead(uint16_t port) {
    const auto changed = vxlan::apply_dns_redirect(lab_.space("e"), port);
    EXPECT_TRUE(changed.ok()) << changed.error().message;
    return changed.ok() && *changed;
  }
  std::string listed() { return lab_.in("e", "nft --numeric list table ip shoal-dns"); }

  Lab lab_{0};
  const std::string path_ = lab_.add_namespace("e");
};

TEST_F(DnsTable, IsWhatItsTextSays) {
  EXPECT_TRUE(lead(5300));
  const std::string made = listed();
  EXPECT_EQ(made, dns_text(5300));
  EXPECT_FALSE(lead(5300)) << "it is there";
  lab_.in("e", "nft delete table ip shoal-dns");
  lab_.in("e", "nft '" + dns_text(5300) + "'");
  EXPECT_EQ(listed(), made);
  // nft 1.1 updates UDP's checksum with another instruction than nft 1.0 and Shoal do.
  const std::string code = lab_.in("e", "nft --debug=netlink list table ip shoal-dns");
  const bool differs = code.find("csum_type 0 csum_off 0 csum_flags 0x1") != std::string::npos;
  EXPECT_EQ(lead(5300), differs) << "only other instructions are replaced";
  EXPECT_EQ(listed(), made);
}

TEST_F(DnsTable, TheSharedTableReadsBackAsItWasWritten) {
  const vxlan::nft::Table table = vxlan::render_shared_dns_table(5300);
  const auto transaction = vxlan::nft::Transaction::replacing(table);
  ASSERT_TRUE(vxlan::run_rules(lab_.space("e"), transaction, {}).ok());
  EXPECT_TRUE(*vxlan::has_table(lab_.space("e"), table));
  EXPECT_FALSE(*vxlan::has_table(lab_.space("e"), vxlan::render_shared_dns_table(5301)));
  EXPECT_NE(lab_.in("e", "nft list ruleset").find("proto-dst 53 tproxy to 127.0.0.11:5300"),
            std::string::npos);
}

TEST_F(DnsTable, TheOwnedTableEndsWithItsSocket) {
  const vxlan::nft::Table table = vxlan::render_owned_dns_table(5300);
  {
    auto socket = vxlan::NetfilterSocket::open(lab_.space("e"));
    ASSERT_TRUE(socket.ok());
    const Bytes batch = vxlan::nft::encode(vxlan::nft::Transaction::replacing(table));
    ASSERT_TRUE(socket->commit(batch, table.id.name).ok());
    ASSERT_TRUE(socket->commit(batch, table.id.name).ok()) << "the owner may replace it";
    EXPECT_TRUE(*vxlan::has_table(lab_.space("e"), table));
  }
  EXPECT_EQ(lab_.in("e", "nft list tables"), "");
}

TEST_F(DnsTable, WhateverWasChangedIsPutRight) {
  lab_.in("e", "nft 'add table ip other; add chain ip other query'");
  EXPECT_TRUE(lead(5300));
  const std::string made = listed();
  EXPECT_TRUE(lead(5301));
  EXPECT_EQ(listed(), dns_text(5301));
  EXPECT_TRUE(lead(5300));
  for (const std::string change :
       {"flush chain ip shoal-dns answer", "flush table ip shoal-dns",
        "insert rule ip shoal-dns query udp dport 53 drop", "add chain ip shoal-dns more",
        "delete table ip shoal-dns", "delete table ip shoal-dns; add table ip shoal-dns",
        "chain ip shoal-dns query { policy drop; }"}) {
    lab_.in("e", "nft '" + change + "'");
    EXPECT_NE(try_sh("nsenter --net=" + path_ + " nft list table ip shoal-dns") ? listed() : "",
              made);
    EXPECT_TRUE(lead(5300)) << change;
    EXPECT_EQ(listed(), made) << change;
  }
}

}  // namespace
}  // namespace shoal::testing
