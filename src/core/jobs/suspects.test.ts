import { expect, test } from "vitest";
import { endReasons, sharingLabel } from "../../protocol/model.ts";
import { Cluster, plainSpec } from "../cluster.fixture.ts";
import { digestOf } from "../digest.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { suspectPerSlot } from "./suspects.ts";

const died = [{ task: 0, code: endReasons.slotDied.code }];

function sharing(perSlot: number) {
  const cluster = new Cluster();
  return { cluster, job: cluster.submit({ spec: { perSlot }, tasks: 2 }) };
}

test.each([
  [10_000, [625, 39, 2, 1, 1]],
  [200, [12, 1, 1, 1, 1]],
  [2, [1, 1, 1, 1, 1]],
])(
  "with perSlot %i, the slots of a suspect shrink to %j, and it is never charged",
  (perSlot, sizes) => {
    const { cluster, job } = sharing(perSlot);
    const worker = cluster.worker("w1", { cpu: 2_000 });
    const seen = sizes.map(() => {
      cluster.report(worker, job, died);
      return suspectPerSlot(job, 0);
    });
    expect(seen).toEqual(sizes);
    expect([cluster.letters(job), suspectPerSlot(job, 1)]).toEqual(["aa", undefined]);
  },
);

test("a death that is reported twice counts once", () => {
  const { cluster, job } = sharing(200);
  const worker = cluster.worker("w1", { cpu: 2_000 });
  for (let i = 0; i < 2; i++) cluster.report(worker, job, [{ task: 0, attempt: 1, code: 73 }]);
  expect(suspectPerSlot(job, 0)).toBe(12);
});

test("a lost worker counts as a death from the second time on, and as poison only for a task that ran alone", () => {
  const { cluster, job } = sharing(200);
  const seen = Array.from({ length: 8 }, (_, i) => {
    cluster.lose(cluster.worker(`w${i}`, { cpu: 2_000 }));
    return `${suspectPerSlot(job, 0)} ${cluster.letters(job)}`;
  });
  expect(seen).toEqual(["undefined rr", "12 rr", "1 rr", "1 rr", "1 rr", "1 rr", "1 Fr", "1 FF"]);
});

test("suspects are in the digest, and survive a snapshot", () => {
  const { cluster, job } = sharing(200);
  cluster.report(cluster.worker("w1", { cpu: 2_000 }), job, died);
  const loaded = decodeState(structuredClone(encodeState(cluster.state)));
  expect(loaded.jobs.get(job.number)?.suspects).toEqual(job.suspects);
  expect(digestOf(loaded)).toBe(digestOf(cluster.state));
  job.suspects?.set(0, { deaths: 2, wasLost: false });
  expect(digestOf(decodeState(encodeState(cluster.state)))).not.toBe(digestOf(loaded));
});

test("a job with perSlot says that it waits for a worker that shares slots", () => {
  const { cluster } = sharing(200);
  cluster.worker("w1");
  const needs = { ...plainSpec.needs, required: { [sharingLabel.name]: sharingLabel.value } };
  expect(cluster.why(cluster.submit({ spec: { perSlot: 200, needs } }))).toContain(
    "no label skein.sharing",
  );
});
