// Puts the cluster's token and key into a data directory before a master opens it (D16). They come from the
// master's variables or from PostgreSQL, and the files are only a copy.
//
// - Of several masters that find an empty database, one stores its secrets, and all use those.
// - A secret that was given is never stored. The database has only its hash or pin.
// - A master that is refused has neither created a cluster nor replaced a secret.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { newJournalId } from "../../../journal/batch.ts";
import type { Database } from "../../../journal/postgres/database.ts";
import { createJournal, findJournal, findOwner } from "../../../journal/postgres/layout.ts";
import { isMoving } from "../../../journal/postgres/memos.ts";
import {
  selectSecrets,
  swapSecrets,
  tokenHashOf,
  type StoredSecrets,
} from "../../../journal/postgres/secrets.ts";
import { EngineUnavailable } from "../../../journal/unavailable.ts";
import { makePrivateDir } from "../../../lib/files/private-files.ts";
import { isPostgresUrl, withAbsolutePaths } from "../../../locations/journal-url.ts";
import { journalFile, readJournalUrl } from "../../../locations/journal-file.ts";
import type { Log } from "../../../lib/log.ts";
import { newKey, pinOf } from "../../../lib/tls/certificate.ts";
import type { AppScope } from "../../../protocol/access/app-scope.ts";
import { parseToken } from "../../../protocol/access/token.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { checkName, type GivenName } from "./cluster-name.ts";
import { checkNoJournalIn, mastersWithData } from "./journal-url.ts";
import { keyFile, makeKeyFiles, readKeyFiles, setSharedFile, textOf } from "./key-files.ts";
import { checkToken, newOwnToken } from "./token.ts";

export interface GivenSecrets {
  /** The cluster's private key, as PEM. */
  readonly key?: string | undefined;
  /** Tokens that this master registers when it leads. */
  readonly sharedTokens?: readonly SharedToken[] | undefined;
  /** Replaces the cluster's key and its own token, and revokes all other tokens. */
  readonly newKey?: boolean | undefined;
}

export interface SharedToken {
  readonly role: "worker" | "gateway" | "app";
  readonly token: string;
  /** Only for the role `app`. */
  readonly scope?: AppScope | undefined;
}

interface Options extends GivenSecrets, GivenName {
  readonly dataDir: string;
  readonly token?: string | undefined;
  readonly journalUrl?: string | undefined;
  readonly isCache?: boolean | undefined;
  readonly log: Log;
  /** Rejects if the given secrets must not replace the cluster's now. It may load a master from the directory. */
  readonly beforeRenewal: (oldPin: string) => Promise<void>;
}

interface Secrets {
  readonly token: string;
  readonly key: string;
}

const renewal =
  "set all the variables that `skein secrets` prints, stop all masters, and start one with `skein master --new-key`";

/** Safe to repeat. */
export async function installSecrets(options: Options): Promise<void> {
  const { dataDir: root, token, key } = options;
  if (token !== undefined) checkToken(token, "SKEIN_TOKEN", "Use a longer token.");
  const url = options.journalUrl ?? readJournalUrl(root) ?? "";
  if (isPostgresUrl(url)) {
    checkNoJournalIn(root);
    const { withPostgres } = await import("../../../journal/postgres.ts");
    return withPostgres(url, (database) => installFrom(database, url, options));
  }
  if (key === undefined && !options.sharedTokens?.length) return;
  const own = readKeyFiles(root);
  if (key !== undefined && (options.newKey || (own && own.pin !== pinOf(key)))) {
    throw new SkeinError("usage", `SKEIN_KEY cannot replace the key in ${keyFile(root)}.`, {
      hint: "Unset SKEIN_KEY, or use an empty directory: --data DIR.",
    });
  }
  checkSharedTokens(options, key === undefined ? own?.pin : pinOf(key));
  makePrivateDir(root);
  if (key !== undefined) setSharedFile(keyFile(root), key);
}

async function installFrom(database: Database, url: string, options: Options): Promise<void> {
  const { dataDir: root, log } = options;
  const hasData = mastersWithData(root).length > 0;
  const hasCluster = (await findOwner(database)) !== undefined;
  // This precedes any read of the journal, for which a master in a restart loop would count as running (M13).
  if (hasCluster) await checkName(database, options);
  if (hasCluster && (await isMoving(database))) {
    throw new EngineUnavailable(
      "`skein journal move --database` has not finished; run it again if it was interrupted",
    );
  }
  let journalId = await findJournal(database);
  let stored = journalId === undefined ? undefined : await selectSecrets(database);
  if (hasData) checkFolder(root, database, journalId, stored);
  const noteJournal = () => {
    makePrivateDir(root);
    if (!options.isCache) setSharedFile(journalFile(root), `${withAbsolutePaths(url)}\n`);
    setSharedFile(join(root, "journal-id"), `${journalId}\n`);
  };
  if (!stored || wantsRenewal(options, stored)) {
    const { token = newOwnToken(), key = newKey() } = options;
    checkSharedTokens(options, pinOf(key));
    if (stored) {
      // The check leaves data in the directory, which a later start must recognize.
      noteJournal();
      await options.beforeRenewal(stored.pin);
    }
    if (journalId === undefined) await createJournal(database, newJournalId());
    journalId ??= await findJournal(database);
    stored = await swapSecrets(database, stored, rowOf({ token, key }, options));
  }
  if (!stored) throw new EngineUnavailable("the cluster's secrets are missing");
  const secrets = secretsFor(stored, options);
  checkSharedTokens(options, stored.pin);
  noteJournal();
  setSharedFile(join(root, "token"), `${secrets.token}\n`);
  setSharedFile(keyFile(root), secrets.key);
  readKeyFiles(root); // This makes the certificate.
  const isExposed = stored.token !== null || stored.key !== null;
  if (!isExposed || options.token === undefined || options.key === undefined) return;
  await swapSecrets(database, stored, rowOf(secrets, options));
  log.warn("removed the token and key from the database, because both were provided", {
    todo: "Set SKEIN_TOKEN and SKEIN_KEY on every master from now on.",
  });
}

/** A directory that was moved, restored or has joined lacks the file `journal-id`. Its token identifies its cluster. */
function checkFolder(
  root: string,
  { address, schemaName }: Database,
  journalId: string | undefined,
  stored: StoredSecrets | undefined,
): void {
  const noted = textOf(join(root, "journal-id"))?.trim();
  if (noted ? noted === journalId : tokenHashOf(tokenIn(root) ?? "") === stored?.tokenHash) return;
  const has = journalId === undefined ? "contains no cluster" : "contains a different one";
  const message = `${root} contains a cluster's data, but schema ${schemaName} at ${address} ${has}. Nothing was changed.`;
  throw new SkeinError("usage", message, {
    hint: "Check the URL. If it is correct, use an empty directory: --data DIR.",
  });
}

/** `replaceSecrets` renews the secrets that the database holds. Secrets that the operator supplies are renewed here. */
function wantsRenewal({ newKey: isWanted, token, key }: Options, stored: StoredSecrets): boolean {
  if (!isWanted || (key === undefined && stored.token !== null)) return false;
  if (token !== undefined && key !== undefined) {
    const isNew = pinOf(key) !== stored.pin;
    if (isNew === (tokenHashOf(token) !== stored.tokenHash)) return isNew;
  }
  throw new SkeinError(
    "usage",
    "--new-key requires both a new SKEIN_TOKEN and a new SKEIN_KEY for this cluster.",
    {
      hint: `To replace them, ${renewal}.`,
    },
  );
}

function secretsFor(stored: StoredSecrets, options: Options): Secrets {
  const token = options.token ?? stored.token ?? tokenIn(options.dataDir);
  const key = options.key ?? stored.key ?? readKeyFiles(options.dataDir)?.key;
  const fits = token !== undefined && tokenHashOf(token) === stored.tokenHash;
  if (fits && key !== undefined && pinOf(key) === stored.pin) return { token, key };
  const what = fits ? "key" : "token";
  const name = `SKEIN_${what.toUpperCase()}`;
  const message =
    options[what] === undefined
      ? `This cluster's ${what} is not in its database, and ${name} is not set.`
      : `${name} does not match the ${what} of the cluster in this database.`;
  const todo =
    stored[what] === null
      ? `Set ${name} to the same value as on the cluster's other masters.`
      : `Unset it, because the database has the ${what}.`;
  throw new SkeinError("usage", message, { hint: `${todo} To replace the secrets, ${renewal}.` });
}

function checkSharedTokens({ sharedTokens = [] }: Options, pin: string | undefined): void {
  for (const { role, token, scope } of sharedTokens) {
    const own = parseToken(token)?.pin;
    // An app's token for the public address has no pin, and so fits any key.
    if (own === undefined ? role === "app" : own === pin) continue;
    const what = scope
      ? `The entry for ${scope.app} in SKEIN_APP_TOKENS`
      : `SKEIN_${role.toUpperCase()}_TOKEN`;
    const message = `${what} is not a token for this cluster's key.`;
    throw new SkeinError("usage", message, {
      hint: "Use a token and SKEIN_KEY from the same run of `skein secrets`, or unset the token on this master.",
    });
  }
}

/** Stores the secrets of a directory whose journal was moved or restored, or that got a new key. Safe to repeat. */
export async function storeSecretsOf(
  database: Database,
  root: string,
  { replaces = false, ...given }: Pick<Options, "token" | "key"> & { replaces?: boolean } = {},
): Promise<void> {
  if (given.token !== undefined) checkToken(given.token, "SKEIN_TOKEN", "Use a longer token.");
  if (!existsSync(join(root, "token")))
    setSharedFile(join(root, "token"), `${given.token ?? newOwnToken()}\n`);
  if (given.key !== undefined && !readKeyFiles(root)) setSharedFile(keyFile(root), given.key);
  const token = tokenIn(root) ?? "";
  checkToken(token, join(root, "token"), "Delete the file to have a new token generated.");
  const next = rowOf({ token, key: (readKeyFiles(root) ?? makeKeyFiles(root)).key }, given);
  if ((given.token ?? token) !== token || (given.key && pinOf(given.key) !== next.pin)) {
    throw new SkeinError("usage", `SKEIN_TOKEN or SKEIN_KEY differs from its file in ${root}.`, {
      hint: "Unset them, then rerun this command. The cluster keeps its secrets when it moves.",
    });
  }
  const before = replaces ? await selectSecrets(database) : undefined;
  const stored = await swapSecrets(database, before, next);
  if (stored?.tokenHash === next.tokenHash && stored.pin === next.pin) return;
  throw new SkeinError(
    "conflict",
    `Another master has stored its secrets at ${database.address}.`,
    {
      hint: "Stop that master. For a move or a restore, drop the schema, then rerun this command.",
    },
  );
}

function rowOf({ token, key }: Secrets, given: Pick<Options, "token" | "key">): StoredSecrets {
  return {
    tokenHash: tokenHashOf(token),
    pin: pinOf(key),
    token: given.token === undefined ? token : null,
    key: given.key === undefined ? key : null,
  };
}
const tokenIn = (root: string) => textOf(join(root, "token"))?.trim();
