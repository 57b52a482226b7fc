// Audits a seed of batches by the provider's ledger and the results that callers get.

import { isDeepStrictEqual } from "node:util";
import type { Cluster } from "../cluster.ts";
import type { Outside, Plan } from "./app.ts";
import { vectorOf, type Call, type Chunk } from "./provider.ts";

/** An enqueued job. */
export interface Work {
  readonly task: "embed" | "ingest";
  readonly id: string;
  readonly chunks: readonly Chunk[];
  readonly isOrdered: boolean;
  readonly at: number;
  isWithdrawn?: true;
  deletedAt?: number;
}

interface Played extends Outside {
  readonly plan: Plan;
  readonly cluster: Cluster;
  readonly all: readonly Work[];
}

/** An order that is on its way may still start. */
const inTransitMs = 1_000;

export async function audit(played: Played): Promise<void> {
  for (const work of played.all) {
    auditCalls(played, work);
    if (work.deletedAt === undefined) await auditResult(played, work);
  }
  auditCharges(played);
  const { cluster, report } = played;
  const { items: workers } = await cluster.client.workers();
  const busy = workers.find(
    ({ id, running }) => running > 0 && cluster.hosts.some((host) => host.id === id),
  );
  if (busy) report.fault("never ends", `${busy.id} still has a place in use`);
}

function has({ chunks }: Call, work: Work): boolean {
  return chunks.some(({ name }) => work.chunks.some((chunk) => chunk.name === name));
}

function auditCalls({ provider, report, undone, all }: Played, work: Work): void {
  const last = provider.calls.findLast((call) => has(call, work));
  if (!last) return;
  if (work.chunks[0]?.name === "") report.fault("input changed", "an invalid chunk was sent");
  if (last.at > (work.deletedAt ?? Infinity) + inTransitMs)
    report.fault("cancel ignored", `${work.id} was sent after its deletion`);
  if (last.at > (undone.get(work.id) ?? Infinity))
    report.fault("decision reversed", `${work.id} was sent after its undo`);
  if (undone.has(work.id)) report.situations.push("undo");
  if (!work.isOrdered) return;
  report.situations.push("ordered key");
  const later = all.slice(all.indexOf(work) + 1).filter(({ isOrdered }) => isOrdered);
  const early = later.find((other) =>
    provider.calls.some((call) => has(call, other) && call.at < last.at),
  );
  if (early) report.fault("key violated", `${early.id} overtook ${work.id}`);
}

async function auditResult({ cluster, provider, report }: Played, work: Work): Promise<void> {
  const vectors = work.chunks.map(vectorOf);
  const result = await cluster.jobs
    .job(work.task, work.id)
    .result()
    .catch(() => undefined);
  const isPaid = work.chunks.every(({ name }) => provider.charges.has(name));
  if (result !== undefined) {
    if (!isPaid || !isDeepStrictEqual(result, work.task === "embed" ? vectors[0] : vectors))
      report.fault("false success", `${work.id} has the result ${JSON.stringify(result)}`);
    return;
  }
  const isValid = work.chunks[0]?.name !== "";
  const wasTried = provider.calls.some((call) => has(call, work));
  // Repeated crashes may make a batch poison before it has reached the provider.
  if (isValid && !work.isWithdrawn && !wasTried && cluster.disruptions.length === 0)
    report.fault("work missing", `${work.id} has failed without a request`);
}

function auditCharges({ provider, report }: Played): void {
  for (const [name, [first, second]] of provider.charges)
    if (second)
      report.fault("billed twice", `${name}, first with the key ${first?.key.slice(0, 6)}`);
}
