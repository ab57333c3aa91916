// For libraries that programs of the host preload. Their C library can be as old as glibc 2.17.
#pragma once

// Declares a function that glibc 2.17 has in libpthread or libdl, and today's glibc in libc. A reference with a version also
// names the file, and the old loader refuses it if libc lacks the function. So the reference has no version.
#define MOVED_INTO_LIBC(name) __asm__(".symver " #name "," #name "@")
