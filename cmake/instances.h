// The standard library's templates that nearly every unit uses. The precompiled headers of shell
// code and tests declare these instantiations, and only instances.cc compiles them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#ifndef SHOAL_INSTANCE
#define SHOAL_INSTANCE extern template
#endif

// libstdc++ shares its own instantiation of std::string only up to C++17.
SHOAL_INSTANCE class std::basic_string<char>;
SHOAL_INSTANCE std::string std::operator+(std::string&&, std::string&&);
SHOAL_INSTANCE std::string std::operator+(std::string&&, const std::string&);
SHOAL_INSTANCE std::string std::operator+(std::string&&, const char*);
SHOAL_INSTANCE std::string std::operator+(const std::string&, std::string&&);
SHOAL_INSTANCE std::string std::operator+(const std::string&, const std::string&);
SHOAL_INSTANCE std::string std::operator+(const std::string&, const char*);
SHOAL_INSTANCE std::string std::operator+(const char*, std::string&&);
SHOAL_INSTANCE std::string std::operator+(const char*, const std::string&);

SHOAL_INSTANCE class std::vector<std::string>;
SHOAL_INSTANCE class std::vector<std::string_view>;
SHOAL_INSTANCE class std::vector<uint8_t>;
SHOAL_INSTANCE class std::map<std::string, std::string>;
SHOAL_INSTANCE class std::set<std::string>;
SHOAL_INSTANCE class std::function<void()>;

#ifdef __GLIBCXX__
// These trees hold the code of the map and the set.
SHOAL_INSTANCE class std::_Rb_tree<std::string, std::pair<const std::string, std::string>,
                                   std::_Select1st<std::pair<const std::string, std::string>>,
                                   std::less<std::string>>;
SHOAL_INSTANCE class std::_Rb_tree<std::string, std::string, std::_Identity<std::string>,
                                   std::less<std::string>>;
#endif
