#include "cli/move/storage_choice.h"

#include <gmock/gmock.h>

namespace shoal::cli::moves {
namespace {

using testing::HasSubstr;

class MovedStorageChoice : public testing::Test {
 protected:
  MovedStorageChoice() {
    plan_.mutable_from()->set_hostname("h1");
    plan_.mutable_to()->set_hostname("h2");
    plan_.add_services("shop_db");
    storage_.set_source("/srv/shop/data");
  }
  // Returns "copy", the note, or the refusal.
  std::string choice(bool stopped = true) const {
    const auto chosen = choose_for_storage(plan_, storage_, source_, target_, stopped);
    if (!chosen) return chosen.error().message;
    return chosen->copies ? "copy" : chosen->note;
  }

  control::MovePlan plan_;
  control::MovePlan::Storage storage_;
  Value source_ =
      Value::object({{"Exists", true}, {"HasFiles", true}, {"Identity", "1"}, {"Bytes", 100}});
  Value target_ = Value::object({{"FreeBytes", 100}});
};

TEST_F(MovedStorageChoice, ACopyNeedsRoom) {
  EXPECT_EQ(choice(), "copy");
  migrate::put(target_, "FreeBytes", 99);
  EXPECT_THAT(choice(), HasSubstr("but h2 has"));
}

TEST_F(MovedStorageChoice, OnlyTheProjectsOwnFilesGiveWay) {
  migrate::put(target_, "HasFiles", true);
  EXPECT_THAT(choice(), HasSubstr("h2 has other files"));
  storage_.set_in_directory(true);
  EXPECT_EQ(choice(), "copy");
  migrate::put(source_, "HasFiles", false);
  EXPECT_THAT(choice(), HasSubstr("is empty on h1 and has files on h2"));
}

TEST_F(MovedStorageChoice, SharedStorageIsNotCopiedOntoItself) {
  target_ = source_;
  EXPECT_EQ(choice(), "h1 and h2 share /srv/shop/data");
}

TEST_F(MovedStorageChoice, NoContainerMayWriteDuringTheCopy) {
  migrate::put(source_, "Users",
               Value::array({Value::object({{"Name", "db.1"}, {"Service", "shop_db"}})}));
  EXPECT_EQ(choice(false), "copy");
  EXPECT_THAT(choice(true), HasSubstr("container db.1 on h1 writes"));
}

}  // namespace
}  // namespace shoal::cli::moves
