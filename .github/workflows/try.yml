# Runs examples/try.sh on Ubuntu's runners themselves. Slipway is installed, and builds its bundles, as for a user without root.
name: Try
on:
  schedule:
    - cron: "47 1 * * *"
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/install
      - name: Build the bundles of the last two minor versions
        run: |
          read -r old new < <(awk '/^[0-9]/ && NF == 1 { old = new; new = $1 } END { print old, new }' internal/config/kubeversion/minors.txt)
          mkdir "$RUNNER_TEMP/try"
          cp examples/try.sh .github/calico.yaml "$(type -P slipway)" "$RUNNER_TEMP/try"
          cd "$RUNNER_TEMP/try"
          slipway bundle build --kubernetes "$old" --out old.bundle
          slipway bundle build --kubernetes "$new" --out new.bundle
      - uses: actions/upload-artifact@v4
        with:
          name: try-${{ matrix.runner }}
          path: ${{ runner.temp }}/try
          compression-level: 0
          retention-days: 1

  try:
    needs: build
    if: ${{ !cancelled() }} # also if the other architecture has failed
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        network: [default, calico]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    defaults:
      run:
        shell: bash # with pipefail
    env:
      CALICO: v3.32.1
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: try-${{ matrix.runner }}
      - name: Make the runner a spare machine
        run: |
          sudo systemctl stop docker.socket docker.service containerd.service
          sudo apt-get purge -y docker-ce containerd.io
          sudo rm -rf /var/lib/docker /var/lib/containerd /etc/containerd /run/containerd /etc/cni/net.d
          # Docker leaves a firewall that drops forwarded packets, and the runner's image lets everybody write to these folders.
          sudo iptables -P FORWARD ACCEPT
          sudo chmod go-w /opt /usr/local/bin
          sudo install -D -t /opt/try slipway try.sh calico.yaml old.bundle new.bundle
      - name: Run the script
        if: matrix.network == 'default'
        working-directory: /opt/try
        run: sudo ./try.sh --yes --slipway ./slipway old.bundle new.bundle | tee "$RUNNER_TEMP/log"
      - name: Run the script with Calico
        if: matrix.network == 'calico'
        working-directory: /opt/try
        run: |
          release=https://github.com/projectcalico/calico/releases/download/$CALICO
          helm template calico-crds "$release/crd.projectcalico.org.v1-$CALICO.tgz" >"$RUNNER_TEMP/crds.yaml"
          sudo ./try.sh --yes --slipway ./slipway --chart "$release/tigera-operator-$CALICO.tgz" --namespace tigera-operator \
            --values calico.yaml --crds "$RUNNER_TEMP/crds.yaml" old.bundle new.bundle -- --proxy iptables | tee "$RUNNER_TEMP/log"
      - name: Show the report
        if: always()
        run: sed -n '/^\x60\x60\x60text$/,/^\x60\x60\x60$/p' "$RUNNER_TEMP/log" >>"$GITHUB_STEP_SUMMARY"
      - if: failure()
        run: sudo /opt/try/slipway doctor
