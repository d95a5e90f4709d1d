# The part of ./deploy that knows the cluster and the manifest.
# shellcheck shell=bash disable=SC2034,SC2154 # ./deploy and its parts share their variables

# The build takes minutes, in which somebody may switch the context. So each call names the one that was confirmed.
kube() { kubectl --context "$context" ${namespace:+--namespace "$namespace"} "$@"; }
kube_in() { kubectl --context "$context" --namespace "$@"; }

# Finds the nodes' processors, and the kind of cluster if it can take images without a registry.
find_cluster() {
    local nodes
    has kubectl || fail "kubectl is missing; install it, and point it at your cluster"
    context=$(kubectl config current-context) || fail "kubectl points at no cluster; set KUBECONFIG, or run kubectl config use-context"
    server=$(kubectl config view --minify -o 'jsonpath={.clusters[0].cluster.server}')
    nodes=$(kube get nodes --request-timeout=20s \
        -o 'jsonpath={range .items[*]}{.status.nodeInfo.architecture} {.metadata.labels.minikube\.k8s\.io/name}{"\n"}{end}') \
        || fail "cannot list the nodes of $server; see above"
    processors=$(cut -d ' ' -f 1 <<< "$nodes" | sort -u | xargs)
    node_count=$(($(wc -l <<< "$nodes")))
    # A profile may have any name, and its context may have been renamed.
    minikube_profile=$(cut -d ' ' -f 2 <<< "$nodes" | sort -u | xargs)
    case $context in
        kind-*) local_cluster=kind ;;
        k3d-*) local_cluster=k3d ;;
        docker-desktop) local_cluster=docker ;;
        minikube) local_cluster=minikube ;;
        *) local_cluster=${minikube_profile:+minikube} ;;
    esac
}

# The namespace of the objects that name none.
usual_namespace() { echo "${namespace:-$(kubectl --context "$context" config view --minify -o 'jsonpath={..namespace}')}"; }

# Finds the manifest's ensembles as NAMESPACE/NAME, and the namespaces that it creates.
read_manifest() {
    local objects kind name own
    ensembles=() new_namespaces=()
    usual=$(usual_namespace)
    # With --local, kubectl only parses the file. A dry run would need the CRD, which comes with the operator.
    objects=$(kubectl annotate --local -f "$manifest" none- -o 'jsonpath={.kind} {.metadata.name} {.metadata.namespace}{"\n"}') \
        || fail "cannot read $manifest; see above"
    while read -r kind name own; do
        [[ -z $namespace || ${own:-$namespace} == "$namespace" ]] || fail "$manifest puts $name into the namespace $own; leave out --namespace"
        case $kind in
            ZooKeeperEnsemble) ensembles+=("${own:-${usual:-default}}/$name") ;;
            Namespace) new_namespaces+=("$name") ;;
        esac
    done <<< "$objects"
    [ ${#ensembles[@]} -gt 0 ] || fail "$manifest has no ZooKeeperEnsemble; examples/demo.yaml shows one"
}

# Adds to `missing`.
check_cluster() {
    local ensemble needed
    case $processors in
        amd64 | arm64) ;;
        *) missing+=("nodes that are all amd64 or all arm64, but the cluster has '$processors'; a release has images for both") ;;
    esac
    kube auth can-i --quiet --all-namespaces create clusterroles || missing+=("the right to create ClusterRoles")
    for ensemble in "${ensembles[@]}"; do
        needed=${ensemble%/*}
        [[ " ${new_namespaces[*]} " == *" $needed "* ]] || kube get namespace "$needed" > /dev/null || missing+=("the namespace $needed")
    done
    check_storage
    [ -z "$pull_secret" ] || find_pull_secret
}

check_storage() {
    local classes default
    classes=$(kube get storageclass \
        -o 'jsonpath={range .items[*]}{.metadata.annotations.storageclass\.kubernetes\.io/is-default-class} {.provisioner}{"\n"}{end}') \
        || missing+=("the right to list StorageClasses")
    default=$(sed -n 's/^true //p' <<< "$classes")
    [[ -n $file || -n $default ]] || missing+=("a default storage class, or a manifest that names one (--file)")
    # Members prefer separate nodes, and do not run as root.
    if [[ $default == *k8s.io/minikube-hostpath* && $node_count -gt 1 ]] && ! grep -Eq 'storageClass|ephemeral' "$manifest"; then
        missing+=("volumes that can be written on every node of minikube; run: minikube addons enable storage-provisioner-rancher --profile ${minikube_profile:-minikube}")
    fi
}

# The operator's namespace may not exist yet, and nor may one that the manifest creates. So the Secret is copied from where it is.
find_pull_secret() {
    local ensemble first=${usual:-default}
    for ensemble in "${ensembles[@]}" "$first" $OPERATOR; do
        pull_secret_home=${ensemble%/*}
        [ -z "$(kube_in "$pull_secret_home" get secret "$pull_secret" --ignore-not-found -o name)" ] || return 0
    done
    missing+=("the Secret $pull_secret; run: kubectl -n $first create secret docker-registry $pull_secret --docker-server=${registry%%/*} --docker-username=USER --docker-password=PASSWORD")
}

copy_pull_secret() {   # copy_pull_secret NAMESPACE
    [ "$1" != "$pull_secret_home" ] || return 0
    kube get namespace "$1" &> /dev/null || kube create namespace "$1" > /dev/null
    # Applied on the server, because a client would repeat the password in an annotation.
    # shellcheck disable=SC2016 # variables of the template
    kube_in "$pull_secret_home" get secret "$pull_secret" -o go-template='{"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "{{.metadata.name}}"}, "type": "{{.type}}",
        "data": { {{$comma := ""}}{{range $key, $value := .data}}{{$comma}}"{{$key}}": "{{$value}}"{{$comma = ","}}{{end}} }}' \
        | kube_in "$1" apply --server-side --field-manager deploy -f - > /dev/null \
        || fail "cannot copy the Secret $pull_secret from $pull_secret_home to $1; if another one of that name is there, delete it, or choose another name"
}

# A patch, so that the user's next `kubectl apply` of the manifest leaves the name where it is.
add_pull_secret() {   # add_pull_secret NAMESPACE ENSEMBLE
    local names name list=''
    copy_pull_secret "$1"
    names=$(kube_in "$1" get "zke/$2" -o 'jsonpath={.spec.imagePullSecrets[*].name}')
    [[ " $names " != *" $pull_secret "* ]] || return 0
    for name in $names $pull_secret; do list+="${list:+,}{\"name\": \"$name\"}"; done
    kube_in "$1" patch "zke/$2" --type merge --patch "{\"spec\": {\"imagePullSecrets\": [$list]}}" > /dev/null
}
