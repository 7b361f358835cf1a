# Builds, signs and publishes a release for each tag. docs/contributing/releasing.md says how to set it up.
#
# Only `provider` and `modules` get a secret, one each. They compile nothing, so no build script of a dependency sees it.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

env:
  PUBLISHED: ${{ github.server_url }}/${{ github.repository_owner }}

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    # The archives must run with glibc 2.34. Those from Debian 13 may need a newer one.
    container: rust:1-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Take the release notes from the changelog
        run: |
          mkdir dist
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { inside = $2 == version; next } inside' CHANGELOG.md >dist/notes.md
          test -s dist/notes.md || { echo "CHANGELOG.md has no section ${GITHUB_REF_NAME#v}." && exit 1; }
      - name: Install the cross compilers
        run: |
          apt-get update
          apt-get install -y --no-install-recommends gcc-aarch64-linux-gnu libc6-dev-arm64-cross mmdebstrap python3-venv zip
          rustup toolchain install
          rustup target add aarch64-unknown-linux-gnu aarch64-apple-darwin x86_64-apple-darwin x86_64-pc-windows-gnu
          rustup target add aarch64-unknown-linux-musl x86_64-unknown-linux-musl
          python3 -m venv /opt/zig
          /opt/zig/bin/pip install cargo-zigbuild==0.25.1 ziglang==0.17.1
          echo /opt/zig/bin >>"$GITHUB_PATH"
      - name: Download OpenTofu for the image of the sync
        run: |
          version=1.11.5
          mkdir /opt/tofu && cd /opt/tofu
          for file in SHA256SUMS linux_amd64.zip linux_arm64.zip; do
            curl -fsSLO "https://github.com/opentofu/opentofu/releases/download/v$version/tofu_${version}_$file"
          done
          sha256sum --check --ignore-missing "tofu_${version}_SHA256SUMS"
          for platform in linux_amd64 linux_arm64; do unzip "tofu_${version}_$platform.zip" tofu -d "$platform"; done
      - run: make release OPENTOFU=/opt/tofu VERSION="${GITHUB_REF_NAME#v}" TARGETS="linux_amd64 linux_arm64 darwin_amd64 darwin_arm64 windows_amd64"
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: |
            dist
            !dist/modules

  provider:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - name: Sign the checksums
        env:
          GPG_PRIVATE_KEY: ${{ secrets.GPG_PRIVATE_KEY }}
        run: |
          # The key stays in memory.
          GNUPGHOME=$(mktemp -d -p /dev/shm)
          export GNUPGHOME
          trap 'gpgconf --kill all; rm -rf "$GNUPGHOME"' EXIT
          printenv GPG_PRIVATE_KEY | gpg --batch --import
          key=$(gpg --batch --list-secret-keys --with-colons | awk -F : '$1 == "fpr" { print $10; exit }')
          packaging/sign "$key" dist
      # A registry could take one of these files for the provider's. They get a tag that is no version number, which
      # registries skip. If the next step has failed, a second run finds this release.
      - name: Publish homelabctl and the files for devices
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          tag=homelabctl-$GITHUB_REF_NAME
          [ "$(gh release view "$tag" --json isDraft --jq .isDraft)" = false ] ||
            gh release create "$tag" --target "$GITHUB_SHA" --title "homelabctl $GITHUB_REF_NAME" --latest=false \
              --notes "homelabctl and the files for devices. The release $GITHUB_REF_NAME has the provider and the changes." \
              dist/homelabctl/*
      # gh publishes the release after the last upload, so a registry never sees it without the manifest.
      - name: Publish the provider
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --title "$GITHUB_REF_NAME" --notes-file dist/notes.md dist/provider/*

  image:
    needs: provider
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      packages: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - name: Push the image of the sync
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          printenv GH_TOKEN | podman login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          podman manifest create sync
          for archive in dist/homelabctl/homelab-sync_*.oci.tar; do podman manifest add sync "oci-archive:$archive"; done
          podman manifest push --all sync "docker://ghcr.io/$GITHUB_REPOSITORY_OWNER/homelab-sync:${GITHUB_REF_NAME#v}"

  modules:
    needs: provider
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: packaging/modules dist/modules
      - name: Push the modules
        env:
          GH_TOKEN: ${{ secrets.MODULES_TOKEN }}
        run: |
          gh auth setup-git
          packaging/push-modules dist/modules "$PUBLISHED"
