// The metrics of blobs and their transfers. Only the leader reports what workers have.

import type { HolderFacts } from "../../data/blobs/blobs.ts";
import type { GaugeSample, Registry } from "../../health/metrics/registry.ts";
import type { Master } from "../../wiring/parts.ts";

type Sources = Pick<Master, "blobs" | "relay" | "loop">;

export function addDataMetrics(registry: Registry, master: Sources): void {
  const { blobs, relay, loop } = master;
  registry.total(
    {
      name: "skein_payload_sent_bytes_total",
      help: "Bytes of payloads that this master has sent to clients, workers and other masters.",
    },
    () => relay.traffic.sentBytes,
  );
  registry.total(
    { name: "skein_payload_received_bytes_total", help: "Bytes uploaded to this master." },
    () => relay.traffic.receivedBytes,
  );
  registry.gauge({ name: "skein_names", help: "Values stored under a name." }, () => [
    [loop.peek(({ names }) => names.size)],
  ]);
  registry.gauge(
    {
      name: "skein_blobs",
      help: "Blobs in use, by number of copies: enough, one instead of two, or none. Not reported by a standby.",
      labels: ["copies"],
    },
    () => {
      const { blobs: all, single: one, missing: none } = blobs.summary();
      const counts = loop.leads ? Object.entries({ enough: all - one - none, one, none }) : [];
      return counts.map(([copies, count]): GaugeSample => [count, copies]);
    },
  );
  registry.gauge(
    {
      name: "skein_blob_bytes",
      help: "Bytes of the blobs in use, counting each blob once; 0 on a standby.",
    },
    () => [[blobs.summary().bytes]],
  );
  registry.gauge(
    { name: "skein_blobs_copying", help: "Blob copies in progress; 0 on a standby." },
    () => [[blobs.summary().copying]],
  );
  addWorkers(registry, master);
}

function addWorkers(registry: Registry, { blobs }: Sources): void {
  const named = (name: string, what: string) => {
    return { name, help: `${what} Not reported by a standby.`, labels: ["worker"] };
  };
  const each = (read: (worker: HolderFacts) => number) => (): GaugeSample[] =>
    blobs.summary().workers.flatMap((one) => (one.serves ? [[read(one), one.id] as const] : []));
  registry.gauge(
    named("skein_worker_blob_bytes", "Bytes of blobs on each connected worker."),
    each(({ bytes }) => bytes),
  );
  registry.gauge(
    named(
      "skein_worker_room_bytes",
      "Remaining capacity for blob copies on each worker, in bytes.",
    ),
    each(({ room }) => room.bytes),
  );
  registry.totals(
    named("skein_worker_sent_bytes_total", "Bytes of blobs that each worker has sent."),
    each(({ sentBytes }) => sentBytes),
  );
  registry.totals(
    named("skein_worker_received_bytes_total", "Bytes of blobs that each worker has received."),
    each(({ receivedBytes }) => receivedBytes),
  );
}
