import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import { parse, parseDocument } from 'yaml';
import { inCheckout } from '../../lab/checkout.js';
import { machineAddress, onMachine, resetMachines, sshConfig } from '../../lab/machines/machine.js';
import { until } from '../../lab/postgres/sample-cluster.js';
import { prepareValkey } from '../../lab/valkey/binaries.js';
import { prepareVault } from '../../lab/vault/binaries.js';
import { callVault, initializeVault } from '../../lab/vault/initialize.js';
import { newUser } from '../runs/embedded/fixture.js';
import { installPackageFile } from '../runs/package/installed.js';
import { selfSigned } from '../support/certificate.js';
import { onHosts, onlyAdmin } from './before-init.js';

const machines = [1, 2, 3];
const testHost = machineAddress(254);
const vaultAddresses = machines.map((n) => `${machineAddress(n)}:8200`);

let installation: string;

beforeAll(async () => {
  installation = await mkdtemp(join(tmpdir(), 'rollgate-init-'));
  // The test network has no registry, so the dependencies must be the versions that `npm ci` has cached.
  await copyFile(inCheckout('package-lock.json'), join(installation, 'package-lock.json'));
  await installPackageFile(installation, '--offline');
});
afterAll(() => rm(installation, { recursive: true }));
afterEach(() => resetMachines());

const shell = (script: string, cwd: string) => promisify(execFile)('bash', ['-ec', script], { cwd });

/** Makes local files appear in /srv/disk on every test machine. */
const share = (paths: string, cwd: string) =>
  shell(
    `for disk in "$LAB_DISKS"/*; do cp -al ${paths} "$disk" 2>/dev/null || cp -af ${paths} "$disk"; done`,
    cwd,
  );

async function newOperator() {
  const user = await newUser(join(installation, 'node_modules/.bin/rollgate'));
  await writeFile(join(user.home, 'sudo'), "it's me\n");
  await onHosts(onlyAdmin);
  return {
    ...user,
    async init(args: string, env = {}) {
      const access = `--admin-user admin --sudo-password-file sudo --ssh-config ${sshConfig()} --accept-host-keys`;
      await user.succeed(`init ${args} ${access} --embedded --yes`, env);
      return (parse(await readFile(join(user.home, 'cluster.yaml'), 'utf8')) as { spec: object }).spec;
    },
    /** A plan copies Vault's large binaries on all machines at once, and the machines share their cores. */
    async allowSlowResponses() {
      const path = join(user.home, 'cluster.yaml');
      const file = parseDocument(await readFile(path, 'utf8'));
      file.setIn(['spec', 'settings', 'requestTimeout'], '15s');
      await writeFile(path, String(file));
    },
    async upgrade(args: string, env = {}) {
      const { stdout } = await user.succeed(`upgrade cluster.yaml ${args} --embedded --yes -o json`, env);
      expect(JSON.parse(stdout)).toMatchObject({ status: { outcome: 'completed' }, writes: { lost: 0 } });
    },
  };
}

/** Starts Vault with the capability and the restrictions of upstream's unit, and initializes it. */
async function startVault(home: string, binary: string, config = '') {
  const tls = selfSigned(home, machines.map((n) => `IP:${machineAddress(n)}`).join());
  await share(`${tls.cert} ${tls.key}`, home);
  for (const n of machines)
    await onMachine(
      n,
      `useradd -r vault; install -d -o vault /opt/vault /opt/vault/data /etc/vault.d
      install -o vault /srv/disk/cert.pem /srv/disk/key.pem /etc/vault.d
      printf '%s\\n' 'disable_mlock = true' 'api_addr = "https://${machineAddress(n)}:8200"' \\
        'cluster_addr = "https://${machineAddress(n)}:8201"' 'storage "raft" {' 'path = "/opt/vault/data"' '}' \\
        'listener "tcp" {' 'address = "0.0.0.0:8200"' 'tls_cert_file = "/etc/vault.d/cert.pem"' \\
        'tls_key_file = "/etc/vault.d/key.pem"' '}' '${config}' >/etc/vault.d/vault.hcl
      printf '%s\\n' [Service] Type=notify User=vault ProtectSystem=full NoNewPrivileges=yes \\
        AmbientCapabilities=CAP_NET_BIND_SERVICE KillSignal=SIGINT Restart=on-failure \\
        'ExecStart=${binary} server -config=/etc/vault.d/vault.hcl' [Install] WantedBy=multi-user.target \\
        >/etc/systemd/system/vault.service
      systemctl enable -q --now vault`,
    );
  const ca = await readFile(tls.ca, 'utf8');
  const expectUpgraded = async (): Promise<void> => {
    for (const address of vaultAddresses)
      expect(await callVault(address, 'sys/seal-status', { ca })).toMatchObject({
        sealed: false,
        version: '2.0.1',
      });
  };
  return { ...(await initializeVault(vaultAddresses, { ca })), caFile: tls.ca, expectUpgraded };
}

const vaultBinary = async (version: string) => join((await prepareVault(version)).directory, 'bin/vault');

it('sets up and upgrades Vault from an apt repository, with unseal keys in the environment', async () => {
  const operator = await newOperator();
  const { home } = operator;
  for (const version of ['1.21.4', '2.0.1'])
    await shell(
      `install -D ${await vaultBinary(version)} deb/usr/bin/vault; mkdir -p deb/DEBIAN repo; chmod 755 deb deb/DEBIAN
      printf '%s\\n' 'Package: vault' 'Version: ${version}-1' "Architecture: $(dpkg --print-architecture)" \\
        'Maintainer: lab <lab@localhost>' 'Description: Vault for tests' >deb/DEBIAN/control
      dpkg-deb --root-owner-group -Znone -b deb repo`,
      home,
    );
  await shell('dpkg-scanpackages -m . >Packages', join(home, 'repo'));
  await share('repo', home);
  await onHosts(`echo 'deb [trusted=yes] file:/srv/disk/repo ./' >/etc/apt/sources.list
    apt-get update; apt-get install -y vault=1.21.4-1 </dev/null`);
  const { rootToken, unsealKeys, caFile, expectUpgraded } = await startVault(home, '/usr/bin/vault');
  const keys = { KEY_1: unsealKeys[0], KEY_2: unsealKeys[1] };

  const args = `https://${machineAddress(2)}:8200 --answer vault.unseal=env:KEY_1,env:KEY_2`;
  expect(await operator.init(args, { ...keys, VAULT_TOKEN: rootToken, VAULT_CACERT: caFile })).toMatchObject({
    nodes: machines.map((n) => ({
      id: `lab-a${n}`,
      host: { package: { kind: 'apt', name: 'vault' }, dataDir: '/opt/vault/data', user: 'vault' },
    })),
  });
  const status = async () =>
    JSON.parse((await operator.succeed('status cluster.yaml -o json')).stdout) as unknown;
  expect(await status()).toMatchObject([{ newerRelease: '2.0.1', supportEnded: true }]);
  expect((await operator.succeed('status cluster.yaml')).stdout).toContain('2/2 in sync');
  await operator.upgrade('--to latest', keys);
  await expectUpgraded();
  expect(await status()).toMatchObject([{ versions: ['2.0.1'], hasNewerRelease: false, supportEnded: true }]);
});

it('sets up and upgrades a standalone Vault with auto-unseal from a zip archive', async () => {
  const operator = await newOperator();
  const { home } = operator;
  const old = await vaultBinary('1.21.4');
  const flags = [
    '-dev',
    '-dev-root-token-id=transit',
    '-dev-no-store-token',
    `-dev-listen-address=${testHost}:8200`,
  ];
  const transit = spawn(old, ['server', ...flags], { stdio: 'ignore' });
  onTestFinished(() => void transit.kill());
  await until('the transit engine is enabled', async () => {
    await callVault(`${testHost}:8200`, 'sys/mounts/transit', {
      token: 'transit',
      body: { type: 'transit' },
    });
    return true;
  });
  await shell(`zip -qj0 vault.zip ${await vaultBinary('2.0.1')}`, home);
  const mirror = createServer((_, response) => createReadStream(join(home, 'vault.zip')).pipe(response));
  await once(mirror.listen(8080, testHost), 'listening');
  onTestFinished(() => void mirror.close());
  // The image has neither tool, so the machines run those of this host with their own libraries.
  await shell(
    `mkdir tools; for tool in $(command -v curl unzip); do cp -L $tool $(ldd $tool | grep -o '/[^ ]*') tools; done`,
    home,
  );
  await share(`tools ${old}`, home);
  await onHosts(`install /srv/disk/vault /usr/local/bin; cd /srv/disk/tools
    for tool in curl unzip; do
      printf '#!/bin/sh\\nexec %s --library-path %s %s "$@"\\n' "$PWD"/ld-* "$PWD" "$PWD/$tool" >/usr/bin/$tool
      chmod +x /usr/bin/$tool
    done`);
  const seal = `seal "transit" { address = "http://${testHost}:8200", token = "transit", mount_path = "transit", key_name = "unseal" }`;
  const { token, caFile, expectUpgraded } = await startVault(home, '/usr/local/bin/vault', seal);

  const release = `http://${testHost}:8080/2.0.1/vault_2.0.1_linux_amd64.zip`;
  const args = `https://${machineAddress(3)}:8200 --ca ${caFile} --release ${release} --login upgrader`;
  await operator.init(args, { VAULT_TOKEN: token });
  await operator.allowSlowResponses();
  await operator.upgrade('--to 2.0.1');
  await expectUpgraded();
});

it('sets up Redis under /opt in one attempt, and upgrades redis-cli with the server', async () => {
  const operator = await newOperator();
  for (const version of ['7.2.11', '7.4.7']) {
    const { directory } = await prepareValkey(version, undefined, 'redis');
    await shell(`cp -r ${directory} redis-${version}`, operator.home);
  }
  await share('redis-*', operator.home);
  // The replicas connect in reverse order.
  for (const n of [1, 3, 2])
    await onMachine(
      n,
      `cp -r /srv/disk/redis-7.2.11 /opt/redis; cp -r /srv/disk/redis-7.4.7 /opt; chmod -R a+rX /opt
      useradd -r redis; install -d -o redis /var/lib/redis /etc/redis
      printf '%s\\n' 'protected-mode no' 'dir /var/lib/redis' 'repl-diskless-sync-delay 0' \\
        '${n === 1 ? '' : `replicaof ${machineAddress(1)} 6379`}' >/etc/redis/redis.conf; chown redis /etc/redis/*
      printf '%s\\n' [Service] User=redis 'ExecStart=/opt/redis/bin/redis-server /etc/redis/redis.conf' [Install] \\
        WantedBy=multi-user.target >/etc/systemd/system/redis.service
      systemctl enable -q --now redis
      timeout 90 sh -c 'until /opt/redis/bin/redis-cli info | grep -qE "role:master|link_status:up"; do sleep 1; done'`,
    );
  expect(await operator.init(`redis://${machineAddress(1)} --login upgrader`)).toMatchObject({
    nodes: [1, 3, 2].map((n) => ({ id: `lab-a${n}`, address: `${machineAddress(n)}:6379` })),
  });
  await operator.upgrade('--to latest --accept asynchronous-replication');
  for (const output of await onHosts(
    '/opt/redis/bin/redis-cli --version; /opt/redis/bin/redis-cli info server',
  ))
    expect(output).toMatch(/^redis-cli 7\.4\.7[^]*redis_version:7\.4\.7/);
});
