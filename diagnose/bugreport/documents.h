// Turns the daemon's answers into the JSON documents of a bug report. A table lists the fields that
// a report may hold, so a field that is added to a message stays out until it is listed. No IO.
#pragma once

#include <google/protobuf/message.h>

#include "api/view/value.h"
#include "diagnose/bugreport/redactor.h"

namespace shoal::diagnose::bugreport {

// Gives `redactor` the names that the document will show, and the values that must not appear in
// any text. Call it for all messages before the first call of report_document().
void learn_values(const google::protobuf::Message& message, Redactor& redactor);

cli::Value report_document(const google::protobuf::Message& message, Redactor& redactor);

}  // namespace shoal::diagnose::bugreport
