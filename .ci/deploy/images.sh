# The part of ./deploy that builds the images, and gets them to the nodes. Each builder leaves them as archives in `work`.
# shellcheck shell=bash disable=SC2154 # ./deploy and its parts share their variables

# Chooses the `builder`, and the `carrier`, which takes the images to the registry or into the cluster.
choose_tools() {
    # Finished programs need no container to be built in.
    [ -z "${ZK_PROGRAMS:-}" ] || builder=${builder:-cargo}
    if [ -z "$builder" ]; then
        if works docker; then builder=docker; elif works podman; then builder=podman; else builder=cargo; fi
    fi
    # shellcheck source=.ci/deploy/cargo.sh
    [ "$builder" != cargo ] || . "$ROOT/.ci/deploy/cargo.sh"
    if [ -z "$registry" ]; then
        carrier=$local_cluster
    # Docker has no flag for such a registry, only a setting of its daemon.
    elif [ "$builder" = cargo ] || { [[ $builder = docker && -n $insecure ]] && has skopeo; }; then
        carrier=skopeo
    else
        carrier=$builder
    fi
}

# True if this engine is installed, runs, and can build.
works() { has "$1" && { [ "$1" = podman ] || docker_can_build; } && "$1" info &> /dev/null; }

# The Containerfiles mount caches, which needs BuildKit. From version 23 on, Docker has that only with its plugin buildx.
docker_can_build() {
    case $(docker --version 2>&1) in
        # Some machines have Podman under this name.
        *podman*) false ;;
        'Docker version '19.* | 'Docker version '20.*) true ;;
        *) docker buildx version &> /dev/null ;;
    esac
}

# Adds to `missing`.
check_tools() {
    if [ "$builder" = cargo ]; then
        check_compilers
    elif ! works "$builder"; then
        missing+=("a running $builder; '$builder info' says what is wrong, and Docker also needs its plugin buildx")
    fi
    if [ -z "$carrier" ]; then
        missing+=("--registry, with a registry that you can push to and the cluster can pull from")
    elif [ "$carrier" != "$builder" ] && ! has "$carrier"; then
        missing+=("the program $carrier")
    fi
}

build() {
    say "1 of 4: building the images for $processors with $builder; the first time takes some minutes"
    if [ "$builder" = cargo ]; then build_with_cargo; else build_with_engine; fi
}

# Nodes keep an image by its tag. So other programs need another tag, and the same ones must restart nothing.
choose_tag() {   # choose_tag FOLDER-OF-THE-PROGRAMS
    local version
    version=$(sed -n 's/^version = "\(.*\)"$/\1/p' "$ROOT/Cargo.toml")
    tag=$version-$(cd "$1" && cat "${PROGRAMS[@]}" | checksum | cut -c -10)
}

build_with_engine() {
    local program container name built=() advice="If the compiler was killed, give $builder's virtual machine more memory"
    case $(uname -m):$processors in
        x86_64:arm64 | arm64:amd64 | aarch64:amd64)
            say "  $builder has to emulate that processor, which takes several times as long"
            advice+=". After 'exec format error', install qemu-user-static, or cross-compile with --builder cargo as root on Debian" ;;
    esac
    for program in "${PROGRAMS[@]}"; do
        # One call of Cargo for all three. Alone, each would want other features of the same dependencies, and compile them again.
        engine_build --file "$ROOT/${program#zookeeper-}/Containerfile" --platform "linux/$processors" --tag "localhost/$program:unfinished" \
            --build-arg "PROFILE=$profile" --build-arg "PROGRAMS=${PROGRAMS[*]}" "$ROOT" >&2 \
            || fail "$builder cannot build the image of $program; see above. $advice"
        container=$("$builder" create --platform "linux/$processors" "localhost/$program:unfinished")
        "$builder" cp "$container:/$program" "$work/$program"
        "$builder" rm "$container" > /dev/null
        built+=("localhost/$program:unfinished")
    done
    choose_tag "$work"
    for program in "${PROGRAMS[@]}"; do
        name=zookeeper-${program#zookeeper-}
        "$builder" tag "localhost/$program:unfinished" "${registry:-localhost}/$name:$tag"
        "$builder" save --output "$work/$name.tar" "${registry:-localhost}/$name:$tag" >&2
    done
    # This only takes the names off.
    "$builder" rmi "${built[@]}" > /dev/null
}

engine_build() {
    if [ "$builder" = podman ]; then
        podman build "$@"
    elif docker buildx version &> /dev/null; then
        # Some of its builders keep the image to themselves without --load. kind cannot import an image with attestations.
        BUILDX_NO_DEFAULT_ATTESTATIONS=1 docker buildx build --load "$@"
    else
        DOCKER_BUILDKIT=1 docker build "$@"
    fi
}

deliver() {
    local name archive
    say "2 of 4: sending the images with the tag $tag to ${registry:-$context}"
    for name in "${IMAGES[@]}"; do
        archive=$work/$name.tar
        case ${registry:+push}:$carrier in
            push:*) push "$archive" "$name:$tag" ;;
            # The Kubernetes of Docker Desktop uses Docker's own images.
            :docker) docker load --quiet --input "$archive" ;;
            :kind) kind load image-archive "$archive" --name "${context#kind-}" ;;
            :k3d) k3d image import "$archive" --cluster "${context#k3d-}" ;;
            :minikube) minikube image load "$archive" --profile "${minikube_profile:-minikube}" ;;
        esac >&2 || fail "$carrier has failed; see above. Repeating this compiles nothing"
    done
}
