apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [vaults.undo.example.com]
  providers:
  - aescbc:
      keys: [{name: test, secret: b25seSBmb3IgdGVzdHMsIG5vdCBhIHNlY3JldCEhISE=}]
