{{- if not (.Values.gateway).only }}
{{- /* Renders nothing. Rejects invalid combinations of values; values.schema.json validates individual values. */}}
{{- $deployment := include "deployment" . | fromYaml }}
{{- $config := include "config" . | fromYaml }}
{{- $standby := .Values.standby | default dict }}
{{- $switchover := .Values.switchover | default dict }}
{{- $policy := .Values.networkPolicy | default dict }}
{{- $hasSwitchover := or $switchover.sourceMembers $switchover.advertise ($switchover.loadBalancer).enabled }}
{{- $manualOnly := dict "switchover" $hasSwitchover "standby.advertise" $standby.advertise "standby.loadBalancer" ($standby.loadBalancer).enabled }}
{{- $standbySecret := include "secretOf" (dict "root" . "side" "standbyPeer") }}

{{- range $value, $flag := dict "sourceKind" "source" "mode" "mode" }}
{{- with get ($.Values.config | default dict) $flag }}
{{- fail (printf "config.%s has no effect on the chart: remove it, and set %s to %s" $flag $value (lower .)) }}
{{- end }}
{{- end }}

{{- if eq $deployment.sourceKind "zookeeper" }}
{{- if not (or $deployment.sourceEndpoints $deployment.clientEndpoints) }}
{{- fail "source is required: set it to the quorum ports of all ZooKeeper servers, or set zookeeper.clientEndpoints if only the client ports are open" }}
{{- end }}
{{- if and (not $deployment.sourceEndpoints) (or $deployment.isHa (gt (int .Values.replicas) 1)) }}
{{- fail "replicas: several pods (ha) need ZooKeeper's quorum ports in `source`. With client ports only, run one pod without config.ha" }}
{{- end }}
{{- else if (.Values.zookeeper).clientEndpoints }}
{{- fail "zookeeper.clientEndpoints needs sourceKind: zookeeper" }}
{{- else if not (or .Values.source $deployment.sourceEndpoints) }}
{{- fail "source is required: set it to the client URLs of the source cluster" }}
{{- end }}

{{- if and (or $deployment.keepsHistory $config.archive) (eq $deployment.sourceKind "zookeeper") }}
{{- fail "historyRetention and archive need an etcd source, not sourceKind: zookeeper" }}
{{- end }}

{{- $archive := .Values.archive | default dict }}
{{- if $config.archive }}
{{- if not (or (get $config "archive-recipient") (include "isTrue" (get $config "archive-unencrypted") | eq "true")) }}
{{- fail "archive.recipients is required: list the public key that `age-keygen` prints, or set config.archive-unencrypted" }}
{{- end }}
{{- if ne $config.archive (ternary $config.archive "/archive" (empty $archive.volumeClaim)) }}
{{- fail "archive.volumeClaim replaces archive.url and config.archive: set only one of them" }}
{{- end }}
{{- if not (or $deployment.hasBucket $archive.volumeClaim) }}
{{- fail "config.archive names a folder, which would be lost with the pod's volume: set archive.volumeClaim instead" }}
{{- end }}
{{- if not $deployment.keepsHistory }}
{{- fail "an archive uploads the local history, so historyRetention cannot be 0" }}
{{- end }}
{{- else if compact (values $archive) }}
{{- fail "archive.url or archive.volumeClaim is required with the other values under archive" }}
{{- end }}
{{- if and (not $deployment.hasStandby) (or $deployment.isHa (gt (int .Values.replicas) 1) (include "hasGateway" .)) }}
{{- fail "several pods (ha) and gateways need a standby: set mode and destination, or run one pod without them" }}
{{- end }}

{{- if $deployment.isReplicaMode }}
{{- if not $deployment.hasLearner }}
{{- fail (printf "replica mode needs sourceKind: raft, not %s" $deployment.sourceKind) }}
{{- end }}
{{- if and (gt (int .Values.replicas) 1) (not $deployment.isHa) }}
{{- fail "replicas: several pods need ha. Remove config.ha" }}
{{- end }}
{{- end }}

{{- if $deployment.hasAdoptedStandby }}
{{- range list "standby-listen" "standby-advertise" "switchover-listen" "switchover-advertise" }}
{{- $_ := set $manualOnly (printf "config.%s-peer-urls" .) (get $config (printf "%s-peer-urls" .)) }}
{{- end }}
{{- range $value, $isSet := $manualOnly }}
{{- if $isSet }}
{{- fail (printf "%s applies only to a manual standby (standby.peers without config.virtual-member-ports). Remove it: an adopted standby uses `advertise` and `loadBalancer`, also for switchovers" $value) }}
{{- end }}
{{- end }}
{{- if and (gt (int .Values.replicas) 1) (not (contains "$(POD_NAME)" (include "advertised" .))) }}
{{- fail "advertise: with several pods, each needs its own address. Put $(POD_NAME) in it" }}
{{- end }}
{{- if and .Values.loadBalancer.enabled (not .Values.advertise) (not .Values.maintenance) }}
{{- fail "advertise is required with a load balancer, because the standby stores it. If the address is not known yet, install with maintenance=true first" }}
{{- end }}
{{- if and (or $standbySecret (join "," $deployment.standbyPeers | contains "https://")) (eq (include "scheme" .) "http") }}
{{- fail "tls.peer is required: the virtual members of an adopted standby use TLS only if the learner does. If only the standby's peers use TLS, set up a manual standby" }}
{{- end }}

{{- else if $deployment.hasManualStandby }}
{{- if $deployment.isHa }}
{{- if ($standby.loadBalancer).enabled }}
{{- fail "standby.loadBalancer: with several pods (ha), each needs its own address. Use `loadBalancer`, which then serves the virtual members too" }}
{{- end }}
{{- if and (gt (int .Values.replicas) 1) (not (contains "$(POD_NAME)" (include "standbyHost" .))) }}
{{- fail "standby.advertise: with several pods, each needs its own address. Put $(POD_NAME) in it" }}
{{- end }}
{{- if ($switchover.loadBalancer).enabled }}
{{- fail "switchover.loadBalancer: with several pods (ha), each needs its own address. Use `loadBalancer`, which then serves the switchover ports too" }}
{{- end }}
{{- if get $config "switchover-advertise-peer-urls" }}
{{- fail "config.switchover-advertise-peer-urls: with several pods (ha), each needs its own URLs. Use switchover.advertise instead" }}
{{- end }}
{{- if $deployment.switchoverPorts }}
{{- $pods := max 1 .Values.replicas }}
{{- if and (gt $pods 1) (not (contains "$(POD_NAME)" (include "switchoverHost" .))) }}
{{- fail "switchover.advertise: with several pods, each needs its own address. Put $(POD_NAME) in it, or in `advertise`, its default" }}
{{- end }}
{{- /* Each pod serves at least one of the n + 1 virtual members. The switch back adds them to the standby. */}}
{{- range $cluster, $members := dict "source" (int $switchover.sourceMembers) "standby" (len $deployment.standbyPeers) }}
{{- if and $members (gt $pods (add1 $members)) }}
{{- fail (printf "replicas: switchovers allow at most %d pods, one more than the %s has voting members" (add1 $members) $cluster) }}
{{- end }}
{{- end }}
{{- if le (mul (len $deployment.switchoverPorts) $pods) (int $switchover.sourceMembers) }}
{{- fail "config.switchover-listen-peer-urls: together, the pods need one URL more than the source has voting members. Remove it to let the chart choose them" }}
{{- end }}
{{- end }}
{{- end }}
{{- if le (mul (len $deployment.virtualMembers) (max 1 .Values.replicas)) (len $deployment.standbyPeers) }}
{{- fail "config.standby-listen-peer-urls: replica mode needs one URL more than the standby has real members. Remove it to let the chart choose them" }}
{{- end }}
{{- $isTls := eq (first $deployment.virtualMembers).scheme "https" }}
{{- if and $isTls (not (or (get $config "standby-peer-cert-file") (get $config "peer-cert-file"))) }}
{{- fail "standby.peers are https URLs, so the virtual members need a certificate: set tls.standbyPeer" }}
{{- end }}
{{- if and $standbySecret (not $isTls) }}
{{- fail "tls.standbyPeer is set, but standby.peers are http URLs, so the certificate would not be used" }}
{{- end }}
{{- if and (or $switchover.advertise ($switchover.loadBalancer).enabled) (not $deployment.switchoverPorts) }}
{{- fail "switchover.sourceMembers is required: set it to the number of the source's voting members" }}
{{- end }}
{{- if and ($switchover.loadBalancer).enabled $switchover.sourceMembers (not $switchover.advertise) }}
{{- fail "switchover.advertise is required with a load balancer: set it to a DNS name or address of that load balancer" }}
{{- end }}
{{- if and $switchover.sourceMembers (ne $isTls (eq (include "scheme" .) "https")) }}
{{- fail "switchover: both clusters will use the learner's port, so set tls.peer if and only if standby.peers are https URLs" }}
{{- end }}

{{- else }}
{{- $replicaOnly := dict "standby.peers" $standby.peers "tls.standbyPeer" $standbySecret "networkPolicy.standbyMembers" $policy.standbyMembers }}
{{- range $value, $isSet := merge $replicaOnly $manualOnly }}
{{- if $isSet }}{{ fail (printf "%s needs mode: replica" $value) }}{{ end }}
{{- end }}
{{- end }}

{{- if not (or $deployment.destEndpoints (not $deployment.hasStandby) (and $deployment.hasManualStandby $deployment.standbyPeers)) }}
{{- fail "destination is required: set it to the client URLs of the standby cluster. For an archive alone, set archive.url and omit mode" }}
{{- end }}

{{- /* An ingress rule with an empty `from` would admit everyone. */}}
{{- if and $deployment.hasLearner (or $policy.enabled $policy.standbyMembers) (not $policy.members) }}
{{- fail "networkPolicy.members is required: list the source's members, which must reach the learner on port 2390" }}
{{- end }}
{{- end }}
