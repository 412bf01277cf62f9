#include "base/codec/reason_codec.h"

#include <gtest/gtest.h>

#include <string>

#include "base/codec/unicode.h"
#include "base/types/error_reason.h"

namespace shoal {
namespace {

TEST(ReasonCodec, RestoresTheReasonAndTheSubject) {
  const Error plain = already_exists("it is taken");
  for (const Error& error :
       {plain, plain.because(ErrorReason::kPortInUse),
        plain.because(ErrorReason::kNameInUse, " my net "),
        plain.because(static_cast<ErrorReason>(65535), "of a later version")}) {
    EXPECT_EQ(with_encoded_reason(plain, encode_reason(error)), error);
  }
  EXPECT_EQ(encode_reason(plain.because(ErrorReason::kNameInUse, "web")), "21 web");
}

TEST(ReasonCodec, IgnoresMalformedText) {
  const Error plain = conflict("no");
  for (const char* encoded : {"", " web", "x", "21x web", "-1", "65536"}) {
    EXPECT_EQ(with_encoded_reason(plain, encoded), plain) << encoded;
  }
}

TEST(ReasonCodec, CutsALongSubjectBetweenCharacters) {
  const std::string subject = std::string(kMaxErrorSubjectBytes - 1, 'x') + "\xc3\xa9";
  const std::string encoded =
      encode_reason(conflict("no").because(ErrorReason::kNameInUse, subject));
  EXPECT_TRUE(is_utf8(encoded));
  EXPECT_EQ(with_encoded_reason({}, encoded).subject.size(), kMaxErrorSubjectBytes - 1);
}

TEST(ReasonCodec, RecognizesTheErrorsOfGrpc) {
  for (const Error& error :
       {unimplemented("").because(ErrorReason::kUnknownMethod),
        deadline_exceeded("Deadline Exceeded").because(ErrorReason::kCallTimedOut),
        unimplemented("this kernel has no IPVS"), conflict("Deadline Exceeded")}) {
    EXPECT_EQ(with_grpc_reason({error.code, error.message}), error) << error.message;
  }
}

}  // namespace
}  // namespace shoal
