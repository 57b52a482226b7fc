// `skein status --wait`: waits until a master leads, all other masters keep up, and enough workers are active.
//
// One healthy response proves nothing, because the leader needs up to 3 s to notice that a process is gone (X28). So a
// master or a worker counts only when the same process has been present for longer than that, in one term.

import type { Client, MastersView, WorkerView } from "../../client/index.ts";
import { delay, linkAbortController } from "../../lib/abort.ts";
import { awaitsRepair } from "../../protocol/masters/archive-gaps.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { isDrillWorker } from "../../protocol/model/drills.ts";
import { pastLimits } from "../../protocol/limits/past.ts";
import { parseDuration } from "../../protocol/units/sizes.ts";
import { clientOf } from "../connection/connection.ts";
import type { Cli, ReadOptions } from "../invocation/cli.ts";
import { take } from "../invocation/lists.ts";
import { usageError } from "../text/errors.ts";
import { count, duration } from "../../text/format.ts";

export interface WaitOptions extends ReadOptions {
  readonly wait?: boolean;
  readonly workers?: number;
  readonly timeout?: string;
}

type Master = Pick<
  MastersView["items"][number],
  "id" | "incarnation" | "state" | "applied" | "gaps"
>;

/** What the leader says at one moment. */
export interface MemberSnapshot {
  readonly masters: { readonly term: number; readonly items: readonly Master[] };
  readonly workers: readonly Pick<WorkerView, "id" | "incarnation" | "state" | "connected">[];
}

const pollMs = 250;
/** After this time without a response, the leader is looked up again. */
const answerMs = 10_000;
/** These errors are transient. An invalid token, for example, is not. */
const transient = new Set(["unreachable", "not_leading", "stalled", "overloaded"]);

/** @throws SkeinError `wait_expired`, which names what is missing */
export async function untilWhole(options: WaitOptions, cli: Cli): Promise<void> {
  const { wait, workers = 0, timeout = pastLimits.statusWaitMs } = options;
  if (!wait) throw usageError("--workers and --timeout require --wait.", "Add --wait.");
  if (options.at !== undefined) {
    throw usageError("--wait cannot be combined with --at.", "Specify only one of them.");
  }
  const timeoutMs = parseDuration(timeout, "--timeout");
  const end = performance.now() + timeoutMs;
  const roll = new MemberTracker(workers);
  let client: Client | undefined;
  let said = "";
  for (;;) {
    try {
      const found = await firstSnapshot(
        client ? [client] : await clientsOf(options, cli),
        workers > 0,
        cli,
      );
      ({ client } = found);
      roll.saw(found.snapshot, performance.now());
    } catch (error) {
      if (!isTransient(error)) throw error;
      // A master that restarts may come back at another address.
      client = undefined;
      roll.sawNoLeader(error.message);
    }
    if (roll.isWhole) return cli.progress("");
    const missing = roll.missing.join(" ");
    // If nothing is missing, the few seconds of confirmation may run past the timeout.
    if (performance.now() >= end + (missing === "" ? answerMs : 0)) {
      const what = missing || "Masters or workers keep restarting.";
      throw new SkeinError(
        "wait_expired",
        `The cluster is not ready after ${duration(timeoutMs)}. ${what}`,
        {
          hint: "See `skein master list` and `skein worker list`, and the logs of the missing processes.",
        },
      );
    }
    cli.progress(missing || "Everything is up. Checking that it is stable.");
    if (!cli.canShowProgress && missing !== "" && missing !== said) cli.say(`Waiting. ${missing}`);
    said = missing;
    await delay(pollMs, cli.io.signal);
  }
}

function isTransient(error: unknown): error is SkeinError {
  return error instanceof SkeinError && transient.has(error.code);
}

/** Each master gets a client of its own, so that one that hangs does not hide the others. */
async function clientsOf(options: WaitOptions, cli: Cli): Promise<Client[]> {
  const cluster = await cli.cluster(options);
  return Promise.all(
    cluster.masters.map((url) => clientOf({ ...cluster, masters: [url] }, cli.io.env, () => {})),
  );
}

async function firstSnapshot(clients: readonly Client[], withWorkers: boolean, cli: Cli) {
  const over = linkAbortController(cli.io.signal);
  const late = () =>
    new SkeinError("unreachable", `No leader has responded for ${duration(answerMs)}.`);
  const timer = setTimeout(() => over.abort(late()), answerMs);
  const poll = async (client: Client) => ({
    client,
    snapshot: await snapshotOf(client, withWorkers, over.signal),
  });
  try {
    return await Promise.any(clients.map(poll));
  } catch (all) {
    const errors: unknown[] = all instanceof AggregateError ? all.errors : [all];
    throw errors.find((error) => !isTransient(error)) ?? errors[0];
  } finally {
    clearTimeout(timer);
    over.abort();
  }
}

async function snapshotOf(
  client: Client,
  withWorkers: boolean,
  signal: AbortSignal,
): Promise<MemberSnapshot> {
  const how = { signal, strong: true, retryMs: 2_000 };
  const masters = await client.masters(how);
  if (!withWorkers) return { masters, workers: [] };
  const fields = "id,incarnation,state,connected";
  const { items } = await take(Infinity, (page) => client.workers({ ...page, fields }, how));
  return { masters, workers: items };
}

/** Follows who is present, from one snapshot to the next. */
export class MemberTracker {
  /** Sentences about what the last snapshot lacked. */
  missing: readonly string[] = [];
  isWhole = false;
  readonly #workersWanted: number;
  /** The leader forgets a master that stays away, but that master is still missing. */
  readonly #masters = new Set<string>();
  /** Since when each process has been present. */
  #since = new Map<string, number>();
  /** The leader's last batch at each recent snapshot. */
  #batches: { readonly at: number; readonly index: number }[] = [];

  constructor(workersWanted: number) {
    this.#workersWanted = workersWanted;
  }

  sawNoLeader(why: string): void {
    this.#since.clear();
    this.isWhole = false;
    this.missing = [
      this.#masters.size === 0 ? why : "There is no leader, or no master is reachable.",
    ];
  }

  saw({ masters: { items, term }, workers }: MemberSnapshot, now: number): void {
    const leader = items.find(({ state }) => state === "leading");
    for (const { id } of items) this.#masters.add(id);
    const due = this.#dueBatch(leader?.applied ?? 0, now);
    const here = items.filter(({ state }) => state === "leading" || state === "standing by");
    const current = here.filter(
      ({ applied, gaps }) => (applied ?? 0) >= due && !awaitsRepair(gaps),
    );
    const regular = workers.filter(({ id }) => !isDrillWorker(id));
    const active = regular.filter(({ state, connected }) => state === "active" && connected);
    const before = this.#since;
    this.#since = new Map();
    const steady = (kind: string, all: readonly { id: string; incarnation: string }[]) =>
      all.filter(({ id, incarnation }) => {
        const key = `${term} ${kind} ${id} ${incarnation}`;
        const since = before.get(key) ?? now;
        this.#since.set(key, since);
        return now - since >= pastLimits.statusSteadyMs;
      }).length;
    const [steadyMasters, steadyWorkers] = [steady("master", current), steady("worker", active)];
    this.isWhole = steadyMasters === this.#masters.size && steadyWorkers >= this.#workersWanted;
    this.missing = [
      ...[...this.#masters].flatMap((id) => {
        const master = here.find((one) => one.id === id);
        if (!master) return `Master ${id} is unreachable.`;
        if (awaitsRepair(master.gaps)) return `Master ${id} has not repaired its archive yet.`;
        return current.some((one) => one.id === id) ? [] : `Master ${id} is behind.`;
      }),
      ...(active.length < this.#workersWanted ? [this.#workersText(regular, active)] : []),
    ];
  }

  /** On a busy cluster every standby lags a little. It is behind if it lacks a batch that is no longer new. */
  #dueBatch(index: number, now: number): number {
    this.#batches.push({ at: now, index });
    const old = this.#batches.findLastIndex(({ at }) => now - at >= pastLimits.statusBehindMs);
    this.#batches = this.#batches.slice(Math.max(0, old));
    return old < 0 ? 0 : Math.min(index, this.#batches[0]?.index ?? 0);
  }

  #workersText(all: MemberSnapshot["workers"], active: MemberSnapshot["workers"]): string {
    const present = new Set(active);
    const others = all.filter((one) => !present.has(one)).slice(-5);
    const words = others.map(
      ({ id, state }) => `${id} is ${state === "active" ? "not connected" : state}`,
    );
    const head = `Active workers: ${count(active.length)} of ${count(this.#workersWanted)}`;
    return words.length === 0 ? `${head}.` : `${head} (${words.join(", ")}).`;
  }
}
