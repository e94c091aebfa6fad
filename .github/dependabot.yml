version: 2
updates:
  - package-ecosystem: nuget
    directory: /
    schedule: { interval: monthly }
    groups:
      nuget: { update-types: [minor, patch] }
    # Directory.Packages.props keeps these low on purpose. Security updates still come.
    ignore:
      - dependency-name: Microsoft.Extensions.*
        update-types: ["version-update:semver-major", "version-update:semver-minor", "version-update:semver-patch"]
      - dependency-name: OpenTelemetry*
        update-types: ["version-update:semver-major", "version-update:semver-minor", "version-update:semver-patch"]
      - dependency-name: System.*
        update-types: ["version-update:semver-major", "version-update:semver-minor", "version-update:semver-patch"]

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
