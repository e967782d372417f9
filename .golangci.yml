# Most of these linters find mistakes. The others forbid some imports and calls, or check the style. Each //nolint names a
# linter and gives a reason.
version: "2"

run:
  build-tags: [synctests] # for the tests of bench/testbed/virtual

linters:
  default: none
  enable:
    - bidichk
    - bodyclose
    - depguard
    - errcheck
    - errorlint
    - exhaustive
    - forbidigo
    - funlen
    - godot
    - govet
    - ineffassign
    - lll
    - misspell
    - nilerr
    - nolintlint
    - revive
    - sloglint
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usetesting

  settings:
    depguard:
      rules:
        pure: # rules take values and return effects
          list-mode: lax
          files:
            - "**/cluster/replica/*.go"
            - "**/cluster/metadata/*.go"
            - "**/cluster/settings/*.go"
            - "**/cluster/balance/*.go"
            - "**/cluster/group/*.go"
            - "**/cluster/txn/*.go"
            - "**/cluster/tier/*.go"
            - "**/cluster/mirror/*.go"
            - "!$test"
          deny:
            - {pkg: net, desc: "rules take values and return effects"}
            - {pkg: os, desc: "rules do no I/O"}
            - {pkg: sync, desc: "rules need no locks, because one actor owns their state"}
            - {pkg: log/slog, desc: "rules do not log; the actors that call them do"}
        runtime: # the actor runtime can be replaced, because only the packages of actors know it
          list-mode: lax
          files:
            - "**/wire/**/*.go"
            - "**/storage/**/*.go"
            - "**/cluster/**/*.go"
            - "**/cmd/**/*.go"
          deny:
            - {pkg: github.com/asynkron/protoactor-go, desc: "only the packages of actors know the runtime"}
    errcheck:
      exclude-functions: # for tables, Flush of the tabwriter returns the error; for progress on stderr, errors do not matter
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    exhaustive:
      default-signifies-exhaustive: true
    forbidigo:
      analyze-types: true
      forbid:
        - {pattern: '^time\.(Now|Sleep|After|Tick)$', msg: "take the time as a parameter"}
        - {pattern: 'RequestFuture$', msg: "it has a data race if the reply arrives after the timeout"}
        - {pattern: 'SetReceiveTimeout$', msg: "it has a data race between its timer and the actor"}
    funlen:
      lines: 70
      statements: 50
      ignore-comments: true
    lll: # new code aims at 120 columns
      line-length: 160
      tab-width: 4
    nolintlint:
      require-explanation: true
      require-specific: true
    sloglint:
      kv-only: true
      no-mixed-args: true
      static-msg: true
      key-naming-case: snake

  exclusions:
    rules:
      - path: _test\.go$
        linters: [funlen, forbidigo, lll]
      - path: _test\.go$
        linters: [errcheck]
        text: Close
      - path: ^bench/clients/ # an error of Close does not matter, because the test no longer needs the client
        linters: [errcheck]
        text: Close
      - path: ^bench/ # measurements need the real time
        linters: [forbidigo]
        text: take the time as a parameter

formatters:
  enable: [gofumpt, goimports]
  settings:
    goimports:
      local-prefixes: [github.com/troupe-mq/troupe]
