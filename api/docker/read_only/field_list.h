// FieldList names the members of a JSON document that a client may see. It does no IO.
#pragma once

#include <boost/json/value.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace shoal::api::docker {

class FieldList {
 public:
  // In "Id Config{Image Labels}", a name alone allows the whole member, and braces allow parts of
  // it. "*" stands for any name. The list of an array applies to each of its items.
  explicit FieldList(std::string_view text) { read(text); }

  // Empties every string, array and object that is not listed. Numbers and booleans stay, and so do
  // the names of the members, so that clients find the shape that they expect.
  void apply(boost::json::value& document) const;

 private:
  FieldList() = default;
  void read(std::string_view& text);

  std::string name_;
  std::vector<FieldList> members_;
};

}  // namespace shoal::api::docker
