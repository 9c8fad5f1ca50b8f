# CMake toolchain for arm64 with Debian's cross compiler. SP_SYSROOT is a folder of extracted arm64 packages, which cross-arm64.sh creates.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_CXX_COMPILER aarch64-linux-gnu-g++)
set(CMAKE_LIBRARY_ARCHITECTURE aarch64-linux-gnu)

if(NOT IS_DIRECTORY "${SP_SYSROOT}")
  message(FATAL_ERROR "Set SP_SYSROOT to a folder of extracted arm64 packages, or run packaging/cross-arm64.sh")
endif()
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES SP_SYSROOT)
set(CMAKE_SYSROOT ${SP_SYSROOT})

set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${SP_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${SP_SYSROOT}/usr/lib/aarch64-linux-gnu/pkgconfig:${SP_SYSROOT}/usr/share/pkgconfig)
set(ENV{PKG_CONFIG_PATH} "")

# A fused multiply and add rounds differently than x86 does, and a seed of the simulator is to give the same trace.
# Without -Wno-psabi, g++ notes at each use of some types that version 10.1 changed how they are passed.
set(CMAKE_CXX_FLAGS_INIT "-ffp-contract=off -Wno-psabi")
# The cross compiler does not find mold.
set(MOLD OFF CACHE FILEPATH "mold, or OFF for the compiler's own linker")

# ctest starts the test programs through this.
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -L ${SP_SYSROOT})
