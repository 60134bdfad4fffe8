# Counts the tests in the output of one program, and prints the report of tests/run-test. Exits with 1 if any failed.
# Variables: name, status (the program's exit code) and seconds.

function read_count(label) {
    return match($0, label "[0-9]+") ? substr($0, RSTART + length(label), RLENGTH - length(label)) + 0 : 0
}

function add_skip(reason) {
    reasons[++skipped] = reason
}

# Adds the skips that a framework has counted without a reason.
function add_unexplained_skips(count) {
    for (count -= explained; count > 0; count--)
        add_skip("no reason is given")
    explained = 0
}

# Any program: a test or a part of it is skipped. Within unittest, the line follows the test's name.
match($0, /(^|\.\.\. )skipped: /) { add_skip(substr($0, RSTART + RLENGTH)); next }

# Check.
/^[0-9]+%: Checks: / { has_count = 1; ran += read_count("Checks: "); failed += read_count("Failures: ") + read_count("Errors: ") }

# unittest, which prints reasons only with -v.
match($0, /skipped ['"].*['"]$/) { add_skip(substr($0, RSTART + 9, RLENGTH - 10)); explained++ }
/^Ran [0-9]+ tests? in / { has_count = 1; ran += $2 }
/^(OK|FAILED) \(.*\)$/ {
    sub(/expected failures=[0-9]+/, "")
    failed += read_count("failures=") + read_count("errors=")
    add_unexplained_skips(read_count("skipped="))
}

# Node's test runner.
/^ℹ (pass|fail|cancelled|skipped|todo) [0-9]+$/ {
    has_count = 1
    ran += $3
    if ($2 == "fail" || $2 == "cancelled")
        failed += $3
    if ($2 == "skipped" || $2 == "todo")
        add_unexplained_skips($3)
}

# JUnit, whose passes and skips tests/clients/java/report/Reporter.java prints as a shell script does.
/^\[ +[0-9]+ (tests|containers) failed +\]$/ { has_count = 1; failed += $2 }

# Shell scripts.
/^ok [0-9]+: / { checks++ }

END {
    passed = checks + (ran > failed + skipped ? ran - failed - skipped : 0)
    if (status != 0 && failed == 0)
        failed = 1 # It crashed, or does not count its tests.
    else if (passed + failed + skipped == 0 && (has_count || name ~ /_test(\.|$)/))
        failed = 1 # It found no test, or ended before its report.
    else if (passed + failed + skipped == 0)
        passed = 1
    printf "%s: %d passed, %d failed, %d skipped (%d s)\n", name, passed, failed, skipped, seconds
    for (i = 1; i <= skipped; i++)
        printf "skipped: %s: %s\n", name, reasons[i]
    exit failed > 0
}
