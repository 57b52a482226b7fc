/** A program puts large files, which pass through the leader to a bucket on the same machine. */
import { randomBytes } from "node:crypto";
import { createReadStream } from "node:fs";
import { appendFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { Closer } from "../../src/lib/closer.ts";
import { parseBucketUrl } from "../../src/lib/objects/s3-url.ts";
import { S3Store } from "../../src/lib/objects/s3.ts";
import { until } from "../../test/processes/tools.ts";
import { bucketKeys, Seaweed, weed } from "../../test/tools/seaweed.ts";
import { figure, medianOf, type Row } from "../rows.ts";
import { mibOf } from "../usage.ts";
import { once, startCloud } from "./world.ts";

export async function blobsToBucket(rounds: number, mb: number): Promise<Row[]> {
  if (!weed.path) {
    console.error(`skipped: ${weed.whySkipped}`);
    return [];
  }
  await using open = new Closer();
  const seaweed = open.use(await Seaweed.start());
  const masterArgs = ["--store", seaweed.storeUrl()];
  const { cluster } = await startCloud(open, { masterArgs, env: () => bucketKeys });
  const skein = open.use(await cluster.connect());
  const stored = async () =>
    (await seaweed.request("GET", "?list-type=2")).text.split(`<Size>${mb * 1e6}<`).length - 1;
  const memory = () => mibOf(cluster.master.pid ?? 0, "Rss");
  const before = memory();
  let peak = before;
  const watch = setInterval(() => (peak = Math.max(peak, memory())), 100);
  open.defer(() => clearInterval(watch));
  const rates: number[] = [];
  const direct: number[] = [];
  while (rates.length < rounds) {
    const path = join(cluster.dir, `random-${rates.length}`);
    for (let n = 0; n < mb; n++) await appendFile(path, randomBytes(1e6));
    const began = performance.now();
    await skein.put({ path });
    await until(async () => (await stored()) > rates.length);
    rates.push((1_000 * mb) / (performance.now() - began));
    direct.push(await directRate(seaweed, path, mb));
    await rm(path);
  }
  return [
    {
      what: `upload of ${figure(mb)} MB, until the bucket lists it`,
      unit: "MB/s",
      goal: { atLeast: 100 },
      ...medianOf(rates),
    },
    { what: "the same file directly to the bucket", unit: "MB/s", ...medianOf(direct) },
    {
      what: "peak leader memory added by these uploads",
      ...once(peak - before),
      unit: "MiB",
      goal: { atMost: 128 },
    },
  ];
}

/** The bucket shares the cores, so its own rate bounds Skein's. */
async function directRate(seaweed: Seaweed, path: string, mb: number): Promise<number> {
  const keys = async () => ({
    accessKeyId: bucketKeys.SKEIN_STORE_ACCESS_KEY,
    secretAccessKey: bucketKeys.SKEIN_STORE_SECRET_KEY,
  });
  const bucket = new S3Store({ url: parseBucketUrl(seaweed.storeUrl()), keys });
  const began = performance.now();
  const chunks = createReadStream(path, { highWaterMark: 2 ** 20 });
  await bucket.put("direct", { size: mb * 1e6, chunks });
  const ms = performance.now() - began;
  await bucket.delete(["direct"]);
  return (1_000 * mb) / ms;
}
