// Checks at startup that no other master continues this journal elsewhere. The data directory may be a copy
// or an old backup of a cluster that is still running, and two leaders would then decide under one journal
// id.
//
// - Only a response counts. If nobody responds, this master starts, whatever names and addresses it finds.
// - A responding master shares this journal if its newest batch is in it. The journal is read again first,
//   because it may have grown. On SQLite it must also use the same file, because a copy of an idle cluster has every batch.
// - A master of another PostgreSQL database counts only if this journal lists its incarnation. A copy lists the
//   original's, but never the reverse, so a copy cannot keep the original from starting. It must also have the
//   name that this database has, because a copy that was taken over is a separate cluster (M13).
// - If another process shares the journal and has this master's id, this one refuses to start.
// - Masters that were declared lost may only have been partitioned. Their addresses are polled continually.

import { containsPosition } from "../../../core/masters/elections.ts";
import type { State } from "../../../core/state.ts";
import type { Journal } from "../../../journal/journal.ts";
import { delay } from "../../../lib/abort.ts";
import { Dialer } from "../../../lib/tls/dialer.ts";
import type { JournalPosition } from "../../../protocol/model/cluster.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Loop } from "../loop/loop.ts";
import {
  positionAt,
  whoAnswers,
  type Answering,
  type Asks,
} from "../../masters/peers/who-answers.ts";

export interface DuplicateCheckOptions extends Asks {
  readonly journal: Pick<Journal, "head" | "fileId">;
  readonly loop: Pick<Loop, "appliedIndex" | "peek">;
  /** Makes the tail read the journal. */
  readonly poll: () => void;
  /** Addresses to check in addition to those in the state. */
  readonly others: readonly string[];
}

const followMs = 5_000;
const pollMs = 20;
const formerMs = 5_000;

/** Returns the other masters that answered. @throws SkeinError `conflict`, which names the other master */
export async function checkNobodyElse(
  options: DuplicateCheckOptions,
  storedName: string | undefined,
): Promise<readonly Answering[]> {
  const { loop, others } = options;
  const listed = loop.peek(({ leader, masters }) => [
    ...(leader ? [leader] : []),
    ...masters.values(),
  ]);
  const addresses = [...listed.flatMap((master) => master.addresses), ...others];
  const incarnations = new Set(listed.map(({ incarnation }) => incarnation));
  const [running] = await Promise.all([
    checkAt(addresses, options),
    options.dialer.database && checkNotBehindOriginal(addresses, incarnations, storedName, options),
  ]);
  return running;
}

/** Asks without the database's id, which the masters of the original would refuse (M12). */
async function checkNotBehindOriginal(
  addresses: readonly string[],
  incarnations: ReadonlySet<string>,
  storedName: string | undefined,
  options: DuplicateCheckOptions,
): Promise<void> {
  const unbound = { ...options, dialer: new Dialer(options.dialer.trusted) };
  for (const found of await whoAnswers(addresses, unbound)) {
    if (!incarnations.has(found.master.incarnation)) continue;
    const { position, clusterName } = await positionAt(found.address, unbound);
    if (storedName !== undefined && storedName !== clusterName) continue;
    if (position && !(await isOurs(position, options))) throw olderDatabase(found, position);
  }
}

/** Halts this master if a former master turns out to be still running (M3). Resolves when the signal is aborted. */
export async function watchFormerMasters(
  former: readonly string[],
  options: DuplicateCheckOptions,
  { halt, signal }: { readonly halt: (why: Error) => void; readonly signal: AbortSignal },
): Promise<void> {
  while (!signal.aborted) {
    try {
      await delay(formerMs, signal);
      await checkAt(former, options);
    } catch (error) {
      // Any other error proves nothing about them.
      if (signal.aborted || !(error instanceof SkeinError && error.code === "conflict")) continue;
      return halt(new Error(`${error.message} ${error.hint}`, { cause: error }));
    }
  }
}

async function checkAt(addresses: readonly string[], options: DuplicateCheckOptions) {
  const { loop, identity } = options;
  const running = await whoAnswers(addresses, options);
  for (const found of running) {
    const reported = await positionAt(found.address, options);
    const position = reported.position ?? positionInStatus(found, loop);
    if (!(await isOurs(position, options)))
      throw clusterContinuesElsewhere(
        found,
        `its newest batch, ${position.index}, is not in the local journal`,
      );
    const fileId = options.journal.fileId?.();
    if (fileId && reported.fileId && fileId !== reported.fileId)
      throw clusterContinuesElsewhere(found, "it writes to another journal file");
    if (found.master.id === identity.id) throw sameId(found);
  }
  return running;
}

/**
 * The fallback if the request for the position fails. The status has no incarnation, so this assumes the one that led
 * that term in this journal.
 */
function positionInStatus({ journal, master }: Answering, loop: DuplicateCheckOptions["loop"]) {
  const { term } = master;
  const here = loop.peek(({ elections }) => elections.find((election) => election.term === term));
  return { term, incarnation: here?.incarnation ?? "", index: journal.index };
}

/** Whether this journal contains the position. */
async function isOurs(position: JournalPosition, options: DuplicateCheckOptions): Promise<boolean> {
  const { journal, loop, poll } = options;
  if ((await journal.head()).index < position.index) return false;
  const until = performance.now() + followMs;
  while (loop.appliedIndex < position.index && performance.now() < until) {
    poll();
    await delay(pollMs);
  }
  return loop.peek((state: State) => containsPosition(state, position));
}

function clusterContinuesElsewhere({ master, address }: Answering, why: string): SkeinError {
  const what = `Master ${master.id} at ${address} (process ${master.pid}) is already serving this cluster`;
  const message = `${what}, and ${why}: this data directory is a copy of that master's or an older backup, or one of the two masters was presumed lost.`;
  const hint =
    "To replace that master with this directory, stop it first. To create a second cluster with the same jobs, use `skein backup` and `skein restore`.";
  return new SkeinError("conflict", message, { hint });
}

function olderDatabase({ master, address }: Answering, { index }: JournalPosition): SkeinError {
  const what = `Master ${master.id} at ${address} (process ${master.pid}) is already serving this cluster`;
  const message = `${what}, and its newest batch, ${index}, is missing here: this database is an older copy of that master's.`;
  const hint =
    "To continue from this copy, stop the original's masters first. For a staging environment, set another SKEIN_CLUSTER, and run `skein cluster discard --database` on the copy.";
  return new SkeinError("conflict", message, { hint });
}

function sameId({ master, address }: Answering): SkeinError {
  const where = `at ${address}, process ${master.pid}, with its own data directory`;
  return new SkeinError(
    "conflict",
    `Another master with the id ${master.id} is already serving this cluster: ${where}.`,
    {
      hint: "Start this master with a different --id, or stop the other one first.",
    },
  );
}
