import { escapeLiteral } from 'pg';
import { bookkeeping, rollgatePublications } from '../../server/objects.js';
import { originalOperations } from '../../cdc/publications.js';
import { currentDatabaseOid } from '../../server/query.js';
import { ddlGuard, isExtensionMember, isUserSchema } from '../bookkeeping.js';
import { withoutFenceSettings } from '../cutover/database-fence.js';
import {
  aspects,
  comment,
  type DefinitionQuery,
  firingMode,
  secretPrefix,
  schemaLabel,
  isInternalPart,
  isUserObject,
  owner,
  parameterAcl,
  parsed,
  privileges,
  sortedList,
  codeLabel,
  yesNo,
} from './definition.js';

/*
 * The schema comparison's queries for everything except relations. rollgate's own objects and settings are
 * excluded.
 */

const upgradePublications = rollgatePublications.map((n) => escapeLiteral(n)).join(', ');

/** Builds a query for the user objects (`o`) of a catalog, named by `pg_identify_object`. */
const catalogQuery = (
  catalog: string,
  attributes: Readonly<Record<string, string>>,
  options: { acl?: string; where?: string; parsed?: string; identity?: string } = {},
): string => `
  SELECT NULL AS parent, i.type || ' ' || ${options.identity ?? 'i.identity'} AS object,
         ${aspects({ comment: comment(catalog, 'o.oid'), ...attributes })} || ${options.acl ?? "'{}'"} AS aspects,
         ${options.parsed ?? 'NULL::jsonb'} AS parsed
    FROM ${catalog} o, pg_identify_object('${catalog}'::regclass, o.oid, 0) i
   WHERE ${isUserObject(catalog, 'o.oid')} AND i.schema IS DISTINCT FROM '${bookkeeping}' AND ${options.where ?? 'true'}`;

/**
 * Returns SQL for the locale of a non-libc collation `o`. PostgreSQL 16 and later store ICU locales as
 * language tags.
 */
const collationLocale = (major: number): string =>
  `quote_literal(o.${major >= 17 ? 'colllocale' : major >= 15 ? 'colliculocale' : 'collcollate'})`;

/** https://www.postgresql.org/docs/18/catalogs.html */
const rareObjects: DefinitionQuery = (majors) =>
  [
    catalogQuery(
      'pg_cast',
      {
        function: 'nullif(o.castfunc, 0)::regprocedure',
        context: codeLabel('o.castcontext', { e: 'explicit', a: 'assignment', i: 'implicit' }),
        method: codeLabel('o.castmethod', { f: 'function', i: 'inout', b: 'binary' }),
      },
      { where: `NOT ${isInternalPart('pg_cast', 'o.oid')}` },
    ),
    catalogQuery('pg_operator', {
      '': `concat_ws(' ', o.oprcode, nullif(o.oprcom, 0)::regoperator, nullif(o.oprnegate, 0)::regoperator, o.oprrest, o.oprjoin,
             o.oprcanmerge, o.oprcanhash)`,
      owner: owner('o.oprowner'),
    }),
    catalogQuery('pg_opclass', {
      '': "concat_ws(' ', format_type(o.opcintype, NULL), o.opcdefault, format_type(nullif(o.opckeytype, 0), NULL))",
      owner: owner('o.opcowner'),
    }),
    catalogQuery('pg_opfamily', {
      operators: `SELECT string_agg(concat_ws(' ', a.amopstrategy, a.amoppurpose, a.amopopr::regoperator), ', '
        ORDER BY a.amopstrategy, a.amopopr::regoperator::text) FROM pg_amop a WHERE a.amopfamily = o.oid`,
      functions: `SELECT string_agg(concat_ws(' ', a.amprocnum, a.amproc::regprocedure), ', '
        ORDER BY a.amprocnum, a.amproc::regprocedure::text) FROM pg_amproc a WHERE a.amprocfamily = o.oid`,
      owner: owner('o.opfowner'),
    }),
    catalogQuery(
      'pg_collation',
      {
        '': `concat_ws(' ', o.collprovider, o.collisdeterministic, CASE o.collprovider WHEN 'c' THEN o.collcollate || ' ' || o.collctype
             ELSE ${collationLocale(majors.local)} END${majors.local >= 16 ? ', o.collicurules' : ''})`,
        owner: owner('o.collowner'),
      },
      {
        parsed: parsed(
          'locale',
          "''",
          `ARRAY[CASE o.collprovider WHEN 'i' THEN ${collationLocale(majors.local)} END]`,
        ),
      },
    ),
    catalogQuery('pg_conversion', {
      '': "concat_ws(' ', o.conforencoding, o.contoencoding, o.conproc, o.condefault)",
      owner: owner('o.conowner'),
    }),
    catalogQuery(
      'pg_language',
      {
        trusted: yesNo('o.lanpltrusted'),
        handler: 'nullif(o.lanplcallfoid, 0)::regproc',
        owner: owner('o.lanowner'),
      },
      { acl: privileges(majors, { acl: 'o.lanacl', kind: 'l', owner: 'o.lanowner' }) },
    ),
    catalogQuery(
      'pg_transform',
      { '': "concat_ws(' ', o.trffromsql, o.trftosql)" },
      // Older versions print an extra "on" in the identity.
      { identity: "replace(i.identity, ' on language ', ' language ')" },
    ),
    catalogQuery('pg_am', { '': "concat_ws(' ', o.amtype, o.amhandler)" }),
    catalogQuery('pg_ts_config', {
      parser: 'SELECT p.prsname FROM pg_ts_parser p WHERE p.oid = o.cfgparser',
      mappings: `SELECT string_agg(concat_ws(' ', m.maptokentype, m.mapseqno, m.mapdict::regdictionary), ', '
        ORDER BY m.maptokentype, m.mapseqno) FROM pg_ts_config_map m WHERE m.mapcfg = o.oid`,
      owner: owner('o.cfgowner'),
    }),
    catalogQuery('pg_ts_dict', {
      template: 'SELECT t.tmplname FROM pg_ts_template t WHERE t.oid = o.dicttemplate',
      options: 'o.dictinitoption',
      owner: owner('o.dictowner'),
    }),
    catalogQuery('pg_ts_parser', {
      '': "concat_ws(' ', o.prsstart, o.prstoken, o.prsend, o.prsheadline, o.prslextype)",
    }),
    catalogQuery('pg_ts_template', { '': "concat_ws(' ', o.tmplinit, o.tmpllexize)" }),
  ].join('\nUNION ALL\n');

/** The options of user mappings may contain passwords, so their values are not reported. */
const foreignServers: DefinitionQuery = (majors) =>
  [
    catalogQuery(
      'pg_foreign_data_wrapper',
      {
        '': "concat_ws(' ', nullif(o.fdwhandler, 0)::regproc, nullif(o.fdwvalidator, 0)::regproc)",
        options: sortedList('o.fdwoptions'),
        owner: owner('o.fdwowner'),
      },
      { acl: privileges(majors, { acl: 'o.fdwacl', kind: 'F', owner: 'o.fdwowner' }) },
    ),
    catalogQuery(
      'pg_foreign_server',
      {
        wrapper: 'SELECT w.fdwname FROM pg_foreign_data_wrapper w WHERE w.oid = o.srvfdw',
        type: 'o.srvtype',
        version: 'o.srvversion',
        options: sortedList('o.srvoptions'),
        owner: owner('o.srvowner'),
      },
      { acl: privileges(majors, { acl: 'o.srvacl', kind: 'S', owner: 'o.srvowner' }) },
    ),
    catalogQuery('pg_user_mapping', {
      options: `'${secretPrefix}' || md5(${sortedList('o.umoptions')})`,
    }),
  ].join('\nUNION ALL\n');

const eventTriggers: DefinitionQuery = () =>
  catalogQuery(
    'pg_event_trigger',
    {
      '': `concat_ws(' ', o.evtevent, 'executes', o.evtfoid::regprocedure, 'for ' || ${sortedList('o.evttags')})`,
      enabled: firingMode('o.evtenabled'),
      owner: owner('o.evtowner'),
    },
    { where: `NOT starts_with(o.evtname, ${escapeLiteral(ddlGuard)})` },
  );

/** https://www.postgresql.org/docs/18/catalog-pg-publication.html */
const publications: DefinitionQuery = ({ local }) =>
  catalogQuery(
    'pg_publication',
    {
      of:
        local < 15
          ? `CASE WHEN o.puballtables THEN 'all tables' ELSE concat(
        (SELECT string_agg(r.prrelid::regclass::text, ', ' ORDER BY r.prrelid::regclass::text) FROM pg_publication_rel r WHERE r.prpubid = o.oid)) END`
          : `CASE WHEN o.puballtables THEN 'all tables' ELSE concat_ws(', ',
        (SELECT string_agg(concat_ws(' ', r.prrelid::regclass,
               '(' || (SELECT string_agg(quote_ident(a.attname), ', ' ORDER BY a.attnum) FROM pg_attribute a
                        WHERE a.attrelid = r.prrelid AND a.attnum = ANY (r.prattrs)) || ')',
               'where ' || pg_get_expr(r.prqual, r.prrelid)), ', ' ORDER BY r.prrelid::regclass::text)
           FROM pg_publication_rel r WHERE r.prpubid = o.oid), (SELECT string_agg('schema ' || s.pnnspid::regnamespace, ', ' ORDER BY s.pnnspid::regnamespace::text)
           FROM pg_publication_namespace s WHERE s.pnpubid = o.oid)) END`,
      publishes: originalOperations,
      publish_via_partition_root: yesNo('o.pubviaroot'),
      // The value 'n' (none) matches the behavior of older versions.
      ...(local >= 18 && { 'generated columns': "nullif(o.pubgencols, 'n')" }),
      owner: owner('o.pubowner'),
    },
    { where: `o.pubname NOT IN (${upgradePublications})` },
  );

/**
 * The target installs the default version of each extension, which the preflight checks have already compared
 * with the source's. Only a third version is a difference. Owners are not compared, because an upgrade that
 * an earlier release started has not preserved them.
 */
const extensions: DefinitionQuery = () => `
  SELECT NULL AS parent, 'extension ' || quote_ident(e.extname) AS object,
         ${aspects({
           schema: 'quote_ident(n.nspname)',
           version: 'e.extversion',
           'default version':
             'SELECT a.default_version FROM pg_available_extensions a WHERE a.name = e.extname',
           comment: comment('pg_extension', 'e.oid'),
         })} AS aspects
    FROM pg_extension e JOIN pg_namespace n ON n.oid = e.extnamespace WHERE e.extname <> 'plpgsql'`;

const defaultPrivileges: DefinitionQuery = (majors) => `
  SELECT CASE WHEN n.oid IS NOT NULL THEN ${schemaLabel} END AS parent,
         concat_ws(' ', 'default privileges of', pg_get_userbyid(d.defaclrole), 'for', ${codeLabel(
           'd.defaclobjtype',
           {
             r: 'tables',
             S: 'sequences',
             f: 'functions',
             T: 'types',
             n: 'schemas',
             L: 'large objects',
           },
         )}, 'in schema ' || quote_ident(n.nspname)) AS object,
         ${privileges(majors, { acl: 'd.defaclacl', kind: undefined, owner: 'd.defaclrole' })} AS aspects
    FROM pg_default_acl d LEFT JOIN pg_namespace n ON n.oid = d.defaclnamespace`;

const routineKind = "CASE p.prokind WHEN 'p' THEN 'PROCEDURE' ELSE 'FUNCTION' END";

/** https://www.postgresql.org/docs/18/catalog-pg-proc.html and …/catalog-pg-aggregate.html */
const routines: DefinitionQuery = (majors) => `
  SELECT ${schemaLabel} AS parent,
         ${codeLabel('p.prokind', { f: 'function', p: 'procedure', a: 'aggregate', w: 'function' })} || ' ' || p.oid::regprocedure AS object,
         ${aspects({
           definition: `CASE WHEN p.prokind <> 'a' THEN pg_get_functiondef(p.oid) ELSE
             (SELECT concat_ws(' ', a.aggkind, a.aggnumdirectargs, a.aggtransfn, a.aggfinalfn, a.aggcombinefn, a.aggserialfn,
                       a.aggdeserialfn, a.aggmtransfn, a.aggminvtransfn, a.aggmfinalfn, a.aggfinalextra, a.aggmfinalextra,
                       a.aggfinalmodify, a.aggmfinalmodify, a.aggsortop::regoperator, format_type(a.aggtranstype, NULL),
                       format_type(a.aggmtranstype, NULL), a.agginitval, a.aggminitval, p.proparallel, p.provolatile,
                       pg_get_function_arguments(p.oid))
                FROM pg_aggregate a WHERE a.aggfnoid = p.oid) END`,
           owner: owner('p.proowner'),
           comment: comment('pg_proc', 'p.oid'),
         })}
         || ${privileges(majors, { acl: 'p.proacl', kind: 'f', owner: 'p.proowner' })} AS aspects,
         -- A body in standard SQL has no text of its own.
         CASE WHEN p.prosrc = '' THEN ${parsed('routine', routineKind, `ARRAY[substr(pg_get_functiondef(p.oid), length(format('CREATE OR REPLACE %s %I.', ${routineKind}, n.nspname)) + 1)]`)} END AS parsed
    FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
   WHERE ${isUserSchema('n.nspname')} AND NOT ${isExtensionMember('pg_proc', 'p.oid')} AND NOT ${isInternalPart('pg_proc', 'p.oid')}`;

/** Composite types are compared as relations. Array and multirange types derive from their element types. */
const types: DefinitionQuery = (majors) => `
  SELECT ${schemaLabel} AS parent, ${codeLabel('t.typtype', { d: 'domain', e: 'type', r: 'type', b: 'type', p: 'type' })} || ' ' || t.oid::regtype AS object,
         ${aspects({
           labels: `SELECT string_agg(quote_literal(e.enumlabel), ', ' ORDER BY e.enumsortorder) FROM pg_enum e WHERE e.enumtypid = t.oid`,
           '': `CASE t.typtype WHEN 'd' THEN format_type(t.typbasetype, t.typtypmod) END`,
           'not null': `CASE t.typtype WHEN 'd' THEN ${yesNo('t.typnotnull')} END`,
           default: 't.typdefault',
           collation: 'nullif(t.typcollation, 0)::regcollation',
           range: `SELECT concat_ws(' ', format_type(r.rngsubtype, NULL), o.opcname, nullif(r.rngcollation, 0)::regcollation,
                            r.rngcanonical, r.rngsubdiff${majors.lower >= 14 ? ', format_type(r.rngmultitypid, NULL)' : ''})
                     FROM pg_range r JOIN pg_opclass o ON o.oid = r.rngsubopc WHERE r.rngtypid = t.oid`,
           definition: `CASE t.typtype WHEN 'b' THEN concat_ws(' ', t.typlen, t.typbyval, t.typcategory, t.typispreferred,
             t.typdelim, format_type(nullif(t.typelem, 0), NULL), t.typinput, t.typoutput, t.typreceive, t.typsend, t.typmodin,
             t.typmodout, t.typanalyze, ${majors.lower >= 14 ? 't.typsubscript, ' : ''}t.typalign, t.typstorage) END`,
           owner: owner('t.typowner'),
           comment: comment('pg_type', 't.oid'),
         })}
         || ${privileges(majors, { acl: 't.typacl', kind: 'T', owner: 't.typowner' })} AS aspects
    FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace
   WHERE t.typtype IN ('b', 'd', 'e', 'r', 'p') AND ${isUserSchema('n.nspname')} AND NOT ${isExtensionMember('pg_type', 't.oid')}
     AND NOT EXISTS (SELECT FROM pg_type e WHERE e.typarray = t.oid)`;

/**
 * Describes the roles, whose changes event triggers cannot block. `LOGIN` is not compared, because rollgate
 * revokes it on the inactive cluster. Replication roles may have a different password on each cluster.
 * https://www.postgresql.org/docs/18/catalog-pg-authid.html
 */
const roles: DefinitionQuery = () => `
  SELECT NULL AS parent, 'role ' || quote_ident(r.rolname) AS object,
         ${aspects({
           superuser: yesNo('r.rolsuper'),
           inherit: yesNo('r.rolinherit'),
           createrole: yesNo('r.rolcreaterole'),
           createdb: yesNo('r.rolcreatedb'),
           replication: yesNo('r.rolreplication'),
           bypassrls: yesNo('r.rolbypassrls'),
           'connection limit': 'r.rolconnlimit',
           'valid until': "nullif(r.rolvaliduntil, 'infinity') AT TIME ZONE 'UTC'",
           password: `CASE WHEN NOT r.rolreplication THEN '${secretPrefix}' || md5(r.rolpassword) END`,
           comment: "shobj_description(r.oid, 'pg_authid')",
         })} AS aspects
    FROM pg_authid r WHERE r.rolname !~ '^pg_'`;

/**
 * Before PostgreSQL 16, a member can always SET ROLE, and its own INHERIT attribute controls inheritance. Such
 * a version has no equivalent of the membership with only ADMIN that the creator of a role gets.
 * https://www.postgresql.org/docs/18/catalog-pg-auth-members.html
 */
const memberships: DefinitionQuery = ({ local, lower }) => `
  SELECT 'role ' || quote_ident(m.rolname) AS parent,
         'role ' || quote_ident(m.rolname) || ', member of ' || quote_ident(g.rolname) AS object,
         ${aspects({
           admin: yesNo('bool_or(a.admin_option)'),
           inherit: yesNo(local >= 16 ? 'bool_or(a.inherit_option)' : 'bool_or(m.rolinherit)'),
           set: yesNo(local >= 16 ? 'bool_or(a.set_option)' : 'true'),
         })} AS aspects
    FROM pg_auth_members a JOIN pg_authid m ON m.oid = a.member JOIN pg_authid g ON g.oid = a.roleid
   WHERE m.rolname !~ '^pg_' ${local >= 16 && lower < 16 ? 'AND (a.inherit_option OR a.set_option)' : ''}
   GROUP BY m.rolname, g.rolname`;

/** https://www.postgresql.org/docs/18/catalog-pg-db-role-setting.html */
const settings: DefinitionQuery = () => `
  SELECT CASE WHEN s.setrole <> 0 THEN 'role ' || quote_ident(pg_get_userbyid(s.setrole)) END AS parent,
         concat_ws(' in ', CASE WHEN s.setrole <> 0 THEN 'role ' || quote_ident(pg_get_userbyid(s.setrole)) END,
                   CASE WHEN s.setdatabase <> 0 THEN 'the database' END) || ', settings' AS object,
         (SELECT jsonb_object_agg(split_part(c, '=', 1), substr(c, strpos(c, '=') + 1)) FROM unnest(own.config) c) AS aspects
    FROM pg_db_role_setting s, LATERAL (SELECT ${withoutFenceSettings('s.setconfig')} AS config) own
   WHERE own.config <> '{}' AND s.setdatabase IN (0, ${currentDatabaseOid})`;

/**
 * Describes the privileges on parameters and on the tablespaces in use. OID 10 is the bootstrap superuser.
 */
const serverGrants: DefinitionQuery = (majors) => `
  SELECT NULL AS parent, 'parameter ' || p.parname AS object,
         ${privileges(majors, { acl: 'p.paracl', kind: undefined, owner: '10::oid' })} AS aspects
    FROM ${parameterAcl(majors.local)} p
   WHERE EXISTS (SELECT FROM aclexplode(p.paracl) x WHERE x.grantee <> 10)
  UNION ALL
  SELECT NULL, 'tablespace ' || quote_ident(t.spcname),
         ${privileges(majors, { acl: 't.spcacl', kind: 't', owner: 't.spcowner' })}
    FROM pg_tablespace t WHERE t.oid IN (SELECT reltablespace FROM pg_class) AND t.spcname !~ '^pg_'`;

const database: DefinitionQuery = (majors) => `
  SELECT NULL AS parent, 'the database' AS object,
         ${aspects({
           'connection limit': 'd.datconnlimit',
           comment: "shobj_description(d.oid, 'pg_database')",
         })}
         || ${privileges(majors, { acl: 'd.datacl', kind: 'd', owner: 'd.datdba' })} AS aspects
    FROM pg_database d WHERE d.datname = current_database()`;

/**
 * All superusers count as the same owner, because each cluster may have created the database with its own.
 */
const databaseOwner: DefinitionQuery = () => `
  SELECT NULL AS parent, 'the database, ownership' AS object,
         ${aspects({ owner: `CASE WHEN r.rolsuper THEN 'a superuser' ELSE ${owner('d.datdba')} END` })} AS aspects
    FROM pg_database d JOIN pg_authid r ON r.oid = d.datdba WHERE d.datname = current_database()`;

export const databaseQueries: readonly DefinitionQuery[] = [
  routines,
  types,
  rareObjects,
  foreignServers,
  eventTriggers,
  publications,
  extensions,
  defaultPrivileges,
  roles,
  memberships,
  settings,
  serverGrants,
  database,
  databaseOwner,
];
