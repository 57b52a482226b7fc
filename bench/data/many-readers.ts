/** One file goes to many workers. Times are multiples of one transfer: the size divided by a link's rate. */
import { chunksOf } from "../../src/payloads/blobs/blocks.ts";
import { Swarm } from "../../src/payloads/transfer/swarm.fixture.ts";
import { spreadOn, startSpreadHosts } from "../../test/fleet/data/spread-hosts.ts";
import { make } from "../../test/fleet/data/spread-tasks.ts";
import { on, secondsToRead } from "../../test/fleet/data/spread.ts";
import { mayNetwork, Network } from "../../test/tools/hosts.ts";
import { limitWire } from "../../test/tools/wires.ts";
import { figure, type Row } from "../rows.ts";
import { single, sizeText, startWorkers } from "./workers.ts";

export async function swarm(size: number, rate: number): Promise<Row[]> {
  await using workers = await startWorkers(16, { rate });
  const { skein, readers } = workers;
  const before = await workers.counters();
  const seconds = await secondsToRead(skein, await skein.run(make, size, on(0)), readers);
  const { bySource, byMaster } = await workers.counters();
  // Readers of a slice do not help each other, so all of it comes from the source.
  const slice = size / 128;
  const alone = await secondsToRead(
    skein,
    await skein.run(make, 8 * slice, on(0)),
    readers,
    7 * slice,
  );
  return [
    {
      what: `${sizeText(size)} to 16 workers, until the last has it ÷ one transfer`,
      ...single((seconds * rate) / size),
      goal: { atMost: 1.25 },
      note: `${figure(seconds)} s at ${rate / 1e6} MB/s; scaled down from 1 GiB`,
    },
    {
      what: "the same from one source, without peers",
      ...single((alone * rate) / slice),
      note: `scaled down to ${sizeText(slice)}`,
    },
    { what: "bytes sent by the source ÷ size", ...single(bySource / size), goal: { atMost: 1.2 } },
    {
      what: "bytes sent by the master ÷ size",
      ...single((byMaster - before.byMaster) / size),
      goal: { atMost: 0.001 },
      note: "payloads only; the row for hosts counts every packet",
    },
  ];
}

/** Few workers get faster links, because the cores allow it and the run is shorter. */
export async function growth(size: number, slowRate: number, count: number): Promise<Row> {
  const transfers = async (readers: number, rate: number) => {
    await using workers = await startWorkers(readers, { rate });
    const file = await workers.skein.run(make, size, on(0));
    return ((await secondsToRead(workers.skein, file, workers.readers)) * rate) / size;
  };
  const [many, few] = [await transfers(count, slowRate), await transfers(8, 5 * slowRate)];
  return {
    what: `transfers until ${count} workers have it ÷ until 8 have it`,
    ...single(many / few),
    goal: { atMost: 1.25 },
    note: `${figure(many)} and ${figure(few)} transfers; scaled down to ${sizeText(size)}, at ${slowRate / 1e6} and ${slowRate / 2e5} MB/s`,
  };
}

/** Two cores cannot keep the links of 64 real workers busy. */
export function modelledGrowth(size: number): Row {
  const transfers = (readers: number) => new Swarm({ readers, chunks: chunksOf(size) }).run().time;
  const [many, few] = [transfers(64), transfers(8)];
  const note = `${figure(many)} and ${figure(few)} transfers of ${sizeText(size)}; the real choice of chunks, in virtual time`;
  return { what: "the same for 64 workers, in a model", ...single(many / few), note };
}

export async function onHosts(size: number, rate: number): Promise<Row[]> {
  if (!mayNetwork) {
    console.error("NOT MEASURED: hosts need Linux, root, iproute2 and nftables.");
    return [];
  }
  await using network = await Network.make();
  const hosts = await startSpreadHosts(network, 8);
  for (const host of hosts.workers) limitWire(network, host, rate);
  const { seconds, intact, bySource, byMaster } = await spreadOn(hosts, size);
  if (intact !== 8) throw new Error("a reader has the wrong bytes");
  const what = `${sizeText(size)} to 8 hosts over TLS, until the last has it ÷ one transfer`;
  const note = `links of ${rate / 1e6} MB/s; the source sent ${figure(bySource)} × the size, the master ${figure(byMaster)}`;
  return [{ what, ...single((seconds * rate) / size), goal: { atMost: 1.25 }, note }];
}
