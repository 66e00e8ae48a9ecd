"""The Conan 2 recipe for rollcall::rollcall and rollcall::testing. docs/install.md shows how to use it."""

import re
from pathlib import Path

from conan import ConanFile
from conan.errors import ConanInvalidConfiguration
from conan.tools.build import check_min_cppstd
from conan.tools.cmake import CMake, CMakeDeps, CMakeToolchain, cmake_layout
from conan.tools.files import copy, rmdir

required_conan_version = ">=2.5"


class Rollcall(ConanFile):  # type: ignore[misc]  # Conan has no type annotations.
    name = "rollcall"
    description = "Distributed presence tracking for the C++ Actor Framework"
    license = "BSD-3-Clause"
    topics = ("presence", "actor-framework", "crdt")
    package_type = "library"
    settings = "os", "arch", "compiler", "build_type"
    options = {"shared": [True, False]}
    default_options = {"shared": False}
    exports_sources = ("CMakeLists.txt", "LICENSE", "cmake/*", "include/*", "base/*", "crdt/*", "cluster/*",
                       "actors/*", "host/*", "sim/*")
    test_package_folder = "test/compat/install/conan"

    def set_version(self) -> None:
        project = Path(self.recipe_folder, "CMakeLists.txt").read_text()
        self.version = re.findall(r"project\(\s*rollcall\s+VERSION ([\d.]+)", project)[0]

    def requirements(self) -> None:
        public = {"transitive_headers": True, "transitive_libs": True}
        # No two versions of CAF are binary compatible, and its options change its headers.
        self.requires("caf/[>=1.1 <2 || 0.17.6]", package_id_mode="full_package_mode", **public)
        self.requires("fmt/[>=9 <13]", **public)
        self.requires("openssl/[>=3 <5]", **public)
        self.requires("xxhash/[>=0.8 <1]", libs=False, visible=False)

    def validate(self: ConanFile) -> None:
        check_min_cppstd(self, 20)
        if self.settings.os == "Windows":
            raise ConanInvalidConfiguration("rollcall does not support Windows")
        # A CAF from [platform_requires] is not among the dependencies.
        if self.options.shared and any(x.ref.name == "caf" and x.package_type == "static-library"
                                       for x in self.dependencies.host.values()):
            raise ConanInvalidConfiguration("a shared rollcall and your program would each have their own copy of "
                                            "a static CAF: add -o 'caf/*:shared=True'")

    def layout(self) -> None:
        cmake_layout(self, build_folder="build/conan")

    def generate(self) -> None:
        toolchain = CMakeToolchain(self)
        toolchain.user_presets_path = False
        for part in ("TOOLS", "GATEWAY", "TESTS", "BENCH", "EXAMPLES", "SIMULATION"):
            toolchain.cache_variables[f"ROLLCALL_BUILD_{part}"] = False
        toolchain.cache_variables["ROLLCALL_BOTH_LIBRARIES"] = False
        toolchain.cache_variables["CMAKE_INSTALL_RPATH_USE_LINK_PATH"] = False
        toolchain.generate()
        CMakeDeps(self).generate()

    def build(self) -> None:
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def package(self) -> None:
        CMake(self).install()
        copy(self, "LICENSE", self.source_folder, f"{self.package_folder}/licenses")
        rmdir(self, f"{self.package_folder}/share")
        rmdir(self, f"{self.package_folder}/lib/pkgconfig")  # It has paths into this machine's cache.

    def package_info(self: ConanFile) -> None:
        # Unlike a generated CMake package, rollcall's own checks the CAF, and also finds the system's libraries.
        self.cpp_info.set_property("cmake_find_mode", "none")
        self.cpp_info.builddirs = ["lib/cmake/rollcall"]
        self.cpp_info.libs = ["rollcall"]
        if self.settings.os == "Linux":
            self.cpp_info.system_libs = ["pthread", "dl"]
