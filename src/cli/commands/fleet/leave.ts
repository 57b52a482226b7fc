// skein leave: drains this machine's worker, revokes its token, and deletes the local token file. The file is deleted
// last, so an interrupted command can be run again.

import { rmSync } from "node:fs";
import { dirname } from "node:path";
import type { Command } from "commander";
import type { Client } from "../../../client/index.ts";
import { delay } from "../../../lib/abort.ts";
import { isPostgresUrl } from "../../../locations/journal-url.ts";
import { readJournalUrl } from "../../../locations/journal-file.ts";
import { shellWord } from "../../../text/shell/command-line.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { shortAddress, urlOfAddress } from "../../../client/address.ts";
import {
  clusterName,
  isAt,
  joinedFiles,
  readIntact,
  readJoined,
  urlsOf,
  workerFile,
  type Joined,
} from "../../../sdk/joined.ts";
import { defaultDataDir } from "../../../sdk/locate.ts";
import { parseDuration } from "../../../protocol/units/sizes.ts";
import type { Cli } from "../../invocation/cli.ts";
import { described, jsonOption, showOptions } from "../../invocation/options.ts";
import { hasLastCopies, fetchWorker, pollMs, soon } from "../../joining/last-copies.ts";
import { chooseWorkerFile, renameHint } from "../../joining/own-worker.ts";
import { workerRuns } from "../../joining/join-target.ts";
import { clientAt } from "../../joining/redeem.ts";
import { usageError } from "../../text/errors.ts";
import { plural } from "../../../text/format.ts";

interface LeaveOptions {
  readonly data?: string;
  readonly deadline: string;
  readonly force?: boolean;
  readonly json?: boolean;
}

/** How long a drained worker may take to exit. */
const exitMs = 30_000;

export function defineLeave(leave: Command, cli: Cli): void {
  described(
    leave,
    "Leave a cluster: drain the worker, then revoke and delete this machine's token.",
    [
      "skein leave",
      "skein leave film         one of several joined clusters",
      "skein leave --force      the cluster no longer exists",
    ],
  );
  jsonOption(leave)
    .argument("[cluster]", "the name or address of a joined cluster")
    .option(
      "--deadline <time>",
      "after this time, kill remaining tasks and restart them elsewhere",
      "1h",
    )
    .option(
      "--force",
      "delete the local token even if it cannot be revoked or the worker has the last copy of data",
    )
    .option("--data <dir>", "the worker's data directory (SKEIN_DATA)");
  showOptions(leave).action((named: string | undefined, options: LeaveOptions) =>
    runLeave(named, options, cli),
  );
}

async function runLeave(named: string | undefined, options: LeaveOptions, cli: Cli): Promise<void> {
  const deadlineMs = parseDuration(options.deadline, "--deadline");
  const file = await chooseFile(named, options, cli);
  const joined = options.force ? readIntact([file])[0] : readJoined(file);
  const failure =
    joined && (await endToken(joined, { deadlineMs, force: options.force ?? false }, cli));
  if (failure && !options.force) {
    const hint = `${failure.hint} To delete the local token without revoking it, add --force.`;
    throw new SkeinError(failure.code, failure.message, { hint, cause: failure });
  }
  rmSync(file);
  const ended = joined !== undefined && !failure;
  if (options.json) return cli.json({ name: joined?.name ?? null, file, ended });
  const { ok, warn } = cli.err.symbols;
  if (ended)
    return cli.say(
      `${ok} ${joined.name} has left ${shortAddress(joined.url)}. The token is revoked.`,
    );
  cli.say(
    `${warn} The local token was deleted, but not revoked. ${failure?.message ?? "Its file was corrupt."}`,
  );
  cli.say(`An admin can revoke it with \`skein token revoke ${joined?.name ?? "NAME"}\`.`);
}

async function chooseFile(
  named: string | undefined,
  { data }: LeaveOptions,
  cli: Cli,
): Promise<string> {
  const { env } = cli.io;
  const dataDir = data ?? defaultDataDir(env);
  const ofWorker = (await chooseWorkerFile({ dataDir, env })) ?? workerFile(dataDir, env);
  const isWorker = (file: string) => file === ofWorker;
  const all = joinedFiles(dataDir, env, ofWorker).filter(
    (file) => data === undefined || isWorker(file),
  );
  const [file, ...more] = named === undefined ? all : filesNamed(named, all);
  if (file !== undefined && more.length === 0) return file;
  const ways = all.map(
    (one) =>
      `\`skein leave ${isWorker(one) ? `--data ${shellWord(dataDir)}` : shellWord(clusterName(one))}\``,
  );
  const hint =
    all.length > 0
      ? `Run ${ways.join(" or ")}.`
      : `If the worker joined with --data, specify the same directory.${renameHint(dataDir, env)}`;
  if (file !== undefined) throw usageError("This machine has joined more than once.", hint);
  const journal = readJournalUrl(dataDir);
  if (named === undefined && journal !== undefined) {
    throw new SkeinError("not_found", "This machine is a master, which cannot use `skein leave`.", {
      hint: isPostgresUrl(journal)
        ? "Stop it, and the other masters will remove it automatically."
        : "To return to a single master, stop them all, and run `skein journal move sqlite` on the remaining machine. See its --help for the procedure. To replace a machine, see docs/reference/etcd.md.",
    });
  }
  throw new SkeinError(
    "not_found",
    `This machine has not joined ${named ?? "a cluster"} as a worker or a user.`,
    { hint },
  );
}

function filesNamed(named: string, all: readonly string[]): string[] {
  const exact = all.filter((file) => clusterName(file) === named);
  if (exact.length > 0) return exact;
  return readIntact(all).flatMap((joined) =>
    isAt(joined, urlOfAddress(named)) ? joined.file : [],
  );
}

/** Returns the reason if the token may still work. */
async function endToken(
  joined: Joined,
  { deadlineMs, force }: { readonly deadlineMs: number; readonly force: boolean },
  cli: Cli,
): Promise<SkeinError | undefined> {
  try {
    const client = await clientAt(urlsOf(joined), joined.token, cli);
    if (joined.role === "worker") await drain(joined, client, deadlineMs, cli);
    if (joined.role !== "worker" || force || !(await hasLastCopies(client, joined.name))) {
      await client.leave();
      return undefined;
    }
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    return error.code === "unauthorized" ? undefined : error;
  }
  throw new SkeinError(
    "conflict",
    `Worker ${joined.name} may have the last copy of data that is still needed.`,
    {
      hint: "Start it with `skein join`, and leave while it is running. To discard that data instead, add --force.",
    },
  );
}

async function drain(
  { name, file }: Joined,
  client: Client,
  deadlineMs: number,
  cli: Cli,
): Promise<void> {
  const runsHere = () => workerRuns(dirname(file), name);
  const poll = () => fetchWorker(client, name);
  if (!(await runsHere())) {
    if (await soon(async () => !(await poll())?.connected)) return;
    throw new SkeinError(
      "conflict",
      `Worker ${name} is connected, but it is not running here. This directory is a copy, and both share one token.`,
      {
        hint: "Join again on this machine, with --id NAME.",
      },
    );
  }
  let worker = await poll();
  if (!worker || worker.state === "lost" || worker.state === "gone") return;
  worker = await client.drainWorker(name, { deadlineMs, exit: true, reason: "skein leave" });
  for (; worker?.state === "draining"; worker = await poll()) {
    const blobs = worker.copying ? ` and ${plural(worker.copying.blobs, "blob")}` : "";
    cli.progress(`draining ${name}: ${plural(worker.assigned, "task")}${blobs} left`);
    await delay(pollMs, cli.io.signal);
  }
  cli.progress("");
  // The worker still needs its token to push its last logs.
  await soon(async () => !(await runsHere()), exitMs);
}
