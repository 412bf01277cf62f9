#include "base/codec/reason_codec.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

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

TEST(ReasonCodec, RecognizesTheMessagesOfTheReleases) {
  using enum ErrorReason;
  const std::vector<Error> errors = {
      conflict("update out of sequence: service \"web\" was changed").because(kOutOfSequence),
      conflict("network prefix 3k is ambiguous: 3ka, 3kb").because(kAmbiguousPrefix),
      conflict("port 80/tcp is already in use by service \"web\": choose").because(kPortInUse),
      already_exists("network \"shop\" already exists").because(kNameInUse, "shop"),
      already_exists("service \"web\" already exists").because(kNameInUse, "web"),
      not_found("no such service: web").because(kNoSuchService),
      invalid_argument("unknown driver \"weave\": use \"overlay\"").because(kUnknownDriver),
      unimplemented("cannot rotate the root CA, because an older shoald runs on h2")
          .because(kOlderNodes),
      not_found("No such image: r:5000/a:1: add it").because(kNoSuchImage, "r:5000/a:1"),
      not_found("Could not find the file /x in container a").because(kNoSuchFile),
      invalid_argument("exec: \"x\": executable file not found in $PATH").because(kCommandNotFound),
      invalid_argument("exec: \"/x\": stat /x: no such file or directory")
          .because(kCommandNotFound),
      invalid_argument("exec: \"/etc/passwd\": permission denied").because(kCommandNotExecutable),
      unimplemented("").because(kUnknownMethod),
      deadline_exceeded("Deadline Exceeded").because(kCallTimedOut),
      // A name that holds the words of another message must not match.
      not_found("no such network: update out of sequence"),
      not_found("no such network: it is ambiguous: really"),
      already_exists("endpoint \"web\" already exists on network \"shop\""),
      invalid_argument("port 80/tcp is published twice"),
  };
  for (const Error& error : errors) {
    EXPECT_EQ(with_released_reason({error.code, error.message}), error) << error.message;
  }
}

TEST(ReasonCodec, AddsDockersWordsToTheVersionConflictOfTheFirstRelease) {
  const std::string message = "service \"web\" was changed by someone else meanwhile";
  EXPECT_EQ(with_released_reason(conflict(message)),
            conflict("update out of sequence: " + message).because(ErrorReason::kOutOfSequence));
}

}  // namespace
}  // namespace shoal
