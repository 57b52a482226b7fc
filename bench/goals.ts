/**
 * `npm run bench [-- --quick] [--no-peers] [--only NAME,…]`
 *
 * Measures Skein beside its goals and its peers. Skein's journal is SQLite with synchronous=FULL unless a row names
 * etcd. This does not measure real work, a network between the processes, or power loss.
 */
import { commandRows } from "./commands/rows.ts";
import { failoverRows } from "./failover/rows.ts";
import { largeJob } from "./growth.ts";
import { manyWorkers } from "./many-workers.ts";
import type { PeerRow } from "./peers/model.ts";
import { runPeers } from "./peers/peers.ts";
import { figure, medianOf, type Row } from "./rows.ts";
import { pairedTrips, queued, roundTrips, submits, throughput, type Queued } from "./skein.ts";
import { runSuite } from "./suite.ts";

/** Skein's side of the ratios. A figure is missing if `--only` left it out. */
interface Own {
  rate?: number;
  tripRatios?: readonly number[];
}

export function runGoals(args: readonly string[]): Promise<void> {
  return runSuite("goals", args, (quick, withPeers) => {
    const [rounds, share] = quick ? [3, 0.25] : [5, 1];
    const own: Own = {};
    return {
      async throughput() {
        const rate = medianOf(await throughput(200_000 * share, rounds));
        own.rate = rate.value;
        return { what: "no-op tasks, end to end", unit: "/s", ...rate };
      },
      async roundtrip() {
        const all = await roundTrips(5_000 * share, rounds);
        const [p50, p99] = [
          medianOf(all.map((one) => one.p50)),
          medianOf(all.map((one) => one.p99)),
        ];
        return [
          { what: "one task, submit → result, p50", unit: "ms", ...p50 },
          { what: "one task, submit → result, p99", unit: "ms", goal: { atMost: 4 }, ...p99 },
        ];
      },
      async peers() {
        if (!withPeers) return [];
        const sizes = { tasks: 20_000 * share, warmup: 5_000 * share, roundTrips: 10_000 * share };
        const peers = await runPeers({
          ...sizes,
          rounds,
          log: console.error,
          async pairTrips(trip) {
            own.tripRatios = await pairedTrips(trip, 5_000 * share);
          },
        });
        return [...peers.flatMap((peer) => againstPeer(own, peer)), ...peers.flatMap(rowsOfPeer)];
      },
      async submits() {
        const rate = medianOf(await submits(12_000 * share, rounds));
        const what = "single-task submits from 64 callers";
        return { what, unit: "/s", goal: { atLeast: 10_000 }, ...rate };
      },
      queued: () => queuedRows(1_000_000 * share, rounds),
      failover: () => failoverRows("sqlite", quick ? 5 : 25),
      "etcd-failover": () => failoverRows("etcd", quick ? 5 : 25),
      commands: () => commandRows(4 * rounds),
      workers: () => manyWorkers(rounds),
      growth: () => largeJob(10_000_000 * share),
    };
  });
}

function againstPeer({ rate, tripRatios }: Own, peer: PeerRow): Row[] {
  const ratio = (value: number) => ({ value, unit: "×", samples: [value] });
  if (rate && peer.what === "throughput" && peer.variant === "appendfsync everysec") {
    const what = "no-op tasks ÷ BullMQ (everysec)";
    return [{ what, goal: { atLeast: 25 }, ...ratio(rate / peer.median) }];
  }
  if (tripRatios && peer.what === "roundtrip" && peer.variant === "appendfsync always") {
    const what = "one task, p50 ÷ BullMQ (always)";
    return [{ what, unit: "×", goal: { atMost: 0.9 }, ...medianOf(tripRatios) }];
  }
  return [];
}

function rowsOfPeer(peer: PeerRow): Row[] {
  if (peer.what === "skipped") {
    console.error(`${peer.name} is not measured: ${peer.reason}`);
    return [];
  }
  const who = `${peer.name} ${peer.version}, ${peer.variant}`;
  if (peer.what === "roundtrip") {
    const note = `p99 ${figure(peer.p99)} ms; ${peer.durability}`;
    return [{ what: `${who}: one task, p50`, value: peer.p50, unit: "ms", note, samples: [] }];
  }
  const note = `${figure(peer.min)} to ${figure(peer.max)}; ${peer.server} ${peer.serverVersion}; ${peer.arrangement}`;
  return [{ what: `${who}: no-op tasks`, value: peer.median, unit: "/s", note, samples: [] }];
}

async function queuedRows(tasks: number, rounds: number): Promise<Row[]> {
  const all: Queued[] = [];
  for (let round = 0; round < rounds; round++) all.push(await queued(tasks));
  const row = (what: string, field: keyof Queued, unit: string): Row => {
    const figures = medianOf(all.map((one) => one[field]));
    return { what: `${figure(tasks)} queued tasks: ${what}`, unit, ...figures };
  };
  return [
    row("submit", "submitMs", "ms"),
    { ...row("memory beyond payload", "beyondPayloadMiB", "MiB"), goal: { atMost: 64 } },
    { ...row("longest stall", "stallMaxMs", "ms"), goal: { atMost: 20 } },
    { ...row("cold start", "coldStartMs", "ms"), goal: { atMost: 1_000 } },
  ];
}
