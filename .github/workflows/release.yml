name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

permissions:
  contents: read

jobs:
  gate:
    uses: ./.github/workflows/checks.yml
    with:
      minutes: 60
  publish:
    needs: gate
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: write # creates the release
      packages: write # pushes the images
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # Go derives the version in the program from the tags
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache: false # a release must not contain anything that another job has compiled
      - name: Build the packages
        run: go run ./cmd/release --version "$GITHUB_REF_NAME"
      - name: Publish the packages
        env:
          GH_TOKEN: ${{ github.token }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes --prerelease="$PRERELEASE" dist/troupe* dist/SHA256SUMS
      - uses: docker/setup-buildx-action@v3
      - name: Publish the images
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          image=ghcr.io/${GITHUB_REPOSITORY,,} version=${GITHUB_REF_NAME#v}
          publish() {
            docker buildx build --push --platform linux/amd64,linux/arm64 \
              --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" "$@" dist/container
          }
          publish --tag "$image:$version"
          # Testcontainers reads the tag as a version of Confluent Platform, and refuses KRaft if it is too low.
          publish --file dist/container/Dockerfile.shell --tag "$image-shell:$version" --tag "$image-shell:8.$version"
