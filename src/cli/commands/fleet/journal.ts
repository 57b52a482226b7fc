// skein journal move: moves the journal from SQLite to etcd, so that masters can run on several machines, or back.

import { resolve } from "node:path";
import type { Command } from "commander";
import { readJoinedMaster } from "../../../lib/joined-master.ts";
import { shownUrl, withoutMajority } from "../../../lib/journal-file.ts";
import type { MoveBackStep } from "../../../master/storage/moving/move-back.ts";
import type { MoveStep } from "../../../master/storage/moving/move-journal.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { defaultDataDir } from "../../../sdk/locate.ts";
import { shellWord } from "../../connection/invitation.ts";
import { makeLog } from "../../daemon/daemon.ts";
import type { Cli } from "../../invocation/cli.ts";
import { described, jsonOption, showOptions } from "../../invocation/options.ts";
import { plural } from "../../../protocol/text.ts";
import { homePath } from "../../text/render.ts";

interface MoveFlags {
  readonly data?: string;
  readonly json?: boolean;
  readonly force?: boolean;
}

const example = "skein journal move etcd://a:2379,b:2379,c:2379/skein";

const progressAfter: Readonly<Record<MoveStep, string>> = {
  checked: "taking a snapshot",
  prepared: "closing the journal in SQLite",
  closed: "beginning the journal in etcd",
  begun: "saving the URL",
  noted: "",
};

const progressBackAfter: Readonly<Record<MoveBackStep, string>> = {
  prepared: "closing the journal in etcd",
  closed: "beginning the journal in SQLite",
  begun: "deleting the URL",
  noted: "",
};

const description = `Move the journal from SQLite to etcd or back, while the masters are stopped.

To go back to one master, with all jobs, tokens and secrets:
  1. Drain the workers of the machines that go, so that their data stays.
  2. Stop all masters, the one that stays last. Leave etcd running.
  3. On the machine that stays, run \`skein journal move sqlite\`.

If the other machines are gone for good, make sure that they stay off. Before
step 3, restart the last etcd member with ETCD_FORCE_NEW_CLUSTER=true in its
environment (/etc/skein-etcd/member.env). docs/etcd.md says what may be lost.`;

export function defineJournal(journal: Command, cli: Cli): void {
  showOptions(described(journal, "Manage the journal, which records every decision.", [example]));
  const move = journal.command("move").summary("move the journal from SQLite to etcd, or back");
  described(move, description, [
    example,
    "skein journal move 'etcds://a:2379/skein?ca=ca.pem&cert=c.pem&key=c.key'",
    "skein journal move sqlite",
  ]);
  move.argument(
    "[url]",
    "etcd's members and an unused prefix (SKEIN_MOVE_TO, for a password), or sqlite",
  );
  jsonOption(move).option("--data <dir>", "data directory (SKEIN_DATA)");
  move.option("--force", "with sqlite: move although this machine lacks stored values");
  showOptions(move).action((given: string | undefined, flags: MoveFlags) => {
    const url = given ?? cli.io.env["SKEIN_MOVE_TO"] ?? "";
    return /^sqlite:?$/i.test(url) ? runMoveBack(flags, cli) : runMove(url, flags, cli);
  });
}

async function runMoveBack({ data, json, force }: MoveFlags, cli: Cli): Promise<void> {
  process.umask(0o077);
  const dataDir = resolve(data ?? defaultDataDir(cli.io.env));
  const { moveBack } = await import("../../../master/storage/moving/move-back.ts");
  const log = makeLog({ logLevel: "warn", logFormat: "text" }, cli);
  const onStep = (step: MoveBackStep) => cli.progress(progressBackAfter[step]);
  const moved = await moveBack({ dataDir, force, log, onStep }).catch((error: unknown) => {
    throw explained(error, ` ${withoutMajority}`);
  });
  const { master, watched, blobsElsewhere } = moved;
  if (json) return cli.json({ data: dataDir, url: "sqlite", ...moved, wasDone: master === null });
  const { ok, warn } = cli.err.symbols;
  const place = homePath(dataDir, cli.io.env["HOME"]);
  if (master === null) return cli.say(`${ok} The journal of ${place} is already in SQLite.`);
  cli.say(`${ok} The journal is now in ${place}, and ${master} is the only master.`);
  if (watched.length > 0) {
    const why = `etcd has one member, so it cannot shut out the former masters (${watched.join(", ")}).`;
    const todo =
      "Wipe their machines before they start again, or they could go on as a second cluster.";
    cli.say(`${warn} ${why} ${todo}`);
  }
  if (blobsElsewhere) {
    const todo =
      "Before you wipe a machine, run this master for a minute. If `skein status` then names data that cannot be read, see docs/etcd.md.";
    cli.say(`${warn} This machine has no copy of ${plural(blobsElsewhere, "blob")}. ${todo}`);
  }
  const start = readJoinedMaster(dataDir)
    ? "join"
    : master === "m1"
      ? "up --listen"
      : `master --listen --id ${master}`;
  const where = data === undefined ? "" : ` --data ${shellWord(data)}`;
  cli.sayNext(
    "etcd is no longer needed, and the cluster is gone if this disk dies.",
    ["start", `skein ${start}${where}`],
    ["back up", "skein backup FILE"],
  );
}

async function runMove(url: string, { data, json }: MoveFlags, cli: Cli): Promise<void> {
  if (!/^etcds?:\/\//.test(url)) {
    throw new SkeinError("usage", "The journal needs a URL that begins with etcd:// or etcds://.", {
      hint: `Write it like this: ${example}. To go back, write: skein journal move sqlite`,
    });
  }
  // Snapshots and archives may contain inputs or secrets.
  process.umask(0o077);
  const dataDir = resolve(data ?? defaultDataDir(cli.io.env));
  const { moveJournal } = await import("../../../master/storage/moving/move-journal.ts");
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
function explained(cause: unknown, more = ""): unknown {
  if (!(cause instanceof Error)) return cause;
  if (cause.name === "EngineUnavailable") {
    return new SkeinError("unreachable", `The move cannot continue: ${cause.message}.`, {
      hint: `Check that etcd runs and that its port is open. Then run this command again: it continues where it stopped.${more}`,
      cause,
    });
  }
  if ("kind" in cause && cause.kind === "preflight") {
    const hint = "Correct this, then run the command again. See docs/etcd.md.";
    return new SkeinError("usage", cause.message.replace(/^no /, "No "), { hint, cause });
  }
  const isOfData = cause.name === "JournalHalt" || cause.name === "StoreError";
  return isOfData ? new SkeinError("data_unusable", cause.message, { cause }) : cause;
}
