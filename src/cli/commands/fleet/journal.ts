// skein journal move: moves the journal from SQLite to etcd, so that masters can run on several machines.

import { resolve } from "node:path";
import type { Command } from "commander";
import { shownUrl } from "../../../lib/journal-file.ts";
import type { MoveStep } from "../../../master/moving/move-journal.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { defaultDataDir } from "../../../sdk/locate.ts";
import { makeLog } from "../../daemon/daemon.ts";
import type { Cli } from "../../invocation/cli.ts";
import { described, jsonOption, showOptions } from "../../invocation/options.ts";
import { homePath } from "../../text/format.ts";

interface MoveFlags {
  readonly data?: string;
  readonly json?: boolean;
}

const example = "skein journal move etcd://a:2379,b:2379,c:2379/skein";

const progressAfter: Readonly<Record<MoveStep, string>> = {
  checked: "taking a snapshot",
  prepared: "closing the journal in SQLite",
  closed: "beginning the journal in etcd",
  begun: "saving the URL",
  noted: "",
};

export function defineJournal(journal: Command, cli: Cli): void {
  showOptions(described(journal, "Manage the journal, which records every decision.", [example]));
  const move = journal.command("move").summary("move the journal from SQLite to etcd");
  described(move, "Move the journal from SQLite to etcd, while the masters are stopped.", [
    example,
    "skein journal move 'etcds://a:2379/skein?ca=ca.pem&cert=c.pem&key=c.key'",
  ]);
  move.argument("[url]", "etcd's members and an unused prefix (SKEIN_MOVE_TO, for a password)");
  jsonOption(move).option("--data <dir>", "data directory (SKEIN_DATA)");
  showOptions(move).action((url: string | undefined, flags: MoveFlags) =>
    runMove(url ?? cli.io.env["SKEIN_MOVE_TO"] ?? "", flags, cli),
  );
}

async function runMove(url: string, { data, json }: MoveFlags, cli: Cli): Promise<void> {
  if (!/^etcds?:\/\//.test(url)) {
    throw new SkeinError("usage", "The journal needs a URL that begins with etcd:// or etcds://.", {
      hint: `Write it like this: ${example}`,
    });
  }
  // Snapshots and archives may contain inputs or secrets.
  process.umask(0o077);
  const dataDir = resolve(data ?? defaultDataDir(cli.io.env));
  const { moveJournal } = await import("../../../master/moving/move-journal.ts");
  const log = makeLog({ logLevel: "warn", logFormat: "text" }, cli);
  const onStep = (step: MoveStep) => cli.progress(progressAfter[step]);
  const moved = await moveJournal({ dataDir, url, log, onStep }).catch((error: unknown) => {
    throw explained(error);
  });
  if (json) return cli.json({ data: dataDir, url: shownUrl(url), ...moved });
  if (moved.wasDone)
    return cli.say(`${cli.err.symbols.ok} The journal is already in etcd: ${shownUrl(url)}`);
  const place = homePath(dataDir, cli.io.env["HOME"]);
  const what = moved.isNew ? `${place} had no cluster. A new journal` : `The journal of ${place}`;
  cli.say(`${cli.err.symbols.ok} ${what} is now in etcd: ${shownUrl(url)}`);
  const where = data === undefined ? "" : ` --data ${data}`;
  cli.sayNext(
    "The snapshot is on this machine only, until other masters have joined.",
    ["start", `skein up --listen${where}`],
    ["invite", `skein invite --role master --uses 2${where}`],
  );
}

/** The errors of engines and stores already say what to do. They only lack an exit code. */
function explained(cause: unknown): unknown {
  if (!(cause instanceof Error)) return cause;
  if (cause.name === "EngineUnavailable") {
    return new SkeinError("unreachable", `The move cannot continue: ${cause.message}.`, {
      hint: "Check that etcd runs and that its port is open. Then run this command again: it continues where it stopped.",
      cause,
    });
  }
  if ("kind" in cause && cause.kind === "preflight") {
    const hint = "Correct this, then run the command again. See docs/etcd.md.";
    return new SkeinError("usage", cause.message.replace(/^no /, "No "), { hint, cause });
  }
  const isOfData = cause.name === "JournalHalt" || cause.name === "StoreTrouble";
  return isOfData ? new SkeinError("data_unusable", cause.message, { cause }) : cause;
}
