# shellcheck shell=bash disable=SC2154
# The reassignment has made another replica the preferred one.
expect "the preferred replica leads" false "$(events '.[0] | .leader == .replicas[0]')"
barnabas elect --all
expect "the preferred replicas lead" true "$(events 'all(.leader == .replicas[0])')"
