// Opens a journal with the engine that the URL's scheme names:
//
//     memory:            a private journal that ends with the process
//     memory:name        a journal shared by name within this process
//     sqlite:/abs/path   one file on a local disk; sqlite:rel/path is relative to the working directory
//     etcd://a:2379,b:2379,c:2379/prefix
//                        keys under a prefix in an etcd cluster; etcds:// uses TLS
//     postgres://user:password@host:5432/database
//                        a schema in PostgreSQL; postgresql:// means the same
//
// To add an engine, export an `open…Journal` function, list it here, and run `journalCases` against it.

import type { Clock } from "../lib/clock.ts";
import { bareUrl, shownUrl } from "../locations/journal-url.ts";
import { openEtcdJournal } from "./etcd.ts";
import { JournalHalt } from "./halt.ts";
import type { Journal } from "./journal.ts";
import type { UrlSource } from "./logins.ts";
import { MemoryStore, openMemoryJournal } from "./memory.ts";
import { openSqliteJournal, type SqliteJournalOptions } from "./sqlite.ts";

export interface OpenJournalOptions {
  /** The id to assign to a new journal, or the id that an existing journal must have. */
  readonly journalId?: string;
  /** The journal's quota. Default: unlimited. */
  readonly bytesMax?: number;
  /** Defaults to the system's clock. */
  readonly clock?: Clock;
  /** Where to read the URL again for each login to PostgreSQL or etcd, so that credentials can be rotated. */
  readonly urlSource?: UrlSource | undefined;
  /** Only for testing an engine. */
  readonly testing?: NonNullable<SqliteJournalOptions["testing"]>;
}

type Open = (rest: string, options: OpenJournalOptions) => Promise<Journal>;

const engines: ReadonlyMap<string, Open> = new Map<string, Open>([
  ["memory", (name, options) => openMemoryJournal({ ...options, store: storeOf(name, options) })],
  ["sqlite", (path, options) => openSqliteJournal({ ...options, path })],
  ["etcd", (location, options) => openEtcdJournal({ ...options, url: `etcd://${location}` })],
  ["etcds", (location, options) => openEtcdJournal({ ...options, url: `etcds://${location}` })],
  ["postgres", openPostgres],
  ["postgresql", openPostgres],
]);

async function openPostgres(location: string, options: OpenJournalOptions): Promise<Journal> {
  const { openPostgresJournal } = await import("./postgres.ts");
  return openPostgresJournal({ ...options, url: `postgres://${location}` });
}

/** Opens the journal at a URL: "memory:", "sqlite:/path/journal.db", "etcd://a:2379/prefix" or "postgres://…". */
export function openJournal(given: string, options: OpenJournalOptions = {}): Promise<Journal> {
  const url = bareUrl(given);
  const colon = url.indexOf(":");
  const open = engines.get(url.slice(0, Math.max(colon, 0)));
  const rest = url.slice(colon + 1).replace(/^\/\//, "");
  if (open && (rest !== "" || url === "memory:")) return open(rest, options);
  const error = new JournalHalt("preflight", {
    what: `cannot open a journal at "${shownUrl(url)}"`,
    why: open ? "it has no path" : `the supported engines are ${[...engines.keys()].join(", ")}`,
    todo: 'Use a URL like "sqlite:/var/lib/skein/journal.db"',
  });
  return Promise.reject(error);
}

const stores = new Map<string, MemoryStore>();

function storeOf(name: string, { journalId }: OpenJournalOptions): MemoryStore {
  const known = stores.get(name);
  if (known) return known;
  const store = new MemoryStore(journalId);
  if (name !== "") stores.set(name, store);
  return store;
}
