#include "worker/assignments/cache_log.h"

#include <gtest/gtest.h>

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
    const Bytes records = encode_cache_changes(changes_);
    log_.insert(log_.end(), records.begin(), records.end());
  }

  const ServiceId service_ = id_of<ServiceId>('s');
  const Bytes cache_ = encode_frame(kCacheKind, as_bytes("one cache"));
  Bytes log_ = begin_cache_log(cache_);
  std::vector<Assignments> changes_;
};

TEST_F(CacheLog, ItsChangesAreAppliedInOrder) {
  const std::vector<Assignments> read = decode_cache_log(log_, cache_);
  ASSERT_EQ(read.size(), 2U);
  Assignments cache{.services = {{.id = service_}}};
  apply_cache_changes(std::span(read).first(1), cache);
  EXPECT_EQ(cache.identities, changes_[0].identities);
  EXPECT_EQ(cache.services[0].backends,
            ServiceView::Backends{*changes_[0].backend_edits[0].backend});
  apply_cache_changes(read, cache);
  EXPECT_TRUE(cache.identities.empty());
  EXPECT_TRUE(cache.services[0].backends.empty());
}

TEST_F(CacheLog, TheLogOfAnotherCacheIsIgnored) {
  EXPECT_TRUE(decode_cache_log(log_, encode_frame(kCacheKind, as_bytes("another"))).empty());
}

TEST_F(CacheLog, ATornOrDamagedLogKeepsTheRecordsBeforeTheFault) {
  const size_t first_end = log_.size() - encode_cache_changes(std::span(changes_).last(1)).size();
  for (size_t at = 0; at < log_.size(); ++at) {
    const size_t whole = at < first_end ? 0 : 1;
    EXPECT_EQ(decode_cache_log(ByteView(log_).first(at), cache_).size(), whole) << at;
    Bytes damaged = log_;
    damaged[at] ^= 0x10;
    EXPECT_EQ(decode_cache_log(damaged, cache_).size(), whole) << at;
  }
}

}  // namespace
}  // namespace shoal::worker
