version: 2
updates:
  # An update of the root module can leave a module that imports it stale, and the gate then fails.
  # Run `go mod tidy` on these pull requests in the directory that the gate names, such as cmd/lictor-k8s.
  - package-ecosystem: gomod
    directories: [/, /cmd/lictor-k8s, /cmd/lictor-discover, /dist/tools, /internal/test/bench/peers]
    schedule:
      interval: weekly
    groups:
      go:
        patterns: ["*"]
    ignore:
      # A new version needs a review: see internal/test/repo/architecture/versions_test.go.
      - dependency-name: github.com/hashicorp/raft*
      - dependency-name: github.com/hashicorp/memberlist
      - dependency-name: github.com/hashicorp/serf
      # Later versions parse configuration files and ACL policies differently: see go.mod.
      - dependency-name: github.com/hashicorp/hcl
      - dependency-name: github.com/hashicorp/vault/api
      # These define the version of Consul that Lictor matches.
      - dependency-name: github.com/hashicorp/consul/*

  # Run `make ui` on these pull requests, because the built assets are committed.
  - package-ecosystem: npm
    directory: /httpapi/ui/web
    schedule:
      interval: monthly
    groups:
      web-ui:
        patterns: ["*"]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
