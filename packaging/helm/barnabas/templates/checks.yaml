{{- /* Refuses the values that the schema cannot judge. This file renders no object. */}}
{{- $values := .Values }}
{{- $replicas := int $values.brokers.replicas }}

{{- if not $values.image.repository }}
{{- fail "image.repository: set this to where you have pushed the image, such as registry.example.com/barnabas" }}
{{- end }}
{{- if regexMatch ":[^/]*$" $values.image.repository }}
{{- fail "image.repository: put the tag in image.tag" }}
{{- end }}
{{- if not (regexMatch "^[a-z][a-z0-9-]*$" (include "barnabas.fullname" .)) }}
{{- fail "fullnameOverride: set this, because a Service's name must begin with a letter and have no dots, unlike the release's name" }}
{{- end }}

{{- $zookeeper := include "barnabas.zookeeperKind" . }}
{{- if eq $zookeeper "apache" }}
{{- if $values.zookeeper.connect }}
{{- fail "zookeeper.connect: this names an existing ZooKeeper, but zookeeper.apache.enabled starts a new one; set only one of them" }}
{{- end }}
{{- range list "image" "replicas" "persistence" }}
{{- if not (get $values.zookeeper.apache .) }}
{{- fail (printf "zookeeper.apache.%s: this is missing; use --reset-then-reuse-values in place of --reuse-values" .) }}
{{- end }}
{{- end }}
{{- end }}

{{- $racks := $values.brokers.racks }}
{{- if and (kindIs "slice" $racks) (lt (len $racks) $replicas) }}
{{- fail (printf "brokers.racks: %d brokers need as many entries, but there are %d" $replicas (len $racks)) }}
{{- end }}
{{- if and ($values.serviceAccount).annotations (not $values.serviceAccount.create) }}
{{- fail "serviceAccount.annotations: this has no effect without serviceAccount.create=true" }}
{{- end }}

{{- if or $values.sasl.existingSecret $values.acls.enabled }}
{{- if not $values.zookeeper.existingSecret }}
{{- fail "zookeeper.existingSecret: SASL and ACLs require a login to ZooKeeper, or any client of ZooKeeper could rewrite users and ACLs" }}
{{- end }}
{{- if and $values.console.enabled (not $values.console.existingSecret) }}
{{- fail "console.existingSecret: SASL and ACLs require console users, because the console has the brokers' rights. Or set console.enabled=false" }}
{{- end }}
{{- if and (eq $zookeeper "embedded") (not $values.zookeeper.embedded.allowUnauthenticatedPeers) }}
{{- fail "zookeeper.connect: SASL and ACLs require Apache ZooKeeper, because the embedded servers do not authenticate each other. Set this or zookeeper.apache.enabled=true. To accept the risk instead, set zookeeper.embedded.allowUnauthenticatedPeers=true" }}
{{- end }}
{{- end }}
{{- if and (eq $values.tls.clientAuth "required") (not $values.tls.existingSecret) }}
{{- fail "tls.clientAuth: client certificates need tls.existingSecret" }}
{{- end }}
{{- if and $values.acls.enabled (not $values.sasl.existingSecret) }}
{{- if ne $values.tls.clientAuth "required" }}
{{- fail "acls.enabled: ACLs need sasl.existingSecret or tls.clientAuth=required, or all clients in Kubernetes would be the same anonymous user" }}
{{- end }}
{{- if not $values.acls.superUsers }}
{{- fail "acls.superUsers: list the subject of the brokers' certificate, such as User:CN=barnabas, or the brokers could not replicate" }}
{{- end }}
{{- end }}
{{- if and $values.acls.superUsers (not $values.acls.enabled) }}
{{- fail "acls.superUsers: this has no effect without acls.enabled=true" }}
{{- end }}

{{- $external := $values.external }}
{{- if and $external.addresses (lt (len $external.addresses) $replicas) }}
{{- fail (printf "external.addresses: %d brokers need as many addresses, but there are %d" $replicas (len $external.addresses)) }}
{{- end }}
{{- $inside := include "barnabas.protocol" . }}
{{- $outside := include "barnabas.externalProtocol" . }}
{{- $outsideCertificates := eq (include "barnabas.externalClientAuth" .) "required" }}
{{- if and (not $external.addresses) (or $external.securityProtocol ($external.tls).existingSecret ($external.tls).clientAuth) }}
{{- fail "external.addresses: external.securityProtocol and external.tls have no effect without addresses" }}
{{- end }}
{{- if hasSuffix "SSL" $outside }}
{{- if not (or $values.tls.existingSecret ($external.tls).existingSecret) }}
{{- fail (printf "external.tls.existingSecret: %s needs a certificate" $outside) }}
{{- end }}
{{- else if hasSuffix "SSL" $inside }}
{{- fail (printf "external.securityProtocol: %s is weaker than %s, which the listener in Kubernetes has" $outside $inside) }}
{{- else if or ($external.tls).existingSecret $outsideCertificates }}
{{- fail (printf "external.tls: this has no effect on a listener with the protocol %s" $outside) }}
{{- end }}
{{- /* A password may take the place of a certificate, or the reverse. ACLs need one inside, and so outside. */}}
{{- $insideProofs := without (list (hasPrefix "SASL" $inside) (eq $values.tls.clientAuth "required")) false }}
{{- $outsideProofs := without (list (hasPrefix "SASL" $outside) $outsideCertificates) false }}
{{- if lt (len $outsideProofs) (len $insideProofs) }}
{{- fail "external.securityProtocol, external.tls.clientAuth: the external listener would have weaker authentication than the listener in Kubernetes" }}
{{- end }}
{{- if and $external.loadBalancerSourceRanges (ne $external.serviceType "LoadBalancer") }}
{{- fail "external.loadBalancerSourceRanges: this needs external.serviceType=LoadBalancer" }}
{{- end }}
{{- $taken := dict }}
{{- range $id, $address := $external.addresses }}
{{- if and $address.nodePort (eq $external.serviceType "ClusterIP") }}
{{- fail (printf "external.addresses[%d].nodePort: a Service of the type ClusterIP has no node port" $id) }}
{{- end }}
{{- $needs := list (printf "the address %s:%v" (lower $address.host) $address.port) }}
{{- if or $address.nodePort (eq $external.serviceType "NodePort") }}
{{- $needs = append $needs (printf "the node port %v" ($address.nodePort | default $address.port)) }}
{{- end }}
{{- range $needs }}
{{- if hasKey $taken . }}
{{- fail (printf "external.addresses[%d]: broker %d already has %s" $id (get $taken .) .) }}
{{- end }}
{{- $_ := set $taken . $id }}
{{- end }}
{{- end }}
{{- if and $external.addresses (eq $external.serviceType "LoadBalancer") (not $outsideProofs) (not $external.loadBalancerSourceRanges) (ne ($external.securityProtocol | default "") "PLAINTEXT") }}
{{- fail "external.addresses: anyone who reaches the load balancers could read and delete all topics; require a login with sasl.existingSecret, external.securityProtocol or external.tls.clientAuth, or set external.loadBalancerSourceRanges, or write out external.securityProtocol=PLAINTEXT" }}
{{- end }}
