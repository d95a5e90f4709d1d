# This workflow has not been run: the project has no repository on GitHub.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

env:
  # A runner has 14 GB of disk, and a repository 10 GB of cache. What a build keeps for the next edit would fill both.
  CARGO_INCREMENTAL: "0"

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    # The tests take programs from Debian's packages. Those that inject faults need root, network namespaces and loop mounts.
    container:
      image: rust:1.100-bookworm
      options: --init --privileged --cgroupns=host --volume /dev:/dev
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - &languages
        uses: mamba-org/setup-micromamba@v2
        with:
          environment-name: languages
          create-args: python=3.15 pip gcc=16 go=1.27 openjdk=25 maven=3.10
          init-shell: none
      - &on-path
        run: echo "$MAMBA_ROOT_PREFIX/envs/languages/bin" >> "$GITHUB_PATH"
      - name: Let root use the runner's clone
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # The crates, the fetched programs, and Cargo's target folder.
      - uses: actions/cache@v4
        with:
          path: |
            /usr/local/cargo/registry
            ~/.cache/zk-e2e-cluster
          key: ci-${{ hashFiles('Cargo.lock', '.ci/packages') }}
      - run: .ci/run
        env:
          # The project's cluster is not tested inside a container.
          ZK_E2E_KUBERNETES: "no"
      - if: github.ref_type == 'tag'
        run: e2e/kerberos-image

  site:
    if: github.ref == 'refs/heads/main'
    needs: ci
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - *languages
      - *on-path
      - run: .ci/site target/site
      - uses: actions/upload-pages-artifact@v3
        with:
          path: target/site

  # Only this job may publish pages, and it runs none of the project's code. In the repository's settings, their source must be "GitHub Actions".
  pages:
    needs: site
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment: github-pages
    steps:
      - uses: actions/deploy-pages@v4

  # A job of its own has a fresh disk, and the six hours that a hosted runner allows.
  publish:
    if: github.ref_type == 'tag'
    needs: ci
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container: rust:1.100-bookworm
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - *languages
      - *on-path
      - name: Let root use the runner's clone
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Check that the tag names the version
        run: grep -qx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      # Saved after a failure, too, so that a repeated job compiles no dependency again.
      - uses: actions/cache/restore@v4
        id: cache
        with:
          path: &built |
            /usr/local/cargo/registry
            target
          key: release-${{ hashFiles('Cargo.lock') }}
      # The variable REGISTRY and the secrets REGISTRY_USER and REGISTRY_PASSWORD name another registry than the repository's own.
      # The variable CHARTS names another path for the chart.
      - name: Publish the images and the chart
        shell: bash
        run: .ci/publish ${CHARTS:+--charts "$CHARTS"} "${REGISTRY:-ghcr.io/${GITHUB_REPOSITORY_OWNER,,}}" upload
        env:
          REGISTRY: ${{ vars.REGISTRY }}
          CHARTS: ${{ vars.CHARTS }}
          ZK_REGISTRY_USER: ${{ vars.REGISTRY && secrets.REGISTRY_USER || !vars.REGISTRY && github.actor || '' }}
          ZK_REGISTRY_PASSWORD: ${{ vars.REGISTRY && secrets.REGISTRY_PASSWORD || !vars.REGISTRY && github.token || '' }}
          ZK_RELEASE_URL: ${{ github.server_url }}/${{ github.repository }}/releases/download/${{ github.ref_name }}
      - if: always() && steps.cache.outputs.cache-hit != 'true'
        uses: actions/cache/save@v4
        with:
          path: *built
          key: ${{ steps.cache.outputs.cache-primary-key }}
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: upload

  # Only this job may write to the repository, and it runs none of the project's code.
  announce:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - name: Attach install.yaml and the archives to the tag
        # The release exists already if the tag was made on GitHub's page, or this job is repeated.
        run: |
          gh release view "$GITHUB_REF_NAME" || gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See docs/changelog.md."
          gh release upload "$GITHUB_REF_NAME" --clobber ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
