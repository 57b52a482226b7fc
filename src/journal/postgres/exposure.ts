// Finds where the server copies Skein's data to, apart from its tables: its log, and logical replication.

import { sql, type Sql } from "./sql.ts";

export interface Exposure {
  /** The settings that write statements to the log, as "name=value". They apply to Skein's role. */
  readonly logSettings: string[];
  /** The publications that include any of Skein's tables. */
  readonly publications: string[];
}

/** The columns of `Exposure`. The setting of an extension that is not loaded is null. */
export function exposureColumns(schemaName: string): Sql {
  return sql`
    array(select name || '=' || current_setting(name, true) from unnest(array[
        'log_statement', 'log_min_duration_statement', 'log_min_duration_sample', 'log_transaction_sample_rate',
        'auto_explain.log_nested_statements', 'pgaudit.log_parameter']) name
      where current_setting(name, true) not in ('none', 'ddl', 'off', '-1', '')
        and (name, current_setting(name, true)) <> ('log_transaction_sample_rate', '0')) as "logSettings",
    array(select pubname::text from pg_publication p where puballtables or exists (
        select from pg_publication_tables t where t.pubname = p.pubname and schemaname = ${schemaName})
      order by 1) as publications`;
}
