# Pushes images with docker, podman or skopeo, and says what to do if the registry refuses. ./deploy and .ci/publish share it.
# The caller sets `carrier` to the program, `registry`, `insecure` and a folder `work`, and has `say` and `fail`.
# shellcheck shell=bash disable=SC2154 # the caller's variables

checksum() { if command -v shasum > /dev/null; then shasum -a 256; else sha256sum; fi | cut -c -64; }

# Pushes an archive in Docker's format, which all three programs read.
push() {   # push ARCHIVE REPOSITORY:TAG
    case $carrier in
        # A policy on signatures is for images that others have made.
        skopeo) skopeo --insecure-policy copy ${insecure:+--dest-tls-verify=false} "docker-archive:$1" "docker://$registry/$2" ;;
        podman) podman load --quiet --input "$1" && podman push ${insecure:+--tls-verify=false} "$registry/$2" ;;
        docker) docker load --quiet --input "$1" && docker push "$registry/$2" ;;
    esac
}

# Pushes an empty image to each repository. Nothing less shows that the login may write there, and that the repository exists.
try_registry() {   # try_registry REPOSITORY...
    local repository said
    say "trying the registry $registry"
    for repository in "$@"; do
        empty_image "$registry/$repository:push-check"
        said=$(push "$work/empty/image.tar" "$repository:push-check" 2>&1) && continue
        # A registry with immutable tags says this only to somebody who may push.
        [[ $said != *[Ii]mmutable* ]] || continue
        echo "$said" >&2
        fail "nothing was built, because $carrier cannot push to $registry/$repository; $(registry_advice "$said" "$@")"
    done
}

# Always the same bytes, so that a repeated check adds nothing to the registry. Quay refuses an image without a history.
empty_image() (   # empty_image NAME
    mkdir -p "$work/empty"
    cd "$work/empty" || exit
    head -c 1024 /dev/zero > layer.tar
    printf '{"architecture":"amd64","os":"linux","config":{},"history":[{"created":"1970-01-01T00:00:00Z"}],"rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' \
        "$(checksum < layer.tar)" > config.json
    printf '[{"Config":"config.json","RepoTags":["%s"],"Layers":["layer.tar"]}]' "$1" > manifest.json
    COPYFILE_DISABLE=1 tar -cf image.tar manifest.json config.json layer.tar
)

registry_advice() {   # registry_advice ERROR REPOSITORY...
    local host=${registry%%/*}
    case $(tr '[:upper:]_' '[:lower:] ' <<< "$1") in
        *'name unknown'*) repositories_to_create "${@:2}" ;;
        *'http response to https'* | *x509* | *'tls: '*)
            if [ "$carrier" = docker ]; then
                printf "if it has no TLS that you trust, add %s to insecure-registries in Docker's settings" "$host"
            else
                printf 'if it has no TLS that you trust, add --insecure-registry'
            fi ;;
        *unauthorized* | *denied* | *authentication* | *credentials* | *forbidden* | *'username/password'*)
            printf 'run: %s login %s, as a user who may push there' "$carrier" "$host" ;;
        *'invalid reference'* | *lowercase*) printf 'write the registry as HOST/PATH, with the path in lower case' ;;
        *)
            printf 'check the name %s, and that this machine reaches it' "$host"
            # For a missing repository of ECR, Docker often says only EOF or 404.
            if [[ $host == *.dkr.ecr.* ]]; then printf '. Also, %s' "$(repositories_to_create "${@:2}")"; fi ;;
    esac
}

repositories_to_create() {   # repositories_to_create REPOSITORY...
    local host=${registry%%/*} path region repository
    path=${registry#"$host"} region=${host#*.dkr.ecr.}
    printf 'the registry wants these repositories to be created first:'
    for repository in "$@"; do
        printf '\n  '
        [ "$region" = "$host" ] || printf 'aws ecr create-repository --region %s --repository-name ' "${region%%.*}"
        printf '%s' "${path#/}${path:+/}$repository"
    done
}
