#include "api/view/event_view.h"

#include <map>

namespace shoal::cli {

Value event_document(const events::Event& event) {
  const std::map<std::string, std::string> sorted(event.attributes().begin(),
                                                  event.attributes().end());
  Value document;
  if (event.type() == "container" || event.type() == "image") {
    document.set("status", event.action());
    document.set("id", event.id());
  }
  if (const auto image = sorted.find("image");
      image != sorted.end() && event.type() == "container") {
    document.set("from", image->second);
  }
  document.set("Type", event.type());
  document.set("Action", event.action());
  document.set("Actor",
               Value::object({{"ID", event.id()},
                              {"Attributes", Value::Object(sorted.begin(), sorted.end())}}));
  document.set("scope", event.scope());
  document.set("time", event.time() / 1'000'000'000);
  document.set("timeNano", event.time());
  return document;
}

}  // namespace shoal::cli
