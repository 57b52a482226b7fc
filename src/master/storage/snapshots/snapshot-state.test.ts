import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../../core/cluster.fixture.ts";
import { digestOf } from "../../../core/digest.ts";
import { featureLevels } from "../../../core/masters/feature-level.ts";
import { isRun, jobsPerPage } from "../../../core/packing/job-table.ts";
import { packPages } from "../../../core/packing/pack.ts";
import type { State } from "../../../core/state.ts";
import { StepCluster } from "../../../core/steps/steps.fixture.ts";
import { decodeOpen, decodeSnapshot, encodeSnapshot } from "./snapshot-state.ts";
import { loadSnapshot, snapshotChunks } from "./snapshot-state.ts";
import { openSnapshot, readSnapshot, writeSnapshot } from "./snapshots.ts";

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
  const loaded = [await loadSnapshot(file), decodeSnapshot(await readSnapshot(file))];
  const [streamed, whole] = loaded.map((one) => Buffer.from(encodeSnapshot(one)).toString("hex"));
  expect(streamed === whole).toBe(true);
  expect(loaded.map(digestOf)).toEqual([header.digest, header.digest]);

  await writeSnapshot(dir, { ...header, digest: "other", bytes: encode(state) });
  await expect(loadSnapshot(file)).rejects.toThrow("its header records other");
});

test("a snapshot of a newer feature level says that this master is too old", async () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-snapshot-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const { state } = new Cluster();
  state.featureLevel = featureLevels[1] + 1;
  const header = { ...state, digest: digestOf(state) };
  const { file } = await writeSnapshot(dir, { ...header, bytes: snapshotChunks(state) });
  await expect(loadSnapshot(file)).rejects.toThrow("too old for the journal");
});
