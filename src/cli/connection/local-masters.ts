// Explains why no master of a data directory answers. Only a master's lock shows whether it runs (M1): it has no
// address while it starts, and a killed one leaves its address behind.

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { takeFileLock } from "../../lib/files/file-lock.ts";
import { readJoinedMaster } from "../../locations/joined-master.ts";
import { isPostgresUrl, shownUrl } from "../../locations/journal-url.ts";
import { readJournalUrl } from "../../locations/journal-file.ts";
import { withoutMajority } from "../../locations/journal-advice.ts";
import { leftAddresses, mastersDir } from "../../locations/master-addresses.ts";

export interface Running {
  readonly message: string;
  readonly hint: string;
}

/** Describes a master that runs in the directory, or returns undefined if none does. */
export function runningMaster(dataDir: string): Running | undefined {
  const [found] = holdersIn(dataDir);
  if (!found) return undefined;
  const runs = `Master ${found.id} is running in ${dataDir} (${found.by})`;
  if (found.isEnding) return { message: `${runs}, but is stopping.`, hint: startAgain(dataDir) };
  if (leftAddresses(dataDir).some(({ id }) => id === found.id)) {
    const hint =
      "If it runs in a container, run this command there, or specify its address with --url.";
    return { message: `${runs}, but is not reachable at its address from here.`, hint };
  }
  const url = readJournalUrl(dataDir);
  if (url === undefined || isPostgresUrl(url)) {
    return {
      message: `${runs}, but is still starting.`,
      hint: "Try again. Its log shows what it is waiting for.",
    };
  }
  return {
    message: `${runs}, but is still starting. It may be waiting for etcd at ${shownUrl(url)}.`,
    hint: `\`skein doctor\` shows whether etcd is reachable. ${withoutMajority}`,
  };
}

/** The advice when all masters that left an address have died. */
export function goneHint(dataDir: string): string {
  const { length } = leftAddresses(dataDir);
  const gone =
    length > 1
      ? `The ${length} masters that last ran in ${dataDir} are no longer running.`
      : `The master that last ran in ${dataDir} is no longer running.`;
  return `${gone} ${startAgain(dataDir)}`;
}

function startAgain(dataDir: string): string {
  return `Restart with \`skein ${readJoinedMaster(dataDir) ? "join" : "up"}\`.`;
}

/** The masters whose locks are held. */
export function holdersIn(dataDir: string) {
  try {
    return readdirSync(mastersDir(dataDir)).flatMap((id) => {
      const file = join(mastersDir(dataDir), id, "lock");
      if (!existsSync(`${file}.db`)) return [];
      const lock = takeFileLock(file);
      if (lock.taken) lock.release();
      return lock.taken ? [] : [{ id, ...lock }];
    });
  } catch {
    return []; // No master has run here, or this user may not look.
  }
}
