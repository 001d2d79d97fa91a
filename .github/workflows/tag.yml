# The release key stays with its owner. This builds the same files without a signature, to compare with: see docs/releasing.md.
# The repository variable RELEASE_PUBLIC_KEY has the line of the key's .pub file.
name: Tag
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  release:
    uses: ./.github/workflows/make.yml
    with:
      command: .ci/run && printenv RELEASE_PUBLIC_KEY >/tmp/release.pub && make release KEY=/tmp/release.pub FLAGS=--unsigned
      minutes: 360
      keep: build/release
