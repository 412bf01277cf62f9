# The programs parse packets as root, so they get the flags of Debian's `hardening=+all`. The
# compilers of all supported distributions build position-independent programs by default, and the
# static programs are linked with -static-pie. tests/package/hardening_test.py checks the result.
# Only the presets make warnings errors, so that a newer compiler cannot break a plain build.
add_compile_options(-fstack-protector-strong -Wformat-security)
add_link_options(LINKER:-z,relro,-z,now)

# These assertions check indexes and empty optionals.
add_compile_definitions(_GLIBCXX_ASSERTIONS)

# The checked libc calls need optimization, so tests do not get them, and they would bypass the
# sanitizers' own checks. Ubuntu's compiler defines the macro already.
set(SHOAL_FORTIFY)
if(NOT SHOAL_SANITIZE)
  set(SHOAL_FORTIFY -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
endif()
