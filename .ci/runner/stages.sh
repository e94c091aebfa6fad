# shellcheck shell=bash disable=SC2034 # .ci/run reads the tables
# The stages of .ci/run, in the order in which they start.
stages=(lint build docs bench simulation unit fuzzing native interop end-to-end release stress)

declare -A prerequisites=(
  [unit]=build [fuzzing]=build [native]=build [docs]=build [simulation]=build
  [end-to-end]=native [interop]=native [release]=native [stress]=native
)

# From Debian. .ci/interop and .ci/image install more.
declare -A packages=(
  [lint]=pyflakes3
  [unit]="openssl python3"
  [native]="gcc zlib1g-dev"
  [docs]=python3
  [end-to-end]="curl iproute2 openssl python3"
  [release]="buildah curl iproute2 lintian openssl systemd unzip"
)

# A lane runs its stages in the background, beside all later ones. Stages whose results do not depend on the clock take only the
# processor time that the others leave. The tests of real processes wait much of the time, so their two stages overlap.
declare -A lanes=([docs]=computing [bench]=computing [simulation]=computing [interop]=waiting)
declare -A niceness=([computing]=19 [waiting]=0)

# The tests of the collection RunsAlone have a stage of their own, which begins when no other tests run.
declare -A awaited=([stress]=waiting)
mapfile -t alone < <(git grep --untracked -lF 'typeof(RunsAlone)' tests | sed -E 's,.*/(.*)\.cs,*.\1,')

export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1
export DOTNET_TieredPGO=0 # compilers and tests end before profiling them pays
export DOTNET_TC_CallCountThreshold=0x800 # and most of their methods run too rarely to repay a second compilation
export DOTNET_EnableWriteXorExecute=0 # remapping pages slows down the JIT; native executables have none
unset QUORATE_BIN QUORATE_INTEROP # they select tests
simulator=tests/server/Quorate.Simulation/bin/Release/net11.0/Quorate.Simulation
client_simulator=tests/client/Quorate.Client.Simulation/bin/Release/net11.0/Quorate.Client.Simulation
fresh_seed=$((RANDOM * 32768 + RANDOM))

stage_lint() {
  local scripts python
  check "installation of the linters" .ci/tools linters console
  PATH=$PWD/artifacts/linters/bin:$PATH
  mapfile -t scripts < <(git grep --untracked -lE '^#(!.*[/ ](ba)?sh$| shellcheck shell=)' -- ':!*.md' ':!*.cs')
  check shellcheck shellcheck "${scripts[@]}"
  mapfile -t python < <(git ls-files -co --exclude-standard '*.py'; git grep --untracked -l '^#!.*python' -- ':!*.py' ':!*.md')
  check pyflakes pyflakes3 "${python[@]}"
  check actionlint actionlint
  check "planted bugs still apply" tests/plant-bugs --check
  check "the logic of .ci/run" .ci/test-run
  check "the refusal of an old runtime" .ci/packaging/test-runtime
  check "types, rules and format of the console" npm run --silent --prefix src/programs/console check
  check "rules of the JavaScript in tests" npm run --silent --prefix src/programs/console check-tests
  # The build runs the style rules and the analyzers of `dotnet format`, and a test checks the order of the imports.
  check "dotnet format" dotnet format whitespace --folder --verify-no-changes --exclude '**/obj/**' '**/bin/**' artifacts
}

stage_build() {
  RunAnalyzers=true check build dotnet build -c Release -v quiet # Release builds leave them out otherwise
}

stage_unit() {
  check "first steps" timeout 300 dotnet run -c Release --no-build --project samples/FirstSteps -- --once
  # No test may depend on such variables. The feed of packages needs no proxy here, because the build has restored them.
  http_proxy=http://127.0.0.1:1 no_proxy=localhost,127.0.0.1 ETCD_NAME=other ETCDCTL_USER=no:body AWS_PROFILE=missing \
    run_tests unit dotnet test -c Release --max-parallel-test-modules 1 # the command of the README
  # The file layer of Windows and macOS.
  QUORATE_PORTABLE_FILES=1 run_tests portable-files \
    dotnet test -c Release --no-build --project tests/server/Quorate.Storage.Tests --filter-not-class '*Crash*'
}

stage_fuzzing() {
  check parsers tests/server/Quorate.Fuzzing/bin/Release/net11.0/Quorate.Fuzzing --seed 1 --inputs 20000 --seconds 3
}

stage_native() {
  # Publishing often leaves a processor idle, which the downloads use. Should they fail, .ci/interop tries again and reports why.
  if is_planned interop || is_planned stress; then timed "downloads for interop" .ci/interop --install >/dev/null 2>&1 & fi
  check publish ./publish.sh artifacts/bin
  wait
  has_failed native || check smoke .ci/smoke artifacts/bin
}

stage_docs() {
  check "documentation site" docs/build
}

stage_bench() {
  check "format, vet and build of the Go load" .ci/go-build bench/go-load artifacts/go-load
}

stage_simulation() {
  check simulation $simulator --seeds 60 --first-seed 70001
  check "failing calls" $simulator --calls --minutes 0.25 --first-seed 1
  check "simulation of locks" $simulator --locks --seeds 100 --first-seed 1
  check "simulation of memory" $simulator --memory --seeds 15 --first-seed 1
  check "client simulation" $client_simulator --seeds 40 --first-seed 1
  check "simulation of joining" $client_simulator --joining --seeds 50 --first-seed 1
  check "simulation of moving clients" $client_simulator --moving --seeds 4 --first-seed 1
  explore "fresh seeds" $simulator --seeds 10 --first-seed $fresh_seed
}

stage_end-to-end() {
  export QUORATE_BIN=$PWD/artifacts/bin
  run_tests end-to-end dotnet test -c Release --no-build --project tests/programs/Quorate.EndToEnd.Tests
}

stage_interop() {
  export QUORATE_BIN=$PWD/artifacts/bin
  run_tests interop .ci/interop --no-build --filter-not-class "${alone[@]}"
  explore "fresh random requests" timeout --verbose 300 env QUORATE_FIRST_SEED=$fresh_seed QUORATE_SEEDS=1 \
    .ci/interop --no-build --filter-class '*DifferentialTests'
}

stage_release() {
  check release .ci/release artifacts/bin
}

stage_stress() {
  export QUORATE_BIN=$PWD/artifacts/bin
  run_tests stress .ci/interop --no-build --filter-class "${alone[@]}"
}
