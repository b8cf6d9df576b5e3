import { listed } from '../../../../core/index.js';
import { ofPatroni, standbyRoles } from '../cutover/clients.js';
import { counted, type Look, namesOf, obstaclesFrom, placeOf, type Question } from './look.js';

/** Finds application sessions of the roles that keep `LOGIN` behind the fence: `settings.user` and the roles of standbys. */
export const unfencedSessionsQuestion = (source: Look): Question => ({
  what: 'which sessions use a role that the fence does not stop',
  async ask() {
    const sessions = await namesOf(
      source,
      `SELECT format('%I (pid %s, application_name %L, from %s)', a.usename, a.pid, a.application_name,
                     coalesce(host(a.client_addr), 'a local socket'))
         FROM pg_stat_activity a
        WHERE a.backend_type = 'client backend' AND a.datname = current_database()
          AND (a.usename = current_user OR a.usename = ANY ($1))
          AND a.application_name !~ '^rollgate( |$)' AND NOT ${ofPatroni}
        ORDER BY a.pid`,
      [await standbyRoles(source.client, source.cluster)],
    );
    return obstaclesFrom(source, sessions, () => ({
      code: 'PG_UNFENCED_SESSIONS',
      acceptAs: 'unfenced-sessions',
      message: `${placeOf(source)} has ${counted(sessions.length, 'session')} of a role that the fence does not stop: ${listed(sessions)}. Such a client can reconnect after the cutover, and its writes would not reach the destination`,
      remedy:
        'Give the application a role of its own, or set settings.user to a superuser that no application uses. Close interactive sessions. Only if these clients never write (monitoring, for example), add accept: [unfenced-sessions] to the migration.',
    }));
  },
});
