version: 2
updates:
  # The SDK of releases. The global.json at the root stays as it is, so that any .NET 10 SDK builds the checkout.
  - package-ecosystem: dotnet-sdk
    directory: /.ci/sdk
    schedule: { interval: weekly }
    ignore:
      - dependency-name: "*"
        update-types: ["version-update:semver-major"]

  - package-ecosystem: nuget
    directory: /
    schedule: { interval: monthly }
    groups:
      nuget: { update-types: [minor, patch] }

  - package-ecosystem: npm
    directories: [/src/programs/console, /.ci/clients]
    schedule: { interval: monthly }
    groups:
      npm: { update-types: [minor, patch] }

  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
    groups:
      actions: { patterns: ["*"] }
