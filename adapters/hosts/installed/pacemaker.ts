import type { Obstacle } from '../../../core/index.js';
import { loadScript } from '../../shell/load-script.js';
import type { InstalledNode } from './node.js';

const readConfiguration = loadScript(import.meta.url, './read-pacemaker.sh');
const notRunningCode = 44;

/**
 * Reports a blocker if Pacemaker manages resources other than fencing devices, IP addresses and ping checks.
 * Pacemaker would restart a stopped server and might fence its host, so this risk cannot be acknowledged.
 */
export async function pacemakerObstacles({ node, asLogin }: InstalledNode): Promise<Obstacle[]> {
  const { code, stdout, stderr } = await asLogin(readConfiguration, []);
  if (code === notRunningCode) return [];
  const tags = stdout.toString().split('<');
  const inMaintenance = tags.some(
    (tag) => tag.includes('name="maintenance-mode"') && /value="(true|on|yes|1)"/i.test(tag),
  );
  const resources = tags
    .filter((tag) => tag.startsWith('primitive ') && !/class="stonith"|type="(IPaddr2?|ping)"/.test(tag))
    .map((tag) => / id="([^"]*)"/.exec(tag)?.[1]);
  if (code === 0 && (inMaintenance || resources.length === 0)) return [];
  const maintenance =
    'Put Pacemaker in maintenance mode for the duration of the run: crm_attribute --name maintenance-mode --update true';
  return [
    {
      code: 'RESOURCE_MANAGER',
      node,
      message:
        code === 0
          ? `Pacemaker manages ${resources.join(', ')} on the host of ${node} and would treat a stopped server as a failure`
          : `Pacemaker is running on the host of ${node}, but its configuration could not be read: ${stderr}`,
      remedy:
        code === 0
          ? maintenance
          : `Add the SSH user to the haclient group and restart the workers. ${maintenance}`,
    },
  ];
}
