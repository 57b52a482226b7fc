import { randomBytes } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../../core/cluster.fixture.ts";
import { digestOf } from "../../../core/digest.ts";
import { featureLevels } from "../../../core/masters/feature-level.ts";
import { packPages } from "../../../core/packing/pack.ts";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { ApiWorld } from "../../api/api-world.fixture.ts";
import { closeState, type DiskSpill } from "../spill/disk-spill.ts";
import { decodeOpen, encodeSnapshot, loadSnapshot, snapshotChunks } from "./snapshot-state.ts";
import { decodeSnapshot, readSnapshot } from "./snapshots.fixture.ts";
import { openZipped, writeSnapshot } from "./snapshots.ts";

test.each([
  ["in chunks", snapshotChunks],
  ["in one piece, as by earlier versions,", encodeSnapshot],
])("a snapshot that was written %s loads in both ways", async (_, encode) => {
  const dir = mkdtempSync(join(tmpdir(), "skein-snapshot-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const cluster = new Cluster();
  cluster.worker("w");
  for (const tasks of [20_000, 1, 300, 1]) cluster.submit({ tasks });
  const { state } = cluster;
  const header = { ...state, digest: digestOf(state) };
  const { file } = await writeSnapshot(dir, { ...header, bytes: encode(state) });
  const loaded = [await loadSnapshot(file, { dir }), decodeSnapshot(await readSnapshot(file))];
  const [streamed, whole] = loaded.map((one) => Buffer.from(encodeSnapshot(one)).toString("hex"));
  expect(streamed === whole).toBe(true);
  expect(loaded.map(digestOf)).toEqual([header.digest, header.digest]);

  await writeSnapshot(dir, { ...header, digest: "other", bytes: encode(state) });
  await expect(loadSnapshot(file, { dir })).rejects.toThrow("its header records other");
});

test.for(["plain", "compressed"])(
  "inputs stay in a %s snapshot, and are readable after it is deleted",
  async (form) => {
    await using world = await ApiWorld.open();
    const dir = mkdtempSync(join(tmpdir(), "skein-snapshot-"));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    await world.register("w1", { cpu: 1_000 }, manifestOf(["order"]));
    const jobs = Array.from({ length: 500 }, () => ({
      task: "order",
      input: randomBytes(2_000).toString("hex"),
    }));
    expect((await world.post("/v1/enqueue", { jobs })).status).toBe(200);
    const state = world.master.loop.peek((all) => all);
    packPages(state, Infinity, () => true);
    const header = { ...state, digest: digestOf(state) };
    const { file, size } = await writeSnapshot(dir, { ...header, bytes: snapshotChunks(state) });
    const unzip = async () => {
      writeFileSync(file, gzipSync(readFileSync(file)));
      await using snapshot = await openZipped(file, dir);
      return decodeOpen(snapshot, { dir });
    };
    const loaded = await (form === "plain" ? loadSnapshot(file, { dir }) : unzip());
    onTestFinished(() => closeState(loaded));
    rmSync(file);
    expect(readdirSync(dir)).toEqual([]);
    const { heldBytes, fileBytes } = loaded.packing.spill as DiskSpill; // Every loaded state has one.
    expect([heldBytes, fileBytes > 0, fileBytes < size / 10]).toEqual([0, true, true]);
    const inputsIn = ({ jobs: all }: typeof state) =>
      Array.from(all.values(), ({ parts }) => Buffer.from(parts[0]?.bytes ?? "").toString()).join();
    expect(inputsIn(loaded) === inputsIn(state)).toBe(true);
    expect(inputsIn(loaded)).toContain(jobs[499]?.input);
  },
);

test("a snapshot of a newer feature level says that this master is too old", async () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-snapshot-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const { state } = new Cluster();
  state.featureLevel = featureLevels[1] + 1;
  const header = { ...state, digest: digestOf(state) };
  const { file } = await writeSnapshot(dir, { ...header, bytes: snapshotChunks(state) });
  await expect(loadSnapshot(file, { dir })).rejects.toThrow("too old for the journal");
});
