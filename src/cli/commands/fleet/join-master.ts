// `skein join` on a master's machine (M4): stores the cluster's secrets, then runs what `skein up --listen`
// runs. The answer is stored before anything else is checked, so no later failure needs a new invitation.

import { resolve } from "node:path";
import type { Command } from "commander";
import {
  readJoinedMaster,
  writeJoinedMaster,
  type JoinedMaster,
} from "../../../locations/joined-master.ts";
import { journalFile, readJournalUrl } from "../../../locations/journal-file.ts";
import { unreadableFiles } from "../../../locations/journal-url.ts";
import { writeJournalUrl } from "../../../locations/journal-file.ts";
import type { JoinedView } from "../../../protocol/access/token-views.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { hashOfToken } from "../../connection/invitation.ts";
import { spaceOptions, type SpaceFlags } from "../../daemon/space-flags.ts";
import { listenOptions, type ListenFlags } from "../../daemon/listen-flags.ts";
import { storeOptions, type StoreFlags } from "../../daemon/store-flags.ts";
import type { Cli } from "../../invocation/cli.ts";
import { wholeNumber } from "../../invocation/options.ts";
import type { Offer } from "../../joining/redeem.ts";
import { chooseWords, processFlags, wordsExcept } from "../../joining/worker-args.ts";
import { usageError } from "../../text/errors.ts";

interface MasterFlags extends ListenFlags, SpaceFlags, StoreFlags {
  readonly port?: number;
  readonly workers?: number;
}

export interface MasterJoin {
  readonly dataDir: string;
  readonly joined: JoinedMaster;
  /** Another address to copy from. */
  readonly url?: string | undefined;
  readonly command: Command;
}

const masterFlags = [
  "workers",
  "port",
  "listen",
  "advertise",
  "cert",
  "key",
  "history",
  "archive",
  "store",
  "storeGrace",
  "databaseMax",
  "masterMemory",
] as const;

export function masterOptions(join: Command): Command {
  const listening = listenOptions(
    join
      .optionsGroup("Master options (--port and --advertise also apply to workers):")
      .option(
        "--workers <n>",
        "worker processes to run alongside the master (default: 1)",
        wholeNumber(0, 64),
      )
      .option("--port <port>", "port (default: 7420; a worker: 7421)", wholeNumber(0, 65_535)),
  );
  return storeOptions(spaceOptions(listening));
}

/** A worker would otherwise ignore these options silently. */
export function refuseMasterOptions(command: Command): void {
  const given = masterFlags
    .filter((name) => name !== "port" && name !== "advertise")
    .find((name) => command.getOptionValue(name) !== undefined)
    ?.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  if (given === undefined) return;
  throw usageError(
    `--${given} applies only to masters, but this machine has joined as a worker.`,
    `Run \`skein join\` without --${given}.`,
  );
}

/** The file `joined-master` comes last, so its presence means that all the others are in place. */
export async function storeMaster(answer: JoinedView, offer: Offer): Promise<JoinedMaster> {
  const { name: id, journalId, master } = answer;
  if (!master) throw new SkeinError("internal", "The join response is missing the cluster's key.");
  const { writeKeyFiles } = await import("../../../master/storage/disk/key-files.ts");
  writeKeyFiles(offer.dataDir, master);
  writeJournalUrl(offer.dataDir, master.journalUrl);
  const masters = [...new Set([offer.url, ...answer.masters])];
  const { payloadsLacking: _, ...before } = readJoinedMaster(offer.dataDir) ?? {};
  const joined = { ...before, id, journalId, masters, invitation: hashOfToken(offer.token) };
  writeJoinedMaster(offer.dataDir, joined);
  return joined;
}

/** Options are remembered, so that a plain `skein join` does not start a worker where none was wanted. */
export async function runJoinedMaster(join: MasterJoin, cli: Cli): Promise<void> {
  const { dataDir, joined, url, command } = join;
  const { id = joined.id, json = false, exitWithStdin = false } = command.opts();
  // Two machines may be given the same name before either starts. The second is then refused, and needs a new name.
  if (id !== joined.id && joined.payloadsLacking !== undefined) {
    throw usageError(`This machine has joined as master ${joined.id}.`, "Omit --id.");
  }
  const flags: MasterFlags = { ...joined.flags, ...givenFlags(command) };
  const words = wordsExcept(command, [...masterFlags, ...processFlags]);
  const workerWords = chooseWords(words, joined.workerWords, (text) => cli.say(text));
  const masters = [...new Set([url ?? [], joined.masters].flat())];
  // The master persists the sizes itself. Storing them here too could override a later `skein master --history`.
  const { history: _, archive: __, databaseMax: ___, ...remembered } = flags;
  writeJoinedMaster(dataDir, { ...joined, id, masters, flags: remembered, workerWords });
  checkCertificates(dataDir);
  const hasLevel = command.getOptionValueSource("logLevel") === "cli";
  const logLevel: string = hasLevel ? command.getOptionValue("logLevel") : "warn";
  if (joined.payloadsLacking === undefined && !json) cli.say("Copying the cluster's data…");
  const { runUp } = await import("../../daemon/run-up.ts");
  const usual = { listen: true, port: 7420, masters: 1, workers: 1, restart: true } as const;
  const own = {
    data: dataDir,
    json,
    exitWithStdin,
    logLevel,
    sandbox: workerWords.includes("--sandbox"),
  };
  // `up` must know of a sandbox, so that it hides the file of --key too.
  const sandbox = workerWords.includes("--sandbox");
  await runUp({ ...usual, ...flags, ...own, workerWords, sandbox }, cli);
}

function givenFlags(command: Command): MasterFlags {
  const given = masterFlags.flatMap((name) => {
    const value: string | number | true | undefined = command.getOptionValue(name);
    if (value === undefined) return [];
    return [[name, name === "cert" || name === "key" ? resolve(String(value)) : value]];
  });
  return Object.fromEntries(given);
}

function checkCertificates(dataDir: string): void {
  const missing = unreadableFiles(readJournalUrl(dataDir) ?? "");
  if (missing.length === 0) return;
  const message = `This machine has joined, but these etcd files are missing or unreadable: ${missing.join(", ")}.`;
  throw new SkeinError("usage", message, {
    hint: `Copy them to this machine, or correct their paths in ${journalFile(dataDir)}. Then run \`skein join\`. No new invitation is needed.`,
  });
}
