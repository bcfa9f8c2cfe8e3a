name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          # test/releases runs the sources of earlier releases, which it takes from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      # .ci/install-programs gets Consul, Traefik and others from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
      - run: npm ci
      # Root installs system programs, and runs the tests that need namespaces or mounts.
      - run: sudo env "PATH=$PATH" CI=true .ci/run
