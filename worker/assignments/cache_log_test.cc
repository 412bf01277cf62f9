#include "worker/assignments/cache_log.h"

#include <gtest/gtest.h>

#include "model/wire/service_messages.h"
#include "worker/session/wire.h"

namespace shoal::worker {
namespace {

template <typename Id>
Id id_of(char letter) {
  return Id(std::string(kIdLength, letter));
}

class CacheLog : public testing::Test {
 protected:
  CacheLog() {
    const ServiceView::Backend backend{
        id_of<TaskId>('t'), id_of<NodeId>('n'), {{id_of<NetworkId>('f'), {Ip::v4(5)}}}};
    const EndpointIdentity identity{id_of<EndpointId>('e'), id_of<NetworkId>('f'), backend.node,
                                    Mac::from_random(1)};
    changes_ = {{.identities = {identity}, .backend_edits = {{service_, backend.task, backend}}},
                {.removed_identities = {identity.id}, .backend_edits = {{service_, backend.task}}}};
    const Bytes records = encode_cache_changes({changes_});
    log_.insert(log_.end(), records.begin(), records.end());
  }

  const ServiceId service_ = id_of<ServiceId>('s');
  const Bytes cache_ = encode_frame(kCacheKind, as_bytes("one cache"));
  Bytes log_ = begin_cache_log(cache_);
  std::vector<Assignments> changes_;
};

TEST_F(CacheLog, ItsChangesAreAppliedInOrder) {
  const std::vector<Assignments> read = decode_cache_log(log_, cache_).lists;
  ASSERT_EQ(read.size(), 2U);
  Assignments cache{.services = {{.id = service_}}};
  ClusterInfo cluster;
  apply_cache_changes({{read.front()}}, cluster, cache);
  EXPECT_EQ(cache.identities, changes_[0].identities);
  EXPECT_EQ(cache.services[0].backends,
            ServiceView::Backends{*changes_[0].backend_edits[0].backend});
  apply_cache_changes({read}, cluster, cache);
  EXPECT_TRUE(cache.identities.empty());
  EXPECT_TRUE(cache.services[0].backends.empty());
}

TEST_F(CacheLog, TheLogOfAnotherCacheIsIgnored) {
  EXPECT_TRUE(decode_cache_log(log_, encode_frame(kCacheKind, as_bytes("another"))).lists.empty());
}

TEST_F(CacheLog, ATornOrDamagedLogKeepsTheRecordsBeforeTheFault) {
  const size_t first_end = log_.size() - encode_cache_changes({{changes_.back()}}).size();
  for (size_t at = 0; at < log_.size(); ++at) {
    const size_t whole = at < first_end ? 0 : 1;
    EXPECT_EQ(decode_cache_log(ByteView(log_).first(at), cache_).lists.size(), whole) << at;
    Bytes damaged = log_;
    damaged[at] ^= 0x10;
    EXPECT_EQ(decode_cache_log(damaged, cache_).lists.size(), whole) << at;
  }
}

TEST_F(CacheLog, ItHoldsNetworksViewsAndTheCluster) {
  manager::Network network;
  network.id = NetworkId(std::string(kIdLength, 'w'));
  ClusterInfo later;
  later.cluster_id = ClusterId(std::string(kIdLength, 'c'));
  later.node.id = NodeId(std::string(kIdLength, 'n'));
  later.data_path_port = 4789;
  later.gossip_seeds = {HostPort::parse("192.0.2.1:7946").value()};
  const Assignments view{.networks = {network}, .services = {{.id = service_, .name = "web"}}};
  Bytes log = begin_cache_log(cache_);
  const Bytes records = encode_cache_changes({{changes_.front(), view}, later});
  log.insert(log.end(), records.begin(), records.end());
  Assignments cache{.services = {{.id = service_}}};
  ClusterInfo cluster;
  apply_cache_changes(decode_cache_log(log, cache_), cluster, cache);
  ASSERT_EQ(cache.networks.size(), 1U);
  EXPECT_EQ(cache.services.at(0).name, "web");
  EXPECT_EQ(cache.services.at(0).backends.size(), 1U) << "a view leaves the backends alone";
  EXPECT_EQ(cluster.gossip_seeds, later.gossip_seeds);
}

TEST_F(CacheLog, ALogOfVersionOneIsRead) {
  const FrameKind first{kCacheLogKind.magic, 1, kCacheLogKind.noun};
  ByteWriter log;
  log.bytes(encode_frame(first, ByteView(cache_).last(4)));
  const std::string record = manager::wire::assignments_to_wire(changes_[0]).SerializeAsString();
  log.bytes(encode_frame(first, as_bytes(record)));
  EXPECT_EQ(decode_cache_log(log.take(), cache_).lists.at(0).identities, changes_[0].identities);
}

}  // namespace
}  // namespace shoal::worker
