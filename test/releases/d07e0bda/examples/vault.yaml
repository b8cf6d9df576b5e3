apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: vault
spec:
  system: vault
  settings:
    token: env:VAULT_TOKEN
    unsealKeys: # omit this key for auto-unseal or manual unsealing
      - file:/run/secrets/unseal-1
      - file:/run/secrets/unseal-2
      - file:/run/secrets/unseal-3
    tls: { ca: /etc/rollgate/vault-ca.pem }
    kv: { mount: secret, path: rollgate }
  nodes:
    - id: vault-1
      address: 10.0.0.1:8200
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.1 }
        service: { kind: systemd, unit: vault }
        package: { kind: apt, name: vault }
        dataDir: /opt/vault/data
        user: vault
    # List vault-2 and vault-3 in the same way.
