name: Release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+']

permissions:
  contents: read

concurrency: release

jobs:
  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - name: Check the version and extract the release notes
        run: |
          version=$(node -p 'require("./package.json").version')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::tag $GITHUB_REF_NAME does not match version $version in package.json"
            exit 1
          fi
          # Relative links do not work on a release page.
          awk -v version="$version" '/^## / { selected = ($2 == version); next } selected' CHANGELOG.md |
            sed "s|](docs/|]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/|g" >notes.md
          if ! grep -q . notes.md; then
            echo "::error::CHANGELOG.md has no section for version $version"
            exit 1
          fi
      # npm accepts provenance only if the package names the repository that built it.
      - run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - run: npm ci --ignore-scripts --no-audit --no-fund && npm run build && npm pack --ignore-scripts
      - uses: actions/upload-artifact@v4
        with:
          name: package
          path: |
            rollgate-*.tgz
            notes.md

  test:
    needs: package
    uses: ./.github/workflows/ci.yml

  image:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Build and check the image
        run: |
          docker build --tag rollgate \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" .
          test "v$(docker run --rm rollgate --version)" = "$GITHUB_REF_NAME"
          docker save --output image.tar rollgate
      - uses: actions/upload-artifact@v4
        with:
          name: image
          path: image.tar

  # Only a real publication shows whether npm accepts the package, so this job is the first that publishes anything.
  # npm accepts each version once, so the job waits until the image has been built.
  npm:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/download-artifact@v4
        with:
          name: package
      - name: Publish the package
        env:
          NPM_CONFIG_PROVENANCE: 'true'
        run: |
          version=${GITHUB_REF_NAME#v}
          file=./rollgate-$version.tgz
          # This lookup fails if the version has not been published. After any other failure, npm rejects a duplicate.
          if published=$(npm view "rollgate@$version" dist.integrity 2>/dev/null) && [ -n "$published" ]; then
            [ "$published" != "sha512-$(openssl dgst -sha512 -binary "$file" | base64 -w 0)" ] || exit 0
            echo "::error::npm already has rollgate $version with different contents. Release a new version."
            exit 1
          fi
          npm publish "$file" --access public && exit 0
          echo "::error::could not publish rollgate $version to npm, so the image was not pushed." \
            "Register release.yml as a trusted publisher that may run 'npm publish', and rerun the failed jobs." \
            "A package must exist before it can have a trusted publisher: for the first release, download the" \
            "artifact 'package', and run 'npm login && npm publish $file --access public' before you rerun the jobs."
          exit 1

  push-image:
    needs: npm
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      packages: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: image
      - env:
          TOKEN: ${{ github.token }}
        run: |
          # Image names must be lowercase.
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}
          docker load --input image.tar
          docker tag rollgate "$image"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          docker push "$image"

  github:
    needs: push-image
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: package
      - run: gh release create "$GITHUB_REF_NAME" ./rollgate-*.tgz --verify-tag --notes-file notes.md
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
