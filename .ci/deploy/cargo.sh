# The part of ./deploy that builds the images without a container engine. It needs Debian or Ubuntu, so it may use GNU's tools.
# shellcheck shell=bash disable=SC2154 # ./deploy and its parts share their variables

# The nodes' processor, as the compilers call it.
rust_processor() { case $processors in amd64) echo x86_64 ;; arm64) echo aarch64 ;; *) uname -m ;; esac; }

# Adds to `missing`. An engine would replace all of this, so that is offered, too.
check_compilers() {
    local before=${#missing[@]} tool wanted found
    if [ "$(uname -s)" != Linux ]; then
        missing+=("a running Docker with its plugin buildx, or Podman")
        return
    fi
    for tool in cc make strip; do has "$tool" || missing+=("the program $tool"); done
    wanted=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' "$ROOT/Cargo.toml")
    found=$(cargo --version 2> /dev/null | cut -d ' ' -f 2) || found=''
    printf '%s\n' "$wanted" "$found" | sort --version-sort --check=quiet || missing+=("Rust $wanted or later${found:+, not $found}; rustup installs it")
    python3 -c 'import sys; sys.exit(sys.version_info < (3, 15))' 2> /dev/null || missing+=("Python 3.15 or later")
    [ -d /usr/share/ca-certificates/mozilla ] || missing+=("the package ca-certificates of Debian or Ubuntu")
    if [ "$(rust_processor)" != "$(uname -m)" ]; then
        # Ubuntu has /etc/debian_version, too, but its servers lack the other processor's packages.
        [[ $EUID = 0 && $(sed -n 's/^ID=//p' /etc/os-release) = debian ]] || missing+=("root on Debian, to install the compilers for $processors")
        has rustup || missing+=("rustup, to install Rust's library for $processors")
    fi
    [ ${#missing[@]} = "$before" ] || missing+=("or, in place of the above, a running Docker with its plugin buildx, or Podman")
}

build_with_cargo() {
    local processor built program name content
    processor=$(rust_processor)
    built=$("$ROOT/.ci/cross" "$processor" "$ROOT/.ci/static" "$profile" "${PROGRAMS[@]}")
    choose_tag "$built"
    "$ROOT/.ci/roots" "$work/roots"
    for program in "${PROGRAMS[@]}"; do
        name=zookeeper-${program#zookeeper-}
        install -s --strip-program="$(command -v "$processor-linux-gnu-strip" || echo strip)" "$built/$program" "$work"
        content=("$work/$program=/$program")
        [ "$program" != zke ] || content+=("$work/roots=/")
        ZK_ARCH=$processor "$ROOT/.ci/image" "$work/$name.tar" "${registry:-localhost}/$name:$tag" \
            --user 1000:1000 --entrypoint "/$program" "${content[@]}" >&2
    done
}
