# shellcheck shell=bash disable=SC2154
# A client without a route to the pods writes to and reads from each broker, with a password only.
cd secured || exit
outside() { ip netns exec outside /ext4/bin/barnabas "$@" --bootstrap-server "$node:30090"; }
write_login() {
	cat >client.properties <<-END
		security.protocol=SASL_SSL
		ssl.truststore.type=PEM
		ssl.truststore.location=ca.crt
		sasl.mechanism=SCRAM-SHA-512
		sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="billing" password="$1";
	END
}
refused ip -n outside route get "$(kubectl get pod barnabas-0 -o 'jsonpath={.status.podIP}')"

write_login billing-secret
expect "the leaders" '[0,1,2]' "$(barnabas topic describe orders --no-findings -o json | jq -c '[.topics[0].partitions[].leader] | unique')"
for partition in {0..5}; do
	echo "$partition" | outside produce orders --partition "$partition" --command-config client.properties
done
outside kafka-console-consumer --consumer.config client.properties --topic orders --group billing --from-beginning \
	--max-messages 6 --timeout-ms 120000 >records
expect "the records" "$(seq 0 5)" "$(sort records)"

refused outside topic create other --command-config client.properties
grep -i authoriz refusal
write_login wrong
refused outside topic list --command-config client.properties
grep -i authentication refusal
