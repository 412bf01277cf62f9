#include "model/invitation.h"

#include <gtest/gtest.h>

namespace shoal::manager {
namespace {

TEST(Invitation, TheLargestOneFitsIntoANoteAndNoPartOfItDecodes) {
  Invitation sent{UINT64_MAX, std::vector(20, HostPort::parse("[2001:db8::1]:2377").value())};
  const Bytes note = encode_invitation(sent);
  EXPECT_LE(note.size(), 256U);
  sent.managers.resize(Invitation::kMaxManagers);
  EXPECT_EQ(decode_invitation(note), sent);
  for (size_t size = 0; size < note.size(); ++size) {
    EXPECT_FALSE(decode_invitation(ByteView(note).first(size))) << size;
  }
}

TEST(Invitation, OtherNotesAndEmptyListsAreIgnored) {
  EXPECT_FALSE(decode_invitation(encode_invitation({})));
  Bytes note = encode_invitation({1, {HostPort::parse("192.0.2.1:2377").value()}});
  ++note.front();
  EXPECT_FALSE(decode_invitation(note));
}

TEST(Invitation, TheBusyFlagFollowsTheReleasedBytes) {
  Invitation sent{1, {HostPort::parse("192.0.2.1:2377").value()}};
  Bytes expected = encode_invitation(sent);
  expected.push_back(1);
  sent.busy = true;
  EXPECT_EQ(encode_invitation(sent), expected);
  EXPECT_EQ(decode_invitation(expected), sent);
}

}  // namespace
}  // namespace shoal::manager
