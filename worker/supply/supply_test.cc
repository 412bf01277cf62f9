// The receiving side of the image supply, against managers that fail or send bad data.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

#include "containers/oci/image_limits.h"
#include "containers/oci/image_platform.h"
#include "worker/supply/image_supply.h"
#include "worker/supply/layer_download.h"

namespace shoal::worker {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr char kSuppliedTag[] = "localhost/app:1";

class FakeImageSource final : public ImageSource {
 public:
  explicit FakeImageSource(const std::string& name) : ImageSource(name, name) {}

  Result<supply::FindImagesResponse> find(const supply::FindImagesRequest&, Duration) override {
    SHOAL_TRY(next_outcome());
    return offers;
  }
  Result<supply::ReadLayerResponse> read(const supply::ReadLayerRequest& request,
                                         Duration) override {
    reads.emplace_back(request.offset(), request.size());
    SHOAL_TRY(next_outcome());
    supply::ReadLayerResponse response;
    response.set_data(layer.substr(request.offset(), request.size()) + surplus);
    return response;
  }
  Result<supply::FilterNeededResponse> filter_needed(const supply::FilterNeededRequest&,
                                                     Duration) override {
    return unimplemented("this fake knows no services");
  }

  void offer(const std::string& id, int64_t named_at, const std::string& named_by = "") {
    supply::Offer& added = (*offers.mutable_offers())[kSuppliedTag];
    added.set_id(id);
    added.set_manifest_digest("manifest of " + id);
    added.set_named_at(named_at);
    added.set_named_by(named_by);
  }

  supply::FindImagesResponse offers;
  std::string layer;
  std::string surplus;          // is added to each chunk
  std::deque<Status> outcomes;  // of the next calls
  Status afterwards;
  std::vector<std::pair<uint64_t, uint32_t>> reads;

 private:
  Status next_outcome() {
    if (outcomes.empty()) return afterwards;
    Status next = outcomes.front();
    outcomes.pop_front();
    return next;
  }
};

class SupplyTest : public ::testing::Test {
 protected:
  SupplyTest() {
    constexpr size_t kBytes = size_t{2} * kMaxSupplyChunk + 5;
    for (int i = 0; content_.size() < kBytes; ++i) content_ += std::to_string(i);
    content_.resize(kBytes);
    first_->layer = second_->layer = content_;
  }

  Result<std::string> download(ImageSources sources) {
    LayerDownload layer(std::move(sources), kSuppliedTag, {"", "sha256:a", std::ssize(content_)},
                        stop_.get_token(), times_);
    std::string all;
    while (true) {
      const std::string chunk = SHOAL_TRY(layer.next());
      if (chunk.empty()) return all;
      all += chunk;
    }
  }
  ImageLookup look_up() { return look_up_images({first_, second_}, {kSuppliedTag}, held_, {}); }
  void hold_copy(const std::string& id, const ImageReceipt& receipt) {
    containerd::Image& record = *held_.Add();
    record.set_name(kSuppliedTag);
    (*record.mutable_labels())[image_label::kConfig] = id;
    (*record.mutable_labels())[image_label::kReceived] = encode_receipt(receipt);
  }

  const std::shared_ptr<FakeImageSource> first_ = std::make_shared<FakeImageSource>("h1");
  const std::shared_ptr<FakeImageSource> second_ = std::make_shared<FakeImageSource>("h2");
  std::string content_;
  ImageRecords held_;
  std::stop_source stop_;
  DownloadTimes times_{.retry = Duration::zero(), .refusal = std::chrono::minutes(1)};
};

TEST_F(SupplyTest, ACutDownloadResumesAtItsOffsetWithTheNextManager) {
  first_->outcomes = {ok_status()};
  first_->afterwards = unavailable("gone");
  EXPECT_TRUE(download({first_, second_}).value() == content_);
  EXPECT_THAT(second_->reads, ElementsAre(std::pair(kMaxSupplyChunk, kMaxSupplyChunk),
                                          std::pair(2 * kMaxSupplyChunk, 5)));
}

TEST_F(SupplyTest, ChunksShrinkOnALinkThatIsTooSlow) {
  first_->outcomes = {deadline_exceeded("slow")};
  EXPECT_TRUE(download({first_}).value() == content_);
  EXPECT_EQ(first_->reads.at(1).first, 0U);
  EXPECT_EQ(first_->reads.at(1).second, kMaxSupplyChunk / 4);
}

TEST_F(SupplyTest, ALayerThatIsLongerOrShorterThanListedIsRefused) {
  first_->surplus = "more";
  EXPECT_EQ(download({first_}).error().code, ErrorClass::kDataLoss);
  second_->layer.pop_back();
  EXPECT_THAT(download({second_}).error().message, HasSubstr("does not have the size"));
}

TEST_F(SupplyTest, ADownloadEndsIfItStallsOrIsRefused) {
  times_.stall = std::chrono::milliseconds(5);
  first_->afterwards = unavailable("gone");
  EXPECT_EQ(download({first_}).error().message, "manager h1: gone");
  times_ = {.retry = Duration::zero(), .stall = std::chrono::hours(1), .refusal = times_.stall};
  first_->afterwards = permission_denied("no task");
  EXPECT_EQ(download({first_}).error().code, ErrorClass::kPermissionDenied);
}

TEST_F(SupplyTest, ADownloadEndsWhenTheDaemonStops) {
  first_->afterwards = unavailable("gone");
  stop_.request_stop();
  EXPECT_FALSE(download({first_}).ok());
  EXPECT_EQ(first_->reads.size(), 1U);
}

TEST_F(SupplyTest, ALookupNamesOnlyTheManagersWithTheNewestImage) {
  first_->offer("old", 1, "h2");
  second_->offer("new", 2);
  const OfferedImage found = look_up().offers.at(kSuppliedTag);
  EXPECT_EQ(found.offer.id(), "new");
  EXPECT_EQ(found.offer.named_by(), "h2");
  EXPECT_THAT(found.sources, ElementsAre(second_));
}

TEST_F(SupplyTest, ALookupWaitsForAFollowerThatDoesNotKnowTheTaskYet) {
  first_->offer("image", 1);
  first_->outcomes = {permission_denied("no task")};
  second_->afterwards = unavailable("gone");
  const ImageLookup lookup = look_up();
  EXPECT_TRUE(lookup.offers.contains(kSuppliedTag));
  EXPECT_EQ(lookup.failures, "manager h2: gone");
}

TEST_F(SupplyTest, AManagersOwnImageWinsOverANamesakeThatAnotherPulledLater) {
  first_->offer("built", 1);
  second_->offer("pulled", 2);
  (*second_->offers.mutable_offers())[kSuppliedTag].set_registry_tag(true);
  EXPECT_EQ(look_up().offers.at(kSuppliedTag).offer.id(), "built");
  first_->offer("built", 1, "h2");
  EXPECT_EQ(look_up().offers.at(kSuppliedTag).offer.id(), "pulled");
}

TEST_F(SupplyTest, AReceivedTagMovesOnlyForward) {
  hold_copy("second", {2, "h1"});
  first_->afterwards = unavailable("gone");
  second_->offer("first", 1, "h1");
  EXPECT_TRUE(look_up().offers.empty());
  second_->offer("second", 2, "h1");
  EXPECT_TRUE(look_up().offers.empty());
  second_->offer("third", 3, "h1");
  EXPECT_EQ(look_up().offers.at(kSuppliedTag).offer.id(), "third");
}

supply::Offer offer_with_documents(const ImagePlatform& platform = host_platform()) {
  supply::Offer offer;
  offer.set_config(render_image_config({.platform = platform}));
  offer.set_id(digest_of(offer.config()));
  offer.set_manifest(
      render_image_manifest({{kConfigType, offer.id(), std::ssize(offer.config())}, {}}));
  offer.set_manifest_digest(digest_of(offer.manifest()));
  offer.set_digest(offer.manifest_digest());
  return offer;
}

TEST(SupplyOffer, TheDocumentsMustBeThoseOfTheKey) {
  const supply::Offer good = offer_with_documents();
  EXPECT_TRUE(verify_offer(good.id(), good).ok());
  EXPECT_TRUE(verify_offer("localhost/app@" + good.digest(), good).ok());
  EXPECT_FALSE(verify_offer(digest_of("other"), good).ok());
  EXPECT_FALSE(verify_offer("localhost/app@" + digest_of("other"), good).ok());
  supply::Offer bad = good;
  bad.mutable_config()->append(" ");
  EXPECT_EQ(verify_offer(kSuppliedTag, bad).error().code, ErrorClass::kDataLoss);
  bad = good;
  bad.mutable_manifest()->append(" ");
  EXPECT_EQ(verify_offer(kSuppliedTag, bad).error().code, ErrorClass::kDataLoss);
  bad.mutable_manifest()->append(kMaxImageDocumentBytes, ' ');
  EXPECT_THAT(verify_offer(kSuppliedTag, bad).error().message, HasSubstr("exceeds 4 MiB"));
}

TEST(SupplyOffer, AManifestListNeedsTheImageForThisPlatform) {
  const std::string list = digest_of("list");
  supply::Offer own = offer_with_documents();
  own.set_digest(list);
  EXPECT_EQ(verify_offer("localhost/app@" + list, own).value().digest, list);
  supply::Offer foreign = offer_with_documents({"linux", "mips64le", ""});
  foreign.set_digest(list);
  EXPECT_THAT(verify_offer("localhost/app@" + list, foreign).error().message,
              HasSubstr("only for linux/mips64le"));
}

TEST(SupplyOffer, ATrustPolicyThatDemandsASignatureRefusesTheImage) {
  constexpr char kSigned[] = R"({"default": [{"type": "signedBy"}]})";
  constexpr char kOneScope[] = R"({"default": [{"type": "insecureAcceptAnything"}],
      "transports": {"docker": {"r.example/secure": [{"type": "signedBy"}]}}})";
  supply::Offer offer = offer_with_documents();
  EXPECT_FALSE(check_supply_policy(kSigned, kSuppliedTag, offer).ok());
  EXPECT_FALSE(check_supply_policy(kSigned, offer.id(), offer).ok());
  EXPECT_FALSE(check_supply_policy("not JSON", kSuppliedTag, offer).ok());
  EXPECT_TRUE(check_supply_policy(kOneScope, kSuppliedTag, offer).ok());
  EXPECT_FALSE(check_supply_policy(kOneScope, "r.example/secure/app:1", offer).ok());
  EXPECT_TRUE(check_supply_policy(kOneScope, offer.id(), offer).ok());
  offer.add_names("r.example/secure/app:1");
  EXPECT_FALSE(check_supply_policy(kOneScope, offer.id(), offer).ok());
}

}  // namespace
}  // namespace shoal::worker
