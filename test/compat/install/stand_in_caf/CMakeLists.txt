# The targets and the version of CAF 1.1.0, as a project that fetches CAF sees them, without any code.
# The tests only configure it.
cmake_minimum_required(VERSION 4.4)
project(CAF VERSION 1.1.0 LANGUAGES CXX)
set(CAF_VERSION ${PROJECT_VERSION} CACHE INTERNAL "")
foreach(part core io)
  add_library(libcaf_${part} INTERFACE)
  add_library(CAF::${part} ALIAS libcaf_${part})
  install(TARGETS libcaf_${part} EXPORT CAFTargets)
endforeach()
install(EXPORT CAFTargets DESTINATION lib/cmake/CAF NAMESPACE CAF::)
