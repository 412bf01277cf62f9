#include "api/docker/services/document_cache.h"

#include <gtest/gtest.h>

namespace shoal::api::docker {
namespace {

std::string cached_text(DocumentCache& cache, const std::string& id, const std::string& source) {
  std::string out;
  return cache.append_to(out, id, source) ? out : "missing";
}

TEST(DocumentCache, ATextBelongsToTheBytesThatItWasGeneratedFrom) {
  DocumentCache cache;
  cache.store("a", "first", "{1}");
  EXPECT_EQ(cached_text(cache, "a", "first"), "{1}");
  EXPECT_EQ(cached_text(cache, "a", "second"), "missing");
  EXPECT_EQ(cached_text(cache, "b", "first"), "missing");
  cache.store("a", "second", "{2}");
  EXPECT_EQ(cached_text(cache, "a", "second"), "{2}");
}

TEST(DocumentCache, ReplacedAndRemovedServicesFreeTheirRoom) {
  DocumentCache cache;
  const std::string half(DocumentCache::kMaxBytes / 2, 's');
  cache.store("a", half, "{1}");
  cache.store("a", half, "{2}");
  cache.store("b", half, "{3}");
  EXPECT_EQ(cached_text(cache, "a", half), "{2}");
  EXPECT_EQ(cached_text(cache, "b", half), "missing");
  cache.end_listing({"b"}, true);
  cache.store("b", half, "{3}");
  EXPECT_EQ(cached_text(cache, "a", half), "missing");
  EXPECT_EQ(cached_text(cache, "b", half), "{3}");
}

void list_filtered(DocumentCache& cache, const std::string& id, size_t times) {
  for (size_t i = 0; i < times; ++i) cache.end_listing({id}, false);
}

TEST(DocumentCache, FilteredListingsAloneFreeTheRoomOfARemovedService) {
  DocumentCache cache;
  const std::string half(DocumentCache::kMaxBytes / 2, 's');
  cache.store("removed", half, "{1}");
  list_filtered(cache, "new", DocumentCache::kMaxOmissions);
  cache.store("new", half, "{2}");
  EXPECT_EQ(cached_text(cache, "removed", half), "missing");
  EXPECT_EQ(cached_text(cache, "new", half), "{2}");
}

TEST(DocumentCache, AServiceThatIsListedNowAndThenStays) {
  DocumentCache cache;
  cache.store("a", "first", "{1}");
  for (int round = 0; round < 3; ++round) {
    list_filtered(cache, "b", DocumentCache::kMaxOmissions - 1);
    EXPECT_EQ(cached_text(cache, "a", "first"), "{1}");
    list_filtered(cache, "a", 1);
  }
}

}  // namespace
}  // namespace shoal::api::docker
