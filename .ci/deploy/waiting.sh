# The part of ./deploy that waits for pods. It tells at once what holds them up, and what to do.
# shellcheck shell=bash disable=SC2154,SC2016 # ./deploy and its parts share their variables, and templates have their own

# The kubelet tries a pull or a start three times in a minute, and the operator may be replacing the pod meanwhile.
GIVE_UP_SECONDS=60
# Even a healthy pod has warnings in its first seconds, while it waits for its volume.
WARNINGS_AFTER_SECONDS=10
SILENCE_SECONDS=20
# Counts from the last sign of progress, because a rollout takes as long as the ensemble is large.
DEADLINE_SECONDS=600

wait_for_operator() {
    wait_until operator "$OPERATOR" "app.kubernetes.io/name=$OPERATOR,app.kubernetes.io/instance=$OPERATOR" deployment
}
operator_is_ready() { kube_in "$place" rollout status deployment --selector "$selector" --timeout=2s &> /dev/null; }
operator_state() { echo "note waiting for the operator's pods"; }

wait_for_ensemble() {   # wait_for_ensemble NAMESPACE NAME
    wait_until ensemble "$1" "app.kubernetes.io/name=zookeeper,app.kubernetes.io/instance=$2" "zke/$2"
}

# Until the new operator has run a rollout to its end, the status may be ready with the old images. An image of its own stays.
ensemble_is_ready() {
    kube_in "$place" wait --for=condition=Ready "$object" --timeout=2s &> /dev/null || return 1
    [[ -n $(kube_in "$place" get "$object" -o 'jsonpath={.spec.image}') ]] ||
        [[ $(kube_in "$place" get "$object" -o 'jsonpath={.status.workingTemplate}') == *":$tag"* ]]
}

ensemble_state() {
    kube_in "$place" get "$object" -o go-template='
        {{- range .status.conditions}}{{if and (eq .type "Stalled") (eq .status "True")}}
            {{- "fault"}} the ensemble is Stalled ({{.reason}}): {{.message}}. See docs/guide/troubleshooting.md{{"\n"}}
        {{- end}}{{end}}
        {{- with .status.summary.message}}note {{.}}{{"\n"}}{{end}}'
}

# Each look gives lines that begin with `note` or `fault`. A new line is told at once, and faults that last end the wait.
wait_until() {   # wait_until operator|ensemble NAMESPACE SELECTOR-OF-PODS OBJECT
    local place=$2 selector=$3 object=$4 began=$SECONDS spoke=$SECONDS progressed=$SECONDS faultless=$SECONDS
    local told='' lines kind words fault see="see: kubectl -n $2 describe $4"
    until "$1_is_ready"; do
        lines=$(look "$1") || lines="note the cluster does not answer; trying again"
        fault=''
        while read -r kind words; do
            [ "$kind" != fault ] || fault=${fault:-$words}
            [[ -n $words && $told != *"<$words>"* ]] || continue
            say "  $words"
            told+="<$words>" spoke=$SECONDS progressed=$SECONDS
        done <<< "$lines"
        [ -n "$fault" ] || faultless=$SECONDS
        [ $((SECONDS - faultless)) -lt $GIVE_UP_SECONDS ] || fail "the $1 does not get ready: $fault"$'\n'"Repeating this compiles nothing. For more, $see"
        [ $((SECONDS - progressed)) -lt $DEADLINE_SECONDS ] || fail "the $1 has made no progress in ten minutes; $see"
        if [ $((SECONDS - spoke)) -ge $SILENCE_SECONDS ]; then
            say "  still waiting for the $1, after $((SECONDS - began)) s"
            spoke=$SECONDS
        fi
        sleep 1
    done
}

look() {   # look operator|ensemble
    container_faults || return
    "$1_state" || return
    [ $((SECONDS - began)) -lt $WARNINGS_AFTER_SECONDS ] || warnings
}

# A line for each container that cannot be pulled or started, or has crashed.
container_faults() {
    local pod image reason message
    kube_in "$place" get pods --selector "$selector" -o go-template='
        {{- range .items}}{{if not .metadata.deletionTimestamp}}{{$pod := .metadata.name}}
            {{- range .status.containerStatuses}}{{if not .ready}}
                {{- $state := or .state.terminated .state.waiting}}
                {{- if and .state.waiting .lastState.terminated}}{{if eq (print .state.waiting.reason) "CrashLoopBackOff"}}{{$state = .lastState.terminated}}{{end}}{{end}}
                {{- if $state}}{{$pod}} {{.image}} {{$state.reason}} {{printf "%q" (or $state.message "")}}{{"\n"}}{{end}}
            {{- end}}{{end}}
        {{- end}}{{end}}' | while read -r pod image reason message; do
        message=$(last_line "$message")
        case $reason in
            ContainerCreating | PodInitializing | Completed) ;;
            # These words are the same for every pod and every try, so they are told once.
            *Image* | RegistryUnavailable) echo "fault the image $image cannot be pulled: $(pull_advice "$image")" ;;
            OOMKilled) echo "fault $pod is killed for its memory; raise resources.limits.memory" ;;
            *) echo "fault $pod cannot start ($reason): $message; $(start_advice "$message" "$pod")" ;;
        esac
        [ "$reason" != ErrImagePull ] || echo "note $pod: $message"
    done
}

# The last line of a quoted log usually says why. Its time is left out, or each crash would be news.
last_line() { sed -e 's/^"//; s/"$//; s/\(\\n\)*$//; s/.*\\n//; s/\\"/"/g' -e 's/[0-9-]\{10\}T[0-9:.]*Z *//' <<< "$1"; }

pull_advice() {   # pull_advice IMAGE
    if [[ $1 != *":$tag" ]]; then
        echo "correct its name in the manifest or the values, or add a pull Secret for it"
    elif [ -z "$registry" ]; then
        # k3d and minikube report success after a failed import.
        echo "$carrier has not loaded it into the nodes; repeat this, or use --registry"
    elif [ -n "$pull_secret" ]; then
        echo "check that the Secret $pull_secret holds a login for ${registry%%/*}, and that the nodes reach and trust that host"
    else
        echo "if the registry wants a login, add --pull-secret; otherwise check that the nodes reach and trust ${registry%%/*}"
    fi
}

start_advice() {   # start_advice MESSAGE POD
    case $1 in
        *'Permission denied'* | *'Read-only file system'*)
            echo "it cannot write to its volume; name a storage class that heeds fsGroup in spec.storage.storageClass" ;;
        *'exec format error'*) echo "its image is for another processor than its node's" ;;
        *) echo "see: kubectl -n $place logs $2" ;;
    esac
}

# What has no container yet shows its trouble only in events: no node, no volume, or a quota that refuses the pod.
warnings() {
    local pending uid words
    pending=$(kube_in "$place" get pods,pvc,replicasets --selector "$selector" -o go-template='
        {{- range .items}}{{if or (eq (print .status.phase) "Pending") (and (eq .kind "ReplicaSet") .status.conditions)}}{{.metadata.uid}} {{end}}{{end}}') || return
    [ -n "$pending" ] || return 0
    kube_in "$place" get events --field-selector type=Warning,reason!=Failed,reason!=BackOff -o go-template='
        {{- range .items}}{{.involvedObject.uid}} {{printf "%q" (or .message "")}}; see: kubectl -n {{.metadata.namespace}} describe {{.involvedObject.kind}} {{.involvedObject.name}}{{"\n"}}{{end}}' \
        | while read -r uid words; do
            [[ $pending != *"$uid"* ]] || echo "note $words"
        done
}
