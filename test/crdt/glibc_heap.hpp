// Defines ROLLCALL_GLIBC_HEAP if glibc manages the heap. The sanitizers have a heap of their own.
#pragma once

#include <cstdlib>

#if defined(__GLIBC__) && !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
#  define ROLLCALL_GLIBC_HEAP
#endif
#if defined(__has_feature) // clang 14 does not define the sanitizers' macros
#  if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#    undef ROLLCALL_GLIBC_HEAP
#  endif
#endif
