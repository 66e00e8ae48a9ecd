// Defines ROLLCALL_GLIBC_HEAP if glibc manages the heap. The sanitizers have a heap of their own.
#pragma once

#include <cstdlib>

#if defined(__GLIBC__) && !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
#  define ROLLCALL_GLIBC_HEAP
#endif
