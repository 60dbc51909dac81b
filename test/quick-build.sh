# Makes Go compile faster for tests. `make test`, the race suite and .ci/run source this file, so they share one build cache.
#
# Compiling is most of a first test run. Without debug information and inlining, go-redis takes 12 s instead of 35, and
# controlplane/rest 9 s instead of 16. The standard library and the model code keep inlining, because tests compute there.
if [[ ${GOFLAGS:-} != *-toolexec* ]]; then
  export GOFLAGS="${GOFLAGS:-} '-toolexec=env GOGC=400 GOMEMLIMIT=1GiB' '-gcflags=all=-dwarf=false -l' -gcflags=std=-dwarf=false"
  GOFLAGS+=" -gcflags=github.com/tunemesh/tunemesh/trainer/lm/...=-dwarf=false"
  # Like a release. This saves compiling NVIDIA's library and starting the C linker; the race suite includes both.
  export CGO_ENABLED=0
  # The same as in the Makefile, because it is part of the cache key.
  export CGO_CFLAGS=${CGO_CFLAGS:--O2 -g -Wno-deprecated-declarations}
fi
