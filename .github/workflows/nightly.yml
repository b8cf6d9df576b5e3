name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        part:
          - kubernetes
          - adapters
          - runs
          - workflows
          - temporal
          - random
          - major
          - postgres
          - etcd
          - program
          - machines-major
          - machines-patroni
          - machines-other
    runs-on: ubuntu-24.04
    # The machine tests need Debian 12, root and namespaces. Their overlay mounts need a volume, and --init reaps killed servers.
    container:
      image: node:26-bookworm
      options: --privileged --init --volume /machines
    env:
      LAB: /machines
      LAB_KUBERNETES: /machines/kubernetes
    steps:
      - uses: actions/checkout@v4
        with:
          # The tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: '1.27'
          cache-dependency-path: lab/programs/*/go.sum
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-name: tools
          create-args: python=3.15 openjdk=25 maven=3.10
          init-shell: none
      - run: echo "$MAMBA_ROOT_PREFIX/envs/tools/bin" >>"$GITHUB_PATH"
      - run: git config --system --add safe.directory "$PWD"
      - run: >-
          apt-get update && apt-get install -y --no-install-recommends
          fish iproute2 mmdebstrap nftables openssl socat sudo zsh
      - run: npm ci --no-audit --no-fund
      - run: npm run test:full -- ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.part }}
          path: ~/.cache/rollgate/tests
          include-hidden-files: true

  macos:
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: npm ci && npm test
