// Reads what the masters publish in their database for clients: their addresses and the cluster's token (D22). It uses
// one connection, only reads, and closes it afterward. Secrets appear only in query results, which no server logs.

import { JournalHalt } from "../../journal/halt.ts";
import { Logins } from "../../journal/logins.ts";
import { connect } from "../../journal/postgres/connections.ts";
import { selectDatabaseId } from "../../journal/postgres/database-id.ts";
import type { Database } from "../../journal/postgres/database.ts";
import { DatabaseFailure } from "../../journal/postgres/errors.ts";
import { findOwner } from "../../journal/postgres/layout.ts";
import { readAddresses } from "../../journal/postgres/memos.ts";
import { selectToken, tokenHashOf } from "../../journal/postgres/secrets.ts";
import { changeOfConfig, parsePostgresUrl } from "../../journal/postgres/url.ts";
import { systemClock } from "../../lib/clock.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { Derivation } from "./derivation.ts";

export interface Published {
  /** Names the database in messages. It has no user or password. */
  readonly address: string;
  readonly databaseId: string;
  /** The public address alone, if there is one. */
  readonly masters: readonly string[];
  readonly isPublic: boolean;
  /** Undefined unless those addresses present the cluster's key. */
  readonly pin: string | undefined;
  readonly derivation: Derivation;
}

interface Source {
  readonly url: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Whether to treat a read-only database as a replica that is about to be promoted, and not as a wrong URL. */
  readonly awaitsPromotion: boolean;
  /** Called only if the database lacks the cluster's token. An application must not hold that token. */
  readonly givenToken?: () => string | undefined;
}

/** @throws SkeinError `unreachable` if the same URL may work later */
export async function readPublished(source: Source): Promise<Published> {
  const { url, env, awaitsPromotion } = source;
  const parse = (text: string) => parsePostgresUrl(text, env);
  try {
    await using database = connect(
      new Logins({ url, parse, changeOf: changeOfConfig }),
      systemClock,
    );
    return await readFrom(database, source);
  } catch (error) {
    if (error instanceof JournalHalt)
      throw new SkeinError(
        "invalid",
        error.message.replace(/^./, (first) => first.toUpperCase()),
        { hint: "" },
      );
    if (!(error instanceof DatabaseFailure)) throw error;
    const isLasting = error.kind === "refused" || (error.kind === "read_only" && !awaitsPromotion);
    const hint =
      error.code === "42501"
        ? "Connect with the masters' role, or grant it to this one: `GRANT masters_role TO this_role`. Or use an address and a token instead."
        : error.todo;
    throw new SkeinError(isLasting ? "invalid" : "unreachable", `Skein ${error.message}.`, {
      hint,
    });
  }
}

async function readFrom(database: Database, { givenToken }: Source): Promise<Published> {
  const { address, schemaName } = database;
  const location = `schema ${schemaName} at ${address}`;
  const secrets = (await findOwner(database)) && (await selectToken(database));
  if (!secrets) {
    throw new SkeinError("unreachable", `No master has ever started on ${location}.`, {
      hint: "Run `skein master --database` as a service, with the same URL in DATABASE_URL.",
    });
  }
  const token = secrets.token ?? checkGiven(givenToken?.(), secrets.tokenHash, location);
  const found = await readAddresses(database);
  if (!found) {
    throw new SkeinError("unreachable", `No master has published its address in ${location}.`, {
      hint: "A master that is starting publishes it once it leads. If this persists, check the master's log, and that it runs Skein 0.11.0 or later.",
    });
  }
  const isPublic = found.publicUrl !== undefined;
  const masters = found.publicUrl === undefined ? found.masters : [found.publicUrl];
  const pin = !isPublic && masters[0]?.startsWith("https:") ? secrets.pin : undefined;
  const databaseId = await selectDatabaseId(database);
  return { address, databaseId, masters, isPublic, pin, derivation: new Derivation(token) };
}

function checkGiven(token: string | undefined, tokenHash: string, location: string): string {
  if (token && tokenHashOf(token) === tokenHash) return token;
  const absent = `The cluster's token is not in ${location}, because its masters get SKEIN_TOKEN from their environment, as after \`skein secrets\`.`;
  throw new SkeinError("invalid", token ? `${absent} This SKEIN_TOKEN is not theirs.` : absent, {
    hint: "For a command, set SKEIN_TOKEN to the masters' value. In an application, use `url` and an app's `token` instead of `database`.",
  });
}
