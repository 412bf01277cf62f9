# Writes the source file OUTPUT, which defines fast_path_object() as the bytes of the file OBJECT.
file(READ ${OBJECT} hex HEX)
string(REGEX REPLACE "(..)" "\\\\x\\1" escaped "${hex}")
file(WRITE ${OUTPUT} "#include <string_view>
namespace shoal::vxlan {
std::string_view fast_path_object() {
  using namespace std::literals;
  return \"${escaped}\"sv;
}
}
")
