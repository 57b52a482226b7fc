// What `skein journal move` and `skein restore` share: the move of a journal out of SQLite, and its messages.

import { engineName, isPostgresUrl } from "../../locations/journal-url.ts";
import type { MoveOptions, MoveStep } from "../../master/storage/moving/move-journal.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { secretVariable } from "../../sdk/secret-variable.ts";
import { givenKey } from "../connection/given-key.ts";
import type { Cli } from "../invocation/cli.ts";
import { makeLog } from "./daemon.ts";

export const keepFolder =
  "Start with this data directory, and keep all disks until `skein status` reports that the cluster can tolerate losing them.";

const progressAfter: Readonly<Record<MoveStep, string>> = {
  checked: "taking a snapshot",
  prepared: "closing the journal in SQLite",
  closed: "creating the new journal",
  begun: "storing the rest",
  stored: "",
  noted: "",
};

export async function moveOutOfSqlite(
  dataDir: string,
  url: string,
  cli: Cli,
  onLevel?: MoveOptions["onLevel"],
) {
  const { moveJournal } = await import("../../master/storage/moving/move-journal.ts");
  return await moveJournal({ ...prepareMove(dataDir, url, cli), onLevel }).catch(
    (error: unknown) => {
      throw explained(error, url);
    },
  );
}

export function prepareMove(dataDir: string, url: string, cli: Cli) {
  // Snapshots and archives may contain inputs or secrets.
  process.umask(0o077);
  const log = makeLog({ logLevel: "warn", logFormat: "text" }, cli);
  const onStep = (step: MoveStep) => cli.progress(progressAfter[step]);
  const { env } = cli.io;
  const given = isPostgresUrl(url)
    ? { token: secretVariable(env, "SKEIN_TOKEN"), key: givenKey(env) }
    : {};
  return { dataDir, url, given, log, onStep };
}

/** The errors of engines and stores already say what to do. They only lack an exit code. */
export function explained(cause: unknown, url: string, more = ""): unknown {
  if (!(cause instanceof Error)) return cause;
  if (cause.name === "EngineUnavailable" || cause.name === "StoreUnavailable") {
    const todo =
      "todo" in cause
        ? String(cause.todo)
        : `Check that ${engineName(url)} is running and that its port is open.`;
    return new SkeinError(
      "unreachable",
      `The move cannot continue: ${cause.message.replace(/\.$/, "")}.`,
      {
        hint: `${todo} Then run this command again: it resumes where it stopped.${more}`,
        cause,
      },
    );
  }
  if ("kind" in cause && cause.kind === "preflight") {
    const hint = `Fix the problem, then run the command again. See docs/${isPostgresUrl(url) ? "production" : "reference/etcd"}.md.`;
    return new SkeinError("usage", cause.message.replace(/^cannot /, "Cannot "), { hint, cause });
  }
  const isOfData = cause.name === "JournalHalt" || cause.name === "StoreError";
  return isOfData ? new SkeinError("data_unusable", cause.message, { cause }) : cause;
}
