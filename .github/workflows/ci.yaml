# This workflow has not been run: the project has no repository on GitHub.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The tests take programs from Debian's packages. Those that inject faults need root, network namespaces and loop mounts.
    container:
      image: rust:1.95-bookworm
      options: --init --privileged --cgroupns=host --volume /dev:/dev
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
      - name: Let root use the runner's clone
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
        env:
          # The project's cluster is not tested inside a container.
          ZK_E2E_KUBERNETES: "no"
      - if: github.ref_type == 'tag'
        run: e2e/kerberos-image
      - if: github.ref_type == 'tag'
        run: .ci/release target/upload
      - if: github.ref_type == 'tag'
        uses: actions/upload-artifact@v4
        with:
          name: release
          path: target/upload
