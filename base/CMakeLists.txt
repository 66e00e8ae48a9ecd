# Errors, options, presences and metas as values, and small helpers. The
# standard library only.
rollcall_sources(sources *.cpp)
add_library(rollcall_base STATIC ${sources})
target_include_directories(rollcall_base PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                                                $<BUILD_INTERFACE:${PROJECT_BINARY_DIR}/generated>
                                                $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}>)
# Headers only, so programs that use rollcall do not need it.
target_include_directories(rollcall_base SYSTEM PRIVATE ${XXHASH_INCLUDE_DIR})
target_compile_features(rollcall_base PUBLIC cxx_std_20)
if(ROLLCALL_FIRST_TYPE_ID)
  target_compile_definitions(rollcall_base PUBLIC ROLLCALL_FIRST_TYPE_ID=${ROLLCALL_FIRST_TYPE_ID})
endif()
rollcall_target(rollcall_base)
rollcall_hot(rollcall_base)
rollcall_together(rollcall_base ALONE platform.cpp) # rollcall_portable_test replaces its object
