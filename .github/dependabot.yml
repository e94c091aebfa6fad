version: 2
updates:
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
