import { createHash } from 'node:crypto';
import {
  type ArtifactReport,
  bindHost,
  type EffectContext,
  type HostLookup,
  messageOf,
  RollgateError,
} from '../../../core/index.js';
import { parseHostSettings } from '../parse-settings.js';
import { createApi } from './api.js';
import { whyIrreplaceable } from './eviction.js';
import { versionOfImage } from './images.js';
import { createLock } from './lease.js';
import { awaitRunning, readStatus, replacePod, templateCommand } from './lifecycle.js';
import { type PodNode, readPod, readSet } from './objects.js';
import { preflight } from './preflight.js';
import { KubernetesHostSettings } from './settings.js';
import {
  findImage,
  imagesRemedy,
  inspectTemplate,
  prepareVersion,
  selectVersion,
  whyDrifted,
  whyOutdated,
} from './template.js';

export function createKubernetesHost(): HostLookup {
  const apiFor = createApi();
  return (node) => {
    const settings = parseHostSettings(KubernetesHostSettings, node);
    const bind = (ctx: EffectContext): PodNode => ({ id: node.id, settings, ctx, api: apiFor(ctx.signal) });
    return bindHost(node, {
      lifecycle: {
        usesServiceConfig: true,
        status: (_launch, ctx) => readStatus(bind(ctx)),
        start: (_launch, ctx) => awaitRunning(bind(ctx)),
        stop: (_launch, { timeoutMs }, ctx) => replacePod(bind(ctx), timeoutMs),
        nextStart: async (ctx) => templateCommand(await readSet(bind(ctx))),
        preflight: (_launch, _artifacts, ctx) => preflight(bind(ctx), node.address),
      },
      software: {
        installedVersion: (ctx) => readVersion(bind(ctx)),
        listVersions: async (ctx) => {
          const inTemplate = versionOfImage(settings.images, (await readSet(bind(ctx))).image);
          return {
            versions: Object.keys(settings.images).concat(inTemplate ?? []),
            refreshError: 'rollgate does not query image registries',
          };
        },
        verify: async (version, _artifact, ctx) => ({
          node: node.id,
          version,
          state: await verify(bind(ctx), version),
        }),
        fetch: (version, _artifact, ctx, launch) => prepareVersion(bind(ctx), version, launch),
        install: async (version, _artifact, launch, ctx) => {
          await selectVersion(bind(ctx), { version, isRollback: false }, launch);
        },
      },
      lock: createLock(bind),
      template: {
        inspect: (version, ctx) => inspectTemplate(bind(ctx), version),
        select: (target, launch, ctx) => selectVersion(bind(ctx), target, launch),
        whyOutdated: async (ctx) => whyOutdated(bind(ctx), await readSet(bind(ctx))),
        whyDrifted: (ctx) => whyDrifted(bind(ctx)),
        whyIrreplaceable: async (ctx) => whyIrreplaceable(bind(ctx), await readSet(bind(ctx))),
      },
    });
  };
}

async function readVersion(node: PodNode): Promise<string> {
  const set = await readSet(node);
  const { image } = (await readPod(node, set)) ?? set;
  const version = versionOfImage(node.settings.images, image);
  if (version !== undefined) return version;
  const message = `image ${image} has no version in its tag and is not listed in host.images`;
  throw new RollgateError('HOST_UNKNOWN', message, `${imagesRemedy}.`);
}

/** Only determines the image, because pulling it needs a pod. `fetch` tests it before any member is replaced. */
async function verify(node: PodNode, version: string): Promise<ArtifactReport['state']> {
  try {
    const image = await findImage(node, await readSet(node), version);
    if (image === undefined) return { kind: 'missing', seen: 'its image is unknown', remedy: imagesRemedy };
    return { kind: 'ok', image, sha256: createHash('sha256').update(image).digest('hex') };
  } catch (error) {
    node.ctx.signal.throwIfAborted();
    return { kind: 'unknown', reason: messageOf(error) };
  }
}
