name: CI

on:
  pull_request:
  push:
    branches: [main]
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    timeout-minutes: 90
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
      - run: git config --system --add safe.directory "$PWD"
      - run: apt-get update && apt-get install -y --no-install-recommends iproute2 socat sudo
      - run: bash .ci/run
