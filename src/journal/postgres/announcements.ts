// The rows of `memos` in which standbys announce themselves to the leader. Each begins with the server's time, so
// that its age does not depend on the masters' clocks.

import type { Database } from "./database.ts";
import { poll } from "./polls.ts";
import { sql } from "./sql.ts";

export interface AnnouncementRow {
  readonly text: string;
  readonly ageMs: number;
}

export interface AnnouncementTable {
  read(): Promise<readonly AnnouncementRow[]>;
  write(text: string): Promise<void>;
  withdraw(): Promise<void>;
  /** Deletes the rows of all masters that are older than this. */
  prune(ageMs: number): Promise<void>;
}

const now = sql`(extract(epoch from clock_timestamp()) * 1000)::bigint`;
const isAnnouncement = sql`name like 'standby:%'`;
/** Null for other memos. The server's clock may have been set back since the row was written. */
const age = sql`case when ${isAnnouncement} then abs(${now} - split_part(text, ' ', 1)::bigint) end`;

/** `writer` names the process that calls. */
export function announcementTable(database: Database, writer: string): AnnouncementTable {
  const memos = sql`${database.schema}.memos`;
  const name = `standby:${writer}`;
  return {
    read: () =>
      poll(
        database,
        "read",
        sql`select substr(text, strpos(text, ' ') + 1) as text, ${age} as "ageMs"
        from ${memos} where ${isAnnouncement}`,
      ),
    async write(text) {
      await database.write(sql`insert into ${memos} values (${name}, ${now} || ' ' || ${text})
        on conflict (name) do update set text = excluded.text`);
    },
    async withdraw() {
      await database.write(sql`delete from ${memos} where name = ${name}`);
    },
    async prune(ageMs) {
      await database.write(sql`delete from ${memos} where ${age} > ${ageMs}`);
    },
  };
}
