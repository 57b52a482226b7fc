import { expect, test } from "vitest";
import { dataCluster, hashOf } from "../../../core/data/data-cluster.fixture.ts";
import { ServiceCluster } from "../../../core/services/services.fixture.ts";
import { gapsOf, neededPayloads, optionalBlobs } from "./blobs.ts";

const nothing = () => false;

test("a backup without payloads lacks names, inputs, saves and results that are still needed", () => {
  const cluster = dataCluster(1, 4);
  for (const blob of [1, 2, 3]) cluster.hold(blob, 1);
  cluster.keep("model", [1]);
  const [done, upstream] = [cluster.read([[]]), cluster.read([[]])];
  cluster.end(done, 0, { makes: 4 });
  cluster.end(upstream, 0, { makes: 5 });
  const running = cluster.read([[2]], { after: [{ job: upstream.id, mode: "all" }] });
  const saved = { step: 1, value: "1", payloads: [hashOf(3)], blobs: [hashOf(3)] };
  cluster.ask({ kind: "save", job: running.number, task: 0, attempt: 1, ...saved });
  const gaps = gapsOf(cluster.state, (hash) => ![1, 2, 3, 4, 5].map(hashOf).includes(hash));
  expect(gaps).toEqual([
    { kind: "name", name: "model", payloads: 1 },
    { kind: "job", name: running.id, payloads: 1 },
    { kind: "results", name: upstream.id, payloads: 1 },
    { kind: "saves", name: running.id, payloads: 1 },
  ]);
  expect([...optionalBlobs(cluster.state)]).toEqual([hashOf(4)]);
  expect([...neededPayloads(cluster.state)][0]).toBe(hashOf(3));
  expect(gapsOf(cluster.state, (hash) => hash !== hashOf(4))).toEqual([]);
});

test("a missing bundle of a service is named after the service", () => {
  const cluster = new ServiceCluster();
  cluster.set({ code: { kind: "function", bundle: hashOf(1) } });
  expect(gapsOf(cluster.state, nothing)).toEqual([{ kind: "service", name: "web", payloads: 1 }]);
});
