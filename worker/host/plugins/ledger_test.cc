#include "worker/host/plugins/ledger.h"

#include <gtest/gtest.h>

namespace shoal::worker::plugin {
namespace {

Ledger example() {
  Ledger out;
  Entry& network = out["nnnnnnnnnnnnnnnnnnnnnnnnn"];
  network.undo = {{"weaver", "NetworkDriver.DeleteNetwork", "{}"}};
  network.pools = {{"p1", *Prefix::parse("10.9.0.0/24")}, {"p2", *Prefix::parse("fd00::/64")}};
  network.ipam = "keeper";
  Entry& endpoint = out["eeeeeeeeeeeeeeeeeeeeeeeee"];
  endpoint.answer = {"wv0",
                     "lan",
                     {*Ip::parse("10.9.0.1"), *Ip::parse("fd00::1")},
                     {{*Prefix::parse("10.8.0.0/16"), *Ip::parse("10.9.0.3")},
                      {*Prefix::parse("10.7.0.0/16"), {}}}};
  out["ggggggggggggggggggggggggg"].answer = {"wv1", "eth", {}, {}, true};
  return out;
}

// Version 1 did not record DisableGatewayService, so its endpoints keep their routes as they are.
TEST(PluginLedger, Version1IsRead) {
  ByteWriter payload;
  payload.varint(1);
  payload.text("e");
  payload.varint(0);  // calls
  payload.varint(0);  // pools
  for (const char* text : {"", "wv0", "eth"}) payload.text(text);
  payload.varint(0);  // gateways
  payload.varint(0);  // routes
  const auto read = decode_ledger(encode_frame({kLedgerKind.magic, 1}, payload.view()), "x");
  ASSERT_TRUE(read.ok()) << read.error().message;
  EXPECT_EQ(read->at("e").answer, (JoinAnswer{"wv0", "eth", {}, {}, false}));
}

TEST(PluginLedger, IsReadAsItWasWritten) {
  const Bytes file = encode_ledger(example());
  const auto read = decode_ledger(file, "x");
  ASSERT_TRUE(read.ok()) << read.error().message;
  EXPECT_EQ(*read, example());
  for (size_t i = 0; i < file.size(); ++i) {
    Bytes damaged = file;
    damaged[i] ^= 0x20;
    EXPECT_FALSE(decode_ledger(damaged, "x").ok()) << i;
    EXPECT_FALSE(decode_ledger(ByteView(file).subspan(0, i), "x").ok()) << i;
  }
}

}  // namespace
}  // namespace shoal::worker::plugin
