# Prints `make help` from the makefiles. "## TEXT" after a target describes it, and the last line "##@ TASK" above it in the same file
# names its group. The targets in the variable `first` come before all groups.

function add(group, row) {
    if (!(group in rows))
        groups[++group_count] = group
    rows[group] = rows[group] row
}

BEGIN { add("Start here", "") }

FNR == 1 { task = "Other" }

/^##@ / { add(task = substr($0, 5), "") }

/^[a-z0-9_.-]+:[^#]*## / {
    target = substr($0, 1, index($0, ":") - 1)
    add(index(" " first " ", " " target " ") ? "Start here" : task, sprintf("  make %-21s %s\n", target, substr($0, index($0, "## ") + 3)))
}

END {
    for (i = 1; i <= group_count; i++)
        printf "%s\n%s\n", groups[i], rows[groups[i]]
}
