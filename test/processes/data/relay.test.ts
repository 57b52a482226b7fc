// Blobs as clients see them: through masters, while workers and leaders die.

import { execFile } from "node:child_process";
import { hash as digest, randomBytes } from "node:crypto";
import { once } from "node:events";
import { chmodSync, mkdtempSync, utimesSync, writeFileSync } from "node:fs";
import { request, type IncomingMessage, type OutgoingHttpHeaders } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer, json, text } from "node:stream/consumers";
import { promisify } from "node:util";
import type { Skein } from "skein";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { silentLog } from "../../../src/lib/log.ts";
import { startMaster } from "../../../src/master/master.ts";
import { blobFile, stamp } from "../../../src/payloads/blobs/blob-files.ts";
import { cli, ProcessCluster, until } from "../process-cluster.ts";
import { longText } from "./relay-tasks.ts";

type Client = Skein["client"];
const patient = { timeout: 60_000 };
const sha = (bytes: Uint8Array) => digest("sha256", bytes);
const waitsForever = { needs: { amounts: { gpu: 1_000 } } };

function upload(client: Client, bytes: Buffer) {
  return client.upload({ open: () => Readable.from([bytes]) });
}

async function putFile(client: Client, name: string, size = 100_000) {
  return { $skein: "File", ...(await upload(client, randomBytes(size))), encoding: "bytes", name };
}

function submit(client: Client, input: unknown, spec: object = {}, waitMs = 0) {
  const code = { kind: "command" as const, argv: ["cksum", "{}"] };
  return client.submit({ spec: { task: "sum", code, ...spec }, inputs: [input] }, { waitMs });
}

async function skeinSays({ urls, token }: ProcessCluster, ...args: string[]): Promise<string> {
  const env = { ...process.env, SKEIN_URL: urls.join(), SKEIN_TOKEN: token };
  return (await promisify(execFile)(process.execPath, [cli, ...args], { env })).stderr;
}

describe("on several machines", () => {
  let cluster: ProcessCluster;
  let skein: Skein;
  let client: Client;
  let film: { readonly hash: string };
  const allKeep = (count: number) =>
    until(async () => (await client.blobs()).workers.length === count, patient.timeout);
  beforeAll(async () => {
    const workerArgs = ["--data-max", "200MB"];
    cluster = await ProcessCluster.start({ workers: 2, machines: true, workerArgs });
    skein = await cluster.connect();
    ({ client } = skein);
    await allKeep(2);
  }, 120_000);
  afterAll(async () => {
    await skein[Symbol.asyncDispose]();
    await cluster[Symbol.asyncDispose]();
  });

  function send(method: string, path: string, more: OutgoingHttpHeaders = {}) {
    const headers = { authorization: `Bearer ${cluster.token}`, ...more };
    const sent = request(cluster.url + path, { method, headers, agent: false }).on(
      "error",
      () => {},
    );
    if (method === "GET") sent.end();
    return { sent, response: new Promise<IncomingMessage>((done) => sent.on("response", done)) };
  }
  const metric = async (name: string) => {
    const lines = (await text(await send("GET", "/metrics").response)).split("\n");
    return Number(lines.find((line) => line.startsWith(`${name} `))?.slice(name.length));
  };

  test.each([65_535, 65_536, 65_537, 2 ** 20 + 1])(
    "a stream of %i bytes is answered when it has its copies, and comes back exactly",
    async (size) => {
      const bytes = randomBytes(size);
      const { hash } = await upload(client, bytes);
      expect(await client.payloadCopies(hash)).toMatchObject(
        size > 65_536 ? { workers: ["w1", "w2"], masters: [] } : { workers: [], masters: ["m1"] },
      );
      const before = await metric("skein_payload_sent_bytes_total");
      expect(sha(await client.payload(hash))).toBe(sha(bytes));
      expect(await metric("skein_payload_sent_bytes_total")).toBe(before + size);
      const range = { from: 7, to: size - 2 };
      expect(sha(await client.payload(hash, { range }))).toBe(sha(bytes.subarray(7, -1)));
    },
  );

  test("a blob that the cluster has is not sent again, and wrong bytes are refused", async () => {
    const known = await upload(client, randomBytes(70_000));
    expect(await client.upload({ ...known, open: () => expect.unreachable() })).toEqual(known);
    await expect(client.putPayload("a".repeat(64), randomBytes(70_000))).rejects.toMatchObject({
      code: "payload_differs",
    });
  });

  test("a client that expects 100 Continue sends only what has room", async () => {
    const asks = { expect: "100-continue" };
    const huge = send("PUT", "/v1/data/huge", { ...asks, "content-length": 80e9 });
    let isInvited = false;
    huge.sent.on("continue", () => (isInvited = true));
    expect(await text(await huge.response)).toMatch(
      /507.*No worker has enough space for 75 GiB\. The most free space is on w\d: [\d.]+ MiB\./,
    );
    expect(isInvited).toBe(false);
    const talk = send("PUT", "/v1/data/talk.mp4", asks);
    await once(talk.sent, "continue");
    talk.sent.end(randomBytes(200_000));
    expect(await json(await talk.response)).toMatchObject({ kind: "file", size: 200_000 });
  });

  test("an upload that ends early leaves the name as it was", async () => {
    const received = () => metric("skein_payload_received_bytes_total");
    const before = await received();
    const { sent } = send("PUT", "/v1/data/talk.mp4");
    const half = randomBytes(100_000);
    sent.write(half);
    await expect.poll(received, patient).toBe(before + half.length);
    sent.destroy();
    await putFile(client, "later");
    await expect(client.payloadCopies(sha(half))).rejects.toMatchObject({ code: "not_found" });
    expect((await client.nameInfo("talk.mp4")).size).toBe(200_000);
  });

  test("a bundle that was uploaded without its mark is with the master once a job names it", async () => {
    const { hash: bundle } = await upload(client, randomBytes(100_000));
    await submit(client, 1, { ...waitsForever, code: { kind: "function", bundle } });
    expect((await client.payloadCopies(bundle)).masters).toEqual(["m1"]);
  });

  test("a backup has the blobs of names and unfinished jobs, and its restore misses no others", async () => {
    const [needed, done] = [await putFile(client, "needed"), await putFile(client, "done")];
    await submit(client, needed, waitsForever);
    expect((await submit(client, done, {}, 60_000)).state).toBe("succeeded");
    const file = join(cluster.dir, "one.backup");
    expect(await skeinSays(cluster, "backup", file, "--ended-max", "99KB")).toContain(
      "omits 1 blob of finished jobs",
    );
    const dir = mkdtempSync(join(tmpdir(), "skein-"));
    await skeinSays(cluster, "restore", file, "--data", dir);
    await using restored = await ProcessCluster.start({ dir, workers: 0 });
    await using again = await restored.connect();
    for (const { hash } of [needed, ...(await client.nameInfo("talk.mp4")).payloads]) {
      expect(sha(await again.client.payload(hash))).toBe(hash);
    }
    // The third blob would still count as in use if the restore had not freed it.
    await expect.poll(() => again.client.blobs(), patient).toMatchObject({ blobs: 2 });
  });

  test("a new leader calls no file missing before the workers have listed theirs", async () => {
    const file = await putFile(client, "unnamed");
    const signal = (name: NodeJS.Signals) =>
      ["w1", "w2"].map((id) => cluster.worker(id).kill(name));
    await cluster.killMaster();
    signal("SIGSTOP");
    await cluster.startMaster();
    const held = submit(client, file, waitsForever);
    const summary = await client.blobs().finally(() => signal("SIGCONT"));
    expect([summary.complete, (await held).tasks]).toEqual([false, 1]);
    await allKeep(2);
  });

  test("a retry keeps the files of its inputs, and names one that is gone", async () => {
    const file = await putFile(client, "reads.fq");
    const flag = join(cluster.dir, "second-time");
    const argv = [
      "sh",
      "-c",
      `if test -e ${flag}; then wc -c < "$0"; else touch ${flag}; false; fi`,
      "{}",
    ];
    const failed = await submit(client, file, { code: { kind: "command", argv } }, 60_000);
    const { id } = await client.retryJob(failed.id);
    await client.job(id, { waitMs: 60_000 });
    expect(JSON.stringify((await client.task(id, 0)).result)).toContain("100000");
    expect(await client.freeResults(failed.id)).toMatchObject({ payloads: 0, shared: 1 });

    const small = await putFile(client, "small.fq", 10);
    const cancelled = await client.cancelJob((await submit(client, small, waitsForever)).id);
    await client.job(cancelled.id, { waitMs: 60_000 });
    await client.freeResults(cancelled.id);
    await expect.poll(() => client.payload(small.hash).catch(() => "gone"), patient).toBe("gone");
    await expect(client.retryJob(cancelled.id, { force: true })).rejects.toThrow(
      /small.fq of job \w+ is no longer/,
    );
  });

  test("a download is exact although bits have flipped on one disk", async () => {
    const file = await putFile(client, "rotten", 3e6);
    const path = blobFile(join(cluster.workerDir("w1"), "blobs"), file);
    const bytes = await client.payload(file.hash);
    chmodSync(path, 0o600);
    writeFileSync(path, bytes.fill(0, 2e6, 2e6 + 16));
    utimesSync(path, stamp, stamp);
    for (let i = 0; i < 6; i++) expect(sha(await client.payload(file.hash))).toBe(file.hash);
  });

  test("a large result is in its line also at a standby, is a reference for workers, and can be freed", async () => {
    const job = await skein.map(longText, [100_000]);
    const [result] = await job.results();
    const path = `/v1/jobs/${job.id}/results`;
    const lines = async (query: string) => text(await send("GET", path + query).response);
    expect(await lines("?blobs=refs")).toMatch(/^@\{"stored":.{0,200}\n$/);
    await using standby = await startMaster({
      dataDir: cluster.dir,
      id: "m2",
      port: 0,
      log: silentLog,
    });
    const headers = { authorization: `Bearer ${cluster.token}` };
    const fromStandby = async () => (await fetch(standby.url + path, { headers })).json();
    await expect.poll(fromStandby, patient).toBe(result);
    expect(await client.freeResults(job.id)).toMatchObject({ payloads: 1, bytes: 100_002 });
    await expect.poll(() => lines(""), patient).toContain('"gone":true');
  });

  test("a reader finishes although the name gets a new value and the sending worker dies", async () => {
    film = await putFile(client, "film.mp4", 40e6);
    for (const name of ["film", "spare"]) await client.keep(name, JSON.stringify(film));
    // Each worker serves some of these readers, and none has finished when one worker dies.
    const readers = [];
    for (let i = 0; i < 4; i++) readers.push(await send("GET", "/v1/data/film").response);
    await client.keep("film", "1");
    await cluster.killWorker("w2");
    for (const reader of readers) expect(sha(await buffer(reader))).toBe(film.hash);
  });

  test("why, the status and a download say where the copies of an absent file are", async () => {
    await cluster.killWorker("w1");
    cluster.startWorker("w3", ["--data-rate", "100KB", "--label", "link=slow"]);
    const { id } = await submit(client, film, { needs: { required: { link: "slow" } } });
    const why = async () => (await client.why(id, 0)).verdict;
    const where = "The copies are on w1, w2, which were lost";
    await expect.poll(why, patient).toContain(`It is waiting for film.mp4. ${where}`);
    expect(await text(await send("GET", "/v1/data/talk.mp4").response)).toContain(where);
    await expect
      .poll(async () => (await client.status()).verdict, patient)
      .toContain("no readable copy. Restart w1 or w2.");
    cluster.startWorker("w1");
    await expect.poll(why, patient).toMatch(/It is fetching film\.mp4: [\d.]+ \w+ of 38 MiB/);
  });

  test("a drain says how much is being copied", async () => {
    await expect
      .poll(() => skeinSays(cluster, "worker", "drain", "w1"), patient)
      .toMatch(/\d blobs? \(.*\) (is|are) being copied to other workers\./);
  });
});

test("on one machine a standby serves a blob, also after its workers and the leader have died", async () => {
  await using cluster = await ProcessCluster.start({ workers: 2, masters: 2 });
  await using skein = await cluster.connect();
  const { client } = skein;
  await expect.poll(async () => (await client.blobs()).workers.length, patient).toBe(2);
  const file = await putFile(client, "a");
  await client.keep("a", JSON.stringify(file));
  const [standby] = await cluster.standbys();
  const fromStandby = async () => {
    const headers = { authorization: `Bearer ${cluster.token}`, range: "bytes=1-" };
    const response = await fetch(`${standby?.url}/v1/payloads/${file.hash}`, { headers });
    return sha(Buffer.from(await response.arrayBuffer()));
  };
  const wanted = sha((await client.payload(file.hash)).subarray(1));
  expect(await fromStandby()).toBe(wanted);
  await Promise.all(["w1", "w2"].map((id) => cluster.killWorker(id)));
  await (await cluster.leader()).kill();
  expect(await fromStandby()).toBe(wanted);
  cluster.startWorker("renamed");
  expect((await submit(client, file, {}, 60_000)).state).toBe("succeeded");
});
