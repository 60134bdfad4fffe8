#!/usr/bin/env bash
# `helm test`: prints the doctor's findings, and fails if one is a problem. A warning, such as that of a single node, passes.
# shellcheck source=server/package/chart/scripts/common.sh
. /etc/raftd/scripts/common.sh

require_tools curl jq
report=$(get_json .findings --max-time 30 "$service_url/v1/doctor") || fail "No node is ready, or the request has failed. $report"
jq -r '.findings[] | "\(.severity): \(.problem)"' <<<"$report"
jq -e 'all(.findings[]; .severity != "problem")' <<<"$report" >/dev/null
echo "The doctor finds no problem."
