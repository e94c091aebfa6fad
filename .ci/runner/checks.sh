# shellcheck shell=bash
# Runs the checks of .ci/run and counts their outcomes. The counts are in files, so that checks may run in the background.
results=$PWD/artifacts/ci
stage= # the one that is running

clear_results() {
  # Two runs would mix their counts. Only this shell's child holds the lock, because build servers outlive the run.
  local answer
  mkdir -p "$results"
  read -r answer < <(flock -w 3 "$results.lock" sh -c "echo locked; exec tail --pid=$$ -s 0.1 -f /dev/null >/dev/null 2>&1" 2>&1)
  [ "$answer" = locked ] || { echo "another .ci/run is using this checkout" >&2; return 1; }
  rm -rf "$results" && mkdir -p "$results" && touch "$results"/{counts,failures,findings,checks.tsv,stages.tsv}
}

count() { # count PASSED FAILED SKIPPED
  # A failure that a full disk does not record must still end the run.
  echo "$stage $*" >>"$results/counts" || kill $$
}

fail() { # fail WHAT: the summary repeats it, where a shortened log still has it
  count 0 1 0
  printf 'FAILED: %s: %s\n' "$stage" "$1" | tee -a "$results/failures"
}

command_not_found_handle() { fail "there is no command $1" >&2; return 127; }

has_failed() { grep -q "^$1 [0-9]* [1-9]" "$results/counts"; }

print_totals() { # fails if anything failed
  awk '{ passed += $2; failed += $3; skipped += $4 }
    END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped; exit (failed > 0 || passed == 0) }' \
    "$results/counts"
}

timed() { # timed NAME COMMAND...
  local started=$SECONDS code=0
  timeout --kill-after 1m 40m "${@:2}" </dev/null & # the limit only ends a hang
  trap 'kill $!; exit 130' INT TERM # timeout has a process group of its own
  wait $! || code=$?
  trap - INT TERM
  printf '%d\t%s\t%s\n' $((SECONDS - started)) "$stage" "$1" >>"$results/checks.tsv"
  return $code
}

check() { # check NAME COMMAND...
  if timed "$@"; then
    count 1 0 0
    printf 'passed: %s\n' "$1"
  else
    fail "$1"
  fi
}

# What a fresh seed finds was most likely there before this change. So it is in the summary, and fails only in .ci/long.
explore() { # explore NAME COMMAND...
  local log=$results/$stage-${1// /-}.log
  timed "$@" 2>&1 | tee "$log" || {
    printf 'FOUND: %s ended with %d: %s\n' "$1" $? "${*:2}"
    grep -E -m 4 '^failed |^timeout: |FAILED' "$log" | cut -c 1-400 || true
  } >>"$results/findings"
}

run_tests() { # run_tests NAME COMMAND...: the command takes the options of `dotnet test`, and prints its counts
  local log=$results/$1.log code=0 passed failed skipped
  timed "$@" --report-xunit-ctrf --results-directory "$results/$1" 2>&1 | tee "$log" || code=$?
  number_of() { sed -n "s/^ *$1: *\([0-9]*\).*/\1/p" "$log" | tail -n 1 | grep . || echo 0; }
  passed=$(number_of succeeded) failed=$(number_of failed) skipped=$(number_of skipped)
  count "$passed" "$failed" "$skipped"
  grep -A 20 -m 4 '^failed ' "$log" | cut -c 1-400 >>"$results/failures"
  [ $code = 0 ] || [ "$failed" != 0 ] || fail "${*:2} ended with $code"
  [ $((passed + failed)) != 0 ] || fail "no test ran"
  [ "$skipped" = 0 ] || fail "tests were skipped: here nothing that they need may be missing"
}
