import { resolve } from 'node:path';
import type { SecretResolver } from '../../../core/index.js';
import type { DiscoveredCluster, FindFixedAddress } from '../../../core/ports/discovery.js';
import { createSecretResolver } from '../../registry/secrets.js';
import { isAuthError } from '../../systems/etcd/errors.js';
import { isPasswordError } from '../../systems/postgres/discover/login.js';
import { requireConninfo } from '../../systems/postgres/discover/cluster.js';
import { isValkeyPasswordError, isValkeyUrl } from '../../systems/valkey/discover.js';
import { discoverSystem, extractPassword } from '../systems.js';
import { maxPasswordPrompts, type SetupContext } from '../../systems/setup-context.js';

/** Discovers a cluster, and prompts for the database password if the server requires one. */
export class DatabaseLogin {
  #user: string | undefined;
  password: string | undefined;

  constructor(private readonly setup: SetupContext) {}

  /** Resolves the password reference in the discovered settings. */
  get secrets(): SecretResolver {
    return createSecretResolver({
      PGPASSWORD: this.password,
      ETCD_PASSWORD: this.password,
      REDIS_PASSWORD: this.password,
    });
  }

  async discover(
    url: URL | string,
    isEtcd: boolean,
    findOwnAddress?: FindFixedAddress,
  ): Promise<DiscoveredCluster> {
    const { options, questions, tls } = this.setup;
    await this.#readGivenLogin(url, isEtcd);
    for (let prompts = 0; ; prompts++) {
      // etcd cannot log in with a user name alone.
      if (isEtcd && this.#user !== undefined) this.password ??= await this.#askPassword();
      const login =
        this.#user === undefined
          ? {}
          : { user: this.#user, ...(this.password !== undefined && { password: 'env:PGPASSWORD' }) };
      try {
        return await discoverSystem({ url, tls, secrets: this.secrets, findOwnAddress, login });
      } catch (error) {
        const isRejected = isEtcd
          ? error instanceof Error && isAuthError(error.cause)
          : (isValkeyUrl(url) ? isValkeyPasswordError : isPasswordError)(error);
        if (!isRejected || prompts === maxPasswordPrompts) throw error;
        if (this.#user === undefined) {
          this.#user = await questions.text('etcd user', '--user NAME', 'root');
          continue;
        }
        if (this.password !== undefined) {
          if (!questions.isInteractive || options.passwordFile !== undefined) throw error;
          questions.tell('The server rejected the password.');
        }
        this.password = await this.#askPassword();
      }
    }
  }

  #askPassword(): Promise<string> {
    return this.setup.questions.secret(
      `Password of database user ${this.#user ?? ''}`,
      '--password-file FILE',
    );
  }

  /** The options take precedence over the address, and the address over the environment. */
  async #readGivenLogin(url: URL | string, isEtcd: boolean): Promise<void> {
    const { options, env } = this.setup;
    const inAddress =
      typeof url === 'string' ? requireConninfo(url).get('user') : decodeURIComponent(url.username);
    const { users, variable } = isValkeyUrl(url)
      ? { users: ['default'], variable: 'REDIS_PASSWORD' }
      : isEtcd
        ? { users: [], variable: 'ETCD_PASSWORD' }
        : { users: [env['PGUSER'], 'postgres'], variable: 'PGPASSWORD' };
    this.#user ??= [options.user, inAddress, ...users].find(Boolean);
    this.password ??=
      options.passwordFile === undefined
        ? [extractPassword(url), env[variable]].find(Boolean)
        : await this.secrets.resolve(`file:${resolve(options.passwordFile)}`);
  }
}
