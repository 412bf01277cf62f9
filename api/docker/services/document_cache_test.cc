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
  cache.retain({"b"});
  cache.store("b", half, "{3}");
  EXPECT_EQ(cached_text(cache, "a", half), "missing");
  EXPECT_EQ(cached_text(cache, "b", half), "{3}");
}

}  // namespace
}  // namespace shoal::api::docker
