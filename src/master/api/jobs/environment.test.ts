import { hash as sha } from "node:crypto";
import { afterEach, beforeEach, expect, test } from "vitest";
import { scalingTimes } from "../../../autoscaler/times.ts";
import { Cluster, plainSpec } from "../../../core/cluster.fixture.ts";
import { endReasons, prepareLabel } from "../../../protocol/model.ts";
import { demandOf, shapeOf } from "../../controllers/scaling/pool-demand.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { checkBuilds } from "../../health/alerts/check-tasks.ts";
import { ApiWorld, commandSpec, workerInfo } from "../api-world.fixture.ts";
import { hashLayers } from "./environment.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
});
afterEach(() => world[Symbol.asyncDispose]());

const file = { name: "list", hash: sha("sha256", "a"), size: 1, encoding: "bytes" } as const;
const layer = { name: "conda", files: [file], prepare: ["true"] };
const environment = { layers: [layer] };
const { code } = endReasons.noEnvironment;

const upload = () =>
  world.call("PUT", `/v1/payloads/${file.hash}`, { body: "a", type: "application/octet-stream" });
const uses = () => world.master.loop.peek((state) => state.payloads.get(file.hash)?.uses ?? 0);

test("a hash covers files, command, revision and earlier layers, but not the timeout", () => {
  const last = (change: object, more = {}) =>
    hashLayers({ layers: [{ ...layer, ...change }, layer], ...more }).layers[1]?.hash;
  const others = [last({ files: [] }), last({ prepare: ["x"] }), last({}, { revision: "2" })];
  expect(new Set([last({}), ...others]).size).toBe(4);
  expect(last({ timeoutMs: 5 })).toBe(last({}));
});

test.each([
  ["nine layers", { layers: Array(9).fill(layer) }, {}, "too_large"],
  ["257 files", { layers: [{ ...layer, files: Array(257).fill(file) }] }, {}, "too_large"],
  ["its own hash", { layers: [{ ...layer, hash: file.hash }] }, {}, "invalid"],
  ["a named task", environment, { code: { kind: "app" } }, "environment"],
  ["a file that is not stored", environment, {}, "list is no longer stored"],
])("an environment with %s is refused", async (_what, sent, more, said) => {
  const spec = { ...commandSpec, environment: sent, ...more };
  const { status, text } = await world.post("/v1/jobs", { spec, inputs: [1] });
  expect(status).toBeGreaterThanOrEqual(400);
  expect(text).toContain(said);
});

test("a job shows its layers, fails with the installer's lines, and its retry keeps the files", async () => {
  await upload();
  const job = await world.submit([1], {}, { environment });
  expect(uses()).toBe(1);
  expect((await world.get(`/v1/jobs/${job}`)).text).toContain('"layers":[{"name":"conda","hash"');
  await world.register("old");
  expect((await world.get(`/v1/jobs/${job}/tasks/0/why`)).text).toContain(
    "does not build environments",
  );
  const info = {
    ...workerInfo("new", { cpu: 1_000 }),
    labels: { [prepareLabel.name]: prepareLabel.value },
  };
  await propose(world.master, {
    kind: "register",
    info,
    otherAnswers: false,
    started: [],
    ends: [],
  });
  const value = Buffer.from('{"name":"no_environment","message":"exit code 1","tail":"no fmpeg"}');
  await world.report(2, job, [{ task: 0, attempt: 1, code, value }]);
  await expect
    .poll(async () => (await world.get(`/v1/jobs/${job}/tasks/0`)).text)
    .toMatch(/environment_failed.*no fmpeg/s);
  const before = uses();
  await world.post(`/v1/jobs/${job}/retry`, {});
  expect(uses()).toBe(before + 1);
});

test("a repeat with the same key finds its job from another folder, unless something else differs", async () => {
  await upload();
  const from = (folder: string, { input = 1, prepare = "true", priority = 0 } = {}) => {
    const local = { packages: { sharp: `${folder}/node_modules/sharp` }, digest: folder };
    const layers = [{ ...layer, prepare: [prepare], local }];
    const spec = { ...commandSpec, priority, environment: { layers } };
    return world.post("/v1/jobs", { spec, key: "once", inputs: [input] });
  };
  const { json } = await from("/a");
  expect((await from("/b")).json).toMatchObject({ id: json["id"], isNew: false });
  expect((await from("/b", { input: 2 })).text).toContain("with different inputs");
  expect((await from("/b", { priority: 1 })).text).toContain("with different options");
  expect((await from("/b", { prepare: "false" })).text).toContain("with a different environment");
});

test("a schedule keeps the files of its layers, and a run keeps them after the schedule has gone", async () => {
  await upload();
  const body = JSON.stringify({ everyMs: 86_400_000, spec: { ...commandSpec, environment } });
  await world.call("PUT", "/v1/schedules/daily", { body, type: "application/json" });
  expect(uses()).toBe(1);
  await world.post("/v1/schedules/daily/run", {});
  expect(uses()).toBe(2);
  await world.call("DELETE", "/v1/schedules/daily");
  expect(uses()).toBe(1);
});

test("a pool grows neither by the time of a build nor while its builds fail, which status reports", () => {
  const cluster = new Cluster();
  const worker = cluster.workerOf(cluster.worker("w"));
  const spec = { environment: hashLayers(environment), retry: { ...plainSpec.retry, attempts: 2 } };
  const job = cluster.submit({ tasks: 100, spec });
  const pool = { shape: shapeOf(worker), up: new Set([worker]), max: 99, times: scalingTimes() };
  const demand = (builds: boolean) =>
    demandOf(cluster.state, { ...pool, time: cluster.time, isBuilding: () => builds });
  const first = demand(true);
  cluster.wait(600_000);
  expect(demand(true)).toEqual(first);
  expect(demand(false)).not.toEqual(first);
  expect(checkBuilds(cluster.state)).toEqual([]);
  cluster.report(worker.number, job, [{ task: 0, code }]);
  expect(demand(false)).toEqual({ work: 1, blocked: 0 });
  expect(checkBuilds(cluster.state)[0]?.text).toContain("could not be built on w.");
});
