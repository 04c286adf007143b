# shellcheck shell=bash
# The functions that the provisioning Job of Bitnami's chart, and users' scripts in it, call.

# kafka_common_conf_set FILE KEY VALUE appends: in a properties file, the last value counts.
kafka_common_conf_set() { printf '\n%s=%s\n' "${2:?a key is needed}" "${3?a value is needed}" >>"${1:?a file is needed}"; }

is_empty_value() { [ -z "${1:-}" ]; }

info() { echo "INFO $*" >&2; }
warn() { echo "WARN $*" >&2; }
error() { echo "ERROR $*" >&2; }
